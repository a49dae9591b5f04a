//! The acknowledgements that a share consumer has collected for one partition.

use collections::StableSort;
use protocol::Offset;

/// The type of an acknowledgement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acknowledge {
    /// The offset has no record for the application. The consumer sends this type automatically.
    Gap = 0,
    /// The record was processed.
    Accept = 1,
    /// The record should be delivered again.
    Release = 2,
    /// The record cannot be processed, and must not be delivered again.
    Reject = 3,
    /// The record is still being processed, and its lock should be extended (KIP-1222).
    Renew = 4,
}

/// Consecutive offsets, with one type for all or one for each.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Batch {
    pub first: i64,
    pub last: i64,
    pub types: Vec<i8>,
}

/// Acknowledgements in the order in which they were made. The last one for an offset wins.
#[derive(Default, Debug)]
pub(super) struct Acknowledgements(Vec<(Offset, Acknowledge)>);

impl Acknowledgements {
    pub fn add(&mut self, offset: Offset, kind: Acknowledge) {
        self.0.push((offset, kind));
    }

    pub fn append(&mut self, mut later: Self) {
        self.0.append(&mut later.0);
    }

    pub fn has_renewals(&self) -> bool {
        self.0.iter().any(|(_, kind)| *kind == Acknowledge::Renew)
    }

    /// How many records are accepted, released or rejected.
    pub fn records(&self) -> usize {
        self.0.iter().filter(|(_, kind)| !matches!(kind, Acknowledge::Gap | Acknowledge::Renew)).count()
    }

    /// Groups the acknowledgements into batches of consecutive offsets, in ascending order.
    pub fn batches(&mut self) -> Vec<Batch> {
        // Reverse first, so that deduplication keeps the last acknowledgement of each offset.
        self.0.reverse();
        self.0.stable_sort_by_key(|(offset, _)| *offset);
        self.0.dedup_by_key(|(offset, _)| *offset);

        let mut batches = Vec::new();
        for run in self.0.chunk_by(|(one, _), (next, _)| one.plus(1) == *next) {
            let (Offset(first), of_first) = run[0];
            let named = if run.iter().all(|(_, kind)| *kind == of_first) { &run[..1] } else { run };
            let types = named.iter().map(|(_, kind)| *kind as i8).collect();
            batches.push(Batch { first, last: first + run.len() as i64 - 1, types });
        }
        batches
    }
}

#[cfg(test)]
mod tests {
    use super::Acknowledge::{Accept, Gap, Release, Renew};
    use super::*;

    #[test]
    fn batches_are_sorted_and_keep_the_last_acknowledgement_of_each_offset() {
        let mut all = Acknowledgements::default();
        for (offset, kind) in [(7, Renew), (8, Accept), (3, Gap), (2, Release), (7, Accept)] {
            all.add(Offset(offset), kind);
        }
        let expected = [Batch { first: 2, last: 3, types: vec![2, 0] }, Batch { first: 7, last: 8, types: vec![1] }];
        assert_eq!(all.batches(), expected);
        assert_eq!((all.records(), all.has_renewals()), (3, false));
    }
}
