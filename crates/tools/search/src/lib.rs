//! Looks for failures in many runs, and for the smallest plan that has one.
//!
//! A `child` is a run in a process of its own, and a `line` is its result. A `sweep` makes and groups such runs,
//! `night` judges them against known alarms, `shrink` makes them for the crate of that name, and `divergence` finds
//! where two runs of one seed differ.

#![doc(hidden)]

pub mod child;
pub mod divergence;
mod judged;
pub mod line;
pub mod night;
pub mod plan;
pub mod seeds;
pub mod shrink;
pub mod sweep;
pub mod token;
pub mod versioned;
