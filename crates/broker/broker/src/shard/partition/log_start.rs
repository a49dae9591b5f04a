//! Makes a new log start offset durable: first in the partition's leader epoch checkpoint, then in
//! `log-start-offset-checkpoint`. In the other order, log recovery would mistake the new offset for corruption.

use instrument::inject;
use protocol::{ErrorCode, Offset};
use replication::Token;

use super::state::HostedPartition;
use super::waiting::Purpose;
use crate::shard::checkpoint::LogStart;
use crate::shard::context::Context;

impl HostedPartition {
    /// Starts the first write if the log start offset has changed. The caller must call
    /// [`Self::process_pending_events`] on the partition.
    pub(crate) fn store_start(&mut self) {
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

    /// Requests the second write, after the leader epoch checkpoint has stored `start`.
    pub(super) fn checkpoint_log_start(&mut self, ctx: &mut Context, start: Offset) {
        if self.is_switching {
            // The offset is stored again when the move to another log directory has ended.
            self.start.requested = self.start.stored;
            return;
        }

        let of = (self.id, self.opening);
        ctx.starts.push(LogStart { of, name: self.name.clone(), start, directory: self.place.directory });
    }

    /// Handles the end of the writes, and completes the DeleteRecords requests that waited for them. `done` is false if
    /// the disk was full.
    pub(crate) fn handle_log_start_checkpointed(&mut self, ctx: &mut Context, start: Offset, done: bool) {
        if done {
            self.start.stored = start;
        } else {
            // The next call of `retry` stores the offset again.
            self.start.requested = self.start.stored;
        }

        let stored = self.start.stored;
        let ready = |(needed, _): &mut (Offset, Token)| !done || *needed <= stored;
        // Each request gets the low watermark that was saved with it, because the current one is unknown if this
        // replica is no longer the leader.
        for (mut low, token) in self.start.waiting.extract_if(.., ready).collect::<Vec<_>>() {
            inject!(low_watermark_read_again, low = self.machine.low_watermark());
            self.complete_deletion(token, if done { Ok(low) } else { Err((ErrorCode::KafkaStorageError, low)) });
        }
        self.process_pending_events(ctx);
    }
}
