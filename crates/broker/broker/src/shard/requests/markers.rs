//! Markers of transactions: those that a coordinator sends, and those that a partition gets.

use coordinator::TransactionEnd;
use coordinator::transactions::Flight;
use protocol::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::{NodeId, TopicIdPartition};

/// Markers of one coordinator for a broker.
#[derive(Debug)]
pub struct Markers {
    /// The partition of `__transaction_state` that has the coordinator's records.
    pub partition: TopicIdPartition,
    pub flight: Flight,
    pub broker: NodeId,
    pub request: WriteTxnMarkersRequest,
}

/// The response to [`Markers`]; `None` if there is none.
#[derive(Debug)]
pub struct Marked {
    pub partition: TopicIdPartition,
    pub flight: Flight,
    pub response: Option<WriteTxnMarkersResponse>,
}

/// The marker at the end of a producer's transaction, for one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Mark {
    /// The place in the request.
    pub part: usize,
    pub partition: TopicIdPartition,
    pub end: TransactionEnd,
}
