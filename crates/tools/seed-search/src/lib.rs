//! Searches many runs for failures, and for the smallest scenario that reproduces a failure.
//!
//! Start reading at `sweep`, which starts the runs and groups their results. Each run executes in a `child` process, so
//! a crash or a hang affects no other run. The child prints its result as one line of JSON (`run_summary`).
//!
//! - `nightly` compares a sweep's failures with a file of known failures.
//! - `shrink` runs candidates for the crate of the same name.
//! - `divergence` finds the first event at which two runs of one seed differ.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod checked_items;
pub mod child;
pub mod divergence;
pub mod nightly;
mod packed;
pub mod plan;
pub mod program_findings;
pub mod run_details;
pub mod run_summary;
pub mod seeds;
pub mod shrink;
pub mod situations;
pub mod sweep;
pub mod token;
pub mod versioned;
