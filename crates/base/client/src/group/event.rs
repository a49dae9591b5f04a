//! The events that a group member reports to the application.

pub use protocol::CommitOutcome;
use protocol::{ErrorCode, Monotonic, Offset, Str, TopicPartition};

use crate::consumer::ConsumerEvent;

/// An event of a member of a group.
#[derive(Clone, PartialEq, Debug)]
pub enum GroupEvent {
    /// An event of an assigned partition.
    Read(ConsumerEvent),
    /// The group assigned partitions to this member. The list is empty if a rebalance brought no new partitions.
    Assigned {
        /// The new partitions with their committed offsets, at which reading starts. Without a committed offset,
        /// `auto.offset.reset` applies.
        partitions: Vec<(TopicPartition, Option<Offset>)>,
        /// The generation of a classic group, or the member's epoch.
        epoch: i32,
        /// When the OffsetFetch request was sent.
        asked: Monotonic,
    },
    /// These partitions are being revoked. The application can still commit before it next calls
    /// [`GroupConsumer::next`](super::GroupConsumer::next).
    Revoked {
        /// The partitions, which are no longer read.
        partitions: Vec<TopicPartition>,
    },
    /// The group has removed this member, and other members may already own its partitions. The member rejoins.
    Lost {
        /// The partitions, which are no longer read.
        partitions: Vec<TopicPartition>,
    },
    /// A commit has an outcome.
    Committed(Commit),
    /// The member has left its group, as [`GroupConsumer::leave`](super::GroupConsumer::leave) asked. No event follows.
    Left,
    /// The member has stopped because of a fatal error. No event follows.
    Failed {
        /// The error.
        error: ErrorCode,
    },
}

/// A request to commit offsets, and its outcome.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Commit {
    /// The offsets after the last records that were returned to the application.
    pub offsets: Vec<(TopicPartition, Offset)>,
    /// The generation of a classic group, or the member's epoch.
    pub epoch: i32,
    /// When the request was sent.
    pub sent: Monotonic,
    /// The outcome. After a retriable error the member commits again, with the offsets that it has by then.
    pub outcome: CommitOutcome,
}

/// The group metadata with which a transaction commits offsets, like Java's `ConsumerGroupMetadata`. The coordinator
/// rejects the offsets if the member has been fenced (KIP-447).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Membership {
    /// `group.id`.
    pub group: Str,
    /// The member's id.
    pub member: Str,
    /// `group.instance.id`.
    pub instance: Option<Str>,
    /// The generation of a classic group, or the member's epoch.
    pub epoch: i32,
}

impl Membership {
    /// For the offsets of a group without members.
    pub fn none(group: impl Into<Str>) -> Self {
        Self { group: group.into(), member: Str::EMPTY, instance: None, epoch: -1 }
    }
}
