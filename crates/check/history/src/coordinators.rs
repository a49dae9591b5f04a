//! What happened at the coordinators of groups and transactions. Clients do not see it, and it exempts single items.

use std::ops::Range;

use collections::SortedMap;
use protocol::{Offset, TopicPartition};

use crate::ids::ClientId;

/// What was seen of a group apart from its members. All lists are in order of time.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GroupFacts {
    /// Times, and the number of members from then on. They stand in for expiries where those cannot be observed.
    pub sizes: Vec<(u64, u32)>,
    /// By partition: when its offset expired or was deleted, and which offset that was.
    pub expired: SortedMap<TopicPartition, Vec<(u64, Offset)>>,
    /// When the group itself expired or was deleted, so that its generations began again.
    pub removed: Vec<u64>,
    /// When the group got a coordinator.
    pub new_coordinators: Vec<u64>,
    /// The times in which more than one node believed that it was the coordinator.
    pub two_coordinators: Vec<Range<u64>>,
    /// The times in which only the newest coordinator believed that, and had read its log.
    pub sole_coordinator: Vec<Range<u64>>,
    /// Times in which the monotonic clock of a coordinator ran too fast, with the ns that it gained.
    pub fast_clocks: Vec<(Range<u64>, u64)>,
    /// When a coordinator read a heartbeat (KIP-848) behind a later one of the same client.
    pub late_heartbeats: Vec<(u64, ClientId)>,
    /// When a coordinator removed a member (KIP-848) that had not given up partitions for its rebalance timeout.
    pub missed_revocations: Vec<(u64, ClientId)>,
    /// When a classic rebalance formed a generation, and its number. Only groups with both protocols need it.
    pub classic_generations: Vec<(u64, i32)>,
    pub rollbacks: Vec<Rollback>,
    /// The shortest rebalance timeout of its members, in ns, and when one first named it.
    pub rebalance_timeout: Option<(u64, u64)>,
}

/// A group went back to an earlier state because its log lost committed records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rollback {
    /// When the first of them was written; 0 if that is not known.
    pub written_ns: u64,
    /// When they were lost. All of them were written by then.
    pub lost_ns: u64,
    /// When a node without them became the coordinator.
    pub elected_ns: u64,
    /// When the earlier state was seen.
    pub seen_ns: u64,
}

impl Rollback {
    pub const fn new(lost_ns: u64, elected_ns: u64, seen_ns: u64) -> Self {
        Self { written_ns: 0, lost_ns, elected_ns, seen_ns }
    }

    /// Whether it may have taken what a coordinator wrote between these times.
    pub const fn took(&self, from_ns: u64, until_ns: u64) -> bool {
        self.written_ns <= until_ns && from_ns <= self.lost_ns
    }
}

/// Something after which no broker can keep the guarantees for one transaction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Upset {
    /// The id and epoch of a producer.
    pub producer: (i64, i16),
    /// The transaction is the last one that this producer had begun by then.
    pub at_ns: u64,
    pub by: UpsetBy,
}

impl Upset {
    pub const fn new(producer: (i64, i16), at_ns: u64, by: UpsetBy) -> Self {
        Self { producer, at_ns, by }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum UpsetBy {
    /// A request of one transaction arrived during a later one with the same epoch.
    LateRequest,
    /// A log lost a committed batch, marker or state of the transaction.
    Loss,
}
