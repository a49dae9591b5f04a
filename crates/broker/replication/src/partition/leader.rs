//! The role that serves clients. It assigns offsets, tracks the progress of every follower, and maintains the ISR
//! together with the controller (KIP-497).

use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use instrument::{Timer, TimerKind, inject};
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, Monotonic, NodeId, Now, Offset, PartitionEpoch};

use super::effect::{AlterPartition, Effect, Effects, Fired};
use super::event::{AlterResponse, FollowerFetch, Token, WatchKind};
use super::replica::{PendingAppend, Replica};

const LAG: Timer =
    Timer::of(TimerKind::Silence, "replica.lag.time.max.ms", "a lagging follower to be removed from the ISR");
const ISR_CHECK: Timer = Timer::of(TimerKind::Repeat, "replica.lag.time.max.ms", "the next check of the ISR");
const ALTER_AGAIN: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to change the ISR");

/// The pause after an AlterPartition request whose result is unknown.
const ALTER_RETRY: Duration = Duration::from_millis(50);

/// The role of a leader, in one leader epoch.
#[derive(Clone, Debug)]
pub(super) struct Leader {
    start: EpochStart,
    /// All replicas except this one.
    pub(super) followers: SortedMap<NodeId, FollowerState>,
    /// The change of the ISR that was requested. Invariant: the leader never assumes its result.
    pending: Option<PendingIsr>,
    /// The committed ISR and the replica that is being added. Invariant: a superset of the committed ISR.
    maximal_isr: Arc<[NodeId]>,
    next_isr_check: Monotonic,
    /// Whether the next tick must compute the high watermark again.
    is_high_watermark_stale: bool,
}

/// The steps at the beginning of an epoch. Requests are only served after the last one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum EpochStart {
    /// Appends and truncations of the former role must complete.
    AwaitLog,
    /// The start of the epoch must become durable.
    AwaitEpoch(Offset),
    Serving(Offset),
}

#[derive(Clone, Debug, Default)]
pub(super) struct FollowerState {
    /// `None` until the follower fetches from this leader. The high watermark cannot rise before.
    pub(super) log_end_offset: Option<Offset>,
    /// `None` until the follower fetches. The low watermark cannot rise before.
    pub(super) log_start_offset: Option<Offset>,
    broker_epoch: Option<BrokerEpoch>,
    /// The registration with which it has fetched from the start of this log. That process has copied nothing else.
    pub(super) copies_from_start: Option<BrokerEpoch>,
    /// The last time at which it had all records of the leader; `None` if it never had.
    pub(super) caught_up: Option<Monotonic>,
    /// The time of its last fetch, and the leader's end at this time.
    last_fetch: Option<(Monotonic, Offset)>,
    /// The last offset at which its fetch has met a corrupt batch in this epoch.
    pub(super) blocked_at: Option<Offset>,
}

#[derive(Clone, Debug)]
struct PendingIsr {
    /// The replica to add; `None` if members are to be removed.
    joining: Option<NodeId>,
    request: AlterPartition,
    /// When to repeat the request, if its result is unknown.
    retry_at: Option<Monotonic>,
}

impl Leader {
    /// Begins to lead in a new epoch. `before` is the leadership of the same node in an older epoch.
    pub(super) fn new(replica: &mut Replica, now: Now, before: Option<Self>, out: &mut Effects) -> Self {
        let mut followers = before.map(|leader| leader.followers).unwrap_or_default();
        replica.unconfirmed_from = None;
        follow_assignment(replica, &mut followers);
        for (id, follower) in &mut followers {
            follower.caught_up = replica.isr.contains(id).then_some(now.mono);
            follower.blocked_at = None;
        }
        let mut leader = Self {
            start: EpochStart::AwaitLog,
            followers,
            pending: None,
            maximal_isr: Arc::clone(&replica.isr),
            next_isr_check: now.mono + replica.config.lag_time_max / 2,
            is_high_watermark_stale: false,
        };
        leader.log_moved(replica, now, out);
        leader
    }

    pub(super) const fn is_serving(&self) -> bool {
        matches!(self.start, EpochStart::Serving(_))
    }

    /// The first offset of the epoch; [`Offset::NONE`] while it is unknown.
    pub(super) const fn epoch_start(&self) -> Offset {
        match self.start {
            EpochStart::AwaitLog => Offset::NONE,
            EpochStart::AwaitEpoch(start) | EpochStart::Serving(start) => start,
        }
    }

