//! Appends the records that a leader sent.

use protocol::{Chunks, ErrorCode};
use replication::{Event, FetchPosition, Fetched};

use super::state::HostedPartition;
use super::waiting::Incoming;
use crate::shard::context::Context;

impl HostedPartition {
    /// The position of the next fetch. There is none while a new log start is being written to the checkpoint, because
    /// the next Fetch reports it, nor while appends must wait for the cleaner's checkpoint.
    pub fn fetch_position(&self) -> Option<FetchPosition> {
        let stored = self.start.stored;
        let position = self.view.fetch?;
        if self.start.requested != stored || self.cleaning.waits_for_checkpoint() {
            return None;
        }
        Some(FetchPosition { log_start_offset: position.log_start_offset.min(stored), ..position })
    }

    /// Appends the records that the leader sent. Returns the error if the log refused them.
    pub fn append_fetched(&mut self, ctx: &mut Context, fetched: Fetched, records: Chunks) -> Option<ErrorCode> {
        self.traffic.replication_bytes_in += records.len() as u64;
        self.append_error = None;
        self.run_with(ctx, Event::Fetched(fetched), Incoming::Copied(records));
        self.append_error.take()
    }
}
