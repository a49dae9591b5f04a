//! [`FetchGather`]: a fetch request waits until its partitions have enough to read, or its time is over.
//!
//! | phase | ends when |
//! |---|---|
//! | first reads | every partition was read once. The response is sent at once if there are enough bytes, an error or a divergence, or if the request does not wait |
//! | parked | a watch reports enough bytes or a change, or the time is over. All partitions are then read again |
//! | last reads | every partition was read again. The response is sent |
//!
//! A partition sets its watch in the same step as its first read, so that no change in between is missed.

use protocol::{Monotonic, Now};
use smallvec::SmallVec;

/// Whether the read of a partition lets the request wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FetchEnd {
    /// The request may wait for more.
    Waits,
    /// The response must be sent at once: the read failed, the epochs diverge, or the readable end lies in a later
    /// segment.
    AtOnce,
}

/// The result of reading a partition. The bytes themselves are kept elsewhere.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartRead {
    /// Whether the request may wait.
    pub end: FetchEnd,
    /// The readable bytes up to the reader's end, at most the partition's limit.
    pub readable: usize,
}

/// What a gather receives.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FetchGatherEvent {
    /// A partition was read.
    Read {
        /// The index of the partition in the request.
        part: usize,
        read: PartRead,
    },
    /// The reader's end has moved. The watch of the partition is renewed.
    Moved {
        /// The index of the partition in the request.
        part: usize,
        /// The bytes that are readable now, at most the partition's limit.
        readable: usize,
    },
    /// The role, the epoch or the log of a partition has changed, or the partition was deleted.
    Changed,
    /// The deadline has come.
    Tick,
}

/// What the driver must do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FetchGatherEffect {
    /// Read all partitions again, without watches.
    ReadAnew,
    /// Respond with the results of the last reads.
    Answer,
}

/// Waits for the partitions of one fetch request.
#[derive(Clone, Debug)]
pub struct FetchGather {
    min_bytes: usize,
    deadline: Monotonic,
    phase: Phase,
    parts: SmallVec<ReadState, 2>,
    /// Invariant: the number of `parts` that have not been read in this phase.
    unread: usize,
    /// Invariant: the sum of the readable bytes of `parts`.
    readable: usize,
    at_once: bool,
    changed: bool,
}

#[derive(Clone, Copy, Default, Debug)]
struct ReadState {
    /// The last known number of readable bytes.
    readable: usize,
    /// Whether it has been read in this phase.
    read: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    FirstReads,
    Parked,
    LastReads,
    Answered,
}

impl FetchGather {
    /// Waits until `parts` partitions have `min_bytes`, at the latest until `deadline`. For a request that does not
    /// wait, the deadline has passed. Without partitions it waits for [`FetchGatherEvent::Changed`].
    pub fn new(parts: usize, min_bytes: usize, deadline: Monotonic) -> Self {
        Self {
            min_bytes,
            deadline,
            phase: if parts > 0 { Phase::FirstReads } else { Phase::Parked },
            parts: std::iter::repeat_n(ReadState::default(), parts).collect(),
            unread: parts,
            readable: 0,
            at_once: false,
            changed: false,
        }
    }

    pub fn step(&mut self, now: Now, event: FetchGatherEvent) -> Option<FetchGatherEffect> {
        match event {
            FetchGatherEvent::Read { part, read } => {
                let part = &mut self.parts[part];
                if !std::mem::replace(&mut part.read, true) {
                    self.unread -= 1;
                }
                self.readable += read.readable.saturating_sub(part.readable);
                part.readable = part.readable.max(read.readable);
                self.at_once |= read.end == FetchEnd::AtOnce;
            }
            FetchGatherEvent::Moved { part, readable } => {
                let part = &mut self.parts[part];
                self.changed |= part.read && readable > part.readable;
                self.readable = self.readable - part.readable + readable;
                part.readable = readable;
            }
            FetchGatherEvent::Changed => {
                self.at_once = true;
                self.changed = true;
            }
            FetchGatherEvent::Tick => {}
        }
        let ends = self.at_once || self.has_enough() || now.mono >= self.deadline;
        match self.phase {
            Phase::FirstReads if self.unread > 0 => None,
            Phase::FirstReads if !ends => {
                self.phase = Phase::Parked;
                None
            }
            // The bytes that were read are all that is readable, so a second read is not necessary.
            Phase::FirstReads if !self.changed => self.respond(),
            Phase::FirstReads | Phase::Parked if ends => {
                if !self.at_once && !self.has_enough() {
                    instrument::sometimes!("fetch_timed_out");
                }
                self.phase = Phase::LastReads;
                for part in &mut self.parts {
                    part.read = false;
                }
                self.unread = self.parts.len();
                Some(FetchGatherEffect::ReadAnew)
            }
            Phase::LastReads if self.unread == 0 => self.respond(),
            _ => None,
        }
    }

    /// After [`FetchGatherEffect::ReadAnew`]: sets the number of partitions that are read now, which must be at least
    /// one. They may be others than before.
    pub fn read_others(&mut self, parts: usize) {
        assert_eq!(self.phase, Phase::LastReads, "other partitions before the last reads");
        self.parts.clear();
        self.parts.resize(parts, ReadState::default());
        self.unread = parts;
        self.readable = 0;
    }

    /// When [`FetchGatherEvent::Tick`] is due; `None` if the request no longer waits.
    pub fn deadline(&self) -> Option<Monotonic> {
        (self.phase == Phase::Parked).then_some(self.deadline)
    }

    const fn has_enough(&self) -> bool {
        self.readable >= self.min_bytes
    }

