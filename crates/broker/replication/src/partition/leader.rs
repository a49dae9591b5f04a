//! The leader role. The leader assigns offsets, tracks the progress of each follower, advances the high watermark, and
//! asks the controller to change the ISR (KIP-497).

use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use instrument::{Timer, TimerKind, inject};
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, Monotonic, NodeId, Now, Offset, PartitionEpoch};

use super::effect::{AlterPartition, Completion, Effect, Effects};
use super::event::{AlterResponse, FollowerFetch, Token, WatchKind};
use super::replica::{PendingAppend, Replica};

const REPLICA_LAG_TIMER: Timer =
    Timer::of(TimerKind::Silence, "replica.lag.time.max.ms", "a lagging follower to be removed from the ISR");
const ISR_CHECK_TIMER: Timer = Timer::of(TimerKind::Repeat, "replica.lag.time.max.ms", "the next check of the ISR");
const ALTER_PARTITION_RETRY_TIMER: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to change the ISR");

/// How long to wait before retrying an AlterPartition request whose outcome is unknown.
const ALTER_PARTITION_BACKOFF: Duration = Duration::from_millis(50);

/// The state of a leader during one leader epoch.
#[derive(Clone, Debug)]
pub(super) struct Leader {
    stage: StartupStage,
    /// All replicas except this one.
    pub(super) followers: SortedMap<NodeId, FollowerState>,
    /// The ISR change that is in flight. The leader does not apply it until the controller has confirmed it.
    pending_change: Option<PendingIsrChange>,
    /// The committed ISR plus the replica that is being added, if any.
    maximal_isr: Arc<[NodeId]>,
    next_isr_check: Monotonic,
    /// Whether the next tick must recompute the high watermark.
    is_high_watermark_stale: bool,
}

/// The stages that a new leader goes through. It serves requests only in the last one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum StartupStage {
    /// Waiting for the appends and truncations of the previous role to complete.
    WaitingForIdleLog,
    /// Waiting for the epoch's start offset to be written to the leader epoch checkpoint.
    WaitingForCheckpoint(Offset),
    /// Serving requests in an epoch that starts at this offset.
    Serving(Offset),
}

/// What the leader knows about one follower.
#[derive(Clone, Debug, Default)]
pub(super) struct FollowerState {
    /// `None` until the follower's first fetch. While it is unknown for an ISR member, the high watermark cannot
    /// advance.
    pub(super) log_end_offset: Option<Offset>,
    /// `None` until the follower's first fetch. While it is unknown for a live replica, the low watermark cannot
    /// advance.
    pub(super) log_start_offset: Option<Offset>,
    /// The broker epoch in the follower's last fetch.
    broker_epoch: Option<BrokerEpoch>,
    /// The broker epoch with which the follower last fetched from the start of this log. That broker process has
    /// replicated the whole log from this leader, so it holds no older data.
    pub(super) copies_from_start: Option<BrokerEpoch>,
    /// The last time at which the follower had all of the leader's records, if ever.
    pub(super) last_caught_up: Option<Monotonic>,
    /// The time of the follower's last fetch, and the leader's log end offset at that time.
    last_fetch: Option<(Monotonic, Offset)>,
    /// The offset of the last corrupt batch that the follower tried to fetch in this leader epoch.
    pub(super) corrupt_batch_offset: Option<Offset>,
}

/// An AlterPartition request that is in flight.
#[derive(Clone, Debug)]
struct PendingIsrChange {
    /// The replica that is being added, or `None` if the ISR is shrinking.
    joining: Option<NodeId>,
    request: AlterPartition,
    /// When to retry the request, if its outcome is unknown.
    retry_at: Option<Monotonic>,
}

impl Leader {
    /// Becomes the leader of a new epoch. If this node also led the previous epoch that it knew, `previous` is that
    /// state, and the followers' offsets are taken over from it.
    pub(super) fn new(replica: &mut Replica, now: Now, previous: Option<Self>, out: &mut Effects) -> Self {
        let mut followers = previous.map(|leader| leader.followers).unwrap_or_default();
        replica.unconfirmed_from = None;
        update_assigned_followers(replica, &mut followers);

        // ISR members count as caught up now, which gives them `replica.lag.time.max.ms` for their first fetch.
        for (id, follower) in &mut followers {
            follower.last_caught_up = replica.isr.contains(id).then_some(now.mono);
            follower.corrupt_batch_offset = None;
        }

        let mut leader = Self {
            stage: StartupStage::WaitingForIdleLog,
            followers,
            pending_change: None,
            maximal_isr: Arc::clone(&replica.isr),
            next_isr_check: now.mono + replica.config.lag_time_max / 2,
            is_high_watermark_stale: false,
        };
        leader.on_log_operation_done(replica, now, out);
        leader
    }

