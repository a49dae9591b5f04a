//! The content that every replica's log must have, derived from what the brokers report: the memory of the white-box
//! checkers.
//!
//! For each node and partition [`Shadow`] keeps the batches that were appended and not cut since ([`HeldBatch`]), the
//! role and the high watermark. A batch may be on a disk when a process dies although its completion was never
//! reported. It is [`Held::Unseen`] and contradicts nothing. This module never looks into a broker.

use std::collections::VecDeque;
use std::ops::Range;

use collections::SortedMap;
use history::Forgetting;
use history::hosts::{partition_of, partition_of_file};
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ProducerBatch, ReplicaRole};

use crate::batch_sizes::BatchSizes;
use crate::by_partition::ByPartition;
use crate::damage::DamagedFile;
use crate::event::Stamped;

/// A batch as a replica holds it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HeldBatch {
    pub last: Offset,
    /// The epoch in which it was written.
    pub epoch: LeaderEpoch,
    pub crc: u32,
    /// The id of its producer, if that is idempotent.
    pub producer: Option<i64>,
}

/// What a replica holds at an offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Held {
    /// The batch that begins there.
    Batch(HeldBatch),
    /// Something that was there when the log was opened; its append was not reported.
    Unseen,
    Nothing,
}

/// What has happened to a log's bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Harm {
    /// Its directory was exchanged for one with another id. The broker can see that, so it excuses no election.
    OtherDirectory,
    /// The power failed, or the disk was replaced.
    Crash,
    /// A fault has changed or dropped bytes that had been written.
    Damage,
}

/// The end of a log that harm took.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LostEnd {
    /// Where the log ended before.
    pub to: Offset,
    pub harm: Harm,
}

#[derive(Clone, Debug)]
pub struct Replica {
    /// Batches with their base offsets. Invariant: they are in order, do not overlap and end below `end`.
    batches: Vec<(Offset, HeldBatch)>,
    /// Those on the disk of the node's other host, from which a twin or the original last took over.
    other_disk: Vec<(Offset, HeldBatch)>,
    /// From where its disk has other batches than that one, until it cuts them or has led.
    pub(crate) differs_from: Option<Offset>,
    /// Ranges that were there when the log was opened, without a reported append.
    unseen: Vec<(Offset, Offset)>,
    /// For each idempotent producer: those of its last five batches whose appends were reported, with their offsets.
    /// Invariant: they lie below `end`.
    writers: SortedMap<i64, VecDeque<(ProducerBatch, Offset)>>,
    /// Everything below may have been compacted or deleted.
    cleaned: Offset,
    /// The producers that it has let expire, each with the end of its log at each time.
    expired: SortedMap<i64, Vec<Offset>>,
    start: Offset,
    /// Its start when it last derived its producers from the log. It need not know the batches below.
    pub known_from: Offset,
    /// What it has read at least when it last derived its producers. Below, it knows only the last batch of each.
    read_again: Range<Offset>,
    /// Whether the log is about to begin anew.
    is_anew: bool,
    /// The end of the log.
    pub end: Offset,
    /// [`Offset::NONE`] while the process is down.
    pub high_watermark: Offset,
    /// The highest high watermark of the present process; [`Offset::NONE`] while it is down.
    pub peak: Offset,
    /// Offline while the process is down.
    pub role: ReplicaRole,
    /// The epoch of the role.
    pub leader_epoch: LeaderEpoch,
    /// Whether the present process has opened it.
    is_open: bool,
    /// The worst harm since the log was last opened.
    harm: Option<Harm>,
    /// The worst harm before that, since the opening before.
    pub opened_after: Option<Harm>,
    /// Until the log has grown to that end again.
    pub lost: Option<LostEnd>,
}

impl Default for Replica {
    fn default() -> Self {
        Self {
            batches: Vec::new(),
            other_disk: Vec::new(),
            differs_from: None,
            unseen: Vec::new(),
            writers: SortedMap::new(),
            cleaned: Offset::ZERO,
            end: Offset::ZERO,
            high_watermark: Offset::NONE,
            peak: Offset::NONE,
            role: ReplicaRole::Offline,
            leader_epoch: LeaderEpoch::NONE,
            expired: SortedMap::new(),
            start: Offset::ZERO,
            known_from: Offset::ZERO,
            read_again: Offset::ZERO..Offset::ZERO,
            is_anew: false,
            is_open: false,
            harm: None,
            opened_after: None,
            lost: None,
        }
    }
}

