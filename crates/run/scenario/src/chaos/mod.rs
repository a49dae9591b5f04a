//! Random plans: turns a scenario that leaves values and faults to the seed into the plan of one seed.
//!
//! `[chaos]` ([`Chaos`](super::Chaos)) says which faults may be drawn and when, `[swarm]`
//! ([`SwarmLine`](super::SwarmLine)) which other values are drawn. [`Scenario::plan`](super::Scenario::plan) returns
//! an ordinary scenario with explicit fault lines and plain numbers; run with the same seed, it gives the same run.
//! [`rules`] has the rule of each fault word: its hosts, duration and severity.
//!
//! The fault budget is not applied here. A drawn line is marked [`within_budget`](super::FaultLine::within_budget),
//! and the state of the cluster at its time decides whether it fires.

mod chains;
mod configs;
mod dice;
mod directories;
mod drawn;
mod errors;
mod events;
mod files;
mod messages;
mod plan;
mod rules;
mod security;
mod service;
pub(super) mod swarm;
mod targets;
mod voters;

pub use plan::Plan;

#[cfg(test)]
mod tests;
