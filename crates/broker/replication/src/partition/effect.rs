//! The outputs of a [`Partition`](super::Partition): the effects for the driver to execute, and a view of its state.

use std::sync::Arc;

use protocol::{BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch};

use super::event::Token;

/// Effects in the order in which they must be carried out.
pub type Effects = Vec<Effect>;

/// A request to the controller to change the ISR (KIP-497).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AlterPartition {
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch of the state that this change replaces.
    pub partition_epoch: PartitionEpoch,
    /// The new ISR. Each member has the broker epoch of its last fetch, or [`BrokerEpoch::NONE`] if it has not fetched.
    /// A joining member has its registered broker epoch, even if its fetch had none. The driver fills in the leader's
    /// own broker epoch.
    pub isr: Vec<(NodeId, BrokerEpoch)>,
}

/// The reason why a waiting request is completed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Completion {
    /// Success. The batch is in the leader's log (acks 0 and 1) or on every in-sync replica (acks -1), or the offset
    /// that the request was waiting for has been reached.
    Reached,
    /// The append is replicated, but the ISR is too small: NOT_ENOUGH_REPLICAS_AFTER_APPEND.
    NotEnoughReplicas,
    /// This replica is no longer the leader: NOT_LEADER_OR_FOLLOWER.
    NotLeader,
    /// The role or the leader epoch has changed, or the log was truncated. The fetch must read the partition again.
    Changed,
    /// The replica was deleted: UNKNOWN_TOPIC_OR_PARTITION.
    Deleted,
    /// The append or the whole log has failed: KAFKA_STORAGE_ERROR.
    Storage,
}

/// An action that the driver must execute for a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Append the first `batches` batches of the event to the log. [`Event::Appended`](super::Event::Appended) or
    /// [`Event::AppendFailed`](super::Event::AppendFailed) follows. Appends complete in order.
    Append {
        /// The waiting Produce request, or [`Token::NONE`] on a follower.
        token: Token,
        /// The log end offset before the append. On a leader, the first record gets this offset. On a follower, the
        /// first record may have a higher offset if compaction has removed the records before it.
        base: Offset,
        /// The offset after the last record.
        next: Offset,
        /// On a leader, the leader epoch to write into the batch header.
        stamp: Option<LeaderEpoch>,
        /// The number of batches; 1 at a leader.
        batches: usize,
    },
    /// Reject the request with this error. The log is unchanged.
    Refuse { token: Token, error: protocol::ErrorCode },
    /// Write the start offset of a leader epoch to the leader epoch checkpoint, and then send
    /// [`Event::EpochAssigned`](super::Event::EpochAssigned). The leader serves no requests until then (KAFKA-7415).
    AssignEpoch {
        epoch: LeaderEpoch,
        /// The first offset of the epoch.
        start: Offset,
    },
    /// Truncate the log and its leader epochs so that they end at `to`. [`Event::Truncated`](super::Event::Truncated)
    /// follows.
    Truncate { to: Offset },
    /// Remove all records and start the log at `at`. [`Event::Truncated`](super::Event::Truncated) follows.
    Restart { at: Offset },
    /// Advance the log start offset.
    RaiseLogStart { to: Offset },
    /// Ask the controller to change the ISR. [`Event::Altered`](super::Event::Altered) follows. A later request
    /// replaces an earlier one that was not sent.
    AlterPartition(AlterPartition),
    /// Complete the request that was waiting with this token. The token can then be reused.
    Fire { token: Token, why: Completion },
    /// The leader's fetch response is invalid, for example because its offsets do not increase. Stop fetching the
    /// partition until the leader epoch changes.
    Mistrust { why: &'static str },
}

/// The role of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// Serves producers and consumers.
    Leader,
    /// Replicates the leader's log, if there is a leader.
    Follower,
    /// The replica has no role yet, was deleted, or its log has failed.
    Offline,
}

/// The position of a follower's next fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchPosition {
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    /// The follower's log end offset, or [`Offset::NONE`] if it must first ask for the leader's log start and end
    /// offsets.
    pub offset: Offset,
    /// The epoch of the last batch in the follower's log; [`LeaderEpoch::NONE`] if the log is empty.
    pub last_fetched_epoch: LeaderEpoch,
    /// The follower's log start offset.
    pub log_start_offset: Offset,
}

/// A snapshot of a partition's state. The driver detects changes by comparing the views before and after an event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct View {
    pub role: Role,
    /// Whether this replica is the leader and serves requests. It does once the epoch's start offset is durable.
    pub serving: bool,
    /// The leader according to the controller.
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the latest partition state that the controller has committed.
    pub partition_epoch: PartitionEpoch,
    pub log_start_offset: Offset,
    /// The offset after the last append that has completed.
    pub log_end_offset: Offset,
    /// The offset that the next append gets.
    pub next_offset: Offset,
    /// All records below this offset are committed, as far as this replica knows.
    pub high_watermark: Offset,
    /// The offset up to which `read_committed` consumers may read. It is at most the high watermark.
    pub last_stable_offset: Offset,
    /// The first offset of this leader's epoch; [`Offset::NONE`] if this replica does not lead.
    pub epoch_start: Offset,
    pub isr: Arc<[NodeId]>,
    /// The committed ISR plus the replica that is being added (KIP-497). On a follower it equals `isr`.
    pub maximal_isr: Arc<[NodeId]>,
    /// The effective `min.insync.replicas`, which is at most the number of replicas.
    pub min_isr: usize,
    /// The position from which a follower fetches next; `None` at a leader, without a leader, or while its log is busy.
    pub fetch: Option<FetchPosition>,
}
