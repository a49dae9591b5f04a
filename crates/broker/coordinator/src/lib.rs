//! Groups of consumers and their committed offsets, and transactions.
//!
//! [`Coordinator`] is a replicated machine. There is one for each partition of `__consumer_offsets`, at the broker that
//! leads it. It turns requests into records of that partition, and all that must outlast the broker is the fold of
//! these records ([`State`]). What is not in the log (sessions, requests that wait) is made anew after an election, and
//! every member gets a new session then.
//!
//! Its host loads the log, passes requests, appends the batches and tells what is committed: see [`Input`] and
//! [`Effect`].
//!
//! [`transactions`] has a machine of the same kind for transactional ids, and [`share_state`] one for
//! share-partitions. All write through one `journal`.
//!
//! Imports run downwards:
//!
//! - `share_partition/`: the records of a share group at the leader of their partition
//! - `transactions/`: transactional ids, producers and their transactions
//! - `share_state/`: the durable state of share-partitions
//! 1. `census`, `machine`, `groups`, `consumer/`, `share_groups/`: the coordinator, with its groups of all types
//! 2. `offsets/`: committed offsets
//! 3. `classic/`: groups whose members join and sync
//! 4. `core`, `load`: what each operation reads and writes; the log after an election
//! 5. `state`: the tables that the records fill
//! 6. `assignor/`: what each member of a consumer group should own
//! 7. `journal`: the way of an operation into the log, and of its responses out of it; `pattern/`: regular expressions
//! 8. `any`, `viewer`, `record`, `event`, `request`, `alarms`, `config`, `placement`: the types
//!
//! Deliberately absent: sockets, clocks and the log itself; streams groups, whose records are skipped.

#![doc(hidden)]

mod alarms;
mod any;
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
mod released;
mod request;
pub mod share_groups;
pub mod share_partition;
pub mod share_state;
mod state;
pub mod transactions;
mod viewer;

pub use any::{AnyEffect, AnyInput, AnyResponse};
pub use census::Census;
pub use config::Config;
pub use event::{Effect, Effects, Event, GroupChange, GroupState, Input, Token, View};
pub use journal::Oversized;
pub use load::LoadError;
pub use machine::Coordinator;
pub use misplaced::Offsets;
pub use placement::{partition_of, share_key};
pub use record::{MemberKey, OffsetKey, Record, RegexKey};
pub use request::{Caller, Request, Response, TransactionEnd, commit_response};
pub use state::{Committed, State};
pub use viewer::Principal;