    pub(super) const fn is_serving(&self) -> bool {
        matches!(self.stage, StartupStage::Serving(_))
    }

    /// The first offset of the epoch; [`Offset::NONE`] while it is unknown.
    pub(super) const fn epoch_start(&self) -> Offset {
        match self.stage {
            StartupStage::WaitingForIdleLog => Offset::NONE,
            StartupStage::WaitingForCheckpoint(start) | StartupStage::Serving(start) => start,
        }
    }

    pub(super) fn maximal_isr(&self) -> Arc<[NodeId]> {
        Arc::clone(&self.maximal_isr)
    }

    pub(super) fn deadline(&self) -> Option<Monotonic> {
        let check = (!self.followers.is_empty()).then_some(self.next_isr_check);
        let retry = self.pending_change.as_ref().and_then(|change| change.retry_at);
        match (check, retry) {
            (Some(check), Some(retry)) => Some(check.min(retry)),
            (check, retry) => check.or(retry),
        }
    }

    pub(super) fn tick(&mut self, replica: &mut Replica, now: Now, out: &mut Effects) {
        if let Some(pending_change) = &mut self.pending_change
            && pending_change.retry_at.is_some_and(|at| at <= now.mono)
        {
            ALTER_PARTITION_RETRY_TIMER.ran_out(ALTER_PARTITION_BACKOFF);
            pending_change.retry_at = None;
            out.push(Effect::AlterPartition(pending_change.request.clone()));
        }

        if std::mem::take(&mut self.is_high_watermark_stale) {
            self.maybe_increment_high_watermark(replica, now, out);
        }

        // Like Kafka, check for lagging followers twice per `replica.lag.time.max.ms`.
        if self.next_isr_check <= now.mono {
            ISR_CHECK_TIMER.ran_out(replica.config.lag_time_max / 2);
            self.next_isr_check = now.mono + replica.config.lag_time_max / 2;
            self.maybe_shrink_isr(replica, now, out);

            // A replica that was about to join the ISR may have been holding back the high watermark. It may have been
            // fenced or fallen behind since then.
            inject!(hw_rests_after_isr_change, return);
            self.maybe_increment_high_watermark(replica, now, out);
        }
    }

    /// Applies a partition state that has the current leader epoch, such as an ISR change or a reassignment.
    pub(super) fn apply_state_in_same_epoch(
        &mut self,
        replica: &mut Replica,
        now: Now,
        is_new_partition_epoch: bool,
        out: &mut Effects,
    ) {
        update_assigned_followers(replica, &mut self.followers);
        self.complete_deletions(replica, out);

        // A pending ISR change is dropped only if the partition epoch has increased. Kafka always drops it here, which
        // is unsafe in this sequence:
        //
        // 1. An AlterPartition response tells the leader of partition epoch 5.
        // 2. The leader requests another change, based on epoch 5.
        // 3. The metadata log delivers epoch 5. The second change may still be committed.
        if is_new_partition_epoch {
            self.pending_change = None;
        }
        inject!(pending_isr_forgotten, self.pending_change = None);
        self.update_maximal_isr(replica);

        inject!(hw_rests_after_isr_change, return);
        self.maybe_increment_high_watermark(replica, now, out);
    }

    /// The error with which a produced batch must be rejected, if any.
    fn produce_error(&self, replica: &Replica, acks: i16) -> Option<ErrorCode> {
        if !self.is_serving() {
            return Some(ErrorCode::NotLeaderOrFollower);
        }
        (acks == -1 && replica.isr.len() < replica.min_isr()).then_some(ErrorCode::NotEnoughReplicas)
    }

    /// Assigns offsets to a produced batch and appends it.
    pub(super) fn on_produce(
        &mut self,
        replica: &mut Replica,
        token: Token,
        acks: i16,
        records: u32,
        out: &mut Effects,
    ) {
        assert!(records > 0, "a batch without records was validated");
        if let Some(error) = self.produce_error(replica, acks) {
            out.push(Effect::Refuse { token, error });
            return;
        }

        let base = replica.next_offset;
        let next = base.plus(i64::from(records));
        replica.next_offset = next;
        replica.appends.push_back(PendingAppend { token, acks, next });
        out.push(Effect::Append { token, base, next, stamp: Some(replica.leader_epoch), batches: 1 });
    }

