//! Runs the programs that prepare the operating system for a test.

use std::io;
use std::process::Command;

/// Why a command did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error("{name}: {error}")]
    NotStarted { name: String, error: io::Error },
    #[error("{name}: {stderr}")]
    Failed { name: String, stderr: String },
}

/// Runs a command, which is called `name` in errors.
pub fn execute(name: &str, command: &mut Command) -> Result<(), CommandError> {
    let output = command.output().map_err(|error| CommandError::NotStarted { name: name.to_owned(), error })?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(CommandError::Failed { name: name.to_owned(), stderr })
}
