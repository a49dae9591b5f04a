//! One node's replica of one partition.
//!
//! Every event of a replica goes to [`Replica::observe`]. The replica's state has parts with three lifetimes:
//!
//! | part | contents | lasts |
//! |---|---|---|
//! | the fields of [`Replica`] | role, offsets and ISR, with their recent past | as long as the topic's name |
//! | [`StoredLog`] | the batches and producers on the disk | until the log is removed |
//! | [`Maintenance`] | the progress of background work | until the log is opened again |
//!
//! For example, a broker restarts and finds `orders` recreated. `role` still tells that the broker led the old topic a
//! second ago, `stored` starts empty for the new topic, and `maintenance` starts when the new log is opened.
//!
//! Damage is tracked at two precisions. `StoredLog::is_damaged` covers the whole log, and exempts lost records.
//! [`LogDamage`] knows the segments, and exempts only the reads that touch them.

pub(crate) mod damage;
pub(crate) mod maintenance;
pub(crate) mod stored;

use std::fmt;

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, Str, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::disk::damage::DamagedFile;
use crate::event::Stamped;
use crate::model::partition::lineage::GapOrigin;
use crate::model::partition::written::WrittenLog;
use crate::model::replica::damage::LogDamage;
use crate::model::replica::maintenance::Maintenance;
use crate::model::replica::stored::{LossCause, StoredLog};
use crate::model::track::TrackedValue;

/// A replica's role in a leader epoch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Role {
    pub kind: ReplicaRole,
    pub epoch: LeaderEpoch,
    /// The name that checkers use for the replica's topic.
    pub topic: Str,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            ReplicaRole::Leader => "the leader",
            ReplicaRole::Follower => "a follower",
            ReplicaRole::Offline => "offline",
        };
        write!(f, "{kind} in epoch {} of the topic {}", self.epoch, self.topic)
    }
}

impl Role {
    const OFFLINE: Self = Self { kind: ReplicaRole::Offline, epoch: LeaderEpoch::NONE, topic: Str::EMPTY };

    pub fn is_leader(&self) -> bool {
        self.kind == ReplicaRole::Leader
    }
}

/// The highest offsets that a replica has ever had, in any process.
#[derive(Default)]
pub struct HighestOffsets {
    pub high_watermark: i64,
    pub durable_end: i64,
    pub log_start: i64,
}

pub struct Replica {
    /// The partition's checker name: a recreated topic has a suffix, such as `orders~2`.
    pub partition: TopicPartition,
    pub stored: StoredLog,
    pub maintenance: Maintenance,
    /// The highest high watermark of the current process; [`Offset::NONE`] until it has reported one.
    pub process_high_watermark: Offset,
    pub role: TrackedValue<Role>,
    /// The log start offset.
    pub start: TrackedValue<Offset>,
    /// The end of the completed appends. It moves back as soon as a truncation is requested.
    pub end: TrackedValue<Offset>,
    pub high_watermark: TrackedValue<Offset>,
    /// The committed ISR, while the replica is the leader.
    pub isr: TrackedValue<Vec<NodeId>>,
    /// The `min.insync.replicas` that the replica reported with its last high watermark change.
    pub min_isr: Option<u32>,
    pub highest: HighestOffsets,
    /// The leader epoch in which the log ends, if that is known.
    pub last_epoch: Option<LeaderEpoch>,
    /// When the last truncation completed; `Time::NEVER` during a truncation.
    pub truncated_at: Time,
    /// The target offset of the truncation in progress.
    truncating_to: Option<Offset>,
    /// The target of the last truncation inside the compacted range. The log may have no batch just below this offset.
    truncated_in_gap_at: Option<Offset>,
    /// Whether the current process has opened the log.
    pub is_open: bool,
    pub damage: LogDamage,
    /// When the group or transaction coordinator of this partition finished loading, while the node runs one.
    pub coordinator_loaded_at: Option<Time>,
    /// When this replica, as the leader, last throttled each follower that was outside the ISR.
    pub throttled_at: SortedMap<NodeId, Time>,
    /// The leader epoch of the replica's last role.
    role_epoch: LeaderEpoch,
    /// The first and last leader epoch in which the last append may have been fetched. They can differ, because an
    /// append may complete after a role change.
    fetch_epochs: (LeaderEpoch, LeaderEpoch),
}

