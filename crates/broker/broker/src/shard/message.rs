//! Everything that a shard can receive.

use protocol::messages::{FetchResponse, ListOffsetsResponse};
use protocol::{LeaderEpoch, NodeId, Offset, PartitionEpoch, Str, Timestamp, TopicIdPartition, TopicPartition};
use replication::AlterResponse;
use runtime::{DiskResult, Post};
use storage::{DiskError, Log, OpenError, Token as DiskToken};
use tokio::sync::oneshot;
use transport::client::RpcError;

use super::cleaning::request::CleaningRequest;
use super::requests::RequestId;
use super::requests::deletions::{Deletion, DeletionReply};
use super::requests::describe::{LogSize, ProducersReply};
use super::requests::fetch::Fetch;
use super::requests::markers::{Mark, Marked};
use super::requests::moves::Move;
use super::requests::offsets::{EpochEnd, EpochEndReply, ListOffset, OffsetReply};
use super::requests::produce::{Produce, ProduceReply};
use super::requests::verification::{Transactional, Verified};
use super::vitals::ShardVitals;
use crate::image::ImageChanged;

/// The outcome of opening a log.
#[derive(Debug)]
pub struct Opened {
    pub partition: TopicIdPartition,
    /// The number of the opening: a response with an older number is ignored.
    pub opening: u64,
    /// The log and its checkpointed high watermark.
    pub result: Result<(Log, Offset), OpenError>,
}

#[derive(Debug)]
pub enum ShardMessage {
    Produce(Produce),
    Fetch(Fetch),
    /// A fetch no longer waits: its watches end.
    Unwatch(RequestId),
    ListOffsets {
        parts: Vec<ListOffset>,
        reply: Post<OffsetReply>,
    },
    EpochEnds {
        parts: Vec<EpochEnd>,
        reply: Post<EpochEndReply>,
    },
    Producers {
        /// For each request its place in the request, and the partition.
        parts: Vec<(usize, TopicIdPartition)>,
        reply: Post<ProducersReply>,
    },
    Delete {
        request: RequestId,
        parts: Vec<Deletion>,
        reply: Post<DeletionReply>,
    },
    /// The time of a DeleteRecords request is over: all its partitions respond with their present low watermark.
    EndDeletions(RequestId),
    /// A request about a group, for the partition of `__consumer_offsets` that has its records.
    Coordinate {
        partition: TopicIdPartition,
        request: Box<coordinator::Request>,
        reply: oneshot::Sender<coordinator::Response>,
    },
    /// TxnOffsetCommit: a request about a group that counts only if its transaction has the partition.
    CommitInTransaction {
        partition: TopicIdPartition,
        transaction: Transactional,
        producer: (i64, i16),
        request: Box<coordinator::Request>,
        reply: oneshot::Sender<coordinator::Response>,
    },
    /// A request about a transactional id, for the partition of `__transaction_state` that has its records.
    CoordinateTransaction {
        partition: TopicIdPartition,
        request: Box<coordinator::transactions::Request>,
        reply: oneshot::Sender<coordinator::transactions::Response>,
    },
    /// Groups of this coordinator may belong elsewhere.
    MoveGroups(Move),
    /// The right coordinator has the offsets of a group.
    GroupMoved {
        partition: TopicIdPartition,
        group: Str,
    },
    /// Markers at the end of transactions, for partitions of clients.
    Mark {
        parts: Vec<Mark>,
        reply: Post<ProduceReply>,
    },
    /// A broker has responded to the markers that a coordinator sent.
    Marked(Marked),
    /// A coordinator has responded whether a partition belongs to a transaction.
    Verified(Verified),
    /// Asks for the sizes of all logs, in one response.
    LogSizes(Post<Vec<LogSize>>),
    Image(ImageChanged),
    Opened(Box<Opened>),
    /// A directory is out of service, and its name is free again.
    Removed {
        name: TopicPartition,
        /// Set if the directory could not be renamed.
        error: Option<DiskError>,
    },
    /// A disk operation of a log has completed.
    Disk {
        partition: TopicIdPartition,
        /// The number of the log's opening: completions of an older one are ignored.
        opening: u64,
        token: DiskToken,
        result: DiskResult,
    },
    /// The controller has responded to an AlterPartition.
    Altered {
        partition: TopicIdPartition,
        /// The leader epoch that the request named.
        leader_epoch: LeaderEpoch,
        /// The partition epoch that the request named.
        partition_epoch: PartitionEpoch,
        answer: AlterResponse,
    },
    /// A broker from which this shard copies has responded to a Fetch.
    Fetched {
        source: NodeId,
        /// The number of the connection: responses of an older one are ignored.
        generation: u64,
        result: Result<FetchResponse, RpcError>,
    },
    /// A broker from which this shard copies has responded to a ListOffsets.
    Ranged {
        source: NodeId,
        /// The number of the connection: responses of an older one are ignored.
        generation: u64,
        partition: TopicIdPartition,
        /// The leader epoch that the request named.
        leader_epoch: LeaderEpoch,
        /// Which end of the log was asked for.
        which: Timestamp,
        result: Result<ListOffsetsResponse, RpcError>,
    },
    /// The checkpoint has the new start of a log, or there was no room to write it.
    StartStored {
        /// The partition, and the number of its log's opening.
        of: (TopicIdPartition, u64),
        start: Offset,
        /// Whether the checkpoint is durable.
        done: bool,
    },
    /// The checkpoint with these recovery points is durable.
    Checkpointed(Vec<(TopicIdPartition, Offset)>),
    /// A request of the cleaner.
    Cleaning(CleaningRequest),
    /// Asks for the state of all partitions, for metrics.
    Vitals(oneshot::Sender<ShardVitals>),
    /// Closes all logs, then responds.
    Stop(oneshot::Sender<()>),
}

/// The index of the shard that owns a partition.
pub fn owner(topic: &str, partition: i32, count: usize) -> usize {
    // Kafka assigns partitions to its fetchers by the same formula: 31 x hash(topic) + partition.
    let hash = topic.bytes().fold(0_u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(u32::from(byte)));
    let mixed = hash.wrapping_mul(31).wrapping_add(partition as u32);
    (mixed & 0x7fff_ffff) as usize % count
}
