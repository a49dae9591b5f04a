//! Plays the timeline of a scenario on a [`Target`]: its phases one after the other, and its faults at their times.
//!
//! The player decides what is due and whom it hits, and records that in the [`Timeline`]. The target has the clock and
//! the processes. The crate `sim` has the target of the simulated world, and `real-cluster` that of real clusters. Both
//! ask the [`budget`] before a fault of a random plan.

#![doc(hidden)]

pub mod budget;
pub mod ending;
pub mod faults;
mod pacer;
pub mod phases;
mod released;
mod resolve;
mod sustainable;
mod target;
mod timeline;

pub use pacer::pause_loads;
pub use target::{Begun, Fault, Placement, Roles, SkipReason, Target};
pub use timeline::{BegunFault, Cue, Played, Timeline};

#[cfg(test)]
mod tests;
