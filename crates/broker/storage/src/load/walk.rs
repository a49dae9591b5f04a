//! Finds the end of a segment's batches.

use ::log::{BadBatch, Outcome};
use protocol::{Chunks, Offset};

use super::{Found, Loader, failed_at};
use crate::corruption::Redundancy;
use crate::error::OpenError;
use crate::scan::Scan;

impl Loader<'_> {
    /// Reads batches from the position of `found.walk` to the end, or to the first invalid one that cannot stay.
    /// Returns `false` if `first` is given and the first batch has another last offset.
    pub(super) async fn walk(
        &mut self,
        found: &mut Found,
        first: Option<Offset>,
        crc: bool,
    ) -> Result<bool, OpenError> {
        let path = found.segment.path(self.dir);
        let file = found.file.clone();
        let mut scan = Scan::new(self.disk, &file, found.walk.position, found.len);
        let mut expected = first;
        let may_keep = self.may_keep_corruption(found);
        let mut has_gap = false;
        loop {
            let position = found.walk.position;
            let mut batch = match scan.next().await.map_err(failed_at("read", &path, position))? {
                None => break,
                Some(batch) => batch,
            };
            let mut is_last = false;
            let mut overlaps = false;
            let mut is_misplaced = false;
            if let (Ok(batch), None) = (&mut batch, expected)
                && batch.span.magic == 2
            {
                let next = scan.peek().await.map_err(failed_at("read", &path, position))?.or(found.next);
                is_last = next.is_none();
                let is_checked = !instrument::planted!(damaged_offset_lengthens_log);
                let next = if is_last && scan.is_done() && is_checked { self.stopped_at() } else { next };
                if batch.span.base != found.walk.end {
                    self.restore_base(found, batch, next).await?;
                }
                let reaches = |limit: Option<Offset>| is_checked && limit.is_some_and(|it| it < batch.span.end());
                let reaches_next = reaches(next);
                // The log would end with this batch. If its offsets are damaged, that end claims records that it lacks.
                overlaps = reaches_next && found.next.is_none();
                // The next batch may have a raised base offset too, so the end of the segment is a second limit.
                let reaches_end = reaches(found.next.or(self.stopped_at()));
                is_misplaced = (reaches_next || reaches_end) && may_keep && batch.span.base > found.walk.end;
                // Another replica can tell whether this batch or an earlier one is wrong.
                is_misplaced |=
                    reaches_end && found.is_finished() && self.corruption.redundancy == Redundancy::OtherReplicas;
            }
            if let Ok(batch) = &mut batch
                && expected.is_none_or(|last| last == batch.span.last)
            {
                self.restore_epoch(found, batch).await?;
            }
            let due = found.walk.end;
            let checked = batch.as_ref().map_err(|bad| *bad).and_then(|batch| {
                let span = batch.span;
                if (crc || overlaps || may_keep) && !instrument::planted!(recovery_skips_crc) {
                    batch.check_crc()?;
                }
                // The CRC does not cover the base offset. Compaction never removes offsets before the newest batch, so
                // only the copy of a compacted log may have such a gap. An offset more than 2^31 above the base cannot
                // belong to this segment.
                let suspects_gaps = is_last || may_keep || self.is_never_compacted;
                let leaps = suspects_gaps && span.base > found.walk.end && span.end() > self.how.high_watermark;
                let compacted = self.config.compacted || self.how.compacted(self.config);
                let is_out_of_range = span.last.0 - found.segment.base.0 > i64::from(i32::MAX);
                if (leaps && !found.trusted && !compacted) || is_out_of_range || is_misplaced {
                    return Err(BadBatch::Offsets { base: span.base, last: span.last, expected: found.walk.end });
                }
                if span.epoch > self.how.epoch_max {
                    return Err(BadBatch::Future { epoch: span.epoch, latest: self.how.epoch_max });
                }
                found.walk.step(&span)?;
                Ok(span)
            });
            match checked {
                Ok(span) if expected.take().is_some_and(|last| last != span.last) => return Ok(false),
                Ok(span) => {
                    has_gap |= span.base > due;
                    self.recovery.batches += u64::from(crc);
                    if found.rebuilt {
                        found.segment.note(&span, position, self.config.index_interval_bytes);
                    } else {
                        found.segment.time.note(span.last, span.max_timestamp, false);
                    }
                    let marker = span.producer.and_then(|producer| producer.marker);
                    if marker.is_some_and(|marker| marker.outcome == Outcome::Abort) {
                        self.aborting.insert(found.segment.base);
                    }
                    self.note_epoch(&span);
                }
                Err(_) if expected.is_some() => return Ok(false),
                Err(bad) => {
                    let mut unread = batch.map_or_else(|_| Chunks::new(), |batch| batch.bytes);
                    unread.append(scan.into_unread());
                    if !self.skip_corruption(found, bad, unread).await? {
                        // A raised base offset passes for a gap, and makes the batches behind it look misplaced.
                        if has_gap && matches!(bad, BadBatch::Offsets { .. }) {
                            self.note_doubtful(found.segment.base, position, bad.into()).await?;
                        }
                        found.bad = Some(bad);
                        break;
                    }
                    scan = Scan::new(self.disk, &file, found.walk.position, found.len);
                }
            }
        }
        // The expected batch does not exist: the index points behind the end.
        Ok(expected.is_none())
    }

    /// Where the log ended at a clean stop, if the checkpoint and the name of the producers' last snapshot agree on it.
    pub(super) fn stopped_at(&self) -> Option<Offset> {
        self.snapshots.last().copied().filter(|at| self.how.clean && *at == self.how.recovery_point)
    }
}
