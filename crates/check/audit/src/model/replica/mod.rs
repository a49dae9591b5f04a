//! One node's replica of one partition.
//!
//! Every event of a replica goes to [`Replica::observe`]. Its state has three lifetimes:
//!
//! | part | has | lasts |
//! |---|---|---|
//! | the fields of [`Replica`] | role, offsets and ISR, with their recent past | as long as the topic's name |
//! | [`StoredLog`] | the batches and producers on the disk | until the log is removed |
//! | [`Maintenance`] | the progress of background work | until the log is opened again |
//!
//! For example, a broker restarts and finds `orders` recreated. `role` still tells that it led the old topic a second
//! ago, `stored` starts empty for the new topic, and `maintenance` starts when the new log is opened.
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
use crate::model::partition::lineage::Gaps;
use crate::model::partition::written::WrittenLog;
use crate::model::replica::damage::LogDamage;
use crate::model::replica::maintenance::Maintenance;
use crate::model::replica::stored::{Harm, StoredLog};
use crate::model::track::Track;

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

    pub fn leads(&self) -> bool {
        self.kind == ReplicaRole::Leader
    }
}

/// The highest values that a replica has ever had.
#[derive(Default)]
pub struct Peaks {
    pub high_watermark: i64,
    pub durable: i64,
    pub start: i64,
}

pub struct Replica {
    /// A recreated topic has a suffix, such as `orders~2`.
    pub partition: TopicPartition,
    pub stored: StoredLog,
    pub maintenance: Maintenance,
    /// The highest high watermark of the current process; [`Offset::NONE`] until it has reported one.
    pub process_peak: Offset,
    pub role: Track<Role>,
    pub start: Track<Offset>,
    /// The end of the completed appends. It moves back as soon as a truncation is requested.
    pub end: Track<Offset>,
    pub high_watermark: Track<Offset>,
    /// The committed ISR, while it leads.
    pub isr: Track<Vec<NodeId>>,
    /// The least size of the ISR at which it commits, once it has committed.
    pub min_isr: Option<u32>,
    pub peaks: Peaks,
    /// The epoch in which its log ends, if that is known.
    pub last_epoch: Option<LeaderEpoch>,
    /// When its last truncation ended; `Time::NEVER` during one.
    pub cut_at: Time,
    /// Where the cut that is under way will end.
    cutting_to: Option<Offset>,
    /// Where it was last cut among offsets that compaction had passed. It may have no batch just below.
    cut_in_gap_at: Option<Offset>,
    /// Whether the present process has opened its log.
    pub is_open: bool,
    pub damage: LogDamage,
    /// When its coordinator of groups or transactions had loaded the log, while it has one.
    pub loaded_at: Option<Time>,
    /// When it last throttled each follower that was outside the ISR.
    pub throttled_at: SortedMap<NodeId, Time>,
    /// The epoch of its last role.
    role_epoch: LeaderEpoch,
    /// The first and the last epoch in which its last append may have been fetched. An append may outlast a role.
    fetched: (LeaderEpoch, LeaderEpoch),
}

impl Replica {
    pub fn new(partition: TopicPartition) -> Self {
        Self {
            partition,
            stored: StoredLog::default(),
            maintenance: Maintenance::new(Time::ZERO),
            process_peak: Offset::NONE,
            role: Track::new(Role::OFFLINE),
            start: Track::new(Offset::ZERO),
            end: Track::new(Offset::ZERO),
            high_watermark: Track::new(Offset::ZERO),
            isr: Track::default(),
            min_isr: None,
            peaks: Peaks::default(),
            last_epoch: None,
            cut_at: Time::ZERO,
            cutting_to: None,
            cut_in_gap_at: None,
            is_open: false,
            damage: LogDamage::default(),
            loaded_at: None,
            throttled_at: SortedMap::new(),
            role_epoch: LeaderEpoch::NONE,
            fetched: (LeaderEpoch::NONE, LeaderEpoch::NONE),
        }
    }