impl Replica {
    pub fn new(partition: TopicPartition) -> Self {
        Self {
            partition,
            stored: StoredLog::default(),
            maintenance: Maintenance::new(Time::ZERO),
            process_high_watermark: Offset::NONE,
            role: TrackedValue::new(Role::OFFLINE),
            start: TrackedValue::new(Offset::ZERO),
            end: TrackedValue::new(Offset::ZERO),
            high_watermark: TrackedValue::new(Offset::ZERO),
            isr: TrackedValue::default(),
            min_isr: None,
            highest: HighestOffsets::default(),
            last_epoch: None,
            truncated_at: Time::ZERO,
            truncating_to: None,
            truncated_in_gap_at: None,
            is_open: false,
            damage: LogDamage::default(),
            coordinator_loaded_at: None,
            throttled_at: SortedMap::new(),
            role_epoch: LeaderEpoch::NONE,
            fetch_epochs: (LeaderEpoch::NONE, LeaderEpoch::NONE),
        }
    }

    /// Since when the replica has been the leader without interruption, over any number of epochs.
    pub(crate) fn leader_since(&self) -> Option<Time> {
        self.role.holds_since(Time::ZERO, Role::is_leader)
    }

    pub(crate) fn current_role(&self) -> ReplicaRole {
        self.role.now().kind
    }

    /// Whether this replica's records are certainly in the log of the leader of `epoch`. A follower learns a new epoch
    /// before it truncates its log, and until then it may serve records that the election has lost.
    pub(crate) fn agrees_with_leader_of(&self, epoch: LeaderEpoch) -> bool {
        self.current_role() == ReplicaRole::Leader || self.stored.last_epoch() == epoch
    }

    /// The high watermark, or [`Offset::NONE`] until the current process has reported one.
    pub(crate) fn current_high_watermark(&self) -> Offset {
        self.process_high_watermark.min(*self.high_watermark.now())
    }

    /// The first offset that a consumer takes from the batch at `base`. A consumer skips the records below the log
    /// start.
    pub(crate) fn first_served_offset(&self, base: Offset) -> Offset {
        let start = *self.start.now();
        let has_start = self.stored.batches(base, base.plus(1)).any(|(_, batch)| start <= batch.last);
        if has_start { base.max(start) } else { base }
    }

    /// Notes that a fault has damaged a file of the node. That affects this log only if the replica may still read the
    /// file.
    pub(crate) fn note_damaged_file(&mut self, file: &DamagedFile) {
        if file.is_read_by(&self.partition, self.is_open) {
            self.stored.add_loss_cause(LossCause::Damage);
        }
    }

    /// Continues the history of `former`, the node's replica in an earlier topic of the same name. Only the partition
    /// name and the stored log stay with each replica.
    pub(crate) fn take_over_from(&mut self, former: &mut Self) {
        std::mem::swap(self, former);
        std::mem::swap(&mut self.partition, &mut former.partition);
        std::mem::swap(&mut self.stored, &mut former.stored);
        self.forget_log();
    }

    fn set_role(&mut self, at: Time, role: Role) {
        if self.role.now().is_leader() {
            self.stored.differs_from = None;
        }
        self.role.set(at, role);
    }

    pub fn go_offline(&mut self, at: Time) {
        self.set_role(at, Role::OFFLINE);
        self.process_high_watermark = Offset::NONE;
        self.coordinator_loaded_at = None;
        self.is_open = false;
        self.truncating_to = None;
    }

    /// The end of a compaction gap that may begin at `offset`. A read at `offset` certainly finds a batch if the read
    /// may go beyond the returned offset.
    pub(crate) fn last_possible_gap(&self, offset: Offset) -> Offset {
        self.truncated_in_gap_at.map_or(offset, |end| end.max(offset))
    }

    /// Forgets the epochs and the damage of the log, because the replica has a different log from now on.
    pub fn forget_log(&mut self) {
        self.forget_epochs();
        self.damage = LogDamage::default();
    }

    /// Forgets the log's last epoch, so that it is no longer known which batches the replica has.
    pub(crate) fn forget_epochs(&mut self) {
        self.last_epoch = None;
        self.role_epoch = LeaderEpoch::NONE;
    }

