//! What the cleaner asks a shard.

use std::sync::Arc;

use log::cleaning::Dirty;
use protocol::{Offset, TopicIdPartition, TopicPartition};
use storage::{CleanedSegment, CleaningPlan};
use tokio::sync::oneshot;

/// The log of a partition: the number of its opening tells it from an earlier one.
pub type LogId = (TopicIdPartition, u64);

#[derive(Debug)]
pub enum CleaningRequest {
    /// Asks for all compacted logs that are not being cleaned.
    Survey(oneshot::Sender<Vec<Candidate>>),
    /// Begins to clean a log. There is no response if that is not possible now.
    Begin(LogId, oneshot::Sender<Box<CleaningJob>>),
    /// Puts a cleaned segment in its place. The response is whether the log has taken it.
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
    /// Only the cleaner holds this once the log was cut or removed. It then gives up.
    pub alive: Arc<()>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CleaningEnd {
    /// The log is clean below this offset.
    Clean(Offset),
    /// The log has changed, or the disk is full. It can be tried again.
    Outrun,
    /// The log has a damaged batch. This process does not try it again.
    Failed,
}
