//! What happened on a host, as typed values. Trace, online checkers and metrics read them.
//!
//! The enum is closed and made of protocol newtypes only. Drivers build observations from the difference of a machine's
//! view before and after a step, and the world adds time, host and cause. Nothing is formatted before it is printed.

#![expect(missing_docs, reason = "the comment on each variant names its fields")]

use protocol::{BrokerEpoch, GroupState, LeaderEpoch, NodeId, Offset, PartitionEpoch, Str, TopicPartition, Uuid};

/// The role of a replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ReplicaRole {
    /// It serves produce and fetch requests.
    Leader,
    /// It copies the leader's log.
    Follower,
    /// It does neither.
    Offline,
}

/// The state of a node in the metadata quorum (KIP-595).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum QuorumRole {
    /// It knows only the epoch.
    Unattached,
    /// It asks whether the others would elect it (KIP-996).
    Prospective,
    /// It asks the others for their votes.
    Candidate,
    /// It leads this epoch.
    Leader,
    /// It copies the leader's log.
    Follower,
    /// It led this epoch and has resigned.
    Resigned,
}

/// The producer of a batch, and the position of the batch among those of this producer (KIP-98).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ProducerBatch {
    /// The producer's id.
    pub id: i64,
    /// Its epoch.
    pub epoch: i16,
    /// The sequence number of the first record; -1 in markers.
    pub base_sequence: i32,
}

/// How far an idempotent producer has written, according to a replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ProducerEnd {
    /// The producer's id.
    pub id: i64,
    /// Its epoch.
    pub epoch: i16,
    /// The sequence number of its last record; -1 if none is known.
    pub last_sequence: i32,
}

/// How a process ended.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ProcessEnd {
    /// The process returned, after a graceful stop or because it gave up.
    Exited,
    /// The process was killed: its sockets close, and the page cache stays.
    Killed,
    /// The host lost power: it is silent, and unsynced data may be lost.
    PowerLost,
    /// One of its tasks panicked.
    Panicked,
}

