//! What the checkers of replication remember about partitions and replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;

use check::{Tally, shown};
use history::{Keep, Setup, grouped};
use protocol::{LeaderEpoch, NodeId, Offset, Str, TopicPartition};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};

use crate::crashes::Crashes;
use crate::event::Stamped;
use crate::known::{self, Offset0};
use crate::replication::starts;
use crate::shadow::{Held, HeldBatch, LostRange, Replica, Shadow};

/// A batch that a leader acknowledged.
#[derive(Clone, Copy, Debug)]
pub(super) struct Acked {
    pub(super) last: Offset,
    pub(super) epoch: LeaderEpoch,
    pub(super) node: NodeId,
    pub(super) at_ns: u64,
}

/// What is known about one partition besides its replicas.
#[derive(Default)]
pub(super) struct PartitionMemory {
    /// A replica may have compacted everything below, so that its batches, and copies of them, differ from others.
    pub(super) cleaned: Offset0,
    /// Committed batches by base offset.
    pub(super) committed: BTreeMap<Offset, HeldBatch>,
    /// All offsets below are committed.
    pub(super) committed_end: Offset0,
    /// All offsets below are committed, or were acknowledged with acks=all.
    pub(super) acknowledged_end: Offset0,
    /// The highest high watermark that any leader ever had, regardless of later losses.
    pub(super) readable_end: Offset0,
    /// The last epoch whose leader was replaced by a twin. The former process may lead on, and its events reach no
    /// check.
    pub(super) unwatched: Option<LeaderEpoch>,
    /// For a base offset and epoch: the first node with the batch, the batch's last offset and CRC, and the time.
    pub(super) first_seen: BTreeMap<(Offset, LeaderEpoch), (NodeId, Offset, u32, u64)>,
    /// The last ISR that the controller committed, with the leader epoch and the partition epoch.
    pub(super) controller_isr: Option<(LeaderEpoch, i32, Vec<NodeId>)>,
    /// The highest partition epoch that a leader has heard of. A controller may be stopped between a commit and its
    /// report.
    pub(super) heard_epoch: i32,
    /// All ISRs that the controller committed, with their times.
    pub(super) isrs: Vec<(u64, Vec<NodeId>)>,
    /// The leader of each epoch, and the highest high watermark that it reported.
    pub(super) led: BTreeMap<LeaderEpoch, (NodeId, Offset)>,
    /// Batches acknowledged with acks=1, by base offset.
    pub(super) acks_one: BTreeMap<Offset, Vec<Acked>>,
    /// What clients were told to be committed.
    pub(super) shown: shown::Shown,
}

impl PartitionMemory {
    /// The first committed batch in these offsets that the replica does not hold as it was committed.
    pub(super) fn contradicts(
        &self,
        replica: &Replica,
        offsets: impl RangeBounds<Offset>,
    ) -> Option<(Offset, HeldBatch, Held)> {
        self.committed.range(offsets).find_map(|(base, mark)| match replica.held(*base) {
            Held::Batch(held) if held == *mark => None,
            Held::Unseen => None,
            held => Some((*base, *mark, held)),
        })
    }
}

pub(super) struct Memory {
    pub(super) setup: Setup,
    pub(super) shadow: Shadow,
    pub(super) partitions: BTreeMap<TopicPartition, PartitionMemory>,
    /// Deleted topics. Their replicas remove their logs at different times.
    pub(super) deleted: BTreeSet<Str>,
    pub(super) starts: starts::Starts,
    /// When processes ended.
    pub(super) ended: Vec<(NodeId, u64)>,
    pub(super) crashes: Crashes,
    /// What power failures took from replicas, until [`Self::forget`] has dealt with it.
    pub(super) lost: Vec<(TopicPartition, LostRange)>,
    pub(super) safe: Tally,
    pub(super) matching: Tally,
    pub(super) complete: Tally,
    pub(super) acks_one: Tally,
    pub(super) readable: Tally,
    pub(super) latest: Tally,
    pub(super) log_start: Tally,
    pub(super) no_duplicate: Tally,
}

