//! Fetch: the partitions that one shard is asked to read, and its responses.

use std::sync::Arc;

use log::AbortedTransaction;
use protocol::{Chunks, ErrorCode, Monotonic, NodeId, Now, Offset, TopicIdPartition};
use replication::{Diverging, FetchFrom, PartRead, SessionEntry};
use runtime::Post;

use super::RequestId;

/// Kafka's replica id for a Fetch that reads like a consumer's, from any replica.
pub(crate) const DEBUGGING_REPLICA: i32 = -2;

/// One partition of a fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchPart {
    pub part: usize,
    pub partition: TopicIdPartition,
    /// The fetch offset, and who is fetching.
    pub from: FetchFrom,
    /// The log start offset of the fetching follower.
    pub log_start_offset: Offset,
    /// The maximum number of bytes from this partition.
    pub max_bytes: usize,
    /// The partition's entry in the fetch session, if the request waits through its session. If there are no records,
    /// the session is then notified of changes, and no watch is placed.
    pub place: Option<SessionEntry>,
}

/// The partitions of a fetch request that one shard owns.
#[derive(Clone, Debug)]
pub struct Fetch<R> {
    pub request: RequestId,
    pub parts: Vec<FetchPart>,
    /// The maximum number of bytes from all partitions together. The first batch may exceed it.
    pub max_bytes: usize,
    /// How many bytes the request waits for.
    pub min_bytes: usize,
    /// The brokers in the consumer's rack. Instead of reading, a leader may name one of them as the preferred read
    /// replica (KIP-392).
    pub same_rack_brokers: Arc<[NodeId]>,
    /// Whether this is the first read of the request. Only the first read records a follower's fetch offset, and places
    /// watches on partitions with too few bytes. A later read removes the request's watches.
    pub is_first_read: bool,
    /// Whether the request may wait for more records.
    pub may_wait: bool,
    pub reply: R,
}

/// Identifies a delayed fetch at its keeper: the shard that holds the whole request until it is answered. Tickets are
/// ordered by deadline.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct FetchTicket {
    pub deadline: Monotonic,
    pub request: RequestId,
    pub shard: usize,
}

/// Where a partition sends its reply.
#[derive(Clone, Debug)]
pub(crate) enum ReplyTo {
    /// To the shard that holds the whole request.
    Keeper(FetchTicket),
    /// To the inbox of a caller that has sent a [`Fetch`] directly.
    Inbox(Post<FetchReply>),
    /// To a share-partition. It inspects the batch headers, so the batches are read into memory.
    SharePartition(ReplyCallback),
}

/// A callback that runs in the shard's task, and so must not block.
#[derive(Clone)]
pub(crate) struct ReplyCallback(pub Arc<dyn Fn(FetchReply) + Send + Sync>);

impl std::fmt::Debug for ReplyCallback {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ReplyCallback")
    }
}

/// The reads to start, each with the index of the shard that owns its partitions.
pub(crate) type Reads = Vec<(usize, Fetch<ReplyTo>)>;

/// An event for a [`DelayedFetch`].
pub(crate) enum FetchEvent {
    Arrived,
    Reply(FetchReply),
    Deadline,
}

/// A whole fetch request, which one shard holds until it can be answered, like Kafka's `DelayedFetch`.
pub(crate) trait DelayedFetch: Send {
    /// Handles an event, and adds the reads that it requires to `reads`. Returns whether it is time to respond.
    fn step(&mut self, now: Now, event: FetchEvent, reads: &mut Reads) -> bool;

    /// Passes the response to the connection. The shard that held the request has already removed its own watches for
    /// it.
    fn respond(self: Box<Self>);
}

#[derive(Debug)]
pub enum FetchReply {
    Read(PartData),
    /// A watched partition has more records: see [`replication::DelayedFetchEvent::Moved`].
    Moved {
        part: usize,
        readable: usize,
    },
    /// A watched partition changed its state, or a partition of the request's session has something to read.
    Changed,
}

/// The response of one partition.
#[derive(Clone, Debug)]
pub struct PartData {
    pub part: usize,
    /// How many bytes count toward the request's `min_bytes`, and whether the request may keep waiting.
    pub read: PartRead,
    /// If this is not [`ErrorCode::None`], the fields below are meaningless.
    pub error: ErrorCode,
    pub high_watermark: Offset,
    pub last_stable_offset: Offset,
    pub log_start_offset: Offset,
    /// The aborted transactions that a `read_committed` consumer must skip; `None` for other readers.
    pub aborted: Option<Vec<AbortedTransaction>>,
    /// Where the follower's log diverges from the leader's.
    pub diverging: Option<Diverging>,
    /// The preferred read replica (KIP-392), or [`NodeId::NONE`].
    pub preferred: NodeId,
    pub records: Chunks,
    /// Whether the partition placed a watch. The request must then end with [`ShardMessage::Unwatch`].
    pub watched: bool,
}