    /// Since when it has led without a break, in whichever epochs.
    pub fn leads_since(&self) -> Option<Time> {
        self.role.holds_since(Time::ZERO, Role::leads)
    }

    pub fn current_role(&self) -> ReplicaRole {
        self.role.now().kind
    }

    /// Whether its records are certainly in the log of this epoch's leader. A follower knows a new epoch before it has
    /// truncated its log, and until then it may serve records that the election has lost.
    pub fn has_log_of(&self, epoch: LeaderEpoch) -> bool {
        self.current_role() == ReplicaRole::Leader || self.stored.last_epoch() == epoch
    }

    /// [`Offset::NONE`] until the current process has reported a high watermark.
    pub fn current_high_watermark(&self) -> Offset {
        self.process_peak.min(*self.high_watermark.now())
    }

    /// The first offset that a consumer takes from the batch at `base`. It skips the records below the log start.
    pub fn first_served(&self, base: Offset) -> Offset {
        let start = *self.start.now();
        let has_start = self.stored.batches(base, base.plus(1)).any(|(_, batch)| start <= batch.last);
        if has_start { base.max(start) } else { base }
    }

    /// A fault has damaged a file of the node. That harms this log only if the replica may still read the file.
    pub fn note_damaged_file(&mut self, file: &DamagedFile) {
        if file.is_read_by(&self.partition, self.is_open) {
            self.stored.add_harm(Harm::Damage);
        }
    }

    /// Continues the history of `former`, the node's replica of another topic of the same name. Each keeps its own log.
    pub fn succeed(&mut self, former: &mut Self) {
        std::mem::swap(self, former);
        std::mem::swap(&mut self.partition, &mut former.partition);
        std::mem::swap(&mut self.stored, &mut former.stored);
        self.lose_log();
    }

    fn set_role(&mut self, at: Time, role: Role) {
        if self.role.now().leads() {
            self.stored.differs_from = None;
        }
        self.role.set(at, role);
    }

    pub fn go_offline(&mut self, at: Time) {
        self.set_role(at, Role::OFFLINE);
        self.process_peak = Offset::NONE;
        self.loaded_at = None;
        self.is_open = false;
        self.cutting_to = None;
    }

    /// A read at an offset certainly finds a batch if it may go beyond the result.
    pub fn last_possible_gap(&self, offset: Offset) -> Offset {
        self.cut_in_gap_at.map_or(offset, |end| end.max(offset))
    }

    /// It has another log from now on.
    pub fn lose_log(&mut self) {
        self.lose_epochs();
        self.damage = LogDamage::default();
    }

    /// It is not known any more which batches it has.
    pub fn lose_epochs(&mut self) {
        self.last_epoch = None;
        self.role_epoch = LeaderEpoch::NONE;
    }

