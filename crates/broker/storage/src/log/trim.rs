//! Removes the oldest segments, because of retention or because the log start offset has passed them.
//!
//! A segment is only removed once it is durable, and once the file name of the first remaining segment is durable.
//! The leader epoch checkpoint must have the new log start offset too, or recovery would take the segment for lost.
//! Segments are removed oldest first, and each log file is durably renamed before the next is touched, so that a power
//! failure leaves no offset gap. In memory the segments are removed at once, and appends continue meanwhile.

use std::io;

use ::log::{Expiry, SegmentFacts, expired};
use protocol::{Offset, Timestamp};
use runtime::{DiskOp, DiskResult};

use super::Log;
use super::state::trim::TrimStep;
use crate::error::LogError;
use crate::event::LogEvent;
use crate::io::OpKind;
use crate::names::{BackupName, COMPANION_KINDS, FileKind, FileName, Suffix};

impl Log {
    /// The log start offset that the retention settings call for, and the reason; `None` if nothing has expired. To
    /// apply it, call [`Log::raise_log_start`] and [`Log::trim`].
    pub fn expired(&mut self, high_watermark: Offset, now: Timestamp) -> Option<(Offset, Expiry)> {
        let mut facts: Vec<_> = (self.segments.iter_mut())
            .map(|segment| {
                let modified_at = *segment.modified_at.get_or_insert(now);
                // Without record timestamps, the modification time counts. An empty segment, which compaction may
                // leave, expires at once.
                let fallback = if segment.size == 0 { Timestamp(i64::MIN) } else { modified_at };
                let newest = segment.time_index.largest().map_or(fallback, |largest| largest.timestamp);
                SegmentFacts { end: segment.end, size: segment.size, newest }
            })
            .collect();

        // The age of a hole is unknown, so it expires with the records that follow it.
        let mut following = now;
        for (fact, segment) in facts.iter_mut().zip(&self.segments).rev() {
            if segment.is_incomplete {
                fact.newest = fact.newest.max(following);
            }
            if segment.size > 0 {
                following = fact.newest;
            }
        }
        expired(&facts, self.config.retention, self.log_start_offset, high_watermark, now)
    }

    /// Removes the segments below the log start offset. If that includes the active segment, a new one is rolled.
    /// [`LogEvent::Trimmed`] lists the files that the owner must delete.
    pub fn trim(&mut self, now: Timestamp) {
        if self.broken.is_some() || self.is_closing || self.truncations.is_requested() {
            return;
        }

        // A backup of truncated bytes expires together with the records around its offset.
        let retained = self.trims.backups.split_off(&BackupName { from: self.log_start_offset, copy: 0 });
        let expired_backups = std::mem::replace(&mut self.trims.backups, retained);
        if !expired_backups.is_empty() {
            let files = expired_backups.into_iter().map(|backup| backup.path(&self.dir)).collect();
            self.events.push_back(LogEvent::Trimmed { files });
        }

        let last = self.segments.last().expect("there is a segment");
        if last.size > 0 && last.end <= self.log_start_offset {
            self.trims.is_requested = true;
            self.roll(self.next_offset, now);
        }
        self.trims.is_requested = self.has_removable_segment();

        // The removal must wait until the file name of the first remaining segment is durable.
        let first_remaining = self.segments.iter().position(|segment| segment.end > self.log_start_offset);
        let first_remaining = &self.segments[first_remaining.unwrap_or(self.segments.len() - 1)];
        if self.trims.is_requested && !first_remaining.is_name_durable {
            self.request_flush(None);
        }
        self.advance_trims();
    }

    /// The lowest segment base offset that may still be on disk after a crash. It can be below [`Log::first_segment`],
    /// because segments are removed from memory first.
    pub fn first_segment_on_disk(&self) -> Offset {
        self.trims.removing_bases.front().copied().unwrap_or(self.first_segment())
    }

    /// Whether the first segment is entirely below the log start offset, and is not the only segment.
    fn has_removable_segment(&self) -> bool {
        self.segments[0].end <= self.log_start_offset && self.segments.len() > 1
    }

