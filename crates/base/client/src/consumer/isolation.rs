//! Which records a consumer with `read_committed` skips (KIP-98). The leader sends the records of aborted transactions
//! too, with a list of these transactions.

use collections::{SortedSet, StableSort};
use protocol::batch::{Batch, ControlRecord, ControlType};
use protocol::messages::fetch_response::AbortedTransaction;

/// Tracks the aborted transactions while the batches of one partition's response are read in order.
#[derive(Debug, Default)]
pub(super) struct AbortedTransactions {
    /// The producer id and first offset of each aborted transaction that is not reached yet, in descending offset
    /// order.
    upcoming: Vec<(i64, i64)>,
    /// The producers whose aborted transaction has started and whose abort marker has not been read yet.
    open_producers: SortedSet<i64>,
}

impl AbortedTransactions {
    pub(super) fn new(listed: &[AbortedTransaction]) -> Self {
        let mut upcoming: Vec<_> = listed.iter().map(|aborted| (aborted.producer_id, aborted.first_offset)).collect();
        upcoming.stable_sort_by_key(|(_, first)| std::cmp::Reverse(*first));
        Self { upcoming, open_producers: SortedSet::new() }
    }

    /// Advances to the next batch, and returns whether its records belong to an aborted transaction.
    pub(super) fn is_aborted(&mut self, batch: &Batch) -> bool {
        let last = batch.header.last_offset().0;
        let id = batch.header.producer_id;
        while let Some((producer, _)) = self.upcoming.pop_if(|(_, first)| *first <= last) {
            self.open_producers.insert(producer);
        }

        if batch.header.is_control() {
            if !self.open_producers.is_empty() && is_abort_marker(batch) {
                self.open_producers.remove(&id);
            }
            return false;
        }
        batch.header.is_transactional() && self.open_producers.contains(&id)
    }
}

fn is_abort_marker(batch: &Batch) -> bool {
    let record = batch.records().ok().and_then(|mut records| records.next()?.ok());
    record.and_then(|record| ControlRecord::kind_of(&record)) == Some(ControlType::Abort)
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, Codec};
    use protocol::messages::EndTxnMarker;
    use protocol::{LeaderEpoch, Offset, Timestamp};

    use super::*;

    fn data(base: i64, producer: i64) -> Batch {
        let mut builder = BatchBuilder::new(Codec::None).at(Offset(base), LeaderEpoch(0)).transactional();
        builder = builder.producer(producer, 0, 0);
        builder.append(Timestamp(0), None, Some(vec![1].into()), &[]);
        builder.build().expect("a small batch")
    }

    fn marker(base: i64, producer: i64, aborts: bool) -> Batch {
        let body = EndTxnMarker::default();
        let record = if aborts { ControlRecord::Abort(body) } else { ControlRecord::Commit(body) };
        record.marker_batch(producer, 0, Timestamp(0)).expect("a small batch").assign(Offset(base), LeaderEpoch(0))
    }

    #[test]
    fn records_of_aborted_transactions_are_skipped() {
        let listed = |producer_id, first_offset| AbortedTransaction { producer_id, first_offset, ..Default::default() };
        let mut aborted = AbortedTransactions::new(&[listed(5, 7), listed(6, 1), listed(5, 0)]);
        let log = [
            (data(0, 5), true),
            (data(1, 6), true),
            (data(2, 7), false),
            (marker(3, 7, false), false),
            (marker(4, 5, true), false),
            (data(5, 5), false),
            (marker(6, 5, false), false),
            (data(7, 5), true),
            (data(8, 6), true),
            (marker(9, 6, true), false),
            (data(10, 6), false),
        ];
        for (batch, expected) in log {
            assert_eq!(aborted.is_aborted(&batch), expected, "at {}", batch.header.base_offset);
        }
    }
}
