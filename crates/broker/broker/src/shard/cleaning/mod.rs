//! Log compaction. As in Kafka, each cleaner thread cleans one log at a time, the dirtiest first.
//!
//! | file | purpose |
//! |---|---|
//! | `cleaner` | the throttled tasks that read and rewrite segments; unlike a shard, they may wait for the disk |
//! | `serve` | the shard's side: it owns the logs, plans each cleaning, and swaps in the cleaned segments |
//! | `request` | the cleaner's requests to a shard |
//! | `settings` | the cleaner's properties |
//! | `state` | the compaction state of one partition |
//!
//! The cleaner starts only when the broker has a compacted log. Leaders and followers clean their logs independently.

pub mod cleaner;
pub mod request;
mod serve;
mod settings;
pub mod state;
