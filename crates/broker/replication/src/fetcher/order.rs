//! The content of a Fetch request that the driver must send.

use crate::partition::FetchPosition;
use crate::session::SessionId;

/// One partition of a Fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchPart<K> {
    pub partition: K,
    /// The position to fetch from.
    pub position: FetchPosition,
}

/// A Fetch request to send.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FetchOrder<K> {
    /// The session id, or 0 if there is no session.
    pub session: SessionId,
    /// The session epoch, or 0 for a full Fetch.
    pub epoch: i32,
    /// The partitions to list in the request, in fetch order.
    pub parts: Vec<FetchPart<K>>,
    /// The partitions to remove from the session.
    pub forgotten: Vec<K>,
}
