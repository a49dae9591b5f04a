//! Removes expired records and producers, and flushes appended records after `flush.ms`.

use std::time::Duration;

use instrument::inject;
use protocol::{Monotonic, Offset};
use replication::{Event, Role};
use runtime::Fact;

use super::state::HostedPartition;
use crate::shard::conditions::is_stepped;
use crate::shard::context::Context;
use crate::shard::hold::are_logs_held;

impl HostedPartition {
    /// Applies retention, on leaders and followers alike: advances the log start offset to the first retained record,
    /// and deletes the segments below it.
    pub(crate) fn apply_retention(&mut self, ctx: &mut Context) {
        if self.closed || self.view.role == Role::Offline || self.is_truncating() || self.cleaning.is_running {
            return;
        }
        if are_logs_held(&ctx.env) {
            return;
        }

        let mut now = ctx.now.wall;
        inject!(retention_early, now.0 += 1_500);
        inject!(retention_early_after_clock_step if is_stepped(ctx.now), now.0 += 1_500);
        if let Some((offset, why)) = self.log.expired(self.view.high_watermark, now) {
            instrument::sometimes!("log_expired");
            tracing::info!(partition = %self.name, start = %offset, ?why, "records expired");
            self.log.raise_log_start(offset);
            self.store_start();
            self.run(ctx, Event::LogStart { offset });
        }

        inject!(compacted_log_never_trimmed if !self.log.config().retention.delete, {
            return self.process_pending_events(ctx);
        });
        inject!(follower_keeps_segments if self.view.role == Role::Follower, return self.process_pending_events(ctx));
        self.log.trim(ctx.now.wall);
        self.process_pending_events(ctx);
    }

    /// Removes the state of the producers that have written nothing for `age`.
    pub fn expire_producers(&mut self, ctx: &Context, mut age: Duration) {
        inject!(followers_keep_producers if self.view.role == Role::Follower, return);
        inject!(producer_expires_early, age /= 4);

        let mut known = Vec::new();
        if ctx.env.observed() {
            let producers = self.log.producers().iter();
            known.extend(producers.map(|(id, state)| (id, state.window().last().map_or(Offset::NONE, |it| it.end))));
        }
        self.log.expire_producers(ctx.now.wall, age);
        self.report_producer_count(ctx);
        for (id, last) in known.into_iter().filter(|(id, _)| self.log.producers().get(*id).is_none()) {
            ctx.env.report(Fact::ProducerExpired {
                partition: self.name.clone(),
                id,
                last,
                next: self.log.next_offset(),
            });
        }
    }

    /// Starts the `flush.ms` timer after an append. Of the new deadline and a running one, the earlier wins; the
    /// running one can be later if `flush.ms` was lowered.
    pub(crate) fn start_flush_timer(&mut self, now: Monotonic) {
        inject!(flush_keeps_former_time if self.flush_at.is_some(), return);
        if let Some(interval) = self.upkeep.flush_interval {
            self.flush_at = Some(self.flush_at.unwrap_or(Monotonic::NEVER).min(now + interval));
        }
    }

    /// Flushes the log if records have been unflushed for `flush.ms`. A failed flush is retried after the same
    /// interval.
    pub(crate) fn flush_if_due(&mut self, now: Monotonic) {
        // The deadline is cleared even for a closed log, because a deadline in the past would make the shard spin.
        if self.flush_at.take_if(|at| *at <= now).is_some() && !self.closed {
            instrument::sometimes!("log_flushed_by_time");
            if self.log.recovery_point() < self.view.log_end_offset {
                self.arm_guard("flush-ms", self.view.log_end_offset);
            }
            self.flush_at = self.upkeep.flush_interval.map(|interval| now + interval);
            inject!(no_flush_by_time, return);
            self.log.flush();
        }
    }
}
