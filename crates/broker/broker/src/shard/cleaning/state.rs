//! The compaction state of one partition.

use std::sync::Arc;

use instrument::inject;
use protocol::Offset;
use storage::CompactionRecord;

use super::request::CleaningEnd;

#[derive(Debug, Default)]
pub struct CleaningState {
    /// The first dirty offset; `None` if the log was never cleaned.
    pub first_dirty_offset: Option<Offset>,
    /// Whether the log is being cleaned. Retention is paused meanwhile.
    pub is_running: bool,
    /// Whether a cleaning has failed, which makes the log uncleanable.
    pub has_failed: bool,
    /// Whether the first dirty offset was lowered since it was last reported to the checkpoint.
    is_lowered: bool,
    /// The number of checkpoint writes of a lowered offset that are not durable yet.
    pending_writes: u32,
    /// Shared with the running cleaning. Dropping it tells the cleaner to abort.
    alive: Option<Arc<()>>,
}

impl CleaningState {
    /// Takes the first dirty offset of the checkpoint, as far as the log's `record` confirms it. Returns the offset
    /// below which earlier processes may have removed markers or tombstones.
    pub fn restore(
        &mut self,
        checkpointed: Option<Offset>,
        record: Option<CompactionRecord>,
        log_start: Offset,
        active: Offset,
    ) -> Offset {
        // No cleaning ends in the active segment. If the offset is above its base, the log was truncated or replaced
        // since, and all of it is dirty.
        self.is_lowered = checkpointed.is_some_and(|cleaned| cleaned > active.max(log_start));
        self.first_dirty_offset = if self.is_lowered { Some(log_start) } else { checkpointed };
        let cleaned = self.first_dirty_offset.unwrap_or(Offset::ZERO);
        inject!(cleaner_checkpoint_believed, return cleaned);

        match record {
            None => cleaned,
            Some(record) if record.cleaned >= cleaned => record.dropped_below.min(active),
            // The checkpoint is corrupt, or a release that writes no record has compacted the log since.
            Some(record) => {
                self.first_dirty_offset = Some(record.cleaned);
                cleaned
            }
        }
    }

    /// Whether the cleaner's checkpoint may hold a higher first dirty offset than the true one. Nothing may be appended
    /// meanwhile, because of this sequence:
    /// 1. The log is clean up to offset 100, and is truncated to 80.
    /// 2. A tombstone is appended at 80, and the broker crashes before the checkpoint is written.
    /// 3. After the restart, the tombstone counts as clean. It is removed, but the older values of its key stay.
    pub(crate) fn waits_for_checkpoint(&self) -> bool {
        inject!(append_counts_as_clean if self.is_lowered || self.pending_writes > 0, return false);
        self.is_lowered || self.pending_writes > 0
    }

    /// Returns whether the checkpoint must be written immediately. If so, the caller must call
    /// [`Self::handle_dirty_offset_checkpointed`] once the write is durable.
    pub(crate) fn take_lowered(&mut self) -> bool {
        self.pending_writes += u32::from(self.is_lowered);
        std::mem::take(&mut self.is_lowered)
    }

    pub const fn handle_dirty_offset_checkpointed(&mut self) {
        self.pending_writes -= 1;
    }

    /// Begins a cleaning. The cleaner continues only while this state also holds the returned `Arc`.
    pub fn begin(&mut self) -> Arc<()> {
        self.is_running = true;
        Arc::clone(self.alive.insert(Arc::new(())))
    }

    pub fn abort(&mut self) {
        self.alive = None;
    }

    /// Aborts the running cleaning, and lowers the first dirty offset to `end` if it is higher.
    pub fn truncate_to(&mut self, end: Offset) {
        self.abort();
        inject!(cut_keeps_cleaned_offset, return);
        self.is_lowered |= self.first_dirty_offset.is_some_and(|cleaned| cleaned > end);
        self.first_dirty_offset = self.first_dirty_offset.map(|cleaned| cleaned.min(end));
    }

    pub fn end(&mut self, end: CleaningEnd) {
        let was_not_aborted = self.alive.take().is_some();
        self.is_running = false;
        match end {
            CleaningEnd::Clean(to) if was_not_aborted => self.first_dirty_offset = Some(to),
            CleaningEnd::Clean(_) | CleaningEnd::Interrupted => {}
            CleaningEnd::Failed => self.has_failed = was_not_aborted,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncation_aborts_the_cleaning_and_lowers_the_first_dirty_offset() {
        let mut state = CleaningState::default();
        drop(state.begin());
        state.end(CleaningEnd::Clean(Offset(50)));
        assert_eq!(state.first_dirty_offset, Some(Offset(50)));

        let alive = state.begin();
        assert_eq!(Arc::strong_count(&alive), 2);
        state.truncate_to(Offset(40));
        assert_eq!(Arc::strong_count(&alive), 1, "the cleaner gives up");
        state.end(CleaningEnd::Clean(Offset(60)));
        assert_eq!((state.first_dirty_offset, state.is_running), (Some(Offset(40)), false));
        assert!(state.is_lowered);
    }

    #[test]
    fn appends_wait_until_every_lowered_first_dirty_offset_is_checkpointed() {
        let mut state = CleaningState { first_dirty_offset: Some(Offset(50)), ..CleaningState::default() };
        for (end, is_lowered) in [(50, false), (40, true), (30, true)] {
            state.truncate_to(Offset(end));
            assert_eq!((state.waits_for_checkpoint(), state.take_lowered()), (is_lowered, is_lowered));
        }
        for waits in [true, false] {
            state.handle_dirty_offset_checkpointed();
            assert_eq!(state.waits_for_checkpoint(), waits);
        }
    }

    #[test]
    fn the_record_of_a_log_limits_the_checkpoint_and_tells_which_tombstones_are_gone() {
        let restored = |checkpointed, record| {
            let mut state = CleaningState::default();
            let dropped_below = state.restore(Some(Offset(checkpointed)), record, Offset::ZERO, Offset(30));
            (state.first_dirty_offset.unwrap().0, dropped_below.0)
        };
        let record = Some(CompactionRecord { cleaned: Offset(20), dropped_below: Offset(7) });

        assert_eq!(restored(20, record), (20, 7));
        assert_eq!(restored(10, record), (10, 7), "a truncation has lowered the checkpoint");
        assert_eq!(restored(28, record), (20, 28), "a flipped bit has raised the checkpoint");
        assert_eq!(restored(20, None), (20, 20));
    }

    #[test]
    fn a_checkpoint_above_the_active_segment_base_makes_the_whole_log_dirty() {
        let restored = |checkpointed| {
            let mut state = CleaningState::default();
            state.restore(Some(Offset(checkpointed)), None, Offset(5), Offset(30));
            (state.first_dirty_offset, state.is_lowered)
        };
        assert_eq!(restored(30), (Some(Offset(30)), false));
        assert_eq!(restored(31), (Some(Offset(5)), true));
    }
}
