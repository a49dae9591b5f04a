//! Takes events through the machine of a partition.
//!
//! [`HostedPartition::run`] gives an event to the machine and carries out its effects in order. Events of the log that
//! result go back to the machine at once. After each step observers learn the difference between the old view of the
//! machine and the new one, so that no change can be forgotten.

use instrument::inject;
use protocol::{ErrorCode, NodeId, Offset};
use replication::{AlterPartition, Effect, Event, Role, View};
use runtime::{EffectPoint, Fact, Observation, Work, WorkPlace, effect};
use storage::AppendError;

use super::state::HostedPartition;
use super::waiting::{Incoming, Purpose};
use crate::controller_link::IsrChange;
use crate::shard::context::Context;
use crate::shard::message::ShardMessage;
use crate::shard::requests::produce::charge_validation;
use crate::variant::Variant;

impl HostedPartition {
    /// Gives an event to the machine, and then all events that result from it.
    pub fn run(&mut self, ctx: &mut Context, event: Event) {
        self.take(ctx, event, &mut None);
    }

    /// Like [`run`](Self::run), for an event that brings the records of an append.
    pub fn run_with(&mut self, ctx: &mut Context, event: Event, records: Incoming) {
        self.take(ctx, event, &mut Some(records));
    }

    fn take(&mut self, ctx: &mut Context, event: Event, incoming: &mut Option<Incoming>) {
        if self.events.is_empty() {
            self.step(ctx, event, incoming);
        } else {
            self.events.push_back((event, incoming.take().map(Box::new)));
        }
        self.settle(ctx);
    }

    /// Adds an event to the queue. The present run takes it.
    pub fn later(&mut self, event: Event) {
        self.events.push_back((event, None));
    }

    /// Processes the queued events and the events of the log until none is left.
    pub fn settle(&mut self, ctx: &mut Context) {
        if !self.touched {
            self.touched = true;
            ctx.touched.push(self.id);
        }
        loop {
            if let Some((event, incoming)) = self.events.pop_front() {
                self.step(ctx, event, &mut incoming.map(|records| *records));
            } else if let Some(event) = self.log.next_event() {
                self.log_event(ctx, event);
            } else {
                self.report_producer_count(ctx);
                return self.report_written();
            }
        }
    }

    /// `incoming` are the records of the append that the event leads to, if it does.
    fn step(&mut self, ctx: &mut Context, event: Event, incoming: &mut Option<Incoming>) {
        let _span = tracing::trace_span!("replica", partition = %self.name, event = %Variant(&event)).entered();
        let mut effects = std::mem::take(&mut ctx.effects);
        let mut leaves_follower_behind = match &event {
            Event::Appended { .. } => true,
            Event::FollowerFetch(fetch) => Some(fetch.offset) < self.machine.follower_end(fetch.replica),
            _ => false,
        };
        inject!(late_fetch_starts_lag if leaves_follower_behind && matches!(event, Event::FollowerFetch(_)), leaves_follower_behind = false);
        if leaves_follower_behind {
            self.recall_fetches(ctx, &mut effects);
        }
        let of_brokers = matches!(event, Event::Brokers(_));
        let is_isr_check = self.is_isr_check(ctx, &event);
        self.report_refused_shrink(&event);
        self.machine.step(ctx.now, event, &mut effects);
        if ctx.env.observed() {
            self.machine.check_invariants();
        }
        let view = self.machine.view();
        if is_isr_check {
            self.report_isr_check(&view);
        }
        if effects.iter().any(|effect| matches!(effect, Effect::Restart { .. })) {
            // The log loses all its records, durable or not. Observers learn it before the new ends, which the old log
            // could not explain.
            ctx.env.observe(Observation::Truncating { partition: self.name.clone(), to: Offset::ZERO });
        }
        if view != self.view {
            self.assess_truncation(&view);
            let before = std::mem::replace(&mut self.view, view);
            if before.leader_epoch != self.view.leader_epoch {
                self.mistrusted = false;
            } else if before.partition_epoch != self.view.partition_epoch && self.view.role == Role::Leader {
                ctx.isr_shrinks += u64::from(self.view.isr.len() < before.isr.len());
                ctx.isr_expands += u64::from(self.view.isr.len() > before.isr.len());
                if before.isr != self.view.isr {
                    let partition = &self.name;
                    let from = Ids(&before.isr);
                    let to = Ids(&self.view.isr);
                    tracing::info!(%partition, %from, %to, "in-sync replicas changed");
                }
            }
            self.observe(ctx, &before);
            self.notify_sessions(ctx, &before);
            let mut has_lost_leadership = before.role == Role::Leader && self.view.role != Role::Leader;
            inject!(load_unload_reorder, has_lost_leadership = false);
            inject!(hw_after_leadership_loss, has_lost_leadership = false);
            if has_lost_leadership {
                self.dismiss_coordinator(ctx);
            }
        }
        if of_brokers {
            // A follower that joined the ISR with an older registration has to be examined again.
            for parked_sessions in &self.parked_sessions {
                ctx.sessions.changed(parked_sessions.place, false);
            }
        }
        if !effects.is_empty() {
            for effect in effects.drain(..) {
                self.carry_out(ctx, effect, incoming);
            }
        }
        ctx.effects = effects;
    }

