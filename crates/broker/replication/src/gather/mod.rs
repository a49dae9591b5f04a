//! Delayed requests. Each state machine here collects the results of all partitions of one request, so that a partition
//! does not have to know about the rest of the request.

mod fetch;
mod produce;

pub use fetch::{DelayedFetchEffect, DelayedFetchEvent, DelayedFetchState, FetchEnd, PartRead, ResponseBudget};
pub use produce::{DelayedProduce, ProduceOutcome};
