//! What faults did to the clients of the load generator. Outages are exact, the rest is as fine as bins and seconds
//! are.

use std::collections::BTreeMap;
use std::ops::Range;

use history::Seconds;
use history::counts::{BinCounts, Counts, Histogram, LoadCounts, SECOND_NS};
use protocol::TopicPartition;

use crate::measure::delivery::FaultDelivery;
use crate::measure::fault_row::{Waits, outage, reach};
use crate::measure::gaps::{Gap, OUTAGE_NS};
use crate::measure::input::BIN_NS;
use crate::measure::latency::{LATE_NS, late_after};
use crate::measure::recovery::{BEFORE_NS, ENOUGH, Recovery, STEADY_NS};
use crate::measure::rows::{FaultRow, FaultSpan};

pub(super) fn rows(
    counts: &Counts,
    gaps: &BTreeMap<TopicPartition, Vec<Gap>>,
    faults: &[FaultSpan],
) -> Vec<(FaultRow, FaultDelivery)> {
    let Some(first) = faults.first() else { return Vec::new() };
    let origin = counts.origin_ns;
    let end_ns = origin + counts.end_ns;
    let mut all = All(LoadCounts::default());
    counts.loads.iter().for_each(|load| all.0.add(load));
    let partitions: Vec<_> = gaps.values().map(|gaps| Waits::new(gaps.into(), &[], first.start_ns)).collect();
    let standstill_ns = partitions.iter().map(|waits| waits.standstill_ns).fold(OUTAGE_NS, u64::max);
    let stalls = counts.readers.iter().flat_map(|reader| &reader.stalls).flat_map(|it| &it.gaps);
    let stalls: Vec<[Gap; 1]> = stalls.map(|(from, to)| [Gap { from_ns: origin + from, to_ns: origin + to }]).collect();
    let row = |(index, span): (usize, &FaultSpan)| {
        let (stop, stretch) = reach(faults, index, end_ns);
        let (unavailable_ns, partitions_affected) = outage(&stretch, &partitions);
        let stalled =
            stalls.iter().flat_map(|stall| stretch.parts(stall)).filter(|part| part.length_ns() > standstill_ns);
        let stalled =
            partitions.iter().filter_map(|it| it.stalled_until(&stretch, end_ns)).chain(stalled.map(|it| it.to_ns));
        let [start, earliest, stop] =
            [span.start_ns, stalled.fold(span.start_ns, u64::max), stop].map(|at| at.saturating_sub(origin));
        let calm = all.calm(start);
        let (recover_ns, recover_after_ns, recover_why_not) = match all.recovery(start, earliest, stop, &calm) {
            Recovery::At(at) => (Some(at - start), None, None),
            Recovery::NotBefore(at, why) => (None, (at > start).then_some(at - start), Some(why)),
        };
        let row = FaultRow {
            span: span.clone(),
            unavailable_ns,
            partitions_affected,
            recover_ns,
            recover_why_not,
            dip_bp: all.dip_bp(start..stop, &calm),
            delayed: all.latency(start..stop).above(calm.late_ns / 1_000),
            errors: all.bins(start..stop).map(|(_, bin)| bin.unacked).sum(),
            recover_after_ns,
        };
        let longest = stalls.iter().map(|stall| stretch.longest(stall)).max().unwrap_or(0);
        (row, FaultDelivery { no_progress_ns: (!counts.readers.is_empty()).then_some(longest), standstill_ns })
    };
    faults.iter().enumerate().map(row).collect()
}

/// All loads together. Times count from the origin.
struct All(LoadCounts);

/// The service before a fault.
struct Calm {
    latency: Histogram<2>,
    /// Acknowledgements in a bin.
    usual: f64,
    /// A record with a higher latency is late.
    late_ns: u64,
}

impl All {
    /// The bins that a time touches, each with its beginning.
    fn bins(&self, time: Range<u64>) -> impl Iterator<Item = (u64, &BinCounts)> {
        let bins = time.start / BIN_NS..time.end.div_ceil(BIN_NS);
        bins.map_while(|bin| Some((bin * BIN_NS, self.0.bins.get(bin as usize)?)))
    }

