//! One partition replica in a shard. [`state::HostedPartition`] holds the fields, and each other file adds the methods
//! for one purpose. "The state machine" is the partition's [`::replication::Partition`], which makes all replication
//! decisions and does no I/O.
//!
//! | file | purpose |
//! |---|---|
//! | `step` | passes an event to the state machine and executes its effects |
//! | `log_events` | handles completed and failed log operations |
//! | `observe`, `guards` | report state changes to the simulator's checks |
//! | `log_report` | reports the log's end and epochs to the controller, for leader elections |
//! | `produce`, `fetch`, `offsets`, `deletions`, `markers` | serve the requests that `shard::requests` defines |
//! | `verification` | verifies transactional writes with the transaction coordinator |
//! | `watches`, `sessions` | complete delayed requests and wake fetch sessions |
//! | `replication` | appends the records that a follower has fetched |
//! | `retention`, `log_start` | advance and checkpoint the log start offset |
//! | `scan` | searches batches for a timestamp |
//! | `waiting` | the types for delayed requests and pending log operations |

mod deletions;
mod fetch;
mod guards;
mod log_events;
mod log_report;
mod log_start;
mod markers;
mod observe;
mod offsets;
mod produce;
mod replication;
mod retention;
pub mod scan;
mod sessions;
pub mod state;
mod step;
mod verification;
pub mod waiting;
mod watches;
