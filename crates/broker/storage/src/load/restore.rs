//! Restores the two fields of a batch that its CRC does not cover: the base offset and the leader epoch. Otherwise the
//! log would end at this batch, or at the sound one behind it.

use ::log::{BatchSpan, LeaderEpochCache};
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, LeaderEpoch, Offset};
use runtime::OpenMode;

use super::{Found, Loader, failed, failed_at};
use crate::batches::{EPOCH_AT, Stored, peek};
use crate::corruption::Redundancy;
use crate::error::OpenError;
use crate::names::{FileName, Kind};
use crate::verify::Flaw;

impl Loader<'_> {
    /// Restores the base offset of a batch if its neighbours determine it. `next` is that of the batch after it, or the
    /// end of the log. In a compacted log they do not, because offsets are missing.
    pub(super) async fn restore_base(
        &mut self,
        found: &Found,
        batch: &mut Stored,
        next: Option<Offset>,
    ) -> Result<(), OpenError> {
        let due = found.walk.end;
        let end = due.plus(batch.span.end().0 - batch.span.base.0);
        if next != Some(end) || batch.check_crc().is_err() {
            return Ok(());
        }
        batch.span.base = due;
        batch.span.last = end.plus(-1);
        self.overwrite(found, due, 0, &due.0.to_be_bytes()).await
    }

    /// Restores the epoch of a batch if it is out of order and the one in the file of epochs is not. Above the recovery
    /// point that file may be older than the batch, so it counts only if another replica can confirm the result.
    pub(super) async fn restore_epoch(&mut self, found: &Found, batch: &mut Stored) -> Result<(), OpenError> {
        let span = batch.span;
        let is_durable = found.trusted || span.end() <= self.how.recovery_point;
        let stored = self.stored_epochs.as_ref().and_then(|epochs| epochs.epoch_of(span.base));
        let may_restore = is_durable || self.corruption.redundancy == Redundancy::OtherReplicas;
        let Some(due) = stored.filter(|due| may_restore && ![*due, LeaderEpoch::NONE].contains(&span.epoch)) else {
            return Ok(());
        };
        if instrument::planted!(damaged_epoch_believed) {
            return Ok(());
        }
        let is_in_place = found.walk.end <= span.base && found.next.is_none_or(|next| span.end() <= next);
        if !is_in_place || batch.check_crc().is_err() {
            return Ok(());
        }
        let before = self.epochs.last().map_or(LeaderEpoch::NONE, |last| last.0);
        let after = self.later_epoch(found, found.walk.position + u64::from(span.size)).await?;
        // No batch limits the epoch of the last one. The file does, if another replica can confirm the result.
        let is_limited = is_durable && self.corruption.redundancy == Redundancy::OtherReplicas;
        let in_order = before..=after.unwrap_or(if is_limited { due } else { self.how.epoch_max });
        let is_wrong = !in_order.contains(&span.epoch) && in_order.contains(&due) && (is_durable || after.is_some());

        let flaw = Flaw::Epoch { base: span.base, stated: span.epoch, due };
        // A file that is older than the batch has neither the batch's epoch nor one that begins behind the batch.
        let latest = self.stored_epochs.as_ref().and_then(LeaderEpochCache::latest);
        let is_file_current = is_durable || latest.is_some_and(|it| span.epoch <= it.epoch || span.end() <= it.start);
        // One segment is enough to find out who is right.
        let is_first_contradiction = !is_wrong && is_file_current && !self.epochs_contradicted;
        if is_first_contradiction || is_wrong {
            self.note_doubtful(found.segment.base, found.walk.position, flaw).await?;
        }
        if !is_wrong {
            self.epochs_contradicted |= is_durable;
            return Ok(());
        }
        batch.span.epoch = due;
        self.overwrite(found, span.base, EPOCH_AT as u64, &due.0.to_be_bytes()).await
    }

    /// The epoch of a batch from `position` on. The first one may be corrupt too, so a batch is preferred whose epoch
    /// the file of epochs or the previous batch confirms.
    async fn later_epoch(&self, found: &Found, mut position: u64) -> Result<Option<LeaderEpoch>, OpenError> {
        let mut first = None;
        let mut previous = None;
        while position <= found.len
            && let Some(span) = self.header_at(found, position).await?
        {
            let stored = self.stored_epochs.as_ref().and_then(|epochs| epochs.epoch_of(span.base));
            if [stored, previous].contains(&Some(span.epoch)) {
                return Ok(Some(span.epoch));
            }
            first = first.or(Some(span.epoch));
            previous = Some(span.epoch);
            position += u64::from(span.size);
        }
        Ok(first)
    }

    /// The header of the batch at `position`; at the end of the segment, that of the next segment's first batch.
    async fn header_at(&self, found: &Found, position: u64) -> Result<Option<BatchSpan>, OpenError> {
        let (base, position) = match found.next {
            Some(next) if position == found.len => (next, 0),
            _ => (found.segment.base, position),
        };
        let path = FileName::new(base, Kind::Log).path(self.dir);
        let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(failed("open", &path))?;
        let header = self.disk.read_at(&file, position, HEADER_SIZE as u64).await;
        let header = header.map_err(failed_at("read", &path, position))?;
        Ok(peek(&header, u64::MAX).ok().flatten())
    }

    /// Writes `field` at `at` within the batch that the walk has reached.
    async fn overwrite(&mut self, found: &Found, base: Offset, at: u64, field: &[u8]) -> Result<(), OpenError> {
        let path = found.segment.path(self.dir);
        let position = found.walk.position + at;
        let bytes = Chunks::from(field.to_vec());
        self.disk.write_at(&found.file, position, bytes).await.map_err(failed_at("write", &path, position))?;
        self.disk.sync(&found.file).await.map_err(failed("sync", &path))?;
        self.recovery.restored.push(base);
        Ok(())
    }
}
