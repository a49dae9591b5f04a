//! The one place where a log notes a corrupt segment, whichever operation has found it, and its part in the repair.

use std::io;
use std::ops::Range;

use ::log::BadBatch;
use protocol::{Offset, Timestamp};
use runtime::{DiskOp, DiskOutput, DiskResult, OpenMode};

use super::Log;
use crate::config::{OpenHow, Opening};
use crate::corruption::{Marker, Redundancy};
use crate::error::DiskError;
use crate::io::OpKind;
use crate::names::{FileName, Kind, Mark};
use crate::repair::{Copied, RepairHow, RepairPlan};
use crate::rewrite::Source;
use crate::segment_id::SegmentId;

impl Log {
    /// The number of segments that must be [repaired](Log::plan_repair).
    pub fn corrupt_segments(&self) -> usize {
        self.corruption.segments.len()
    }

    /// Whether the producers, aborted transactions or leader epochs were derived from a corrupt segment. After the
    /// repair the owner must close the log and [open it again](Log::reopening).
    pub const fn must_reopen(&self) -> bool {
        self.corruption.rebuild_from.is_some() || self.corruption.has_wrong_epochs
    }

    /// The offsets for which [`Log::aborted`] may be wrong until then.
    pub fn undecided_offsets(&self) -> Option<Range<Offset>> {
        self.corruption.undecided.clone()
    }

    pub const fn redundancy(&self) -> Redundancy {
        self.corruption.redundancy
    }

    pub const fn set_redundancy(&mut self, redundancy: Redundancy) {
        self.corruption.redundancy = redundancy;
    }

    /// While a repair is overdue, reads serve what they can: see [`ReadRules`](crate::corruption::ReadRules).
    pub const fn set_repair_overdue(&mut self, is_overdue: bool) {
        self.corruption.is_overdue = is_overdue;
    }

    /// Takes the error of a reader outside the log, such as a cleaning.
    pub fn note_read_error(&mut self, error: &DiskError) {
        let Some(segment) = self.segments.iter().find(|segment| segment.path(&self.dir) == *error.path) else { return };
        self.note_failed_read(segment.id, error);
    }

    /// Notes the segment as corrupt, unless the error is one of the disk.
    pub(super) fn note_failed_read(&mut self, id: SegmentId, error: &DiskError) {
        let is_in_log = self.segments.iter().any(|segment| segment.id == id);
        let is_lost = error.source.kind() == io::ErrorKind::NotFound && is_in_log;
        if is_lost && self.redundancy() == Redundancy::OtherReplicas {
            // An empty file is repaired like any segment whose end is missing.
            self.io.submit(DiskOp::Open { path: error.path.to_string(), mode: OpenMode::CreateNew }, OpKind::Marker);
        }
        if is_lost || error.is_damage() {
            self.note_corrupt(id, error);
        }
    }

    /// Plans the repair of one corrupt segment. `attempt` chooses it, so that a hopeless one does not block the others.
    /// Only finished, durable segments can be replaced: `None` means that the log has begun to make them so.
    pub fn plan_repair(&mut self, attempt: usize, how: RepairHow, now: Timestamp) -> Option<RepairPlan> {
        self.available().ok()?;
        // No replica provides deleted records, so only the first segment may have some.
        if self.log_start_offset >= self.segments[0].end && self.segments[0].base < self.segments[0].end {
            self.trim(now);
            return None;
        }
        let base = *self.corruption.segments.iter().nth(attempt.checked_rem(self.corrupt_segments())?)?;
        let corrupt = self.segments.iter().find(|segment| segment.base == base)?;
        let is_incomplete = corrupt.is_incomplete;
        let corrupt = Source::of(corrupt);

        let needed = how.compacted_below.unwrap_or(Offset::ZERO).max(corrupt.sizes.end);
        if needed > self.active().base {
            self.roll(self.next_offset, now);
            return None;
        }
        if needed > self.recovery_point {
            self.request_flush(None);
            return None;
        }

        let (_, finished) = self.segments.split_last().expect("there is a segment");
        let settled = how.committed.min(self.recovery_point);
        Some(RepairPlan {
            how,
            staging: self.staging(Mark::Repaired),
            corrupt,
            is_incomplete,
            finished: finished.iter().take_while(|segment| segment.end <= settled).map(Source::of).collect(),
            log_start: self.log_start_offset,
            epochs: self.epochs.clone(),
            aborted: self.aborted.clone(),
        })
    }

    /// Must be called before the log [takes](Log::replace) the segments of a repair.
    pub fn expect_copy(&mut self, copied: &Copied) {
        self.corruption.has_wrong_epochs |= copied.has_other_epochs;
        // The dropped batches may end a transaction that is open in this snapshot. Without it the producers are derived
        // from the remaining batches alone, as on a replica that has copied the log from its start.
        if copied.drops_deleted_batches {
            let base = copied.offsets.start;
            self.snapshots.trim(base);
            self.io
                .submit(DiskOp::Remove { path: FileName::new(base, Kind::Snapshot).path(&self.dir) }, OpKind::Marker);
        }
        if copied.has_other_batches {
            self.note_misread(copied.offsets.start, copied.offsets.clone());
        }
    }

    /// What the next opening of this log must know. `is_clean` is whether the log was closed without an error.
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
        opening.checkpointed = self.checkpointed;
        opening.has_wrong_epochs = self.corruption.has_wrong_epochs;
        opening
    }

    pub(super) fn note_corrupt(&mut self, id: SegmentId, error: &DiskError) {
        // A segment that was replaced meanwhile needs no repair.
        let Some(segment) = self.segments.iter().find(|segment| segment.id == id) else { return };
        if !self.corruption.segments.contains(&segment.base) {
            tracing::error!(%error, "a segment is corrupt");
        }
        let marker = self.corruption.note_segment(segment.base);
        self.write_marker(marker);
    }

    /// The leader's next batch has a lower epoch than this log's latest, which therefore stems from a corrupt batch.
    pub(super) fn doubt_latest_epoch(&mut self, error: BadBatch) {
        let Some(latest) = self.epochs.latest() else { return };
        let Some(segment) = self.segments.iter().find(|segment| segment.offsets().contains(&latest.start)) else {
            return;
        };
        if self.redundancy() == Redundancy::OtherReplicas {
            self.note_corrupt(segment.id, &DiskError::corrupt(segment.path(&self.dir), 0, &error));
        }
    }

    /// Notes that the producers were derived without a batch of the segment `base`.
    pub(super) fn note_misread(&mut self, base: Offset, undecided: Range<Offset>) {
        let marker = self.corruption.note_misread(base, undecided);
        self.write_marker(marker);
    }

    /// The bytes of a segment are durably replaced or gone.
    pub(super) fn forget_corrupt(&mut self, base: Offset) {
        if self.corruption.segments.remove(&base) {
            self.io.submit(DiskOp::Remove { path: Marker::Corrupt(base).path(&self.dir) }, OpKind::Marker);
        }
    }

    fn write_marker(&mut self, marker: Option<Marker>) {
        if let Some(marker) = marker {
            self.io.submit(DiskOp::Open { path: marker.path(&self.dir), mode: OpenMode::Truncate }, OpKind::Marker);
        }
    }

    /// An error is ignored. A log on a full disk must go on, and a failed disk also fails the next write.
    pub(super) fn marker_completed(&mut self, result: &DiskResult) {
        if let Ok(DiskOutput::Opened(_)) = result {
            self.io.submit(DiskOp::SyncDir { path: self.dir.to_string() }, OpKind::Marker);
        }
    }
}