    /// Logs a truncation that leads to the view `after`, and decides whether the removed records need a backup.
    fn assess_truncation(&mut self, after: &View) {
        let View { log_end_offset: from, high_watermark, .. } = self.view;
        let to = after.log_end_offset;
        // An outdated follower of a compacted log copies all records again.
        let is_copied_again =
            self.log.config().compacted && to == Offset::ZERO && self.leader_high_watermark >= Some(from);
        self.may_truncate_committed = (to < high_watermark || self.is_in_doubt) && !is_copied_again;

        if to < high_watermark {
            tracing::warn!(partition = %self.name, %from, %to, %high_watermark, "truncating below the high watermark");
        } else if to < from {
            // After a crash the high watermark is that of the last checkpoint, so these may be committed records too.
            tracing::info!(partition = %self.name, %from, %to, "truncating to match the leader");
        }
    }

    pub fn carry_out(&mut self, ctx: &mut Context, effect: Effect, incoming: &mut Option<Incoming>) {
        if matches!(effect, Effect::Append { .. }) && self.must_hold_appends() {
            self.held_appends.push_back((effect, incoming.take()));
            return;
        }
        let point = point(&effect);
        ctx.env.before(point);
        self.carry_out_now(ctx, effect, incoming);
        ctx.env.after(point);
    }

    /// Whether the log is being truncated, or the cleaner's checkpoint would count new records as clean. The first
    /// dirty offset may fall after a Fetch was sent, or because of its response.
    fn must_hold_appends(&self) -> bool {
        self.is_cutting() || self.cleaning.waits_for_checkpoint()
    }

    /// Carries out the appends that were held, if they need not wait any longer.
    pub fn release_appends(&mut self, ctx: &mut Context) {
        for (effect, mut incoming) in std::mem::take(&mut self.held_appends) {
            self.carry_out(ctx, effect, &mut incoming);
        }
    }

    /// Tells simulated thread pools that Kafka would hold the lock of this log for the work that follows.
    pub fn enter_log(&self, ctx: &Context) {
        let waits_for_fsync = self.log.config().flush_messages.is_some();
        ctx.env.work_at(WorkPlace::InsideLog { partition: self.id, waits_for_fsync });
    }