    pub(super) fn maximal_isr(&self) -> Arc<[NodeId]> {
        Arc::clone(&self.maximal_isr)
    }

    pub(super) fn deadline(&self) -> Option<Monotonic> {
        let check = (!self.followers.is_empty()).then_some(self.next_isr_check);
        let retry = self.pending.as_ref().and_then(|pending| pending.retry_at);
        match (check, retry) {
            (Some(check), Some(retry)) => Some(check.min(retry)),
            (check, retry) => check.or(retry),
        }
    }

    pub(super) fn tick(&mut self, replica: &mut Replica, now: Now, out: &mut Effects) {
        if let Some(pending) = &mut self.pending
            && pending.retry_at.is_some_and(|at| at <= now.mono)
        {
            ALTER_AGAIN.ran_out(ALTER_RETRY);
            pending.retry_at = None;
            out.push(Effect::AlterPartition(pending.request.clone()));
        }
        if std::mem::take(&mut self.is_high_watermark_stale) {
            self.maybe_increment_high_watermark(replica, now, out);
        }
        if self.next_isr_check <= now.mono {
            ISR_CHECK.ran_out(replica.config.lag_time_max / 2);
            self.next_isr_check = now.mono + replica.config.lag_time_max / 2;
            self.maybe_shrink(replica, now, out);
            // A replica outside the ISR may have held the high watermark, and be fenced or late by now.
            inject!(hw_rests_after_isr_change, return);
            self.maybe_increment_high_watermark(replica, now, out);
        }
    }

    /// Applies a state with the same leader epoch. `newer` is whether the partition epoch has risen.
    pub(super) fn same_epoch(&mut self, replica: &mut Replica, now: Now, newer: bool, out: &mut Effects) {
        follow_assignment(replica, &mut self.followers);
        self.low_watermark_moved(replica, out);
        // Metadata can repeat a state that is already known from a response to AlterPartition. A change that was
        // requested since then may still be committed, so it stays in flight. Kafka forgets it here.
        if newer {
            self.pending = None;
        }
        inject!(pending_isr_forgotten, self.pending = None);
        self.isr_changed(replica);
        inject!(hw_rests_after_isr_change, return);
        self.maybe_increment_high_watermark(replica, now, out);
    }

    /// Why a producer's batch is refused now, if it is.
    fn refusal(&self, replica: &Replica, acks: i16) -> Option<ErrorCode> {
        if !self.is_serving() {
            return Some(ErrorCode::NotLeaderOrFollower);
        }
        (acks == -1 && replica.isr.len() < replica.min_isr()).then_some(ErrorCode::NotEnoughReplicas)
    }

    pub(super) fn produce(&mut self, replica: &mut Replica, token: Token, acks: i16, records: u32, out: &mut Effects) {
        assert!(records > 0, "a batch without records was validated");
        if let Some(error) = self.refusal(replica, acks) {
            out.push(Effect::Refuse { token, error });
            return;
        }
        let base = replica.next_offset;
        let next = base.plus(i64::from(records));
        replica.next_offset = next;
        replica.appends.push_back(PendingAppend { token, acks, next });
        out.push(Effect::Append { token, base, next, stamp: Some(replica.leader_epoch), batches: 1 });
    }

    pub(super) fn repeat(&mut self, replica: &mut Replica, now: Now, append: PendingAppend, out: &mut Effects) {
        assert!(append.next <= replica.next_offset, "a repeat of what was never appended: {append:?}");
        let PendingAppend { token, acks, next } = append;
        if let Some(error) = self.refusal(replica, acks) {
            out.push(Effect::Refuse { token, error });
        } else if next > replica.log_end_offset {
            instrument::sometimes!("produce_repeats_in_flight");
            replica.repeats.push(append);
        } else if acks == -1 && next <= replica.high_watermark {
            instrument::sometimes!("produce_repeats_committed");
            out.push(Effect::Fire { token, why: Fired::Reached });
        } else {
            replica.acknowledge(append, out);
            // As in Kafka, a duplicate batch also ends the wait for a replica outside the ISR that lags by now.
            self.maybe_increment_high_watermark(replica, now, out);
        }
    }

