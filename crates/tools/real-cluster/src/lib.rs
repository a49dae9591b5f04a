//! Runs on real brokers: `processes` of this program or of a `broker_file`, or a cluster that others run (`foreign`).
//!
//! An `order` decides what will be done, after a `probe` of what the cluster allows. `play` does it under a `manifest`,
//! and `clean` undoes what that lists. The stages of the run itself are those of `run`.
//! `describe` runs nothing: it watches a cluster, and writes its scenario.

#![doc(hidden)]

mod adapt;
mod broker_file;
mod chaos;
pub mod clean;
mod command_file;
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
pub mod released;
pub mod run;
mod warm;
