//! Restores the two header fields that a batch's CRC does not cover: the base offset and the leader epoch. Without
//! this, the log would be truncated at the affected batch, or at the valid batch after it.

use ::log::{BatchSpan, LeaderEpochCache};
use instrument::inject;
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, LeaderEpoch, Offset};
use runtime::OpenMode;

use super::{Loader, LoadingSegment, disk_error, disk_error_at};
use crate::batches::{EPOCH_POSITION, StoredBatch, peek_header};
use crate::corruption::Redundancy;
use crate::error::OpenError;
use crate::names::{FileKind, FileName};
use crate::verify::Flaw;

impl Loader<'_> {
    /// Restores a wrong base offset if the batch exactly fills the offsets between its neighbours. `next` is the base
    /// offset of the following batch, or the log end offset. Next to a compaction gap, the value cannot be determined.
    pub(super) async fn restore_base_offset(
        &mut self,
        loading: &LoadingSegment,
        batch: &mut StoredBatch,
        next: Option<Offset>,
    ) -> Result<(), OpenError> {
        let expected = loading.walk.end;
        if batch.span.base == expected {
            return Ok(());
        }
        let end = expected.plus(batch.span.end().0 - batch.span.base.0);
        if next != Some(end) || batch.check_crc().is_err() {
            return Ok(());
        }
        batch.span.base = expected;
        batch.span.last = end.plus(-1);
        self.overwrite_field(loading, expected, 0, &expected.0.to_be_bytes()).await
    }

    /// Restores a batch's leader epoch from the checkpoint, if the batch's epoch is out of order among its neighbours
    /// and the checkpoint's epoch is not. Above the recovery point the checkpoint may be older than the batch, so there
    /// the following batch must confirm it.
    pub(super) async fn restore_epoch(
        &mut self,
        loading: &LoadingSegment,
        batch: &mut StoredBatch,
    ) -> Result<(), OpenError> {
        let span = batch.span;
        let is_durable = loading.is_trusted || span.end() <= self.how.recovery_point;
        let stored = self.stored_epochs.as_ref().and_then(|epochs| epochs.epoch_of(span.base));
        let may_restore = is_durable || self.corruption.redundancy != Redundancy::Unmanaged;
        let Some(expected) =
            stored.filter(|expected| may_restore && ![*expected, LeaderEpoch::NONE].contains(&span.epoch))
        else {
            return Ok(());
        };
        inject!(damaged_epoch_believed, return Ok(()));
        let is_in_place = loading.walk.end <= span.base && loading.next_base.is_none_or(|next| span.end() <= next);
        if !is_in_place || batch.check_crc().is_err() {
            return Ok(());
        }

        // The batch and the checkpoint disagree. The neighbouring batches decide which of them is wrong.
        let previous_epoch = self.batch_epoch_starts.last().map_or(LeaderEpoch::NONE, |last| last.0);
        let following_epoch = self.following_epoch(loading, loading.walk.position + u64::from(span.size)).await?;
        // The last batch has no successor to bound its epoch. The checkpoint does, if another replica can confirm the
        // result.
        let is_bounded_by_checkpoint = is_durable && self.corruption.redundancy == Redundancy::OtherReplicas;
        let highest_at_log_end = if is_bounded_by_checkpoint { expected } else { self.how.epoch_max };
        let allowed_epochs = previous_epoch..=following_epoch.unwrap_or(highest_at_log_end);
        let is_wrong = !allowed_epochs.contains(&span.epoch)
            && allowed_epochs.contains(&expected)
            && (is_durable || following_epoch.is_some());

        let flaw = Flaw::Epoch { base: span.base, stated: span.epoch, expected };
        // A checkpoint that is older than the batch has neither the batch's epoch, nor an epoch that begins after the
        // batch.
        let latest = self.stored_epochs.as_ref().and_then(LeaderEpochCache::latest);
        let is_checkpoint_current =
            is_durable || latest.is_some_and(|it| span.epoch <= it.epoch || span.end() <= it.start);
        // Repairing one segment is enough to find out whether the checkpoint or the batches are right.
        let is_first_contradiction = !is_wrong && is_checkpoint_current && !self.epochs_contradicted;
        if is_first_contradiction || is_wrong {
            self.mark_suspect(loading.segment.base, loading.walk.position, flaw).await?;
        }
        // A follower finds a divergence by the epoch of its last batch. If that is uncertain, it fetches the batch
        // again.
        let is_uncommitted_last_batch = following_epoch.is_none() && span.base >= self.how.high_watermark;
        if is_first_contradiction && is_uncommitted_last_batch && !self.how.clean {
            self.corruption.unconfirmed_from.get_or_insert(span.base);
        }
        if !is_wrong {
            // A checkpoint that is right about a later epoch, which begins with the next batch, is not merely outdated.
            let next_stored = self.stored_epochs.as_ref().and_then(|epochs| epochs.epoch_of(span.end()));
            let is_next_confirmed = following_epoch.is_some_and(|it| it > span.epoch && next_stored == Some(it));
            self.epochs_contradicted |= is_durable || is_next_confirmed;
            return Ok(());
        }
        batch.span.epoch = expected;
        self.overwrite_field(loading, span.base, EPOCH_POSITION as u64, &expected.0.to_be_bytes()).await
    }

    /// The leader epoch of the batches from the file position `position` on. The first of them may be corrupt too, so
    /// an epoch is preferred that the checkpoint or the preceding batch confirms.
    async fn following_epoch(
        &self,
        loading: &LoadingSegment,
        mut position: u64,
    ) -> Result<Option<LeaderEpoch>, OpenError> {
        let mut first = None;
        let mut previous = None;
        while position <= loading.file_len
            && let Some(span) = self.header_at(loading, position).await?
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

    /// The header of the batch at `position`. At the end of the segment, the first header of the next segment.
    async fn header_at(&self, loading: &LoadingSegment, position: u64) -> Result<Option<BatchSpan>, OpenError> {
        let (base, position) = match loading.next_base {
            Some(next) if position == loading.file_len => (next, 0),
            _ => (loading.segment.base, position),
        };
        let path = FileName::new(base, FileKind::Log).path(self.dir);
        let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(disk_error("open", &path))?;
        let header = self.disk.read_at(&file, position, HEADER_SIZE as u64).await;
        let header = header.map_err(disk_error_at("read", &path, position))?;
        Ok(peek_header(&header, u64::MAX).ok().flatten())
    }

    /// Durably overwrites a header field at the position `at` within the batch that the walk has reached.
    async fn overwrite_field(
        &mut self,
        loading: &LoadingSegment,
        base: Offset,
        at: u64,
        field: &[u8],
    ) -> Result<(), OpenError> {
        let path = loading.segment.path(self.dir);
        let position = loading.walk.position + at;
        let bytes = Chunks::from(field.to_vec());
        self.disk.write_at(&loading.file, position, bytes).await.map_err(disk_error_at("write", &path, position))?;
        self.disk.sync(&loading.file).await.map_err(disk_error("sync", &path))?;
        self.recovery.restored.push(base);
        Ok(())
    }
}
