//! What the members of share groups have done. A queue guarantees neither order nor single deliveries, so its records
//! stand apart from the reads of consumers.

use collections::SortedMap;
use protocol::{Offset, TopicPartition};

use crate::reads::Reads;

/// Loads and partitions are indexes into the lists of the history. All lists are in order of time.
#[derive(Clone, Default, Debug)]
pub struct Queues {
    /// The share group of each load that has one.
    pub groups: SortedMap<u16, String>,
    /// Each time that a member finished its work on a record, and accepted or rejected the record.
    pub finished: Reads,
    pub counts: Vec<QueueCount>,
    pub starts: Vec<QueueStart>,
    /// One for each group, if the run came to its end.
    pub drains: Vec<QueueDrain>,
}

/// Something happened so many times at one instant.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QueueCount {
    pub load: u16,
    pub what: QueueAct,
    pub times: u32,
    pub at_ns: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum QueueAct {
    /// A poll returned a record with the delivery count 1.
    Delivered,
    /// A poll returned a record with a higher count.
    Redelivered,
    Accepted,
    Released,
    Rejected,
    /// A member left a record to the end of its lock.
    Ignored,
    /// The acknowledgement of a record was refused, or got no response.
    NotAcknowledged,
    /// A member left its group, because a poll took longer than `max.poll.interval.ms`.
    Evicted,
}

/// The coordinator of a group reported that no record below an offset is still to be delivered.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueueStart {
    /// The first load of the group.
    pub load: u16,
    pub partition: u32,
    pub offset: Offset,
    pub at_ns: u64,
}

/// At the end of a run all members accept each record at once. That lasts until the coordinator reports no lag, or
/// until its report has not changed for longer than locks, sessions and timeouts can explain.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct QueueDrain {
    pub group: String,
    pub began_ns: u64,
    pub ended_ns: u64,
    /// Whether the lag was 0 in each partition in which the read-back found records.
    pub is_empty: bool,
    /// The coordinator's last report, by the names that clients use; -1 means unknown.
    pub lags: SortedMap<TopicPartition, i64>,
}
