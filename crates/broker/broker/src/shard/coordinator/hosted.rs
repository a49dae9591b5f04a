//! Loads, runs and unloads the coordinator of one partition.
//!
//! A coordinator exists while this replica leads. It first replays the partition's log, and then serves requests. The
//! records that it produces while the shard handles a batch of messages are appended afterwards, as one record batch if
//! they fit.

use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use coordinator::{Coordinator, Oversized, Token, share_state, transactions};
use instrument::{Timer, TimerKind, inject};
use metadata::Image;
use protocol::batch::{AnyBatches, BatchError};
use protocol::{ErrorCode, Monotonic, Str, Uuid};
use replication::{Event as PartitionEvent, Role};
use runtime::{CoordinatorStep, EffectPoint, Fact, effect};
use storage::{LogError, ReadData, Reading};

use super::machine::{CoordinatorKind, Effect, Event, Hosted, Machine};
use crate::shard::conditions::is_recovering;
use crate::shard::context::Context;
use crate::shard::partition::state::HostedPartition;
use crate::shard::partition::waiting::{Incoming, Purpose};
use crate::shard::requests::moves::Move;
use crate::variant::Variant;

const LOAD_RETRY_TIMER: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to read a coordinator's log");

/// The operations of a coordinator that need access to its partition.
pub trait Hostable: Machine {
    /// Creates a coordinator that has not loaded its log yet.
    fn new(ctx: &Context, image: &Arc<Image>, partition: &HostedPartition) -> Self;

    /// The field of the partition that holds this kind of coordinator.
    fn slot(partition: &mut HostedPartition) -> &mut Option<Box<Hosted<Self>>>;

    /// Executes an effect that is specific to this kind of coordinator.
    fn execute_own_effect(partition: &mut HostedPartition, ctx: &mut Context, effect: Self::Effect);

    /// Runs before each request. Supplies what the state machine needs for it, or rejects it for a reason that the
    /// state machine cannot know.
    fn prepare(partition: &mut HostedPartition, ctx: &mut Context, request: &Self::Request) -> Result<(), ErrorCode>;
}

/// Why a part of a coordinator's log cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Batch(#[from] BatchError),
}

impl HostedPartition {
    /// Brings the coordinator up to date with its partition: loads it after an election, tells it the high watermark,
    /// and appends its pending records.
    pub fn coordinate(&mut self, ctx: &mut Context, image: &Arc<Image>) {
        match self.coordinates {
            Some(CoordinatorKind::Groups) => {
                inject!(hw_after_leadership_loss if self.view.role == Role::Follower, {
                    // The coordinator mistakes what the new leader has committed for its own records.
                    let Some(view) = self.coordinator.as_ref().map(|hosted| hosted.machine.view()) else { return };
                    let high_watermark = self.view.high_watermark.min(view.next_offset);
                    if view.high_watermark < high_watermark {
                        self.apply::<Coordinator>(ctx, Event::Committed(high_watermark));
                    }
                    return;
                });
                self.coordinate_with::<Coordinator>(ctx, image);
            }
            Some(CoordinatorKind::Transactions) if ctx.transactions => {
                self.coordinate_with::<transactions::Coordinator>(ctx, image);
            }
            Some(CoordinatorKind::ShareStates) => self.coordinate_with::<share_state::Coordinator>(ctx, image),
            Some(CoordinatorKind::Transactions) | None => {}
        }
    }