impl Replica {
    /// The batches that begin in `from..to`.
    pub fn batches(&self, from: Offset, to: Offset) -> impl DoubleEndedIterator<Item = (Offset, HeldBatch)> + '_ {
        let first = self.before(from);
        let behind = self.before(to.max(from));
        self.batches[first..behind].iter().copied()
    }

    /// The first offset that a consumer takes of the batch at `base`. It skips the records below the log start.
    pub(crate) fn first_served(&self, base: Offset) -> Offset {
        let has_start = self.batches(base, base.plus(1)).any(|(_, batch)| self.start <= batch.last);
        if has_start { base.max(self.start) } else { base }
    }

    /// The number of batches that begin before `offset`.
    fn before(&self, offset: Offset) -> usize {
        // Most lookups are about the last batches.
        match self.batches.iter().rev().take(3).position(|(base, _)| *base < offset) {
            Some(behind) => self.batches.len() - behind,
            None => self.batches.partition_point(|(base, _)| *base < offset),
        }
    }

    /// What the replica holds at `base`, the first offset of a batch.
    pub fn held(&self, base: Offset) -> Held {
        if let Some((_, mark)) = self.batches.get(self.before(base)).filter(|(found, _)| *found == base) {
            Held::Batch(*mark)
        } else if self.unseen.iter().any(|(from, to)| *from <= base && base < *to) {
            Held::Unseen
        } else {
            Held::Nothing
        }
    }

    /// The offset of this batch, if it is known to be one of the last five of its producer.
    pub fn recent(&self, batch: ProducerBatch) -> Option<Offset> {
        self.writers.get(&batch.id)?.iter().find(|(known, _)| *known == batch).map(|(_, at)| *at)
    }

    /// The offset of a producer's last batch with records, if it is among its last five.
    pub fn last_records_of(&self, id: i64) -> Option<Offset> {
        self.writers.get(&id)?.iter().rfind(|(batch, _)| batch.base_sequence >= 0).map(|(_, at)| *at)
    }

    /// Below which offset it need not know the batches of a producer, and why, when it takes a batch at `next`. While
    /// appends wait for the disk, later expiries are known already.
    pub fn forgotten(&self, id: i64, next: Offset) -> Option<(Offset, Forgetting)> {
        let expired = self.expired.get(&id).and_then(|ends| ends.iter().rfind(|below| **below <= next));
        let expired = expired.filter(|below| **below >= self.known_from);
        if expired.is_some() && self.expired[&id].last().is_some_and(|latest| *latest > next) {
            instrument::sometimes!("producer_expired_again_before_append");
        }
        let started = (self.known_from > Offset::ZERO).then_some((self.known_from, Forgetting::LogStart));
        let far_back = self.far_back(id).map(|below| (below, Forgetting::FarBack));
        expired.map(|below| (*below, Forgetting::Expiry)).or(far_back).or(started)
    }

    /// Below which offset it has not read a producer's batches again, if one of the last five is there.
    fn far_back(&self, id: i64) -> Option<Offset> {
        let batches = self.writers.get(&id)?;
        let (_, last) = batches.iter().rfind(|(batch, at)| batch.base_sequence >= 0 && *at < self.read_again.end)?;
        let below = self.read_again.start.min(*last);
        batches.iter().any(|(_, at)| (self.known_from..below).contains(at)).then_some(below)
    }

    /// The epoch of the last batch whose append was reported.
    pub fn last_epoch(&self) -> LeaderEpoch {
        self.batches.last().map_or(LeaderEpoch::NONE, |(_, batch)| batch.epoch)
    }

    /// Whether its process runs on files that a fault has damaged.
    pub fn is_damaged(&self) -> bool {
        self.harm.max(self.opened_after) == Some(Harm::Damage)
    }

    /// Whether it had the offsets below `end` until harm took some.
    pub fn has_lost(&self, end: Offset) -> bool {
        self.lost.is_some_and(|lost| end <= lost.to)
    }

    fn take_role(&mut self, role: ReplicaRole) {
        if std::mem::replace(&mut self.role, role) == ReplicaRole::Leader {
            self.differs_from = None;
        }
    }

    /// The log is found to end here.
    fn found(&mut self, end: Offset) {
        if end < self.end {
            let lost = self.harm.map(|harm| LostEnd { to: self.end, harm });
            let both = |one: LostEnd, two: LostEnd| LostEnd { to: one.to.max(two.to), harm: one.harm.max(two.harm) };
            self.lost = self.lost.into_iter().chain(lost).reduce(both);
            self.cut(end);
        }
        self.extend_unseen(end);
    }

    fn extend_unseen(&mut self, end: Offset) {
        if self.end < end {
            self.unseen.push((self.end, end));
            self.end = end;
        }
    }

    fn written(&mut self, batch: ProducerBatch, base: Offset) {
        let writer = self.writers.entry(batch.id).or_default();
        if writer.len() == 5 {
            writer.pop_front();
        }
        writer.push_back((batch, base));
    }

    /// The producers are derived from the log again, from which batches have been removed.
    fn forget_cleaned(&mut self) {
        let cleaned = self.cleaned;
        if cleaned > Offset::ZERO {
            for batches in self.writers.values_mut() {
                batches.retain(|(_, base)| *base >= cleaned);
            }
        }
    }

    fn append(&mut self, base: Offset, mark: HeldBatch) {
        if base < self.end {
            self.cut(base);
        }
        self.extend_unseen(base);
        self.batches.push((base, mark));
        self.end = mark.last.plus(1);
        self.lost = self.lost.filter(|lost| self.end < lost.to);
    }

    fn cut(&mut self, to: Offset) {
        self.differs_from.take_if(|from| to <= *from);
        self.batches.truncate(self.before(to));
        self.batches.pop_if(|(_, mark)| mark.last >= to);
        self.unseen.retain_mut(|(from, end)| {
            *end = (*end).min(to);
            from < end
        });
        // A batch that the cut divides is gone, too. Where it matters, cuts lie between batches.
        for writer in self.writers.values_mut() {
            writer.retain(|(_, base)| *base < to);
        }
        for below in self.expired.values_mut().flatten() {
            *below = to.min(*below);
        }
        self.end = self.end.min(to);
    }
}

