//! The messages that the share leader's task receives, and the results that it returns.

use collections::SortedMap;
use coordinator::share_partition::{Acknowledgements, Acquired, Demand, Member, StoredRange};
use protocol::{Chunks, ErrorCode, Monotonic, Offset, Str, TopicIdPartition};
use tokio::sync::oneshot;
use transport::server::{ConnectionId, RequestContext, Reservation};

use crate::authorizer::Permissions;
use crate::shard::requests::RequestId;
use crate::shard::requests::fetch::FetchReply;

/// Identifies a client connection. A share session ends when the connection that opened it closes.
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

/// The partitions that a request lists, each with its acknowledgements, or with an error if those are invalid.
pub type ListedPartitions = SortedMap<TopicIdPartition, Result<Acknowledgements, ErrorCode>>;

/// A ShareFetch or ShareAcknowledge request.
pub struct Request {
    pub member: Member,
    /// The share session epoch.
    pub epoch: i32,
    pub permissions: Permissions,
    pub listed: ListedPartitions,
    /// `None` for a ShareAcknowledge request.
    pub fetch: Option<FetchParams>,
}

/// The parameters that only a ShareFetch request has.
pub struct FetchParams {
    pub connection: Connection,
    /// The partitions to remove from the share session.
    pub forgotten: Vec<TopicIdPartition>,
    /// How many more records the request may acquire.
    pub demand: Demand,
    pub min_bytes: usize,
    pub max_bytes: usize,
    pub arrival: Monotonic,
    pub deadline: Monotonic,
    /// The memory reserved for the records that are read.
    pub memory: Reservation,
}

#[derive(Default)]
pub struct PartitionResult {
    pub fetch_error: Option<ErrorCode>,
    pub acknowledge_error: Option<ErrorCode>,
    pub records: Chunks,
    pub acquired: Vec<Acquired>,
}

#[derive(Default)]
pub struct RequestResult {
    pub partitions: SortedMap<TopicIdPartition, PartitionResult>,
    /// Keeps the memory of the records reserved until the connection accounts for the response.
    pub memory: Option<Reservation>,
}

pub type Responder = oneshot::Sender<Result<RequestResult, ErrorCode>>;

/// Identifies one load of a share-partition. A reloaded share-partition gets a new ID, so late events for the earlier
/// load are ignored.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct LoadId(pub u64);

/// The durable state from which a share-partition starts.
pub struct LoadedState {
    pub state_epoch: i32,
    pub start: i64,
    pub ranges: Vec<StoredRange>,
}

/// The result of asynchronous work for one share-partition.
pub enum PartitionEvent {
    /// The state has been read from the share coordinator.
    Loaded(Result<LoadedState, ErrorCode>),
    /// A write to the share coordinator has completed.
    Written(Result<(), ErrorCode>),
    /// The shard has answered the read with this ID, or the read's watch has fired.
    Log(RequestId, Box<FetchReply>),
    /// The log start offset, which is looked up after a read was out of range.
    LogStart(Result<Offset, ErrorCode>),
}

pub enum Message {
    Request(Box<Request>, Responder),
    Disconnected(Connection),
    Partition(LoadId, PartitionEvent),
    Stop,
}