    /// Of the seconds that a time touches.
    fn latency(&self, time: Range<u64>) -> Histogram<2> {
        let seconds = time.start / SECOND_NS..time.end.div_ceil(SECOND_NS);
        Histogram::sum(seconds.map_while(|second| self.0.latency.get(second as usize)))
    }

    /// The whole seconds before a fault, without the last one if the fault may have caught its records.
    fn calm(&self, start: u64) -> Calm {
        let mut until = start / SECOND_NS * SECOND_NS;
        let last = until.saturating_sub(SECOND_NS)..until;
        if last.start > 0 && self.bins(last.clone()).any(|(at, bin)| at + BIN_NS + bin.slowest_ns > start) {
            until = last.start;
        }
        let mut time = until.saturating_sub(BEFORE_NS)..until;
        if self.latency(time.clone()).samples() < ENOUGH as u64 {
            time.start = 0;
        }
        let latency = self.latency(time.clone());
        let acked: u64 = self.bins(time.clone()).map(|(_, bin)| bin.acked).sum();
        let late_ns = if latency.samples() == 0 { OUTAGE_NS } else { late_after(latency.max_us() * 1_000) };
        Calm { latency, usual: acked as f64 / ((time.end - time.start) / BIN_NS).max(1) as f64, late_ns }
    }

    /// The lowest rate of a bin, compared with the rate before. A bin without a late or failed record has no dip.
    fn dip_bp(&self, time: Range<u64>, calm: &Calm) -> i64 {
        let hit = self
            .bins(time.clone())
            .filter(|(at, bin)| at + BIN_NS <= time.end && (bin.unacked > 0 || bin.slowest_ns > calm.late_ns));
        let shares = hit.filter_map(|(_, bin)| {
            // A fault in the first second has no time before it.
            let due = if calm.usual > 0.0 { calm.usual.min(bin.offered as f64) } else { bin.offered as f64 };
            (due > 0.0).then(|| bin.acked as f64 / due)
        });
        ((shares.fold(1.0, f64::min) - 1.0) * 10_000.0) as i64
    }

    /// The first time from `earliest` on after which the service is normal for 2 s and 20 records, before `stop`: 95 %
    /// are acknowledged, p99 is at most 150 % of the earlier one, and the backlog is gone.
    fn recovery(&self, start: u64, earliest: u64, stop: u64, calm: &Calm) -> Recovery {
        let known = calm.latency.samples();
        if known < ENOUGH as u64 {
            let why = format!("{known} records in whole seconds before the fault are too few, {ENOUGH} are needed");
            return Recovery::NotBefore(earliest, why);
        }
        let p99_before = calm.latency.quantile_us(0.99) * 1_000;
        let slow = p99_before + (p99_before / 2).max(LATE_NS);
        let is_normal = |time: Range<u64>| {
            let (latency, unacked) =
                (self.latency(time.clone()), self.bins(time).map(|(_, bin)| bin.unacked).sum::<u64>());
            unacked * 20 <= latency.samples() && latency.quantile_us(0.99) * 1_000 <= slow
        };
        let mut seen = earliest;
        for at in (earliest / SECOND_NS..stop / SECOND_NS).map(|second| second * SECOND_NS) {
            let mut ends = (at + STEADY_NS..=stop).step_by(SECOND_NS as usize);
            let Some(until) = ends.find(|until| self.latency(at..*until).samples() >= ENOUGH as u64) else { break };
            if is_normal(at..until) {
                // The last bin with a late record tells within the second before, and when the backlog was gone.
                let late =
                    self.bins(start..at).filter(|(_, bin)| bin.unacked > 0 || bin.slowest_ns > slow.max(calm.late_ns));
                let over =
                    late.map(|(from, bin)| from + if bin.unacked > 0 { BIN_NS } else { bin.slowest_ns.max(BIN_NS) });
                return Recovery::At(over.fold(earliest.max(at.saturating_sub(SECOND_NS)), u64::max));
            }
            seen = seen.max(at);
        }
        if seen > start {
            return Recovery::NotBefore(seen, "not before the next fault or the end".to_owned());
        }
        let had = Seconds(stop - start).as_f64();
        Recovery::NotBefore(
            start,
            format!("{had:.1}s up to the next fault or the end have too few whole seconds or records"),
        )
    }
}
