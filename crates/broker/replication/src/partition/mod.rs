//! One replica of one partition: its role, the in-sync replicas, and the high watermark.
//!
//! [`Partition`] handles [`Event`]s and lists [`Effect`]s, which a driver carries out in order. The roles:
//!
//! | from | event | to |
//! |---|---|---|
//! | any | metadata name this node as leader | `Leader`; serves once its log is idle and the epoch's start is durable |
//! | any | metadata name another leader, or none | `Follower`; copies once its log is idle |
//! | any | the replica is deleted, or its log fails | `Offline`, for good |
//!
//! There are *two ends* of a log: `next_offset` moves when an append is assigned, and `log_end_offset` when it has
//! completed. Only the latter is visible to others. A log is *idle* if both are equal and no truncation is under way.

mod effect;
mod event;
mod follower;
mod leader;
mod low_watermark;
mod outdated;
mod plan;
mod read;
mod replica;
mod stable;
#[cfg(test)]
mod tests;
mod watch;

use std::collections::VecDeque;
use std::sync::Arc;

use instrument::inject;
use log::Undecided;
use protocol::{ErrorCode, LeaderEpoch, Monotonic, NodeId, Now, Offset, PartitionEpoch};

pub use effect::{AlterPartition, Effect, Effects, FetchPosition, Fired, Role, View};
pub use event::{
    AlterResponse, BatchFacts, BrokerState, Brokers, Diverging, Event, Fetched, FollowerFetch, LogFacts,
    PartitionConfig, PartitionState, Token, WatchKind,
};
pub use plan::{FetchFrom, FetchPlan, ListOffsets, ListOffsetsPlan, ListedOffset, ReadLimit};

use follower::Follower;
use leader::Leader;
use replica::{PendingAppend, Replica};
use watch::Watches;

/// One replica of one partition.
#[derive(Clone, Debug)]
pub struct Partition {
    replica: Replica,
    role: RoleState,
}

#[derive(Clone, Debug)]
enum RoleState {
    Leader(Leader),
    Follower(Follower),
    Offline,
}

impl Partition {
    /// The replica on the node `id`, with an opened log. It has no role until metadata give it one.
    pub fn new(id: NodeId, config: PartitionConfig, brokers: Arc<Brokers>, log: LogFacts) -> Self {
        assert!(log.log_start_offset <= log.log_end_offset, "a log ends before its start: {log:?}");
        let mut partition = Self {
            replica: Replica {
                id,
                config,
                brokers,
                log_start_offset: log.log_start_offset,
                log_end_offset: log.log_end_offset,
                next_offset: log.log_end_offset,
                truncating: false,
                high_watermark: log.high_watermark.clamp(log.log_start_offset, log.log_end_offset),
                high_watermark_after_crash: None,
                unconfirmed_from: None,
                undecided: Undecided::new(log.open),
                last_stable_offset: Offset::ZERO,
                dropped_below: Offset::ZERO,
                epochs: log.epochs,
                leader: NodeId::NONE,
                leader_epoch: LeaderEpoch::NONE,
                partition_epoch: PartitionEpoch::NONE,
                replicas: Vec::new(),
                isr: Arc::new([]),
                elr: Vec::new(),
                appends: VecDeque::new(),
                repeats: Vec::new(),
                watches: Watches::default(),
            },
            role: RoleState::Offline,
        };
        partition.replica.last_stable_offset = partition.replica.find_last_stable();
        partition
    }

    /// Handles one event. The effects must be carried out in order.
    pub fn step(&mut self, now: Now, event: Event, out: &mut Effects) {
        self.take(now, event, out);
        self.replica.stable_moved(out);
    }

