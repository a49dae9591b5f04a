//! [`DelayedFetchState`] delays a Fetch request until its partitions have `min_bytes` to read or its maximum wait time
//! has passed, like Kafka's `DelayedFetch`.
//!
//! 1. Every partition is read once. The response is sent immediately if there are enough bytes, an error or a diverging
//!    epoch, or if the request does not wait.
//! 2. Otherwise the request waits until a partition reports enough bytes or a change, or until the deadline.
//! 3. Every partition is read again, and the response is sent.
//!
//! A partition starts watching its offset in the same step as its first read, so that no change is missed.

use protocol::{Monotonic, Now};
use smallvec::SmallVec;

/// Whether the result of reading a partition allows the request to be delayed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FetchEnd {
    /// The request may wait for more data.
    Waits,
    /// The response must be sent immediately: the read failed, the logs diverge, or the readable records continue in a
    /// later segment.
    AtOnce,
}

/// A summary of the read of one partition. The driver keeps the records themselves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartRead {
    /// Whether the request may wait.
    pub end: FetchEnd,
    /// The number of bytes that the reader may read, capped at the partition's `max_bytes`.
    pub readable: usize,
}

/// An input to a [`DelayedFetchState`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DelayedFetchEvent {
    /// A partition was read.
    Read {
        /// The index of the partition in the request.
        part: usize,
        read: PartRead,
    },
    /// The offset up to which the reader may read has advanced. The partition keeps watching it.
    Moved {
        /// The index of the partition in the request.
        part: usize,
        /// The number of bytes that are readable now, capped at the partition's `max_bytes`.
        readable: usize,
    },
    /// The role, the epoch or the log of a partition has changed, or the partition was deleted.
    Changed,
    /// The deadline has come.
    Tick,
}

/// The action that the driver must take for a Fetch request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DelayedFetchEffect {
    /// Read all partitions again, this time without watching them.
    ReadAnew,
    /// Respond with the results of the last reads.
    Answer,
}

/// Waits for the partitions of one fetch request.
#[derive(Clone, Debug)]
pub struct DelayedFetchState {
    min_bytes: usize,
    deadline: Monotonic,
    phase: Phase,
    parts: SmallVec<ReadState, 2>,
    /// Invariant: the number of `parts` that have not been read in this phase.
    unread_count: usize,
    /// Invariant: the sum of the readable bytes of `parts`.
    readable: usize,
    /// Whether the request must complete without waiting for `min_bytes`.
    must_complete: bool,
    /// Whether a partition has changed since its first read, so that the records read then are out of date.
    has_changed: bool,
}

#[derive(Clone, Copy, Default, Debug)]
struct ReadState {
    /// The last known number of readable bytes.
    readable: usize,
    /// Whether the partition has been read in the current phase.
    read: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    FirstReads,
    Delayed,
    LastReads,
    Answered,
}

impl DelayedFetchState {
    /// Creates the state for a request that waits until its `parts` partitions have `min_bytes`, or until `deadline`.
    /// For a request that must not wait, pass a deadline that has passed. A request without partitions to read waits
    /// for [`DelayedFetchEvent::Changed`].
    pub fn new(parts: usize, min_bytes: usize, deadline: Monotonic) -> Self {
        Self {
            min_bytes,
            deadline,
            phase: if parts > 0 { Phase::FirstReads } else { Phase::Delayed },
            parts: std::iter::repeat_n(ReadState::default(), parts).collect(),
            unread_count: parts,
            readable: 0,
            must_complete: false,
            has_changed: false,
        }
    }

    pub fn step(&mut self, now: Now, event: DelayedFetchEvent) -> Option<DelayedFetchEffect> {
        match event {
            DelayedFetchEvent::Read { part, read } => {
                let part = &mut self.parts[part];
                if !std::mem::replace(&mut part.read, true) {
                    self.unread_count -= 1;
                }
                self.readable += read.readable.saturating_sub(part.readable);
                part.readable = part.readable.max(read.readable);
                self.must_complete |= read.end == FetchEnd::AtOnce;
            }
            DelayedFetchEvent::Moved { part, readable } => {
                let part = &mut self.parts[part];
                self.has_changed |= part.read && readable > part.readable;
                self.readable = self.readable - part.readable + readable;
                part.readable = readable;
            }
            DelayedFetchEvent::Changed => {
                self.must_complete = true;
                self.has_changed = true;
            }
            DelayedFetchEvent::Tick => {}
        }

        let can_complete = self.must_complete || self.has_min_bytes() || now.mono >= self.deadline;
        match self.phase {
            Phase::FirstReads if self.unread_count > 0 => None,
            Phase::FirstReads if !can_complete => {
                self.phase = Phase::Delayed;
                None
            }
            // Nothing has changed since the first reads, so their results can be sent without reading again.
            Phase::FirstReads if !self.has_changed => self.respond(),
            Phase::FirstReads | Phase::Delayed if can_complete => {
                if !self.must_complete && !self.has_min_bytes() {
                    instrument::sometimes!("fetch_timed_out");
                }

                self.phase = Phase::LastReads;
                for part in &mut self.parts {
                    part.read = false;
                }
                self.unread_count = self.parts.len();
                Some(DelayedFetchEffect::ReadAnew)
            }
            Phase::LastReads if self.unread_count == 0 => self.respond(),
            _ => None,
        }
    }

