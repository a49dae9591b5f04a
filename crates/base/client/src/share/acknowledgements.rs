//! What a member has to tell a leader about the records of one partition.

use collections::StableSort;
use protocol::Offset;

/// What is to become of a record that a member holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acknowledge {
    /// The log has no record for the user at this offset. The consumer reports that by itself.
    Gap = 0,
    /// It is done.
    Accept = 1,
    /// It is to be delivered again.
    Release = 2,
    /// It cannot be done, and is not to be delivered again.
    Reject = 3,
    /// The member still works on it, and needs a new lock (KIP-1222).
    Renew = 4,
}

/// Consecutive offsets, with one type for all or one for each.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Batch {
    pub first: i64,
    pub last: i64,
    pub types: Vec<i8>,
}

/// Of two for one offset the later one counts.
#[derive(Default, Debug)]
pub(super) struct Acknowledgements(Vec<(Offset, Acknowledge)>);

impl Acknowledgements {
    pub fn add(&mut self, offset: Offset, how: Acknowledge) {
        self.0.push((offset, how));
    }

    pub fn append(&mut self, mut later: Self) {
        self.0.append(&mut later.0);
    }

    pub fn renews(&self) -> bool {
        self.0.iter().any(|(_, how)| *how == Acknowledge::Renew)
    }

    /// How many records are accepted, released or rejected.
    pub fn records(&self) -> usize {
        self.0.iter().filter(|(_, how)| !matches!(how, Acknowledge::Gap | Acknowledge::Renew)).count()
    }

    /// In the order of their offsets.
    pub fn batches(&mut self) -> Vec<Batch> {
        self.0.reverse();
        self.0.stable_sort_by_key(|(offset, _)| *offset);
        self.0.dedup_by_key(|(offset, _)| *offset);
        let mut batches = Vec::new();
        for run in self.0.chunk_by(|(one, _), (next, _)| one.plus(1) == *next) {
            let (Offset(first), of_first) = run[0];
            let named = if run.iter().all(|(_, how)| *how == of_first) { &run[..1] } else { run };
            let types = named.iter().map(|(_, how)| *how as i8).collect();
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
    fn batches_ascend_and_have_the_last_word_for_each_offset() {
        let mut all = Acknowledgements::default();
        for (offset, how) in [(7, Renew), (8, Accept), (3, Gap), (2, Release), (7, Accept)] {
            all.add(Offset(offset), how);
        }
        let expected = [Batch { first: 2, last: 3, types: vec![2, 0] }, Batch { first: 7, last: 8, types: vec![1] }];
        assert_eq!(all.batches(), expected);
        assert_eq!((all.records(), all.renews()), (3, false));
    }
}
