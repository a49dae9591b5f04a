//! The requests of handlers to a shard, and its responses: one file for each kind of request.
//!
//! Each request names its place in the client's request, and the response repeats it. `shard::partition` has a file of
//! the same name, which carries the request out.

pub mod deletions;
pub mod describe;
pub(crate) mod directories;
pub mod fetch;
pub(crate) mod groups;
pub mod markers;
pub mod moves;
pub mod offsets;
pub mod produce;
pub mod verification;

/// The number of a request that may wait, unique within a broker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RequestId(pub u64);
