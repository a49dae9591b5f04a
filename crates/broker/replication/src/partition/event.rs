//! The events of a [`Partition`](super::Partition).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use log::{BatchSpan, LeaderEpochCache, OpenTransactions};
use protocol::{BrokerEpoch, LeaderEpoch, Monotonic, NodeId, Offset, PartitionEpoch};

/// The name of a wait, such as that of one partition in a request. The driver chooses a new one for each wait.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Token(pub u64);

impl Token {
    /// No request waits.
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

/// The state of an opened log.
#[derive(Clone, PartialEq, Debug)]
pub struct LogFacts {
    pub log_start_offset: Offset,
    pub log_end_offset: Offset,
    /// The value in `replication-offset-checkpoint`, or 0. The partition limits it to the ends of the log.
    pub high_watermark: Offset,
    pub epochs: LeaderEpochCache,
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
    /// The epoch of its registration.
    pub epoch: BrokerEpoch,
    pub fenced: bool,
    pub shutting_down: bool,
}

/// All registered brokers.
pub type Brokers = BTreeMap<NodeId, BrokerState>;

/// The facts about a batch that the machine needs. The bytes are kept elsewhere.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchFacts {
    pub base: Offset,
    pub last: Offset,
    /// The leader epoch in its header.
    pub leader_epoch: LeaderEpoch,
}

/// Where a leader's log and that of a reader diverge (KIP-320, KIP-595).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Diverging {
    /// The largest epoch that both logs may have.
    pub epoch: LeaderEpoch,
    /// The end of this epoch in the leader's log.
    pub end: Offset,
}

/// What the valid fetch of a replica proves to the leader. It is made once for each request, after the read was planned
/// ([`Partition::plan_fetch`](super::Partition::plan_fetch)), when the request arrives (KAFKA-13141).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FollowerFetch {
    pub replica: NodeId,
    /// Its registration; [`BrokerEpoch::NONE`] before version 15 of Fetch.
    pub broker_epoch: BrokerEpoch,
    /// The fetch offset, which is the end of its log.
    pub offset: Offset,
    /// The start of its log.
    pub log_start_offset: Offset,
}

/// The leader's response for this partition, if it is not an error.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fetched {
    /// The offset of the fetch.
    pub offset: Offset,
    /// The leader epoch of the fetch.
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
    /// NEW_LEADER_ELECTED: newer metadata will decide.
    Superseded,
    /// Another error, a timeout or a lost connection: the result is unknown.
    Unknown,
}

/// What a watch waits for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum WatchKind {
    /// The high watermark reaches the offset, for an append with acks=all.
    Replicated,
    /// The high watermark reaches the offset, for a fetch that reads up to it.
    HighWatermark,
    /// The last stable offset reaches the offset, for a fetch that reads up to it.
    LastStable,
    /// The log's end reaches the offset, for a fetch that reads up to it.
    LogEnd,
    /// The low watermark reaches the offset, for a deletion of records.
    LowWatermark,
}

/// What a partition receives.
#[derive(Clone, PartialEq, Debug)]
pub enum Event {
    /// The state of this partition from the metadata log. An older state than the known one is ignored, and an equal
    /// one is applied.
    Metadata(PartitionState),
    /// The known brokers have changed.
    Brokers(Arc<Brokers>),
    /// The configuration of the topic or the broker has changed.
    Configured(PartitionConfig),

    /// A producer's valid batch. [`Effect::Append`](super::Effect::Append) or [`Effect::Refuse`](super::Effect::Refuse)
    /// follows at once, and after an append later [`Effect::Fire`](super::Effect::Fire).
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
    /// A producer repeats a batch that is in the log or is being appended (KIP-98). The repeat is acknowledged together
    /// with the first batch. The effects are those of [`Event::Produce`], but nothing is appended.
    Repeat {
        token: Token,
        /// `acks` of the request: -1, 0 or 1.
        acks: i16,
        /// The offset after the batch.
        next: Offset,
    },
    /// The batches that belong to transactions or end one, among the appends that the next [`Event::Appended`]
    /// completes.
    Transactional {
        /// In the order of the log.
        batches: Vec<BatchSpan>,
    },
    /// The log has completed all appends below `end`, and made them durable first if it is configured so.
    Appended { end: Offset },
    /// The disk had no space for an append. It and all later ones have failed; the earlier ones will complete.
    AppendFailed {
        /// The first offset of the append.
        from: Offset,
    },
    /// The leader epoch of an [`Effect::AssignEpoch`](super::Effect::AssignEpoch) is durable.
    EpochAssigned { epoch: LeaderEpoch },
    /// The log was truncated or emptied as requested. Only whole batches are cut, so the end may be lower than
    /// requested.
    Truncated {
        end: Offset,
        /// The transactions that are open in the rest of the log.
        open: OpenTransactions,
    },
    /// The start of the log has risen, because of retention, DeleteRecords or a request of this machine.
    LogStart { offset: Offset },
    /// The log can no longer be used.
    LogFailed,
    /// The topic was deleted, or this broker no longer has the replica.
    Deleted,

    /// At a leader: the fetch of a replica was planned and read.
    FollowerFetch(FollowerFetch),
    /// At a leader: a replica in a fetch session (KIP-227) has repeated its fetch from the log's end since the fetch
    /// was planned.
    StillFetched {
        replica: NodeId,
        /// The epoch of its registration.
        broker_epoch: BrokerEpoch,
        /// The time of the last repeat.
        at: Monotonic,
    },
    /// At a leader: the controller's response to an [`AlterPartition`](super::AlterPartition).
    Altered {
        /// The leader epoch of the request.
        leader_epoch: LeaderEpoch,
        /// The partition epoch of the request.
        partition_epoch: PartitionEpoch,
        answer: AlterResponse,
    },

    /// At a follower: the leader's response to a fetch.
    Fetched(Fetched),
    /// At a follower: the range of the leader's log, which was requested after OFFSET_OUT_OF_RANGE.
    LeaderRange {
        /// The leader epoch of the request.
        leader_epoch: LeaderEpoch,
        /// The start of the leader's log.
        start: Offset,
        /// The end of the leader's log.
        end: Offset,
    },

    /// A request waits.
    Watch {
        token: Token,
        kind: WatchKind,
        /// The offset that it waits for.
        offset: Offset,
    },
    /// A request no longer waits.
    Unwatch { token: Token },
    /// The deadline has come.
    Tick,
}
