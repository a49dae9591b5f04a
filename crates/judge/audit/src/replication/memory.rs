//! What the checkers of replication remember about partitions and replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeBounds};

use check::Reason;
use check::{Tally, shown};
use history::hosts::{node_id, original_of};
use history::{LossyElection, PartitionFacts, Setup};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, Str, TopicPartition};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};

use crate::by_partition::ByPartition;
use crate::clocks::Clocks;
use crate::crashes::Crashes;
use crate::event::Stamped;
use crate::known::Offset0;
use crate::replication::lineage::Lineage;
use crate::replication::starts;
use crate::shadow::{Held, HeldBatch, Replica, Shadow};
use crate::takeovers::Takeovers;

/// The first append of a batch to any replica.
#[derive(Clone, Copy)]
pub(super) struct FirstAppend {
    pub(super) node: NodeId,
    pub(super) last: Offset,
    pub(super) crc: u32,
    pub(super) at: Time,
}

/// An ISR that the controller has committed.
pub(super) struct CommittedIsr {
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) partition_epoch: i32,
    pub(super) members: Vec<NodeId>,
}

/// A committed batch, and what a replica holds in its place.
pub(super) struct Contradiction {
    pub(super) base: Offset,
    pub(super) mark: HeldBatch,
    pub(super) held: Held,
}

/// A batch that a leader acknowledged.
#[derive(Clone, Copy, Debug)]
pub(super) struct Acked {
    pub(super) last: Offset,
    pub(super) epoch: LeaderEpoch,
    pub(super) node: NodeId,
    pub(super) at: Time,
}

/// A replica let a producer expire.
pub(super) struct Expiry {
    pub(super) node: NodeId,
    pub(super) at: Time,
    /// The last batch with records that it had of the producer.
    pub(super) last: (Offset, HeldBatch),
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
    /// For a node and an epoch: the end of the last batch that its process appended after another had taken over.
    pub(super) superseded_ends: BTreeMap<(NodeId, LeaderEpoch), Offset>,
    /// By base offset and epoch.
    pub(super) first_seen: BTreeMap<(Offset, LeaderEpoch), FirstAppend>,
    /// The last ISR that the controller committed.
    pub(super) controller_isr: Option<CommittedIsr>,
    /// The highest partition epoch that a leader has heard of. A controller may be stopped between a commit and its
    /// report.
    pub(super) heard_epoch: i32,
    /// All ISRs that the controller committed, with their times.
    pub(super) isrs: Vec<(Time, Vec<NodeId>)>,
    /// The leader of each epoch, and the highest high watermark that it reported.
    pub(super) led: BTreeMap<LeaderEpoch, (NodeId, Offset)>,
    /// Batches acknowledged with acks=1, by base offset.
    pub(super) acks_one: BTreeMap<Offset, Vec<Acked>>,
    /// What clients were told to be committed.
    pub(super) shown: shown::Shown,
    pub(super) lineage: Lineage,
    /// The epoch of the last batch and the end of the log with which the leader of each epoch began.
    pub(super) began: BTreeMap<LeaderEpoch, (LeaderEpoch, Offset)>,
    /// The replicas that could be elected at the end of each leader epoch.
    pub(super) electable: BTreeMap<LeaderEpoch, Vec<NodeId>>,
    /// The epochs in which the controller elected another replica.
    pub(super) unclean: BTreeSet<LeaderEpoch>,
    /// The requests for an unclean election that none has followed yet.
    pub(super) unclean_asked: u32,
    /// The facts so far. Each forgotten producer still lacks its client.
    pub(super) facts: PartitionFacts,
    /// The id of each of those producers.
    pub(super) forgotten: Vec<i64>,
    /// Below it the deleted batches were read. What compaction had taken from them, retention did not delete.
    pub(super) read_end: Offset0,
    pub(super) expiries: Vec<Expiry>,
}

impl PartitionMemory {
    /// The elections after this epoch that have, or may have, lost records.
    pub(super) fn losses_after(&self, epoch: LeaderEpoch) -> impl Iterator<Item = &LossyElection> {
        self.facts.elections.iter().filter(move |election| election.leader_epoch > epoch)
    }

    /// Why a replica that has seen no later epoch may have another record at this offset than the committed one.
    pub(super) fn replaced(&self, epoch: LeaderEpoch, offset: Offset) -> Option<Reason> {
        self.losses_after(epoch).find(|election| election.offsets.start <= offset).map(check::lost::reason)
    }

    /// A leader of this epoch commits these offsets. Returns up to where its successors have kept its log.
    fn surviving(&mut self, epoch: LeaderEpoch, offsets: Range<Offset>, at: Time) -> Offset {
        let end = offsets.end;
        let mut kept = end;
        for election in self.facts.elections.iter_mut().filter(|it| it.leader_epoch > epoch && it.offsets.start < end) {
            election.add_late_commit(offsets.clone(), at.0);
            kept = kept.min(election.offsets.start);
        }
        kept
    }

