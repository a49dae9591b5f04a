//! The counts of the load generator as a [`SendView`].

use std::ops::Range;

use history::counts::{BIN_NS, BINS_IN_SECOND, BinCounts, Counts, Histogram, LoadCounts};

use crate::measure::counts::share::share;
use crate::measure::view::{IntendedCounts, SendView, Tail, p99_index};

/// The bins and the histograms of all loads together.
pub(super) struct BinnedSends {
    origin_ns: u64,
    end_ns: u64,
    bins: Vec<BinCounts>,
    seconds: Vec<Histogram<2>>,
}

impl BinnedSends {
    pub(super) fn of(counts: &Counts) -> Self {
        let mut all = LoadCounts::default();
        for load in &counts.loads {
            all.add(load);
        }
        let origin_ns = counts.origin_ns;
        Self { origin_ns, end_ns: origin_ns + counts.end_ns, bins: all.bins, seconds: all.latency }
    }

    const fn start_of(&self, bin: usize) -> u64 {
        self.origin_ns + bin as u64 * BIN_NS
    }

    const fn bin_at(&self, at_ns: u64) -> usize {
        (at_ns.saturating_sub(self.origin_ns) / BIN_NS) as usize
    }

    /// The bins that stand for a time.
    fn bins_of(&self, time: Range<u64>) -> Range<usize> {
        self.bin_at(time.start)..self.bin_at(time.end).min(self.bins.len())
    }

    /// The same for intended records: the short bin at the end of the loads has none of a later time.
    fn bins_of_intended(&self, time: Range<u64>) -> Range<usize> {
        if time.start < self.end_ns && self.end_ns <= time.end {
            self.bin_at(time.start)..self.bins.len()
        } else {
            self.bins_of(time)
        }
    }

    fn bins_of_second(&self, second: usize) -> Range<usize> {
        second * BINS_IN_SECOND..((second + 1) * BINS_IN_SECOND).min(self.bins.len())
    }

    /// A time by which all records of a bin had ended.
    fn ended_by(&self, bin: usize) -> u64 {
        self.start_of(bin + 1) + self.bins[bin].slowest_ns
    }

    /// The records of a bin with a higher latency. Those of a second are divided among its bins that have one.
    fn slower_than(&self, bin: usize, latency_ns: u64) -> u64 {
        if self.bins[bin].slowest_ns <= latency_ns {
            return 0;
        }
        let second = bin / BINS_IN_SECOND;
        let of_second = self.seconds.get(second).map_or(0, |latencies| latencies.above(latency_ns / 1_000));
        let bins = &self.bins[self.bins_of_second(second)];
        let is_slow = |it: &BinCounts| it.slowest_ns > latency_ns;
        // Each of them has its slowest record, and a share of the others.
        let others = of_second.saturating_sub(bins.iter().filter(|it| is_slow(it)).count() as u64);
        let weights: Vec<u64> =
            bins.iter().map(|it| if is_slow(it) { it.offered.saturating_sub(1) } else { 0 }).collect();
        (1 + share(others, &weights, bin % BINS_IN_SECOND)).min(self.bins[bin].offered)
    }
}

impl SendView for BinnedSends {
    fn rounded(&self, at_ns: u64) -> u64 {
        self.start_of(self.bin_at(at_ns))
    }

    fn first_intended_ns(&self) -> u64 {
        self.bins.iter().position(|bin| bin.offered > 0).map_or(0, |bin| self.start_of(bin))
    }

    fn intended(&self, time: Range<u64>, slow_ns: u64) -> IntendedCounts {
        let mut sum = IntendedCounts::default();
        for bin in self.bins_of_intended(time) {
            let BinCounts { offered, unacked, .. } = self.bins[bin];
            let slow = self.slower_than(bin, slow_ns);
            sum.records += offered;
            sum.unacked += unacked;
            sum.errors += unacked;
            sum.slow += slow;
            sum.slow_or_unacked += slow.max(unacked);
        }
        sum
    }

    fn end_of_first_intended(&self, records: u64, time: Range<u64>) -> Option<u64> {
        let mut intended = 0;
        for bin in self.bins_of_intended(time) {
            intended += self.bins[bin].offered;
            if intended >= records {
                return Some(self.start_of(bin + 1));
            }
        }
        None
    }

    fn failed(&self, time: Range<u64>) -> u64 {
        let ended = self.bins_of(time.clone()).filter(|bin| self.ended_by(*bin) <= time.end);
        ended.map(|bin| self.bins[bin].unacked).sum()
    }

    fn acked(&self, time: Range<u64>) -> u64 {
        self.bins_of(time).map(|bin| self.bins[bin].acked).sum()
    }

    /// Takes the records of a bin as intended at its beginning, and those without an acknowledgement as its slowest.
    fn acked_slowly(&self, time: Range<u64>, slow_ns: u64) -> u64 {
        let mut records = 0;
        for bin in self.bins_of(0..time.end) {
            let slow_and_later = |at_ns: u64| {
                let age_ns = at_ns.saturating_sub(self.start_of(bin));
                self.slower_than(bin, slow_ns.max(age_ns)).saturating_sub(self.bins[bin].unacked)
            };
            records += slow_and_later(time.start).saturating_sub(slow_and_later(time.end));
        }
        records
    }

    /// Takes the bins whose last record ended in the time, so that a fault at its end has caught none of theirs. p99 is
    /// that of their seconds, as far as these have ended too.
    fn acked_latencies(&self, time: Range<u64>) -> Option<Tail> {
        let has_ended = |bin: usize| self.ended_by(bin) <= time.end;
        let is_all_acked = |bin: usize| self.bins[bin].unacked == 0;
        let mut bins = Vec::new();
        for bin in self.bins_of(0..time.end) {
            let BinCounts { offered, unacked, .. } = self.bins[bin];
            if offered > unacked && has_ended(bin) {
                bins.push(bin);
            }
        }
        // If the only burst of the time lies in its last bin, the bin with records before that stands for it.
        let latest = *bins.last()?;
        bins.retain(|bin| *bin == latest || self.ended_by(*bin) > time.start + BIN_NS);
        // The counts do not tell the latency of a failure from that of an acknowledgement.
        if bins.iter().any(|bin| is_all_acked(*bin)) {
            bins.retain(|bin| is_all_acked(*bin));
        }
        let max_ns = bins.iter().map(|bin| self.bins[*bin].slowest_ns).max()?;

        let mut seconds: Vec<usize> = bins.iter().map(|bin| bin / BINS_IN_SECOND).collect();
        seconds.dedup();
        seconds.retain(|second| self.bins_of_second(*second).all(has_ended));
        let latencies = Histogram::sum(seconds.iter().filter_map(|second| self.seconds.get(*second)));
        let p99_ns = match latencies.samples() {
            0 => max_ns,
            samples => latencies.quantile_us((p99_index(samples) as f64 + 0.5) / samples as f64) * 1_000,
        };
        Some(Tail { p99_ns: p99_ns.min(max_ns), max_ns })
    }

    fn start_of_last_acked(&self, records: u64, until_ns: u64) -> Option<u64> {
        let mut acked = 0;
        let mut start_ns = None;
        for bin in self.bins_of(0..until_ns).rev() {
            if acked < records && self.bins[bin].acked > 0 {
                acked += self.bins[bin].acked;
                start_ns = Some(self.start_of(bin));
            }
        }
        start_ns
    }
}
