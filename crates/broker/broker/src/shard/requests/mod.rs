//! The requests that handlers send to a shard, and the shard's responses, with one file for each kind of request.
//!
//! A client's request is split by partition. Each piece has a `part`, its index in the client's request, which the
//! response repeats. Most requests are served by the file of the same name in `shard::partition`.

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

/// Identifies a request that may be delayed. It is unique within a broker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RequestId(pub u64);
