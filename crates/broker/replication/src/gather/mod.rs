//! Machines that wait for all partitions of a *request*, so that partitions need not know of requests.

mod fetch;
mod produce;

pub use fetch::{FetchEnd, FetchGather, FetchGatherEffect, FetchGatherEvent, PartRead, ResponseRoom, share_out};
pub use produce::{ProduceGather, ProduceOutcome};
