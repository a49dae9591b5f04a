//! Runs on real brokers: processes of this program (`processes`), or a cluster that others run (`foreign`).
//!
//! An `order` decides what will be done, `play` does it under a `manifest`, and `clean` undoes what that lists.

mod adapt;
mod clean;
mod foreign;
mod hooks;
mod login;
mod manifest;
mod measure;
mod order;
mod play;
mod processes;
mod run;
mod shards;
mod shown;
mod warm;

pub use clean::clean;
pub use measure::{brokers, measure, measure_and_judge};
pub use run::{is_real, run};
pub use shards::{files as shard_files, merge};
