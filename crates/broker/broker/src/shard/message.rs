//! Everything that a shard can receive.

use coordinator::share_state;
use protocol::messages::{FetchResponse, ListOffsetsResponse};
use protocol::{LeaderEpoch, NodeId, Offset, PartitionEpoch, Str, Timestamp, TopicIdPartition, TopicPartition};
use replication::AlterResponse;
use runtime::{DiskResult, Post};
use storage::{DiskError, Log, OpenError, Scrubbed, Token as DiskToken};
use tokio::sync::oneshot;
use transport::client::RpcError;

use super::cleaning::request::{CleaningRequest, LogId};
use super::repair::request::RepairRequest;
use super::requests::RequestId;
use super::requests::deletions::{Deletion, DeletionReply};
use super::requests::describe::ProducersReply;
use super::requests::directories::DirectoryRequest;
use super::requests::fetch::{DelayedFetch, Fetch, FetchReply, FetchTicket, ReplyTo};
use super::requests::groups::{GroupReplyTo, GroupRequest};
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
    /// Numbers the attempts to open this log. The shard ignores the outcome of an older attempt.
    pub opening: u64,
    /// The log and its checkpointed high watermark.
    pub result: Result<(Log, Offset), OpenError>,
}

/// A request to a shard, or the completion of work that a shard has started. A variant that is named by a past
/// participle, such as `Fetched`, is a completion.
pub enum ShardMessage {
    /// The part of a Produce request for this shard's partitions.
    Produce(Produce),
    /// A Fetch request that this shard is to delay until its response is due.
    DelayFetch(FetchTicket, Box<dyn DelayedFetch>),
    /// The connection of a delayed Fetch has closed.
    AbandonFetch(FetchTicket),
    /// A read of this shard's partitions, for a Fetch that another shard delays or for a share-partition.
    ReadPartitions(Fetch<ReplyTo>),
    /// The reply of another shard's partition to a Fetch that this shard delays.
    FetchReply(FetchTicket, Box<FetchReply>),
    /// A delayed Fetch no longer waits, so the shard removes its watches.
    Unwatch(RequestId),
    /// The part of a ListOffsets request for this shard's partitions.
    ListOffsets { parts: Vec<ListOffset>, reply: Post<OffsetReply> },
    /// The part of an OffsetForLeaderEpoch request for this shard's partitions.
    EpochEnds { parts: Vec<EpochEnd>, reply: Post<EpochEndReply> },
    /// The part of a DescribeProducers request for this shard's partitions.
    Producers {
        /// Each partition, after its index in the request.
        parts: Vec<(usize, TopicIdPartition)>,
        reply: Post<ProducersReply>,
    },
    /// The part of a DeleteRecords request for this shard's partitions.
    Delete { request: RequestId, parts: Vec<Deletion>, reply: Post<DeletionReply> },
    /// A DeleteRecords request has timed out: all its partitions respond with their present low watermark.
    EndDeletions(RequestId),
    /// TxnOffsetCommit. The group coordinator gets the request only after the transaction coordinator has verified that
    /// this partition of `__consumer_offsets` is in the transaction.
    CommitInTransaction {
        partition: TopicIdPartition,
        transaction: Transactional,
        producer: (i64, i16),
        request: Box<coordinator::Request>,
        reply: oneshot::Sender<coordinator::Response>,
    },
    /// A request about a group, for the partition of `__consumer_offsets` that has its records.
    Coordinate { partition: TopicIdPartition, request: GroupRequest, reply: GroupReplyTo },
    /// A request about a share-partition, for the partition of `__share_group_state` that has its records.
    CoordinateShareState {
        partition: TopicIdPartition,
        request: Box<share_state::Request>,
        reply: oneshot::Sender<share_state::Response>,
    },
    /// A request about a transactional id, for the partition of `__transaction_state` that has its records.
    CoordinateTransaction {
        partition: TopicIdPartition,
        request: Box<coordinator::transactions::Request>,
        reply: oneshot::Sender<coordinator::transactions::Response>,
    },
    /// Groups of this coordinator may belong to another partition of `__consumer_offsets`, and are to be moved there.
    MoveGroups(Move),
    /// The coordinator to which a group belongs has stored the group's offsets, so the move is complete.
    GroupMoved { partition: TopicIdPartition, group: Str },
    /// WriteTxnMarkers: commit or abort markers to append to this shard's partitions.
    Mark { parts: Vec<Mark>, reply: Post<ProduceReply> },
    /// A WriteTxnMarkers request that a transaction coordinator of this shard sent has completed.
    Marked(Marked),
    /// A transaction coordinator has responded whether a partition belongs to a transaction (KIP-890).
    Verified(Verified),
    /// The broker has a new metadata image.
    Image(ImageChanged),
    /// An attempt to open a log has completed.
    Opened(Box<Opened>),
    /// The directory of a removed replica was renamed, so a new log can take the partition's name.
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
    /// A replica fetcher's Fetch request to the leader `source` has completed.
    Fetched {
        source: NodeId,
        /// The number of the connection: responses of an older one are ignored.
        generation: u64,
        result: Result<FetchResponse, RpcError>,
    },
    /// A replica fetcher's ListOffsets request to the leader `source` has completed. After OFFSET_OUT_OF_RANGE, a
    /// follower asks for the range of the leader's log.
    Ranged {
        source: NodeId,
        /// The number of the connection: responses of an older one are ignored.
        generation: u64,
        partition: TopicIdPartition,
        /// The leader epoch that the request named.
        leader_epoch: LeaderEpoch,
        /// The special timestamp of the request, which selects the earliest or the latest offset.
        which: Timestamp,
        result: Result<ListOffsetsResponse, RpcError>,
    },
    /// The write of a new log start offset to its checkpoint has completed, or has failed.
    StartStored {
        /// The partition, and the number of its log's opening.
        of: (TopicIdPartition, u64),
        start: Offset,
        /// Whether the checkpoint is durable.
        done: bool,
    },
    /// The checkpoint of the log directory with this index stores these recovery points.
    Checkpointed(usize, Vec<(TopicIdPartition, Offset)>),
    /// The cleaner's checkpoint stores the lowered first dirty offsets of these logs.
    CleanerCheckpointStored(Vec<LogId>),
    /// The log directory with this index has gone offline.
    DirectoryFailed(usize),
    /// A request about log directories, or a step in the move of a replica between them.
    Directory(DirectoryRequest),
    /// A request from the log cleaner.
    Cleaning(CleaningRequest),
    /// A request about the repair of a corrupt log.
    Repair(LogId, RepairRequest),
    /// A step of the scrubber has completed.
    Scrubbed(LogId, Scrubbed),
    /// Asks for the state of all partitions, for metrics.
    Vitals(oneshot::Sender<ShardVitals>),
    /// Closes all logs, then responds.
    Stop(oneshot::Sender<()>),
}

/// Sends messages to the inbox of one shard.
pub type ShardSender = Post<ShardMessage>;

impl ReplyTo {
    /// Sends a reply through an inbox. `shards` has the senders of all of the broker's shards.
    pub fn post(&self, shards: &[ShardSender], reply: FetchReply) {
        match self {
            Self::Keeper(ticket) => shards[ticket.shard].post(ShardMessage::FetchReply(*ticket, Box::new(reply))),
            Self::Inbox(post) => post.post(reply),
            Self::SharePartition(callback) => callback.0(reply),
        }
    }
}

/// The index of the shard that owns a partition.
pub fn owner(topic: &str, partition: i32, count: usize) -> usize {
    // Kafka assigns partitions to its fetchers by the same formula: 31 x hash(topic) + partition.
    let hash = topic.bytes().fold(0_u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(u32::from(byte)));
    let mixed = hash.wrapping_mul(31).wrapping_add(partition as u32);
    (mixed & 0x7fff_ffff) as usize % count
}