    /// Handles a retry of a batch that already has offsets. It gets the same response as the original batch.
    pub(super) fn on_duplicate_batch(
        &mut self,
        replica: &mut Replica,
        now: Now,
        append: PendingAppend,
        out: &mut Effects,
    ) {
        assert!(append.next <= replica.next_offset, "a repeat of what was never appended: {append:?}");
        let PendingAppend { token, acks, next } = append;

        if let Some(error) = self.produce_error(replica, acks) {
            out.push(Effect::Refuse { token, error });
        } else if next > replica.log_end_offset {
            instrument::sometimes!("produce_repeats_in_flight");
            replica.duplicates.push(append);
        } else if acks == -1 && next <= replica.high_watermark {
            instrument::sometimes!("produce_repeats_committed");
            out.push(Effect::Fire { token, why: Completion::Reached });
        } else {
            replica.acknowledge(append, out);
            // As in Kafka, a duplicate batch also recomputes the high watermark. A replica outside the ISR that was
            // holding it back may have fallen behind by now.
            self.maybe_increment_high_watermark(replica, now, out);
        }
    }

    /// Continues after an append or a truncation has finished.
    pub(super) fn on_log_operation_done(&mut self, replica: &mut Replica, now: Now, out: &mut Effects) {
        match self.stage {
            StartupStage::WaitingForIdleLog if replica.is_idle() => {
                let start = replica.log_end_offset;
                self.stage = StartupStage::WaitingForCheckpoint(start);
                replica.epochs.assign(replica.leader_epoch, start);
                out.push(Effect::AssignEpoch { epoch: replica.leader_epoch, start });
            }
            StartupStage::WaitingForIdleLog | StartupStage::WaitingForCheckpoint(_) => {}
            StartupStage::Serving(_) => self.maybe_increment_high_watermark(replica, now, out),
        }
    }

    /// Starts serving requests, because the start offset of the leader epoch is durable.
    pub(super) fn on_epoch_assigned(&mut self, replica: &mut Replica, now: Now, epoch: LeaderEpoch, out: &mut Effects) {
        if let StartupStage::WaitingForCheckpoint(start) = self.stage
            && epoch == replica.leader_epoch
        {
            self.stage = StartupStage::Serving(start);
            self.maybe_increment_high_watermark(replica, now, out);
        }
    }

    /// Updates a follower's progress, which may expand the ISR and advance the watermarks.
    pub(super) fn on_follower_fetch(
        &mut self,
        replica: &mut Replica,
        now: Now,
        fetch: FollowerFetch,
        out: &mut Effects,
    ) {
        if !self.is_serving() {
            return;
        }
        let leader_end = replica.log_end_offset;
        let Some(follower) = self.followers.get_mut(&fetch.replica) else { return };

        // Under constant load a follower may never reach the current log end offset. If it has reached the offset at
        // which the log ended during its previous fetch, it was caught up as of that fetch.
        let mut caught_up_at = match follower.last_fetch {
            _ if fetch.offset >= leader_end => Some(now.mono),
            Some((at, previous_leader_end)) if fetch.offset >= previous_leader_end => Some(at),
            _ => None,
        };
        inject!(caught_up_only_at_end if fetch.offset < leader_end, caught_up_at = None);
        follower.last_caught_up = follower.last_caught_up.max(caught_up_at);

        follower.last_fetch = Some((now.mono, leader_end));
        follower.broker_epoch = Some(fetch.broker_epoch);
        follower.log_start_offset = Some(fetch.log_start_offset);
        if fetch.offset <= replica.log_start_offset {
            follower.copies_from_start = Some(replica.registration(fetch.replica, fetch.broker_epoch));
        }
        let has_new_offset = follower.log_end_offset.replace(fetch.offset) != Some(fetch.offset);

        inject!(idle_follower_never_joins if !has_new_offset, return self.complete_deletions(replica, out));
        self.maybe_expand_isr(replica, fetch.replica, out);
        if has_new_offset {
            self.maybe_increment_high_watermark(replica, now, out);
        }
        self.complete_deletions(replica, out);
    }

    /// Makes a follower ineligible for the ISR until its next fetch.
    pub(super) fn forget_broker_epoch(&mut self, id: NodeId) {
        if let Some(follower) = self.followers.get_mut(&id) {
            follower.broker_epoch = None;
        }
    }

