//! The last stable offset (KIP-98). All records below it are replicated, and their transactions have been committed or
//! aborted. Consumers with `read_committed` read up to this offset.

use protocol::Offset;

use super::effect::Effects;
use super::event::WatchKind;
use super::replica::Replica;

impl Replica {
    /// Computes the last stable offset. If the log starts inside an open transaction, that is the log start offset.
    pub(super) fn compute_last_stable_offset(&self) -> Offset {
        if self.is_truncating {
            // The truncation may remove transaction markers, which reopens their transactions. Which ones is not known
            // until the log reports the result, so nothing is stable until then.
            return self.log_start_offset;
        }

        let first = self.undecided.first().unwrap_or(self.high_watermark);
        first.clamp(self.log_start_offset, self.high_watermark)
    }

    /// Updates the last stable offset, and wakes the fetches that were waiting for it. Runs after every event.
    pub(super) fn update_last_stable_offset(&mut self, out: &mut Effects) {
        self.undecided.committed(self.high_watermark);
        let offset = self.compute_last_stable_offset();
        let before = std::mem::replace(&mut self.last_stable_offset, offset);
        if offset > before {
            self.complete_watches(WatchKind::LastStable, offset, out);
        }
    }
}
