//! The share-partitions and share sessions of this broker (KIP-932).
//!
//! One task owns them all. It starts with the first ShareFetch, reads logs through the shards as a consumer does, and
//! keeps each request until its acknowledgements are stored and it has records or its wait is over.
//!
//! | file | has |
//! |---|---|
//! | `handle` | [`ShareLeader`], for the handlers |
//! | `task` | the loop, and new requests |
//! | `fetching` | the way of a fetch through its partitions |
//! | `partitions` | the steps of share-partitions, from their load to their end |
//! | `stored` | what is asked of share coordinators, and the first start offset |
//! | `batches` | the batches in what was read |
//! | `state`, `message` | the fields that these files work with; requests and their outcomes |
//!
//! The task needs the batch headers, so ShareFetch does not use `sendfile`.

mod batches;
mod fetching;
mod handle;
mod message;
mod partitions;
mod state;
mod stored;
mod task;

pub use handle::ShareLeader;
pub use message::{Answer, Connection, FetchTerms, Listed, PartitionAnswer, Request};
