//! The effects that a [`Partition`](super::Partition) asks for, and its view.

use std::sync::Arc;

use protocol::{BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch};

use super::event::Token;

/// Effects in the order in which they must be carried out.
pub type Effects = Vec<Effect>;

/// A change of the ISR that the controller is asked for (KIP-497).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AlterPartition {
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch of the state that this change replaces.
    pub partition_epoch: PartitionEpoch,
    /// The new ISR. Each member has the broker epoch of its last fetch, or [`BrokerEpoch::NONE`] if it has not fetched.
    /// A member that joins has the epoch of its registration, also if its fetch had none.
    /// The driver sets the leader's own.
    pub isr: Vec<(NodeId, BrokerEpoch)>,
}

/// Why a wait ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fired {
    /// The append is in the leader's log (acks 0 and 1) or on every in-sync replica (acks -1), or the watched offset is
    /// reached.
    Reached,
    /// The append is replicated, but the ISR is too small: NOT_ENOUGH_REPLICAS_AFTER_APPEND.
    NotEnoughReplicas,
    /// This replica no longer leads: NOT_LEADER_OR_FOLLOWER.
    NotLeader,
    /// The role, the leader epoch or the log's end has changed, so the partition must be read again.
    Changed,
    /// UNKNOWN_TOPIC_OR_PARTITION.
    Deleted,
    /// KAFKA_STORAGE_ERROR.
    Storage,
}

/// What the driver must do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Append the first `batches` batches of the event to the log. [`Event::Appended`](super::Event::Appended) or
    /// [`Event::AppendFailed`](super::Event::AppendFailed) follows. Appends complete in order.
    Append {
        /// The waiting producer; [`Token::NONE`] at a follower.
        token: Token,
        /// The log's end before the append. At a leader the first record gets this offset. At a follower the first
        /// record may lie further on, if compaction removed the ones before.
        base: Offset,
        /// The offset after the last record.
        next: Offset,
        /// The leader epoch to write into the batch, at a leader.
        stamp: Option<LeaderEpoch>,
        /// The number of batches; 1 at a leader.
        batches: usize,
    },
    /// The request failed before anything was appended.
    Refuse { token: Token, error: protocol::ErrorCode },
    /// Store the start of an epoch durably in the log's leader epochs.
    /// [`Event::EpochAssigned`](super::Event::EpochAssigned) follows. *Barrier*: the leader serves no request in this
    /// epoch before (KAFKA-7415).
    AssignEpoch {
        epoch: LeaderEpoch,
        /// The first offset of the epoch.
        start: Offset,
    },
    /// Cut the log and its leader epochs so that they end at `to`. [`Event::Truncated`](super::Event::Truncated)
    /// follows.
    Truncate { to: Offset },
    /// Remove all records; the log then begins at `at`. [`Event::Truncated`](super::Event::Truncated) follows.
    Restart { at: Offset },
    /// Raise the log's start.
    RaiseLogStart { to: Offset },
    /// Ask the controller to change the ISR. [`Event::Altered`](super::Event::Altered) follows. A later request
    /// replaces an earlier one that was not sent.
    AlterPartition(AlterPartition),
    /// A wait has ended. Its token can be used again.
    Fire { token: Token, why: Fired },
    /// The leader's response is invalid, for example because offsets do not rise. Copy nothing more in this leader
    /// epoch.
    Mistrust { why: &'static str },
}

/// The role of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// Serves producers and consumers.
    Leader,
    /// Copies the leader's log, if there is a leader.
    Follower,
    /// Does neither: it has no role yet, was deleted, or its log failed.
    Offline,
}

/// The position from which a follower continues to copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchPosition {
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    /// The end of the follower's log; [`Offset::NONE`] if the follower first needs the range of the leader's log.
    pub offset: Offset,
    /// The epoch of the last batch in the follower's log; [`LeaderEpoch::NONE`] if the log is empty.
    pub last_fetched_epoch: LeaderEpoch,
    /// The start of the follower's log.
    pub log_start_offset: Offset,
}

/// The view of a partition. The driver compares it before and after a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct View {
    pub role: Role,
    /// Whether this replica leads and the start of its epoch is durable, so that it serves requests.
    pub serving: bool,
    /// The leader, as the controller has committed it.
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the state that the controller has committed.
    pub partition_epoch: PartitionEpoch,
    pub log_start_offset: Offset,
    /// The end of the completed appends.
    pub log_end_offset: Offset,
    /// The offset of the next append.
    pub next_offset: Offset,
    /// Everything below is committed, as far as this replica knows.
    pub high_watermark: Offset,
    /// All records below are committed, and their transactions are decided. At most the high watermark.
    pub last_stable_offset: Offset,
    /// The first offset of this leader's epoch; [`Offset::NONE`] if this replica does not lead.
    pub epoch_start: Offset,
    pub isr: Arc<[NodeId]>,
    /// The maximal ISR (KIP-497): the committed one and the replica that is being added. At a follower it is the
    /// committed one.
    pub maximal_isr: Arc<[NodeId]>,
    /// The number of in-sync replicas that a commit needs.
    pub min_isr: usize,
    /// The position from which a follower fetches next; `None` at a leader, without a leader, or while its log is busy.
    pub fetch: Option<FetchPosition>,
}
