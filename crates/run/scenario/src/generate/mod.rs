//! Random plans: turns a scenario that leaves values and faults to the seed into the plan of one seed.
//!
//! `[chaos]` ([`Chaos`](super::Chaos)) says which faults may be drawn and when, `[swarm]`
//! ([`SwarmLine`](super::SwarmLine)) which other values are drawn. [`Scenario::plan`](super::Scenario::plan) returns
//! an ordinary scenario with explicit fault lines and plain numbers; run with the same seed, it gives the same run.
//! The generator of each fault, which chooses its hosts, duration and severity, is in `fault::catalog`.
//!
//! The fault budget is not applied here. A drawn line is marked [`within_budget`](super::FaultLine::within_budget),
//! and the state of the cluster at its time decides whether it fires.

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
mod service;
pub(super) mod swarm;
pub(crate) mod targets;
pub(crate) mod themes;

pub use plan::Plan;

#[cfg(test)]
mod tests;