    fn respond(&mut self) -> Option<FetchGatherEffect> {
        self.phase = Phase::Answered;
        Some(FetchGatherEffect::Answer)
    }
}

/// The bytes that are left for the partitions of a response.
#[derive(Clone, Copy, Debug)]
pub struct ResponseRoom {
    left: usize,
    given_any: bool,
}

impl ResponseRoom {
    /// The room of a response with at most `max_bytes` of records.
    pub const fn new(max_bytes: usize) -> Self {
        Self { left: max_bytes, given_any: false }
    }

    /// How many of the `bytes` that were read the next partition may return.
    ///
    /// Each partition returns at most its `limit` and what is left. The first partition with data returns at least its
    /// whole first batch, even beyond the limits. A later one whose first batch does not fit returns nothing. Data
    /// behind the first batch may be cut at any byte.
    pub fn give(&mut self, bytes: usize, first_batch: usize, limit: usize) -> usize {
        let fits = bytes.min(limit).min(self.left);
        let given = match (bytes, self.given_any) {
            (0, _) => 0,
            (_, false) => fits.max(first_batch.min(bytes)),
            (_, true) if fits >= first_batch => fits,
            (_, true) => 0,
        };
        self.given_any |= given > 0;
        self.left = self.left.saturating_sub(given);
        given
    }
}

/// [`ResponseRoom::give`] for all partitions, in the order of the request. `parts` are (bytes read, size of the first
/// batch, the partition's limit).
pub fn share_out(max_bytes: usize, parts: impl IntoIterator<Item = (usize, usize, usize)>) -> Vec<usize> {
    let mut room = ResponseRoom::new(max_bytes);
    parts.into_iter().map(|(bytes, first_batch, limit)| room.give(bytes, first_batch, limit)).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use protocol::Timestamp;

    use super::*;

    fn at(ms: u64) -> Now {
        Now { mono: Monotonic(ms * 1_000_000), wall: Timestamp(0) }
    }

    fn read(part: usize, readable: usize) -> FetchGatherEvent {
        FetchGatherEvent::Read { part, read: PartRead { end: FetchEnd::Waits, readable } }
    }

    fn parked(parts: usize, min_bytes: usize) -> FetchGather {
        let mut gather = FetchGather::new(parts, min_bytes, at(500).mono);
        for part in 0..parts {
            assert_eq!(gather.step(at(0), read(part, 0)), None);
        }
        gather
    }

    #[test]
    fn enough_bytes_need_no_second_read() {
        let mut gather = FetchGather::new(2, 10, at(500).mono);
        assert_eq!(gather.step(at(0), read(1, 6)), None);
        assert_eq!(gather.step(at(0), read(0, 4)), Some(FetchGatherEffect::Answer));
    }

    #[test]
    fn min_bytes_zero_never_waits() {
        let mut gather = FetchGather::new(1, 0, at(500).mono);
        assert_eq!(gather.step(at(0), read(0, 0)), Some(FetchGatherEffect::Answer));
    }

    #[test]
    fn a_parked_fetch_adds_up_its_partitions() {
        let mut gather = parked(2, 10);
        assert_eq!(gather.deadline(), Some(at(500).mono));
        assert_eq!(gather.step(at(1), FetchGatherEvent::Moved { part: 0, readable: 4 }), None);
        assert_eq!(
            gather.step(at(2), FetchGatherEvent::Moved { part: 1, readable: 6 }),
            Some(FetchGatherEffect::ReadAnew)
        );
        assert_eq!(gather.step(at(3), read(0, 4)), None);
        assert_eq!(gather.step(at(3), read(1, 6)), Some(FetchGatherEffect::Answer));
    }

    #[test]
    fn a_move_between_first_reads_is_not_lost() {
        let mut gather = FetchGather::new(2, 1, at(500).mono);
        assert_eq!(gather.step(at(0), read(0, 0)), None);
        assert_eq!(gather.step(at(1), FetchGatherEvent::Moved { part: 0, readable: 9 }), None);
        assert_eq!(gather.step(at(2), read(1, 0)), Some(FetchGatherEffect::ReadAnew));
    }

    #[test]
    fn errors_and_time_end_the_wait() {
        let mut gather = FetchGather::new(2, 1, at(500).mono);
        assert_eq!(gather.step(at(0), read(0, 0)), None);
        let error = FetchGatherEvent::Read { part: 1, read: PartRead { end: FetchEnd::AtOnce, readable: 0 } };
        assert_eq!(gather.step(at(0), error), Some(FetchGatherEffect::Answer));

        let mut gather = parked(1, 1);
        assert_eq!(gather.step(at(499), FetchGatherEvent::Tick), None);
        assert_eq!(gather.step(at(500), FetchGatherEvent::Tick), Some(FetchGatherEffect::ReadAnew));
        assert_eq!(gather.step(at(500), read(0, 0)), Some(FetchGatherEffect::Answer));

        let mut gather = parked(1, 1);
        assert_eq!(gather.step(at(1), FetchGatherEvent::Changed), Some(FetchGatherEffect::ReadAnew));
    }

    #[test]
    fn the_first_batch_is_returned_beyond_all_limits() {
        assert_eq!(share_out(0, [(0, 0, 0), (100, 100, 0), (100, 100, 0)]), [0, 100, 0]);
    }

    #[test]
    fn later_batches_must_fit() {
        assert_eq!(share_out(250, [(100, 100, 1000), (400, 200, 1000), (90, 60, 1000)]), [100, 0, 90]);
        assert_eq!(share_out(250, [(100, 100, 1000), (400, 120, 1000), (9, 9, 1000)]), [100, 150, 0]);
    }

    proptest! {
        #[test]
        fn limits_apply_except_to_the_first_batch(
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
