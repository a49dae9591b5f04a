//! Marks segments as corrupt, whichever operation finds the corruption, and plans their repair.

use std::io;
use std::ops::Range;

use ::log::BadBatch;
use protocol::{Offset, Timestamp};
use runtime::{DiskOp, DiskOutput, DiskResult, OpenMode};

use super::Log;
use crate::config::{OpenHow, Opening};
use crate::corruption::{MarkerFile, Redundancy};
use crate::error::DiskError;
use crate::io::OpKind;
use crate::names::{FileKind, FileName, Suffix};
use crate::repair::{Copied, RepairHow, RepairPlan};
use crate::rewrite::SourceSegment;
use crate::segment_id::SegmentId;

impl Log {
    /// The number of segments that must be [repaired](Log::plan_repair).
    pub fn corrupt_segments(&self) -> usize {
        self.corruption.segments.len()
    }

    /// The offset from which recovery could not tell a compaction gap from a raised base offset.
    pub const fn unconfirmed_from(&self) -> Option<Offset> {
        self.corruption.unconfirmed_from
    }

    /// The base offset of the first segment that must be repaired.
    pub fn first_corrupt_segment(&self) -> Option<Offset> {
        self.corruption.segments.first().copied()
    }

    /// For each corrupt segment, its path and that of the file by which an operator gives up its unreadable records.
    pub fn ways_out(&self) -> impl Iterator<Item = (String, String)> {
        let segment_path = |base| FileName::new(base, FileKind::Log).path(&self.dir);
        self.corruption
            .segments
            .iter()
            .map(move |base| (segment_path(*base), MarkerFile::GiveUp(*base).path(&self.dir)))
    }

    /// Whether the producer state, the aborted transactions or the leader epochs were built from a corrupt segment.
    /// After the repair, the owner must close the log and [open it again](Log::reopening).
    pub const fn must_reopen(&self) -> bool {
        self.corruption.rebuild_from.is_some() || self.corruption.has_wrong_epochs
    }

    /// The offsets for which [`Log::aborted`] may be wrong until the log is repaired and reopened.
    pub fn undecided_offsets(&self) -> Option<Range<Offset>> {
        self.corruption.undecided_offsets.clone()
    }

    pub const fn redundancy(&self) -> Redundancy {
        self.corruption.redundancy
    }

    pub const fn set_redundancy(&mut self, redundancy: Redundancy) {
        self.corruption.redundancy = redundancy;
    }

    /// While a repair is overdue, reads correct wrong epochs: see [`ReadRules`](crate::corruption::ReadRules).
    pub const fn set_repair_overdue(&mut self, is_overdue: bool) {
        self.corruption.is_repair_overdue = is_overdue;
    }

    /// Reports a read error of a task outside the log, such as compaction. Corruption marks the segment for a repair.
    pub fn note_read_error(&mut self, error: &DiskError) {
        let Some(segment) = self.segments.iter().find(|segment| segment.path(&self.dir) == *error.path) else { return };
        self.check_read_error(segment.id, error);
    }

    /// Marks the segment as corrupt if the error means corrupt bytes or a missing file, rather than a failing disk.
    pub(super) fn check_read_error(&mut self, id: SegmentId, error: &DiskError) {
        let is_in_log = self.segments.iter().any(|segment| segment.id == id);
        let is_file_missing = error.source.kind() == io::ErrorKind::NotFound && is_in_log;
        if is_file_missing && self.redundancy() == Redundancy::OtherReplicas {
            // Recreate the file empty. It is then repaired like any segment whose end is missing.
            self.io
                .submit(DiskOp::Open { path: error.path.to_string(), mode: OpenMode::CreateNew }, OpKind::MarkerFile);
        }
        if is_file_missing || error.is_damage() {
            self.mark_corrupt(id, error);
        }
    }

    /// Plans the repair of one corrupt segment. Successive values of `attempt` rotate through the corrupt segments, so
    /// that one unrepairable segment does not block the others.
    ///
    /// Only closed, durable segments can be replaced. If necessary, this call starts a roll or a flush and returns
    /// `None`, and the caller tries again later.
    pub fn plan_repair(&mut self, attempt: usize, how: RepairHow, now: Timestamp) -> Option<RepairPlan> {
        self.available().ok()?;
        // No replica serves records below the log start offset, so segments that contain only such records are removed
        // first.
        if self.log_start_offset >= self.segments[0].end && self.segments[0].base < self.segments[0].end {
            self.trim(now);
            return None;
        }

        let base = *self.corruption.segments.iter().nth(attempt.checked_rem(self.corrupt_segments())?)?;
        let corrupt = self.segments.iter().find(|segment| segment.base == base)?;
        let is_incomplete = corrupt.is_incomplete;
        let corrupt = SourceSegment::of(corrupt);

        let needed_end = how.compacted_below.unwrap_or(Offset::ZERO).max(corrupt.sizes.end);
        if needed_end > self.active_segment().base {
            self.roll(self.next_offset, now);
            return None;
        }
        if needed_end > self.recovery_point {
            self.request_flush(None);
            return None;
        }

        let (_, closed_segments) = self.segments.split_last().expect("there is a segment");
        let durable_and_committed = how.committed.min(self.recovery_point);
        Some(RepairPlan {
            how,
            staging: self.staging(Suffix::Repaired),
            corrupt,
            is_incomplete,
            closed_segments: closed_segments
                .iter()
                .take_while(|segment| segment.end <= durable_and_committed)
                .map(SourceSegment::of)
                .collect(),
            log_start: self.log_start_offset,
            epochs: self.epochs.clone(),
            aborted: self.aborted.clone(),
        })
    }

