//! The leader's side of fetch sessions (KIP-227). The leader remembers what a client fetches repeatedly, so that a
//! Fetch lists only changes and the response contains only news.
//!
//! - [`SessionCache`] holds the sessions of a broker, applies the lists of each Fetch, and evicts sessions.
//! - A partition of a session is *due* if the next Fetch must read it. It is *quiet* if its owner has promised to
//!   [`mark`](SessionCache::mark) it when anything changes. A Fetch of 10,000 quiet partitions touches none of them.
//!
//! | request (id, epoch) | meaning |
//! |---|---|
//! | any, 0 | full; ends the named session and begins a new one if there is room |
//! | any, -1 | full, without a session; ends the named one |
//! | s, n > 0 | incremental: lists new and changed partitions, and those to forget |
//!
//! The client's side is in [`Fetcher`](crate::Fetcher). Deliberately absent: the requests that wait, which the driver
//! knows, and the records.

mod cache;
mod held;
mod request;
mod shard;
#[cfg(test)]
mod tests;

pub use cache::{Begun, Held, SessionCache};
pub use request::{
    Due, FINAL_EPOCH, INITIAL_EPOCH, PartitionFetch, PartitionResponse, SessionEntry, SessionId, SessionRequest,
    next_epoch,
};
