//! Upper bounds for the timestamps and open transactions of a partition, over the batches of all its leaders.
//!
//! Replicas may hold the batches of different leaders, so each result is a bound that holds for every replica.

use collections::SortedMap;
use protocol::batch::BatchHeader;
use protocol::{LeaderEpoch, Offset};

/// Timestamps are rounded up to a multiple of this, so that few batches add a step to the bound.
pub(crate) const TIMESTAMP_STEP_MS: i64 = 100;

/// A step of the timestamp bound, which rises like a staircase: no batch before the next step has a timestamp above
/// `newest_ms`.
#[derive(Clone, Copy)]
pub struct TimestampStep {
    pub base: Offset,
    pub newest_ms: i64,
    /// The leader epoch of the batch at `base`, if that batch's own timestamp was rounded up to `newest_ms`.
    pub reached_in: Option<LeaderEpoch>,
}

/// A transaction with the offsets of its first record and its marker.
struct EndedTransaction {
    producer: i64,
    first: Offset,
    marker: Offset,
}

#[derive(Default)]
pub struct BatchBounds {
    steps: Vec<TimestampStep>,
    /// The base offset of the batch that was written last.
    last_base: Option<Offset>,
    /// The highest offset that any leader has written.
    highest_offset: Option<Offset>,
    /// The largest timestamp of each producer.
    pub newest_by_producer: SortedMap<i64, i64>,
    /// The oldest timestamp of any batch with a producer id.
    pub oldest_producer_ms: Option<i64>,
    /// The first offset of each producer's open transaction.
    open: SortedMap<i64, Offset>,
    /// The ended transactions, in the order of their markers.
    ended: Vec<EndedTransaction>,
    /// Some replica has compacted the log below this offset.
    pub compacted_below: Option<Offset>,
}

impl BatchBounds {
    pub(crate) fn record_batch(&mut self, epoch: LeaderEpoch, base: Offset, header: &BatchHeader) {
        // For a batch without a timestamp, a broker uses another time, which is not known here.
        let batch_ms = if header.max_timestamp.0 < 0 { i64::MAX } else { header.max_timestamp.0 };
        let rounded_ms = batch_ms.saturating_add(TIMESTAMP_STEP_MS - batch_ms % TIMESTAMP_STEP_MS);
        let bound_ms = self.steps.last().map_or(i64::MIN, |step| step.newest_ms);
        let overwrites = self.last_base.replace(base).is_some_and(|last| base <= last);
        if overwrites || rounded_ms > bound_ms {
            self.steps.truncate(self.steps.partition_point(|step| step.base < base));
            let reached_in = (bound_ms < rounded_ms && rounded_ms < i64::MAX).then_some(epoch);
            self.steps.push(TimestampStep { base, newest_ms: rounded_ms.max(bound_ms), reached_in });
        }

        // If two leaders have written at an offset, a replica may hold the batch of either. A marker at such an offset
        // therefore does not end its transaction for certain.
        let is_new_offset = self.highest_offset < Some(base);
        self.highest_offset = self.highest_offset.max(Some(base.plus(header.last_offset_delta.into())));
        while let Some(lost) = self.ended.pop_if(|ended| ended.marker >= base) {
            self.open_transaction(lost.producer, lost.first);
        }

        if !header.has_producer() {
            return;
        }
        let producer = header.producer_id;
        let newest_ms = self.newest_by_producer.entry(producer).or_insert(batch_ms);
        *newest_ms = batch_ms.max(*newest_ms);
        self.oldest_producer_ms = Some(batch_ms.min(self.oldest_producer_ms.unwrap_or(i64::MAX)));
        if !header.is_control() && header.is_transactional() {
            self.open_transaction(producer, base);
        } else if header.is_control()
            && is_new_offset
            && let Some(first) = self.open.remove(&producer)
        {
            self.ended.push(EndedTransaction { producer, first, marker: base });
        }
    }

    fn open_transaction(&mut self, producer: i64, at: Offset) {
        let first = self.open.entry(producer).or_insert(at);
        *first = at.min(*first);
    }

    /// The step that covers the last batch below `end`.
    pub(crate) fn step_below(&self, end: Offset) -> Option<TimestampStep> {
        self.steps[..self.steps.partition_point(|step| step.base < end)].last().copied()
    }

    /// An upper bound for the timestamps of the batches below `end`.
    pub(crate) fn newest_below(&self, end: Offset) -> i64 {
        self.step_below(end).map_or(i64::MAX, |step| step.newest_ms)
    }

    /// The producers whose transaction may have no marker below `end`, each with the transaction's first offset.
    pub(crate) fn open_transactions_below(&self, end: Offset) -> SortedMap<i64, Offset> {
        let mut undecided = self.open.clone();
        for ended in self.ended.iter().rev().take_while(|ended| ended.marker >= end) {
            let first = undecided.entry(ended.producer).or_insert(ended.first);
            *first = ended.first.min(*first);
        }
        undecided
    }
}
