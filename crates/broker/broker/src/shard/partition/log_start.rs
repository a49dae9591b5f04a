//! Keeps the checkpoint of log starts up to date.

use instrument::inject;
use protocol::{ErrorCode, Offset};
use replication::Token;

use super::state::HostedPartition;
use super::waiting::Purpose;
use crate::shard::checkpoint::LogStart;
use crate::shard::context::Context;

impl HostedPartition {
    /// Begins to store the start of the log if it has changed, first in the leader epoch checkpoint. Recovery would
    /// otherwise take the new start for corruption. The caller must [settle](Self::settle) the partition.
    pub fn store_start(&mut self) {
        let start = self.log.log_start_offset();
        if start != self.start.requested && !self.is_switching {
            self.start.requested = start;
            inject!(log_start_not_stored, {
                self.start.stored = start;
                return;
            });
            let ticket = self.log.store_log_start();
            self.tickets.insert(ticket, Purpose::LogStart(start));
        }
    }

    /// Reports a start that the leader epoch checkpoint has to the checkpoint of log starts.
    pub(super) fn checkpoint_start(&mut self, ctx: &mut Context, start: Offset) {
        if self.is_switching {
            // The end of the move reports the start again.
            self.start.requested = self.start.stored;
            return;
        }
        let of = (self.id, self.opening);
        ctx.starts.push(LogStart { of, name: self.name.clone(), start, directory: self.place.directory });
    }

    /// The checkpoint has the start, or (`done` is false) there was no room to write it.
    pub fn start_stored(&mut self, ctx: &mut Context, start: Offset, done: bool) {
        if done {
            self.start.stored = start;
        } else {
            // The next call of `retry` reports the start again.
            self.start.requested = self.start.stored;
        }
        let stored = self.start.stored;
        let ready = |(needed, _): &mut (Offset, Token)| !done || *needed <= stored;
        // Each deletion gets the low watermark that completed it. The present low watermark is unknown if this replica
        // no longer leads.
        for (mut low, token) in self.start.waiting.extract_if(.., ready).collect::<Vec<_>>() {
            inject!(low_watermark_read_again, low = self.machine.low_watermark());
            self.complete_deletion(token, if done { Ok(low) } else { Err((ErrorCode::KafkaStorageError, low)) });
        }
        self.settle(ctx);
    }
}
