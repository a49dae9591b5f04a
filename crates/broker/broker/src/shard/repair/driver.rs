//! Executes the decisions about a corrupt log, and serves the requests of a repair attempt.

use std::time::Duration;

use config::Config;
use protocol::{NodeId, TopicIdPartition};
use replication::{AttemptOutcome, Event, RepairAction, RepairFacts, RepairPeer, Role};
use runtime::{Fact, Observation};
use storage::{Copied, Redundancy, RepairHow};
use tokio::sync::oneshot;

use super::request::RepairRequest;
use super::source::Peer;
use super::state::{Reopening, RepairState};
use super::task::{Attempt, Sources};
use crate::shard::cleaning::request::LogId;
use crate::shard::context::Context;
use crate::shard::copying::source::connect;
use crate::shard::partition::state::HostedPartition;
use crate::shard::partition::waiting::Purpose;
use crate::shard::state::{Shard, Slot};

impl Shard {
    /// Advances the repairs of the partitions that have changed, and begins one for each log that has become corrupt.
    pub(crate) fn advance_repairs(&mut self) {
        for index in 0..self.ctx.touched.len() {
            let id = self.ctx.touched[index];
            while let Some(action) = self.decide_repair(id) {
                self.execute_repair_action(id, action);
            }
        }
    }

    fn decide_repair(&mut self, id: TopicIdPartition) -> Option<RepairAction> {
        let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id) else { return None };
        if hosted.repair.is_none() && (hosted.log.corrupt_segments() > 0 || hosted.log.must_reopen()) {
            hosted.begin_repair(&self.ctx);
        }
        hosted.advise_operator(&self.ctx);
        hosted.repair.as_ref()?;

        let is_moving = self.placement.moves.contains_key(&id);
        let can_close = hosted.can_close_for_repair() && !is_moving;
        let repair = hosted.repair.as_mut()?;
        if !hosted.cleaning.waits_for_checkpoint()
            && let Some(reply) = repair.preparing.take()
        {
            let _ = reply.send(());
        }

        // Ask fenced members of the ISR too. They may still respond, and the controller never removes the last member
        // from the ISR.
        let image = self.image.as_ref()?;
        let may_respond = |node: &NodeId| hosted.view.isr.contains(node) || image.live_broker(*node).is_some();
        let replicas = image.partition(id).into_iter().flat_map(|partition| &partition.replicas).copied();
        let peers: Vec<NodeId> = replicas.filter(|node| *node != self.ctx.node && may_respond(node)).collect();

