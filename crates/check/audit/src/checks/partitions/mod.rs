//! The rules of requests to a partition's replicas: Produce, Fetch, ListOffsets and the like.
//!
//! A broker handles a request at some moment between reading it and writing the response. Each rule therefore asks what
//! the replica's state was at any moment of that window. For example, `roles` accepts a successful Produce only if the
//! replica was the leader at some such moment.

pub(crate) mod aborted;
pub(crate) mod fetch;
pub(crate) mod offsets;
pub(crate) mod produce;
pub(crate) mod roles;
pub(crate) mod sessions;
