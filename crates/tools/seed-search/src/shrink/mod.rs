//! Shrinking with a process for each run.
//!
//! The crate `shrink` searches. Here `runner` makes its runs, `output` checks the place for the result, and `verify`
//! runs the written file.

pub mod output;
pub mod runner;
pub mod verify;

use explain::diagnosis::Diagnosis;
use report::Fingerprint;
use serde::Serialize;
pub use shrink::{Budget, Case, Found, Runner, Strength, TRIES, file_text, search};

/// A shrunk scenario that was written and verified.
#[derive(Clone, Debug, Serialize)]
pub struct Shrunk {
    /// The text of its file.
    pub scenario: String,
    /// That file, in the folder for reports.
    pub file: String,
    /// The seed with which it fails.
    pub seed: u64,
    pub fingerprint: Option<Fingerprint>,
    /// Its faults, brokers and time in a few words.
    pub size: String,
    /// The command that runs it.
    pub command: String,
    /// The folder of its run, in the folder for reports.
    pub folder: String,
    pub diagnosis: Option<Diagnosis>,
}
