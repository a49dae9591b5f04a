//! The replica that a node has under one name, through its processes and through the topics of that name.

use std::fmt;

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, Str, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::event::Stamped;
use crate::rules::model::damage::LogDamage;
use crate::rules::model::lineage::Gaps;
use crate::rules::model::log::Log;
use crate::rules::model::track::Track;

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
    /// With the name that checkers use.
    pub partition: TopicPartition,
    pub role: Track<Role>,
    pub start: Track<Offset>,
    /// The end of the completed appends.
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

    pub fn go_offline(&mut self, at: Time) {
        self.role.set(at, Role::OFFLINE);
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

    /// Takes an event about this replica. `log` is that of its partition.
    pub fn observe(&mut self, event: &Stamped, log: &mut Log) {
        let at = event.at();
        match event.what {
            Observation::LogOpened { start, end, .. } => {
                // Appends that were never reported may be of any epoch up to that of the last role.
                if end > *self.end.now() && self.last_epoch != Some(self.role_epoch) {
                    self.last_epoch = None;
                }
                log.lineage.add_gaps(event.node, *self.end.now()..end, Gaps::Copied(None));
                self.cut(event, end, log);
                self.damage.opened(at, end);
                self.is_open = true;
                self.durable(end);
                self.begins(at, start);
            }
            Observation::LogRemoved { .. } => {
                self.go_offline(at);
                self.lose_log();
            }
            Observation::ReplicaRole { role, leader_epoch, high_watermark, epoch_start, .. } => {
                self.role.set(at, Role { kind: role, epoch: leader_epoch, topic: self.partition.topic.clone() });
                self.role_epoch = leader_epoch;
                self.commits(at, high_watermark);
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
                self.commits(at, to);
                self.min_isr = Some(min_isr);
                if role == ReplicaRole::Leader {
                    log.commit(leader_epoch, to);
                }
            }
            Observation::Truncating { to, .. } => {
                self.cut(event, to, log);
                self.cutting_to = Some(to);
                self.cut_at = Time::NEVER;
            }
            Observation::Truncated { from, to, .. } => {
                self.cut(event, to, log);
                // A log that begins anew is cut to 0 first.
                let kept = self.cutting_to.take().map_or(to, |asked| asked.min(to));
                if kept < from {
                    self.damage.cut(at, kept);
                }
            }
            Observation::LogFlushed { end, .. } => self.durable(end),
            Observation::LogStart { to, .. } => {
                self.begins(at, to);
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

    fn cut(&mut self, event: &Stamped, to: Offset, log: &Log) {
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

    fn commits(&mut self, at: Time, high_watermark: Offset) {
        self.high_watermark.set(at, high_watermark);
        self.peaks.high_watermark = self.peaks.high_watermark.max(high_watermark.0);
    }

    fn begins(&mut self, at: Time, start: Offset) {
        self.start.set(at, start);
        self.end.set(at, start.max(*self.end.now()));
        self.peaks.start = self.peaks.start.max(start.0);
        self.durable(start);
        self.damage.begins(at, start);
    }

    fn durable(&mut self, end: Offset) {
        self.peaks.durable = self.peaks.durable.max(end.0);
    }
}