    fn carry_out_now(&mut self, ctx: &mut Context, effect: Effect, incoming: &mut Option<Incoming>) {
        match effect {
            Effect::Append { base, next, stamp, .. } => {
                let records = usize::try_from(next.0 - base.0).unwrap_or(0);
                self.enter_log(ctx);
                let assigned = match (incoming.take(), stamp) {
                    (Some(Incoming::Produced(batch)), Some(epoch)) => {
                        if ctx.env.thread_pools().is_some() {
                            charge_validation(&ctx.env, &batch);
                        }
                        ctx.env.charge_for(Work::Append, records, batch.bytes.len());
                        if ctx.env.observed() {
                            let partition = self.name.clone();
                            let batch = batch.clone();
                            ctx.env.report(Fact::BatchWritten { partition, leader_epoch: epoch, base, batch });
                        }
                        self.log.append_produced(epoch, &[batch], ctx.now.wall)
                    }
                    (Some(Incoming::Copied(bytes, epoch)), None) => {
                        ctx.env.charge_for(Work::Copy, records, bytes.len());
                        self.log.append_as_follower(bytes, epoch, ctx.now.wall)
                    }
                    _ => unreachable!("an append is ordered in the step that brought its batches"),
                };
                ctx.env.work_at(WorkPlace::OutsideLog);
                match assigned {
                    Ok(assigned) => {
                        assert_eq!(
                            (assigned.base, assigned.end),
                            (base, next),
                            "{}: log and machine disagree",
                            self.name
                        );
                        let ticket = assigned.ticket.expect("there was something to append");
                        self.tickets.insert(ticket, Purpose::Append(base));
                    }
                    Err(error) => {
                        tracing::warn!(partition = %self.name, %error, "append refused");
                        self.append_error = Some(append_error(&error));
                        if let Some(repair) = &mut self.repair {
                            repair.machine.note_refused_append(self.view.leader_epoch);
                        }
                        self.later(Event::AppendFailed { from: base });
                    }
                }
            }
            Effect::Refuse { token, error } => self.complete_produce(token, error),
            Effect::AssignEpoch { epoch, .. } => {
                let ticket = self.log.assign_epoch(epoch);
                self.tickets.insert(ticket, Purpose::Epoch(epoch));
            }
            Effect::Truncate { to } => {
                ctx.env.observe(Observation::Truncating { partition: self.name.clone(), to });
                let ticket =
                    if self.may_truncate_committed { self.log.truncate_with_backup(to) } else { self.log.truncate(to) };
                self.cuts.insert(ticket);
            }
            Effect::Restart { at } => {
                let ticket = self.log.reset(at);
                self.cuts.insert(ticket);
            }
            Effect::RaiseLogStart { to } => {
                self.log.raise_log_start(to);
                self.store_start();
            }
            Effect::AlterPartition(change) => self.alter_partition(ctx, change),
            Effect::Fire { token, why } => self.fire(ctx, token, why),
            Effect::Mistrust { why } => {
                tracing::error!(partition = %self.name, why, "the leader's response is contradictory");
                self.mistrusted = true;
            }
        }
    }

    pub fn alter_partition(&self, ctx: &Context, change: AlterPartition) {
        let isr = change.isr.iter().map(|(member, _)| *member).collect();
        ctx.env.report(Fact::IsrProposed { partition: self.name.clone(), isr });
        let partition = self.id;
        let post = ctx.post.clone();
        let leader_epoch = change.leader_epoch;
        let partition_epoch = change.partition_epoch;
        ctx.lifecycle.alter_partition(IsrChange {
            partition,
            change,
            recovery: metadata::LeaderRecovery::Recovered,
            done: Box::new(move |answer| {
                post.post(ShardMessage::Altered { partition, leader_epoch, partition_epoch, answer });
            }),
        });
    }

    /// Begins to flush and close the log. `closed` is set when it is done.
    pub fn close(&mut self, ctx: &mut Context) {
        let ticket = self.log.close();
        self.tickets.insert(ticket, Purpose::Close);
        self.settle(ctx);
    }
}

/// Formats node ids for a log line: `1,2,3`.
struct Ids<'a>(&'a [NodeId]);

impl std::fmt::Display for Ids<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for (index, node) in self.0.iter().enumerate() {
            write!(f, "{}{node}", if index == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

/// The name that `crash_at` uses for an effect.
fn point(effect: &Effect) -> EffectPoint {
    match effect {
        Effect::Append { .. } => effect!("partition.append"),
        Effect::Refuse { .. } => effect!("partition.refuse"),
        Effect::AssignEpoch { .. } => effect!("partition.assign_epoch"),
        Effect::Truncate { .. } => effect!("partition.truncate"),
        Effect::Restart { .. } => effect!("partition.restart"),
        Effect::RaiseLogStart { .. } => effect!("partition.raise_log_start"),
        Effect::AlterPartition(_) => effect!("partition.alter_partition"),
        Effect::Fire { .. } => effect!("partition.fire"),
        Effect::Mistrust { .. } => effect!("partition.mistrust"),
    }
}

fn append_error(error: &AppendError) -> ErrorCode {
    match error {
        AppendError::Log(_) => ErrorCode::KafkaStorageError,
        AppendError::TooLarge { .. } => ErrorCode::RecordListTooLarge,
        AppendError::Bad { .. } => ErrorCode::CorruptMessage,
        AppendError::Epoch { .. } => ErrorCode::UnknownServerError,
    }
}