    /// Replaces the set of partitions after [`DelayedFetchEffect::ReadAnew`]. `parts` is the number of partitions that
    /// the driver reads this time, which must be at least one.
    pub fn read_others(&mut self, parts: usize) {
        assert_eq!(self.phase, Phase::LastReads, "other partitions before the last reads");
        self.parts.clear();
        self.parts.resize(parts, ReadState::default());
        self.unread_count = parts;
        self.readable = 0;
    }

    /// The time at which the driver must send [`DelayedFetchEvent::Tick`], or `None` if the request is not waiting.
    pub fn deadline(&self) -> Option<Monotonic> {
        (self.phase == Phase::Delayed).then_some(self.deadline)
    }

    const fn has_min_bytes(&self) -> bool {
        self.readable >= self.min_bytes
    }

    fn respond(&mut self) -> Option<DelayedFetchEffect> {
        self.phase = Phase::Answered;
        Some(DelayedFetchEffect::Answer)
    }
}

/// Divides a Fetch response's `max_bytes` among its partitions (KIP-74).
#[derive(Clone, Copy, Debug)]
pub struct ResponseBudget {
    remaining_bytes: usize,
    has_records: bool,
}

impl ResponseBudget {
    /// Starts a response that may contain `max_bytes` of records.
    pub const fn new(max_bytes: usize) -> Self {
        Self { remaining_bytes: max_bytes, has_records: false }
    }