/// Something that happened on a host. Its hash is part of a world's trace hash.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Observation {
    /// The world started a process on this host.
    ProcessStarted,
    /// A process on this host ended. `why` is the panic's message, or empty.
    ProcessEnded { how: ProcessEnd, why: String },
    /// The world began to carry out a fault. `label` names the fault in reports, and `what` describes it with its
    /// targets (`kill b2`).
    FaultBegan { label: String, what: String },
    /// A fault has ended: the cut is healed, or the host is up again.
    FaultEnded { label: String },

    /// The disks of this host, which no process uses at this time, have new content: none, or a copy of another host's.
    DiskReplaced,

    /// The broker serves requests: its session is unfenced.
    BrokerRunning { epoch: BrokerEpoch },
    /// The broker has learnt that it is fenced.
    BrokerFenced { epoch: BrokerEpoch },
    /// The broker has completed a controlled shutdown.
    BrokerStopped,
    /// The process gave up for this reason.
    Fatal { why: crate::fatal::FatalError },

    /// A node of the quorum changed its role, epoch, leader or vote.
    QuorumState { role: QuorumRole, epoch: LeaderEpoch, leader: NodeId, voted: NodeId },
    /// The quorum-state file is durable with this epoch and vote.
    QuorumPersisted { epoch: LeaderEpoch, leader: NodeId, voted: NodeId },
    /// The quorum's log was opened when a process started. Its files hold what lies from `start` to `end`, durable or
    /// not.
    QuorumOpened { start: Offset, end: Offset },
    /// A snapshot of the metadata below `end` is durable on this node. The last record in it is of `epoch`.
    QuorumSnapshot { end: Offset, epoch: LeaderEpoch },
    /// This node's metadata log was emptied. It begins and ends at `start`, and a snapshot replaces what was below.
    QuorumReset { start: Offset },
    /// This node's metadata log begins at `start` from now on. What lies below is still there and will be deleted.
    QuorumTrimmed { start: Offset },
    /// One batch was appended to the quorum's log on this node, and the append has completed.
    QuorumAppended { base: Offset, last: Offset, epoch: LeaderEpoch, crc: u32 },
    /// The quorum's log is durable on this node below `end`.
    QuorumFlushed { end: Offset },
    /// The quorum's log was cut on this node.
    QuorumTruncated { end: Offset },
    /// The quorum's high watermark moved on this node.
    QuorumHighWatermark { offset: Offset },

    /// The active controller wrote the state of a partition, and the quorum has committed it.
    PartitionCommitted {
        partition: TopicPartition,
        /// The id of the topic, since names can be used again.
        topic_id: Uuid,
        /// The leader; [`NodeId::NONE`] if there is none.
        leader: NodeId,
        leader_epoch: LeaderEpoch,
        partition_epoch: PartitionEpoch,
        isr: Vec<NodeId>,
        /// The replicas that may lead when no replica is in sync (KIP-966).
        elr: Vec<NodeId>,
        /// The last leader, if there is none now.
        last_known_elr: Vec<NodeId>,
        replicas: Vec<NodeId>,
        /// The offset of the metadata record.
        offset: Offset,
    },
    /// The active controller deleted this topic, and the quorum has committed that.
    TopicDeleted { topic: Str, topic_id: Uuid, offset: Offset },
    /// The active controller fenced or unfenced a broker, and the quorum has committed that.
    BrokerCommitted { broker: NodeId, epoch: BrokerEpoch, fenced: bool, offset: Offset },

    /// This node publishes the image of the metadata up to the record at `offset`. `digest` stands for its content, of
    /// which large images use a sample.
    ImageApplied { offset: Offset, digest: u64 },
    /// This node's controller has the state up to the record at `offset`, and nothing beyond it. `digest` is like that
    /// of an image.
    ControllerApplied { offset: Offset, digest: u64 },

    /// This broker is about to open a replica of this topic. Everything that it reports of the partition from now on is
    /// about this replica.
    ReplicaAssigned { partition: TopicPartition, topic_id: Uuid },
    /// A replica took on a role.
    ReplicaRole {
        partition: TopicPartition,
        role: ReplicaRole,
        leader_epoch: LeaderEpoch,
        /// The end of its log at that moment.
        log_end_offset: Offset,
        /// [`Offset::NONE`] if the node was seen from outside.
        high_watermark: Offset,
        /// The offset at which the leader's epoch begins. Without meaning for followers.
        epoch_start: Offset,
    },
    /// A batch was appended to a replica's log, and the append has completed.
    Appended {
        partition: TopicPartition,
        base: Offset,
        last: Offset,
        /// The leader epoch in the batch's header.
        leader_epoch: LeaderEpoch,
        crc: u32,
        /// The producer of the batch, if it is idempotent.
        producer: Option<ProducerBatch>,
    },
    /// A leader refused a batch whose sequence number does not follow the last one of its producer. The next batch of
    /// the log will begin at `next`, behind those whose appends have not completed.
    OutOfOrder { partition: TopicPartition, batch: ProducerBatch, next: Offset },
    /// This broker gave this producer id to a client.
    ProducerIdGiven { id: i64 },
    /// A replica begins to cut its log to end at `to`, or at 0 if the log is to start over.
    Truncating { partition: TopicPartition, to: Offset },
    /// A replica's log was cut: it now ends at `to`.
    Truncated { partition: TopicPartition, from: Offset, to: Offset, leader_epoch: LeaderEpoch },
    /// A replica's log was opened when a process started.
    LogOpened {
        partition: TopicPartition,
        start: Offset,
        end: Offset,
        clean: bool,
        /// The producers that the replica knows; `None` if the node was seen from outside.
        producers: Option<Vec<ProducerEnd>>,
    },
    /// This broker removes a replica's log, to delete it or to set it aside. From now on it has no replica of the
    /// partition.
    LogRemoved { partition: TopicPartition },
    /// A replica's log is durable below `end`.
    LogFlushed { partition: TopicPartition, end: Offset },
    /// A replica's high watermark moved. From outside, that is seen only when a message shows it.
    HighWatermark {
        partition: TopicPartition,
        /// The role of the replica.
        role: ReplicaRole,
        leader_epoch: LeaderEpoch,
        from: Offset,
        to: Offset,
        /// The members of the leader's maximal ISR (KIP-497); empty at a follower, and from outside.
        maximal_isr: Vec<NodeId>,
        /// The leader's ISR as the controller has committed it; empty at a follower, and from outside.
        committed_isr: Vec<NodeId>,
        /// The least size of the ISR at which the leader commits records.
        min_isr: u32,
    },
    /// A leader began to change the ISR, or learnt the outcome of a change.
    Isr {
        partition: TopicPartition,
        leader_epoch: LeaderEpoch,
        partition_epoch: PartitionEpoch,
        /// The members that the controller has committed.
        committed: Vec<NodeId>,
        /// The committed members and those that the leader has asked to add.
        maximal: Vec<NodeId>,
    },
    /// A leader acknowledged the records `base..=last` to their producer.
    Acknowledged { partition: TopicPartition, base: Offset, last: Offset, acks: i16, leader_epoch: LeaderEpoch },
    /// A group of consumers entered this state at its coordinator, the leader of this partition of
    /// `__consumer_offsets`. `generation` is the epoch of the group if its coordinator assigns the partitions
    /// (KIP-848).
    GroupState { partition: TopicPartition, group: Str, state: GroupState, generation: i32, members: u32 },
    /// A consumer received the batches that hold `from..to`, where `from` is the first offset of the first batch. The
    /// high watermark is the one at which the leader looked when it read them.
    Served { partition: TopicPartition, from: Offset, to: Offset, high_watermark: Offset, leader_epoch: LeaderEpoch },
    /// A leader told a fetching replica or consumer that its log diverges (KIP-595). The fetcher had records of the
    /// epoch `asked`. The largest epoch of the leader's log that is not larger than that is `epoch`, which ends at
    /// `end`.
    EpochEnd { partition: TopicPartition, asked: LeaderEpoch, epoch: LeaderEpoch, end: Offset },
    /// The start of a replica's log moved.
    LogStart { partition: TopicPartition, from: Offset, to: Offset },
    /// A request was refused because its leader epoch is older or newer than the broker's.
    EpochRefused { partition: TopicPartition, asked: LeaderEpoch, known: LeaderEpoch },

    /// Reported by the world, never by a broker: a fault made an operation on this file fail (`error`), or corrupted
    /// bytes of the file that had been called durable.
    DiskFault { fault: crate::damage::DiskFaultKind, path: String, error: bool },

    /// A client did something that belongs in the trace.
    Client { what: String },
    /// Anything else that belongs in the trace.
    Note { what: String },

    /// Compaction replaces segments of a replica's log, the last of which ends at `end`. Their files may be the old or
    /// the new ones from now on.
    LogCleaned { partition: TopicPartition, end: Offset },

    /// A fault that is aimed at messages has struck one: `what` is that message with its way
    /// (`Fetch request b1 -> b2`).
    FaultStruck { label: String, what: String },

    /// The members of a group began or completed a rebalance. Its coordinator and the state there are unknown, because
    /// the brokers report nothing. Each `shard` of a run on several machines has its own group of this name.
    GroupSeen { group: Str, shard: i32, is_stable: bool, generation: i32, members: u32 },
    /// A replica is offline because its log directory has failed. Only timelines have this event, and traces do not.
    ReplicaOffline { partition: TopicPartition },
}

impl Observation {
    /// The consumer group whose state has changed, according to its coordinator or its members.
    pub const fn group(&self) -> Option<&Str> {
        match self {
            Self::GroupState { group, .. } | Self::GroupSeen { group, .. } => Some(group),
            _ => None,
        }
    }
}
