//! Chooses the next part of a log that the scrubber verifies, and takes the result.

use protocol::{Offset, Timestamp};

use super::Log;
use crate::scrub::{ScrubPlan, Scrubbed};

/// Linux has written a page back after this time. Reading it earlier would force that write.
const WRITEBACK_MS: i64 = 30_000;

impl Log {
    /// Plans the verification of the batches from the offset `from` on; `None` if nothing is left. The active segment
    /// is only verified while nobody writes to it.
    pub fn plan_scrub(&self, from: Offset, now: Timestamp) -> Option<ScrubPlan> {
        if self.available().is_err() || self.replacements.is_running() {
            return None;
        }

        let from = from.max(self.log_start_offset);
        let later = &self.segments[self.segments.partition_point(|segment| segment.end <= from)..];
        let segment = later.iter().find(|it| it.size > 0 && !self.corruption.segments.contains(&it.base))?;
        let is_at_rest = segment.modified_at.is_none_or(|at| now.0.saturating_sub(at.0) >= WRITEBACK_MS);
        let is_closed = segment.end <= self.recovery_point && segment.id != self.segments.last()?.id;
        if segment.written_bytes < segment.size || !(is_closed || is_at_rest) {
            return None;
        }

        Some(ScrubPlan {
            segment: segment.id,
            truncation_count: self.truncations.completed_count,
            path: segment.path(&self.dir),
            positions: segment.position_bounds(from.max(segment.base)).0..segment.size,
            offsets: segment.offsets(),
            from,
            epochs: self.corruption.read_rules(&self.epochs).epochs.cloned(),
        })
    }

    /// Marks the segment for a repair if the scrubber has found it corrupt, and the log has not changed it meanwhile.
    pub fn finish_scrub(&mut self, scrubbed: &Scrubbed) {
        let is_unchanged = self.available().is_ok() && self.truncations.completed_count == scrubbed.truncation_count;
        if is_unchanged && let Some(error) = &scrubbed.error {
            self.check_read_error(scrubbed.segment, error);
        }
    }
}
