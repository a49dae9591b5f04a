//! [`ProducerStates`]: the producers of one log, and the check of the batches that clients send.

use std::collections::btree_map::{BTreeMap, Entry};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use instrument::inject;
use protocol::{ErrorCode, Offset, Timestamp};

use super::producer::{ProducerState, SequenceSpan, sequence_after};
use crate::marker::Outcome;
use crate::transactions::{AbortedTransaction, OpenTransactions};
use crate::walk::{BatchProducer, BatchSpan};

/// How a leader must treat a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// The batch follows the last one: append it.
    Follows,
    /// The batch is in the log already, or is being written: respond with its offset.
    Repeats(SequenceSpan),
    /// The batch must not be appended.
    Refused(ErrorCode),
}

/// How to undo an append.
#[derive(Clone, Debug)]
struct Undo {
    base: Offset,
    id: i64,
    before: Option<ProducerState>,
}

/// All producers of one log. See the module's documentation.
#[derive(Clone, Debug)]
pub struct ProducerStates {
    pub(super) producers: BTreeMap<i64, ProducerState>,
    /// Invariant: the first offsets of the open transactions in `producers`.
    pub(super) open: BTreeSet<Offset>,
    /// The appends that have not completed. Invariant: their offsets rise.
    undo: VecDeque<Undo>,
    /// The offset after the last batch of any producer, whether or not the producer is still remembered.
    pub(super) end: Offset,
}

impl ProducerStates {
    /// The state of an empty log.
    pub const fn new() -> Self {
        Self { producers: BTreeMap::new(), open: BTreeSet::new(), undo: VecDeque::new(), end: Offset::ZERO }
    }

    /// The state of one producer.
    pub fn get(&self, id: i64) -> Option<&ProducerState> {
        self.producers.get(&id)
    }

