//! The compaction of logs: a cleaner takes one log after the other, the dirtiest first.
//!
//! | file | has |
//! |---|---|
//! | `cleaner` | the task that reads and writes: it may wait for the disk, and its speed is limited |
//! | `serve` | what the shards do for it: they own the logs, and put cleaned segments in their places |
//! | `request` | the requests of the cleaner |
//! | `settings` | the cleaner's properties |
//! | `state` | what a partition remembers of its cleanings |
//!
//! A broker without a compacted log has no cleaner. Leaders and followers clean their own logs, each at its own time.

pub mod cleaner;
pub mod request;
mod serve;
mod settings;
pub mod state;