        let facts = RepairFacts {
            node: self.ctx.node,
            view: &hosted.view,
            peers: &peers,
            has_corrupt_segments: hosted.log.corrupt_segments() > 0,
            must_reopen: hosted.log.must_reopen(),
            is_being_cleaned: hosted.cleaning.is_running,
            can_close,
            is_closed: hosted.closed && hosted.log.is_idle() && !is_moving,
            is_broker_stopping: self.stopping.is_some(),
        };
        repair.machine.decide(self.ctx.now.mono, &facts)
    }

    fn execute_repair_action(&mut self, id: TopicIdPartition, action: RepairAction) {
        let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id) else { return };
        match action {
            RepairAction::DeclareOverdue => hosted.declare_overdue(),
            RepairAction::Attempt { number, peers } => self.begin_attempt(id, number, &peers),
            RepairAction::Close => hosted.close_for_repair(&mut self.ctx),
            RepairAction::Reopen => self.reopen(id),
            RepairAction::Finish => {
                self.cleaner.forget_failure(&mut hosted.cleaning);
                hosted.end_repair(&self.ctx);
            }
        }
    }

    fn begin_attempt(&mut self, id: TopicIdPartition, number: usize, peers: &[RepairPeer]) {
        let (Some(Slot::Open(hosted, _)), Some(image)) = (self.slots.get_mut(&id), &self.image) else { return };
        let ctx = &self.ctx;
        let may_be_compacted = hosted.log.config().compacted || hosted.cleaning.first_dirty_offset.is_some();
        let how = RepairHow {
            committed: hosted.view.high_watermark,
            compacted_below: may_be_compacted.then(|| hosted.machine.dropped_below()),
            can_reopen: hosted.view.role == Role::Follower,
        };
        let Some(plan) = hosted.log.plan_repair(number, how, ctx.now.wall) else {
            return hosted.end_attempt(ctx, AttemptOutcome::LogNotReady);
        };

        let connect_to = |&RepairPeer { node, is_in_sync }: &RepairPeer| {
            Some(Peer {
                node,
                is_in_sync,
                channel: connect(&ctx.env, &ctx.config, image, node, "repair")?,
                fetch_version: image.version().fetch_version(),
                partition: id,
                topic: hosted.name.topic.clone(),
                leader_epoch: hosted.view.leader_epoch,
            })
        };
        let peers: Vec<Peer> = peers.iter().filter_map(connect_to).collect();
        let sources = Sources {
            are_all_replicas: image.partition(id).is_some_and(|partition| partition.replicas.len() == peers.len() + 1),
            peers,
            own: may_be_compacted.then(|| connect_to(&RepairPeer { node: ctx.node, is_in_sync: true })).flatten(),
        };

        let (cancel, cancelled) = oneshot::channel();
        hosted.repair.as_mut().expect("the repair has decided this").cancel = Some(cancel);
        let log = (id, hosted.opening);
        let attempt = Attempt { env: ctx.env.clone(), shard: ctx.shard_sender.clone(), log, name: hosted.name.clone() };
        attempt.start(hosted.place.disk.clone(), plan, sources, cancelled);
    }

    pub(crate) fn repair_request(&mut self, (id, opening): LogId, request: RepairRequest) {
        let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id) else { return };
        if hosted.opening != opening {
            return;
        }
        match request {
            RepairRequest::ReadFailed(error) => hosted.log.note_read_error(&error),
            RepairRequest::Prepare(copied, reply) => hosted.prepare_for_copy(&self.ctx, &copied, reply),
            RepairRequest::Replace(segment, reply) => {
                let ticket = hosted.log.replace(segment);
                hosted.tickets.insert(ticket, Purpose::Replace(reply));
            }
            RepairRequest::SwapAll(copied, reply) => {
                let is_stable = !self.placement.moves.contains_key(&id) && self.stopping.is_none();
                let is_accepted = is_stable && hosted.can_close_for_repair() && hosted.log.has_sources_of(&copied);
                if is_accepted {
                    hosted.log.swap_when_reopened(&copied);
                    hosted.report_repaired(&self.ctx, copied);
                    hosted.end_attempt(&self.ctx, AttemptOutcome::Closing);
                    hosted.close_for_repair(&mut self.ctx);
                }
                let _ = reply.send(is_accepted);
            }
            RepairRequest::End { repaired: Some(copied) } => {
                hosted.report_repaired(&self.ctx, copied);
                hosted.end_attempt(&self.ctx, AttemptOutcome::Repaired);
            }
            RepairRequest::End { repaired: None } => hosted.end_attempt(&self.ctx, AttemptOutcome::Failed),
        }
        hosted.process_pending_events(&mut self.ctx);
    }

    fn reopen(&mut self, id: TopicIdPartition) {
        let Some(Slot::Open(mut hosted, waiting)) = self.slots.remove(&id) else { return };
        instrument::sometimes!("repaired_log_reopened");
        let reopening = Reopening {
            opening: hosted.log.reopening(hosted.close_error.is_none(), hosted.view.high_watermark),
            first_dirty_offset: hosted.cleaning.first_dirty_offset,
            dropped_below: hosted.machine.dropped_below(),
        };
        self.reopenings.insert(id, reopening);

        // The replica counts as corrupt until its log is open.
        hosted.repair = None;
        self.cleaner.forget_failure(&mut hosted.cleaning);
        self.shut_down_partition(&mut hosted, Event::LogFailed);
        let name = hosted.name.clone();
        drop(hosted);
        self.open(id, name);
        self.retry_waiting_requests(waiting);
    }
}

