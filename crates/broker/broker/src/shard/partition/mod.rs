//! One partition of a shard. [`state::HostedPartition`] has the fields, and each other file adds methods for one
//! purpose.
//!
//! | file | has |
//! |---|---|
//! | `step` | an event through the machine, and its effects in order |
//! | `log_events` | what the log reports, on the way to the machine |
//! | `observe` | what observers learn of a step |
//! | `log_report` | what the controller learns of the log, for elections |
//! | `produce`, `fetch`, `offsets`, `deletions`, `markers` | the requests, named as in `shard::requests` |
//! | `verification` | transactional batches that wait for their coordinator |
//! | `watches`, `sessions` | the responses to requests that waited |
//! | `replication` | records copied from the leader |
//! | `retention`, `log_start` | the start of the log |
//! | `scan`, `waiting` | what waits for the disk or for a condition |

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