    pub(super) fn pending_isr_change(&self) -> Option<&AlterPartition> {
        self.pending_change.as_ref().map(|change| &change.request)
    }

    pub(super) fn may_wait_for(&self, replica: &Replica, now: Now, id: NodeId) -> bool {
        self.maximal_isr.contains(&id)
            || self.followers.get(&id).is_some_and(|follower| Self::is_in_sync(follower, replica, now))
    }

    pub(super) fn stop_waiting_for(&mut self, id: NodeId) -> bool {
        if !self.maximal_isr.contains(&id)
            && let Some(follower) = self.followers.get_mut(&id)
        {
            self.is_high_watermark_stale |= follower.last_caught_up.take().is_some();
        }
        self.is_high_watermark_stale
    }

    /// Updates the caught-up time of a follower that keeps fetching from the log end offset in a fetch session. Such
    /// fetches skip the partition, so the driver reports only the latest one, when the partition is about to change.
    pub(super) fn on_idle_fetch(&mut self, replica: &Replica, id: NodeId, epoch: BrokerEpoch, at: Monotonic) {
        let end = replica.log_end_offset;
        if let Some(follower) = self.followers.get_mut(&id)
            && follower.log_end_offset == Some(end)
            && follower.broker_epoch == Some(epoch)
        {
            follower.last_caught_up = follower.last_caught_up.max(Some(at));
            follower.last_fetch = follower.last_fetch.max(Some((at, end)));
        }
    }

    /// Handles the controller's response to the AlterPartition request that had the `requested` epochs.
    pub(super) fn on_alter_partition_response(
        &mut self,
        replica: &mut Replica,
        now: Now,
        requested: (LeaderEpoch, PartitionEpoch),
        response: AlterResponse,
        out: &mut Effects,
    ) {
        let Some(pending_change) = &mut self.pending_change else { return };
        if requested != (pending_change.request.leader_epoch, pending_change.request.partition_epoch) {
            return;
        }

        match response {
            AlterResponse::Committed { leader, leader_epoch, partition_epoch, isr } => {
                if leader != replica.id
                    || leader_epoch != replica.leader_epoch
                    || partition_epoch < replica.partition_epoch
                {
                    return;
                }

                instrument::sometimes!("isr_changed");
                replica.partition_epoch = partition_epoch;
                replica.isr = isr.into();
                self.pending_change = None;
                self.update_maximal_isr(replica);
                inject!(hw_rests_after_isr_change, return);
                self.maybe_increment_high_watermark(replica, now, out);
            }
            AlterResponse::NotDone => {
                instrument::sometimes!("isr_change_refused");
                inject!(no_shrink_after_refusal, self.next_isr_check = Monotonic::NEVER);
                self.pending_change = None;
                self.update_maximal_isr(replica);
                self.maybe_increment_high_watermark(replica, now, out);
            }
            AlterResponse::Superseded => instrument::sometimes!("isr_change_superseded"),
            AlterResponse::Unknown => {
                instrument::sometimes!("isr_change_unknown");
                pending_change.retry_at = Some(now.mono + ALTER_PARTITION_BACKOFF);
            }
        }
    }

    pub(super) fn check_invariants(&self, replica: &Replica) {
        for member in replica.isr.iter() {
            assert!(self.maximal_isr.contains(member), "{member} is in the ISR, not in the maximal one: {self:?}");
        }
        assert!(!self.followers.contains_key(&replica.id), "a leader follows itself: {self:?}");
        if let Some(pending_change) = &self.pending_change {
            assert_eq!(
                pending_change.request.leader_epoch, replica.leader_epoch,
                "a change asked for in an older epoch"
            );
            assert!(pending_change.request.partition_epoch <= replica.partition_epoch);
        }
        if self.is_serving() {
            assert_eq!(
                replica.epochs.latest_epoch(),
                replica.leader_epoch,
                "a leader serves in an epoch that its log does not know"
            );
        }
    }

    /// Whether a follower is in sync (KIP-16): it has all of the leader's records, or had them within the last
    /// `replica.lag.time.max.ms`.
    fn is_in_sync(follower: &FollowerState, replica: &Replica, now: Now) -> bool {
        let mut is_at_log_end = follower.log_end_offset == Some(replica.log_end_offset);
        inject!(idle_follower_leaves_isr, is_at_log_end = false);
        is_at_log_end || follower.last_caught_up.is_some_and(|at| now.mono.since(at) <= replica.config.lag_time_max)
    }