    /// Whether a node was neither in sync nor eligible before this epoch.
    pub(super) fn is_outsider(&self, node: NodeId, epoch: LeaderEpoch) -> bool {
        self.electable.range(..epoch).next_back().is_some_and(|(_, electable)| !electable.contains(&node))
    }

    /// The first committed batch in these offsets that the replica does not hold as it was committed.
    pub(super) fn contradicts(&self, replica: &Replica, offsets: impl RangeBounds<Offset>) -> Option<Contradiction> {
        self.committed.range(offsets).find_map(|(base, mark)| match replica.held(*base) {
            Held::Batch(held) if held == *mark => None,
            Held::Unseen => None,
            held => Some(Contradiction { base: *base, mark: *mark, held }),
        })
    }
}

pub(super) const DAMAGED: &str = "the replica ran on damaged files";
pub(super) const OTHER_DISK: &str = "a process took over whose disk had another batch there";

pub(super) struct Memory {
    pub(super) setup: Setup,
    pub(super) shadow: Shadow,
    pub(super) partitions: ByPartition<PartitionMemory>,
    /// Deleted topics. Their replicas remove their logs at different times.
    pub(super) deleted: BTreeSet<Str>,
    pub(super) starts: starts::Starts,
    /// The topics that allow unclean elections.
    pub(super) unclean: BTreeSet<String>,
    pub(super) crashes: Crashes,
    pub(super) clocks: Clocks,
    takeovers: Takeovers,
    /// The time of the last event.
    pub(super) now: Time,
    /// The partition and the offsets that the last event has deleted, until they are read.
    pub(super) deleting: Option<(TopicPartition, Range<Offset>)>,
    /// The records of the batch that is about to be refused.
    pub(super) refused_records: Option<u32>,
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
    pub(super) fn new(setup: Setup, unclean: BTreeSet<String>) -> Self {
        Self {
            setup,
            shadow: Shadow::default(),
            partitions: ByPartition::default(),
            deleted: BTreeSet::new(),
            starts: starts::Starts::default(),
            unclean,
            crashes: Crashes::default(),
            clocks: Clocks::default(),
            takeovers: Takeovers::default(),
            now: Time::ZERO,
            deleting: None,
            refused_records: None,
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
        self.partitions.of(partition)
    }

    pub(super) fn observe(&mut self, event: &Stamped) {
        self.now = event.at();
        self.start_went_back(event.at());
        match &event.what {
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, from, to, .. } => {
                self.leader_never_back(event, partition, *leader_epoch, *from, *to);
            }
            Observation::Appended { partition, base, leader_epoch, producer: Some(batch), .. } => {
                self.stored(event, partition, *leader_epoch, *batch, *base);
            }
            Observation::Truncated { partition, to, .. } => self.cut_keeps_committed(event, partition, *to),
            // The controller may add a replica as soon as the present leader has asked for it.
            Observation::Isr { partition, leader_epoch, committed, maximal, .. }
                if self
                    .partition(partition)
                    .controller_isr
                    .as_ref()
                    .is_some_and(|isr| isr.leader_epoch == *leader_epoch) =>
            {
                self.joiners_have_all(event, partition, *leader_epoch, maximal, committed);
            }
            Observation::DiskReplaced => self.starts.forget(event.node, event.at(), |_| true),
            Observation::TopicDeleted { topic, .. } => drop(self.deleted.insert(topic.clone())),
            Observation::LogRemoved { partition } => self.starts.forget(event.node, event.at(), |it| it == partition),
            Observation::ProcessEnded { how, .. } => self.starts.ended(event.node, *how == ProcessEnd::Exited),
            _ => {}
        }
        if self.takeovers.observe(event) {
            self.matching.excuse(self.shadow.change_disk(event.node), OTHER_DISK);
        }
        self.crashes.observe(event);
        self.shadow.fold(event);
        self.judge(event);
    }

