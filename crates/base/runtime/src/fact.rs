//! What checks and stories may know of a host beside its [`Observation`](crate::Observation)s.
//!
//! Facts are not part of the trace, so a new kind of fact changes no trace hash.

#![expect(missing_docs, reason = "the comment on each variant names its fields")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use protocol::batch::Batch;
use protocol::run_time::Time;
use protocol::{ApiKey, Bytes, LeaderEpoch, NodeId, Now, Offset, Str, TopicPartition, Uuid};

use crate::coordinator::CoordinatorStep;
use crate::share::ShareStep;
use crate::surprise::Surprise;
use crate::wire::WireMessage;

/// Something that happened on a host.
#[derive(Clone, Debug)]
pub enum Fact {
    /// Reported by the world: the process has written this message to a connection.
    MessageWritten(Arc<WireMessage>),
    /// Reported by the world: the process has read the last byte of this message.
    MessageRead(Arc<WireMessage>),
    /// Reported by the world: a connection is closed, and this is its oldest request that the process has read and not
    /// answered.
    RequestAbandoned(Arc<WireMessage>),
    /// Reported by the world: a fault that hinders the host in this way begins or ends.
    Hindered { by: Hindrance, begins: bool },
    /// Reported by the world: a task or a disk operation of the host takes a millisecond or more, or has waited so
    /// long for a core. The present lies between the two true times.
    Busy { from: Time, until: Time, is_disk: bool },

    /// Reported by the world: a fault has made an operation on this disk of the host fail.
    DiskRefused { device: Arc<str> },
    /// A broker has taken this entry of `log.dirs` out of service until its next start.
    DirectoryOffline { directory: String, why: String },
    /// A broker with several log directories has its log of a partition in this one from now on.
    ReplicaPlaced { partition: TopicPartition, topic_id: Uuid, directory: String },
    /// A broker does not serve this replica before its next start, because a log directory is offline.
    ReplicaOffline { partition: TopicPartition, topic_id: Uuid },

