//! The batches and producers that a replica's log must hold, derived from what its broker reports.
//!
//! A batch may reach the disk just before its process dies, so that the append is never reported. Such a batch is
//! [`Held::Unseen`] and contradicts nothing.

use std::collections::VecDeque;
use std::ops::Range;

use collections::SortedMap;
use history::Forgetting;
use protocol::{LeaderEpoch, Offset};
use runtime::Observation;
use runtime::observation::ProducerBatch;

use crate::model::partition::batch_sizes::BatchSizes;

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
    /// Its directory was exchanged for one with another id. The broker can see that, so elections stay checked.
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
pub struct StoredLog {
    /// Whether the broker has reported anything about this log, and has not removed it since.
    pub exists: bool,
    /// Batches with their base offsets. Invariant: they are in order, do not overlap and end below `end`.
    batches: Vec<(Offset, HeldBatch)>,
    /// Those on the disk of the node's other host, from which a duplicate broker or the original last took over.
    other_disk: Vec<(Offset, HeldBatch)>,
    /// From where its disk has other batches than that one, until it cuts them or has led.
    pub(crate) differs_from: Option<Offset>,
    /// Ranges that were there when the log was opened, without a reported append.
    unseen: Vec<(Offset, Offset)>,
    /// For each idempotent producer: those of its last five batches whose appends were reported, with their offsets.
    /// Invariant: they lie below `end`.
    producers: SortedMap<i64, VecDeque<(ProducerBatch, Offset)>>,
    /// Everything below may have been compacted or deleted.
    cleaned: Offset,
    /// The producers that it has let expire, each with the end of its log at each time.
    expired: SortedMap<i64, Vec<Offset>>,
    /// Its start when it last derived its producers from the log. It need not know the batches below.
    pub known_from: Offset,
    /// What it has read at least when it last derived its producers. Below, it knows only the last batch of each.
    read_again: Range<Offset>,
    /// Whether the log is about to begin again.
    is_resetting: bool,
    /// The log end offset. Unlike `Replica::end`, it moves back only when a truncation has completed.
    pub end: Offset,
    /// The leader epoch of the replica's last role. It outlasts the process.
    pub leader_epoch: LeaderEpoch,
    /// The worst harm since the log was last opened.
    harm: Option<Harm>,
    /// The worst harm before that, since the opening before.
    pub opened_after: Option<Harm>,
    /// Until the log has grown to that end again.
    pub lost: Option<LostEnd>,
    /// Whether `lost` is only inferred from a change of disks, and no opening has shown the log since.
    is_loss_inferred: bool,
}

impl Default for StoredLog {
    fn default() -> Self {
        Self {
            exists: false,
            batches: Vec::new(),
            other_disk: Vec::new(),
            differs_from: None,
            unseen: Vec::new(),
            producers: SortedMap::new(),
            cleaned: Offset::ZERO,
            end: Offset::ZERO,
            leader_epoch: LeaderEpoch::NONE,
            expired: SortedMap::new(),
            known_from: Offset::ZERO,
            read_again: Offset::ZERO..Offset::ZERO,
            is_resetting: false,
            harm: None,
            opened_after: None,
            lost: None,
            is_loss_inferred: false,
        }
    }
}

