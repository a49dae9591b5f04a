//! Finds and repairs corrupt logs. [`replication::Repair`] makes the decisions, and this module executes them.
//!
//! The broker reports a corrupt replica in its heartbeats. If the controller knows an in-sync replica that is not
//! corrupt, it makes that one the leader. The corrupt replica stays in the ISR, so no write is rejected.
//!
//! | file | purpose |
//! |---|---|
//! | `driver` | executes the decisions in the shard, and serves the requests of a repair attempt |
//! | `task` | the task of one repair attempt |
//! | `source` | the Fetch requests to another replica |
//! | `scrubber` | the search for corruption in batches that nobody reads |
//! | `state`, `request` | the state of a repair, and the requests of an attempt to its shard |

mod driver;
pub mod request;
mod scrubber;
mod source;
pub mod state;
mod task;
