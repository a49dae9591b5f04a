//! Black-box checks. Each check verifies one of Kafka's guarantees from what clients observed, so it works on any
//! cluster, simulated or real.
//!
//! Start reading at [`judge`], which runs all checks on a `history::Run`. A check examines items, such as records or
//! commits, and reports its first violation. For example, `acknowledged` verifies that each record acknowledged with
//! acks=all is still at its offset when the run ends. A missing record is a violation unless an exemption applies, such
//! as deletion by retention.
//!
//! The checks have three inputs:
//!
//! - The *history* is what the clients sent and received during the run.
//! - The *read-back* is the content of every partition, as a new consumer read it at the end of the run.
//! - The *log facts* and *group facts* are the events inside the cluster that can justify an exemption, such as an
//!   unclean election. A simulation records all of them. For a real cluster they are incomplete, so the checks must
//!   also exempt what the cluster's settings make possible.
//!
//! A check consists of [`Rule`]s, and may exempt an item for a [`Reason`]. Each is declared in the file that uses it,
//! with [`rules!`] and [`reasons!`]. [`catalog`] lists those files.
//!
//! This crate cannot see broker events or disks. The crate `cluster-checks` adds that evidence to some checks through
//! the public modules. [`CHECKS`] lists the checks of both crates.
//!
//! A check that examined no items reports that, and does not count as passed. A check never calls the code under test,
//! and does not know about injected bugs.

#![cfg_attr(not(internal_docs), doc(hidden))]

pub mod acknowledged;
pub mod age;
pub mod catalog;
pub mod clue;
pub mod compaction;
mod compaction_model;
pub mod consumed;
pub mod data_loss;
pub mod duplicates;
pub mod false_duplicates;
pub mod groups;
mod judge;
mod judgement;
pub mod latest;
mod observed;
pub mod obstacle;
mod order;
pub mod premise;
pub mod producer_state;
pub mod progress;
pub mod reason;
pub mod record_outcome;
pub mod reported_ends;
pub mod rule;
pub mod runs;
mod sizes;
mod table;
mod tally;
mod timestamps;
pub mod transactions;

pub use judge::{BlackBoxCheck, ExemptItems, Findings, find_black_box_check, judge};
pub use judgement::{Event, Finding, Judgement, LATER_RULE_LABEL, StoryLine, Violation};
pub use reason::{DocumentedReason, Reason, ReasonKind, reasons};
pub use rule::{Rule, Tag, rules};
pub use table::{CHECKS, Check, Input, NAMES};
pub use tally::{ExemptionCounts, Tally, in_report_order};

#[cfg(test)]
mod causality_tests;
#[cfg(test)]
mod exemption_tests;
#[cfg(test)]
mod fixture;
#[cfg(test)]
mod premise_tests;
#[cfg(test)]
mod tests;
