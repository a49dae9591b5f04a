//! Finds the records that are missing between two segments, or before the first one.
//!
//! Such a *hole* is never data: its segment is marked as corrupt, and reads fail there until a repair fills it or an
//! operator [gives it up](super::give_up). An offset gap between two segments has one of three causes:
//!
//! - Kafka's cleaner has left it. Wavetank's cleaner leaves none.
//! - A power failure has taken the end of a segment that was not durable. The log then ends there.
//! - A file was lost or shortened. That is a hole.

use instrument::inject;
use protocol::Offset;

use super::{Loader, SegmentFiles};
use crate::corruption::{MarkerFile, Redundancy};
use crate::error::OpenError;
use crate::segment::Segment;
use crate::verify::Flaw;

impl Loader<'_> {
    /// Lowers the log start offset to the first entry of the leader epoch checkpoint. A log moves that entry before it
    /// removes a segment or confirms a deletion. So a higher start means that the first segments were lost, or that the
    /// log start checkpoint is corrupt.
    ///
    /// A log start offset that is too high is dangerous: as leader, this replica would make the others delete their
    /// records. One that is too low is harmless, because a follower adopts the higher offset of its leader.
    pub(super) async fn restore_log_start(&mut self, files: &mut Vec<SegmentFiles>) -> Result<(), OpenError> {
        let earliest = self.stored_epochs.as_ref().and_then(|epochs| epochs.earliest());
        let (Some(earliest), Some(first)) = (earliest, files.first()) else { return Ok(()) };
        let claimed_start = self.how.log_start.max(first.base);
        if self.corruption.redundancy == Redundancy::Unmanaged || earliest.start >= claimed_start {
            return Ok(());
        }
        // The log start checkpoint and the first segment agree, so the leader epoch checkpoint is the wrong one.
        if self.how.log_start == first.base {
            return Ok(());
        }
        inject!(log_start_believed_after_crash if !self.how.clean, return Ok(()));

        tracing::warn!(log = %self.dir, from = %earliest.start, to = %claimed_start, "records are missing at the start of a log");
        self.how.log_start = earliest.start;
        self.recovery.is_start_restored = true;
        if earliest.start < first.base {
            // The log start offset may lie within a batch, which the repaired segment must be able to hold.
            let base = earliest.start.min(first.base.plus(-i64::from(i32::MAX)).max(Offset::ZERO));
            self.mark_corrupt(base, 0, Flaw::Missing { from: earliest.start, to: first.base }).await?;
            self.create_empty_segment(base).await?;
            files
                .insert(0, SegmentFiles { base, has_offset_index: false, has_time_index: false, has_txn_index: false });
        }
        Ok(())
    }

    /// Begins a new segment if an only replica has lost its last records since a clean shutdown, so that their offsets
    /// become a hole and are not assigned again. Returns whether the log must be loaded again.
    pub(super) async fn skip_lost_tail(&mut self, end: Offset) -> Result<bool, OpenError> {
        let former_end = self.how.recovery_point.min(self.how.high_watermark);
        let has_lost_tail = self.how.clean && self.opening.redundancy == Redundancy::OnlyReplica && end < former_end;
        if has_lost_tail {
            self.create_empty_segment(former_end).await?;
        }
        Ok(has_lost_tail)
    }

    /// Handles a segment that begins at `base`, although the `previous` segment ends elsewhere. Returns `false` if the
    /// log must end with `previous`. Otherwise extends `previous` over the offset gap.
    pub(super) async fn bridge_gap(&mut self, previous: &mut Segment, base: Offset) -> Result<bool, OpenError> {
        let is_durable = self.how.clean || base <= self.how.recovery_point;
        let overlaps = previous.end > base;
        if is_durable && overlaps {
            return Err(OpenError::Overlap { dir: self.dir.to_owned(), base, end: previous.end });
        }

        let is_known_hole = self.is_known_hole(previous, base);
        let is_compaction_gap = !is_known_hole && self.may_be_compaction_gap(previous, base, is_durable);
        if overlaps || !(is_durable || is_known_hole || is_compaction_gap) {
            return Ok(false);
        }

        if !is_compaction_gap && self.corruption.redundancy == Redundancy::Unmanaged {
            self.recovery.missing.push((previous.end, base));
        } else if !is_compaction_gap && base > self.how.log_start {
            instrument::sometimes!("log_hole_found");
            previous.is_incomplete = true;
            let flaw = Flaw::Missing { from: previous.end, to: base };
            self.mark_corrupt(previous.base, previous.size, flaw).await?;
        }
        previous.end = base;
        Ok(true)
    }

    /// Whether other files show that the gap after `previous` is no torn tail, although it may not have been durable.
    fn is_known_hole(&self, previous: &Segment, base: Offset) -> bool {
        // Each segment begins with a producer snapshot, so one at the end of `previous` outlives a lost successor.
        let has_lost_successor = self.corruption.redundancy != Redundancy::Unmanaged
            && previous.size > 0
            && self.snapshots.contains(&previous.end)
            && base <= self.how.high_watermark;
        let was_never_compacted = self.opening.cleaned.is_none() && !self.how.may_have_compaction_gaps(self.config);
        let is_marked = self.marker_files.contains(&MarkerFile::Corrupt(previous.base));
        is_marked && previous.size == 0 || has_lost_successor && was_never_compacted
    }

    /// Whether Kafka's cleaner can have left the gap after `previous`.
    fn may_be_compaction_gap(&self, previous: &Segment, base: Offset, is_durable: bool) -> bool {
        // A gap that is wider than a segment's offset range can only have been copied from a compacted log.
        if self.how.may_have_compaction_gaps(self.config) || base.0 - previous.end.0 > i64::from(i32::MAX) {
            return true;
        }

        // Kafka's gaps stay until Wavetank's cleaner rewrites their segments. The index checksums list the segments of
        // the previous process, and thereby show whether that process had the same gap.
        let checksums = &self.opening.checksums;
        let mut listed = checksums.iter().filter(|it| (previous.base.0..base.0).contains(&it.base));
        let is_unchanged = listed.all(|it| (it.base, it.size) == (previous.base.0, previous.size))
            && !self.marker_files.contains(&MarkerFile::Corrupt(previous.base));
        let can_compare_with_others = checksums.is_empty() && self.corruption.redundancy == Redundancy::OtherReplicas;
        is_durable && self.opening.cleaned >= Some(base) && is_unchanged && !can_compare_with_others
    }
}