#[derive(Default, Debug)]
pub struct Shadow {
    replicas: ByPartition<SortedMap<NodeId, Replica>>,
    sizes: ByPartition<BatchSizes>,
    /// Whether the next replacement of a disk does [`Harm::OtherDirectory`].
    pub(crate) is_next_disk_other: bool,
}

impl Shadow {
    /// The replica of `partition` on `node`, if anything is known about it.
    pub fn replica(&self, partition: &TopicPartition, node: NodeId) -> Option<&Replica> {
        self.replicas.get(partition)?.get(&node)
    }

    /// All replicas of a partition about which anything is known.
    pub fn replicas(&self, partition: &TopicPartition) -> Option<&SortedMap<NodeId, Replica>> {
        self.replicas.get(partition)
    }

    fn at(&mut self, partition: &TopicPartition, node: NodeId) -> &mut Replica {
        self.replicas.of(partition).entry(node).or_default()
    }

    fn of_node(&mut self, node: NodeId) -> impl Iterator<Item = (&TopicPartition, &mut Replica)> {
        self.replicas.iter_mut().filter_map(move |(partition, nodes)| Some((partition, nodes.get_mut(&node)?)))
    }

    /// A fault has damaged this file. That concerns the replicas which may still read it.
    pub fn damaged(&mut self, node: NodeId, path: &str) {
        let file = DamagedFile::at(path);
        for (partition, replica) in self.of_node(node) {
            if file.is_read_by(partition, replica.is_open) {
                replica.harm = Some(Harm::Damage);
            }
        }
    }

    /// An fsync of this file or directory has failed. One that belongs to no log concerns all.
    fn not_synced(&mut self, node: NodeId, path: &str) {
        let of = partition_of_file(path).or_else(|| partition_of(path));
        for (_, replica) in self.of_node(node).filter(|(partition, _)| of.as_ref().is_none_or(|of| of == *partition)) {
            replica.harm = Some(Harm::Damage);
        }
    }

    /// The process on the node's other host takes over. Its logs lack all from the first batch on that it was seen to
    /// hold in another epoch. Returns the number of those batches, which no check can compare from now on.
    pub(crate) fn change_disk(&mut self, node: NodeId) -> usize {
        let mut unseen = 0;
        for (_, replica) in self.of_node(node) {
            let seen = std::mem::replace(&mut replica.other_disk, replica.batches.clone());
            let differs = |base, epoch| matches!(replica.held(base), Held::Batch(held) if held.epoch != epoch);
            let first = seen.iter().find(|(base, own)| differs(*base, own.epoch)).map(|(base, _)| *base);
            if let Some(base) = first {
                unseen += replica.batches.len() - replica.before(base);
                replica.found(base);
            }
            replica.differs_from = first;
        }
        unseen
    }

