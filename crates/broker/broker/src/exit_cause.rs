//! The causes for which a node may have to exit.
//!
//! An exit is reported as a message, because the callbacks and `Observation::Fatal` carry only a string. So
//! each cause has a tag, which is defined here and nowhere else. A node puts the tag into its message, as in
//! `format!("{Metadata} log is broken")`, and the simulator asks [`ExitCause::is_in`]. The other words are free.

use std::fmt;

/// The manual's list is generated from these comments.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExitCause {
    /// The disk is full. Expected after `disk_full`, but only during startup or in Kafka compatibility mode.
    DiskFull,
    /// A disk operation failed. Expected after a fault injected an I/O error into this process.
    IoError,
    /// A log directory is unusable. Expected after a fault damaged a file that belongs to no partition.
    LogDirectory,
    /// The metadata log or a snapshot is unusable. Expected after a fault damaged the node's metadata files.
    Metadata,
    /// Committed metadata records are missing or corrupt. Expected after a fault damaged the node's metadata files.
    CommittedMetadata,
    /// The node forgot an epoch in which it led the quorum. Expected after a fault damaged the node's metadata files.
    ForgottenEpoch,
    /// The broker could not register in time. Expected if faults left it too little time or no active controller, or if
    /// a duplicate broker has its id.
    RegistrationTimedOut,
    /// Another process registered with the broker's id. Expected with a duplicate broker, or if a fault delayed a
    /// registration of the broker's previous process.
    Superseded,
}

impl ExitCause {
    pub const fn tag(self) -> &'static str {
        match self {
            // These two are the operating system's words for ENOSPC and EIO.
            Self::DiskFull => "no space left",
            Self::IoError => "(os error 5)",
            Self::LogDirectory => "the log directory",
            Self::Metadata => "the metadata",
            Self::CommittedMetadata => "committed metadata",
            Self::ForgottenEpoch => raft::FORGOTTEN_EPOCH,
            Self::RegistrationTimedOut => "failed to register within",
            Self::Superseded => "another process has registered",
        }
    }

    /// Whether an exit message has this cause. A message that wraps another error can have several causes.
    pub fn is_in(self, message: &str) -> bool {
        match self {
            Self::DiskFull => message.to_lowercase().contains(self.tag()),
            _ => message.contains(self.tag()),
        }
    }
}

impl fmt::Display for ExitCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.tag())
    }
}

#[test]
fn the_storage_layer_reports_a_full_disk_as_the_operating_system_does() {
    assert!(ExitCause::DiskFull.is_in(&storage::NoRoomToSpare::error().to_string()));
}