    fn take(&mut self, now: Now, event: Event, out: &mut Effects) {
        let replica = &mut self.replica;
        match event {
            Event::Metadata(state) => self.metadata(now, state, out),
            Event::Brokers(brokers) => {
                replica.brokers = brokers;
                if let RoleState::Leader(leader) = &self.role {
                    leader.low_watermark_moved(replica, out);
                }
            }
            Event::Configured(config) => replica.config = config,
            Event::Produce { token, acks, records } => match &mut self.role {
                RoleState::Leader(leader) => leader.produce(replica, token, acks, records, out),
                _ => out.push(Effect::Refuse { token, error: ErrorCode::NotLeaderOrFollower }),
            },
            Event::DeleteRecords { token, before } => match &self.role {
                RoleState::Leader(leader) => leader.delete_records(replica, token, before, out),
                _ => out.push(Effect::Refuse { token, error: ErrorCode::NotLeaderOrFollower }),
            },
            Event::Repeat { token, acks, next } => match &mut self.role {
                RoleState::Leader(leader) => leader.repeat(replica, now, PendingAppend { token, acks, next }, out),
                _ => out.push(Effect::Refuse { token, error: ErrorCode::NotLeaderOrFollower }),
            },
            Event::Transactional { batches } => {
                for span in batches.iter() {
                    replica.undecided.take(span);
                }
            }
            Event::Appended { end } => self.appended(now, end, out),
            Event::AppendFailed { from } => self.append_failed(now, from, out),
            Event::EpochAssigned { epoch } => {
                if let RoleState::Leader(leader) = &mut self.role {
                    leader.epoch_assigned(replica, now, epoch, out);
                }
            }
            Event::Truncated { end, open } => {
                replica.undecided = Undecided::new(open);
                self.truncated(now, end, out);
            }
            Event::LogStart { offset } => {
                replica.raise_log_start(offset);
                if let RoleState::Leader(leader) = &self.role {
                    leader.low_watermark_moved(replica, out);
                }
            }
            Event::LogFailed => self.go_offline(Fired::Storage, out),
            Event::Deleted => self.go_offline(Fired::Deleted, out),
            Event::FollowerFetch(fetch) => {
                if let RoleState::Leader(leader) = &mut self.role {
                    leader.follower_fetch(replica, now, fetch, out);
                }
            }
            Event::StillFetched { replica: id, broker_epoch, at } => {
                if let RoleState::Leader(leader) = &mut self.role {
                    leader.still_fetched(replica, id, broker_epoch, at);
                }
            }
            Event::Altered { leader_epoch, partition_epoch, answer } => {
                if let RoleState::Leader(leader) = &mut self.role {
                    leader.altered(replica, now, (leader_epoch, partition_epoch), answer, out);
                }
            }
            Event::Fetched(fetched) => {
                if let RoleState::Follower(follower) = &mut self.role {
                    follower.fetched(replica, fetched, out);
                }
            }
            Event::LeaderRange { leader_epoch, start, end } => {
                if let RoleState::Follower(follower) = &mut self.role {
                    follower.leader_range(replica, leader_epoch, start, end, out);
                }
            }
            Event::Watch { token, kind, offset } => self.watch(token, kind, offset, out),
            Event::Unwatch { token } => replica.watches.remove(token),
            Event::Tick => {
                if let RoleState::Leader(leader) = &mut self.role {
                    leader.tick(replica, now, out);
                }
            }
        }
    }

    /// Notes the eligible leader replicas (KIP-966). The [`Event::Metadata`] of the same state must follow.
    pub fn note_elr(&mut self, elr: &[NodeId]) {
        elr.clone_into(&mut self.replica.elr);
    }

    /// Notes that the log was opened after a crash, so that its high watermark may be seconds old.
    pub const fn note_crash(&mut self) {
        self.replica.high_watermark_after_crash = Some(self.replica.high_watermark);
    }

    /// Notes that recovery doubts the batches from `offset` on. A follower fetches them again before it joins the ISR.
    pub const fn note_unconfirmed(&mut self, offset: Offset) {
        self.replica.unconfirmed_from = Some(offset);
    }

    /// The log end offset, without the batches that recovery doubts.
    pub fn confirmed_end(&self) -> Offset {
        self.replica.unconfirmed_from.unwrap_or(self.replica.log_end_offset)
    }

    /// Notes that this leader cannot serve a follower's fetch from `offset`, because the batch there is corrupt.
    pub fn note_unreadable(&mut self, follower: NodeId, offset: Offset) {
        if let RoleState::Leader(leader) = &mut self.role
            && let Some(follower) = leader.followers.get_mut(&follower)
        {
            follower.blocked_at = Some(offset);
        }
    }

    /// When [`Event::Tick`] is due.
    pub fn deadline(&self) -> Option<Monotonic> {
        match &self.role {
            RoleState::Leader(leader) => leader.deadline(),
            _ => None,
        }
    }

    /// The offset of the last fetch of a follower that this leader has counted.
    pub fn follower_end(&self, id: NodeId) -> Option<Offset> {
        let RoleState::Leader(leader) = &self.role else { return None };
        leader.followers.get(&id)?.log_end_offset
    }

    /// The ISR change that this leader has requested, until it knows the outcome.
    pub fn pending_isr_change(&self) -> Option<&AlterPartition> {
        let RoleState::Leader(leader) = &self.role else { return None };
        leader.pending_isr_change()
    }

