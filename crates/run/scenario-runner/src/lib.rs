//! Executes a scenario's timeline on a [`Target`]: runs the phases in order, and injects each fault at its time.
//!
//! The runner decides which fault is due and which hosts it affects, and records both in the [`Timeline`]. The target
//! owns the clock and the processes. For example, to kill a partition's leader, the runner resolves which broker leads
//! at that moment, and the target kills that broker's process.
//!
//! The crate `sim` implements the target for the simulator, and `real-cluster` implements it for real clusters. Both
//! consult the fault [`budget`] before they inject a randomly generated fault.
//!
//! Start reading at [`phases`]. [`faults`] starts and ends faults, and [`ending`] heals the cluster and reads the logs
//! back.

#![cfg_attr(not(internal_docs), doc(hidden))]

pub mod black_box;
pub mod budget;
pub mod ending;
pub mod faults;
pub mod observer;
mod pacer;
pub mod phases;
mod reassignments;
mod resolve;
mod sustainable;
mod target;
mod timeline;

pub use pacer::pause_loads;
pub use reassignments::{ClusterAccess, Reassignments};
pub use target::{Begun, Fault, Placement, Roles, SkipReason, Target};
pub use timeline::{BegunFault, Cue, Played, Timeline};

#[cfg(test)]
mod tests;