    /// Applies an event of this replica. Its process has applied the metadata up to the offset `metadata`.
    pub fn observe(&mut self, event: &Stamped, log: &mut WrittenLog, metadata: Offset) {
        let at = event.at();
        self.stored.observe(&event.what, *self.start.now(), &log.sizes);
        self.maintenance.observe(&event.what, at, metadata);

        match event.what {
            Observation::LogOpened { start, end, .. } => {
                // Appends that were never reported may be of any epoch up to that of the last role.
                if end > *self.end.now() && self.last_epoch != Some(self.role_epoch) {
                    self.last_epoch = None;
                }
                log.lineage.add_gaps(event.node, *self.end.now()..end, Gaps::Copied(None));
                self.truncate(event, end, log);
                self.damage.opened(at, end);
                self.is_open = true;
                self.note_durable(end);
                self.set_start(at, start);
            }
            Observation::LogRemoved { .. } => {
                self.go_offline(at);
                self.lose_log();
            }
            Observation::ReplicaRole { role, leader_epoch, high_watermark, epoch_start, .. } => {
                self.set_role(at, Role { kind: role, epoch: leader_epoch, topic: self.partition.topic.clone() });
                self.role_epoch = leader_epoch;
                self.set_high_watermark(at, high_watermark);
                if role == ReplicaRole::Leader {
                    let parent = if self.damage.has_misread_batches() { None } else { self.last_epoch };
                    self.last_epoch = Some(leader_epoch);
                    log.lineage.elected(leader_epoch, event.node, epoch_start, parent);
                    log.lineage.commit(leader_epoch, high_watermark);
                }
            }
            Observation::Appended { last, leader_epoch, .. } => {
                // The batches of one append are reported at one time.
                let first = if self.end.since() < at { self.fetched.1 } else { self.fetched.0 };
                self.fetched = (first, self.role_epoch);
                let from = (self.role.now().kind == ReplicaRole::Follower).then_some(self.fetched);
                if from.is_some() || leader_epoch != self.role_epoch {
                    log.lineage.add_gaps(event.node, *self.end.now()..last.plus(1), Gaps::Copied(from));
                }
                self.end.set(at, last.plus(1));
                self.last_epoch = Some(leader_epoch);
            }
            Observation::HighWatermark { role, leader_epoch, to, min_isr, .. } => {
                self.set_high_watermark(at, to);
                self.min_isr = Some(min_isr);
                if role == ReplicaRole::Leader {
                    log.commit(leader_epoch, to);
                }
            }
            Observation::Truncating { to, .. } => {
                self.truncate(event, to, log);
                self.cutting_to = Some(to);
                self.cut_at = Time::NEVER;
            }
            Observation::Truncated { from, to, .. } => {
                self.truncate(event, to, log);
                // A log that begins again is cut to 0 first.
                let kept = self.cutting_to.take().map_or(to, |asked| asked.min(to));
                if kept < from {
                    self.damage.cut(at, kept);
                }
            }
            Observation::LogFlushed { end, .. } => self.note_durable(end),
            Observation::LogStart { to, .. } => {
                self.set_start(at, to);
                log.removed_below = log.removed_below.max(Some(to));
            }
            Observation::LogCleaned { end, .. } => {
                self.damage.cleaned(end);
                log.lineage.add_gaps(event.node, Offset::ZERO..end, Gaps::Compacted(self.last_epoch, *self.end.now()));
                log.removed_below = log.removed_below.max(Some(end));
                self.last_epoch.inspect(|last| log.lineage.compacted(*last, end));
            }
            Observation::Isr { ref committed, .. } => self.isr.set(at, committed.clone()),
            _ => {}
        }
    }

    fn truncate(&mut self, event: &Stamped, to: Offset, log: &WrittenLog) {
        let at = event.at();
        if !self.role.now().leads() {
            self.last_epoch = self.last_epoch.and_then(|last| log.lineage.view(last)?.epoch_at(to.plus(-1)));
        }
        self.end.set(at, to);
        self.cut_at = at;
        self.fetched = (self.role_epoch, self.role_epoch);
        // The gap stays when the log grows behind it.
        let below = self.cut_in_gap_at.map(|end| end.min(to));
        self.cut_in_gap_at = if log.lineage.may_have_gap(event.node, to) { Some(to) } else { below };
    }

    fn set_high_watermark(&mut self, at: Time, high_watermark: Offset) {
        self.high_watermark.set(at, high_watermark);
        self.process_peak = self.process_peak.max(high_watermark);
        self.peaks.high_watermark = self.peaks.high_watermark.max(high_watermark.0);
    }

    fn set_start(&mut self, at: Time, start: Offset) {
        self.start.set(at, start);
        self.end.set(at, start.max(*self.end.now()));
        self.peaks.start = self.peaks.start.max(start.0);
        self.note_durable(start);
        self.damage.begins(at, start);
    }

    fn note_durable(&mut self, end: Offset) {
        self.peaks.durable = self.peaks.durable.max(end.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_only_an_opening_reads_does_not_damage_an_open_log() {
        for is_open in [false, true] {
            let mut replica = Replica { is_open, ..Replica::new(TopicPartition::new("t", 0)) };
            replica.stored.exists = true;
            replica.note_damaged_file(&DamagedFile::at("t-0/leader-epoch-checkpoint"));
            assert_eq!(replica.stored.is_damaged(), !is_open);
        }
    }
}
