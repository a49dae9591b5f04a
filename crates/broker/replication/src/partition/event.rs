//! The events of a [`Partition`](super::Partition).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use log::{BatchSpan, LeaderEpochCache, OpenTransactions};
use protocol::{BrokerEpoch, LeaderEpoch, Monotonic, NodeId, Offset, PartitionEpoch};

/// Identifies a request that is waiting on a partition. The driver chooses a new token for each wait.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Token(pub u64);

impl Token {
    /// Stands for no request, as in a follower's append.
    pub const NONE: Self = Self(u64::MAX);
}

/// The configuration of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartitionConfig {
    /// `min.insync.replicas`. If it is larger than the number of replicas, all of them are needed.
    pub min_insync_replicas: usize,
    /// `replica.lag.time.max.ms`.
    pub lag_time_max: Duration,
}

/// The state of a log at the time when it is opened.
#[derive(Clone, PartialEq, Debug)]
pub struct LogFacts {
    pub log_start_offset: Offset,
    pub log_end_offset: Offset,
    /// The value in `replication-offset-checkpoint`, or 0. The partition limits it to the log's offset range.
    pub high_watermark: Offset,
    pub epochs: LeaderEpochCache,
    /// The transactions that have no commit or abort marker yet.
    pub open: OpenTransactions,
}

/// The state of a partition that the controller has committed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionState {
    /// The leader, or [`NodeId::NONE`].
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
    pub isr: Vec<NodeId>,
    pub replicas: Vec<NodeId>,
}

/// What a leader must know about a broker before it adds it to the ISR.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BrokerState {
    /// The broker epoch of the broker's current registration.
    pub epoch: BrokerEpoch,
    pub fenced: bool,
    pub shutting_down: bool,
}

/// All registered brokers.
pub type Brokers = BTreeMap<NodeId, BrokerState>;

/// The header fields of a record batch that replication needs. The driver keeps the batch itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchFacts {
    pub base: Offset,
    pub last: Offset,
    /// The partition leader epoch in the batch header.
    pub leader_epoch: LeaderEpoch,
}

/// The diverging epoch of a fetch response, which tells the reader where to truncate (KIP-320, KIP-595).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Diverging {
    /// The largest epoch that both logs may have.
    pub epoch: LeaderEpoch,
    /// The end offset of this epoch in the leader's log.
    pub end: Offset,
}

/// The progress that a follower reports with a valid fetch. The driver passes it on once per request, after
/// [`Partition::plan_fetch`](super::Partition::plan_fetch) has validated the fetch on arrival, and not again when a
/// delayed fetch completes (KAFKA-13141).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FollowerFetch {
    pub replica: NodeId,
    /// The follower's broker epoch, or [`BrokerEpoch::NONE`] before Fetch version 15.
    pub broker_epoch: BrokerEpoch,
    /// The fetch offset, which is the follower's log end offset.
    pub offset: Offset,
    /// The follower's log start offset.
    pub log_start_offset: Offset,
}

/// The leader's successful fetch response for this partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fetched {
    /// The fetch offset of the request.
    pub offset: Offset,
    /// The current leader epoch of the request.
    pub leader_epoch: LeaderEpoch,
    pub high_watermark: Offset,
    pub log_start_offset: Offset,
    /// Set if the logs diverge below the fetch offset. The response then has no batches.
    pub diverging: Option<Diverging>,
    /// The whole batches in the response, in order.
    pub batches: Vec<BatchFacts>,
}

/// The result of an AlterPartition request for this partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AlterResponse {
    /// The change was committed. The fields are the controller's current state.
    Committed { leader: NodeId, leader_epoch: LeaderEpoch, partition_epoch: PartitionEpoch, isr: Vec<NodeId> },
    /// INELIGIBLE_REPLICA, OPERATION_NOT_ATTEMPTED: the change was certainly not committed.
    NotDone,
    /// UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, FENCED_LEADER_EPOCH, INVALID_UPDATE_VERSION, INVALID_REQUEST,
    /// NEW_LEADER_ELECTED: the controller has a newer state, which the leader will get from the metadata log.
    Superseded,
    /// Another error, a timeout or a lost connection: the result is unknown.
    Unknown,
}

/// The offset of a partition that a waiting request is watching.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum WatchKind {
    /// The high watermark, for a Produce request with acks=all.
    Replicated,
    /// The high watermark, for a `read_uncommitted` consumer's fetch.
    HighWatermark,
    /// The last stable offset, for a `read_committed` consumer's fetch.
    LastStable,
    /// The log end offset, for a follower's fetch.
    LogEnd,
    /// The low watermark, for a DeleteRecords request.
    LowWatermark,
}