    fn coordinate_with<M: Hostable>(&mut self, ctx: &mut Context, image: &Arc<Image>) {
        if self.view.role != Role::Leader || !self.view.serving || self.closed {
            return;
        }

        let _span = tracing::trace_span!("coordinator", partition = %self.name).entered();
        if M::slot(self).is_none() {
            let machine = M::new(ctx, image, self);
            self.report_step(ctx, || {
                let (lifetime, interval) = M::expiry(ctx, image);
                CoordinatorStep::Began { epoch: self.view.leader_epoch, lifetime, interval }
            });
            let mut hosted = Box::new(Hosted {
                machine,
                effects: Vec::new(),
                held_appends: Vec::new(),
                replies: SortedMap::new(),
                next_token: 0,
                load_from: Some(self.view.log_start_offset),
                is_reading: false,
                retry_at: None,
            });
            inject!(unclean_leader_forgets_groups if is_recovering(image, &self.name), {
                if matches!(self.coordinates, Some(CoordinatorKind::Groups)) {
                    hosted.load_from = Some(self.view.next_offset);
                }
            });
            inject!(unclean_leader_forgets_transactions if is_recovering(image, &self.name), {
                if matches!(self.coordinates, Some(CoordinatorKind::Transactions)) {
                    hosted.load_from = Some(self.view.next_offset);
                }
            });
            inject!(load_waits_for_timer if self.view.next_offset > self.view.log_start_offset, {
                hosted.retry_at = Some(ctx.now.mono + 4 * LOAD_BACKOFF);
            });
            *M::slot(self) = Some(hosted);
        }

        self.load::<M>(ctx);

        // Each pass resolves one difference between the coordinator's view and the partition's, until they agree.
        loop {
            let Some(hosted) = M::slot(self).as_ref().filter(|hosted| hosted.load_from.is_none()) else { return };
            let view = hosted.machine.view();
            let Some(epoch) = view.epoch else { return };
            inject!(load_unload_reorder if epoch == self.view.leader_epoch, {
                if self.view.next_offset > view.next_offset {
                    return;
                }
            });

            if epoch != self.view.leader_epoch {
                self.apply_elected::<M>(ctx);
            } else if view.is_flushed && self.view.next_offset < view.next_offset {
                // The log is shorter than the coordinator expects, so one of its appends has failed.
                self.report_step(ctx, || CoordinatorStep::Refused(self.view.next_offset));
                self.apply::<M>(ctx, Event::AppendFailed(self.view.next_offset));
            } else if view.is_flushed && self.view.next_offset > view.next_offset {
                // Another writer has appended to the log, so the coordinator must load it again.
                instrument::sometimes!("group_log_written_by_others");
                self.unload::<M>(ctx);
                return self.coordinate_with::<M>(ctx, image);
            } else if view.high_watermark < self.view.high_watermark {
                self.apply::<M>(ctx, Event::Committed(self.view.high_watermark));
            } else if !view.is_flushed {
                self.apply::<M>(ctx, Event::Flush);
            } else {
                return;
            }
        }
    }

    /// Reads the log until a read waits for the disk, or the coordinator can serve.
    fn load<M: Hostable>(&mut self, ctx: &mut Context) {
        let bytes = u64::try_from(ctx.config.numbers.offsets_load_buffer_size).unwrap_or(1).min(MAX_LOAD_READ_BYTES);
        while let Some(hosted) = M::slot(self).as_mut().filter(|hosted| !hosted.is_reading)
            && let Some(from) = hosted.load_from
        {
            if hosted.retry_at.is_some_and(|at| at > ctx.now.mono) {
                return;
            }
            hosted.retry_at = None;

            let end = self.view.next_offset;
            if self.view.log_end_offset < end {
                return; // An append is in progress, and its records cannot be read yet.
            }
            inject!(load_stops_at_high_watermark if from >= self.view.high_watermark, {
                return self.start_serving::<M>(ctx);
            });
            if from >= end {
                return self.start_serving::<M>(ctx);
            }

            // A batch that is larger than the buffer must be read, too.
            let mut min_one_batch = true;
            inject!(load_needs_small_batches, min_one_batch = false);
            match self.log.read(from, end, bytes, min_one_batch) {
                Ok(Reading::Ready(data)) => self.replay_read::<M>(ctx, Ok(data)),
                Ok(Reading::Pending(ticket)) => {
                    self.tickets.insert(ticket, Purpose::Load);
                    if let Some(hosted) = M::slot(self) {
                        hosted.is_reading = true;
                    }
                }
                Err(error) => self.replay_read::<M>(ctx, Err(error.into())),
            }
        }
    }

