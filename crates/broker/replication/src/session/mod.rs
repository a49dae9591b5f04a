//! The leader's side of fetch sessions (KIP-227). The leader caches the partitions that a client fetches, so that
//! requests and responses contain only what has changed.
//!
//! [`SessionCache`] holds the sessions of a broker, applies each Fetch to its session, and evicts sessions.
//!
//! Unlike Kafka, the broker does not read every cached partition for every Fetch. A cached partition is *quiet* if the
//! client is up to date and the partition's replica will call [`mark`](SessionCache::mark) when anything changes. All
//! others are *due*, and the next Fetch reads them. So a Fetch for 10,000 quiet partitions touches none of them.
//!
//! | session id | epoch | meaning |
//! |---|---|---|
//! | any | 0 | full Fetch; closes the given session and creates a new one if there is room |
//! | any | -1 | full Fetch without a session; closes the given session |
//! | existing | above 0 | incremental Fetch; lists new and changed partitions, and those to forget |
//!
//! The client's side is in [`Fetcher`](crate::Fetcher). This module knows neither the delayed requests nor the records;
//! the driver keeps both.

mod cache;
mod held;
mod request;
mod shard;
#[cfg(test)]
mod tests;

pub use cache::{FetchContext, SessionCache, SessionHandle};
pub use request::{
    FINAL_EPOCH, INITIAL_EPOCH, PartitionFetch, PartitionResponse, PartitionToRead, SessionEntry, SessionId,
    SessionRequest, next_epoch,
};
