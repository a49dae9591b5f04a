//! Checks, before a search, that its result can be written.

use std::io;
use std::path::{Path, PathBuf};

use local_machine::{folder, lock, shipped};

/// Why the result of a search could not be written.
#[derive(Debug, thiserror::Error)]
pub enum OutputError {
    #[error("{} is a folder or the scenario itself; pass a different output file to -o", file.display())]
    Occupied { file: PathBuf },
    #[error("cannot write to {}: {source}", folder.display())]
    Unwritable { folder: PathBuf, source: io::Error },
    /// Another command is writing the file.
    #[error(transparent)]
    Busy(io::Error),
}

/// Makes the folder for reports and that of `file`. `scenario` is the path or the name of the scenario to shrink.
pub fn prepare(out: &Path, file: &Path, scenario: &Path) -> Result<(), OutputError> {
    let source = shipped::file(scenario).and_then(|source| source.canonicalize().ok());
    let is_source = source.is_some() && source == file.canonicalize().ok();
    if file.is_dir() || is_source {
        return Err(OutputError::Occupied { file: file.to_owned() });
    }
    for place in [out, file.parent().unwrap_or(out)] {
        if let Err(source) = folder::prepare(place, "", None) {
            return Err(OutputError::Unwritable { folder: place.to_owned(), source });
        }
    }
    lock::claim_file(file).map_err(OutputError::Busy)
}
