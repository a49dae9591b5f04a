//! Turns the errors of the storage layer into fatal errors, which keep their [`ExitCause`].

use std::fmt::Display;

use protocol::TopicPartition;
use runtime::{ExitCause, FatalError};
use storage::{AppendError, DiskError, LogError, OpenError};

/// An error that may come from a full or failing disk.
pub trait DiskFailure: Display {
    /// [`ExitCause::DiskFull`] or [`ExitCause::IoError`], if the error is one of these.
    fn disk_cause(&self) -> Option<ExitCause>;

    /// Converts the error to a fatal error with the message `{context}: {self}`.
    fn to_fatal(&self, context: &str) -> FatalError {
        FatalError::new(format!("{context}: {self}")).caused_by(self.disk_cause())
    }

    /// Converts the error to a fatal error about a log, with the message `{subject} of {log}: {self}`.
    fn to_fatal_of(&self, subject: &str, log: &TopicPartition) -> FatalError {
        self.to_fatal(&format!("{subject} of {log}")).about_logs([log.clone()])
    }
}

impl DiskFailure for DiskError {
    fn disk_cause(&self) -> Option<ExitCause> {
        ExitCause::of_io_error(&self.source)
    }
}

impl DiskFailure for LogError {
    fn disk_cause(&self) -> Option<ExitCause> {
        if let Self::Disk(error) = self { error.disk_cause() } else { None }
    }
}

impl DiskFailure for AppendError {
    fn disk_cause(&self) -> Option<ExitCause> {
        if let Self::Log(error) = self { error.disk_cause() } else { None }
    }
}

impl DiskFailure for OpenError {
    fn disk_cause(&self) -> Option<ExitCause> {
        if let Self::Disk(error) = self { error.disk_cause() } else { None }
    }
}

#[test]
fn the_storage_layer_reports_a_full_disk_as_the_operating_system_does() {
    assert_eq!(ExitCause::of_io_error(&storage::NoRoomToSpare::error()), Some(ExitCause::DiskFull));
}
