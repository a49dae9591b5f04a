//! The leader epoch and the producer of every committed offset, also of those that are compacted or deleted.

use std::ops::Range;

use protocol::{LeaderEpoch, Offset};

use crate::model::replica::stored::HeldBatch;

/// Where consecutive batches of one epoch and one producer begin.
#[derive(Debug)]
struct Stretch {
    base: Offset,
    epoch: LeaderEpoch,
    producer: Option<i64>,
}

#[derive(Default, Debug)]
pub struct Origins {
    /// The offsets at which the epoch or the producer changes, in order.
    stretches: Vec<Stretch>,
    /// The offsets of the batches, in order. Between them is what the committing leader was not seen to append.
    covered: Vec<Range<Offset>>,
}

impl Origins {
    /// Takes the next committed batch.
    pub(super) fn add(&mut self, base: Offset, batch: HeldBatch) {
        if self.stretches.last().is_none_or(|last| last.epoch != batch.epoch || last.producer != batch.producer) {
            self.stretches.push(Stretch { base, epoch: batch.epoch, producer: batch.producer });
        }
        match self.covered.last_mut() {
            Some(last) if last.end >= base => last.end = batch.last.plus(1),
            _ => self.covered.push(base..batch.last.plus(1)),
        }
    }

    /// Forgets the offsets from this one on.
    pub(super) fn cut(&mut self, from: Offset) {
        self.stretches.truncate(self.stretches.partition_point(|it| it.base < from));
        self.covered.retain(|it| it.start < from);
        if let Some(last) = self.covered.last_mut() {
            last.end = last.end.min(from);
        }
    }

    /// Without a batch, an offset has the epoch and the producer of the batch before it.
    pub fn has_batch_at(&self, offset: Offset) -> bool {
        let next = self.covered.partition_point(|it| it.end <= offset);
        self.covered.get(next).is_some_and(|it| it.contains(&offset))
    }

    fn at(&self, offset: Offset) -> Option<&Stretch> {
        self.stretches[..self.stretches.partition_point(|it| it.base <= offset)].last()
    }

    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        Some(self.at(offset)?.epoch)
    }

    pub fn producer_at(&self, offset: Offset) -> Option<i64> {
        self.at(offset)?.producer
    }
}