    /// What a leader commits after its twin has taken over may be read, and is lost in the same elections as its
    /// earlier records.
    pub(super) fn observe_superseded(&mut self, event: &Stamped) {
        if let Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, from, to, .. } =
            &event.what
            && let Some(known) = self.partitions.get_mut(partition)
        {
            known.surviving(*leader_epoch, *from..*to, event.at());
            known.readable_end = known.readable_end.max(Offset0(*to));
        }
        if let Observation::Appended { partition, last, leader_epoch, .. } = &event.what
            && let Some(known) = self.partitions.get_mut(partition)
        {
            let node = node_id(original_of(&event.host).unwrap_or(&*event.host));
            known.superseded_ends.insert((node, *leader_epoch), last.plus(1));
        }
    }

    /// Judges an event that the shadow has taken.
    fn judge(&mut self, event: &Stamped) {
        match &event.what {
            Observation::LogOpened { partition, start, clean, .. } => {
                self.start_opened(event, partition, *start, *clean)
            }
            Observation::Appended { partition, base, last, leader_epoch, crc, .. } => {
                let mark = HeldBatch { last: *last, epoch: *leader_epoch, crc: *crc, producer: None };
                self.first_seen(event, partition, *base, mark);
            }
            Observation::HighWatermark { partition, role, leader_epoch, from, to, maximal_isr, min_isr, .. } => {
                if *role == ReplicaRole::Leader {
                    if to > from {
                        self.high_watermark_is_safe(event, partition, *leader_epoch, *to, maximal_isr, *min_isr);
                    }
                    self.commit(event, partition, *leader_epoch, *from..*to);
                } else {
                    self.follower_matches(event, partition, *from, *to);
                }
            }
            Observation::ReplicaRole {
                partition,
                role: ReplicaRole::Leader,
                leader_epoch,
                log_end_offset,
                high_watermark,
                ..
            } => {
                self.elected(event, partition, *leader_epoch, *log_end_offset, *high_watermark);
                self.leader_is_complete(event, partition, *leader_epoch, *log_end_offset);
                self.partition(partition).led.insert(*leader_epoch, (event.node, Offset::NONE));
            }
            Observation::Acknowledged { partition, base, last, acks, leader_epoch } => match acks {
                -1 => {
                    let known = self.partition(partition);
                    let end = known.surviving(*leader_epoch, *base..last.plus(1), event.at());
                    known.acknowledged_end = known.acknowledged_end.max(Offset0(end));
                    known.shown.note(*leader_epoch, event.at_ns, last.plus(1));
                }
                1 => self.acknowledged_by_one(event, partition, *base, *last, *leader_epoch),
                _ => {}
            },
            Observation::Served { partition, from, to, high_watermark, leader_epoch } => {
                self.served(event, partition, *from..*to, *high_watermark);
                self.partition(partition).shown.note(*leader_epoch, event.at_ns, *to);
                self.starts.served(event, partition, *from..*to);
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
                known.facts.cleanings.push((event.at_ns, *end));
                known.committed = known.committed.split_off(&known.cleaned.0);
            }
            Observation::LogStart { partition, from, to } => {
                self.start_moved(event, partition, *from, *to);
                self.start_passed(event, partition, *from..*to);
                // A leader has no epochs below its start, so it cannot tell a follower that it differs there.
                let known = self.partition(partition);
                known.cleaned = known.cleaned.max(Offset0(*to));
                known.committed = known.committed.split_off(&known.cleaned.0);
            }
            Observation::Truncating { partition, to } | Observation::Truncated { partition, to, .. } => {
                self.starts.cut(event, partition, *to);
            }
            Observation::PartitionCommitted { partition, leader, leader_epoch, partition_epoch, isr, elr, .. } => {
                let known = self.partition(partition);
                // A restarted leader of the quorum reports the past again.
                if known.controller_isr.as_ref().is_none_or(|isr| isr.partition_epoch < partition_epoch.0) {
                    if !leader.is_none() && known.is_outsider(*leader, *leader_epoch) {
                        known.unclean.insert(*leader_epoch);
                    }
                    known.electable.insert(*leader_epoch, [&isr[..], elr].concat());
                    if known.isrs.last().is_none_or(|(_, last)| last != isr) {
                        known.isrs.push((event.at(), isr.clone()));
                    }
                    let before = known.controller_isr.replace(CommittedIsr {
                        leader_epoch: *leader_epoch,
                        partition_epoch: partition_epoch.0,
                        members: isr.clone(),
                    });
                    if let Some(before) = before
                        && before.leader_epoch == *leader_epoch
                    {
                        self.joiners_have_all(event, partition, *leader_epoch, isr, &before.members);
                    }
                }
            }
            _ => {}
        }
    }

    /// Takes the leader's batches below its high watermark as committed.
    pub(super) fn commit(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        epoch: LeaderEpoch,
        offsets: Range<Offset>,
    ) {
        let to = offsets.end;
        let known = self.partitions.of(partition);
        let Some(replica) = self.shadow.replica(partition, event.node) else { return };
        let end = known.surviving(epoch, offsets, event.at());
        for (base, mark) in replica.batches(known.committed_end.0, end) {
            known.lineage.add(base, mark);
            if base >= known.cleaned.0 {
                known.committed.insert(base, mark);
            }
        }
        known.committed_end = known.committed_end.max(Offset0(end));
        known.acknowledged_end = known.acknowledged_end.max(Offset0(end));
        known.readable_end = known.readable_end.max(Offset0(to));
        let led = known.led.entry(epoch).or_insert((event.node, to));
        led.1 = led.1.max(to);
    }
}

pub(super) fn committed(base: Offset, mark: HeldBatch) -> String {
    format!("offset {}, epoch {}, crc {:08x}", base.0, mark.epoch, mark.crc)
}

pub(super) fn shown(held: Held) -> String {
    match held {
        Held::Batch(mark) => format!("up to {}, epoch {}, crc {:08x}", mark.last.0, mark.epoch, mark.crc),
        Held::Unseen => "found at the log's opening".to_owned(),
        Held::Nothing => "no batch begins there".to_owned(),
    }
}