    /// Passes the result of a read to the coordinator that is loading the log.
    pub fn loaded(&mut self, ctx: &mut Context, read: Result<ReadData, ReadError>) {
        match self.coordinates {
            Some(CoordinatorKind::Groups) => self.replay_read::<Coordinator>(ctx, read),
            Some(CoordinatorKind::Transactions) => self.replay_read::<transactions::Coordinator>(ctx, read),
            Some(CoordinatorKind::ShareStates) => self.replay_read::<share_state::Coordinator>(ctx, read),
            None => {}
        }
    }

    fn replay_read<M: Hostable>(&mut self, ctx: &mut Context, read: Result<ReadData, ReadError>) {
        let _span = tracing::trace_span!("coordinator", partition = %self.name, event = %"Load").entered();
        let end = self.view.next_offset;
        let Some(hosted) = M::slot(self) else { return };
        hosted.is_reading = false;
        let Some(from) = hosted.load_from else { return };

        let read = read.and_then(|data| {
            let next = data.end.max(from);
            let is_last = data.records.is_empty();
            let batches = AnyBatches::new(data.records).collect::<Result<Vec<_>, _>>()?;
            Ok((if is_last { end } else { next }, batches))
        });
        let (next, batches) = match read {
            Ok(read) => read,
            Err(why) => {
                instrument::sometimes!("group_log_unreadable");
                hosted.retry_at = Some(ctx.now.mono + LOAD_BACKOFF);
                let partition = &self.name;
                let what = M::SUBJECT;
                tracing::error!(
                    %partition, %why,
                    "the log of these {what} cannot be read; the next try is in {LOAD_BACKOFF:?}"
                );
                return;
            }
        };

        self.report_step(ctx, || CoordinatorStep::Read(batches.clone()));
        let Some(hosted) = M::slot(self) else { return };
        hosted.load_from = Some(next);
        if let Err(error) = hosted.machine.step(ctx.now, M::to_own_event(Event::Load(batches)), &mut hosted.effects) {
            hosted.load_from = None;
            let partition = &self.name;
            let what = M::SUBJECT;
            tracing::error!(%partition, %error, "the {what} of this partition have no coordinator: its log cannot be loaded");
        }
    }

    /// Lets the coordinator serve requests, once it has loaded the whole log.
    fn start_serving<M: Hostable>(&mut self, ctx: &mut Context) {
        let Some(hosted) = M::slot(self) else { return };
        hosted.load_from = None;
        let epoch = self.view.leader_epoch;
        let end = self.view.next_offset;
        tracing::info!(partition = %self.name, %epoch, %end, "{} loaded", M::SUBJECT);
        self.report_step(ctx, || CoordinatorStep::Serves);
        self.apply_elected::<M>(ctx);
        if self.coordinates == Some(CoordinatorKind::Groups) {
            ctx.moves.push(Move { partition: self.id, failed_attempts: 0 });
        }
    }

    /// Executes the held appends, and tells the coordinator about the current leader epoch.
    fn apply_elected<M: Hostable>(&mut self, ctx: &mut Context) {
        let held = M::slot(self).as_mut().map(|hosted| std::mem::take(&mut hosted.held_appends));
        for append in held.unwrap_or_default() {
            self.execute_coordinator_effect::<M>(ctx, append);
        }

        let epoch = self.view.leader_epoch;
        let start = self.view.next_offset;
        let high_watermark = self.view.high_watermark;
        self.apply::<M>(ctx, Event::Elected { epoch, start, high_watermark });
    }

    fn apply<M: Hostable>(&mut self, ctx: &mut Context, event: Event<M::Request>) {
        let observed = ctx.env.observed() && matches!(event, Event::Flush);
        self.apply_own::<M>(ctx, M::to_own_event(event));
        if observed && let Some(hosted) = M::slot(self) {
            hosted.machine.check_invariants();
        }
    }