    /// All producers, by id.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (i64, &ProducerState)> {
        self.producers.iter().map(|(id, state)| (*id, state))
    }

    /// The number of known producers.
    pub fn len(&self) -> usize {
        self.producers.len()
    }

    pub fn is_empty(&self) -> bool {
        self.producers.is_empty()
    }

    pub fn open_transactions(&self) -> OpenTransactions {
        if self.open.is_empty() { OpenTransactions::new() } else { open_of(&self.producers) }
    }

    /// The offset after the last batch that a producer wrote. A cut at this offset or above changes nothing here.
    pub const fn end(&self) -> Offset {
        self.end
    }

    /// Checks a client's batch of `records` offsets before its append, by the rules of Kafka 4.3.1
    /// (`ProducerAppendInfo`). The result is never DUPLICATE_SEQUENCE_NUMBER or UNKNOWN_PRODUCER_ID: an unknown
    /// producer may begin with any number.
    pub fn check(&self, producer: BatchProducer, records: u32) -> Verdict {
        let Some(known) = self.producers.get(&producer.id) else { return Verdict::Follows };
        let first = producer.base_sequence;
        let last = sequence_after(first, i64::from(records) - 1);
        if producer.epoch == known.epoch {
            // Redpanda #3039: if only one batch were remembered, the repeated batches of a pipeline would be out of
            // order, and clients would write them again.
            let mut remembered = known.window();
            inject!(no_dedup_window, remembered = &remembered[remembered.len().saturating_sub(1)..]);
            if let Some(span) = remembered.iter().find(|span| (span.first, span.last) == (first, last)) {
                return Verdict::Repeats(*span);
            }
        }
        if producer.epoch < known.epoch {
            return Verdict::Refused(ErrorCode::InvalidProducerEpoch);
        }
        let due = if producer.epoch > known.epoch { 0 } else { sequence_after(known.last_sequence(), 1) };
        if first != due {
            return Verdict::Refused(ErrorCode::OutOfOrderSequenceNumber);
        }
        if !known.transaction_start.is_none() && !producer.is_transactional {
            return Verdict::Refused(ErrorCode::InvalidTxnState);
        }
        Verdict::Follows
    }

    /// Checks the marker at the end of a producer's transaction before its append. `epoch_each`: the producer gets an
    /// epoch for each transaction, and the marker has the next one (KIP-890).
    ///
    /// A marker is accepted again, because its coordinator may not have heard the first response. If the next
    /// transaction has begun meanwhile, the epochs tell the two apart; without `epoch_each` they cannot.
    pub fn check_marker(&self, id: i64, epoch: i16, coordinator_epoch: i32, epoch_each: bool) -> Result<(), ErrorCode> {
        let Some(known) = self.producers.get(&id) else { return Ok(()) };
        let mut is_open = !known.transaction_start.is_none();
        inject!(tv2_strict_marker_epoch, is_open = true);
        let mut has_next_begun = epoch_each && epoch == known.epoch && epoch != i16::MAX && is_open;
        inject!(late_marker_ends_next, has_next_begun = false);
        if epoch < known.epoch || has_next_begun {
            return Err(ErrorCode::InvalidProducerEpoch);
        }
        if coordinator_epoch < known.coordinator_epoch {
            return Err(ErrorCode::TransactionCoordinatorFenced);
        }
        Ok(())
    }

    /// Records a batch that got its offsets. The append can be undone until it has
    /// [completed](ProducerStates::completed). Returns the aborted transaction if the batch is the abort marker of a
    /// transaction with records.
    pub fn take(&mut self, span: &BatchSpan) -> Option<AbortedTransaction> {
        let producer = span.producer?;
        let (state, before) = match self.producers.entry(producer.id) {
            Entry::Occupied(known) => {
                let before = *known.get();
                (known.into_mut(), Some(before))
            }
            Entry::Vacant(unknown) => (unknown.insert(ProducerState::new(producer.epoch)), None),
        };
        state.take(span, producer);
        let old_start = start(before.as_ref());
        let new_start = state.transaction_start;
        self.undo.push_back(Undo { base: span.base, id: producer.id, before });
        self.end = span.end();
        self.moved(old_start, new_start);
        let aborts = producer.marker.is_some_and(|marker| marker.outcome == Outcome::Abort);
        if !aborts || old_start.is_none() {
            return None;
        }
        let mut last_stable = self.open.first().copied().unwrap_or(span.end());
        inject!(aborted_list_ends_early, last_stable = span.end());
        Some(AbortedTransaction { producer: producer.id, first: old_start, last: span.last, last_stable })
    }

    /// Notes that the open transaction of a producer began at `was` and now begins at `is`.
    fn moved(&mut self, was: Offset, is: Offset) {
        if was == is {
            return;
        }
        self.open.remove(&was);
        if !is.is_none() {
            self.open.insert(is);
        }
    }

    /// Notes that everything below `end` is written.
    pub fn completed(&mut self, end: Offset) {
        while self.undo.front().is_some_and(|first| first.base < end) {
            self.undo.pop_front();
        }
    }

    /// Undoes the appends from `from` on, which have failed. None of them has completed.
    pub fn undo_from(&mut self, from: Offset) {
        while let Some(Undo { id, before, .. }) = self.undo.pop_back_if(|last| last.base >= from) {
            let to = start(before.as_ref());
            let undone = match before {
                Some(before) => self.producers.insert(id, before),
                None => self.producers.remove(&id),
            };
            self.moved(start(undone.as_ref()), to);
        }
        self.end = self.end.min(from);
    }

    /// Forgets producers whose last batch is older than `age` (`producer.id.expiration.ms`) at `now` by its own
    /// timestamp, except those with an open transaction. Returns how many were forgotten.
    pub fn expire(&mut self, now: Timestamp, age: Duration) -> usize {
        let before = self.producers.len();
        let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
        self.producers.retain(|_, state| {
            !state.transaction_start.is_none() || now.0.saturating_sub(state.last_timestamp.0) < age
        });
        before - self.producers.len()
    }

    /// Checks all invariants.
    ///
    /// # Panics
    /// If an invariant does not hold.
    pub fn check_invariants(&self) {
        let mut before = Offset::NONE;
        for undo in &self.undo {
            assert!(undo.base > before, "appends to take back out of order: {:?}", self.undo);
            before = undo.base;
        }
        let open: BTreeSet<_> = open_of(&self.producers).into_values().collect();
        assert_eq!(open, self.open, "transactions are open elsewhere");
        for (id, state) in &self.producers {
            for pair in state.window().windows(2) {
                assert!(pair[0].end < pair[1].base, "batches of producer {id} out of order: {state:?}");
            }
            assert!(
                state.window().last().is_none_or(|last| last.end < self.end),
                "producer {id} is ahead of the log's {}: {state:?}",
                self.end
            );
        }
    }
}

impl Default for ProducerStates {
    fn default() -> Self {
        Self::new()
    }
}

/// Two logs have equal producers if the states are equal. Appends that can be undone do not count.
impl PartialEq for ProducerStates {
    fn eq(&self, other: &Self) -> bool {
        self.producers == other.producers
    }
}

pub(super) fn open_of(producers: &BTreeMap<i64, ProducerState>) -> OpenTransactions {
    let open = producers.iter().filter(|(_, state)| !state.transaction_start.is_none());
    open.map(|(id, state)| (*id, state.transaction_start)).collect()
}

/// Where the open transaction of a producer begins.
fn start(state: Option<&ProducerState>) -> Offset {
    state.map_or(Offset::NONE, |state| state.transaction_start)
}
