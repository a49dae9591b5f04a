//! The state of everything that waits at a partition: delayed requests, pending log operations, and parked fetch
//! sessions.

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

/// A delayed request. It waits for the state machine's watch with the same token.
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

/// One partition of a delayed DeleteRecords request.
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
    /// The offset that limits the session's reads.
    pub kind: WatchKind,
}

/// Why a pending log operation was started.
pub enum Purpose {
    /// An append, with its first offset.
    Append(Offset),
    /// A write of a new leader's epoch to the leader epoch checkpoint.
    Epoch(LeaderEpoch),
    /// A write of this log start offset to the leader epoch checkpoint. `log-start-offset-checkpoint` is written next.
    LogStart(Offset),
    Read(Box<ReadWait>),
    Scan(Box<Scan>),
    /// A read for a coordinator that is loading its state.
    Load,
    /// A read for a coordinator that has since been unloaded.
    Abandoned,
    /// A swap of a cleaned or repaired segment into the log. The sender gets whether it succeeded.
    Replace(oneshot::Sender<bool>),
    Close,
}

/// A read for a fetch that is waiting for the disk.
pub struct ReadWait {
    pub data: PartData,
    pub from: FetchFrom,
    /// The partition's entry in the fetch session, if the request waits through its session.
    pub place: Option<SessionEntry>,
    pub kind: WatchKind,
    /// The fetch offset, if the consumer is `read_committed` and so needs the aborted transactions.
    pub committed_from: Option<Offset>,
    pub limit: Offset,
    pub max_bytes: usize,
    pub reply: ReplyTo,
}

/// The writes that wait for verification by a transaction coordinator.
#[derive(Default)]
pub struct Verifications {
    /// The waiting batches, by producer id.
    pub waiting: SortedMap<i64, Verification>,
    /// The waiting offset commits, by the number of their verification request.
    pub commits: SortedMap<u64, UnverifiedCommit>,
    /// For each producer that the log does not know yet: its epoch and the lowest sequence number that it has sent.
    /// This keeps a later batch from overtaking one whose verification has failed.
    pub first_sequences: SortedMap<i64, (i16, i32)>,
    /// The number of the last verification request.
    pub last_request_number: u64,
    /// The id and epoch of the producer whose batches have just been verified and are being appended.
    pub confirmed: Option<(i64, i16)>,
}

/// A request to commit a group's offsets in a transaction.
pub struct UnverifiedCommit {
    /// The producer's id and epoch.
    pub producer: (i64, i16),
    /// Whether the producer gets a new epoch for each transaction (KIP-890).
    pub epoch_each: bool,
    /// The leader epoch in which the request arrived.
    pub leader_epoch: LeaderEpoch,
    pub request: Box<coordinator::Request>,
    pub reply: oneshot::Sender<coordinator::Response>,
}

/// The batches of one producer that wait for the same verification request.
pub struct Verification {
    pub number: u64,
    /// The producer epoch.
    pub epoch: i16,
    /// Whether the producer gets a new epoch for each transaction (KIP-890).
    pub epoch_each: bool,
    /// The leader epoch in which the batches arrived.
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
    /// Batches fetched from the leader, of which the last may be incomplete. The epoch is that of the Fetch request; it
    /// may have ended by the time a held append is executed.
    Copied(Chunks, LeaderEpoch),
}

/// The progress of making the log start offset durable.
#[derive(Clone, Debug)]
pub struct StoredStart {
    /// The durable log start offset: the one in the checkpoint, or the one that the first segment implies.
    pub stored: Offset,
    /// The offset that is being written; equal to `stored` if no write is pending.
    pub requested: Offset,
    /// DeleteRecords requests that complete once `stored` reaches the given offset, which is their low watermark.
    pub waiting: Vec<(Offset, Token)>,
}

impl StoredStart {
    pub const fn new(start: Offset) -> Self {
        Self { stored: start, requested: start, waiting: Vec::new() }
    }
}