    /// Whether a follower may join the ISR (KIP-841, KIP-903): its broker is registered, unfenced and not shutting
    /// down, and its last fetch had the current broker epoch or none.
    fn is_eligible(&self, replica: &Replica, id: NodeId) -> bool {
        let Some(broker) = replica.brokers.get(&id) else { return false };
        let fetch_epoch = self.followers.get(&id).and_then(|follower| follower.broker_epoch);

        // A fenced broker may continue to fetch, but must not join the ISR.
        let mut may_lead = !broker.fenced && !broker.shutting_down;
        inject!(fenced_joins_isr, may_lead = true);
        may_lead && fetch_epoch.is_some_and(|epoch| epoch.is_none() || epoch == broker.epoch)
    }

    /// Asks the controller to add a follower to the ISR if the follower has all committed records.
    fn maybe_expand_isr(&mut self, replica: &mut Replica, id: NodeId, out: &mut Effects) {
        if self.pending_change.is_some() || replica.isr.contains(&id) || !self.is_eligible(replica, id) {
            return;
        }

        // Reaching the high watermark is not enough. A new leader's high watermark may lag behind that of the previous
        // leader, so any record below the epoch's start offset may be committed (KAFKA-7128).
        let follower_end = self.followers[&id].log_end_offset;
        let mut epoch_start = self.epoch_start();
        inject!(isr_join_at_hw, epoch_start = Offset::ZERO);
        if self.is_blocked_by_uncommitted_batch(replica, id) {
            epoch_start = Offset::ZERO;
        }
        if follower_end.is_none_or(|end| end < replica.high_watermark || end < epoch_start) {
            return;
        }

        instrument::sometimes!("isr_expansion_asked");
        let isr = replica.isr.iter().copied().chain([id]).collect();
        self.request_isr_change(replica, Some(id), isr, out);
    }

    /// Whether a follower may join the ISR without reaching the epoch's start offset, because a corrupt batch that was
    /// never committed is in its way. For example:
    ///
    /// 1. The leader is the only ISR member. Its high watermark is 2, and its epoch starts at 5.
    /// 2. The leader's batch at offset 4 is corrupt, so the follower can never fetch beyond offset 4.
    /// 3. The follower has all committed records, so it joins the ISR anyway.
    /// 4. The controller can then elect it in place of the corrupt leader.
    ///
    /// The caller checks that the follower has reached the high watermark.
    fn is_blocked_by_uncommitted_batch(&self, replica: &Replica, id: NodeId) -> bool {
        inject!(uncommitted_corruption_blocks, return false);
        let is_blocked = |follower: &FollowerState| {
            follower.corrupt_batch_offset.is_some_and(|at| follower.log_end_offset == Some(at))
        };
        if replica.isr.len() > 1 || !is_blocked(&self.followers[&id]) {
            return false;
        }

        // There are two ways to know that the batch was never committed. An eligible leader replica (KIP-966) has all
        // committed records, and this one lacks the batch. Or no follower has got past the batch, and the high
        // watermark is not a stale checkpoint from before a crash.
        let end = self.followers[&id].log_end_offset;
        let no_follower_has_batch =
            self.followers.values().all(|other| is_blocked(other) && other.log_end_offset <= end);
        replica.elr.contains(&id)
            || no_follower_has_batch && replica.high_watermark_after_crash != Some(replica.high_watermark)
    }

    /// Asks the controller to remove the followers that are out of sync from the ISR.
    fn maybe_shrink_isr(&mut self, replica: &mut Replica, now: Now, out: &mut Effects) {
        if self.pending_change.is_some() || !self.is_serving() {
            return;
        }

        let stays_in_isr = |id: &NodeId| {
            *id == replica.id || self.followers.get(id).is_some_and(|follower| Self::is_in_sync(follower, replica, now))
        };
        if !replica.isr.iter().all(stays_in_isr) {
            instrument::sometimes!("isr_shrink_asked");
            for id in replica.isr.iter().filter(|id| !stays_in_isr(id)) {
                if let Some(last_caught_up) = self.followers.get(id).and_then(|follower| follower.last_caught_up) {
                    REPLICA_LAG_TIMER.ran_out_for(id.0, now.mono.since(last_caught_up));
                }
            }

            let isr = replica.isr.iter().copied().filter(stays_in_isr).collect();
            self.request_isr_change(replica, None, isr, out);
        }
    }

