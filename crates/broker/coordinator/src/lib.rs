//! The group, transaction and share coordinators, as state machines without IO.
//!
//! Start reading at [`Coordinator`], the replicated state machine for groups and their committed offsets. The leader of
//! each `__consumer_offsets` partition runs one. It turns requests into records of that partition, and replaying those
//! records rebuilds all durable [`State`]. State that is not in the log, such as sessions and waiting requests, is
//! recreated after an election, when every member gets a new session.
//!
//! The broker loads the log, passes in requests, appends the resulting batches and reports which are committed: see
//! [`Input`] and [`Effect`]. For example, an OffsetCommit request produces a batch to append, and its response is
//! released once that batch is committed.
//!
//! [`transactions`] contains a similar state machine for transactional ids, and [`share_state`] contains the one for
//! share-partitions. All three write through `journal`.
//!
//! Imports point downwards:
//!
//! - `share_partition/`: the delivery state of a share group's records, at the partition leader
//! - `transactions/`: transactional ids, producers and their transactions
//! - `share_state/`: the durable state of share-partitions
//! 1. `census`, `machine`, `groups`, `consumer/`, `share_groups/`: the coordinator, with its groups of all types
//! 2. `offsets/`: committed offsets
//! 3. `classic/`: groups that use JoinGroup and SyncGroup
//! 4. `core`, `load`: the state that every operation reads and writes; loading the log after an election
//! 5. `state`: the tables that are built from the records
//! 6. `assignor/`: the target assignment of a consumer group
//! 7. `journal`: writes an operation to the log and releases its responses; `pattern/`: regular expressions
//! 8. `any`, `viewer`, `record`, `event`, `request`, `alarms`, `config`, `placement`: shared types
//!
//! This crate deliberately contains no sockets, clocks or log storage. Streams groups are not supported, and their
//! records are skipped.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod alarms;
pub mod assignor;
mod census;
mod classic;
pub mod config;
mod consumer;
mod core;
mod event;
mod groups;
mod journal;
mod load;
mod machine;
mod misplaced;
mod offsets;
mod pattern;
mod placement;
mod record;
mod request;
pub mod share_groups;
pub mod share_partition;
pub mod share_state;
mod state;
pub mod transactions;
mod viewer;

pub use census::Census;
pub use config::Config;
pub use event::{Effect, Effects, Event, GroupChange, GroupResponse, Input, View};
pub use journal::{Oversized, Token};
pub use load::LoadError;
pub use machine::Coordinator;
pub use misplaced::Offsets;
pub use placement::{partition_of, share_key};
pub use record::{MemberKey, OffsetKey, Record, RegexKey};
pub use request::{Caller, Request, Response, TransactionEnd, commit_response};
pub use state::{Committed, State};
pub use viewer::Principal;
