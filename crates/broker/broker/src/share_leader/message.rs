//! What the task of the share-partitions receives, and what it answers.

use collections::SortedMap;
use coordinator::share_partition::{Acknowledgements, Acquired, Demand, Member, StoredRange};
use protocol::{Chunks, ErrorCode, Monotonic, Offset, Str, TopicIdPartition};
use tokio::sync::oneshot;
use transport::server::{ConnectionId, RequestContext, Reservation};

use crate::authorizer::Rights;
use crate::shard::requests::RequestId;
use crate::shard::requests::fetch::FetchReply;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Connection {
    listener: Str,
    id: ConnectionId,
}

impl Connection {
    pub fn of(context: &RequestContext) -> Self {
        Self { listener: context.listener.clone(), id: context.connection }
    }
}

/// The partitions that a request names, with their acknowledgements.
pub type Listed = SortedMap<TopicIdPartition, Result<Acknowledgements, ErrorCode>>;

/// A ShareFetch or a ShareAcknowledge.
pub struct Request {
    pub member: Member,
    pub epoch: i32,
    pub rights: Rights,
    pub listed: Listed,
    pub fetch: Option<FetchTerms>,
}

/// What only a ShareFetch has.
pub struct FetchTerms {
    pub connection: Connection,
    pub forgotten: Vec<TopicIdPartition>,
    pub demand: Demand,
    pub min_bytes: usize,
    pub max_bytes: usize,
    pub arrival: Monotonic,
    pub deadline: Monotonic,
    /// The memory for the records that are read.
    pub memory: Reservation,
}

#[derive(Default)]
pub struct PartitionAnswer {
    pub fetch_error: Option<ErrorCode>,
    pub acknowledge_error: Option<ErrorCode>,
    pub records: Chunks,
    pub acquired: Vec<Acquired>,
}

#[derive(Default)]
pub struct Answer {
    pub partitions: SortedMap<TopicIdPartition, PartitionAnswer>,
    /// Counts the records until the connection does.
    pub memory: Option<Reservation>,
}

pub type Responder = oneshot::Sender<Result<Answer, ErrorCode>>;

/// The number of one load of a share-partition. News for an earlier load finds nothing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct LoadId(pub u64);

/// The state with which a share-partition begins.
pub struct Loaded {
    pub state_epoch: i32,
    pub start: i64,
    pub ranges: Vec<StoredRange>,
}

pub enum News {
    Loaded(Result<Loaded, ErrorCode>),
    Written(Result<(), ErrorCode>),
    /// A reply of the shard to the read with this id.
    Log(RequestId, Box<FetchReply>),
    LogStart(Result<Offset, ErrorCode>),
}

pub enum Message {
    Request(Box<Request>, Responder),
    Disconnected(Connection),
    Partition(LoadId, News),
    Stop,
}
