//! The leader epoch and the producer of every committed offset, also of those that are compacted or deleted.

use protocol::{LeaderEpoch, Offset};

use crate::shadow::HeldBatch;

/// Where consecutive batches of one epoch and one producer begin.
#[derive(Debug)]
struct Stretch {
    base: Offset,
    epoch: LeaderEpoch,
    producer: Option<i64>,
}

/// The offsets at which the epoch or the producer changes, in order.
#[derive(Default, Debug)]
pub struct Origins(Vec<Stretch>);

impl Origins {
    /// Takes the next committed batch.
    pub(super) fn add(&mut self, base: Offset, batch: HeldBatch) {
        if self.0.last().is_none_or(|last| last.epoch != batch.epoch || last.producer != batch.producer) {
            self.0.push(Stretch { base, epoch: batch.epoch, producer: batch.producer });
        }
    }

    /// Forgets the offsets from this one on.
    pub(super) fn cut(&mut self, from: Offset) {
        self.0.truncate(self.0.partition_point(|it| it.base < from));
    }

    fn at(&self, offset: Offset) -> Option<&Stretch> {
        self.0[..self.0.partition_point(|it| it.base <= offset)].last()
    }

    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        Some(self.at(offset)?.epoch)
    }

    pub fn producer_at(&self, offset: Offset) -> Option<i64> {
        self.at(offset)?.producer
    }
}