    /// Tells the log what a repair has copied. Must be called before the new segments are [swapped in](Log::replace).
    pub fn expect_copy(&mut self, copied: &Copied) {
        self.corruption.has_wrong_epochs |= copied.contradicts_epoch_checkpoint;
        // The dropped batches may have ended a transaction that is open in the segment's producer snapshot, so the
        // snapshot is deleted. The producer state is then built from the remaining batches alone, as on a replica that
        // has copied the log from its start.
        if copied.drops_deleted_batches {
            let base = copied.offsets.start;
            self.producer_snapshots.forget(base);
            self.io.submit(
                DiskOp::Remove { path: FileName::new(base, FileKind::Snapshot).path(&self.dir) },
                OpKind::MarkerFile,
            );
        }
        if copied.needs_producer_rebuild {
            self.mark_for_rebuild(copied.offsets.start, copied.offsets.clone());
        }
    }

    /// Whether the log still has exactly the segments that a repair has copied.
    pub fn has_sources_of(&self, copied: &Copied) -> bool {
        let ids = self.segments.iter().map(|segment| segment.id).take(copied.sources.len());
        self.truncations.completed_count == copied.truncation_count && ids.eq(copied.sources.iter().copied())
    }

    /// Makes the [next opening](Log::reopening) swap in all segments of a differently compacted copy at once. The owner
    /// must close the log now.
    pub const fn swap_when_reopened(&mut self, copied: &Copied) {
        self.corruption.swaps_from = Some(copied.offsets.start);
    }

    /// The arguments for opening this log again. `is_clean` tells whether the log was closed without an error.
    pub fn reopening(&self, is_clean: bool, high_watermark: Offset) -> Opening {
        let how = OpenHow {
            clean: is_clean,
            recovery_point: self.recovery_point.min(self.log_end_offset),
            log_start: self.log_start_offset,
            high_watermark,
            cleaner: self.cleaner,
            ..OpenHow::UNKNOWN
        };
        let mut opening = Opening::new(how, self.index_checksums());
        opening.checkpointed_recovery_point = self.checkpointed_recovery_point;
        opening.swaps_from = self.corruption.swaps_from;
        opening.has_wrong_epochs = self.corruption.has_wrong_epochs;
        opening
    }

    pub(super) fn mark_corrupt(&mut self, id: SegmentId, error: &DiskError) {
        // A segment that was replaced meanwhile needs no repair.
        let Some(segment) = self.segments.iter().find(|segment| segment.id == id) else { return };
        if !self.corruption.segments.contains(&segment.base) {
            tracing::error!(%error, "a segment is corrupt");
        }
        let marker = self.corruption.add_segment(segment.base);
        self.write_marker_file(marker);
    }

    /// Marks the segment in which the latest leader epoch begins as corrupt. Called when the leader's next batch has a
    /// lower epoch, which means that the latest epoch was taken from a corrupt batch.
    pub(super) fn mark_latest_epoch_corrupt(&mut self, error: BadBatch) {
        let Some(latest) = self.epochs.latest() else { return };
        let Some(segment) = self.segments.iter().find(|segment| segment.offsets().contains(&latest.start)) else {
            return;
        };
        if self.redundancy() == Redundancy::OtherReplicas {
            self.mark_corrupt(segment.id, &DiskError::corrupt(segment.path(&self.dir), 0, &error));
        }
    }

    /// Records that the producer state was built while skipping a corrupt batch of the segment `base`.
    pub(super) fn mark_for_rebuild(&mut self, base: Offset, undecided: Range<Offset>) {
        let marker = self.corruption.mark_for_rebuild(base, undecided);
        self.write_marker_file(marker);
    }

    /// Removes the corruption mark of a segment, after the segment was durably replaced, emptied or removed.
    pub(super) fn unmark_corrupt(&mut self, base: Offset) {
        if self.corruption.segments.remove(&base) {
            self.io.submit(DiskOp::Remove { path: MarkerFile::Corrupt(base).path(&self.dir) }, OpKind::MarkerFile);
        }
    }

    fn write_marker_file(&mut self, marker: Option<MarkerFile>) {
        if let Some(marker) = marker {
            self.io.submit(DiskOp::Open { path: marker.path(&self.dir), mode: OpenMode::Truncate }, OpKind::MarkerFile);
        }
    }

    /// Fsyncs the directory after a file was created. Errors are ignored: a log must continue on a full disk, and a
    /// failed disk also fails the next write.
    pub(super) fn on_marker_file_op_completed(&mut self, result: &DiskResult) {
        if let Ok(DiskOutput::Opened(_)) = result {
            self.io.submit(DiskOp::SyncDir { path: self.dir.to_string() }, OpKind::MarkerFile);
        }
    }
}
