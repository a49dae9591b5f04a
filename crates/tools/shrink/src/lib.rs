//! Finds the smallest plan that fails like a given run.
//!
//! A [`Case`] is a plan with the [`Failure`] of its run. `faults`, `time` and `cluster` make smaller plans of it,
//! [`search()`] tries them, and [`file_text`] writes the smallest. This crate makes no run itself: a [`Runner`] does,
//! in child processes for `simctl shrink` and in the caller's process for the crate `wavetank`.

#![doc(hidden)]

mod budget;
mod case;
mod cluster;
mod failure;
mod faults;
mod program_cases;
mod runner;
mod search;
mod text;
mod time;

pub use budget::{Budget, Spent};
pub use case::Case;
pub use failure::{Failure, StartedFault};
pub use runner::{Candidate, Runner, Trial};
pub use search::{Found, TRIES, search};
pub use text::file_text;
