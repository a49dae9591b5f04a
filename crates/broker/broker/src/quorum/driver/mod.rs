//! The task of a node's quorum.
//!
//! | file | has |
//! |---|---|
//! | `task` | the loop: one message at a time into the machine |
//! | `effects` | what the machine orders |
//! | `log_events` | what the metadata log reports |
//! | `changes` | what observers, the host and the holders of handles hear |
//! | `voters` | changes of the voters |
//! | `abstention` | a voter with an empty log stays out of elections |
//! | `room` | what happens while the disk is full or does not respond |
//! | `snapshots` | snapshots as files, and the start of the log |
//! | `state` | the fields that all of them work with |

mod abstention;
mod changes;
mod effects;
mod log_events;
mod room;
mod snapshots;
mod state;
mod task;
mod voters;

pub use room::RoomIsComing;
pub use state::{Driver, SnapshotStore, Start};
