//! [`Truncations`]: the requested truncations of a log, and the progress of the running one.

use std::collections::VecDeque;

use ::log::TimeEntry;
use protocol::Offset;
use runtime::OpenFile;

use super::producers::ProducerRebuild;
use crate::error::LogError;
use crate::event::Ticket;
use crate::names::BackupName;
use crate::verify::Verifier;

/// The state in which a truncation must leave the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TruncationGoal {
    /// The log ends at this offset, or keeps its end if that is lower.
    Truncate(Offset),
    /// The log is empty and begins at this offset.
    Reset(Offset),
    /// The log ends with the last completed append. Requested when appends have failed on a full disk.
    DiscardFailedAppends,
}

/// The step of the running truncation whose disk operations are in flight.
#[derive(Debug)]
pub(crate) enum TruncationStep {
    /// The producer snapshots above the truncation offset are being deleted, with this many deletions left. They go
    /// first, so that no old snapshot can describe offsets that are appended later. A reset deletes all snapshots, so
    /// that none is wrong if a crash brings the old batches back.
    RemoveSnapshots(usize),
    /// The directory is being fsynced after the producer snapshots were deleted.
    SyncSnapshotRemoval,
    /// The last segment's log file is being renamed to `.deleted`.
    RenameSegment,
    /// The directory is being fsynced after that rename.
    SyncRename,
    /// The files of the renamed segment are being deleted, with this many deletions left.
    RemoveSegmentFiles(usize),
    /// The last segment is being read to find the file position of the truncation offset.
    FindPosition(Box<PositionSearch>),
    /// The bytes that the last segment is about to lose are being copied to a backup.
    BackUpTail(Box<TailBackup>),
    /// The directory is being fsynced after that backup was written.
    SyncBackupName { position: u64, end: Offset, newest: Option<TimeEntry> },
    /// The last segment's file is being shortened to `position` and fsynced. The log then ends at the offset `end`.
    /// `newest` is the largest remaining timestamp, if it had to be searched.
    ShortenSegment { ops_left: u32, position: u64, end: Offset, newest: Option<TimeEntry> },
    /// The first segment of an emptied log is being created.
    CreateSegment,
    /// The directory is being fsynced after that segment was created.
    SyncCreation,
    /// An empty leader epoch checkpoint with this version is being written. A reset does this before it removes the
    /// last segment, so that an empty log never has old epochs.
    ClearEpochs(u64),
    /// The truncated leader epoch checkpoint with this version is being written.
    WriteEpochs(u64),
    /// The producer state is being rebuilt from a snapshot and the remaining batches.
    RebuildProducers(ProducerRebuild),
}

/// The search for the file position at which the last segment must be truncated.
#[derive(Debug)]
pub(crate) struct PositionSearch {
    /// The truncation offset.
    pub to: Offset,
    pub verifier: Verifier,
    /// The last offset that the offset index predicts for the first batch read. `None` once that batch was checked.
    pub unconfirmed_index_entry: Option<Offset>,
    /// The largest timestamp that has been found below `to` so far.
    pub newest: Option<TimeEntry>,
}

/// The copy of the bytes from `position` on, after which the segment is shortened to the offset `end`.
#[derive(Debug)]
pub(crate) struct TailBackup {
    pub name: BackupName,
    /// `None` until the backup is created, and again after it was fsynced.
    pub file: Option<OpenFile>,
    /// How many bytes have been read. They are written before the next read.
    pub copied: u64,
    pub position: u64,
    pub end: Offset,
    pub newest: Option<TimeEntry>,
}

/// The running truncation.
#[derive(Debug)]
pub(crate) struct Truncation {
    pub goal: TruncationGoal,
    pub ticket: Option<Ticket>,
    /// The log end offset before the truncation.
    pub from: Offset,
    pub step: TruncationStep,
}

impl Truncation {
    /// The state of the producer rebuild, if that is the current step.
    pub(crate) const fn producer_rebuild(&mut self) -> Option<&mut ProducerRebuild> {
        match &mut self.step {
            TruncationStep::RebuildProducers(rebuild) => Some(rebuild),
            _ => None,
        }
    }

    pub(crate) fn set_producer_rebuild(&mut self, rebuild: ProducerRebuild) {
        self.step = TruncationStep::RebuildProducers(rebuild);
    }
}

#[derive(Debug, Default)]
pub(crate) struct Truncations {
    pub queued: VecDeque<(TruncationGoal, Option<Ticket>)>,
    pub current: Option<Truncation>,
    /// The requests whose removed bytes stay next to the log as backups.
    pub with_backup: Vec<Ticket>,
    /// The number of truncations that have completed since the log was opened.
    pub completed_count: u64,
    /// Whether a reset is stalled because the disk had no space to create the new first segment.
    pub waits_for_room: bool,
}

impl Truncations {
    /// Whether a truncation is queued or running. The log then rejects appends.
    pub(crate) fn is_requested(&self) -> bool {
        self.current.is_some() || !self.queued.is_empty()
    }

    /// Whether a truncation is changing files.
    pub(crate) const fn is_running(&self) -> bool {
        self.current.is_some()
    }

    /// The offset below which no requested truncation removes data. Fails while the log is being emptied.
    pub(crate) fn readable_end(&self) -> Result<Offset, LogError> {
        let goals = self
            .current
            .iter()
            .map(|truncation| truncation.goal)
            .chain(self.queued.iter().map(|requested| requested.0));
        let mut end = Offset(i64::MAX);
        for goal in goals {
            match goal {
                TruncationGoal::Truncate(to) => end = end.min(to),
                TruncationGoal::Reset(_) => return Err(LogError::Busy("cut")),
                TruncationGoal::DiscardFailedAppends => {}
            }
        }
        Ok(end)
    }

    /// Cancels all truncations, and returns their tickets.
    pub(crate) fn clear(&mut self) -> Vec<Ticket> {
        let requested = self.queued.drain(..).filter_map(|requested| requested.1);
        self.current.take().and_then(|truncation| truncation.ticket).into_iter().chain(requested).collect()
    }
}
