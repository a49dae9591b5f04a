//! Passes events to the state machine of a partition, and executes its effects.
//!
//! [`HostedPartition::run`] executes the effects of an event in order, and immediately handles the log events that
//! result. After each step, the state machine's old and new views are compared and every difference is reported to
//! observers, so that no change can go unreported.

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
    /// Passes an event to the state machine, followed by all events that result from it.
    pub fn run(&mut self, ctx: &mut Context, event: Event) {
        self.run_in_order(ctx, event, &mut None);
    }

    /// Like [`run`](Self::run), for an event that comes with records to append.
    pub(crate) fn run_with_records(&mut self, ctx: &mut Context, event: Event, records: Incoming) {
        self.run_in_order(ctx, event, &mut Some(records));
    }

    /// Handles an event after those that are already queued.
    fn run_in_order(&mut self, ctx: &mut Context, event: Event, incoming: &mut Option<Incoming>) {
        if self.events.is_empty() {
            self.step(ctx, event, incoming);
        } else {
            self.events.push_back((event, incoming.take().map(Box::new)));
        }
        self.process_pending_events(ctx);
    }

    /// Queues an event. The running or next call of [`Self::process_pending_events`] handles it.
    pub fn enqueue(&mut self, event: Event) {
        self.events.push_back((event, None));
    }

    /// Handles queued events and log events until none is left. Also marks the partition as touched, so that the shard
    /// updates its timer, fetcher and coordinator afterwards.
    pub fn process_pending_events(&mut self, ctx: &mut Context) {
        if !self.touched {
            self.touched = true;
            ctx.touched.push(self.id);
        }

        loop {
            if let Some((event, incoming)) = self.events.pop_front() {
                self.step(ctx, event, &mut incoming.map(|records| *records));
            } else if let Some(event) = self.log.next_event() {
                self.handle_log_event(ctx, event);
            } else {
                self.report_producer_count(ctx);
                return self.start_timeouts_of_written();
            }
        }
    }

    /// Runs one step of the state machine. `incoming` holds the records if the event leads to an append.
    fn step(&mut self, ctx: &mut Context, event: Event, incoming: &mut Option<Incoming>) {
        let _span = tracing::trace_span!("replica", partition = %self.name, event = %Variant(&event)).entered();
        let mut effects = std::mem::take(&mut ctx.effects);

        // A follower whose fetch session is idle was caught up at its last Fetch. The state machine must learn the time
        // of that Fetch before this event puts the follower behind the log end.
        let mut leaves_follower_behind = match &event {
            Event::Appended { .. } => true,
            Event::FollowerFetch(fetch) => Some(fetch.offset) < self.machine.follower_end(fetch.replica),
            _ => false,
        };
        inject!(late_fetch_starts_lag if leaves_follower_behind && matches!(event, Event::FollowerFetch(_)), leaves_follower_behind = false);
        if leaves_follower_behind {
            self.report_idle_fetches(ctx, &mut effects);
        }

        let is_broker_update = matches!(event, Event::Brokers(_));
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
            // The log is about to lose all its records, flushed or not. Observers must learn this before they see the
            // new offsets, which would be impossible for the old log.
            ctx.env.observe(Observation::Truncating { partition: self.name.clone(), to: Offset::ZERO });
        }

        if view != self.view {
            self.assess_truncation(&view);
            let before = std::mem::replace(&mut self.view, view);
            if before.leader_epoch != self.view.leader_epoch {
                self.is_leader_mistrusted = false;
            } else if before.partition_epoch != self.view.partition_epoch && self.view.role == Role::Leader {
                ctx.isr_shrinks += u64::from(self.view.isr.len() < before.isr.len());
                ctx.isr_expands += u64::from(self.view.isr.len() > before.isr.len());
                if before.isr != self.view.isr {
                    let partition = &self.name;
                    let from = NodeList(&before.isr);
                    let to = NodeList(&self.view.isr);
                    tracing::info!(%partition, %from, %to, "in-sync replicas changed");
                }
            }

            self.observe(ctx, &before);
            self.notify_sessions(ctx, &before);

            let mut has_lost_leadership = before.role == Role::Leader && self.view.role != Role::Leader;
            inject!(load_unload_reorder, has_lost_leadership = false);
            inject!(hw_after_leadership_loss, has_lost_leadership = false);
            if has_lost_leadership {
                self.unload_coordinator(ctx);
            }
        }

        if is_broker_update {
            // A follower may have joined the ISR with an older broker epoch, so its next Fetch must not skip this
            // partition.
            for parked in &self.parked_sessions {
                ctx.sessions.changed(parked.place, false);
            }
        }

        if !effects.is_empty() {
            for effect in effects.drain(..) {
                self.execute_effect(ctx, effect, incoming);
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
            // After a crash the high watermark comes from the last checkpoint, so these records may be committed too.
            tracing::info!(partition = %self.name, %from, %to, "truncating to match the leader");
        }
    }

    /// Executes an effect, unless it is an append that has to wait.
    pub fn execute_effect(&mut self, ctx: &mut Context, effect: Effect, incoming: &mut Option<Incoming>) {
        if matches!(effect, Effect::Append { .. }) && self.must_hold_appends() {
            self.held_appends.push_back((effect, incoming.take()));
            return;
        }
        let point = crash_point(&effect);
        ctx.env.before(point);
        self.execute_effect_now(ctx, effect, incoming);
        ctx.env.after(point);
    }

    /// Whether appends must wait, because the log is being truncated or the cleaner's checkpoint would count new
    /// records as clean. Pausing the fetcher is not enough: the first dirty offset may be lowered while a Fetch is in
    /// flight, or by its response.
    fn must_hold_appends(&self) -> bool {
        self.is_truncating() || self.cleaning.waits_for_checkpoint()
    }

    /// Executes the held appends. Those that must still wait are held again.
    pub(crate) fn release_appends(&mut self, ctx: &mut Context) {
        for (effect, mut incoming) in std::mem::take(&mut self.held_appends) {
            self.execute_effect(ctx, effect, &mut incoming);
        }
    }

    /// Tells the simulator's model of Kafka's thread pools that Kafka would hold this log's lock during the work that
    /// follows.
    pub(crate) fn enter_log(&self, ctx: &Context) {
        let waits_for_fsync = self.log.config().flush_messages.is_some();
        ctx.env.work_at(WorkPlace::InsideLog { partition: self.id, waits_for_fsync });
    }

    fn execute_effect_now(&mut self, ctx: &mut Context, effect: Effect, incoming: &mut Option<Incoming>) {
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
                        self.enqueue(Event::AppendFailed { from: base });
                    }
                }
            }
            Effect::Refuse { token, error } => self.reject_request(token, error),
            Effect::AssignEpoch { epoch, .. } => {
                let ticket = self.log.assign_epoch(epoch);
                self.tickets.insert(ticket, Purpose::Epoch(epoch));
            }
            Effect::Truncate { to } => {
                ctx.env.observe(Observation::Truncating { partition: self.name.clone(), to });
                let ticket =
                    if self.may_truncate_committed { self.log.truncate_with_backup(to) } else { self.log.truncate(to) };
                self.truncations.insert(ticket);
            }
            Effect::Restart { at } => {
                let ticket = self.log.reset(at);
                self.truncations.insert(ticket);
            }
            Effect::RaiseLogStart { to } => {
                self.log.raise_log_start(to);
                self.store_start();
            }
            Effect::AlterPartition(change) => self.alter_partition(ctx, change),
            Effect::Fire { token, why } => self.complete_delayed_request(ctx, token, why),
            Effect::Mistrust { why } => {
                tracing::error!(partition = %self.name, why, "the leader's response is contradictory");
                self.is_leader_mistrusted = true;
            }
        }
    }

    /// Asks the controller to change the ISR. The response arrives as [`ShardMessage::Altered`].
    pub fn alter_partition(&self, ctx: &Context, change: AlterPartition) {
        let isr = change.isr.iter().map(|(member, _)| *member).collect();
        ctx.env.report(Fact::IsrProposed { partition: self.name.clone(), isr });
        let partition = self.id;
        let shard_sender = ctx.shard_sender.clone();
        let leader_epoch = change.leader_epoch;
        let partition_epoch = change.partition_epoch;

        ctx.lifecycle.alter_partition(IsrChange {
            partition,
            change,
            recovery: metadata::LeaderRecovery::Recovered,
            done: Box::new(move |answer| {
                shard_sender.post(ShardMessage::Altered { partition, leader_epoch, partition_epoch, answer });
            }),
        });
    }

    /// Starts to flush and close the log. `closed` is set when that has finished.
    pub fn close(&mut self, ctx: &mut Context) {
        let ticket = self.log.close();
        self.tickets.insert(ticket, Purpose::Close);
        self.process_pending_events(ctx);
    }
}

/// Formats node ids for a log line: `1,2,3`.
struct NodeList<'a>(&'a [NodeId]);

impl std::fmt::Display for NodeList<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for (index, node) in self.0.iter().enumerate() {
            write!(f, "{}{node}", if index == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

/// The name by which a scenario's `crash_at` refers to an effect.
fn crash_point(effect: &Effect) -> EffectPoint {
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