    /// Passes an event of the coordinator's own event type to it, and executes the effects.
    pub(crate) fn apply_own<M: Hostable>(&mut self, ctx: &mut Context, event: M::Event) {
        let _span =
            tracing::trace_span!("coordinator", partition = %self.name, event = %Variant(M::traced_event(&event)))
                .entered();
        let Some(hosted) = M::slot(self) else { return };
        if let Err(error) = hosted.machine.step(ctx.now, event, &mut hosted.effects) {
            unreachable!("only a load can fail: {error}");
        }

        let effects = std::mem::take(&mut hosted.effects);
        if let Some(Oversized { name, size, limit, .. }) = hosted.machine.take_oversized() {
            let partition = &self.name;
            let what = M::SUBJECT;
            tracing::warn!(
                %partition, name = ?&*name, bytes_at_least = size, limit,
                "a change of one of these {what} is refused: its records are too large; raise max.message.bytes of the topic"
            );
            self.report_step(ctx, || CoordinatorStep::TooLarge);
        }

        for effect in effects.into_iter().map(M::to_common_effect) {
            // A re-elected leader rejects appends until its new epoch is durable. A rejected append would reset all
            // groups of this coordinator to their state in the log, so the append is held instead.
            let mut must_hold = matches!(effect, Effect::Append { .. }) && self.is_about_to_lead();
            inject!(reelected_coordinator_reloads, must_hold = false);
            if must_hold && let Some(hosted) = M::slot(self) {
                hosted.held_appends.push(effect);
            } else {
                self.execute_coordinator_effect::<M>(ctx, effect);
            }
        }
    }

    fn execute_coordinator_effect<M: Hostable>(&mut self, ctx: &mut Context, effect: Effect<M>) {
        let point = crash_point(&effect);
        point.inspect(|point| ctx.env.before(*point));
        match effect {
            Effect::Append { base, end, batch } => {
                if self.view.next_offset != base {
                    return; // An append has failed, or another writer has appended. `coordinate_with` handles both.
                }
                let records = u32::try_from(end.0 - base.0).expect("a batch has at most 2^31 records");
                let epoch = self.view.leader_epoch;
                self.report_step(ctx, || CoordinatorStep::Wrote { base, epoch, batch: batch.clone() });
                let token = ctx.token();
                let event = PartitionEvent::Produce { token, acks: M::ACKS, records };
                self.run_with_records(ctx, event, Incoming::Produced(batch));
            }
            Effect::Reply(token, response) => {
                if let Some(reply) = M::slot(self).as_mut().and_then(|hosted| hosted.replies.remove(&token)) {
                    M::respond(reply, response);
                }
            }
            Effect::Own(effect) => M::execute_own_effect(self, ctx, effect),
        }
        point.inspect(|point| ctx.env.after(*point));
    }

    /// Passes a request to the coordinator.
    pub(crate) fn coordinate_request<M: Hostable>(
        &mut self,
        ctx: &mut Context,
        request: M::Request,
        reply: M::ReplyTo,
    ) {
        if self.view.role != Role::Leader || self.closed {
            return M::respond(reply, M::refused(&request, ErrorCode::NotCoordinator));
        }
        if let Err(error) = M::prepare(self, ctx, &request) {
            return M::respond(reply, M::refused(&request, error));
        }
        let Some(hosted) = M::slot(self) else {
            return M::respond(reply, M::refused(&request, ErrorCode::CoordinatorLoadInProgress));
        };

        hosted.next_token += 1;
        let token = Token(hosted.next_token);
        hosted.replies.insert(token, reply);
        self.apply::<M>(ctx, Event::Request(token, request));
        // This marks the partition as touched, so that the shard later appends the coordinator's records and updates
        // its timer.
        self.process_pending_events(ctx);
    }

    /// Unloads the coordinator, because this replica is no longer the leader.
    pub(crate) fn unload_coordinator(&mut self, ctx: &mut Context) {
        self.unload::<Coordinator>(ctx);
        self.unload::<transactions::Coordinator>(ctx);
        self.unload::<share_state::Coordinator>(ctx);
    }

