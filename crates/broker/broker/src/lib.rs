//! The server: one process start of a Kafka broker, a controller, or both.
//!
//! [`Broker::start`] is the only entry, for the real server and for the simulated world alike. It opens the log
//! directory and starts the tasks, each of which owns its state and has one inbox:
//!
//! ```text
//!   listeners ─► service ─┬─► handlers ─► shard ─► replication::Partition + storage::Log
//!                         └─► quorum ─► raft::Quorum + metadata log ─► controller ─► metadata::Controller
//!                                          └─► image ─► shards, controller_link, handlers
//!   controller_link ─► the active controller (registration, heartbeats, AlterPartition, forwarded requests)
//! ```
//!
//! The pure crates decide. This crate has the drivers, which carry out their effects in order, and the handlers, which
//! turn requests into events.
//!
//! Imports run downwards. A file may import from its own folder and from the folders below it:
//!
//! 1. `start`, `released`: the order in which a node opens its parts, its listeners, and its end; old names of modules
//! 2. `vitals`: the state of a node, for metrics
//! 3. `service`: which handler answers which request
//! 4. `door`, `guard`: what a connection and a request pass before their handler
//! 5. `handlers`, `share_leader`: one file for each request of a client; the share-partitions that two of them ask
//! 6. `shard`: the partitions of this broker, their logs, and the copies from other brokers
//! 7. `controller_link`, `share_state`: requests to the active controller, and to share coordinators
//! 8. `controller`: the controller of this node
//! 9. `access`: users, certificates, and what clients have used of their quotas
//! 10. `image`: this node's copy of the metadata
//! 11. `quorum`: the metadata log and its elections
//! 12. `authorizer`, `refusal`: what clients may do, and the response if they may not
//! 13. `file_budget`: the shares of the limit of open files
//! 14. `throttle`, `variant`: warnings that are logged once a minute; the names of events in spans

#![doc(hidden)]

mod access;
mod authorizer;
pub mod controller;
pub mod controller_link;
mod door;
mod exit_cause;
mod file_budget;
mod guard;
pub mod handlers;
pub mod image;
pub mod quorum;
mod refusal;
mod released;
mod service;
pub mod shard;
mod share_leader;
mod share_state;
mod start;
mod throttle;
mod variant;
pub mod vitals;

pub use ::config::release::{self, Release};
pub use ::config::{self, Config, ConfigError};
pub use exit_cause::ExitCause;
pub use start::{Broker, Identity, IdentityError, StartError, StopError};

#[doc(hidden)]
pub use released::{lifecycle, sessions};
