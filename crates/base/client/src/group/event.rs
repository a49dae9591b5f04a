//! What a member of a group tells its user.

pub use protocol::CommitOutcome;
use protocol::{ErrorCode, Monotonic, Offset, Str, TopicPartition};

use crate::consumer::ConsumerEvent;

/// An event of a member of a group.
#[derive(Clone, PartialEq, Debug)]
pub enum GroupEvent {
    /// An event of an assigned partition.
    Read(ConsumerEvent),
    /// The group gave partitions to this member. The list may be empty: then the member has taken part in a rebalance
    /// and got nothing new.
    Assigned {
        /// The new partitions, each with its committed offset, at which reading begins. Where there is none, it begins
        /// as `auto.offset.reset` says.
        partitions: Vec<(TopicPartition, Option<Offset>)>,
        /// The generation of a classic group, or the member's epoch.
        epoch: i32,
        /// When the coordinator was asked for the offsets.
        asked: Monotonic,
    },
    /// The member gives up these partitions. Before the next call of
    /// [`GroupConsumer::next`](super::GroupConsumer::next), the user can still commit.
    Revoked {
        /// The partitions, which are no longer read.
        partitions: Vec<TopicPartition>,
    },
    /// The group has removed this member, and others may have its partitions already. It joins again.
    Lost {
        /// The partitions, which are no longer read.
        partitions: Vec<TopicPartition>,
    },
    /// A commit has an outcome.
    Committed(Commit),
    /// The member has left its group, as [`GroupConsumer::leave`](super::GroupConsumer::leave) asked. No event follows.
    Left,
    /// The group refuses this member for good. No event follows.
    Failed {
        /// Why.
        error: ErrorCode,
    },
}

/// A request to commit offsets, and its outcome.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Commit {
    /// The offsets after the last records that the user has got.
    pub offsets: Vec<(TopicPartition, Offset)>,
    /// The generation of a classic group, or the member's epoch.
    pub epoch: i32,
    /// When the request was sent.
    pub sent: Monotonic,
    /// What became of it. A commit that may succeed later is repeated with the offsets of that time.
    pub outcome: CommitOutcome,
}

/// The member in whose name a transaction commits offsets. The group refuses them if it has gone on without it
/// (KIP-447).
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
