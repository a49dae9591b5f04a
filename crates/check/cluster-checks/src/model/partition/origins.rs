//! The leader epoch and the producer of every committed offset, including offsets that were compacted or deleted.

use std::ops::Range;

use protocol::{LeaderEpoch, Offset};

use crate::model::replica::stored::HeldBatch;

/// The start of a run of consecutive batches with the same leader epoch and producer.
#[derive(Debug)]
struct BatchRun {
    base: Offset,
    epoch: LeaderEpoch,
    producer: Option<i64>,
}

#[derive(Default, Debug)]
pub struct Origins {
    /// The offsets at which the epoch or the producer changes, in order.
    runs: Vec<BatchRun>,
    /// The offset ranges of the known batches, in order. In the gaps, the committing leader was not seen to append.
    covered: Vec<Range<Offset>>,
}

impl Origins {
    /// Adds the next committed batch.
    pub(super) fn add(&mut self, base: Offset, batch: HeldBatch) {
        if self.runs.last().is_none_or(|last| last.epoch != batch.epoch || last.producer != batch.producer) {
            self.runs.push(BatchRun { base, epoch: batch.epoch, producer: batch.producer });
        }
        match self.covered.last_mut() {
            Some(last) if last.end >= base => last.end = batch.last.plus(1),
            _ => self.covered.push(base..batch.last.plus(1)),
        }
    }

    /// Forgets the offsets from this one on.
    pub(super) fn truncate(&mut self, from: Offset) {
        self.runs.truncate(self.runs.partition_point(|it| it.base < from));
        self.covered.retain(|it| it.start < from);
        if let Some(last) = self.covered.last_mut() {
            last.end = last.end.min(from);
        }
    }

    /// Whether a known batch contains this offset. For any other offset, the getters below answer for the batch before
    /// it.
    pub(crate) fn has_batch_at(&self, offset: Offset) -> bool {
        let next = self.covered.partition_point(|it| it.end <= offset);
        self.covered.get(next).is_some_and(|it| it.contains(&offset))
    }

    fn run_at(&self, offset: Offset) -> Option<&BatchRun> {
        self.runs[..self.runs.partition_point(|it| it.base <= offset)].last()
    }

    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        Some(self.run_at(offset)?.epoch)
    }

    pub(crate) fn producer_at(&self, offset: Offset) -> Option<i64> {
        self.run_at(offset)?.producer
    }
}
