//! WriteTxnMarkers: the transaction markers that a coordinator sends, and those that a partition receives.

use coordinator::TransactionEnd;
use coordinator::transactions::Flight;
use protocol::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::{NodeId, TopicIdPartition};

/// A request from a transaction coordinator to one broker.
#[derive(Debug)]
pub struct Markers {
    /// The coordinator's partition of `__transaction_state`.
    pub partition: TopicIdPartition,
    /// Lets the coordinator match the response to this request.
    pub flight: Flight,
    pub broker: NodeId,
    pub request: WriteTxnMarkersRequest,
}

/// The outcome of sending [`Markers`]. `response` is `None` if the request failed.
#[derive(Debug)]
pub struct Marked {
    pub partition: TopicIdPartition,
    pub flight: Flight,
    pub response: Option<WriteTxnMarkersResponse>,
}

/// A commit or abort marker that one partition must append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Mark {
    /// The partition's index in the request.
    pub part: usize,
    pub partition: TopicIdPartition,
    pub end: TransactionEnd,
}
