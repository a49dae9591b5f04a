//! The errors of a node's startup and shutdown.

use runtime::{Address, ExitCause, FatalError};

use super::identity::IdentityError;
use crate::exit_cause::DiskFailure;
use crate::quorum;

/// Why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The log directory cannot be read.
    #[error("the log directory cannot be opened: {0}")]
    LogDir(#[from] storage::OpenError),
    /// The log directory belongs to another node or cluster.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The metadata log cannot be read.
    #[error("the metadata log cannot be opened: {0}")]
    Quorum(#[from] quorum::OpenError),
    /// A listener cannot be opened.
    #[error("cannot listen at {address}: {error}")]
    Listen { address: Address, error: std::io::Error },
    /// One of the node's roles has no listener.
    #[error("`process.roles` has `{role}`, but no listener of `listeners` serves it")]
    NoListener { role: &'static str },
}

impl StartError {
    /// The error with which the process exits.
    pub fn to_fatal_error(&self) -> FatalError {
        let fatal = FatalError::new(self.to_string());
        match self {
            Self::LogDir(error) => {
                fatal.caused_by(ExitCause::LogDirectory).caused_by(error.disk_cause()).about_logs(error.log())
            }
            Self::Identity(IdentityError::Disk(error)) => fatal.caused_by(error.disk_cause()),
            Self::Identity(IdentityError::OtherNode { .. } | IdentityError::OtherCluster { .. }) => {
                fatal.caused_by(ExitCause::LogDirectory)
            }
            Self::Quorum(error) => fatal.caused_by(ExitCause::Metadata).caused_by(error.disk_cause()),
            Self::Listen { .. } | Self::NoListener { .. } => fatal,
        }
    }
}

/// Why a shutdown was not clean. The next startup recovers the logs.
#[derive(Debug, thiserror::Error)]
pub enum StopError {
    /// A log could not be closed, a checkpoint could not be written, or another part of the node has failed.
    #[error("{0}")]
    Failed(String),
    /// The clean shutdown file could not be written.
    #[error(transparent)]
    Unmarked(#[from] storage::DiskError),
}
