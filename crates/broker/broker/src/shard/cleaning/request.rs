//! The log cleaner's requests to a shard.

use std::sync::Arc;

use log::cleaning::Dirty;
use protocol::{Offset, TopicIdPartition, TopicPartition};
use storage::{CleanedSegment, CleaningPlan};
use tokio::sync::oneshot;

/// Identifies one instance of an open log: its partition, and the `opening` number that distinguishes it from earlier
/// instances.
pub type LogId = (TopicIdPartition, u64);

#[derive(Debug)]
pub enum CleaningRequest {
    /// Asks for all compacted logs that are not being cleaned.
    Survey(oneshot::Sender<Vec<Candidate>>),
    /// Begins to clean a log. The sender is dropped if the log cannot be cleaned now.
    Begin(LogId, oneshot::Sender<Box<CleaningJob>>),
    /// Swaps a cleaned segment into the log. The response is whether that succeeded.
    Replace(LogId, Box<CleanedSegment>, oneshot::Sender<bool>),
    /// The cleaning has ended.
    End(LogId, CleaningEnd),
}

/// A log that could be cleaned.
#[derive(Clone, Debug)]
pub struct Candidate {
    pub log: LogId,
    pub name: TopicPartition,
    pub dirty: Dirty,
    /// Whether it should be cleaned now.
    pub is_due: bool,
}

/// A cleaning that has begun.
#[derive(Debug)]
pub struct CleaningJob {
    pub plan: CleaningPlan,
    pub(crate) disk: runtime::Disk,
    pub delete_retention_ms: i64,
    /// A cancellation token. The partition drops its reference when the log is truncated or removed, and the cleaner
    /// then aborts.
    pub alive: Arc<()>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CleaningEnd {
    /// The log is clean below this offset.
    Clean(Offset),
    /// The log has changed, or the disk is full. The cleaning can be retried.
    Interrupted,
    /// The log could not be cleaned, for example because of a corrupt batch. There is no retry before a repair or a
    /// restart.
    Failed,
}
