//! One attempt to repair a corrupt segment, by fetching its batches from each of the other replicas in turn.

use std::pin::pin;

use futures_util::future::select;
use instrument::inject;
use protocol::{NodeId, TopicPartition};
use runtime::{Disk, Env};
use storage::{
    Copied, Leniency, MergedSource, Repair, RepairError, RepairPlan, RepairSource, SourceError, SourceTrust,
};
use tokio::sync::oneshot;

use super::request::RepairRequest;
use super::source::Peer;
use crate::shard::cleaning::request::LogId;
use crate::shard::message::{ShardMessage, ShardSender};

pub struct Attempt {
    pub env: Env,
    pub shard: ShardSender,
    pub log: LogId,
    pub name: TopicPartition,
}

/// The replicas that an attempt can fetch from.
pub struct Sources {
    pub peers: Vec<Peer>,
    /// Whether `peers` contains all other replicas of the partition.
    pub are_all_replicas: bool,
    /// The corrupt replica itself, if its log is compacted.
    pub own: Option<Peer>,
}

/// New segments that are written but not yet swapped into the log.
struct NewSegments {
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
    /// Starts the attempt's task. If it is cancelled, its files remain until the log is deleted or next opened.
    pub fn start(self, disk: Disk, plan: RepairPlan, sources: Sources, cancelled: oneshot::Receiver<()>) {
        self.env.clone().spawn_detached("repair-log", async move {
            select(cancelled, pin!(self.run(disk, plan, sources))).await;
        });
    }

    async fn run(&self, disk: Disk, plan: RepairPlan, sources: Sources) {
        if let Err(why) = self.repair(disk, plan, sources).await {
            instrument::sometimes!("log_repair_failed");
            tracing::warn!(
                partition = %self.name,
                "a corrupt segment is not repaired yet; nothing is deleted, and the repair is tried again: {why}"
            );
            self.submit(RepairRequest::End { repaired: None });
        }
    }

    async fn repair(&self, disk: Disk, plan: RepairPlan, sources: Sources) -> Result<(), Failure> {
        let NewSegments { mut repair, copied, source } =
            self.env.in_background(write_new_segments(disk, plan, sources)).await?;

        if let Err(error) = self.replace(&mut repair, &copied).await {
            repair.abandon().await;
            return Err(error.into());
        }
        tracing::warn!(
            partition = %self.name, %source, from = %copied.offsets.start, to = %copied.offsets.end,
            bytes = copied.bytes, "a corrupt segment was repaired from another replica; check this disk"
        );
        Ok(())
    }

    /// Asks the shard to swap in the new segments, and ends the attempt if that succeeds.
    async fn replace(&self, repair: &mut Repair, copied: &Copied) -> Result<(), RepairError> {
        let (reply, is_prepared) = oneshot::channel();
        self.submit(RepairRequest::Prepare(copied.clone(), reply));
        is_prepared.await.map_err(|_| RepairError::Changed)?;

        let mut swaps_all = copied.is_compacted_differently;
        inject!(copy_swapped_by_segment, swaps_all = false);
        if swaps_all {
            let (reply, is_swapped) = oneshot::channel();
            self.submit(RepairRequest::SwapAll(copied.clone(), reply));
            return if is_swapped.await.unwrap_or(false) { Ok(()) } else { Err(RepairError::Changed) };
        }

        while let Some(segment) = repair.next_segment().await? {
            let (reply, is_swapped) = oneshot::channel();
            self.submit(RepairRequest::Replace(segment, reply));
            if !is_swapped.await.unwrap_or(false) {
                return Err(RepairError::Changed);
            }
        }
        self.submit(RepairRequest::End { repaired: Some(copied.clone()) });
        Ok(())
    }

    fn submit(&self, request: RepairRequest) {
        self.shard.post(ShardMessage::Repair(self.log, request));
    }
}

/// Writes the new segments with the help of the first peer that can provide the batches.
async fn write_new_segments(disk: Disk, plan: RepairPlan, sources: Sources) -> Result<NewSegments, Failure> {
    let mut repair = Repair::survey(disk, plan).await?;

    // First try to replace only the corrupt bytes. Copying whole segments is the second choice, because the peer's
    // segments may lack records that an operator has discarded there.
    let mut failures = Vec::new();
    for leniency in [Leniency::SameSize, Leniency::WholeSegments] {
        failures.clear();
        for peer in &sources.peers {
            match copy_from(&mut repair, peer, peer.is_in_sync, leniency).await {
                Ok(copied) => return Ok(NewSegments { repair, copied, source: peer.node }),
                Err(error) => failures.push((peer.node, error)),
            }
        }
        if failures.iter().all(|(_, error)| !matches!(error, RepairError::Differs(_))) {
            break;
        }
    }

    // No replica has an intact copy. As a last resort, merge a corrupt peer's compacted log with this one, or accept
    // missing offsets if every replica lacks them.
    let all_replicas_lack_offsets =
        sources.are_all_replicas && failures.iter().all(|(_, error)| matches!(error, RepairError::Lacks(_)));
    for (peer, (_, error)) in sources.peers.iter().zip(&mut failures) {
        let result = match (&*error, &sources.own) {
            (RepairError::Unavailable { why: SourceError::Corrupt, .. }, Some(own)) => {
                instrument::sometimes!("compacted_logs_merged");
                copy_from(&mut repair, &MergedSource([own, peer]), peer.is_in_sync, Leniency::WholeSegments).await
            }
            _ if all_replicas_lack_offsets => {
                copy_from(&mut repair, peer, peer.is_in_sync, Leniency::MissingOffsets).await
            }
            _ => continue,
        };
        match result {
            Ok(copied) => return Ok(NewSegments { repair, copied, source: peer.node }),
            Err(second_error) => *error = second_error,
        }
    }
    Err(Failure::Sources(failures))
}

/// Copies from one source, and removes the new files if that fails.
async fn copy_from(
    repair: &mut Repair,
    source: &dyn RepairSource,
    is_in_sync: bool,
    leniency: Leniency,
) -> Result<Copied, RepairError> {
    let result = repair.copy_from(source, SourceTrust { is_in_sync, leniency }).await;
    if result.is_err() {
        repair.abandon().await;
    }
    result
}
