//! Transactions: which producer has a transactional id, and how its transactions end (KIP-98, KIP-360, KIP-890).
//!
//! [`Coordinator`] is a replicated machine like that of groups. There is one for each partition of
//! `__transaction_state`, at the broker that leads it. A transaction goes on through records of that partition:
//!
//! ```text
//! Empty ──► Ongoing ──► PrepareCommit ──► markers to all partitions ──► CompleteCommit ──► Ongoing ...
//!              └──────► PrepareAbort  ──► markers to all partitions ──► CompleteAbort
//! ```
//!
//! The record of a Prepare state decides. Markers leave only when it is committed, and again after each election, so
//! every partition gets one in the end. A transactional id whose last record is not committed yet, or whose markers are
//! under way, lets requests wait a little, and then responds with CONCURRENT_TRANSACTIONS, which clients retry. So no
//! response shows what may still be lost.
//!
//! Imports run downwards:
//!
//! 1. `machine`: passes events on
//! 2. `init`, `add`, `end`, `admin`: the requests; `upkeep`: timeouts and expiry
//! 3. `markers`: markers on their way to the leaders of partitions; `held`: requests that wait for them; `listing`:
//!    filters
//! 4. `core`: what each of them reads and writes; `load`: the log after an election
//! 5. `table`: the replicated state
//! 6. `record`, `event`, `request`, `config`: the types
//!
//! Deliberately absent: two-phase commit with an outer coordinator (KIP-939), which Kafka 4.3 announces but does not
//! serve.

mod add;
mod admin;
pub mod config;
mod core;
mod end;
mod event;
mod held;
mod init;
mod listing;
mod load;
mod machine;
mod markers;
pub mod record;
mod request;
mod table;
mod upkeep;

pub use config::Config;
pub use event::{Effect, Effects, Event, Flight, View};
pub use listing::Listing;
pub use load::LoadError;
pub use machine::Coordinator;
pub use record::{Phase, Transaction};
pub use request::{Request, Response};
