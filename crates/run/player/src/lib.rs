//! Plays the timeline of a scenario on a [`Target`]: its phases one after the other, and its faults at their times.
//!
//! The player decides what is due and whom it hits, and records that in the [`Timeline`]. The target has the clock and
//! the processes. [`real`] is the target of real clusters; the crate `sim` has that of the simulated world.

#![doc(hidden)]

pub mod ending;
pub mod faults;
pub mod local;
mod pacer;
pub mod phases;
pub mod real;
mod resolve;
mod target;
mod timeline;

pub use target::{Begun, Fault, Placement, Refusal, Roles, Target};
pub use timeline::{BegunFault, Cue, Played, Timeline};

#[cfg(test)]
mod tests;
