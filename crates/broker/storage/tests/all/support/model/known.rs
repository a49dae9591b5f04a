//! What the log must know of its producers and their transactions.

use super::*;

impl Model {
    /// After a restart, the batches that were removed at the start are known only from a snapshot, which has the last
    /// one of each producer.
    pub(super) fn producers_are_known(&self) {
        let reported = producers::reported_by(&self.driver.log);
        if self.forgotten.is_empty() {
            return assert_eq!(reported, producers::fold(&self.batches), "{:?}", self.driver.recovery);
        }
        let all: Vec<_> = self.forgotten.iter().chain(&self.batches).cloned().collect();
        let expected = producers::fold(&all);
        let owed = if self.blurred { producers::fold(&self.batches) } else { expected.clone() };
        assert!(owed.keys().all(|id| reported.contains_key(id)), "{reported:?} instead of {expected:?}");
        assert!(reported.keys().all(|id| expected.contains_key(id)), "{reported:?} instead of {expected:?}");
        for (id, (epoch, window)) in &reported {
            assert_eq!(*epoch, expected[id].0, "{id}");
            let all = &expected[id].1;
            // Less is known of a producer that has written only a marker since.
            let some = !window.is_empty() || all.is_empty() || (self.transactional && self.blurred);
            assert!(some && all.ends_with(window), "{id}: {window:?} of {all:?}");
        }
    }

    /// The batches tell which transactions are open and which were aborted. Transactions whose markers were removed at
    /// the start need not be known.
    pub(super) fn transactions_are_known(&self) {
        let reported = transactions::reported_by(&self.driver.log);
        let all: Vec<_> = self.forgotten.iter().chain(&self.batches).cloned().collect();
        let first = self.driver.log.first_segment().0;
        let expected = |batches: &[ParsedBatch]| {
            let mut found = transactions::fold(batches);
            found.aborted.retain(|(_, _, marker)| *marker >= first);
            found
        };
        let known = expected(&all);
        let least = expected(&self.batches);
        if !self.blurred {
            assert_eq!(reported, known, "{:?}", self.driver.recovery);
            return;
        }
        // The start of a transaction that began below is then unknown, and so is whether there was one.
        let markers = |list: &[transactions::Aborted]| -> BTreeSet<(i64, i64)> {
            list.iter().map(|(id, _, marker)| (*id, *marker)).collect()
        };
        let told_ = markers(&reported.aborted);
        let known_ = markers(&known.aborted);
        let least_ = markers(&least.aborted);
        assert!(least_.is_subset(&told_) && told_.is_subset(&known_), "{reported:?}, not {known:?} or {least:?}");
        for (id, at) in &least.open {
            assert!(
                reported.open.get(id).is_some_and(|reported| reported <= at),
                "{reported:?}, not {known:?} or {least:?}"
            );
        }
        assert!(reported.open.keys().all(|id| known.open.contains_key(id)), "{reported:?}, not {known:?} or {least:?}");
    }
}