    /// A node with this metadata directory acts on these voters from now on, each with its directory. A quorum
    /// whose voters stand in the configuration has no such facts.
    VotersAdopted { directory: Uuid, voters: BTreeMap<NodeId, Uuid> },
    /// The leader of the quorum hands a batch that names these voters to its log, where it begins at `base`.
    VotersWritten { epoch: LeaderEpoch, base: Offset, voters: BTreeMap<NodeId, Uuid> },
    /// An administrator has read that its request to add or remove this voter has succeeded.
    VoterChangeConfirmed { node: NodeId, directory: Uuid, is_added: bool },
    /// A controller has decided to ask the leader to make it a voter.
    JoinAsked,
    /// A leader has decided to ask the controller for this ISR, or to ask again.
    IsrProposed { partition: TopicPartition, isr: Vec<NodeId> },
    /// A broker begins to write these offsets to a checkpoint file. The partitions have the names that clients use.
    CheckpointWritten { file: &'static str, offsets: BTreeMap<TopicPartition, Offset> },
    /// Reported by the world: the fault with this label holds this message until it is released or its time is up.
    MessageHeld { label: String, message: Arc<WireMessage> },
    /// A leader has handed a batch to its log, where it begins at `base`.
    BatchWritten { partition: TopicPartition, leader_epoch: LeaderEpoch, base: Offset, batch: Batch },

    /// The coordinator of a partition of `__consumer_offsets` or `__transaction_state` took a step, while the clocks of
    /// its host showed `now`. An offset, a group or a transactional id expires with a tombstone that it writes.
    Coordinator { partition: TopicPartition, now: Now, step: CoordinatorStep },

    /// A fuzzer client has judged a response, or a part of one, by a rule of its model.
    ResponseJudged(Option<Arc<Surprise>>),

    /// A replica has forgotten a producer, because `producer.id.expiration.ms` has passed since its last batch. That
    /// batch ends with the offset `last`, if the replica knew one. The next batch of the log will begin at `next`.
    ProducerExpired { partition: TopicPartition, id: i64, last: Offset, next: Offset },
    /// Reported by the world: the host's clocks were set. The wall clock was `before_ns` ahead of true time, and is
    /// `after_ns` ahead now. Until the next such fact it gains `drift_ppm` millionths of true time.
    ClockSet { before_ns: i64, after_ns: i64, drift_ppm: i64 },
    /// Reported by the world: from now on the host's timers run faster than true time by so many millionths.
    TimersSet { drift_ppm: i64 },
    /// Reported by the world: a fault has changed bytes of a file. `next` is the file of its directory and extension
    /// that follows it by name.
    FileDamaged { path: String, next: Option<String> },
    /// A broker with quotas begins to handle a Produce request of this size.
    ProduceTaken { principal: Str, client_id: Str, bytes: usize },
    /// A leader withholds records from this follower, because its throttle of replication is exceeded.
    FollowerThrottled { partition: TopicPartition, follower: NodeId },
    /// The batch that this leader refuses for its sequence number in its next event has so many records.
    RefusedBatch { records: u32 },
    /// A quota mutes a connection for this time, because of a request of this API.
    Muted { principal: Str, api: ApiKey, wait: Duration },
    /// The metadata of the process have the committed log up to `last`. `records` are the values of the batch that ends
    /// there; a snapshot has none. A process begins with [`Offset::NONE`].
    MetadataApplied { last: Offset, records: Vec<Bytes> },
    /// A request has stood in a queue for memory, and is handled now. Its last byte may have been read long before.
    RequestGotMemory { client_id: Option<Str>, correlation_id: i32 },
    /// A change has woken a Fetch whose session was evicted or closed while it waited. It reads nothing again.
    /// `image` is the offset of the node's metadata, of which the events show only samples.
    FetchLostSession { client_id: Str, correlation_id: i32, image: Offset },
    /// A cleaning of this log has failed after this time, and the cleaner will not try again before the next start.
    CleanerGaveUp { partition: TopicPartition, after: Duration, error: String },
    /// The share-partition of this group took a step. `partition` is the index in the topic with this id.
    Share { group: Str, topic_id: Uuid, partition: i32, step: ShareStep },
    /// The number of producer ids in a replica's producer state has changed. Each opened log starts from 0.
    ProducerIdCount { partition: TopicPartition, count: usize },
    /// A broker has found its log of a partition corrupt. Or that is over, because the log is repaired or gone.
    ReplicaCorrupt { partition: TopicPartition, is_corrupt: bool },
    /// A repair has durably replaced the segments with these offsets.
    SegmentsRepaired { partition: TopicPartition, offsets: std::ops::Range<Offset> },
}

/// How a fault keeps a host from acting on time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Hindrance {
    /// Its process stands still.
    Standstill,
    /// Its disk is full.
    FullDisk,
    /// Its timers run fast or slow. The wall clock stays wrong afterwards.
    Drift,
    /// Its wall clock is wrong.
    WallClock,
    /// Its wall clock is set to a wrong time for good.
    ClockJump,
    /// Its disk completes no operation.
    DiskStall,
}

impl Fact {
    /// The replica that it is about, to rename it.
    pub const fn partition_mut(&mut self) -> Option<&mut TopicPartition> {
        match self {
            Self::BatchWritten { partition, .. } | Self::ProducerExpired { partition, .. } => Some(partition),
            Self::IsrProposed { partition, .. } | Self::FollowerThrottled { partition, .. } => Some(partition),
            Self::CleanerGaveUp { partition, .. } => Some(partition),
            Self::ReplicaPlaced { partition, .. } => Some(partition),
            Self::ReplicaCorrupt { partition, .. } | Self::SegmentsRepaired { partition, .. } => Some(partition),
            _ => None,
        }
    }

    /// The message that it is about.
    pub const fn message(&self) -> Option<&Arc<WireMessage>> {
        match self {
            Self::MessageWritten(message) | Self::MessageRead(message) => Some(message),
            _ => None,
        }
    }
}
