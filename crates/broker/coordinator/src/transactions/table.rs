//! The replicated state: the transaction of each transactional id, as the records of the partition say it.
//!
//! [`Table::replay`] is the only way in which it changes, so it is at every offset the fold of the log, also of a
//! compacted one.

use collections::{SortedSet, StableSort};
use protocol::{Offset, Str};
use timeline::TimelineMap;

use super::record::{Change, Transaction};

/// See the module's documentation.
#[derive(Clone, Debug, Default)]
pub struct Table(TimelineMap<Str, Entry>);

#[derive(Clone, Debug)]
struct Entry {
    /// The offset of the record.
    at: Offset,
    transaction: Transaction,
}

/// What a request may know of a transactional id.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Found<'a> {
    Unknown,
    /// Its next state is written and not committed yet, or its markers are under way.
    Changing,
    /// All of it is committed, and nothing is under way.
    Settled(&'a Transaction),
}

impl Table {
    /// Applies the record at the offset `at`.
    pub fn replay(&mut self, at: Offset, (id, transaction): Change) {
        match transaction {
            Some(transaction) => self.0.insert(at, id, Entry { at, transaction }),
            None => self.0.remove(at, id),
        }
    }

    pub fn find(&self, id: &str) -> Found<'_> {
        match self.0.get(id) {
            Some(entry) if self.is_settled(entry) => Found::Settled(&entry.transaction),
            None if self.0.get_committed(id).is_none() => Found::Unknown,
            _ => Found::Changing,
        }
    }

    /// The newest state, committed or not.
    pub fn newest(&self, id: &str) -> Option<&Transaction> {
        self.0.get(id).map(|entry| &entry.transaction)
    }

    pub fn committed(&self, id: &str) -> Option<&Transaction> {
        self.0.get_committed(id).map(|entry| &entry.transaction)
    }

    /// All transactional ids as of what is committed, in their order.
    pub(crate) fn all_committed(&self) -> impl Iterator<Item = (&Str, &Transaction)> {
        self.0.iter_committed().map(|(id, entry)| (id, &entry.transaction))
    }

    /// The ids of which nothing is under way, in their order.
    pub fn settled(&self) -> impl Iterator<Item = (&Str, &Transaction)> {
        self.0.iter().filter(|(_, entry)| self.is_settled(entry)).map(|(id, entry)| (id, &entry.transaction))
    }

    fn is_settled(&self, entry: &Entry) -> bool {
        entry.at <= self.0.committed() && !entry.transaction.phase.is_prepared()
    }

    /// The newest record of each id, in the order of the log.
    pub fn records(&self) -> Vec<(Offset, Str)> {
        let mut records: Vec<_> = self.0.iter().map(|(id, entry)| (entry.at, id.clone())).collect();
        records.stable_sort();
        records
    }

    /// Makes everything up to the record at `offset` final.
    pub fn commit(&mut self, offset: Offset) {
        self.0.commit(offset);
    }

    /// Forgets the records behind the one at `to`.
    pub fn revert(&mut self, to: Offset) {
        self.0.revert(to);
    }

    /// The number of transactional ids.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn check_invariants(&self) {
        self.0.check_invariants();
        let mut producers = SortedSet::new();
        for (id, entry) in self.0.iter() {
            let transaction = &entry.transaction;
            assert!(producers.insert(transaction.producer_id), "{id} has the producer of another id: {transaction:?}");
            assert!(transaction.producer_epoch >= 0, "{id} has no epoch");
            let is_open = !transaction.phase.is_idle();
            assert!(is_open || transaction.partitions.is_empty(), "{id} has partitions without a transaction");
        }
    }
}
