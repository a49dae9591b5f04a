//! A Fetch that the driver must send.

use crate::partition::FetchPosition;
use crate::session::SessionId;

/// One partition of a Fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchPart<K> {
    pub partition: K,
    /// The position of the next record.
    pub position: FetchPosition,
}

/// A Fetch to send.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FetchOrder<K> {
    /// The session; 0 if there is none.
    pub session: SessionId,
    /// Its epoch; 0 for a full Fetch.
    pub epoch: i32,
    /// The listed partitions, in this order.
    pub parts: Vec<FetchPart<K>>,
    /// The partitions that the session must forget.
    pub forgotten: Vec<K>,
}
