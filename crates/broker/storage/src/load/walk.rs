//! Checks the batches of a segment in order, to find where its valid batches end.

use ::log::{BadBatch, BatchSpan, Outcome};
use instrument::inject;
use protocol::{Chunks, Offset};

use super::{Loader, LoadingSegment, disk_error_at};
use crate::batches::StoredBatch;
use crate::corruption::Redundancy;
use crate::error::OpenError;
use crate::scan::Scan;
use crate::verify::MAGIC_V2;

/// How the offsets of a batch relate to what follows the batch.
#[derive(Clone, Copy, Default)]
struct Placement {
    /// Whether neither a batch header nor a segment follows.
    is_last: bool,
    /// Whether the batch is in the last segment and overlaps what follows. The log would then end with this batch, and
    /// corrupt offsets would make it claim records that it does not have, so the CRC must be checked.
    overlaps_at_log_end: bool,
    /// Whether the batch's offsets cannot be right.
    is_misplaced: bool,
}

impl Loader<'_> {
    /// Reads batches from the position of `loading.walk` to the end of the file, or to the first invalid batch that
    /// cannot be kept for a repair.
    ///
    /// If the walk begins at an index entry, `indexed_last` is the last offset that the entry predicts for the first
    /// batch. Returns `false` if the entry turns out to be wrong.
    pub(super) async fn walk_batches(
        &mut self,
        loading: &mut LoadingSegment,
        mut indexed_last: Option<Offset>,
        checks_crcs: bool,
    ) -> Result<bool, OpenError> {
        let path = loading.segment.path(self.dir);
        let file = loading.file.clone();
        let mut scan = Scan::new(self.disk, &file, loading.walk.position, loading.file_len);
        let mut has_gap = false;
        loop {
            let position = loading.walk.position;
            let Some(mut batch) = scan.next().await.map_err(disk_error_at("read", &path, position))? else { break };

            // The fields outside the CRC are restored first, so that the checks see the corrected batch.
            let mut placement = Placement::default();
            if let (Ok(batch), None) = (&mut batch, indexed_last)
                && batch.span.magic == MAGIC_V2
            {
                let next_batch_base = scan.peek_base_offset().await.map_err(disk_error_at("read", &path, position))?;
                placement = self.place_batch(loading, batch, next_batch_base, scan.is_done()).await?;
            }
            if let Ok(batch) = &mut batch
                && indexed_last.is_none_or(|last| last == batch.span.last)
            {
                self.restore_epoch(loading, batch).await?;
            }

            let expected_base = loading.walk.end;
            let accepted = match &batch {
                Ok(batch) => self.accept_batch(loading, batch, placement, checks_crcs),
                Err(bad) => Err(*bad),
            };
            match accepted {
                Ok(span) if indexed_last.take().is_some_and(|last| last != span.last) => return Ok(false),
                Ok(span) => {
                    has_gap |= span.base > expected_base;
                    self.note_raised_base(loading, expected_base, span.base);
                    self.recovery.batches += u64::from(checks_crcs);
                    self.track_batch(loading, &span, position);
                }
                Err(_) if indexed_last.is_some() => return Ok(false),
                Err(bad) => {
                    let mut unread = batch.map_or_else(|_| Chunks::new(), |batch| batch.bytes);
                    unread.append(scan.into_unread());
                    if !self.skip_corruption(loading, bad, unread).await? {
                        // A corrupted, higher base offset passes for a gap, and makes the later batches look misplaced.
                        if has_gap && matches!(bad, BadBatch::Offsets { .. }) {
                            self.mark_suspect(loading.segment.base, position, bad.into()).await?;
                        }
                        loading.bad_batch = Some(bad);
                        break;
                    }
                    scan = Scan::new(self.disk, &file, loading.walk.position, loading.file_len);
                }
            }
        }
        // If the indexed batch was never reached, the index entry points beyond the end of the file.
        Ok(indexed_last.is_none())
    }

    /// Compares the offsets of a batch with what follows it, and restores its base offset if possible.
    async fn place_batch(
        &mut self,
        loading: &LoadingSegment,
        batch: &mut StoredBatch,
        next_batch_base: Option<Offset>,
        is_end_of_file: bool,
    ) -> Result<Placement, OpenError> {
        let next_base = next_batch_base.or(loading.next_base);
        let is_last = next_base.is_none();
        inject!(damaged_offset_lengthens_log, {
            self.restore_base_offset(loading, batch, next_base).await?;
            return Ok(Placement { is_last, ..Placement::default() });
        });
        let next_base = if is_last && is_end_of_file { self.clean_shutdown_end() } else { next_base };
        self.restore_base_offset(loading, batch, next_base).await?;

        let exceeds = |limit: Option<Offset>| limit.is_some_and(|limit| limit < batch.span.end());
        let overlaps_next = exceeds(next_base);
        // The next batch's base offset may be corrupt too, so the end of the segment is a second limit.
        let exceeds_segment = exceeds(loading.next_base.or(self.clean_shutdown_end()));

        let follows_gap = batch.span.base > loading.walk.end;
        let has_raised_base = (overlaps_next || exceeds_segment) && self.may_keep_corruption(loading) && follows_gap;
        // Without a gap, this batch or an earlier one may be wrong. A repair from another replica can tell which.
        let is_repairable = loading.is_closed_and_durable() && self.corruption.redundancy == Redundancy::OtherReplicas;
        Ok(Placement {
            is_last,
            overlaps_at_log_end: overlaps_next && loading.next_base.is_none(),
            is_misplaced: has_raised_base || (exceeds_segment && is_repairable),
        })
    }

    /// Checks the CRC, offsets and leader epoch of a batch, and moves the walk past the batch if it is valid.
    fn accept_batch(
        &self,
        loading: &mut LoadingSegment,
        batch: &StoredBatch,
        placement: Placement,
        checks_crcs: bool,
    ) -> Result<BatchSpan, BadBatch> {
        let span = batch.span;
        let may_keep_corruption = self.may_keep_corruption(loading);
        if checks_crcs || placement.overlaps_at_log_end || may_keep_corruption {
            check_recovered_crc(batch)?;
        }

        // The CRC does not cover the base offset, so an offset gap may be corruption. Compaction never removes the
        // offsets just before the newest batch, so only a follower's copy of a compacted log can have a gap there.
        let suspects_gaps = placement.is_last || may_keep_corruption || self.opening.is_never_compacted;
        let has_uncommitted_gap = span.base > loading.walk.end && span.end() > self.how.high_watermark;
        let may_be_compacted = self.config.compacted || self.how.may_have_compaction_gaps(self.config);
        let has_unexplained_gap = suspects_gaps && has_uncommitted_gap && !loading.is_trusted && !may_be_compacted;
        // A segment cannot contain an offset that is 2^31 or more above its base offset.
        let is_out_of_range = span.last.0 - loading.segment.base.0 > i64::from(i32::MAX);
        if has_unexplained_gap || is_out_of_range || placement.is_misplaced {
            return Err(BadBatch::Offsets { base: span.base, last: span.last, expected: loading.walk.end });
        }

        if span.epoch > self.how.epoch_max {
            return Err(BadBatch::Future { epoch: span.epoch, latest: self.how.epoch_max });
        }
        loading.walk.step(&span)?;
        Ok(span)
    }

    /// Marks the log as unconfirmed if a flipped bit may have raised a batch's base offset from `expected` to `base`.
    /// At the end of a compacted log, only another replica can tell that from a gap that this one has copied.
    pub(super) fn note_raised_base(&mut self, loading: &LoadingSegment, expected: Offset, base: Offset) {
        inject!(raised_offset_is_compaction_gap, return);
        let is_one_bit_higher = base > expected && (base.0 ^ expected.0).count_ones() == 1;
        if is_one_bit_higher && loading.next_base.is_none() && !loading.is_trusted && base >= self.how.known_end() {
            self.corruption.unconfirmed_from.get_or_insert(expected);
        }
    }

    /// Adds a valid batch to the segment's indexes, and records its leader epoch and abort marker.
    fn track_batch(&mut self, loading: &mut LoadingSegment, span: &BatchSpan, position: u64) {
        if loading.rebuilds_index {
            loading.segment.index_batch(span, position, self.config.index_interval_bytes);
        } else {
            loading.segment.time_index.note(span.last, span.max_timestamp, false);
        }
        let marker = span.producer.and_then(|producer| producer.marker);
        if marker.is_some_and(|marker| marker.outcome == Outcome::Abort) {
            self.segments_with_aborts.insert(loading.segment.base);
        }
        self.track_epoch(span);
    }

    /// The log end offset at a clean shutdown, if the recovery point and the last producer snapshot agree on it.
    pub(super) fn clean_shutdown_end(&self) -> Option<Offset> {
        self.snapshots.last().copied().filter(|at| self.how.clean && *at == self.how.recovery_point)
    }
}

fn check_recovered_crc(batch: &StoredBatch) -> Result<(), BadBatch> {
    inject!(recovery_skips_crc, return Ok(()));
    batch.check_crc()
}
