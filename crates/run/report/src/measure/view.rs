//! What the metrics of faults ask about the sends of all loads. A history and the generator's counts both answer it.

use std::ops::Range;

/// Times are on the run's clock. A history answers exactly. Counts move each time to the beginning of its bin, and know
/// the distribution of latencies only by the second.
pub(super) trait SendView {
    /// The time that stands for `at_ns` in the other answers.
    fn rounded(&self, at_ns: u64) -> u64;

    /// When the first record was intended; 0 without one.
    fn first_intended_ns(&self) -> u64;

    /// The records that were intended in a time. Those with a latency above `slow_ns` are slow.
    fn intended(&self, time: Range<u64>, slow_ns: u64) -> IntendedCounts;

    /// The end of the shortest beginning of `time` in which so many records were intended, if it has so many.
    fn end_of_first_intended(&self, records: u64, time: Range<u64>) -> Option<u64>;

    /// The records that were intended in a time, and ended in it without an acknowledgement.
    fn failed(&self, time: Range<u64>) -> u64;

    /// The acknowledgements that came in a time.
    fn acked(&self, time: Range<u64>) -> u64;

    /// Those of them with a latency above `slow_ns`.
    fn acked_slowly(&self, time: Range<u64>, slow_ns: u64) -> u64;

    /// The latencies of the acknowledgements that came in a time, if one is known.
    fn acked_latencies(&self, time: Range<u64>) -> Option<Tail>;

    /// When the first of the last so many acknowledgements before `until_ns` came, or the first of all if there are
    /// fewer.
    fn start_of_last_acked(&self, records: u64, until_ns: u64) -> Option<u64>;
}

/// Numbers of records that were intended in one time.
#[derive(Default)]
pub(super) struct IntendedCounts {
    pub records: u64,
    /// Those that were never acknowledged.
    pub unacked: u64,
    /// The same without the copies that a pipeline still owed.
    pub errors: u64,
    pub slow: u64,
    pub slow_or_unacked: u64,
}

/// The highest of some latencies.
#[derive(Clone, Copy)]
pub(super) struct Tail {
    /// The one at [`p99_index`].
    pub p99_ns: u64,
    pub max_ns: u64,
}

/// The index of p99 among so many sorted latencies.
pub(super) const fn p99_index(samples: u64) -> u64 {
    samples * 99 / 100
}