impl HostedPartition {
    fn begin_repair(&mut self, ctx: &Context) {
        instrument::guards::acted("corrupt-batch", &self.name);
        self.resume_repair(ctx);
        ctx.lifecycle.report_corruption(self.id, true);
        ctx.env.report(Fact::ReplicaCorrupt { partition: self.name.clone(), is_corrupt: true });
    }

    /// Creates the state of a repair that has already been reported to the controller.
    pub(crate) fn resume_repair(&mut self, ctx: &Context) {
        let timeout = match self.log.redundancy() {
            Redundancy::OtherReplicas => Config::ms(ctx.config.numbers.replica_lag_time_max_ms),
            Redundancy::OnlyReplica | Redundancy::Unmanaged => Duration::ZERO,
        };
        self.repair = Some(Box::new(RepairState::new(ctx.now.mono, timeout)));
    }

    fn declare_overdue(&mut self) {
        self.log.set_repair_overdue(true);
        self.repair.as_mut().expect("a repair is under way").advised = Some(0);
    }

    /// Logs how the operator can resolve an overdue repair. The advice is repeated whenever another segment turns out
    /// to be corrupt.
    fn advise_operator(&mut self, ctx: &Context) {
        let Some(advised) = self.repair.as_mut().and_then(|repair| repair.advised.as_mut()) else { return };
        let count = self.log.corrupt_segments();
        if std::mem::replace(advised, count) >= count {
            return;
        }

        let directory = &ctx.directories.all[self.place.directory].name;
        for (segment, marker) in self.log.ways_out() {
            tracing::error!(
                partition = %self.name,
                "records in or after {directory}/{segment} are corrupt or missing, and no replica has repaired them, so \
                 reads of them fail. Start a replica that has them; or stop this broker and restore their segment, unless \
                 compaction has rewritten it since; or give up exactly those records: create the empty file \
                 {directory}/{marker}, and restart this broker"
            );
        }
    }

    fn end_attempt(&mut self, ctx: &Context, outcome: AttemptOutcome) {
        self.repair.as_mut().expect("an attempt was running").machine.end_attempt(ctx.now.mono, outcome);
    }

    fn report_repaired(&self, ctx: &Context, copied: Copied) {
        instrument::sometimes!("log_repaired");
        ctx.env.report(Fact::SegmentsRepaired { partition: self.name.clone(), offsets: copied.offsets });
    }

    /// Whether the log can be closed and reopened without losing state that is only in memory.
    fn can_close_for_repair(&self) -> bool {
        let is_checkpointed = self.start.stored == self.log.log_start_offset() && !self.cleaning.waits_for_checkpoint();
        self.view.role == Role::Follower && is_checkpointed && self.log.available().is_ok()
    }

    fn close_for_repair(&mut self, ctx: &mut Context) {
        self.run(ctx, Event::LogFailed);
        self.close(ctx);
    }

    /// Ends the repair, because the log is intact again or the replica has been removed.
    pub(crate) fn end_repair(&mut self, ctx: &Context) {
        if self.repair.take().is_some() {
            self.log.set_repair_overdue(false);
            ctx.lifecycle.report_corruption(self.id, false);
            ctx.env.report(Fact::ReplicaCorrupt { partition: self.name.clone(), is_corrupt: false });
        }
    }

    fn prepare_for_copy(&mut self, ctx: &Context, copied: &Copied, reply: oneshot::Sender<()>) {
        // A copy that was compacted differently requires reopening the log, which a leader cannot do.
        if copied.is_compacted_differently && self.view.role != Role::Follower {
            return;
        }

        self.log.expect_copy(copied);
        if copied.is_compacted_differently {
            instrument::sometimes!("compacted_log_copied");
            // The source may have old values that this replica had removed, so the whole log is dirty again.
            self.cleaning.truncate_to(self.log.log_start_offset());
            self.machine.note_dropped_below(copied.offsets.end);
            ctx.env.observe(Observation::LogCleaned { partition: self.name.clone(), end: copied.offsets.end });
        }
        if let Some(repair) = &mut self.repair {
            repair.preparing = Some(reply);
        }
    }
}
