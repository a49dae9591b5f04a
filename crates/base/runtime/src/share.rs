//! The steps of a share-partition (KIP-932) whose instants no message shows.
//!
//! A response may leave long after its records were acquired, or never. What members acknowledge and what they are
//! told is in the messages, and the durable state is in the batches of `__share_group_state`.

#![expect(missing_docs, reason = "the comment on each variant names its fields")]

use std::ops::Range;
use std::time::Duration;

use protocol::{LeaderEpoch, Offset, Str};

/// A step of the leader that keeps the records of one partition for one share group.
#[derive(Clone, Debug)]
pub enum ShareStep {
    /// It has read its state and begins to serve. `start` is the stored start offset or, without one, the result of
    /// `share.auto.offset.reset`.
    Loaded { leader_epoch: LeaderEpoch, state_epoch: i32, start: Offset },
    /// A member gets these offsets: one entry of `AcquiredRecords`.
    Acquired { member: Str, offsets: Range<Offset>, delivery_count: i16, limits: ShareLimits },
    /// It is told that the share session of this member has ended, and has not acted on that yet.
    SessionEnded { member: Str },
    /// It asks the share coordinator to store new states of these offsets.
    WriteBegan { offsets: Vec<Range<Offset>> },
    /// One such write has succeeded, or has failed for good.
    WriteEnded { is_stored: bool },
    /// It has forgotten its states and locks.
    Dropped,
}

/// The properties of a share group that are in force at an acquisition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShareLimits {
    /// `share.record.lock.duration.ms`.
    pub lock: Duration,
    /// `share.delivery.count.limit`.
    pub deliveries: i16,
    /// `share.partition.max.record.locks`.
    pub window: i64,
    /// Whether `share.isolation.level` is `read_committed`.
    pub reads_committed: bool,
}

impl ShareLimits {
    /// The arguments are the fields.
    pub const fn new(lock: Duration, deliveries: i16, window: i64, reads_committed: bool) -> Self {
        Self { lock, deliveries, window, reads_committed }
    }
}
