//! What a partition remembers of its cleanings.

use std::sync::Arc;

use instrument::inject;
use protocol::Offset;
use storage::CompactionRecord;

use super::request::CleaningEnd;

#[derive(Debug, Default)]
pub struct CleaningState {
    /// The first dirty offset; `None` if the log was never cleaned.
    pub cleaned: Option<Offset>,
    /// Whether a cleaner works on the log. Retention then waits.
    pub is_running: bool,
    /// Whether a cleaning has failed.
    pub has_failed: bool,
    /// Whether the first dirty offset was lowered since it was last reported to the checkpoint.
    is_lowered: bool,
    /// How many such reports are not durable yet.
    unstored: u32,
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
        self.cleaned = if self.is_lowered { Some(log_start) } else { checkpointed };
        let cleaned = self.cleaned.unwrap_or(Offset::ZERO);
        inject!(cleaner_checkpoint_believed, return cleaned);

        match record {
            None => cleaned,
            Some(record) if record.cleaned >= cleaned => record.dropped_below.min(active),
            // The checkpoint is corrupt, or a release that writes no record has compacted the log since.
            Some(record) => {
                self.cleaned = Some(record.cleaned);
                cleaned
            }
        }
    }

    /// Whether the checkpoint may have a higher first dirty offset. Nothing is appended then: a start would take those
    /// records for clean, and remove their tombstones without the older values.
    pub fn waits_for_checkpoint(&self) -> bool {
        inject!(append_counts_as_clean if self.is_lowered || self.unstored > 0, return false);
        self.is_lowered || self.unstored > 0
    }

    /// Whether the checkpoint must be written at once. [`Self::lowered_stored`] follows.
    pub fn take_lowered(&mut self) -> bool {
        self.unstored += u32::from(self.is_lowered);
        std::mem::take(&mut self.is_lowered)
    }

    pub const fn lowered_stored(&mut self) {
        self.unstored -= 1;
    }

    /// Begins a cleaning. It goes on as long as two hold the result.
    pub fn begin(&mut self) -> Arc<()> {
        self.is_running = true;
        Arc::clone(self.alive.insert(Arc::new(())))
    }

    /// The log was cut, and now ends at `end`.
    pub fn cut(&mut self, end: Offset) {
        self.alive = None;
        inject!(cut_keeps_cleaned_offset, return);
        self.is_lowered |= self.cleaned.is_some_and(|cleaned| cleaned > end);
        self.cleaned = self.cleaned.map(|cleaned| cleaned.min(end));
    }

    pub fn end(&mut self, end: CleaningEnd) {
        let undisturbed = self.alive.take().is_some();
        self.is_running = false;
        match end {
            CleaningEnd::Clean(to) if undisturbed => self.cleaned = Some(to),
            CleaningEnd::Clean(_) | CleaningEnd::Outrun => {}
            CleaningEnd::Failed => self.has_failed = undisturbed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_ends_a_cleaning_and_lowers_what_is_clean() {
        let mut state = CleaningState::default();
        drop(state.begin());
        state.end(CleaningEnd::Clean(Offset(50)));
        assert_eq!(state.cleaned, Some(Offset(50)));
        let alive = state.begin();
        assert_eq!(Arc::strong_count(&alive), 2);
        state.cut(Offset(40));
        assert_eq!(Arc::strong_count(&alive), 1, "the cleaner gives up");
        state.end(CleaningEnd::Clean(Offset(60)));
        assert_eq!((state.cleaned, state.is_running), (Some(Offset(40)), false));
        assert!(state.is_lowered);
    }

    #[test]
    fn appends_wait_for_the_checkpoint_of_the_last_cut() {
        let mut state = CleaningState { cleaned: Some(Offset(50)), ..CleaningState::default() };
        for (end, is_lowered) in [(50, false), (40, true), (30, true)] {
            state.cut(Offset(end));
            assert_eq!((state.waits_for_checkpoint(), state.take_lowered()), (is_lowered, is_lowered));
        }
        for waits in [true, false] {
            state.lowered_stored();
            assert_eq!(state.waits_for_checkpoint(), waits);
        }
    }

    #[test]
    fn the_record_of_a_log_limits_the_checkpoint_and_tells_which_tombstones_are_gone() {
        let restored = |checkpointed, record| {
            let mut state = CleaningState::default();
            let dropped_below = state.restore(Some(Offset(checkpointed)), record, Offset::ZERO, Offset(30));
            (state.cleaned.unwrap().0, dropped_below.0)
        };
        let record = Some(CompactionRecord { cleaned: Offset(20), dropped_below: Offset(7) });

        assert_eq!(restored(20, record), (20, 7));
        assert_eq!(restored(10, record), (10, 7), "a truncation has lowered the checkpoint");
        assert_eq!(restored(28, record), (20, 28), "a flipped bit has raised the checkpoint");
        assert_eq!(restored(20, None), (20, 20));
    }

    #[test]
    fn the_checkpoint_of_a_longer_log_does_not_count() {
        let restored = |checkpointed| {
            let mut state = CleaningState::default();
            state.restore(Some(Offset(checkpointed)), None, Offset(5), Offset(30));
            (state.cleaned, state.is_lowered)
        };
        assert_eq!(restored(30), (Some(Offset(30)), false));
        assert_eq!(restored(31), (Some(Offset(5)), true));
    }
}
