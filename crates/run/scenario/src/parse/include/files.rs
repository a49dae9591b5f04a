//! The caller's access to the files that a scenario names.

use super::deployment::model::Deployment;
use crate::parse::property::Setting;
use crate::syntax::diagnostic::{Problems, Source, code};

/// A path that begins with this is relative to the current folder, and never to the scenario.
pub const CURRENT_FOLDER: &str = "$PWD/";

#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error("there is no such file beside the scenario or in the current folder")]
    NotFound,
    #[error("{0}")]
    Unreadable(String),
}

/// Reads the files that a scenario names.
pub trait Files {
    /// The path and the bytes of a file.
    fn read(&self, name: &str) -> Result<(String, Vec<u8>), FileError>;

    /// The absolute path of a file or folder that is not read. `None` if there is none.
    fn locate(&self, _name: &str) -> Option<String> {
        None
    }

    /// The properties in a node's configuration file, as a real node reads them. A value with a placeholder that cannot
    /// be resolved stays as it is written, and has a problem `code::UNRESOLVED` at its place.
    fn settings(&self, source: &Source, problems: &mut Problems) -> Vec<Setting>;

    /// The cluster that a YAML file deploys, as the crate `deployment` reads it. `None` after an error.
    fn deployment(&self, _source: &Source, problems: &mut Problems) -> Option<Deployment> {
        problems.whole(code::UNREADABLE, "this scenario was loaded without a reader of deployments");
        None
    }
}