    fn unload<M: Hostable>(&mut self, ctx: &mut Context) {
        if M::slot(self).is_some() {
            self.apply::<M>(ctx, Event::Lost);
            *M::slot(self) = None;
            self.report_step(ctx, || CoordinatorStep::Ended);
            // The next coordinator loads from the log start, and must not mistake a pending read for its own.
            for purpose in self.tickets.values_mut().filter(|purpose| matches!(purpose, Purpose::Load)) {
                *purpose = Purpose::Abandoned;
            }
        }
    }

    /// Passes a new metadata image to the coordinator. `removed` lists the deleted topics.
    pub(crate) fn image_for_coordinator(&mut self, ctx: &mut Context, image: &Arc<Image>, removed: &[(Uuid, Str)]) {
        self.apply_image::<Coordinator>(ctx, image, removed);
        self.apply_image::<transactions::Coordinator>(ctx, image, &[]);
        self.apply_image::<share_state::Coordinator>(ctx, image, &[]);
    }

    fn apply_image<M: Hostable>(&mut self, ctx: &mut Context, image: &Arc<Image>, removed: &[(Uuid, Str)]) {
        let Some(hosted) = M::slot(self) else { return };
        hosted.machine.configure(ctx, image);
        if !removed.is_empty() {
            self.report_step(ctx, || CoordinatorStep::TopicsDeleted(removed.to_vec()));
        }
        self.apply::<M>(ctx, Event::Metadata(Arc::clone(image), removed.to_vec()));
        self.process_pending_events(ctx);
    }

    /// When the coordinator next needs a tick.
    pub(crate) fn coordinator_deadline(&self) -> Option<Monotonic> {
        match self.coordinates? {
            CoordinatorKind::Groups => self.coordinator.as_ref()?.deadline(),
            CoordinatorKind::Transactions => self.transactions.as_ref()?.deadline(),
            CoordinatorKind::ShareStates => self.share_states.as_ref()?.deadline(),
        }
    }

    pub(crate) fn tick_coordinator(&mut self, ctx: &mut Context) {
        if self.coordinator_deadline().is_some_and(|at| at <= ctx.now.mono) {
            self.report_step(ctx, || CoordinatorStep::Woke);
            self.tick_with::<Coordinator>(ctx);
            self.tick_with::<transactions::Coordinator>(ctx);
            self.tick_with::<share_state::Coordinator>(ctx);

            // Aborting a timed-out transaction needs a new producer id if the producer's epochs are exhausted.
            while self.transactions.as_ref().is_some_and(|hosted| hosted.machine.abort_lacks_id())
                && let Some(id) = ctx.lifecycle.take_producer_id()
            {
                self.apply_own::<transactions::Coordinator>(ctx, transactions::Event::ProducerId(id));
            }
        }
    }

    fn tick_with<M: Hostable>(&mut self, ctx: &mut Context) {
        // Clear an expired backoff even if the log cannot be read now, for example because it is closing.
        if let Some(hosted) = M::slot(self)
            && hosted.retry_at.take_if(|at| *at <= ctx.now.mono).is_some()
        {
            LOAD_RETRY_TIMER.ran_out(LOAD_BACKOFF);
        }
        self.apply::<M>(ctx, Event::Tick);
    }

    fn report_step(&self, ctx: &Context, step: impl FnOnce() -> CoordinatorStep) {
        if ctx.env.observed() {
            ctx.env.report(Fact::Coordinator { partition: self.name.clone(), now: ctx.now, step: step() });
        }
    }
}

/// The name by which a scenario's `crash_at` refers to an effect. Effects that are specific to one kind of coordinator
/// have none.
fn crash_point<M: Machine>(effect: &Effect<M>) -> Option<EffectPoint> {
    match effect {
        Effect::Append { .. } => Some(effect!("coordinator.append")),
        Effect::Reply(..) => Some(effect!("coordinator.reply")),
        Effect::Own(_) => None,
    }
}

/// The maximum size of one read during a load, so that the shard can serve its other partitions in between.
const MAX_LOAD_READ_BYTES: u64 = 1 << 20;

/// The backoff after a read has failed during a load.
const LOAD_BACKOFF: Duration = Duration::from_millis(500);
