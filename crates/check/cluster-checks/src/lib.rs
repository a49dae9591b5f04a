//! The checks of a simulated run. Besides what clients saw, they read the nodes' events, messages and disks.
//!
//! ```text
//! events, facts ──► Auditor ──► model ──► checks ──► findings
//! disks, snapshots ────┘      (one for all checks)
//! ```
//!
//! The simulator gives every input to one [`Auditor`]. An *event* ([`event::Stamped`]) is a step that a process reports
//! for the trace, such as an append. A *fact* ([`event::StampedFact`]) is a detail outside the trace, such as a message
//! on the wire. An [`Inspection`] shows disks. The auditor applies each input to the cluster model, and then each check
//! compares the input with the model. At the end, [`Auditor::finish`] also runs the `history-checks`.
//!
//! For example, a follower reports that it has truncated its log to offset 5. The model knows that this follower is in
//! the ISR and that offsets below 8 are committed, so C-HWSAFE reports a violation. If a fault had damaged the log, the
//! check counts an exemption instead.
//!
//! Imports point downwards. A file may import from its own line and from the lines below it in this list:
//!
//! 1. `auditor`, `catalog`, `program_records`: what other crates call
//! 2. `checks`, `situations`: the checks, by subject; which events a run has had in which states
//! 3. `checker`, `protocol_rule`: the trait through which the auditor runs checks; the types that protocol rules use
//! 4. `model`: what is known about the cluster
//! 5. `run_end`: what the checks may read once a run is over
//! 6. `disk`, `topics`: readers of the files on a broker's disk; unique names for recreated topics
//! 7. `crashes`, `data_loss`, `event`, `host_disk`, `snapshot`: the types of inputs and results
//! 8. `by_partition`, `defaults`, `display`, `placement`, `reasons`: small helpers, and shared exemptions
//!
//! Another broker, such as Apache Kafka, reports nothing, so the simulator derives the events from its files and its
//! messages. The same checks then run with [`Auditor::look_from_outside`], except for the rules that need more.
//!
//! A check never calls the code that it checks: this crate has its own file readers and does not depend on the broker.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod auditor;
mod by_partition;
pub mod catalog;
mod checker;
mod checks;
mod crashes;
mod data_loss;
mod defaults;
pub mod disk;
mod display;
pub mod event;
mod host_disk;
mod model;
pub mod placement;
mod program_records;
mod protocol_rule;
mod reasons;
mod run_end;
pub mod situations;
pub mod snapshot;
#[cfg(test)]
mod tests;
pub mod topics;

pub use crate::auditor::{Auditor, ExemptedItems};
pub use crate::checker::{Inspection, UserAccessStats};
pub use crate::checks::conformance::outside::{ClusterChanges, check_from_outside};
pub use crate::checks::security::Policy;
pub use crate::checks::transactions::state::Phase as TransactionPhase;
pub use crate::crashes::Crashes;
pub use crate::data_loss::DataLoss;
pub use crate::disk::reader::checkpointed;
pub use crate::host_disk::HostDisk;
pub use crate::model::node::limits::Limits;
pub use crate::model::node::takeovers::DiskChange;
pub use crate::program_records::ProgramRecords;
pub use crate::protocol_rule::partitions::{PartitionKey, Partitioned};
pub use crate::run_end::RunEnd;
pub use crate::topics::disks::parse_topic_id;
