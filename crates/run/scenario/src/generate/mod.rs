//! The scenario generator. It turns a scenario that leaves values and faults to chance into the explicit *plan* of one
//! seed.
//!
//! The table `[chaos]` ([`Chaos`](super::Chaos)) says which faults may be generated and when. Its `menu` lists the
//! fault kinds with their weights, and its `window` is the phase in which faults start. The table `[swarm]`
//! ([`SwarmLine`](super::SwarmLine)) says which other values are random.
//!
//! [`Scenario::plan`](super::Scenario::plan) returns an ordinary scenario with explicit faults and values. Running that
//! scenario with the same seed gives the same run. The generator of each single fault, which chooses its hosts,
//! duration and severity, is in `fault::catalog`.
//!
//! The fault budget is not applied here. A generated fault is marked
//! [`within_budget`](super::FaultLine::within_budget), and the state of the cluster at the fault's time decides whether
//! it is injected.
//!
//! Users reproduce failures by their seed. Adding, removing or reordering a random draw changes the plans of existing
//! seeds, and so does renaming a random stream. All times in this module are in nanoseconds.

mod chains;
mod companions;
pub(crate) mod configs;
pub(crate) mod dice;
pub(crate) mod directories;
pub(crate) mod drawn;
pub(crate) mod errors;
mod events;
pub(crate) mod files;
mod focus;
pub(crate) mod messages;
mod plan;
mod rounds;
mod service;
pub(super) mod swarm;
pub(crate) mod targets;
pub(crate) mod themes;

pub use plan::Plan;

#[cfg(test)]
mod tests;