    /// An append or a truncation completed.
    pub(super) fn log_moved(&mut self, replica: &mut Replica, now: Now, out: &mut Effects) {
        match self.start {
            EpochStart::AwaitLog if replica.is_idle() => {
                let start = replica.log_end_offset;
                self.start = EpochStart::AwaitEpoch(start);
                replica.epochs.assign(replica.leader_epoch, start);
                out.push(Effect::AssignEpoch { epoch: replica.leader_epoch, start });
            }
            EpochStart::AwaitLog | EpochStart::AwaitEpoch(_) => {}
            EpochStart::Serving(_) => self.maybe_increment_high_watermark(replica, now, out),
        }
    }

    pub(super) fn epoch_assigned(&mut self, replica: &mut Replica, now: Now, epoch: LeaderEpoch, out: &mut Effects) {
        if let EpochStart::AwaitEpoch(start) = self.start
            && epoch == replica.leader_epoch
        {
            self.start = EpochStart::Serving(start);
            self.maybe_increment_high_watermark(replica, now, out);
        }
    }

    pub(super) fn follower_fetch(&mut self, replica: &mut Replica, now: Now, fetch: FollowerFetch, out: &mut Effects) {
        if !self.is_serving() {
            return;
        }
        let leader_end = replica.log_end_offset;
        let Some(follower) = self.followers.get_mut(&fetch.replica) else { return };

        // A follower that has reached the log end of its previous fetch was caught up at the time of that fetch.
        let mut caught_up_at = match follower.last_fetch {
            _ if fetch.offset >= leader_end => Some(now.mono),
            Some((at, end_then)) if fetch.offset >= end_then => Some(at),
            _ => None,
        };
        inject!(caught_up_only_at_end if fetch.offset < leader_end, caught_up_at = None);
        follower.caught_up = follower.caught_up.max(caught_up_at);
        follower.last_fetch = Some((now.mono, leader_end));
        follower.broker_epoch = Some(fetch.broker_epoch);
        follower.log_start_offset = Some(fetch.log_start_offset);
        if fetch.offset <= replica.log_start_offset {
            follower.copies_from_start = Some(replica.registration(fetch.replica, fetch.broker_epoch));
        }
        let moved = follower.log_end_offset.replace(fetch.offset) != Some(fetch.offset);

        inject!(idle_follower_never_joins if !moved, return self.low_watermark_moved(replica, out));
        self.maybe_expand(replica, fetch.replica, out);
        if moved {
            self.maybe_increment_high_watermark(replica, now, out);
        }
        self.low_watermark_moved(replica, out);
    }

    /// The follower is not eligible for the ISR before its next fetch.
    pub(super) fn forget_fetches(&mut self, id: NodeId) {
        if let Some(follower) = self.followers.get_mut(&id) {
            follower.broker_epoch = None;
        }
    }

    pub(super) fn pending_isr_change(&self) -> Option<&AlterPartition> {
        self.pending.as_ref().map(|pending| &pending.request)
    }

    pub(super) fn may_wait_for(&self, replica: &Replica, now: Now, id: NodeId) -> bool {
        self.maximal_isr.contains(&id)
            || self.followers.get(&id).is_some_and(|follower| Self::is_in_sync(follower, replica, now))
    }

    pub(super) fn stop_waiting_for(&mut self, id: NodeId) -> bool {
        if !self.maximal_isr.contains(&id)
            && let Some(follower) = self.followers.get_mut(&id)
        {
            self.is_high_watermark_stale |= follower.caught_up.take().is_some();
        }
        self.is_high_watermark_stale
    }

    /// Notes the last time of a fetch that changed nothing. It is reported only when something else changes.
    pub(super) fn still_fetched(&mut self, replica: &Replica, id: NodeId, epoch: BrokerEpoch, at: Monotonic) {
        let end = replica.log_end_offset;
        if let Some(follower) = self.followers.get_mut(&id)
            && follower.log_end_offset == Some(end)
            && follower.broker_epoch == Some(epoch)
        {
            follower.caught_up = follower.caught_up.max(Some(at));
            follower.last_fetch = follower.last_fetch.max(Some((at, end)));
        }
    }

