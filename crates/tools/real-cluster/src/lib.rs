//! Runs scenarios on real brokers. The brokers are either local `processes`, of this program or of the one that a
//! broker file describes, or an externally managed cluster (`foreign`).
//!
//! 1. `probe` asks the cluster what it allows, and `order` decides what the run will do. An impossible run is rejected
//!    here, before anything starts.
//! 2. `play` executes that decision, through the stages in `run`. Start reading there.
//! 3. Each external change, such as a new topic, is written to the `manifest` before it is made.
//! 4. `clean` undoes the changes in the manifest, at the end of the run or after a crash.
//!
//! `describe` runs no scenario: it observes a cluster and writes a scenario that models it.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod adapt;
mod chaos;
pub mod clean;
pub mod describe;
mod foreign;
mod hooks;
pub mod local;
mod login;
pub mod manifest;
pub mod measure;
pub mod options;
pub mod order;
pub mod play;
mod probe;
mod process;
mod processes;
pub mod run;
mod warm;