impl Memory {
    pub(super) fn new(setup: Setup) -> Self {
        Self {
            setup,
            shadow: Shadow::default(),
            partitions: BTreeMap::new(),
            deleted: BTreeSet::new(),
            starts: starts::Starts::default(),
            ended: Vec::new(),
            crashes: Crashes::default(),
            lost: Vec::new(),
            safe: Tally::default(),
            matching: Tally::default(),
            complete: Tally::default(),
            acks_one: Tally::default(),
            readable: Tally::default(),
            latest: Tally::default(),
            log_start: Tally::default(),
            no_duplicate: Tally::default(),
        }
    }

    pub(super) fn partition(&mut self, partition: &TopicPartition) -> &mut PartitionMemory {
        known::of(&mut self.partitions, partition)
    }

    pub(super) fn observe(&mut self, event: &Stamped) {
        self.start_went_back(event.at_ns);
        match &event.what {
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, from, to, .. } => {
                self.leader_never_back(event, partition, *leader_epoch, *from, *to);
            }
            Observation::LogOpened { partition, start, clean, .. } => {
                self.start_opened(event, partition, *start, *clean)
            }
            Observation::Truncated { partition, to, .. } => self.cut_keeps_committed(event, partition, *to),
            // The controller may add a replica as soon as the present leader has asked for it.
            Observation::Isr { partition, leader_epoch, committed, maximal, .. }
                if self
                    .partition(partition)
                    .controller_isr
                    .as_ref()
                    .is_some_and(|(epoch, ..)| epoch == leader_epoch) =>
            {
                self.joiners_have_all(event, partition, *leader_epoch, maximal, committed);
            }
            Observation::DiskReplaced => {
                self.starts.forget(event.node);
                for known in self.partitions.values_mut() {
                    let led = known.led.last_key_value().filter(|(_, (leader, _))| *leader == event.node);
                    known.unwatched = led.map(|(epoch, _)| *epoch).or(known.unwatched);
                }
            }
            Observation::TopicDeleted { topic, .. } => drop(self.deleted.insert(topic.clone())),
            Observation::LogRemoved { partition } => self.starts.removed(event.node, partition),
            Observation::ProcessEnded { how, .. } => {
                self.ended.push((event.node, event.at_ns));
                self.starts.ended(event.node, *how == ProcessEnd::Exited, event.at_ns);
            }
            _ => {}
        }
        let crashed = self.crashes.observe(event);
        let lost = self.shadow.fold(event);
        if self.setup.keep == Keep::Nothing && (crashed || lost.is_some()) {
            self.lost.extend(lost);
            self.forget();
        }
        match &event.what {
            Observation::Appended { partition, base, last, leader_epoch, crc, .. } => {
                self.first_seen(event, partition, *base, HeldBatch { last: *last, epoch: *leader_epoch, crc: *crc });
            }
            Observation::HighWatermark { partition, role, leader_epoch, from, to, maximal_isr, min_isr, .. } => {
                if *role == ReplicaRole::Leader {
                    if to > from {
                        self.high_watermark_is_safe(event, partition, *leader_epoch, *to, maximal_isr, *min_isr);
                    }
                    self.commit(event, partition, *leader_epoch, *to);
                } else {
                    self.follower_matches(event, partition, *from, *to);
                }
            }
            Observation::ReplicaRole { partition, role: ReplicaRole::Leader, leader_epoch, log_end_offset, .. } => {
                self.leader_is_complete(event, partition, *leader_epoch, *log_end_offset);
                self.partition(partition).led.insert(*leader_epoch, (event.node, Offset::NONE));
            }
            Observation::Acknowledged { partition, base, last, acks, leader_epoch } => match acks {
                -1 => {
                    let known = self.partition(partition);
                    known.acknowledged_end = known.acknowledged_end.max(Offset0(last.plus(1)));
                    known.shown.note(*leader_epoch, event.at_ns, last.plus(1));
                }
                1 => self.acknowledged_by_one(event, partition, *base, *last, *leader_epoch),
                _ => {}
            },
            Observation::Served { partition, from, to, high_watermark, leader_epoch } => {
                self.served(event, partition, *from..*to, *high_watermark);
                let known = self.partition(partition);
                known.shown.note(*leader_epoch, event.at_ns, *to);
                if known.controller_isr.as_ref().is_some_and(|(.., isr)| !isr.contains(&event.node)) {
                    self.starts.served_outside_isr.push((partition.clone(), *from..*to));
                }
            }
            Observation::Isr { partition, partition_epoch, .. } => {
                let known = self.partition(partition);
                known.heard_epoch = known.heard_epoch.max(partition_epoch.0);
            }
            Observation::OutOfOrder { partition, batch, next } => {
                self.refused_for_its_number(event, partition, *batch, *next);
            }
            Observation::LogCleaned { partition, end } => {
                let known = self.partition(partition);
                known.cleaned = known.cleaned.max(Offset0(*end));
                known.committed = known.committed.split_off(&known.cleaned.0);
            }
            Observation::LogStart { partition, from, to } => {
                self.start_moved(event, partition, *from, *to);
                // A leader has no epochs below its start, so it cannot tell a follower that it differs there.
                let known = self.partition(partition);
                known.cleaned = known.cleaned.max(Offset0(*to));
                known.committed = known.committed.split_off(&known.cleaned.0);
            }
            Observation::Truncating { partition, to } | Observation::Truncated { partition, to, .. } => {
                self.starts.cut(event, partition, *to);
            }
            Observation::PartitionCommitted { partition, leader_epoch, partition_epoch, isr, .. } => {
                let known = self.partition(partition);
                // A restarted leader of the quorum reports the past again.
                if known.controller_isr.as_ref().is_none_or(|(_, epoch, _)| *epoch < partition_epoch.0) {
                    if known.isrs.last().is_none_or(|(_, last)| last != isr) {
                        known.isrs.push((event.at_ns, isr.clone()));
                    }
                    let before = known.controller_isr.replace((*leader_epoch, partition_epoch.0, isr.clone()));
                    if let Some((_, _, before)) = before.filter(|(epoch, ..)| epoch == leader_epoch) {
                        self.joiners_have_all(event, partition, *leader_epoch, isr, &before);
                    }
                }
            }
            _ => {}
        }
    }

    /// Drops the promises about offsets that power failures took and that may be lost by now. The newest such record
    /// decides: a replica that has it also has those before it.
    pub(super) fn forget(&mut self) {
        for (partition, lost) in std::mem::take(&mut self.lost) {
            let known = known::of(&mut self.partitions, &partition);
            let newest = known.committed.range(lost.from..lost.to.max(lost.from)).next_back();
            let seen = newest.and_then(|(base, mark)| known.first_seen.get(&(*base, mark.epoch)));
            let since = seen.map_or(0, |(.., at_ns)| *at_ns);
            if !self.setup.may_vanish(&partition, self.crashes.since(since)) {
                self.lost.push((partition, lost));
                continue;
            }
            known.committed.retain(|base, mark| mark.last < lost.from || *base >= lost.to);
            known.committed_end = known.committed_end.min(Offset0(lost.from));
            known.acknowledged_end = known.acknowledged_end.min(Offset0(lost.from));
        }
    }

    /// Takes the leader's batches below its high watermark as committed.
    pub(super) fn commit(&mut self, event: &Stamped, partition: &TopicPartition, epoch: LeaderEpoch, to: Offset) {
        let known = known::of(&mut self.partitions, partition);
        let Some(replica) = self.shadow.replica(partition, event.node) else { return };
        for (base, mark) in replica.batches(known.committed_end.max(known.cleaned).0, to) {
            known.committed.insert(base, mark);
        }
        known.committed_end = known.committed_end.max(Offset0(to));
        known.acknowledged_end = known.acknowledged_end.max(Offset0(to));
        known.readable_end = known.readable_end.max(Offset0(to));
        let led = known.led.entry(epoch).or_insert((event.node, to));
        led.1 = led.1.max(to);
    }
}

pub(super) fn committed(base: Offset, mark: HeldBatch) -> String {
    format!("offset {}, epoch {}, crc {:08x}", grouped(base.0), mark.epoch, mark.crc)
}

pub(super) fn shown(held: Held) -> String {
    match held {
        Held::Batch(mark) => format!("up to {}, epoch {}, crc {:08x}", grouped(mark.last.0), mark.epoch, mark.crc),
        Held::Unseen => "found at the log's opening".to_owned(),
        Held::Nothing => "no batch begins there".to_owned(),
    }
}
