//! [`Trims`]: the progress of removing the segments below the log start offset.

use std::collections::VecDeque;

use collections::SortedSet;
use protocol::Offset;

use crate::names::BackupName;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TrimStep {
    /// The directory is being fsynced, so that the first remaining segment and its producer snapshot are durable.
    SyncRemaining,
    /// The segment's log file is being renamed to `.deleted`.
    RenameLog,
    /// The directory is being fsynced after that rename.
    SyncRename,
    /// The segment's indexes and producer snapshot are being renamed to `.deleted`, with this many renames left.
    RenameCompanions(usize),
}

/// The state of removing old segments from the start of the log, which is called trimming.
#[derive(Debug, Default)]
pub(crate) struct Trims {
    /// Whether there are segments below the log start offset that must be removed.
    pub is_requested: bool,
    /// The base offsets of the segments that are being removed, oldest first.
    pub removing_bases: VecDeque<Offset>,
    /// The current step in the removal of the oldest of `removing_bases`.
    pub step: Option<TrimStep>,
    /// The `.deleted` paths so far, which the log's owner must delete afterwards.
    pub deleted_files: Vec<String>,
    /// The backups of truncated bytes. They are deleted once the log start offset has passed them.
    pub backups: SortedSet<BackupName>,
}

impl Trims {
    pub(crate) fn new(backups: SortedSet<BackupName>) -> Self {
        Self { backups, ..Self::default() }
    }

    /// While this is true, a flush creates the file of an empty active segment, which may be the only one to remain.
    pub(crate) const fn is_requested(&self) -> bool {
        self.is_requested
    }

    pub(crate) const fn is_running(&self) -> bool {
        self.step.is_some()
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }
}