    /// Sends an AlterPartition request for the new `isr`. `joining` is the replica that it adds, if any.
    fn request_isr_change(
        &mut self,
        replica: &mut Replica,
        joining: Option<NodeId>,
        isr: Vec<NodeId>,
        out: &mut Effects,
    ) {
        let with_broker_epoch = |id: NodeId| {
            inject!(stale_broker_epoch_isr, return (id, BrokerEpoch::NONE));
            let fetch_epoch = self.followers.get(&id).and_then(|follower| follower.broker_epoch);

            // Fetch requests before version 15 have no broker epoch. So for a joining replica, send the broker epoch
            // that passed the eligibility check. The controller then rejects the change if the broker has restarted
            // since, and may have lost records.
            let mut registration = if joining == Some(id) { replica.brokers.get(&id) } else { None };
            inject!(isr_join_without_epoch, registration = None);
            (id, registration.map(|broker| broker.epoch).or(fetch_epoch).unwrap_or(BrokerEpoch::NONE))
        };

        let request = AlterPartition {
            leader_epoch: replica.leader_epoch,
            partition_epoch: replica.partition_epoch,
            isr: isr.into_iter().map(with_broker_epoch).collect(),
        };

        self.pending_change = Some(PendingIsrChange { joining, request: request.clone(), retry_at: None });
        self.update_maximal_isr(replica);
        out.push(Effect::AlterPartition(request));
    }

    /// Recomputes the maximal ISR from the committed ISR and the pending change.
    fn update_maximal_isr(&mut self, replica: &Replica) {
        let joining = self.pending_change.as_ref().and_then(|change| change.joining);
        self.maximal_isr = match joining {
            Some(id) if !replica.isr.contains(&id) => replica.isr.iter().copied().chain([id]).collect(),
            _ => Arc::clone(&replica.isr),
        };
    }

    /// Advances the high watermark to the offset that every possible next leader has reached. These are the members of
    /// the maximal ISR (KIP-497) and the replicas that are about to join it. The high watermark stays where it is while
    /// the committed ISR is smaller than `min.insync.replicas`.
    fn maybe_increment_high_watermark(&mut self, replica: &mut Replica, now: Now, out: &mut Effects) {
        if !self.is_serving() {
            return;
        }
        let mut is_under_min_isr = replica.isr.len() < replica.min_isr();
        inject!(hw_under_min_isr, is_under_min_isr = false);
        if is_under_min_isr {
            return;
        }

        let mut offset = replica.log_end_offset;
        for (id, follower) in &self.followers {
            // Waiting only for the ISR that this leader knows is not enough. The controller may already have committed
            // a pending expansion, and may elect the new member (KIP-497).
            let is_about_to_join = || Self::is_in_sync(follower, replica, now) && self.is_eligible(replica, *id);
            let mut must_wait = self.maximal_isr.contains(id) || is_about_to_join();
            inject!(hw_uses_committed_isr, must_wait = replica.isr.contains(id));
            inject!(caught_up_only_at_end, must_wait = self.maximal_isr.contains(id));
            inject!(high_watermark_waits_for_removed, must_wait |= follower.log_end_offset.is_some());
            if must_wait {
                // The follower has not fetched from this leader yet, so its log end offset is unknown.
                let Some(end) = follower.log_end_offset else { return };
                offset = offset.min(end);
            }
        }
        if offset <= replica.high_watermark {
            return;
        }

        // Complete the acks=all produce requests, then the fetches that were waiting for the high watermark.
        replica.high_watermark = offset;
        let mut has_min_isr = self.maximal_isr.len() >= replica.min_isr();
        inject!(hw_uses_committed_isr, has_min_isr = replica.isr.len() >= replica.min_isr());
        if !has_min_isr {
            instrument::sometimes!("produce_too_few_after_append");
        }
        for token in replica.watches.take_reached(WatchKind::Replicated, offset) {
            out.push(Effect::Fire {
                token,
                why: if has_min_isr { Completion::Reached } else { Completion::NotEnoughReplicas },
            });
        }
        replica.complete_watches(WatchKind::HighWatermark, offset, out);
    }
}

/// Adds and removes follower states so that there is one for each assigned replica other than this one.
fn update_assigned_followers(replica: &Replica, followers: &mut SortedMap<NodeId, FollowerState>) {
    followers.retain(|id, _| replica.replicas.contains(id));
    for id in &replica.replicas {
        if *id != replica.id {
            followers.entry(*id).or_default();
        }
    }
}
