//! The batches and producers that a replica's log must hold, derived from what its broker reports.
//!
//! A batch may reach the disk just before its process dies, so that the append is never reported. Such a batch is
//! [`OffsetContent::Unseen`] and contradicts nothing.

use std::collections::VecDeque;
use std::ops::Range;

use collections::SortedMap;
use history::Forgetting;
use protocol::{LeaderEpoch, Offset};
use runtime::Observation;
use runtime::observation::ProducerBatch;

use crate::model::partition::batch_sizes::BatchSizes;

/// As in Kafka, a replica remembers this many batches of each producer to detect duplicates.
const BATCHES_PER_PRODUCER: usize = 5;

/// A batch as a replica holds it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HeldBatch {
    pub last: Offset,
    /// The leader epoch in which the batch was written.
    pub epoch: LeaderEpoch,
    pub crc: u32,
    /// The producer id, if the producer is idempotent.
    pub producer: Option<i64>,
}

/// What a replica holds at an offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffsetContent {
    /// The batch that begins at the offset.
    Batch(HeldBatch),
    /// Unknown records, which were there when the log was opened although no append was reported.
    Unseen,
    Nothing,
}

/// A fault that can explain why a log has lost records. Later variants explain more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LossCause {
    /// The log directory was replaced by one with another id. The broker can detect that, so it exempts no election.
    OtherDirectory,
    /// The power failed, or the disk was replaced.
    Crash,
    /// A fault has corrupted or dropped bytes that had been written.
    Damage,
}

/// Records that a fault has removed from the end of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LostEnd {
    /// The log end offset before the loss.
    pub former_end: Offset,
    pub cause: LossCause,
}

#[derive(Clone, Debug)]
pub struct StoredLog {
    /// Whether the broker has reported anything about this log, and has not removed it since.
    pub exists: bool,
    /// Batches with their base offsets. Invariant: they are in order, do not overlap and end below `end`.
    batches: Vec<(Offset, HeldBatch)>,
    /// The batches on the disk of the node's other host, which runs either a duplicate broker or its original.
    other_disk: Vec<(Offset, HeldBatch)>,
    /// After a switch of disks: the first offset at which the two disks have different batches. It is cleared when the
    /// replica truncates there, or ends a term as the leader.
    pub(crate) differs_from: Option<Offset>,
    /// The offset ranges that were there when the log was opened, without a reported append.
    unseen: Vec<(Offset, Offset)>,
    /// The last five reported batches of each idempotent producer, with their base offsets. Invariant: the offsets are
    /// below `end`.
    producers: SortedMap<i64, VecDeque<(ProducerBatch, Offset)>>,
    /// The batches below this offset may have been compacted or deleted.
    cleaned_below: Offset,
    /// The producers that the replica has expired, each with the log end offset at every expiration.
    expired: SortedMap<i64, Vec<Offset>>,
    /// The log start offset when the replica last rebuilt its producer state. It need not know the batches below.
    pub producers_known_from: Offset,
    /// The offsets that the replica certainly read when it last rebuilt its producer state. Below them, it knows only
    /// the last batch of each producer.
    rebuild_window: Range<Offset>,
    /// Whether the log is being emptied in order to restart at a new offset.
    is_resetting: bool,
    /// The log end offset. Unlike `Replica::end`, it moves back only when a truncation has completed.
    pub end: Offset,
    /// The leader epoch of the replica's last role. It is kept when the process ends.
    pub leader_epoch: LeaderEpoch,
    /// The most severe fault since the log was last opened.
    loss_cause: Option<LossCause>,
    /// The most severe fault between the last two openings of the log.
    pub loss_cause_before_open: Option<LossCause>,
    /// Whether the log was last opened after a crash or a fault, or created late, so that it may lack records.
    pub may_be_incomplete: bool,
    /// The records that a fault has removed. It is cleared when the log has grown back to its former end.
    pub lost_end: Option<LostEnd>,
    /// Whether the loss is only inferred from a switch of disks, and the log has not been opened since.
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
            cleaned_below: Offset::ZERO,
            end: Offset::ZERO,
            leader_epoch: LeaderEpoch::NONE,
            expired: SortedMap::new(),
            producers_known_from: Offset::ZERO,
            rebuild_window: Offset::ZERO..Offset::ZERO,
            is_resetting: false,
            loss_cause: None,
            loss_cause_before_open: None,
            may_be_incomplete: false,
            lost_end: None,
            is_loss_inferred: false,
        }
    }
}

