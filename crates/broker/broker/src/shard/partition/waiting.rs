//! What waits at a partition: requests for a watch, operations for the disk, and fetch sessions for changes.

use collections::SortedMap;
use protocol::batch::Batch;
use protocol::{BrokerEpoch, Chunks, ErrorCode, LeaderEpoch, NodeId, Offset, Timestamp};
use replication::{FetchFrom, SessionEntry, Token, WatchKind};
use runtime::Post;
use tokio::sync::oneshot;

use super::scan::Scan;
use crate::shard::requests::RequestId;
use crate::shard::requests::deletions::DeletionReply;
use crate::shard::requests::fetch::{PartData, ReplyTo};
use crate::shard::requests::produce::{ProducePart, ProduceReply};

/// The request that waits for a watch with some token.
pub enum Waiter {
    Produce(ProduceWait),
    Fetch(FetchWait),
    Deletion(DeletionWait),
}

pub struct ProduceWait {
    pub part: usize,
    pub acks: i16,
    pub base: Offset,
    pub end: Offset,
    pub leader_epoch: LeaderEpoch,
    /// See [`ProduceReply::repeated`].
    pub repeated: Option<Timestamp>,
    pub reply: Post<ProduceReply>,
}

#[derive(Clone)]
pub struct FetchWait {
    pub request: RequestId,
    pub part: usize,
    /// The offset from which the request reads.
    pub offset: Offset,
    pub max_bytes: usize,
    pub min_bytes: usize,
    pub kind: WatchKind,
    pub reply: ReplyTo,
}

/// One partition of a DeleteRecords request that waits.
pub struct DeletionWait {
    pub request: RequestId,
    pub part: usize,
    pub reply: Post<DeletionReply>,
}

impl DeletionWait {
    pub fn respond(self, outcome: Result<Offset, (ErrorCode, Offset)>) {
        self.reply.post((self.part, outcome));
    }
}

/// A fetch session that found no records in this partition.
pub struct ParkedSession {
    pub place: SessionEntry,
    /// [`NodeId::NONE`] for a consumer.
    pub replica: NodeId,
    pub broker_epoch: BrokerEpoch,
    /// Up to which offset the session may read.
    pub kind: WatchKind,
}

/// Why an operation of the log was started.
pub enum Purpose {
    /// An append, with its first offset.
    Append(Offset),
    Epoch(LeaderEpoch),
    /// The leader epoch checkpoint takes this log start. The checkpoint of log starts follows.
    LogStart(Offset),
    Read(Box<ReadWait>),
    Scan(Box<Scan>),
    /// A read for the coordinator, which loads the log.
    Load,
    /// A read for a coordinator that was dismissed.
    Abandoned,
    /// A cleaned segment takes its place. The cleaner waits for the response.
    Replace(oneshot::Sender<bool>),
    Close,
}

/// A read for a fetch that is waiting for the disk.
pub struct ReadWait {
    pub data: PartData,
    pub from: FetchFrom,
    /// Set if the request waits for its fetch session.
    pub place: Option<SessionEntry>,
    pub kind: WatchKind,
    /// The offset that was asked for, if the consumer needs the aborted transactions.
    pub committed_from: Option<Offset>,
    pub limit: Offset,
    pub max_bytes: usize,
    pub reply: ReplyTo,
}

/// What waits until the coordinator of a transaction has confirmed it.
#[derive(Default)]
pub struct Verifications {
    /// Batches by the ids of their producers.
    pub waiting: SortedMap<i64, Verification>,
    /// Offsets of groups, by the numbers of the requests.
    pub commits: SortedMap<u64, UnverifiedCommit>,
    /// The epoch and the lowest sequence number that producers have sent of which the log knows nothing yet. A later
    /// batch must not overtake one whose request has failed.
    pub first: SortedMap<i64, (i16, i32)>,
    /// The number of the last request.
    pub number: u64,
    /// The id and epoch of a producer whose batches are being appended after their wait.
    pub confirmed: Option<(i64, i16)>,
}

/// A request to commit a group's offsets in a transaction.
pub struct UnverifiedCommit {
    /// The producer's id and epoch.
    pub producer: (i64, i16),
    /// Whether its producer has an epoch for each transaction.
    pub epoch_each: bool,
    /// The epoch in which it arrived.
    pub leader_epoch: LeaderEpoch,
    pub request: Box<coordinator::Request>,
    pub reply: oneshot::Sender<coordinator::Response>,
}

/// The batches of one producer that wait.
pub struct Verification {
    pub number: u64,
    pub epoch: i16,
    /// Whether their producer has an epoch for each transaction.
    pub epoch_each: bool,
    /// The epoch in which they arrived.
    pub leader_epoch: LeaderEpoch,
    pub batches: Vec<UnverifiedBatch>,
}

/// A batch that waits until its transaction is verified.
pub struct UnverifiedBatch {
    pub acks: i16,
    pub part: ProducePart,
    pub reply: Post<ProduceReply>,
}

/// Batches that are about to be appended.
pub enum Incoming {
    /// The batch of a producer.
    Produced(Batch),
    /// Batches from the leader. The last one may be incomplete. The epoch is that of the Fetch, which may be over
    /// when a held append is carried out.
    Copied(Chunks, LeaderEpoch),
}

/// How far the start of the log is durable.
#[derive(Clone, Debug)]
pub struct StoredStart {
    /// The start that the checkpoint has, or that the first segment implies.
    pub stored: Offset,
    /// The start that was reported to the checkpoint; equal to `stored` if no report is on its way.
    pub requested: Offset,
    /// Deletions that are complete once the start is durable up to this offset, which is their low watermark.
    pub waiting: Vec<(Offset, Token)>,
}

impl StoredStart {
    pub const fn new(start: Offset) -> Self {
        Self { stored: start, requested: start, waiting: Vec::new() }
    }
}
