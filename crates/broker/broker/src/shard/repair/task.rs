//! One attempt to repair a corrupt segment. It tries each other member of the ISR.

use std::pin::pin;

use futures_util::future::select;
use protocol::{NodeId, TopicPartition};
use runtime::{Disk, Env};
use storage::{Copied, Repair, RepairError, RepairPlan};
use tokio::sync::oneshot;

use super::request::RepairRequest;
use super::source::Peer;
use crate::shard::cleaning::request::LogId;
use crate::shard::mail::{Mail, ShardPost};

pub struct Attempt {
    pub env: Env,
    pub shard: ShardPost,
    pub log: LogId,
    pub name: TopicPartition,
}

/// New segments that the log has not taken yet.
struct Written {
    repair: Repair,
    copied: Copied,
    source: NodeId,
}

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Own(#[from] RepairError),
    #[error("{}", describe(.0))]
    Sources(Vec<(NodeId, RepairError)>),
}

fn describe(failures: &[(NodeId, RepairError)]) -> String {
    let each: Vec<_> = failures.iter().map(|(node, error)| format!("from broker {node}: {error}")).collect();
    each.join("; ")
}

impl Attempt {
    /// A cancelled attempt leaves its files. They are removed with the log, or when it is opened.
    pub fn start(self, disk: Disk, plan: RepairPlan, peers: Vec<Peer>, cancelled: oneshot::Receiver<()>) {
        self.env.clone().spawn_detached("repair-log", async move {
            select(cancelled, pin!(self.run(disk, plan, peers))).await;
        });
    }

    async fn run(&self, disk: Disk, plan: RepairPlan, peers: Vec<Peer>) {
        let repaired = match self.repair(disk, plan, peers).await {
            Ok(copied) => Some(copied),
            Err(why) => {
                instrument::sometimes!("log_repair_failed");
                tracing::warn!(
                    partition = %self.name,
                    "a corrupt segment is not repaired yet; nothing is deleted, and the repair is tried again: {why}"
                );
                None
            }
        };
        self.submit(RepairRequest::End { repaired });
    }

    async fn repair(&self, disk: Disk, plan: RepairPlan, peers: Vec<Peer>) -> Result<Copied, Failure> {
        let Written { mut repair, copied, source } = self.env.in_background(copy(disk, plan, peers)).await?;

        if let Err(error) = self.replace(&mut repair, &copied).await {
            repair.abandon().await;
            return Err(error.into());
        }
        tracing::warn!(
            partition = %self.name, %source, from = %copied.offsets.start, to = %copied.offsets.end,
            bytes = copied.bytes, "a corrupt segment was repaired from another replica; check this disk"
        );
        Ok(copied)
    }

    async fn replace(&self, repair: &mut Repair, copied: &Copied) -> Result<(), RepairError> {
        let (reply, is_prepared) = oneshot::channel();
        self.submit(RepairRequest::Prepare(copied.clone(), reply));
        is_prepared.await.map_err(|_| RepairError::Changed)?;

        while let Some(segment) = repair.next_segment().await? {
            let (reply, is_taken) = oneshot::channel();
            self.submit(RepairRequest::Replace(segment, reply));
            if !is_taken.await.unwrap_or(false) {
                return Err(RepairError::Changed);
            }
        }
        Ok(())
    }

    fn submit(&self, request: RepairRequest) {
        self.shard.0.post(Mail::Repair(self.log, request));
    }
}

/// Writes the new segments with the help of the first peer that can provide the batches.
async fn copy(disk: Disk, plan: RepairPlan, peers: Vec<Peer>) -> Result<Written, Failure> {
    let mut repair = Repair::survey(disk, plan).await?;

    let mut failures = Vec::new();
    for peer in peers {
        match repair.copy_from(&peer).await {
            Ok(copied) => return Ok(Written { repair, copied, source: peer.node }),
            Err(error) => failures.push((peer.node, error)),
        }
        repair.abandon().await;
    }
    Err(Failure::Sources(failures))
}
