//! What a client knows of one partition of its topic.

use std::collections::VecDeque;
use std::ops::Range;

use protocol::NodeId;
use protocol::batch::{Batch, TimestampType};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::run_time::Time;

use super::log::Log;
use crate::batches::{self, Producer, Written};
use crate::caller::{Caller, To};
use crate::topics::Topic;

/// A batch that was acknowledged.
#[derive(Clone)]
pub struct Acknowledged {
    pub batch: Batch,
    pub offset: i64,
    /// When it was sent.
    pub sent: Time,
}

/// An idempotent producer with what it has written to the partition.
pub struct Writer {
    pub next: Producer,
    /// When it was given its id.
    pub since: Time,
    /// Its last batches of this epoch, the latest first.
    pub acknowledged: VecDeque<Acknowledged>,
    /// A batch without an outcome, which it sends again.
    pub unanswered: Option<Batch>,
}

pub struct Partition {
    pub topic: Topic,
    pub index: i32,
    pub timestamps: TimestampType,
    pub log: Log,
    pub writer: Option<Writer>,
    /// The number of the last record that was made.
    pub numbered: u64,
}

impl Partition {
    pub(crate) fn to_leader(&self) -> To<'_> {
        To::Leader(&self.topic.name, self.index)
    }

    pub fn numbers(&mut self, count: u64) -> Range<u64> {
        self.numbered += count;
        self.numbered + 1 - count..self.numbered + 1
    }

    /// The leader in the metadata, or any replica.
    pub async fn replica(&self, caller: &mut Caller, wants_leader: bool) -> Option<NodeId> {
        if wants_leader {
            return caller.route(self.to_leader()).await;
        }
        let metadata = caller.cluster().metadata();
        Some(caller.pick(&metadata.partition(&self.topic.name, self.index)?.replicas))
    }

    /// A batch was acknowledged with `acks=all`.
    pub fn took(&mut self, caller: &Caller, batch: &Batch, result: &PartitionProduceResponse) -> Option<()> {
        for (delta, written) in batches::records(batch) {
            let is_stamped = self.timestamps == TimestampType::LogAppendTime;
            let timestamp = if is_stamped { result.log_append_time_ms } else { written.timestamp };
            caller.judge(self.log.learn(result.base_offset + delta, Written { timestamp, ..written }, None))?;
        }
        Some(())
    }
}
