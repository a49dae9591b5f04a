//! Fetch: what one shard is asked to read, and its responses.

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
    /// The offset to read from, and who asks.
    pub from: FetchFrom,
    /// The log start of the follower that asks.
    pub log_start_offset: Offset,
    /// The largest number of bytes from this partition.
    pub max_bytes: usize,
    /// Set if the request waits for its fetch session. If there are no records, the session learns of changes, and no
    /// watch is placed.
    pub place: Option<SessionEntry>,
}

/// The partitions of a fetch request that one shard owns.
#[derive(Clone, Debug)]
pub struct Fetch<R> {
    pub request: RequestId,
    pub parts: Vec<FetchPart>,
    /// The largest number of bytes from all partitions together. The first batch may be larger.
    pub max_bytes: usize,
    /// How many bytes the request waits for.
    pub min_bytes: usize,
    /// Brokers in the consumer's rack. A leader names one of them instead of reading (KIP-392).
    pub near: Arc<[NodeId]>,
    /// Whether this is the first read of the request. A follower's position counts then, and partitions with too few
    /// bytes get a watch. A later read ends the watches of the request.
    pub arrives: bool,
    /// Whether the request may wait for more records.
    pub may_wait: bool,
    pub reply: R,
}

/// The name of a fetch at the shard that keeps it. Tickets are ordered by their deadlines.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct FetchTicket {
    pub deadline: Monotonic,
    pub request: RequestId,
    pub shard: usize,
}

/// Where the replies of partitions go.
#[derive(Clone, Debug)]
pub(crate) enum ReplyTo {
    Keeper(FetchTicket),
    /// That of a program which posts [`Fetch`] itself.
    Inbox(Post<FetchReply>),
    /// It looks at the headers of the batches, so these are read into memory.
    SharePartition(ReplyCallback),
}

/// Called in the shard's task. It must not wait.
#[derive(Clone)]
pub(crate) struct ReplyCallback(pub Arc<dyn Fn(FetchReply) + Send + Sync>);

impl std::fmt::Debug for ReplyCallback {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ReplyCallback")
    }
}

/// What to read, each with the index of its shard.
pub(crate) type Reads = Vec<(usize, Fetch<ReplyTo>)>;

/// What happens to a kept fetch.
pub(crate) enum FetchEvent {
    Arrived,
    Reply(FetchReply),
    Deadline,
}

/// A whole fetch request in the hands of a shard.
pub(crate) trait KeptFetch: Send {
    /// Returns whether the response is due.
    fn step(&mut self, now: Now, event: FetchEvent, reads: &mut Reads) -> bool;

    /// Hands the records to the connection. The keeper has ended its own watches for the request.
    fn respond(self: Box<Self>);
}

#[derive(Debug)]
pub enum FetchReply {
    Read(PartData),
    /// A watched partition has more records: see [`replication::FetchGatherEvent::Moved`].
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
    /// How the response counts for the request's wait.
    pub read: PartRead,
    /// If this is not [`ErrorCode::None`], the fields below do not count.
    pub error: ErrorCode,
    pub high_watermark: Offset,
    pub last_stable_offset: Offset,
    pub log_start_offset: Offset,
    /// The aborted transactions that a consumer of committed records must skip; `None` if the reader does not need
    /// them.
    pub aborted: Option<Vec<AbortedTransaction>>,
    /// Where the follower's log diverges from the leader's.
    pub diverging: Option<Diverging>,
    /// The replica that the consumer should ask instead, or [`NodeId::NONE`].
    pub preferred: NodeId,
    pub records: Chunks,
    /// Whether the partition placed a watch. The request must then end with [`ShardMessage::Unwatch`].
    pub watched: bool,
}
