//! The last stable offset (KIP-98): all records below it are committed, and their transactions are decided. Consumers
//! with `read_committed` read up to there.

use protocol::Offset;

use super::effect::Effects;
use super::event::WatchKind;
use super::replica::Replica;

impl Replica {
    /// Computes the last stable offset. If the log begins inside an open transaction, it may be the log's start.
    pub(super) fn find_last_stable(&self) -> Offset {
        if self.truncating {
            // The truncation may have removed markers, so that their transactions are open again. Only the log can
            // tell.
            return self.log_start_offset;
        }
        let first = self.undecided.first().unwrap_or(self.high_watermark);
        first.clamp(self.log_start_offset, self.high_watermark)
    }

    /// Updates the last stable offset at the end of each step.
    pub(super) fn stable_moved(&mut self, out: &mut Effects) {
        self.undecided.committed(self.high_watermark);
        let offset = self.find_last_stable();
        let before = std::mem::replace(&mut self.last_stable_offset, offset);
        if offset > before {
            self.fire_reached(WatchKind::LastStable, offset, out);
        }
    }
}
