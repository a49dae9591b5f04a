//! Finds and repairs corrupt logs. [`replication::Repair`] makes the decisions, and this module carries them out.
//!
//! The broker names a corrupt replica in its heartbeats. The controller then makes another in-sync replica the leader,
//! if it knows one that is not corrupt. The replica stays in the ISR, so no write is refused.
//!
//! | file | has |
//! |---|---|
//! | `driver` | what a shard does for each decision, and for the requests of an attempt |
//! | `task` | one attempt |
//! | `source` | the Fetch requests to another replica |
//! | `scrubber` | the search for corruption in batches that nobody reads |
//! | `state`, `request` | what a partition remembers, and what an attempt asks its shard |

mod driver;
pub mod request;
mod scrubber;
mod source;
pub mod state;
mod task;
