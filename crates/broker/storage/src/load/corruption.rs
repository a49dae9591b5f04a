//! Corruption that recovery finds: which invalid bytes are kept for a repair, and the marker files that record them.
//!
//! Recovery truncates a torn tail. But truncating at a corrupt batch would remove committed records, and the other
//! replicas would remove them too if this replica were elected. The two cases are distinguished by their bytes: a write
//! that did not reach the disk leaves a short file or, after a [reboot](crate::boot), zeroed sectors. A partition's
//! only replica keeps corrupt bytes too, because it would otherwise drop the intact batches after them, and assign
//! their offsets again.

use std::io;
use std::ops::Range;

use ::log::BadBatch;
use instrument::inject;
use protocol::{Chunks, Offset};

use super::{Loader, LoadingSegment, disk_error, disk_error_at};
use crate::corruption::{MarkerFile, Redundancy};
use crate::error::{DiskError, OpenError};
use crate::names::{FileKind, FileName};
use crate::scan::VerifiedScan;
use crate::segment::Segment;
use crate::verify::{CorruptRange, Flaw, Verified, Verifier};

impl Loader<'_> {
    /// Whether a corrupt batch in this segment may stay in the log, rather than being truncated.
    pub(super) fn may_keep_corruption(&self, loading: &LoadingSegment) -> bool {
        inject!(only_replica_cuts_at_corruption if self.corruption.redundancy == Redundancy::OnlyReplica, {
            return loading.is_closed_and_durable();
        });
        loading.is_closed_and_durable() || self.corruption.redundancy != Redundancy::Unmanaged
    }

    /// Moves the walk past the invalid batch that it has reached, and marks the segment as corrupt. Returns `false` if
    /// the walk must stop there instead. `unread` holds the bytes from that batch on that were already read from disk.
    pub(super) async fn skip_corruption(
        &mut self,
        loading: &mut LoadingSegment,
        bad: BadBatch,
        unread: Chunks,
    ) -> Result<bool, OpenError> {
        if !self.may_keep_corruption(loading) && !self.opening.refuses_corruption {
            return Ok(false);
        }
        inject!(damaged_length_is_torn_end if matches!(bad, BadBatch::Torn { .. }), return Ok(false));

        let position = loading.walk.position;
        let max_offset = loading.segment.base.plus(i32::MAX.into());
        let clean_end = self.clean_shutdown_end().filter(|end| *end > loading.walk.end);
        let limit = loading.next_base.or(clean_end).unwrap_or(max_offset);
        let mut verifier = Verifier::new(position..loading.file_len, loading.walk.end..limit);
        verifier.feed(unread);
        verifier.reject(bad.into());
        let path = loading.segment.path(self.dir);
        let verified = VerifiedScan::new(self.disk, &loading.file, verifier).next().await;
        let Some(Verified::Corrupt(range)) = verified.map_err(disk_error_at("read", &path, position))? else {
            unreachable!("the batch was rejected")
        };
        if self.opening.refuses_corruption {
            inject!(corrupt_metadata_truncated, return Ok(false));
            if range.may_be_torn_write() && loading.walk.end >= self.opening.required_end {
                return Ok(false);
            }
            return Err(OpenError::Corrupt { path, position, why: range.flaw.to_string() });
        }
        let Some(end) = self.end_of_kept_range(loading, &range) else { return Ok(false) };

        instrument::sometimes!("log_opened_with_corruption");
        if !loading.is_trusted {
            self.recovery.kept_from.get_or_insert(loading.walk.end);
        }
        self.mark_corrupt(loading.segment.base, position, range.flaw).await?;
        self.segments_with_aborts.insert(loading.segment.base);
        // The corrupt batches may hold the largest timestamp, which retention can only learn from the old time index.
        if let Some(newest) =
            loading.indexed_newest.filter(|newest| newest.offset >= loading.walk.end && end > loading.walk.end)
        {
            loading.segment.time_index.note(newest.offset.min(end.plus(-1)), newest.timestamp, false);
        }
        // `end` is the base offset of the next batch, which may be corrupt too.
        if let Some(span) = range.sole_header() {
            self.note_raised_base(loading, loading.walk.end.plus(span.end().0 - span.base.0), end);
        }
        loading.walk.end = end;
        loading.walk.position = range.positions.end;
        loading.corrupt_positions.push(range.positions);
        Ok(true)
    }

    /// The offset after an invalid range if the range is known to be corruption; `None` if it may be a torn tail.
    fn end_of_kept_range(&self, loading: &LoadingSegment, range: &CorruptRange) -> Option<Offset> {
        let mut may_be_unwritten = self.boot_files.may_have_lost_writes() || range.next_epoch.is_none();
        inject!(zeros_are_torn_without_reboot, may_be_unwritten = true);
        if range.has_zeroed_sector && !loading.is_trusted && may_be_unwritten {
            return None;
        }
        if let Some(epoch) = range.next_epoch {
            let is_in_order = epoch.is_none() || (loading.walk.epoch..=self.how.epoch_max).contains(&epoch);
            return is_in_order.then_some(range.offsets.end);
        }

        if range.is_cut_short() || loading.is_closed_and_durable() {
            return None;
        }
        // No valid batch follows, so the range is only kept if other evidence shows that the log reached further.
        let mut known_end = self.how.known_end();
        // Other replicas would bring the batch back. An only replica would assign its offsets again.
        if self.corruption.redundancy == Redundancy::OnlyReplica
            && let Some(span) = range.header.filter(|span| span.base == loading.walk.end)
        {
            known_end = known_end.max(span.end());
        }
        let end = loading.next_base.or(self.clean_shutdown_end()).unwrap_or(known_end);
        (end > loading.walk.end && end.0 - loading.segment.base.0 <= i32::MAX.into()).then_some(end)
    }

    pub(super) async fn mark_corrupt(&mut self, base: Offset, position: u64, flaw: Flaw) -> Result<(), OpenError> {
        if !self.corruption.segments.contains(&base) {
            let error = DiskError::corrupt(FileName::new(base, FileKind::Log).path(self.dir), position, &flaw);
            tracing::error!(%error, "a segment is corrupt");
        }
        let marker = self.corruption.add_segment(base);
        self.write_marker_file(marker).await
    }

    /// Like [`Self::mark_corrupt`], for a segment that may be corrupt. Only a comparison with another replica can
    /// decide, so nothing is marked without one.
    pub(super) async fn mark_suspect(&mut self, base: Offset, position: u64, flaw: Flaw) -> Result<(), OpenError> {
        if self.corruption.redundancy == Redundancy::OtherReplicas {
            self.mark_corrupt(base, position, flaw).await?;
        }
        Ok(())
    }

    /// Records that the producer state is being built without a corrupt batch of the segment `base`. The marker file is
    /// durable before any snapshot or transaction index is written from that state.
    pub(super) async fn mark_for_rebuild(&mut self, base: Offset, undecided: Range<Offset>) -> Result<(), OpenError> {
        let marker = self.corruption.mark_for_rebuild(base, undecided);
        self.write_marker_file(marker).await
    }

    pub(super) async fn write_marker_file(&mut self, marker: Option<MarkerFile>) -> Result<(), OpenError> {
        let Some(marker) = marker.filter(|marker| !self.marker_files.contains(marker)) else { return Ok(()) };
        match marker.write(self.disk, self.dir).await {
            Ok(()) => drop(self.marker_files.insert(marker)),
            // The marker file is skipped, because a log on a full disk must still open.
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
            Err(error) => return Err(disk_error("create", &marker.path(self.dir))(error).into()),
        }
        Ok(())
    }

    /// The base offset in the first `rebuild-` marker file that a previous process has left.
    pub(super) fn marked_for_rebuild(&self) -> Option<Offset> {
        self.marker_files.iter().find_map(|marker| match marker {
            MarkerFile::Rebuild(base) => Some(*base),
            MarkerFile::Corrupt(_) | MarkerFile::GiveUp(_) | MarkerFile::Swap(_) => None,
        })
    }

    /// Adopts the marker files of a previous process, and deletes those that no longer apply.
    pub(super) async fn reconcile_marker_files(&mut self, segments: &[Segment]) -> Result<(), OpenError> {
        let exists = |base: &Offset| {
            let index = segments.binary_search_by_key(base, |segment| segment.base);
            index.is_ok_and(|index| segments[index].size > 0 || segments[index].is_incomplete)
        };
        self.corruption.segments.retain(exists);

        // No repair would clear the mark of an only replica's segment that an operator has restored from a backup.
        let can_repair = self.corruption.redundancy == Redundancy::OtherReplicas;
        let mut obsolete = Vec::new();
        for marker in self.marker_files.iter().copied() {
            match marker {
                MarkerFile::Corrupt(base) if exists(&base) && can_repair => drop(self.corruption.segments.insert(base)),
                MarkerFile::Corrupt(base) if self.corruption.segments.contains(&base) => {}
                MarkerFile::GiveUp(base) if exists(&base) => {}
                MarkerFile::Rebuild(base) if self.corruption.rebuild_from == Some(base) => {}
                _ => obsolete.push(marker),
            }
        }
        if obsolete.is_empty() {
            return Ok(());
        }

        // The rebuilt snapshots and indexes must be durable before their `rebuild-` marker file is deleted.
        self.disk.sync_dir(self.dir).await.map_err(disk_error("sync the names in", self.dir))?;
        for marker in obsolete {
            self.remove_file(&marker.path(self.dir)).await?;
        }
        Ok(())
    }
}
