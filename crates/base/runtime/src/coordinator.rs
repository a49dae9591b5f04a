//! What the coordinators of groups and of transactions report, so that checks can follow their logs and their clocks.

#![expect(missing_docs, reason = "the comment on each variant names its fields")]

use std::time::Duration;

use protocol::batch::{AnyBatch, Batch};
use protocol::{LeaderEpoch, Offset, Str, Uuid};

/// A step of the coordinator of one partition.
#[derive(Clone, Debug)]
pub enum CoordinatorStep {
    /// It begins to read its log, as the leader of `epoch`. Offsets or transactional ids expire after `lifetime`, and
    /// it looks for them once in an `interval`.
    Began { epoch: LeaderEpoch, lifetime: Duration, interval: Duration },
    /// It has read these batches.
    Read(Vec<AnyBatch>),
    /// It has read all of its log.
    Serves,
    /// It appends a batch, whose first record gets the offset `base`.
    Wrote { base: Offset, epoch: LeaderEpoch, batch: Batch },
    /// The log has refused the records from this offset on. The coordinator goes on with what the log has.
    Refused(Offset),
    /// It has refused a change, because the records exceed `max.message.bytes` of its topic.
    TooLarge,
    /// One of its deadlines has come.
    Woke,
    /// It learns that the topics with these ids and names were deleted.
    TopicsDeleted(Vec<(Uuid, Str)>),
    /// It is no coordinator any more.
    Ended,
}
