//! The share-partitions and share sessions that this broker leads (KIP-932).
//!
//! One task owns all of them. It starts with the first request, and reads the logs through the shards, like a consumer.
//! It holds each request until the request's acknowledgements are stored and, for a ShareFetch, until there are records
//! or the maximum wait time has passed.
//!
//! | File | Contents |
//! |---|---|
//! | `handle` | [`ShareLeader`], the interface for the request handlers |
//! | `task` | The task's event loop, and the start and end of requests |
//! | `fetching` | How a ShareFetch reads its partitions or waits for them |
//! | `partitions` | The lifecycle of a share-partition, from loading to unloading |
//! | `stored` | Requests to share coordinators, and the initial start offset |
//! | `batches` | Splits the records that were read into batches |
//! | `state` | The task's state |
//! | `message` | The task's messages and the results of requests |
//!
//! The task must inspect the batch headers, so ShareFetch does not use `sendfile`.

mod batches;
mod fetching;
mod handle;
mod message;
mod partitions;
mod state;
mod stored;
mod task;

pub use handle::ShareLeader;
pub use message::{Connection, FetchParams, ListedPartitions, PartitionResult, Request, RequestResult};
