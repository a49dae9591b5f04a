//! The repair of corrupt logs. There is one rule, whichever operation has found the corruption:
//!
//! 1. The broker names the replica in its heartbeats. The controller then makes another in-sync replica the leader, if
//!    it knows one that is not corrupt. The replica stays in the ISR and goes on replicating, so no write is refused.
//! 2. While the replica is in the ISR, a task repairs one segment at a time from another member. A failed attempt
//!    changes nothing, and is repeated.
//! 3. If the log has derived its state from corrupt bytes, it is opened again once the replica is a follower.
//!
//! | file | has |
//! |---|---|
//! | `tend` | what a shard does next for a corrupt log |
//! | `task` | one attempt |
//! | `source` | the Fetch requests to another replica |
//! | `state`, `request` | what a partition remembers, and what the task asks its shard |

pub mod request;
mod source;
pub mod state;
mod task;
mod tend;
