//! One running Kafka node: a broker, a controller, or both.
//!
//! Start reading at [`Broker::start`], the only entry point for both the real server and the simulator. It opens the
//! log directory and starts the tasks. Each task owns its state and has one inbox:
//!
//! ```text
//!   listeners ─► service ─┬─► handlers ─► shard ─► replication::Partition + storage::Log
//!                         └─► quorum ─► raft::Quorum + metadata log ─► controller ─► metadata::Controller
//!                                          └─► image ─► shards, controller_link, handlers
//!   controller_link ─► the active controller (registration, heartbeats, AlterPartition, forwarded requests)
//! ```
//!
//! Decisions are made by state machines in crates without IO, such as `replication` and `raft`. This crate contains the
//! handlers, which turn requests into events for those state machines, and the drivers, which execute the resulting
//! effects in order. For example, the Produce handler sends a batch to the shard that owns its partition. The shard
//! appends the batch to the log, and with acks=all the response waits until the high watermark has passed the batch.
//!
//! A few terms recur throughout the crate:
//!
//! - A *shard* is a task that owns some of the broker's partitions.
//! - An *image* is an immutable view of the cluster metadata at one offset, like Kafka's `MetadataImage`.
//! - A `Post` is the sending end of a task's `Inbox`.
//! - An *observation* or a *fact* is an event that the node reports to the simulator's checks.
//! - `inject!` contains a deliberate bug that a simulation can enable, to show that the checks find it. `sometimes!`
//!   marks a rare code path that the simulator is expected to reach.
//!
//! Imports point downwards. A file may import from its own folder and from the folders below it in this list:
//!
//! 1. `start`: startup order, listeners and shutdown
//! 2. `vitals`: the state of a node, for metrics
//! 3. `service`: routes each request to its handler
//! 4. `listener_service`, `guard`: the checks of a connection and a request, before they reach a handler
//! 5. `handlers`, `share_leader`: one file per client API; the share-partitions that two of those APIs use
//! 6. `shard`: this broker's partitions, their logs, and replication from other brokers
//! 7. `controller_link`, `share_state`: requests to the active controller, and to share coordinators
//! 8. `controller`: this node's controller
//! 9. `access`: users, certificates and quota usage
//! 10. `image`: this node's copy of the metadata
//! 11. `quorum`: the metadata log and its elections
//! 12. `authorizer`, `refusal`: client permissions, and the responses to denied requests
//! 13. `file_budget`: divides the open file limit
//! 14. `warning_rate_limiter`, `variant`: warnings that are logged once a minute; event names for tracing spans
//! 15. `exit_cause`: the causes of the disk errors for which a node exits

#![cfg_attr(not(internal_docs), doc(hidden))]

mod access;
mod authorizer;
pub mod controller;
pub mod controller_link;
mod exit_cause;
mod file_budget;
mod guard;
pub mod handlers;
pub mod image;
mod listener_service;
pub mod quorum;
mod refusal;
mod service;
pub mod shard;
mod share_leader;
mod share_state;
mod start;
mod variant;
pub mod vitals;
mod warning_rate_limiter;

pub use ::config::release::{self, Release};
pub use ::config::{self, Config, ConfigError};
pub use start::{Broker, Identity, IdentityError, StartError, StopError};