    /// Applies an event of this replica. The replica's process has applied the metadata up to the offset `metadata`.
    pub fn observe(&mut self, event: &Stamped, log: &mut WrittenLog, metadata: Offset) {
        let at = event.at();
        self.stored.observe(&event.what, *self.start.now(), &log.batch_sizes);
        self.maintenance.observe(&event.what, at, metadata);

        match event.what {
            Observation::LogOpened { start, end, .. } => {
                // If the log has grown by appends that were never reported, their epoch may be any up to that of the
                // last role.
                if end > *self.end.now() && self.last_epoch != Some(self.role_epoch) {
                    self.last_epoch = None;
                }
                log.lineage.add_gaps(event.node, *self.end.now()..end, GapOrigin::Copied(None));
                self.truncate(event, end, log);
                self.damage.record_open(at, end);
                self.is_open = true;
                self.note_durable(end);
                self.set_start(at, start);
            }
            Observation::LogRemoved { .. } => {
                self.go_offline(at);
                self.forget_log();
            }
            Observation::ReplicaRole { role, leader_epoch, high_watermark, epoch_start, .. } => {
                self.set_role(at, Role { kind: role, epoch: leader_epoch, topic: self.partition.topic.clone() });
                self.role_epoch = leader_epoch;
                self.set_high_watermark(at, high_watermark);
                if role == ReplicaRole::Leader {
                    let parent = if self.damage.has_misread_batches() { None } else { self.last_epoch };
                    self.last_epoch = Some(leader_epoch);
                    log.lineage.record_election(leader_epoch, event.node, epoch_start, parent);
                    log.lineage.record_high_watermark(leader_epoch, high_watermark);
                }
            }
            Observation::Appended { last, leader_epoch, .. } => {
                // All batches of one append are reported in the same instant, and share their first epoch.
                let first_epoch = if self.end.since() < at { self.fetch_epochs.1 } else { self.fetch_epochs.0 };
                self.fetch_epochs = (first_epoch, self.role_epoch);
                let source_epochs = (self.role.now().kind == ReplicaRole::Follower).then_some(self.fetch_epochs);
                if source_epochs.is_some() || leader_epoch != self.role_epoch {
                    log.lineage.add_gaps(event.node, *self.end.now()..last.plus(1), GapOrigin::Copied(source_epochs));
                }
                self.end.set(at, last.plus(1));
                self.last_epoch = Some(leader_epoch);
            }
            Observation::HighWatermark { role, leader_epoch, to, min_isr, .. } => {
                self.set_high_watermark(at, to);
                self.min_isr = Some(min_isr);
                if role == ReplicaRole::Leader {
                    log.record_high_watermark(leader_epoch, to);
                }
            }
            Observation::Truncating { to, .. } => {
                self.truncate(event, to, log);
                self.truncating_to = Some(to);
                self.truncated_at = Time::NEVER;
            }
            Observation::Truncated { from, to, .. } => {
                self.truncate(event, to, log);
                // A log that restarts at a new offset is first truncated to 0, so it keeps none of its old batches.
                let kept = self.truncating_to.take().map_or(to, |asked| asked.min(to));
                if kept < from {
                    self.damage.record_truncation(at, kept);
                }
            }
            Observation::LogFlushed { end, .. } => self.note_durable(end),
            Observation::LogStart { to, .. } => {
                self.set_start(at, to);
                log.removed_below = log.removed_below.max(Some(to));
            }
            Observation::LogCleaned { end, .. } => {
                self.damage.record_compaction(end);
                log.lineage.add_gaps(
                    event.node,
                    Offset::ZERO..end,
                    GapOrigin::Compacted(self.last_epoch, *self.end.now()),
                );
                log.removed_below = log.removed_below.max(Some(end));
                self.last_epoch.inspect(|last| log.lineage.record_compaction(*last, end));
            }
            Observation::Isr { ref committed, .. } => self.isr.set(at, committed.clone()),
            _ => {}
        }
    }

    fn truncate(&mut self, event: &Stamped, to: Offset, log: &WrittenLog) {
        let at = event.at();
        if !self.role.now().is_leader() {
            self.last_epoch = self.last_epoch.and_then(|last| log.lineage.view_of_epoch(last)?.epoch_at(to.plus(-1)));
        }
        self.end.set(at, to);
        self.truncated_at = at;
        self.fetch_epochs = (self.role_epoch, self.role_epoch);
        // A gap stays even when the log grows after it.
        let below = self.truncated_in_gap_at.map(|end| end.min(to));
        self.truncated_in_gap_at = if log.lineage.may_have_gap(event.node, to) { Some(to) } else { below };
    }

    fn set_high_watermark(&mut self, at: Time, high_watermark: Offset) {
        self.high_watermark.set(at, high_watermark);
        self.process_high_watermark = self.process_high_watermark.max(high_watermark);
        self.highest.high_watermark = self.highest.high_watermark.max(high_watermark.0);
    }

    fn set_start(&mut self, at: Time, start: Offset) {
        self.start.set(at, start);
        self.end.set(at, start.max(*self.end.now()));
        self.highest.log_start = self.highest.log_start.max(start.0);
        self.note_durable(start);
        self.damage.record_log_start(at, start);
    }

    fn note_durable(&mut self, end: Offset) {
        self.highest.durable_end = self.highest.durable_end.max(end.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_corrupt_epoch_checkpoint_damages_a_log_only_if_the_log_is_not_open_yet() {
        for is_open in [false, true] {
            let mut replica = Replica { is_open, ..Replica::new(TopicPartition::new("t", 0)) };
            replica.stored.exists = true;
            replica.note_damaged_file(&DamagedFile::from_path("t-0/leader-epoch-checkpoint"));
            assert_eq!(replica.stored.is_damaged(), !is_open);
        }
    }
}
