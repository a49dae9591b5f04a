//! Removes expired records, and flushes appended ones after `flush.ms`.

use protocol::Monotonic;
use replication::{Event, Role};

use super::state::HostedPartition;
use crate::shard::context::Context;

impl HostedPartition {
    /// Raises the log start to the first record that retention keeps, at leaders and followers alike, and removes the
    /// segments below it.
    pub fn retain(&mut self, ctx: &mut Context) {
        if self.closed || self.view.role == Role::Offline || self.is_cutting() || self.cleaning.is_running {
            return;
        }
        if let Some((offset, why)) = self.log.expired(self.view.high_watermark, ctx.now.wall) {
            hooks::sometimes!("log_expired");
            tracing::info!(partition = %self.name, start = %offset, ?why, "records expired");
            self.log.raise_log_start(offset);
            self.store_start(ctx);
            self.run(ctx, Event::LogStart { offset });
        }
        self.log.trim(ctx.now.wall);
        self.settle(ctx);
    }

    /// Starts the time of `flush.ms` for appended records, unless it is already running.
    pub fn unflushed(&mut self, now: Monotonic) {
        if let (Some(interval), None) = (self.upkeep.flush_interval, self.flush_at) {
            self.flush_at = Some(now + interval);
        }
    }

    /// Flushes the log if records have been unflushed for `flush.ms`. A flush that fails is repeated after the same
    /// time.
    pub fn flush_if_due(&mut self, now: Monotonic) {
        // A time that stayed in the past would keep the shard busy until the log has closed.
        if self.flush_at.take_if(|at| *at <= now).is_some() && !self.closed {
            hooks::sometimes!("log_flushed_by_time");
            self.flush_at = self.upkeep.flush_interval.map(|interval| now + interval);
            self.log.flush();
        }
    }
}
