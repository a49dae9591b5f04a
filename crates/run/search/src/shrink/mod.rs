//! Finds the smallest plan that fails like a given run.
//!
//! `faults`, `time` and `cluster` make smaller plans of a [`case`], and [`search`] tries them with a [`runner`].

pub mod case;
mod cluster;
mod faults;
pub mod runner;
pub mod search;
mod time;

use explain::diagnosis::Diagnosis;
use serde::Serialize;

/// A shrunk scenario that was written and verified.
#[derive(Clone, Debug, Serialize)]
pub struct Shrunk {
    /// The text of its file.
    pub scenario: String,
    /// Its faults, brokers and time in a few words.
    pub size: String,
    /// The command that runs it.
    pub command: String,
    /// The folder of its run, in the folder for reports.
    pub folder: String,
    pub diagnosis: Option<Diagnosis>,
}
