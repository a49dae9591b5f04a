//! Corrupt segments of a log that is being opened: which bytes are kept for a repair, and the markers on disk.
//!
//! Recovery truncates a torn tail. Truncating at a corrupt batch would remove committed records, and the other replicas
//! would do the same if this one were elected. The two are told apart by their bytes: a write that did not reach the
//! disk leaves a short file or sectors of zeros.

use std::io;
use std::ops::Range;

use ::log::BadBatch;
use protocol::{Chunks, Offset};

use super::{Files, Found, Loader, failed, failed_at};
use crate::corruption::{Marker, Redundancy};
use crate::error::{DiskError, OpenError};
use crate::names::{FileName, Kind};
use crate::scan::VerifiedScan;
use crate::segment::Segment;
use crate::verify::{CorruptRange, Flaw, Verified, Verifier};

impl Loader<'_> {
    /// Lowers the log start offset to where the leader epoch checkpoint begins. After a clean shutdown the two are
    /// equal, unless the first segments were lost or the log start checkpoint is corrupt. As leader, this replica would
    /// then make the others delete their records. As follower, it takes a higher log start offset from its leader.
    pub(super) async fn restore_log_start(&mut self, files: &mut Vec<Files>) -> Result<(), OpenError> {
        let earliest = self.stored_epochs.as_ref().and_then(|epochs| epochs.earliest());
        let (Some(earliest), Some(first)) = (earliest, files.first()) else { return Ok(()) };
        let stated = self.how.log_start.max(first.base);
        let can_restore = match self.corruption.redundancy {
            Redundancy::Unmanaged => false,
            // Nobody can supply lost segments, but those on this disk must not be deleted.
            Redundancy::OnlyReplica => earliest.start >= first.base,
            Redundancy::OtherReplicas => true,
        };
        if !self.how.clean || !can_restore || earliest.start >= stated {
            return Ok(());
        }
        // The log start checkpoint and the first segment agree, so the leader epoch checkpoint is the wrong one.
        if self.how.log_start == first.base {
            return Ok(());
        }

        tracing::warn!(log = %self.dir, from = %earliest.start, to = %stated, "records are missing at the start of a log");
        self.how.log_start = earliest.start;
        if earliest.start < first.base {
            self.first_segment(earliest.start).await?;
            files.insert(0, Files { base: earliest.start, index: false, time: false, aborted: false });
        }
        Ok(())
    }

    /// Whether a corrupt batch in this segment may stay in the log.
    pub(super) fn may_keep_corruption(&self, found: &Found) -> bool {
        found.is_finished() || self.corruption.redundancy == Redundancy::OtherReplicas
    }

    /// Moves the walk past the bad batch that it has reached, unless the log must end there. `unread` are the bytes
    /// from that batch on that were read already.
    pub(super) async fn skip_corruption(
        &mut self,
        found: &mut Found,
        bad: BadBatch,
        unread: Chunks,
    ) -> Result<bool, OpenError> {
        if !self.may_keep_corruption(found) {
            return Ok(false);
        }
        if instrument::planted!(damaged_length_is_torn_end) && matches!(bad, BadBatch::Torn { .. }) {
            return Ok(false);
        }

        let position = found.walk.position;
        let last_possible = found.segment.base.plus(i32::MAX.into());
        let mut verifier = Verifier::new(position..found.len, found.walk.end..found.next.unwrap_or(last_possible));
        verifier.feed(unread);
        verifier.reject(bad.into());
        let path = found.segment.path(self.dir);
        let verified = VerifiedScan::new(self.disk, &found.file, verifier).next().await;
        let Some(Verified::Corrupt(range)) = verified.map_err(failed_at("read", &path, position))? else {
            unreachable!("the batch was rejected")
        };
        let Some(end) = self.end_of_kept_range(found, &range) else { return Ok(false) };

        instrument::sometimes!("log_opened_with_corruption");
        self.note_corrupt(found.segment.base, position, range.flaw).await?;
        self.aborting.insert(found.segment.base);
        // Only the old index tells retention how new the corrupt batches are.
        if let Some(newest) =
            found.indexed_newest.filter(|newest| newest.offset >= found.walk.end && end > found.walk.end)
        {
            found.segment.time.note(newest.offset.min(end.plus(-1)), newest.timestamp, false);
        }
        found.walk.end = end;
        found.walk.position = range.positions.end;
        found.corrupt.push(range.positions);
        Ok(true)
    }

    /// The offset behind a range that is known to be corrupt; `None` if it may be a torn tail.
    fn end_of_kept_range(&self, found: &Found, range: &CorruptRange) -> Option<Offset> {
        if range.has_empty_sector && !found.trusted {
            return None;
        }
        if let Some(epoch) = range.next_epoch {
            let is_in_order = epoch.is_none() || (found.walk.epoch..=self.how.epoch_max).contains(&epoch);
            return is_in_order.then_some(range.offsets.end);
        }

        let is_short = matches!(range.flaw, Flaw::Batch(BadBatch::Torn { .. })) && !range.matches_crc;
        if is_short || found.is_finished() {
            return None;
        }
        // No batch tells where the last range ends, so it must be known to hold offsets.
        let known = self.how.recovery_point.max(self.how.high_watermark);
        let end = found.next.or(self.stopped_at()).unwrap_or(known);
        (end > found.walk.end && end.0 - found.segment.base.0 <= i32::MAX.into()).then_some(end)
    }

    pub(super) async fn note_corrupt(&mut self, base: Offset, position: u64, flaw: Flaw) -> Result<(), OpenError> {
        if !self.corruption.segments.contains(&base) {
            let error = DiskError::corrupt(FileName::new(base, Kind::Log).path(self.dir), position, &flaw);
            tracing::error!(%error, "a segment is corrupt");
        }
        let marker = self.corruption.note_segment(base);
        self.write_marker(marker).await
    }

    /// Like [`Self::note_corrupt`], for a segment that only another replica can show to be corrupt.
    pub(super) async fn note_doubtful(&mut self, base: Offset, position: u64, flaw: Flaw) -> Result<(), OpenError> {
        if self.corruption.redundancy == Redundancy::OtherReplicas {
            self.note_corrupt(base, position, flaw).await?;
        }
        Ok(())
    }

    /// Notes that the producers were derived without a batch of the segment `base`. The marker is durable before any
    /// file that is derived from them.
    pub(super) async fn note_misread(&mut self, base: Offset, undecided: Range<Offset>) -> Result<(), OpenError> {
        let marker = self.corruption.note_misread(base, undecided);
        self.write_marker(marker).await
    }

    async fn write_marker(&mut self, marker: Option<Marker>) -> Result<(), OpenError> {
        let Some(marker) = marker.filter(|marker| !self.markers.contains(marker)) else { return Ok(()) };
        match marker.write(self.disk, self.dir).await {
            Ok(()) => drop(self.markers.insert(marker)),
            // A log on a full disk must still open.
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
            Err(error) => return Err(failed("create", &marker.path(self.dir))(error).into()),
        }
        Ok(())
    }

    /// The first segment whose snapshots and transaction indexes an earlier process has derived without a batch.
    pub(super) fn marked_for_rebuild(&self) -> Option<Offset> {
        self.markers.iter().find_map(|marker| match marker {
            Marker::Rebuild(base) => Some(*base),
            Marker::Corrupt(_) => None,
        })
    }

    /// Takes the markers of an earlier process, and removes those that no longer apply.
    pub(super) async fn settle_markers(&mut self, segments: &[Segment]) -> Result<(), OpenError> {
        let exists = |base: &Offset| {
            let index = segments.binary_search_by_key(base, |segment| segment.base);
            index.is_ok_and(|index| segments[index].size > 0 || segments[index].is_incomplete)
        };
        self.corruption.segments.retain(exists);

        let mut obsolete = Vec::new();
        for marker in std::mem::take(&mut self.markers) {
            match marker {
                Marker::Corrupt(base) if exists(&base) => drop(self.corruption.segments.insert(base)),
                Marker::Rebuild(base) if self.corruption.rebuild_from == Some(base) => {}
                _ => obsolete.push(marker),
            }
        }
        if obsolete.is_empty() {
            return Ok(());
        }

        // The files that were derived again must be durable before their marker is gone.
        self.disk.sync_dir(self.dir).await.map_err(failed("sync the names in", self.dir))?;
        for marker in obsolete {
            self.remove(&marker.path(self.dir)).await?;
        }
        Ok(())
    }
}
