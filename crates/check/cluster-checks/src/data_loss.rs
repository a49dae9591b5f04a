//! The description of a permitted data-loss event, for reports.

use std::ops::Range;

use protocol::run_time::Time;
use protocol::{Offset, Str, TopicPartition};

/// A leader election lost committed records of a partition, and the scenario permits that.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DataLoss {
    pub partition: TopicPartition,
    /// When a replica without the records became the leader.
    pub opened_at: Time,
    /// When all former leaders had stopped acting as leaders, and each running replica had truncated its log.
    pub closed_at: Option<Time>,
    /// Whether the new leader was out of sync. Otherwise it was in sync, but had lost the records from its disk.
    pub is_unclean: bool,
    pub offsets: Range<Offset>,
    /// The number of records at these offsets, not counting transaction markers.
    pub records: u64,
    /// The groups and transactional ids that have lost a batch.
    pub groups: Vec<Str>,
    pub transactional_ids: Vec<Str>,
}