/// An input to a partition.
#[derive(Clone, PartialEq, Debug)]
pub enum Event {
    /// The state of this partition from the metadata log. It is ignored if it is older than the known state, but
    /// applied if it has the same epochs.
    Metadata(PartitionState),
    /// The broker registrations have changed.
    Brokers(Arc<Brokers>),
    /// The configuration of the topic or the broker has changed.
    Configured(PartitionConfig),

    /// A validated batch from a producer. The partition immediately returns [`Effect::Refuse`](super::Effect::Refuse)
    /// or [`Effect::Append`](super::Effect::Append). After an append, [`Effect::Fire`](super::Effect::Fire) completes
    /// the request later.
    Produce {
        token: Token,
        /// `acks` of the request: -1, 0 or 1.
        acks: i16,
        /// The number of offsets that the batch takes.
        records: u32,
    },
    /// A DeleteRecords request. [`Effect::Refuse`](super::Effect::Refuse) follows at once, or
    /// [`Effect::Fire`](super::Effect::Fire) when the low watermark has reached the offset.
    DeleteRecords {
        token: Token,
        /// The offset below which records are deleted; `None` for the high watermark.
        before: Option<Offset>,
    },
    /// An idempotent producer has retried a batch that is in the log or is being appended (KIP-98). The duplicate is
    /// acknowledged together with the original. The effects are those of [`Event::Produce`], but nothing is appended.
    Repeat {
        token: Token,
        /// `acks` of the request: -1, 0 or 1.
        acks: i16,
        /// The offset after the batch.
        next: Offset,
    },
    /// The transactional batches and transaction markers among the appends that the next [`Event::Appended`] completes.
    Transactional {
        /// The batches in offset order.
        batches: Vec<BatchSpan>,
    },
    /// The log has completed all appends below `end`. It has also flushed them if its configuration requires that.
    Appended { end: Offset },
    /// The disk had no space for an append. It and all later ones have failed; the earlier ones will complete.
    AppendFailed {
        /// The first offset of the append.
        from: Offset,
    },
    /// The leader epoch of an [`Effect::AssignEpoch`](super::Effect::AssignEpoch) is durable.
    EpochAssigned { epoch: LeaderEpoch },
    /// The log was truncated or emptied as requested. It removes only whole batches, so `end` may be lower than
    /// requested.
    Truncated {
        end: Offset,
        /// The transactions that are open in the rest of the log.
        open: OpenTransactions,
    },
    /// The log start offset has advanced, because of retention, DeleteRecords or
    /// [`Effect::RaiseLogStart`](super::Effect::RaiseLogStart).
    LogStart { offset: Offset },
    /// The log can no longer be used.
    LogFailed,
    /// The topic was deleted, or this broker no longer has the replica.
    Deleted,

    /// On a leader: a follower has sent a valid fetch.
    FollowerFetch(FollowerFetch),
    /// On a leader: a follower has kept fetching from the log end offset in a fetch session (KIP-227). These fetches
    /// skipped the partition, because it had not changed.
    StillFetched {
        replica: NodeId,
        /// The follower's broker epoch.
        broker_epoch: BrokerEpoch,
        /// The time of the latest such fetch.
        at: Monotonic,
    },
    /// On a leader: the controller's response to an [`AlterPartition`](super::AlterPartition).
    Altered {
        /// The leader epoch of the request.
        leader_epoch: LeaderEpoch,
        /// The partition epoch of the request.
        partition_epoch: PartitionEpoch,
        answer: AlterResponse,
    },

    /// On a follower: the leader's response to a fetch.
    Fetched(Fetched),
    /// On a follower: the leader's log start and end offsets, which the follower asks for after OFFSET_OUT_OF_RANGE or
    /// when it has no fetch offset.
    LeaderRange {
        /// The leader epoch of the request.
        leader_epoch: LeaderEpoch,
        /// The leader's log start offset.
        start: Offset,
        /// The leader's log end offset.
        end: Offset,
    },

    /// A request starts waiting for an offset. [`Effect::Fire`](super::Effect::Fire) ends the wait.
    Watch {
        token: Token,
        kind: WatchKind,
        /// The value that the watched offset must reach.
        offset: Offset,
    },
    /// A request has stopped waiting, for example because it timed out.
    Unwatch { token: Token },
    /// The time of [`Partition::deadline`](super::Partition::deadline) has come.
    Tick,
}
