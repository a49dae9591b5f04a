//! One replica of one partition: its role, the in-sync replicas, and the high watermark.
//!
//! [`Partition`] handles [`Event`]s and returns [`Effect`]s, which the driver executes in order. Its role changes as
//! follows, whatever the previous role was:
//!
//! | event | new role |
//! |---|---|
//! | the metadata names this node as leader | `Leader`; serves once its log is idle and the epoch's start offset is durable |
//! | the metadata names another leader, or none | `Follower`; fetches once its log is idle |
//! | the replica is deleted, or its log fails | `Offline`, permanently |
//!
//! Appends are asynchronous, so a log has two end offsets. `next_offset` advances when a batch is assigned its offsets,
//! and `log_end_offset` advances when the write completes. Clients and followers see only `log_end_offset`. A log is
//! *idle* if the two are equal and no truncation is in progress.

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

pub use effect::{AlterPartition, Completion, Effect, Effects, FetchPosition, Role, View};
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
    /// Creates the replica on node `id` for a log that has been opened. It is offline until metadata gives it a role.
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
                is_truncating: false,
                high_watermark: log.high_watermark.clamp(log.log_start_offset, log.log_end_offset),
                high_watermark_after_crash: None,
                unconfirmed_from: None,
                was_opened_corrupt: false,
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
                duplicates: Vec::new(),
                watches: Watches::default(),
            },
            role: RoleState::Offline,
        };
        partition.replica.last_stable_offset = partition.replica.compute_last_stable_offset();

        partition
    }

    /// Handles one event and adds the resulting effects to `out`. The caller must execute them in order.
    pub fn step(&mut self, now: Now, event: Event, out: &mut Effects) {
        self.handle_event(now, event, out);
        self.replica.update_last_stable_offset(out);
    }

    fn handle_event(&mut self, now: Now, event: Event, out: &mut Effects) {
        let replica = &mut self.replica;
        match event {
            Event::Metadata(state) => self.on_metadata(now, state, out),
            Event::Brokers(brokers) => {
                replica.brokers = brokers;
                if let RoleState::Leader(leader) = &self.role {
                    leader.complete_deletions(replica, out);
                }
            }
            Event::Configured(config) => replica.config = config,

            Event::Produce { token, acks, records } => match &mut self.role {
                RoleState::Leader(leader) => leader.on_produce(replica, token, acks, records, out),
                _ => out.push(Effect::Refuse { token, error: ErrorCode::NotLeaderOrFollower }),
            },
            Event::DeleteRecords { token, before } => match &self.role {
                RoleState::Leader(leader) => leader.delete_records(replica, token, before, out),
                _ => out.push(Effect::Refuse { token, error: ErrorCode::NotLeaderOrFollower }),
            },
            Event::Repeat { token, acks, next } => match &mut self.role {
                RoleState::Leader(leader) => {
                    leader.on_duplicate_batch(replica, now, PendingAppend { token, acks, next }, out);
                }
                _ => out.push(Effect::Refuse { token, error: ErrorCode::NotLeaderOrFollower }),
            },

            Event::Transactional { batches } => {
                for span in batches.iter() {
                    replica.undecided.take(span);
                }
            }
            Event::Appended { end } => self.on_appended(now, end, out),
            Event::AppendFailed { from } => self.on_append_failed(now, from, out),
            Event::EpochAssigned { epoch } => {
                if let RoleState::Leader(leader) = &mut self.role {
                    leader.on_epoch_assigned(replica, now, epoch, out);
                }
            }
            Event::Truncated { end, open } => {
                replica.undecided = Undecided::new(open);
                self.on_truncated(now, end, out);
            }
            Event::LogStart { offset } => {
                replica.raise_log_start(offset);
                if let RoleState::Leader(leader) = &self.role {
                    leader.complete_deletions(replica, out);
                }
            }
            Event::LogFailed => self.go_offline(Completion::Storage, out),
            Event::Deleted => self.go_offline(Completion::Deleted, out),

            Event::FollowerFetch(fetch) => {
                if let RoleState::Leader(leader) = &mut self.role {
                    leader.on_follower_fetch(replica, now, fetch, out);
                }
            }
            Event::StillFetched { replica: id, broker_epoch, at } => {
                if let RoleState::Leader(leader) = &mut self.role {
                    leader.on_idle_fetch(replica, id, broker_epoch, at);
                }
            }
            Event::Altered { leader_epoch, partition_epoch, answer } => {
                if let RoleState::Leader(leader) = &mut self.role {
                    leader.on_alter_partition_response(replica, now, (leader_epoch, partition_epoch), answer, out);
                }
            }

            Event::Fetched(fetched) => {
                if let RoleState::Follower(follower) = &mut self.role {
                    follower.on_fetch_response(replica, fetched, out);
                }
            }
            Event::LeaderRange { leader_epoch, start, end } => {
                if let RoleState::Follower(follower) = &mut self.role {
                    follower.on_leader_offsets(replica, leader_epoch, start, end, out);
                }
            }

            Event::Watch { token, kind, offset } => self.add_watch(token, kind, offset, out),
            Event::Unwatch { token } => replica.watches.remove(token),
            Event::Tick => {
                if let RoleState::Leader(leader) = &mut self.role {
                    leader.tick(replica, now, out);
                }
            }
        }
    }

    /// Sets the eligible leader replicas (KIP-966). The [`Event::Metadata`] of the same partition state must follow.
    pub fn note_elr(&mut self, elr: &[NodeId]) {
        elr.clone_into(&mut self.replica.elr);
    }

    /// Records that the log was opened after an unclean shutdown. Its high watermark comes from the last checkpoint,
    /// which may be seconds old.
    pub const fn note_crash(&mut self) {
        self.replica.high_watermark_after_crash = Some(self.replica.high_watermark);
    }

    /// Records that log recovery could not verify the batches from `offset` on: a gap in their offsets may be due to
    /// compaction or to a corrupt base offset. A follower fetches these batches again before it joins the ISR.
    pub const fn note_unconfirmed(&mut self, offset: Offset) {
        self.replica.unconfirmed_from = Some(offset);
    }

    /// Records that log recovery found corrupt batches, whose leader epochs may be unknown.
    pub const fn note_corruption(&mut self) {
        self.replica.was_opened_corrupt = true;
    }

    /// The log end offset, excluding the batches that log recovery could not verify.
    pub fn confirmed_end(&self) -> Offset {
        self.replica.unconfirmed_from.unwrap_or(self.replica.log_end_offset)
    }

    /// Records that this leader cannot serve a follower's fetch from `offset`, because the batch there is corrupt.
    pub fn note_unreadable(&mut self, follower: NodeId, offset: Offset) {
        if let RoleState::Leader(leader) = &mut self.role
            && let Some(follower) = leader.followers.get_mut(&follower)
        {
            follower.corrupt_batch_offset = Some(offset);
        }
    }

    /// The time at which the driver must send the next [`Event::Tick`].
    pub fn deadline(&self) -> Option<Monotonic> {
        match &self.role {
            RoleState::Leader(leader) => leader.deadline(),
            _ => None,
        }
    }

    /// A follower's log end offset as this leader knows it: the offset of its last fetch that counted as progress.
    pub fn follower_end(&self, id: NodeId) -> Option<Offset> {
        let RoleState::Leader(leader) = &self.role else { return None };
        leader.followers.get(&id)?.log_end_offset
    }

    /// The ISR change that this leader has requested, until it knows the outcome.
    pub fn pending_isr_change(&self) -> Option<&AlterPartition> {
        let RoleState::Leader(leader) = &self.role else { return None };
        leader.pending_isr_change()
    }

    /// Whether this leader's high watermark may have to wait for a follower. That is the case if the follower is in the
    /// maximal ISR, or has recently caught up and is about to join the ISR.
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

        for duplicate in &replica.duplicates {
            assert!(duplicate.next > replica.log_end_offset, "a repeat waits for what is there: {replica:?}");
        }

        replica.undecided.check_invariants();
        assert_eq!(
            replica.last_stable_offset,
            replica.compute_last_stable_offset(),
            "what is stable has moved: {replica:?}"
        );
        replica.watches.check_invariants();
        if let RoleState::Leader(leader) = &self.role {
            leader.check_invariants(replica);
        }
    }

    fn on_metadata(&mut self, now: Now, state: PartitionState, out: &mut Effects) {
        // A response to AlterPartition can be ahead of the metadata log, so the state may be older than the known one.
        let mut has_old_partition_epoch = state.partition_epoch < self.replica.partition_epoch;
        inject!(old_partition_state_applied, has_old_partition_epoch = false);
        if has_old_partition_epoch || state.leader_epoch < self.replica.leader_epoch || self.is_permanently_offline() {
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

    /// Applies a partition state from the controller, and becomes leader or follower accordingly.
    fn apply_state(&mut self, now: Now, state: PartitionState, out: &mut Effects) {
        let is_new_leader_epoch = state.leader_epoch > self.replica.leader_epoch;
        let is_new_partition_epoch = state.partition_epoch > self.replica.partition_epoch;

        let replica = &mut self.replica;
        replica.leader = state.leader;
        replica.leader_epoch = state.leader_epoch;
        replica.partition_epoch = state.partition_epoch;
        replica.replicas = state.replicas;
        replica.isr = state.isr.into();

        if replica.leader == replica.id {
            match &mut self.role {
                RoleState::Leader(leader) if !is_new_leader_epoch => {
                    leader.apply_state_in_same_epoch(replica, now, is_new_partition_epoch, out);
                }
                role => {
                    replica.wake_waiting_fetches(Completion::Changed, out);
                    let previous_leadership = match std::mem::replace(role, RoleState::Offline) {
                        RoleState::Leader(leader) => Some(leader),
                        _ => None,
                    };
                    *role = RoleState::Leader(Leader::new(replica, now, previous_leadership, out));
                }
            }
        } else {
            match &self.role {
                RoleState::Follower(_) if !is_new_leader_epoch => {}
                _ => {
                    replica.fail_waiting_writes(Completion::NotLeader, out);
                    replica.wake_waiting_fetches(Completion::Changed, out);
                    self.role = RoleState::Follower(Follower::new(replica, out));
                }
            }
        }
    }

    /// Whether this replica went offline because its log failed or its topic was deleted, as opposed to not having
    /// received its first metadata yet.
    fn is_permanently_offline(&self) -> bool {
        matches!(self.role, RoleState::Offline) && !self.replica.partition_epoch.is_none()
    }

    fn on_appended(&mut self, now: Now, end: Offset, out: &mut Effects) {
        let replica = &mut self.replica;
        if end <= replica.log_end_offset {
            return;
        }
        assert!(end <= replica.next_offset, "the log completed {end}, assigned was {}", replica.next_offset);
        replica.log_end_offset = end;

        // Acknowledge the batches that are now written, and then the duplicates that were waiting for them.
        while let Some(append) = replica.appends.pop_front_if(|append| append.next <= end) {
            replica.acknowledge(append, out);
        }
        let mut duplicates = std::mem::take(&mut replica.duplicates);
        for duplicate in duplicates.extract_if(.., |duplicate| duplicate.next <= end) {
            replica.acknowledge(duplicate, out);
        }
        replica.duplicates = duplicates;

        replica.complete_watches(WatchKind::LogEnd, end, out);
        self.on_log_operation_done(now, out);
    }

    /// Records that a follower outside the ISR is on a failed log directory. Otherwise the leader would treat it as
    /// about to join the ISR, and hold back the high watermark until `replica.lag.time.max.ms` has passed.
    pub fn note_offline(&mut self, follower: NodeId) {
        if let RoleState::Leader(leader) = &mut self.role {
            leader.forget_broker_epoch(follower);
        }
    }

    fn on_append_failed(&mut self, now: Now, from: Offset, out: &mut Effects) {
        let replica = &mut self.replica;

        // Fail the append at `from`, all later appends, and the duplicates that were waiting for any of them.
        let first_failed = replica.appends.partition_point(|append| append.next <= from);
        let failed = replica.appends.split_off(first_failed);
        let duplicates: Vec<_> = replica.duplicates.extract_if(.., |duplicate| duplicate.next > from).collect();
        for append in failed.into_iter().chain(duplicates) {
            if append.token != Token::NONE {
                out.push(Effect::Fire { token: append.token, why: Completion::Storage });
            }
        }

        // The next append reuses the offsets.
        replica.next_offset = replica.next_offset.min(from);
        assert!(
            replica.next_offset >= replica.log_end_offset,
            "an append at {from} failed, but the log ends at {}",
            replica.log_end_offset
        );

        // A follower records the leader epochs of fetched batches before they are written, so it has to undo that.
        if let RoleState::Follower(_) = &self.role {
            replica.epochs.truncate_from_end(replica.next_offset);
        }
        self.on_log_operation_done(now, out);
    }

    fn on_truncated(&mut self, now: Now, end: Offset, out: &mut Effects) {
        let replica = &mut self.replica;
        assert!(replica.is_truncating, "a truncation to {end} that was not asked for");
        assert!(end <= replica.log_end_offset, "cut to {}, ends at {end}", replica.log_end_offset);

        // The log removes only whole batches, so it may have been truncated further than requested.
        replica.is_truncating = false;
        if end < replica.log_end_offset {
            replica.lower_log_end(end);
        }
        self.on_log_operation_done(now, out);
    }

    /// Lets the current role continue after an append or a truncation has finished.
    fn on_log_operation_done(&mut self, now: Now, out: &mut Effects) {
        match &mut self.role {
            RoleState::Leader(leader) => leader.on_log_operation_done(&mut self.replica, now, out),
            RoleState::Follower(follower) => follower.on_log_operation_done(&mut self.replica, out),
            RoleState::Offline => {}
        }
    }

    /// Makes a request wait until the offset of the given `kind` reaches `offset`, or completes it immediately.
    fn add_watch(&mut self, token: Token, kind: WatchKind, offset: Offset, out: &mut Effects) {
        let replica = &mut self.replica;
        let reached = match kind {
            WatchKind::LogEnd => replica.log_end_offset,
            WatchKind::HighWatermark | WatchKind::Replicated => replica.high_watermark,
            WatchKind::LastStable => replica.last_stable_offset,
            // Only DeleteRecords waits for the low watermark, and it adds its watch itself.
            WatchKind::LowWatermark => return out.push(Effect::Fire { token, why: Completion::Changed }),
        };

        match &self.role {
            RoleState::Offline => out.push(Effect::Fire { token, why: Completion::Changed }),
            _ if offset <= reached => out.push(Effect::Fire { token, why: Completion::Reached }),
            _ => replica.watches.add(token, kind, offset),
        }
    }

    fn go_offline(&mut self, why: Completion, out: &mut Effects) {
        self.role = RoleState::Offline;
        self.replica.fail_waiting_writes(why, out);
        self.replica.wake_waiting_fetches(why, out);
    }
}
