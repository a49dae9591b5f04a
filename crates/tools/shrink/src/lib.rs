//! Reduces a failing run to the smallest plan that fails in the same way. A plan is a scenario with explicit faults.
//!
//! A [`Case`] is a plan together with the [`Failure`] of its run. `faults`, `time` and `cluster` derive smaller
//! candidates from it, for example by removing a fault or a topic. Start reading at [`search()`], which tries the
//! candidates and keeps those that still fail. `strengthen` then makes the smallest plan fail on most seeds, with the
//! candidates of `anchors` and `margins`. [`file_text`] writes the result as a scenario file.
//!
//! This crate executes no runs itself. A [`Runner`] does that: in child processes for `simctl shrink`, and in the
//! caller's process for the crate `wavetank`.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod anchors;
mod budget;
mod case;
mod cluster;
mod failure;
mod faults;
mod margins;
mod program_cases;
mod rate;
mod runner;
mod search;
mod strengthen;
mod text;
mod time;

pub use budget::Budget;
pub use case::Case;
pub use failure::{Failure, StartedFault};
pub use rate::{Rate, Strength};
pub use runner::{Candidate, Runner, Trial};
pub use search::{Found, TRIES, search};
pub use text::file_text;