    pub(super) fn altered(
        &mut self,
        replica: &mut Replica,
        now: Now,
        requested: (LeaderEpoch, PartitionEpoch),
        response: AlterResponse,
        out: &mut Effects,
    ) {
        let Some(pending) = &mut self.pending else { return };
        if requested != (pending.request.leader_epoch, pending.request.partition_epoch) {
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
                self.pending = None;
                self.isr_changed(replica);
                inject!(hw_rests_after_isr_change, return);
                self.maybe_increment_high_watermark(replica, now, out);
            }
            AlterResponse::NotDone => {
                instrument::sometimes!("isr_change_refused");
                inject!(no_shrink_after_refusal, self.next_isr_check = Monotonic::NEVER);
                self.pending = None;
                self.isr_changed(replica);
                self.maybe_increment_high_watermark(replica, now, out);
            }
            AlterResponse::Superseded => instrument::sometimes!("isr_change_superseded"),
            AlterResponse::Unknown => {
                instrument::sometimes!("isr_change_unknown");
                pending.retry_at = Some(now.mono + ALTER_RETRY);
            }
        }
    }

    pub(super) fn check_invariants(&self, replica: &Replica) {
        for member in replica.isr.iter() {
            assert!(self.maximal_isr.contains(member), "{member} is in the ISR, not in the maximal one: {self:?}");
        }
        assert!(!self.followers.contains_key(&replica.id), "a leader follows itself: {self:?}");
        if let Some(pending) = &self.pending {
            assert_eq!(pending.request.leader_epoch, replica.leader_epoch, "a change asked for in an older epoch");
            assert!(pending.request.partition_epoch <= replica.partition_epoch);
        }
        if self.is_serving() {
            assert_eq!(
                replica.epochs.latest_epoch(),
                replica.leader_epoch,
                "a leader serves in an epoch that its log does not know"
            );
        }
    }

    /// Whether a follower is in sync (KIP-16): it has all records of the leader, or had them less than
    /// `replica.lag.time.max.ms` ago.
    fn is_in_sync(follower: &FollowerState, replica: &Replica, now: Now) -> bool {
        let mut is_at_log_end = follower.log_end_offset == Some(replica.log_end_offset);
        inject!(idle_follower_leaves_isr, is_at_log_end = false);
        is_at_log_end || follower.caught_up.is_some_and(|at| now.mono.since(at) <= replica.config.lag_time_max)
    }

    /// Whether a follower may join the ISR (KIP-841, KIP-903): its broker is registered, unfenced and not shutting
    /// down, and its last fetch came from the same registration.
    fn is_eligible(&self, replica: &Replica, id: NodeId) -> bool {
        let Some(broker) = replica.brokers.get(&id) else { return false };
        let fetch_epoch = self.followers.get(&id).and_then(|follower| follower.broker_epoch);
        // A fenced broker may continue to fetch, but must not join the ISR.
        let mut may_lead = !broker.fenced && !broker.shutting_down;
        inject!(fenced_joins_isr, may_lead = true);
        may_lead && fetch_epoch.is_some_and(|epoch| epoch.is_none() || epoch == broker.epoch)
    }

    fn maybe_expand(&mut self, replica: &mut Replica, id: NodeId, out: &mut Effects) {
        if self.pending.is_some() || replica.isr.contains(&id) || !self.is_eligible(replica, id) {
            return;
        }
        // A follower below the start of the epoch cannot join, because committed records may lie above this leader's
        // high watermark (KAFKA-7128).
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
        self.request_isr(replica, Some(id), isr, out);
    }

    /// Whether a follower has stopped at a corrupt batch that was never committed, provided that the batch is above the
    /// high watermark. The follower then has all committed records, but could never reach the start of the epoch. Once
    /// it is in the ISR, the controller elects it in place of this corrupt leader.
    fn is_blocked_by_uncommitted_batch(&self, replica: &Replica, id: NodeId) -> bool {
        inject!(uncommitted_corruption_blocks, return false);
        let is_blocked =
            |follower: &FollowerState| follower.blocked_at.is_some_and(|at| follower.log_end_offset == Some(at));
        if replica.isr.len() > 1 || !is_blocked(&self.followers[&id]) {
            return false;
        }

        // Nothing is committed without an eligible leader replica. Otherwise no replica may have the batch.
        let end = self.followers[&id].log_end_offset;
        let has_nobody_passed = self.followers.values().all(|other| is_blocked(other) && other.log_end_offset <= end);
        replica.elr.contains(&id)
            || has_nobody_passed && replica.high_watermark_after_crash != Some(replica.high_watermark)
    }

    fn maybe_shrink(&mut self, replica: &mut Replica, now: Now, out: &mut Effects) {
        if self.pending.is_some() || !self.is_serving() {
            return;
        }
        let stays = |id: &NodeId| {
            *id == replica.id || self.followers.get(id).is_some_and(|follower| Self::is_in_sync(follower, replica, now))
        };
        if !replica.isr.iter().all(stays) {
            instrument::sometimes!("isr_shrink_asked");
            for id in replica.isr.iter().filter(|id| !stays(id)) {
                if let Some(caught_up) = self.followers.get(id).and_then(|follower| follower.caught_up) {
                    LAG.ran_out_for(id.0, now.mono.since(caught_up));
                }
            }
            let isr = replica.isr.iter().copied().filter(stays).collect();
            self.request_isr(replica, None, isr, out);
        }
    }

    fn request_isr(&mut self, replica: &mut Replica, joining: Option<NodeId>, isr: Vec<NodeId>, out: &mut Effects) {
        let with_epoch = |id: NodeId| {
            inject!(stale_broker_epoch_isr, return (id, BrokerEpoch::NONE));
            let fetch_epoch = self.followers.get(&id).and_then(|follower| follower.broker_epoch);
            // Before version 15 a Fetch has no broker epoch. The request names the registration that was found
            // eligible, so that it cannot add a later process, which may have lost records.
            let mut registration = if joining == Some(id) { replica.brokers.get(&id) } else { None };
            inject!(isr_join_without_epoch, registration = None);
            (id, registration.map(|broker| broker.epoch).or(fetch_epoch).unwrap_or(BrokerEpoch::NONE))
        };
        let request = AlterPartition {
            leader_epoch: replica.leader_epoch,
            partition_epoch: replica.partition_epoch,
            isr: isr.into_iter().map(with_epoch).collect(),
        };
        self.pending = Some(PendingIsr { joining, request: request.clone(), retry_at: None });
        self.isr_changed(replica);
        out.push(Effect::AlterPartition(request));
    }

    /// Computes the maximal ISR again.
    fn isr_changed(&mut self, replica: &Replica) {
        let joining = self.pending.as_ref().and_then(|pending| pending.joining);
        self.maximal_isr = match joining {
            Some(id) if !replica.isr.contains(&id) => replica.isr.iter().copied().chain([id]).collect(),
            _ => Arc::clone(&replica.isr),
        };
    }

    /// Raises the high watermark to the offset that every possible next leader has reached: the maximal ISR (KIP-497)
    /// and the replicas about to join it. It does not rise while the committed ISR is too small.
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
            // The committed ISR is not enough: the controller may have committed the larger ISR already, and may elect
            // the new member (KIP-497).
            let is_about_to_join = || Self::is_in_sync(follower, replica, now) && self.is_eligible(replica, *id);
            let mut must_wait = self.maximal_isr.contains(id) || is_about_to_join();
            inject!(hw_uses_committed_isr, must_wait = replica.isr.contains(id));
            inject!(caught_up_only_at_end, must_wait = self.maximal_isr.contains(id));
            inject!(high_watermark_waits_for_removed, must_wait |= follower.log_end_offset.is_some());
            if must_wait {
                // This follower has not fetched since the leadership began, so its log's end is unknown.
                let Some(end) = follower.log_end_offset else { return };
                offset = offset.min(end);
            }
        }
        if offset <= replica.high_watermark {
            return;
        }

        replica.high_watermark = offset;
        let mut has_min_isr = self.maximal_isr.len() >= replica.min_isr();
        inject!(hw_uses_committed_isr, has_min_isr = replica.isr.len() >= replica.min_isr());
        if !has_min_isr {
            instrument::sometimes!("produce_too_few_after_append");
        }
        for token in replica.watches.take_reached(WatchKind::Replicated, offset) {
            out.push(Effect::Fire { token, why: if has_min_isr { Fired::Reached } else { Fired::NotEnoughReplicas } });
        }
        replica.fire_reached(WatchKind::HighWatermark, offset, out);
    }
}

/// Keeps one state for each assigned replica except this one.
fn follow_assignment(replica: &Replica, followers: &mut SortedMap<NodeId, FollowerState>) {
    followers.retain(|id, _| replica.replicas.contains(id));
    for id in &replica.replicas {
        if *id != replica.id {
            followers.entry(*id).or_default();
        }
    }
}
