//! Runs unchanged broker programs, such as Apache Kafka, as the nodes of a simulated cluster.
//!
//! A [`Broker`] says how to start a node. Each node is a job of the tracer, and has a simulated host in the world. The
//! world's tasks use [`Nodes`] to start and stop the processes, and a relay on each host carries the sockets of its
//! process through the simulated network. Whenever no task is ready, the [`Runner`] runs the processes up to the
//! world's next event. Start reading at `runner.rs`.
//!
//! A node's files are real, in a temporary folder. If the checks read them, or a plan has faults of disks, `disk.rs`
//! also keeps them on the disk of the node's host.

#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "real programs need real files")]
#![cfg_attr(not(internal_docs), doc(hidden))]

mod addresses;
mod broker;
pub mod broker_file;
pub mod command_file;
pub mod complaints;
mod disk;
mod error;
mod file_changes;
mod framing;
mod java;
mod jvm_cache;
mod kafka;
mod launch;
mod nodes;
mod output;
mod properties;
mod relay;
mod restore;
mod runner;
mod wakers;
mod warm_jvm;

pub use broker::Broker;
pub use error::TracedError;
pub use file_changes::FileChange;
pub use kafka::describe_processor;
pub use nodes::Nodes;
pub use output::{Level, LogEntry};
pub use runner::{Outcome, Runner};
pub use warm_jvm::WarmUp;