    /// Starts removing the segments that can be removed safely, if no other operation is changing the log's files.
    pub(super) fn advance_trims(&mut self) {
        let is_busy = self.flushes.is_running()
            || self.truncations.is_requested()
            || self.trims.is_running()
            || self.replacements.is_running()
            || self.epoch_checkpoint.is_writing() && self.epoch_checkpoint.has_outdated_start();
        if !self.trims.is_requested || is_busy || self.broken.is_some() {
            return;
        }

        let removable_end = self.log_start_offset.min(self.recovery_point);
        let removable = self.segments.iter().take_while(|segment| segment.end <= removable_end).count();
        // After a crash, the name of the first remaining segment tells where the log begins, and its producer snapshot
        // holds the state of the removed batches. Both must be on disk.
        let mut count = removable.min(self.segments.len() - 1);
        while count > 0
            && !(self.segments[count].is_name_durable && self.producer_snapshots.is_written(self.segments[count].base))
        {
            count -= 1;
        }
        if count == 0 {
            return;
        }

        for segment in self.segments.drain(..count).collect::<Vec<_>>() {
            instrument::sometimes!("log_trimmed");
            self.trims.removing_bases.push_back(segment.base);
            self.producer_snapshots.forget(segment.base);
            self.unmark_corrupt(segment.base);
            for ticket in self.reads.remove_for_segment(segment.id) {
                instrument::sometimes!("log_read_outrun_by_retention");
                let asked = segment.base;
                let start = self.log_start_offset;
                let end = self.log_end_offset;
                self.fail_request(ticket, LogError::OutOfRange { asked, start, end });
            }
        }
        self.aborted.trim(self.segments[0].base);

        self.trims.is_requested = self.has_removable_segment();
        self.trims.step = Some(TrimStep::SyncRemaining);
        self.io.submit(DiskOp::SyncDir { path: self.dir.to_string() }, OpKind::Trim);
    }

    fn remove_next_segment(&mut self) {
        let Some(base) = self.trims.removing_bases.front() else {
            let files = std::mem::take(&mut self.trims.deleted_files);
            if !files.is_empty() {
                self.events.push_back(LogEvent::Trimmed { files });
            }
            return;
        };
        let op = self.rename_to_deleted(FileName::new(*base, FileKind::Log));
        self.trims.step = Some(TrimStep::RenameLog);
        self.io.submit(op, OpKind::Trim);
    }

    fn rename_to_deleted(&mut self, file: FileName) -> DiskOp {
        let to = file.with_suffix(Suffix::Deleted).path(&self.dir);
        self.trims.deleted_files.push(to.clone());
        DiskOp::Rename { from: file.path(&self.dir), to }
    }

    pub(super) fn on_trim_op_completed(&mut self, result: DiskResult) {
        let base = *self.trims.removing_bases.front().expect("a segment on its way");
        let step = self.trims.step.expect("a step of it");
        match (step, result) {
            (TrimStep::RenameLog, Err(error)) if error.kind() != io::ErrorKind::NotFound => {
                let path = FileName::new(base, FileKind::Log).path(&self.dir);
                self.mark_broken("rename", path, None, error);
            }
            (TrimStep::SyncRemaining, Ok(_)) => self.remove_next_segment(),
            (TrimStep::SyncRemaining | TrimStep::SyncRename, Err(error)) => {
                self.mark_broken("sync the names in", self.dir.to_string(), None, error)
            }
            (TrimStep::RenameLog, _) => {
                self.trims.step = Some(TrimStep::SyncRename);
                self.io.submit(DiskOp::SyncDir { path: self.dir.to_string() }, OpKind::Trim);
            }
            (TrimStep::SyncRename, Ok(_)) => {
                self.trims.step = Some(TrimStep::RenameCompanions(COMPANION_KINDS.len()));
                for kind in COMPANION_KINDS {
                    let op = self.rename_to_deleted(FileName::new(base, kind));
                    self.io.submit(op, OpKind::Trim);
                }
            }
            // Errors are ignored here, because recovery deletes indexes and snapshots that have no log file.
            (TrimStep::RenameCompanions(ops_left), _) if ops_left > 1 => {
                self.trims.step = Some(TrimStep::RenameCompanions(ops_left - 1))
            }
            (TrimStep::RenameCompanions(_), _) => {
                self.trims.removing_bases.pop_front();
                self.trims.step = None;
                self.remove_next_segment();
            }
        }
    }
}