    /// Whether this leader's high watermark may wait for a follower: it is in the ISR, or is about to join it because
    /// it has recently caught up.
    pub fn may_wait_for(&self, now: Now, id: NodeId) -> bool {
        let RoleState::Leader(leader) = &self.role else { return false };
        leader.may_wait_for(&self.replica, now, id)
    }

    /// Lets the high watermark pass a follower outside the ISR until that follower catches up again. Returns whether
    /// an [`Event::Tick`] must follow, which advances the high watermark.
    pub fn stop_waiting_for(&mut self, id: NodeId) -> bool {
        let RoleState::Leader(leader) = &mut self.role else { return false };
        leader.stop_waiting_for(id)
    }

    pub fn view(&self) -> View {
        let replica = &self.replica;
        let mut view = View {
            role: Role::Offline,
            serving: false,
            leader: replica.leader,
            leader_epoch: replica.leader_epoch,
            partition_epoch: replica.partition_epoch,
            log_start_offset: replica.log_start_offset,
            log_end_offset: replica.log_end_offset,
            next_offset: replica.next_offset,
            high_watermark: replica.high_watermark,
            last_stable_offset: replica.last_stable_offset,
            epoch_start: Offset::NONE,
            isr: Arc::clone(&replica.isr),
            maximal_isr: Arc::clone(&replica.isr),
            min_isr: replica.min_isr(),
            fetch: None,
        };
        match &self.role {
            RoleState::Leader(leader) => {
                view.role = Role::Leader;
                view.serving = leader.is_serving();
                view.epoch_start = leader.epoch_start();
                view.maximal_isr = leader.maximal_isr();
            }
            RoleState::Follower(follower) => {
                view.role = Role::Follower;
                view.fetch = follower.position(replica);
            }
            RoleState::Offline => {}
        }
        view
    }

    /// Checks all invariants.
    ///
    /// # Panics
    /// If an invariant does not hold.
    pub fn check_invariants(&self) {
        let replica = &self.replica;
        assert!(replica.log_start_offset <= replica.high_watermark, "high watermark below the log start: {replica:?}");
        assert!(replica.high_watermark <= replica.log_end_offset, "high watermark above the log end: {replica:?}");
        assert!(replica.log_end_offset <= replica.next_offset, "completed more than was assigned: {replica:?}");
        let mut end = replica.log_end_offset;
        for append in &replica.appends {
            assert!(end < append.next, "appends out of order: {replica:?}");
            end = append.next;
        }
        assert_eq!(end, replica.next_offset, "pending appends do not lead from the end to the next offset");
        for repeat in &replica.repeats {
            assert!(repeat.next > replica.log_end_offset, "a repeat waits for what is there: {replica:?}");
        }
        replica.undecided.check_invariants();
        assert_eq!(replica.last_stable_offset, replica.find_last_stable(), "what is stable has moved: {replica:?}");
        replica.watches.check_invariants();
        if let RoleState::Leader(leader) = &self.role {
            leader.check_invariants(replica);
        }
    }

    fn metadata(&mut self, now: Now, state: PartitionState, out: &mut Effects) {
        let mut has_old_partition_epoch = state.partition_epoch < self.replica.partition_epoch;
        inject!(old_partition_state_applied, has_old_partition_epoch = false);
        if has_old_partition_epoch || state.leader_epoch < self.replica.leader_epoch || self.is_offline_for_good() {
            return;
        }
        inject!(same_leader_no_truncation if state.leader == self.replica.leader, {
            let has_missed_epoch = state.leader_epoch > self.replica.leader_epoch.next();
            self.apply_state(now, state, out);
            if has_missed_epoch && let RoleState::Follower(follower) = &mut self.role {
                follower.skips_comparison = true;
            }
            return;
        });
        self.apply_state(now, state, out);
    }

    /// Applies a state from the controller, and takes the role that the state gives this replica.
    fn apply_state(&mut self, now: Now, state: PartitionState, out: &mut Effects) {
        let new_epoch = state.leader_epoch > self.replica.leader_epoch;
        let newer_state = state.partition_epoch > self.replica.partition_epoch;
        let replica = &mut self.replica;
        replica.leader = state.leader;
        replica.leader_epoch = state.leader_epoch;
        replica.partition_epoch = state.partition_epoch;
        replica.replicas = state.replicas;
        replica.isr = state.isr.into();
        if replica.leader == replica.id {
            match &mut self.role {
                RoleState::Leader(leader) if !new_epoch => leader.same_epoch(replica, now, newer_state, out),
                role => {
                    replica.fire_readers(Fired::Changed, out);
                    let before = match std::mem::replace(role, RoleState::Offline) {
                        RoleState::Leader(leader) => Some(leader),
                        _ => None,
                    };
                    *role = RoleState::Leader(Leader::new(replica, now, before, out));
                }
            }
        } else {
            match &self.role {
                RoleState::Follower(_) if !new_epoch => {}
                _ => {
                    replica.fire_producers(Fired::NotLeader, out);
                    replica.fire_readers(Fired::Changed, out);
                    self.role = RoleState::Follower(Follower::new(replica, out));
                }
            }
        }
    }

