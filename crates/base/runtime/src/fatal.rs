//! The error with which a process exits: a message for people, and the causes by which the simulator decides whether a
//! fault explains the exit.

use std::hash::{Hash, Hasher};
use std::{fmt, io};

use protocol::TopicPartition;

/// The operating system's number for "Input/output error".
const EIO: i32 = 5;

/// A cause for which a node may have to exit. The manual's list is generated from these comments.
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
    /// The cause of an exit after a disk has returned `error`. `None` for other errors, such as a missing file.
    pub fn of_io_error(error: &io::Error) -> Option<Self> {
        if error.kind() == io::ErrorKind::StorageFull {
            Some(Self::DiskFull)
        } else if error.raw_os_error() == Some(EIO) {
            Some(Self::IoError)
        } else {
            None
        }
    }
}

/// Why a process cannot continue.
///
/// It can have several causes, such as a metadata log that is unusable because the disk is full. It has none if no
/// fault is expected to lead to it.
#[derive(Clone, PartialEq, Eq)]
pub struct FatalError {
    message: String,
    causes: Vec<ExitCause>,
    logs: Vec<TopicPartition>,
}

impl FatalError {
    /// Creates an error without causes.
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), causes: Vec::new(), logs: Vec::new() }
    }

    /// Adds a cause. `None` adds nothing.
    #[must_use]
    pub fn caused_by(mut self, cause: impl Into<Option<ExitCause>>) -> Self {
        self.causes.extend(cause.into());
        self
    }

    /// Adds logs that are unusable or missing.
    #[must_use]
    pub fn about_logs(mut self, logs: impl IntoIterator<Item = TopicPartition>) -> Self {
        self.logs.extend(logs);
        self
    }

    /// Puts `prefix` before the message, and keeps the causes.
    #[must_use]
    pub fn with_prefix(mut self, prefix: &str) -> Self {
        self.message.insert_str(0, prefix);
        self
    }

    /// The text for logs and reports.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Whether `cause` is one of the causes.
    pub fn has_cause(&self, cause: ExitCause) -> bool {
        self.causes.contains(&cause)
    }

    /// Whether the process exits because of the log of this partition.
    pub fn is_about_log(&self, log: &TopicPartition) -> bool {
        self.logs.contains(log)
    }
}

impl fmt::Display for FatalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// Traces show only the message, which also describes the causes.
impl fmt::Debug for FatalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.message, f)
    }
}

/// Only the message is part of the trace hash, so that reclassifying an exit does not change the hash of a run.
impl Hash for FatalError {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.message.hash(state);
    }
}

#[cfg(test)]
mod tests {
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

    use super::*;

    #[test]
    fn causes_do_not_change_the_hash() {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        let error = FatalError::new("failed").caused_by(ExitCause::Metadata).about_logs([TopicPartition::new("a", 1)]);
        assert_eq!(hasher.hash_one(error), hasher.hash_one("failed"));
    }

    #[test]
    fn only_a_full_or_failing_disk_is_an_exit_cause() {
        assert_eq!(ExitCause::of_io_error(&io::ErrorKind::StorageFull.into()), Some(ExitCause::DiskFull));
        assert_eq!(ExitCause::of_io_error(&io::Error::from_raw_os_error(EIO)), Some(ExitCause::IoError));
        assert_eq!(ExitCause::of_io_error(&io::ErrorKind::NotFound.into()), None);
    }
}