impl StoredLog {
    /// The batches that begin in `from..to`.
    pub fn batches(&self, from: Offset, to: Offset) -> impl DoubleEndedIterator<Item = (Offset, HeldBatch)> + '_ {
        let first_index = self.count_batches_before(from);
        let end_index = self.count_batches_before(to.max(from));
        self.batches[first_index..end_index].iter().copied()
    }

    /// The number of batches that begin before `offset`.
    fn count_batches_before(&self, offset: Offset) -> usize {
        // Most lookups are about the last batches.
        match self.batches.iter().rev().take(3).position(|(base, _)| *base < offset) {
            Some(from_end) => self.batches.len() - from_end,
            None => self.batches.partition_point(|(base, _)| *base < offset),
        }
    }

    /// What the replica holds at `base`, the first offset of a batch.
    pub(crate) fn content_at(&self, base: Offset) -> OffsetContent {
        if let Some((_, batch)) = self.batches.get(self.count_batches_before(base)).filter(|(found, _)| *found == base)
        {
            OffsetContent::Batch(*batch)
        } else if self.unseen.iter().any(|(from, to)| *from <= base && base < *to) {
            OffsetContent::Unseen
        } else {
            OffsetContent::Nothing
        }
    }

    /// The base offset of this batch, if it is known to be one of the last five batches of its producer.
    pub(crate) fn offset_of_recent_batch(&self, batch: ProducerBatch) -> Option<Offset> {
        self.producers.get(&batch.id)?.iter().find(|(known, _)| *known == batch).map(|(_, at)| *at)
    }

    /// The base offset of a producer's last batch that is not a marker, if that is among its last five batches.
    pub(crate) fn last_data_offset_of(&self, id: i64) -> Option<Offset> {
        self.producers.get(&id)?.iter().rfind(|(batch, _)| batch.base_sequence >= 0).map(|(_, at)| *at)
    }

    /// The offset below which the replica need not remember a producer's batches when it appends at `next`, and why.
    /// Expirations above `next` are ignored: they can be reported while earlier appends still wait for the disk.
    pub(crate) fn forgotten_below(&self, id: i64, next: Offset) -> Option<(Offset, Forgetting)> {
        let expired = self.expired.get(&id).and_then(|ends| ends.iter().rfind(|below| **below <= next));
        let expired = expired.filter(|below| **below >= self.producers_known_from);
        if expired.is_some() && self.expired[&id].last().is_some_and(|latest| *latest > next) {
            instrument::sometimes!("producer_expired_again_before_append");
        }

        let started =
            (self.producers_known_from > Offset::ZERO).then_some((self.producers_known_from, Forgetting::LogStart));
        let unread_below = self.unread_below(id).map(|below| (below, Forgetting::FarBack));
        expired.map(|below| (*below, Forgetting::Expiry)).or(unread_below).or(started)
    }

    /// The offset below which the last rebuild of the producer state skipped a producer's batches, if one of the
    /// producer's last five batches lies there.
    fn unread_below(&self, id: i64) -> Option<Offset> {
        let batches = self.producers.get(&id)?;
        let (_, last) =
            batches.iter().rfind(|(batch, at)| batch.base_sequence >= 0 && *at < self.rebuild_window.end)?;
        let below = self.rebuild_window.start.min(*last);
        batches.iter().any(|(_, at)| (self.producers_known_from..below).contains(at)).then_some(below)
    }

    /// The epoch of the last batch whose append was reported.
    pub fn last_epoch(&self) -> LeaderEpoch {
        self.batches.last().map_or(LeaderEpoch::NONE, |(_, batch)| batch.epoch)
    }

    /// Whether the process runs on files of this log that a fault has damaged.
    pub fn is_damaged(&self) -> bool {
        self.loss_cause.max(self.loss_cause_before_open) == Some(LossCause::Damage)
    }

    /// Whether the disk certainly has all batches that are known here. After a fault, only the next opening shows that.
    pub(crate) fn is_intact(&self) -> bool {
        self.exists && self.loss_cause.is_none() && !self.is_damaged()
    }

    /// Whether the log had the offsets below `end` until a fault removed some of them.
    pub(crate) fn has_lost_up_to(&self, end: Offset) -> bool {
        self.lost_end.is_some_and(|lost| end <= lost.former_end)
    }

    /// Notes a fault by which the log may have lost or changed bytes.
    pub(crate) fn add_loss_cause(&mut self, cause: LossCause) {
        if self.exists {
            self.loss_cause = self.loss_cause.max(Some(cause));
        }
        // The switch of disks may not have affected this log after all. Then this fault is the cause of the loss.
        if self.is_loss_inferred
            && let Some(lost) = &mut self.lost_end
        {
            lost.cause = lost.cause.max(cause);
        }
    }

    /// Notes that the node's disk is copied for a duplicate broker.
    pub(crate) fn copy_to_other_disk(&mut self) {
        self.other_disk.clone_from(&self.batches);
    }

    /// Notes that the process on the node's other host takes over. That process lacks everything from the first batch
    /// that its disk has in a different epoch. Returns the number of those batches, which no check can compare from now
    /// on.
    pub(crate) fn switch_disk(&mut self) -> usize {
        let new_disk = std::mem::replace(&mut self.other_disk, self.batches.clone());
        let differs = |base, epoch| matches!(self.content_at(base), OffsetContent::Batch(held) if held.epoch != epoch);
        let first_difference = new_disk.iter().find(|(base, batch)| differs(*base, batch.epoch)).map(|(base, _)| *base);

        let mut replaced_batches = 0;
        if let Some(base) = first_difference {
            replaced_batches = self.batches.len() - self.count_batches_before(base);
            self.recover_to(base);
            self.is_loss_inferred = true;
        }
        self.differs_from = first_difference;
        replaced_batches
    }

    /// Records an append of the superseded process, which writes to the other disk.
    pub(crate) fn append_on_other_disk(&mut self, base: Offset, batch: HeldBatch) {
        self.exists = true;
        self.other_disk.truncate(self.other_disk.partition_point(|(first, _)| *first < base));
        self.other_disk.push((base, batch));
    }

    /// Records that the replica has expired a producer when the log's next offset was `next`.
    pub(crate) fn expire_producer(&mut self, id: i64, next: Offset) {
        self.exists = true;
        self.expired.entry(id).or_default().push(next);
    }

    /// Applies an event of this replica. `log_start` is its log start offset before the event.
    pub fn observe(&mut self, what: &Observation, log_start: Offset, sizes: &BatchSizes) {
        match *what {
            Observation::LogOpened { start, end, clean, .. } => {
                self.may_be_incomplete = self.loss_cause.is_some() || self.exists && !clean;
                self.rebuild_window = sizes.rebuild_window(end);
                self.recover_to(end);
                self.forget_cleaned_batches();
                self.is_resetting = false;
                self.loss_cause_before_open = self.loss_cause.take();
                self.is_loss_inferred = false;
                self.producers_known_from = start;
            }
            // If a log is removed after a fault, its records count as lost by that fault.
            Observation::LogRemoved { .. } if self.loss_cause.is_some() => {
                self.recover_to(Offset::ZERO);
                *self = Self { loss_cause: self.loss_cause, lost_end: self.lost_end, ..Self::default() };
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
            // The log will restart at another offset. From now on, any part of the old log may be gone.
            Observation::Truncating { to: Offset::ZERO, .. } => {
                self.batches.clear();
                self.producers.clear();
                self.is_resetting = true;
                self.unseen = vec![(Offset::ZERO, Offset(i64::MAX))];
            }
            Observation::Truncated { to, .. } => {
                self.rebuild_window = sizes.rebuild_window(to);
                self.truncate(to);
                self.forget_cleaned_batches();
                self.extend_unseen(to);
                self.producers_known_from = if std::mem::take(&mut self.is_resetting) { to } else { log_start.min(to) };
            }
            Observation::LogCleaned { end, .. } | Observation::LogStart { to: end, .. } => {
                self.cleaned_below = self.cleaned_below.max(end);
            }
            Observation::HighWatermark { .. } => {}
            _ => return,
        }
        self.exists = true;
    }

    /// Sets the log end offset that recovery has found, and records the loss if the log has become shorter.
    fn recover_to(&mut self, end: Offset) {
        if end < self.end {
            if let Some(cause) = self.loss_cause {
                let earlier = self.lost_end.unwrap_or(LostEnd { former_end: self.end, cause });
                self.lost_end =
                    Some(LostEnd { former_end: earlier.former_end.max(self.end), cause: earlier.cause.max(cause) });
            }
            self.truncate(end);
        }
        self.extend_unseen(end);
    }

    /// Extends the log to `end` with records whose append was not reported.
    fn extend_unseen(&mut self, end: Offset) {
        if self.end < end {
            self.unseen.push((self.end, end));
            self.end = end;
        }
    }

    fn remember_producer_batch(&mut self, batch: ProducerBatch, base: Offset) {
        let recent_batches = self.producers.entry(batch.id).or_default();
        if recent_batches.len() == BATCHES_PER_PRODUCER {
            recent_batches.pop_front();
        }
        recent_batches.push_back((batch, base));
    }

    /// Forgets the producers' compacted or deleted batches, which a rebuild of the producer state cannot find.
    fn forget_cleaned_batches(&mut self) {
        let cleaned_below = self.cleaned_below;
        if cleaned_below > Offset::ZERO {
            for batches in self.producers.values_mut() {
                batches.retain(|(_, base)| *base >= cleaned_below);
            }
        }
    }

    fn append(&mut self, base: Offset, batch: HeldBatch) {
        if base < self.end {
            self.truncate(base);
        }
        self.extend_unseen(base);
        self.batches.push((base, batch));
        self.end = batch.last.plus(1);
        self.lost_end = self.lost_end.filter(|lost| self.end < lost.former_end);
    }

    fn truncate(&mut self, to: Offset) {
        self.differs_from.take_if(|from| to <= *from);
        self.batches.truncate(self.count_batches_before(to));
        self.batches.pop_if(|(_, batch)| batch.last >= to);
        self.unseen.retain_mut(|(from, end)| {
            *end = (*end).min(to);
            from < end
        });
        // Where the producer state matters, a truncation lies between two batches, so the base offsets decide.
        for recent_batches in self.producers.values_mut() {
            recent_batches.retain(|(_, base)| *base < to);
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

    /// A batch of epoch 1 that ends at the offset `last`.
    fn batch_to(last: i64) -> HeldBatch {
        HeldBatch { last: Offset(last), epoch: LeaderEpoch(1), crc: 7, producer: None }
    }

    #[test]
    fn truncating_inside_a_batch_removes_the_whole_batch() {
        let mut log = StoredLog::default();
        log.append(Offset(0), batch_to(4));
        log.append(Offset(5), batch_to(9));
        log.truncate(Offset(7));
        assert_eq!(log.content_at(Offset(5)), OffsetContent::Nothing);
        assert_eq!(log.content_at(Offset(0)), OffsetContent::Batch(batch_to(4)));
        assert_eq!(log.end, Offset(7));
    }

    #[test]
    fn a_crash_becomes_the_cause_of_a_loss_after_a_disk_switch_only_if_the_log_was_not_opened_in_between() {
        for (is_opened, expected) in [(false, LossCause::Crash), (true, LossCause::OtherDirectory)] {
            let mut log = StoredLog::default();
            log.append_on_other_disk(Offset(0), HeldBatch { epoch: LeaderEpoch(0), ..batch_to(4) });
            log.append(Offset(0), batch_to(4));
            log.add_loss_cause(LossCause::OtherDirectory);
            log.switch_disk();
            if is_opened {
                let opened = Observation::LogOpened {
                    partition: protocol::TopicPartition::new("orders", 0),
                    start: Offset::ZERO,
                    end: Offset::ZERO,
                    clean: false,
                    producers: Some(Vec::new()),
                };
                log.observe(&opened, Offset::ZERO, &BatchSizes::default());
            }

            log.add_loss_cause(LossCause::Crash);
            assert_eq!(log.lost_end, Some(LostEnd { former_end: Offset(5), cause: expected }));
        }
    }

    #[test]
    fn after_a_log_restarts_at_a_new_offset_the_offsets_below_count_as_unseen() {
        let mut log = StoredLog::default();
        // Returns the log end offset, and what the log holds at the offsets 5 and 20.
        let mut emit = |what| {
            log.observe(&what, Offset::ZERO, &BatchSizes::default());
            (log.end, log.content_at(Offset(5)), log.content_at(Offset(20)))
        };
        let partition = || protocol::TopicPartition::new("t", 0);
        let appended = |base: i64| Observation::Appended {
            partition: partition(),
            base: Offset(base),
            last: Offset(base + 4),
            leader_epoch: LeaderEpoch(1),
            crc: 7,
            producer: None,
        };
        emit(appended(0));
        emit(appended(5));
        let (_, held, _) = emit(Observation::Truncating { partition: partition(), to: Offset::ZERO });
        assert_eq!(held, OffsetContent::Unseen);
        let from = Offset(10);
        let to = Offset(20);
        let leader_epoch = LeaderEpoch(1);
        let restarted = emit(Observation::Truncated { partition: partition(), from, to, leader_epoch });
        assert_eq!(restarted, (Offset(20), OffsetContent::Unseen, OffsetContent::Nothing));
        assert_eq!(emit(appended(20)), (Offset(25), OffsetContent::Unseen, OffsetContent::Batch(batch_to(24))));
    }

    #[test]
    fn switching_back_to_the_first_disk_drops_the_batches_from_the_first_difference_on() {
        let mut log = StoredLog::default();
        for offset in 0..2 {
            log.append(Offset(offset), batch_to(offset));
        }
        assert_eq!(log.switch_disk(), 0);
        let later = |last| HeldBatch { epoch: LeaderEpoch(2), ..batch_to(last) };
        for offset in 1..3 {
            log.append(Offset(offset), later(offset));
        }
        assert_eq!(log.switch_disk(), 2);
        log.recover_to(Offset(2));
        assert_eq!(
            [0, 1].map(|offset| log.content_at(Offset(offset))),
            [OffsetContent::Batch(batch_to(0)), OffsetContent::Unseen]
        );
    }

    #[test]
    fn a_duplicate_broker_lacks_a_batch_that_was_replaced_after_the_disk_was_copied() {
        let mut log = StoredLog::default();
        log.append(Offset(0), batch_to(0));
        log.copy_to_other_disk();
        log.recover_to(Offset(0));
        log.append(Offset(0), HeldBatch { epoch: LeaderEpoch(2), ..batch_to(0) });
        assert_eq!((log.switch_disk(), log.differs_from), (1, Some(Offset(0))));
    }

    #[test]
    fn an_append_of_a_superseded_process_makes_the_disks_differ_only_if_its_epoch_differs() {
        for (epoch, differing) in [(1, 1), (2, 0)] {
            let mut log = StoredLog::default();
            log.append(Offset(0), batch_to(0));
            log.switch_disk();
            log.append(Offset(1), HeldBatch { epoch: LeaderEpoch(2), ..batch_to(1) });
            let own = HeldBatch { epoch: LeaderEpoch(epoch), ..batch_to(1) };
            log.append_on_other_disk(Offset(1), own);
            assert_eq!(log.switch_disk(), differing);
        }
    }

    #[test]
    fn offsets_before_the_first_reported_append_are_unseen_rather_than_missing() {
        let mut log = StoredLog::default();
        log.append(Offset(3), batch_to(4));
        assert_eq!(log.content_at(Offset(0)), OffsetContent::Unseen);
        assert_eq!(log.content_at(Offset(5)), OffsetContent::Nothing);
    }
}
