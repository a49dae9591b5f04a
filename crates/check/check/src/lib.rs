//! The black-box checks: each judges one promise of Kafka's from what clients saw, on any cluster.
//!
//! [`judge`] runs them all on a `history::Run`. They cannot see events or disks, since this crate does not know them.
//! The crate `audit` adds those to some of the checks, through the public modules. [`CHECKS`] lists the checks of both.
//!
//! A check consists of [`Rule`]s, and may exempt an item for a [`Reason`]. Each is declared in the file that uses it,
//! with [`rules!`] and [`reasons!`]. [`catalog`] lists those files.
//!
//! A check that found nothing to judge says so: an empty check never passes. A check never calls the code that it
//! judges, and it does not know planted bugs.

#![doc(hidden)]

pub mod acknowledged;
pub mod age;
pub mod catalog;
pub mod compaction;
pub mod duplicates;
pub mod fate;
pub mod forgotten;
pub mod groups;
mod judge;
mod judgement;
pub mod keyed;
pub mod latest;
pub mod lost;
pub mod mistaken;
mod observed;
pub mod obstacle;
mod order;
pub mod premise;
pub mod progress;
pub mod reason;
pub mod rule;
pub mod runs;
pub mod shown;
mod sizes;
mod table;
mod tally;
mod timestamps;
pub mod transactions;
pub mod vanished;

pub use judge::{Findings, Judge, SetAside, judge, judge_of};
pub use judgement::{Event, Finding, Judgement, RULE_LABEL, StoryLine, Violation};
pub use reason::{DocumentedReason, Reason, ReasonKind, reasons};
pub use rule::{Rule, Tag, rules};
pub use table::{CHECKS, Check, Input, NAMES};
pub use tally::{Excused, Tally, in_report_order};

#[cfg(test)]
mod excuse_tests;
#[cfg(test)]
mod premise_tests;
#[cfg(test)]
mod tests;