    /// Returns how many of the `bytes` that were read from the next partition go into the response.
    ///
    /// A partition gets at most its own `limit` and the space that is left. To guarantee progress, the first partition
    /// with data gets its whole first batch even if that exceeds the limits. A later partition gets nothing if its
    /// first batch does not fit. After the first batch, the data may be cut off at any byte.
    pub fn allocate(&mut self, bytes: usize, first_batch: usize, limit: usize) -> usize {
        let fits = bytes.min(limit).min(self.remaining_bytes);
        let given = match (bytes, self.has_records) {
            (0, _) => 0,
            (_, false) => fits.max(first_batch.min(bytes)),
            (_, true) if fits >= first_batch => fits,
            (_, true) => 0,
        };

        self.has_records |= given > 0;
        self.remaining_bytes = self.remaining_bytes.saturating_sub(given);
        given
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use protocol::Timestamp;

    use super::*;

    /// [`ResponseBudget::allocate`] for all partitions, in the order of the request. `parts` are (bytes read, size of
    /// the first batch, the partition's limit).
    fn share_out(max_bytes: usize, parts: impl IntoIterator<Item = (usize, usize, usize)>) -> Vec<usize> {
        let mut budget = ResponseBudget::new(max_bytes);
        parts.into_iter().map(|(bytes, first_batch, limit)| budget.allocate(bytes, first_batch, limit)).collect()
    }

    fn at_ms(ms: u64) -> Now {
        Now { mono: Monotonic(ms * 1_000_000), wall: Timestamp(0) }
    }

    fn read(part: usize, readable: usize) -> DelayedFetchEvent {
        DelayedFetchEvent::Read { part, read: PartRead { end: FetchEnd::Waits, readable } }
    }

    fn delayed_fetch(parts: usize, min_bytes: usize) -> DelayedFetchState {
        let mut gather = DelayedFetchState::new(parts, min_bytes, at_ms(500).mono);
        for part in 0..parts {
            assert_eq!(gather.step(at_ms(0), read(part, 0)), None);
        }
        gather
    }

    #[test]
    fn fetch_is_answered_without_a_second_read_if_the_first_has_min_bytes() {
        let mut gather = DelayedFetchState::new(2, 10, at_ms(500).mono);
        assert_eq!(gather.step(at_ms(0), read(1, 6)), None);
        assert_eq!(gather.step(at_ms(0), read(0, 4)), Some(DelayedFetchEffect::Answer));
    }

    #[test]
    fn fetch_with_min_bytes_zero_is_answered_immediately() {
        let mut gather = DelayedFetchState::new(1, 0, at_ms(500).mono);
        assert_eq!(gather.step(at_ms(0), read(0, 0)), Some(DelayedFetchEffect::Answer));
    }

    #[test]
    fn delayed_fetch_completes_when_its_partitions_together_have_min_bytes() {
        let mut gather = delayed_fetch(2, 10);
        assert_eq!(gather.deadline(), Some(at_ms(500).mono));
        assert_eq!(gather.step(at_ms(1), DelayedFetchEvent::Moved { part: 0, readable: 4 }), None);
        assert_eq!(
            gather.step(at_ms(2), DelayedFetchEvent::Moved { part: 1, readable: 6 }),
            Some(DelayedFetchEffect::ReadAnew)
        );
        assert_eq!(gather.step(at_ms(3), read(0, 4)), None);
        assert_eq!(gather.step(at_ms(3), read(1, 6)), Some(DelayedFetchEffect::Answer));
    }

    #[test]
    fn data_that_arrives_during_the_first_reads_causes_a_second_read() {
        let mut gather = DelayedFetchState::new(2, 1, at_ms(500).mono);
        assert_eq!(gather.step(at_ms(0), read(0, 0)), None);
        assert_eq!(gather.step(at_ms(1), DelayedFetchEvent::Moved { part: 0, readable: 9 }), None);
        assert_eq!(gather.step(at_ms(2), read(1, 0)), Some(DelayedFetchEffect::ReadAnew));
    }

    #[test]
    fn fetch_completes_on_a_partition_error_a_timeout_or_a_partition_change() {
        let mut gather = DelayedFetchState::new(2, 1, at_ms(500).mono);
        assert_eq!(gather.step(at_ms(0), read(0, 0)), None);
        let error = DelayedFetchEvent::Read { part: 1, read: PartRead { end: FetchEnd::AtOnce, readable: 0 } };
        assert_eq!(gather.step(at_ms(0), error), Some(DelayedFetchEffect::Answer));

        let mut gather = delayed_fetch(1, 1);
        assert_eq!(gather.step(at_ms(499), DelayedFetchEvent::Tick), None);
        assert_eq!(gather.step(at_ms(500), DelayedFetchEvent::Tick), Some(DelayedFetchEffect::ReadAnew));
        assert_eq!(gather.step(at_ms(500), read(0, 0)), Some(DelayedFetchEffect::Answer));

        let mut gather = delayed_fetch(1, 1);
        assert_eq!(gather.step(at_ms(1), DelayedFetchEvent::Changed), Some(DelayedFetchEffect::ReadAnew));
    }

    #[test]
    fn first_batch_of_a_response_is_returned_even_if_it_exceeds_the_size_limits() {
        assert_eq!(share_out(0, [(0, 0, 0), (100, 100, 0), (100, 100, 0)]), [0, 100, 0]);
    }

    #[test]
    fn later_partition_returns_nothing_if_its_first_batch_does_not_fit() {
        assert_eq!(share_out(250, [(100, 100, 1000), (400, 200, 1000), (90, 60, 1000)]), [100, 0, 90]);
        assert_eq!(share_out(250, [(100, 100, 1000), (400, 120, 1000), (9, 9, 1000)]), [100, 150, 0]);
    }

    proptest! {
        #[test]
        fn response_respects_the_size_limits_except_for_its_first_batch(
            max in 0..500usize,
            parts in prop::collection::vec((0..300usize, 1..100usize, 0..300usize), 0..6),
        ) {
            let parts: Vec<_> = parts.into_iter().map(|(bytes, first, limit)| (bytes, first.min(bytes), limit)).collect();
            let given = share_out(max, parts.iter().copied());
            let any = parts.iter().any(|(bytes, ..)| *bytes > 0);
            prop_assert_eq!(any, given.iter().any(|given| *given > 0), "progress");
            let first = given.iter().position(|given| *given > 0);
            for (index, (given, (bytes, first_batch, limit))) in given.iter().zip(&parts).enumerate() {
                prop_assert!(given <= bytes);
                prop_assert!(*given == 0 || given >= first_batch, "never a part of the first batch");
                if Some(index) != first {
                    prop_assert!(given <= limit);
                }
            }
            let first_batch = first.map_or(0, |index| parts[index].1);
            prop_assert!(given.iter().sum::<usize>() <= max.max(first_batch));
        }
    }
}
