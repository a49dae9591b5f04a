//! The data-loss events of a run, as reports get them.

use std::ops::Range;

use protocol::run_time::Time;
use protocol::{Offset, Str, TopicPartition};

/// A partition lost committed records, as the run allows.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct DataLoss {
    pub partition: TopicPartition,
    /// When a replica without them began to lead.
    pub opened_at: Time,
    /// When no former leader acted any more, and each running replica had cut its log.
    pub closed_at: Option<Time>,
    /// Whether that replica was not in sync. Otherwise it had lost them from its disk.
    pub is_unclean: bool,
    pub offsets: Range<Offset>,
    /// The records at these offsets, without the markers of transactions.
    pub records: u64,
    /// The groups and transactional ids that have lost a batch.
    pub groups: Vec<Str>,
    pub transactional_ids: Vec<Str>,
}