    /// Whether this replica is offline although metadata has given it a role: its log failed, or its topic was deleted.
    fn is_offline_for_good(&self) -> bool {
        matches!(self.role, RoleState::Offline) && !self.replica.partition_epoch.is_none()
    }

    fn appended(&mut self, now: Now, end: Offset, out: &mut Effects) {
        let replica = &mut self.replica;
        if end <= replica.log_end_offset {
            return;
        }
        assert!(end <= replica.next_offset, "the log completed {end}, assigned was {}", replica.next_offset);
        replica.log_end_offset = end;
        while let Some(append) = replica.appends.pop_front_if(|append| append.next <= end) {
            replica.acknowledge(append, out);
        }
        let mut repeats = std::mem::take(&mut replica.repeats);
        for repeat in repeats.extract_if(.., |repeat| repeat.next <= end) {
            replica.acknowledge(repeat, out);
        }
        replica.repeats = repeats;
        replica.fire_reached(WatchKind::LogEnd, end, out);
        self.log_moved(now, out);
    }

    /// Notes that a follower outside the ISR is in a failed log directory. A leader would otherwise wait for it, as for
    /// one that is about to join, until `replica.lag.time.max.ms` has passed.
    pub fn note_offline(&mut self, follower: NodeId) {
        if let RoleState::Leader(leader) = &mut self.role {
            leader.forget_fetches(follower);
        }
    }

    fn append_failed(&mut self, now: Now, from: Offset, out: &mut Effects) {
        let replica = &mut self.replica;
        let kept = replica.appends.partition_point(|append| append.next <= from);
        let gone = replica.appends.split_off(kept);
        let repeats: Vec<_> = replica.repeats.extract_if(.., |repeat| repeat.next > from).collect();
        for append in gone.into_iter().chain(repeats) {
            if append.token != Token::NONE {
                out.push(Effect::Fire { token: append.token, why: Fired::Storage });
            }
        }
        replica.next_offset = replica.next_offset.min(from);
        assert!(
            replica.next_offset >= replica.log_end_offset,
            "an append at {from} failed, but the log ends at {}",
            replica.log_end_offset
        );
        if let RoleState::Follower(_) = &self.role {
            replica.epochs.truncate_from_end(replica.next_offset);
        }
        self.log_moved(now, out);
    }

    fn truncated(&mut self, now: Now, end: Offset, out: &mut Effects) {
        let replica = &mut self.replica;
        assert!(replica.truncating, "a truncation to {end} that was not asked for");
        assert!(end <= replica.log_end_offset, "cut to {}, ends at {end}", replica.log_end_offset);
        replica.truncating = false;
        if end < replica.log_end_offset {
            replica.set_end(end);
        }
        self.log_moved(now, out);
    }

    /// The log has completed an operation, so whatever waited for this continues.
    fn log_moved(&mut self, now: Now, out: &mut Effects) {
        match &mut self.role {
            RoleState::Leader(leader) => leader.log_moved(&mut self.replica, now, out),
            RoleState::Follower(follower) => follower.log_moved(&mut self.replica, out),
            RoleState::Offline => {}
        }
    }

    fn watch(&mut self, token: Token, kind: WatchKind, offset: Offset, out: &mut Effects) {
        let replica = &mut self.replica;
        let reached = match kind {
            WatchKind::LogEnd => replica.log_end_offset,
            WatchKind::HighWatermark | WatchKind::Replicated => replica.high_watermark,
            WatchKind::LastStable => replica.last_stable_offset,
            // Only a deletion can set this watch.
            WatchKind::LowWatermark => return out.push(Effect::Fire { token, why: Fired::Changed }),
        };
        match &self.role {
            RoleState::Offline => out.push(Effect::Fire { token, why: Fired::Changed }),
            _ if offset <= reached => out.push(Effect::Fire { token, why: Fired::Reached }),
            _ => replica.watches.add(token, kind, offset),
        }
    }

    fn go_offline(&mut self, why: Fired, out: &mut Effects) {
        self.role = RoleState::Offline;
        self.replica.fire_producers(why, out);
        self.replica.fire_readers(why, out);
    }
}