    /// The process that has lost the node's id has appended a batch.
    pub(crate) fn append_on_other_disk(
        &mut self,
        partition: &TopicPartition,
        node: NodeId,
        base: Offset,
        batch: HeldBatch,
    ) {
        let batches = &mut self.at(partition, node).other_disk;
        batches.truncate(batches.partition_point(|(first, _)| *first < base));
        batches.push((base, batch));
    }

    /// A leader has written a batch of this size.
    pub(crate) fn note_size(&mut self, partition: &TopicPartition, base: Offset, bytes: usize) {
        self.sizes.of(partition).written(base, bytes);
    }

    /// A replica has let a producer expire when its log ended at `next`.
    pub fn expired(&mut self, partition: &TopicPartition, node: NodeId, id: i64, next: Offset) {
        self.at(partition, node).expired.entry(id).or_default().push(next);
    }

    /// Takes an event.
    pub fn fold(&mut self, event: &Stamped) {
        let node = event.node;
        if matches!(
            event.what,
            Observation::DiskReplaced | Observation::ProcessEnded { how: ProcessEnd::PowerLost, .. }
        ) {
            let harm = if std::mem::take(&mut self.is_next_disk_other) { Harm::OtherDirectory } else { Harm::Crash };
            for (_, replica) in self.of_node(node) {
                replica.harm = replica.harm.max(Some(harm));
            }
        }
        match &event.what {
            Observation::ProcessEnded { .. } => {
                for (_, replica) in self.of_node(node) {
                    replica.take_role(ReplicaRole::Offline);
                    replica.high_watermark = Offset::NONE;
                    replica.peak = Offset::NONE;
                    replica.is_anew = false;
                    replica.is_open = false;
                }
            }
            Observation::DiskFault { path, error: false, .. } => self.damaged(node, path),
            Observation::DiskFault { fault, path, .. } if fault == "fsync_error" => self.not_synced(node, path),
            Observation::LogOpened { partition, start, end, .. } => {
                let read_again = self.sizes.of(partition).read_again(*end);
                let replica = self.at(partition, node);
                replica.read_again = read_again;
                replica.found(*end);
                replica.forget_cleaned();
                replica.is_open = true;
                replica.opened_after = replica.harm.take();
                replica.start = *start;
                replica.known_from = *start;
            }
            Observation::LogRemoved { partition } => {
                let Some(nodes) = self.replicas.get_mut(partition) else { return };
                // A log that is set aside because of harm is lost.
                if let Some(mut removed) = nodes.remove(&node).filter(|replica| replica.harm.is_some()) {
                    removed.found(Offset::ZERO);
                    nodes.insert(node, Replica { harm: removed.harm, lost: removed.lost, ..Replica::default() });
                }
            }
            Observation::ReplicaRole { partition, role, leader_epoch, high_watermark, .. } => {
                let replica = self.at(partition, node);
                replica.take_role(*role);
                replica.leader_epoch = *leader_epoch;
                replica.high_watermark = *high_watermark;
                replica.peak = replica.peak.max(*high_watermark);
            }
            Observation::Appended { partition, base, last, leader_epoch, crc, producer } => {
                let replica = self.at(partition, node);
                let id = producer.map(|batch| batch.id);
                replica.append(*base, HeldBatch { last: *last, epoch: *leader_epoch, crc: *crc, producer: id });
                if let Some(batch) = producer {
                    replica.written(*batch, *base);
                }
            }
            // The log begins anew at another offset. From the request on, nothing of the old log need be there.
            Observation::Truncating { partition, to: Offset::ZERO } => {
                let replica = self.at(partition, node);
                replica.batches.clear();
                replica.writers.clear();
                replica.is_anew = true;
                replica.unseen = vec![(Offset::ZERO, Offset(i64::MAX))];
            }
            Observation::Truncated { partition, to, .. } => {
                let read_again = self.sizes.of(partition).read_again(*to);
                let replica = self.at(partition, node);
                replica.read_again = read_again;
                replica.cut(*to);
                replica.forget_cleaned();
                replica.extend_unseen(*to);
                replica.known_from = if std::mem::take(&mut replica.is_anew) { *to } else { replica.start.min(*to) };
            }
            Observation::LogCleaned { partition, end } | Observation::LogStart { partition, to: end, .. } => {
                let replica = self.at(partition, node);
                replica.cleaned = replica.cleaned.max(*end);
                if matches!(event.what, Observation::LogStart { .. }) {
                    replica.start = *end;
                }
            }
            Observation::HighWatermark { partition, to, .. } => {
                let replica = self.at(partition, node);
                replica.high_watermark = *to;
                replica.peak = replica.peak.max(*to);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(last: i64) -> HeldBatch {
        HeldBatch { last: Offset(last), epoch: LeaderEpoch(1), crc: 7, producer: None }
    }

    #[test]
    fn a_cut_removes_the_batch_that_it_divides() {
        let mut replica = Replica::default();
        replica.append(Offset(0), mark(4));
        replica.append(Offset(5), mark(9));
        replica.cut(Offset(7));
        assert_eq!(replica.held(Offset(5)), Held::Nothing);
        assert_eq!(replica.held(Offset(0)), Held::Batch(mark(4)));
        assert_eq!(replica.end, Offset(7));
    }

    #[test]
    fn a_new_log_has_nothing_to_miss() {
        let mut shadow = Shadow::default();
        let partition = TopicPartition::new("t", 0);
        let mut emit = |what| {
            let host = std::sync::Arc::from("b1");
            shadow.fold(&Stamped { id: 1, at_ns: 1, host, node: NodeId(1), cause: 0, what });
            shadow
                .replica(&partition, NodeId(1))
                .map(|replica| (replica.end, replica.held(Offset(5)), replica.held(Offset(20))))
        };
        let at = || TopicPartition::new("t", 0);
        let appended = |base: i64| Observation::Appended {
            partition: at(),
            base: Offset(base),
            last: Offset(base + 4),
            leader_epoch: LeaderEpoch(1),
            crc: 7,
            producer: None,
        };
        emit(appended(0));
        emit(appended(5));
        let (_, held, _) = emit(Observation::Truncating { partition: at(), to: Offset::ZERO }).unwrap();
        assert_eq!(held, Held::Unseen);
        let from = Offset(10);
        let to = Offset(20);
        let leader_epoch = LeaderEpoch(1);
        let begun = emit(Observation::Truncated { partition: at(), from, to, leader_epoch });
        assert_eq!(begun, Some((Offset(20), Held::Unseen, Held::Nothing)));
        assert_eq!(emit(appended(20)), Some((Offset(25), Held::Unseen, Held::Batch(mark(24)))));
    }

    #[test]
    fn a_process_that_takes_over_again_lacks_what_replaced_its_batches() {
        let mut shadow = Shadow::default();
        let partition = TopicPartition::new("t", 0);
        let node = NodeId(1);
        for offset in 0..2 {
            shadow.at(&partition, node).append(Offset(offset), mark(offset));
        }
        assert_eq!(shadow.change_disk(node), 0);
        let later = |last| HeldBatch { epoch: LeaderEpoch(2), ..mark(last) };
        for offset in 1..3 {
            shadow.at(&partition, node).append(Offset(offset), later(offset));
        }
        assert_eq!(shadow.change_disk(node), 2);
        let replica = shadow.at(&partition, node);
        replica.found(Offset(2));
        assert_eq!([0, 1].map(|offset| replica.held(Offset(offset))), [Held::Batch(mark(0)), Held::Unseen]);
    }

    #[test]
    fn what_a_replaced_process_appends_counts_only_if_it_is_of_another_epoch() {
        for (epoch, differing) in [(1, 1), (2, 0)] {
            let mut shadow = Shadow::default();
            let partition = TopicPartition::new("t", 0);
            let node = NodeId(1);
            shadow.at(&partition, node).append(Offset(0), mark(0));
            shadow.change_disk(node);
            shadow.at(&partition, node).append(Offset(1), HeldBatch { epoch: LeaderEpoch(2), ..mark(1) });
            let own = HeldBatch { epoch: LeaderEpoch(epoch), ..mark(1) };
            shadow.append_on_other_disk(&partition, node, Offset(1), own);
            assert_eq!(shadow.change_disk(node), differing);
        }
    }

    #[test]
    fn a_file_that_only_an_opening_reads_does_not_damage_an_open_log() {
        for is_open in [false, true] {
            let mut shadow = Shadow::default();
            let partition = TopicPartition::new("t", 0);
            shadow.at(&partition, NodeId(1)).is_open = is_open;
            shadow.damaged(NodeId(1), "t-0/leader-epoch-checkpoint");
            assert_eq!(shadow.at(&partition, NodeId(1)).is_damaged(), !is_open);
        }
    }

    #[test]
    fn unseen_batches_contradict_nothing() {
        let mut replica = Replica::default();
        replica.append(Offset(3), mark(4));
        assert_eq!(replica.held(Offset(0)), Held::Unseen);
        assert_eq!(replica.held(Offset(5)), Held::Nothing);
    }
}
