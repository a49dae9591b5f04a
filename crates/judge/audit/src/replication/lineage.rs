//! The leader epoch and the producer of every committed offset, also of those that are compacted or deleted.

use protocol::{LeaderEpoch, Offset};

use crate::shadow::HeldBatch;

/// The offsets at which the epoch or the producer changes, in order.
#[derive(Default, Debug)]
pub(super) struct Lineage(Vec<(Offset, LeaderEpoch, Option<i64>)>);

impl Lineage {
    /// Takes the next committed batch.
    pub(super) fn add(&mut self, base: Offset, batch: HeldBatch) {
        if self.0.last().is_none_or(|(_, epoch, producer)| (*epoch, *producer) != (batch.epoch, batch.producer)) {
            self.0.push((base, batch.epoch, batch.producer));
        }
    }

    /// Forgets the offsets from this one on.
    pub(super) fn cut(&mut self, from: Offset) {
        self.0.truncate(self.0.partition_point(|(base, ..)| *base < from));
    }

    fn at(&self, offset: Offset) -> Option<&(Offset, LeaderEpoch, Option<i64>)> {
        self.0[..self.0.partition_point(|(base, ..)| *base <= offset)].last()
    }

    pub(super) fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        Some(self.at(offset)?.1)
    }

    pub(super) fn producer_at(&self, offset: Offset) -> Option<i64> {
        self.at(offset)?.2
    }
}
