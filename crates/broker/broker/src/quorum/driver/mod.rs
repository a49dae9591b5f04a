//! The quorum task, which performs the IO of the Raft state machine `raft::Quorum`.
//!
//! | file | contents |
//! |---|---|
//! | `task` | the main loop, which turns messages into events for the state machine |
//! | `effects` | execution of the effects that the state machine returns |
//! | `log_events` | completed appends, flushes and reads of the metadata log |
//! | `changes` | reporting a new role, epoch or leader to the rest of the node |
//! | `voters` | changes to the voter set |
//! | `abstention` | keeping a voter that has lost its log out of elections |
//! | `disk_trouble` | retries and resignation while the disk is full or stalled |
//! | `snapshots` | snapshot files, and advancing the log start offset |
//! | `state` | the fields of the driver, which all of these files use |

mod abstention;
mod changes;
mod disk_trouble;
mod effects;
mod log_events;
mod snapshots;
mod state;
mod task;
mod voters;

pub use disk_trouble::RoomIsComing;
pub use state::{Driver, SnapshotStore, Start};
