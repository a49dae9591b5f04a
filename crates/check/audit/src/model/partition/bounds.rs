//! What any leader of a partition has written: bounds of the timestamps, and the transactions.
//!
//! Replicas may have the batches of different leaders, so each answer is a bound that holds for all of them.

use collections::SortedMap;
use protocol::batch::BatchHeader;
use protocol::{LeaderEpoch, Offset};

/// Timestamps are rounded up to a multiple of this, so that few batches need a step.
pub const ROUNDING_MS: i64 = 100;

/// No batch before the next step has a timestamp above `newest_ms`.
#[derive(Clone, Copy)]
pub struct Step {
    pub base: Offset,
    pub newest_ms: i64,
    /// The epoch of the batch at `base`, if that has this timestamp before it is rounded.
    pub reached_in: Option<LeaderEpoch>,
}

struct Ended {
    producer: i64,
    first: Offset,
    marker: Offset,
}

#[derive(Default)]
pub struct BatchBounds {
    steps: Vec<Step>,
    last_base: Option<Offset>,
    highest: Option<Offset>,
    /// The largest timestamp of each producer.
    pub producers: SortedMap<i64, i64>,
    /// The least of these that a producer has had.
    pub oldest_ms: Option<i64>,
    /// The first offset of each producer's open transaction.
    open: SortedMap<i64, Offset>,
    /// In the order of their markers.
    ended: Vec<Ended>,
    /// Below this offset a replica has been compacted.
    pub cleaned: Option<Offset>,
}

impl BatchBounds {
    pub fn written(&mut self, epoch: LeaderEpoch, base: Offset, header: &BatchHeader) {
        // A broker takes another time for a batch without one.
        let own_ms = if header.max_timestamp.0 < 0 { i64::MAX } else { header.max_timestamp.0 };
        let rounded_ms = own_ms.saturating_add(ROUNDING_MS - own_ms % ROUNDING_MS);
        let before_ms = self.steps.last().map_or(i64::MIN, |step| step.newest_ms);
        let overwrites = self.last_base.replace(base).is_some_and(|last| base <= last);
        if overwrites || rounded_ms > before_ms {
            self.steps.truncate(self.steps.partition_point(|step| step.base < base));
            let reached_in = (before_ms < rounded_ms && rounded_ms < i64::MAX).then_some(epoch);
            self.steps.push(Step { base, newest_ms: rounded_ms.max(before_ms), reached_in });
        }

        // Where two leaders have written, a replica may lack the marker of either.
        let is_alone = self.highest < Some(base);
        self.highest = self.highest.max(Some(base.plus(header.last_offset_delta.into())));
        while let Some(lost) = self.ended.pop_if(|ended| ended.marker >= base) {
            self.begin(lost.producer, lost.first);
        }
        if !header.has_producer() {
            return;
        }
        let producer = header.producer_id;
        let newest_ms = self.producers.entry(producer).or_insert(own_ms);
        *newest_ms = own_ms.max(*newest_ms);
        self.oldest_ms = Some(own_ms.min(self.oldest_ms.unwrap_or(i64::MAX)));
        if !header.is_control() && header.is_transactional() {
            self.begin(producer, base);
        } else if header.is_control()
            && is_alone
            && let Some(first) = self.open.remove(&producer)
        {
            self.ended.push(Ended { producer, first, marker: base });
        }
    }

    fn begin(&mut self, producer: i64, at: Offset) {
        let first = self.open.entry(producer).or_insert(at);
        *first = at.min(*first);
    }

    /// The step of the last batch below an offset.
    pub fn step_below(&self, end: Offset) -> Option<Step> {
        self.steps[..self.steps.partition_point(|step| step.base < end)].last().copied()
    }

    /// No batch below the offset has a larger timestamp.
    pub fn newest_below(&self, end: Offset) -> i64 {
        self.step_below(end).map_or(i64::MAX, |step| step.newest_ms)
    }

    /// The producers that may have no marker below an offset, each with the first offset of that transaction.
    pub fn undecided_below(&self, end: Offset) -> SortedMap<i64, Offset> {
        let mut undecided = self.open.clone();
        for ended in self.ended.iter().rev().take_while(|ended| ended.marker >= end) {
            let first = undecided.entry(ended.producer).or_insert(ended.first);
            *first = ended.first.min(*first);
        }
        undecided
    }
}