impl StoredLog {
    /// The batches that begin in `from..to`.
    pub fn batches(&self, from: Offset, to: Offset) -> impl DoubleEndedIterator<Item = (Offset, HeldBatch)> + '_ {
        let first = self.before(from);
        let behind = self.before(to.max(from));
        self.batches[first..behind].iter().copied()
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
        self.producers.get(&batch.id)?.iter().find(|(known, _)| *known == batch).map(|(_, at)| *at)
    }

    /// The offset of a producer's last batch with records, if it is among its last five.
    pub fn last_records_of(&self, id: i64) -> Option<Offset> {
        self.producers.get(&id)?.iter().rfind(|(batch, _)| batch.base_sequence >= 0).map(|(_, at)| *at)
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
        let batches = self.producers.get(&id)?;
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

    /// Notes that the log may have lost or changed bytes.
    pub fn add_harm(&mut self, harm: Harm) {
        if self.exists {
            self.harm = self.harm.max(Some(harm));
        }
        // The change of disks may have left this log alone, and then this harm is what takes its end.
        if self.is_loss_inferred
            && let Some(lost) = &mut self.lost
        {
            lost.harm = lost.harm.max(harm);
        }
    }

    /// The node's disk is copied for a duplicate broker.
    pub fn copy_to_other_disk(&mut self) {
        self.other_disk.clone_from(&self.batches);
    }

    /// The process on the node's other host takes over. Its log lacks everything from the first batch that it held in
    /// another epoch. Returns the number of those batches, which no check can compare from now on.
    pub fn switch_disk(&mut self) -> usize {
        let seen = std::mem::replace(&mut self.other_disk, self.batches.clone());
        let differs = |base, epoch| matches!(self.held(base), Held::Batch(held) if held.epoch != epoch);
        let first = seen.iter().find(|(base, own)| differs(*base, own.epoch)).map(|(base, _)| *base);

        let mut unseen = 0;
        if let Some(base) = first {
            unseen = self.batches.len() - self.before(base);
            self.recover_to(base);
            self.is_loss_inferred = true;
        }
        self.differs_from = first;
        unseen
    }

    /// The process that has lost the node's id has appended a batch.
    pub fn append_on_other_disk(&mut self, base: Offset, batch: HeldBatch) {
        self.exists = true;
        self.other_disk.truncate(self.other_disk.partition_point(|(first, _)| *first < base));
        self.other_disk.push((base, batch));
    }

    /// The replica has expired a producer when its log ended at `next`.
    pub fn expire_producer(&mut self, id: i64, next: Offset) {
        self.exists = true;
        self.expired.entry(id).or_default().push(next);
    }

    /// Applies an event of this replica. `log_start` is its log start offset before the event.
    pub fn observe(&mut self, what: &Observation, log_start: Offset, sizes: &BatchSizes) {
        match *what {
            Observation::LogOpened { start, end, .. } => {
                self.read_again = sizes.read_again(end);
                self.recover_to(end);
                self.forget_cleaned();
                self.is_resetting = false;
                self.opened_after = self.harm.take();
                self.is_loss_inferred = false;
                self.known_from = start;
            }
            // A log that is set aside because of harm counts as lost.
            Observation::LogRemoved { .. } if self.harm.is_some() => {
                self.recover_to(Offset::ZERO);
                *self = Self { harm: self.harm, lost: self.lost, ..Self::default() };
            }
            Observation::LogRemoved { .. } => {
                *self = Self::default();
                return;
            }
            Observation::ReplicaRole { leader_epoch, .. } => self.leader_epoch = leader_epoch,
            Observation::Appended { base, last, leader_epoch: epoch, crc, producer, .. } => {
                self.append(base, HeldBatch { last, epoch, crc, producer: producer.map(|batch| batch.id) });
                if let Some(batch) = producer {
                    self.remember_producer_batch(batch, base);
                }
            }
            // The log starts again at another offset. From the request on, nothing of the old log need be there.
            Observation::Truncating { to: Offset::ZERO, .. } => {
                self.batches.clear();
                self.producers.clear();
                self.is_resetting = true;
                self.unseen = vec![(Offset::ZERO, Offset(i64::MAX))];
            }
            Observation::Truncated { to, .. } => {
                self.read_again = sizes.read_again(to);
                self.truncate(to);
                self.forget_cleaned();
                self.extend_unseen(to);
                self.known_from = if std::mem::take(&mut self.is_resetting) { to } else { log_start.min(to) };
            }
            Observation::LogCleaned { end, .. } | Observation::LogStart { to: end, .. } => {
                self.cleaned = self.cleaned.max(end);
            }
            Observation::HighWatermark { .. } => {}
            _ => return,
        }
        self.exists = true;
    }

    /// The log is found to end here.
    fn recover_to(&mut self, end: Offset) {
        if end < self.end {
            let lost = self.harm.map(|harm| LostEnd { to: self.end, harm });
            let both = |one: LostEnd, two: LostEnd| LostEnd { to: one.to.max(two.to), harm: one.harm.max(two.harm) };
            self.lost = self.lost.into_iter().chain(lost).reduce(both);
            self.truncate(end);
        }
        self.extend_unseen(end);
    }

    fn extend_unseen(&mut self, end: Offset) {
        if self.end < end {
            self.unseen.push((self.end, end));
            self.end = end;
        }
    }

    fn remember_producer_batch(&mut self, batch: ProducerBatch, base: Offset) {
        let writer = self.producers.entry(batch.id).or_default();
        if writer.len() == 5 {
            writer.pop_front();
        }
        writer.push_back((batch, base));
    }

    /// The producers are derived from the log again, from which batches have been removed.
    fn forget_cleaned(&mut self) {
        let cleaned = self.cleaned;
        if cleaned > Offset::ZERO {
            for batches in self.producers.values_mut() {
                batches.retain(|(_, base)| *base >= cleaned);
            }
        }
    }

    fn append(&mut self, base: Offset, mark: HeldBatch) {
        if base < self.end {
            self.truncate(base);
        }
        self.extend_unseen(base);
        self.batches.push((base, mark));
        self.end = mark.last.plus(1);
        self.lost = self.lost.filter(|lost| self.end < lost.to);
    }

    fn truncate(&mut self, to: Offset) {
        self.differs_from.take_if(|from| to <= *from);
        self.batches.truncate(self.before(to));
        self.batches.pop_if(|(_, mark)| mark.last >= to);
        self.unseen.retain_mut(|(from, end)| {
            *end = (*end).min(to);
            from < end
        });
        // A batch that the cut divides is gone, too. Where it matters, cuts lie between batches.
        for writer in self.producers.values_mut() {
            writer.retain(|(_, base)| *base < to);
        }
        for below in self.expired.values_mut().flatten() {
            *below = to.min(*below);
        }
        self.end = self.end.min(to);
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
        let mut replica = StoredLog::default();
        replica.append(Offset(0), mark(4));
        replica.append(Offset(5), mark(9));
        replica.truncate(Offset(7));
        assert_eq!(replica.held(Offset(5)), Held::Nothing);
        assert_eq!(replica.held(Offset(0)), Held::Batch(mark(4)));
        assert_eq!(replica.end, Offset(7));
    }

    #[test]
    fn a_power_failure_explains_the_loss_after_a_change_of_disks_only_until_the_log_is_opened() {
        for (is_opened, expected) in [(false, Harm::Crash), (true, Harm::OtherDirectory)] {
            let mut log = StoredLog::default();
            log.append_on_other_disk(Offset(0), HeldBatch { epoch: LeaderEpoch(0), ..mark(4) });
            log.append(Offset(0), mark(4));
            log.add_harm(Harm::OtherDirectory);
            log.switch_disk();
            if is_opened {
                let opened = Observation::LogOpened {
                    partition: protocol::TopicPartition::new("orders", 0),
                    start: Offset::ZERO,
                    end: Offset::ZERO,
                    clean: false,
                    producers: Vec::new(),
                };
                log.observe(&opened, Offset::ZERO, &BatchSizes::default());
            }

            log.add_harm(Harm::Crash);
            assert_eq!(log.lost, Some(LostEnd { to: Offset(5), harm: expected }));
        }
    }

    #[test]
    fn a_new_log_has_nothing_to_miss() {
        let mut replica = StoredLog::default();
        let mut emit = |what| {
            replica.observe(&what, Offset::ZERO, &BatchSizes::default());
            (replica.end, replica.held(Offset(5)), replica.held(Offset(20)))
        };
        let at = || protocol::TopicPartition::new("t", 0);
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
        let (_, held, _) = emit(Observation::Truncating { partition: at(), to: Offset::ZERO });
        assert_eq!(held, Held::Unseen);
        let from = Offset(10);
        let to = Offset(20);
        let leader_epoch = LeaderEpoch(1);
        let begun = emit(Observation::Truncated { partition: at(), from, to, leader_epoch });
        assert_eq!(begun, (Offset(20), Held::Unseen, Held::Nothing));
        assert_eq!(emit(appended(20)), (Offset(25), Held::Unseen, Held::Batch(mark(24))));
    }

    #[test]
    fn a_process_that_takes_over_again_lacks_what_replaced_its_batches() {
        let mut replica = StoredLog::default();
        for offset in 0..2 {
            replica.append(Offset(offset), mark(offset));
        }
        assert_eq!(replica.switch_disk(), 0);
        let later = |last| HeldBatch { epoch: LeaderEpoch(2), ..mark(last) };
        for offset in 1..3 {
            replica.append(Offset(offset), later(offset));
        }
        assert_eq!(replica.switch_disk(), 2);
        replica.recover_to(Offset(2));
        assert_eq!([0, 1].map(|offset| replica.held(Offset(offset))), [Held::Batch(mark(0)), Held::Unseen]);
    }

    #[test]
    fn a_duplicate_broker_lacks_what_replaced_its_batches_after_the_copy() {
        let mut replica = StoredLog::default();
        replica.append(Offset(0), mark(0));
        replica.copy_to_other_disk();
        replica.recover_to(Offset(0));
        replica.append(Offset(0), HeldBatch { epoch: LeaderEpoch(2), ..mark(0) });
        assert_eq!((replica.switch_disk(), replica.differs_from), (1, Some(Offset(0))));
    }

    #[test]
    fn what_a_replaced_process_appends_counts_only_if_it_is_of_another_epoch() {
        for (epoch, differing) in [(1, 1), (2, 0)] {
            let mut replica = StoredLog::default();
            replica.append(Offset(0), mark(0));
            replica.switch_disk();
            replica.append(Offset(1), HeldBatch { epoch: LeaderEpoch(2), ..mark(1) });
            let own = HeldBatch { epoch: LeaderEpoch(epoch), ..mark(1) };
            replica.append_on_other_disk(Offset(1), own);
            assert_eq!(replica.switch_disk(), differing);
        }
    }

    #[test]
    fn unseen_batches_contradict_nothing() {
        let mut replica = StoredLog::default();
        replica.append(Offset(3), mark(4));
        assert_eq!(replica.held(Offset(0)), Held::Unseen);
        assert_eq!(replica.held(Offset(5)), Held::Nothing);
    }
}
