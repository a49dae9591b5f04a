//! ListOffsets and OffsetForLeaderEpoch, of one partition each.

use protocol::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};
use replication::{ListedOffset, ReadLimit};

/// One partition of a ListOffsets request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ListOffset {
    pub part: usize,
    pub partition: TopicIdPartition,
    /// The leader epoch that the client knows.
    pub current_leader_epoch: LeaderEpoch,
    /// Up to which offset the client may read.
    pub limit: ReadLimit,
    /// Whether only the leader may respond.
    pub leader_only: bool,
    pub what: replication::ListOffsets,
}

/// The partition's index in the request, and the offset that was found.
pub type OffsetReply = (usize, Result<ListedOffset, ErrorCode>);

/// One partition of an OffsetForLeaderEpoch request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EpochEnd {
    pub part: usize,
    pub partition: TopicIdPartition,
    /// The leader epoch that the client knows.
    pub current_leader_epoch: LeaderEpoch,
    /// The epoch whose end offset is requested.
    pub leader_epoch: LeaderEpoch,
}

/// The partition's index in the request, and the epoch that was found with its end offset.
pub type EpochEndReply = (usize, Result<(LeaderEpoch, Offset), ErrorCode>);
