//! Restates the bins of a scaled timeline, so that they count the real records.
//!
//! One simulated batch stands for the real records of many bins, so the timeline's own bins are either empty or far too
//! full. Here each batch is spread over the time in which its real records were due. These records finish at once,
//! unless the batch was delayed. A constant load is then flat, and only a real delay separates the acknowledged rate
//! from the offered rate. The offered records and the errors of each load keep their totals.
//!
//! | module | does |
//! |---|---|
//! | `schedule` | knows the rate of a load at each time |
//! | `batches` | finds the part of the schedule that a batch stands for |
//! | `flows` | counts when the records were due and when they finished |
//! | `releases` | averages the rate at which a backlog drains |

mod batches;
mod flows;
mod releases;
mod schedule;
#[cfg(test)]
mod tests;

use std::ops::Range;

use collections::{SortedMap, SortedSet};
use protocol::run_time::nanos;
use scenario::{Load, RateSource, Scenario};

use crate::measure::circumstances::OutageRow;
use crate::measure::samples::Path;
use crate::measure::{BIN_NS, Bin, Latency, PhaseRow};
use crate::reduced::classify::ClassifiedSeries;
use crate::reduced::input::Pace;
use crate::reduced::run::ReducedRun;
use batches::Batches;
use flows::{FlowCounter, Flows};
use releases::{Release, spread_releases};
use schedule::{Schedule, rates_of};

/// Simulated batches wait for each other, so a wait of this many grains is no delay, even where no window says so.
const MAX_QUEUED_GRAINS: u64 = 4;
/// A consumer has stopped reading preloaded data if a gap between two reads is this many times the usual gap.
const MIN_STALL_GAPS: usize = 4;
/// A smaller fraction of a simulated record is an error of rounding.
const MIN_WAITING: f64 = 0.01;

/// The counters of a [`Bin`] that a window's throughput determines.
const THROUGHPUT_COUNTERS: [fn(&mut Bin) -> &mut u64; 4] =
    [|bin| &mut bin.offered, |bin| &mut bin.acked, |bin| &mut bin.consumed, |bin| &mut bin.bytes];

/// Restates the bins of all scaled loads. `phases` and `bins` have the throughput that windows have measured.
pub(super) fn restate(run: ReducedRun<'_>, outages: &[OutageRow], phases: &[PhaseRow], mut bins: Vec<Bin>) -> Vec<Bin> {
    let ReducedRun { scenario, timeline, classified, full_size } = run;
    let Some(first_load) = bins.chunk_by(|one, next| one.load == next.load).next() else { return bins };
    let origin_ns = first_load[0].at_ns;
    let bin_count = first_load.len();
    let factors = scenario.factors();

    let fault_starts = || timeline.measured.faults.iter().map(|fault| fault.span.start_ns);
    let sorted = |times: SortedSet<u64>| Vec::from_iter(times);
    let stops_ns = sorted(fault_starts().chain([origin_ns + bin_count as u64 * BIN_NS]).collect());
    let events_ns = sorted(fault_starts().chain(timeline.windows.iter().map(|phase| phase.start_ns)).collect());
    let outages = outages.iter().filter(|outage| fault_starts().any(|start_ns| start_ns <= outage.to_ns));
    let outages = Vec::from_iter(outages.map(|outage| outage.from_ns..outage.to_ns));

    let mut all_batches = SortedMap::new();
    for load in scenario.loads.iter().filter(|load| load.consumed().is_none()) {
        let Some(produced) = classified.get(&load.name.value, &Path::Produce) else { continue };
        // The first window of a result is the setup.
        let rates = rates_of(scenario, load, timeline.windows.get(1..).unwrap_or_default(), phases);
        let schedule = Schedule::new(&rates, origin_ns, bin_count);
        all_batches.insert(&*load.name.value, Batches::of(&produced.series.0, load.clients, schedule, &stops_ns));
    }

    // Without a window, nothing has classified the waits for batches in transit.
    let transit_ns = if full_size.windows.is_empty() { nanos(factors.transit) } else { 0 };
    let min_delay_ns = |series: &ClassifiedSeries| (BIN_NS + transit_ns).max(MAX_QUEUED_GRAINS * series.grain_ns);

    for bins in bins.chunk_by_mut(|one, next| one.load == next.load) {
        let name = bins[0].load.clone();
        let factor = factors.records_of(&bins[0].topic);
        if name == scenario::initial_load(&bins[0].topic) {
            spread_preloaded(bins);
        }
        let load = scenario.loads.iter().find(|load| load.name.value == name);
        let (Some(load), Some(produced)) = (load, classified.get(&name, &Path::Produce)) else { continue };
        if produced.series.0.is_empty() || factor == 1 && factors.batching_of(&bins[0].topic).is_none() {
            continue;
        }

        let sources = find_sources(scenario, load).into_iter().filter_map(|source| all_batches.get(source)).collect();
        let counter = FlowCounter { sources, events_ns: &events_ns, origin_ns, bins: bin_count };
        let count = |series: &ClassifiedSeries| counter.count(&series.series.0, min_delay_ns(series));
        let flows = count(produced);
        let consumed = classified.get(&name, &Path::EndToEnd).map(count);

        let periods = Vec::from_iter(full_size.periods.iter().map(|period| bins_within(bins, &period.time)));
        let totals_before = Vec::from_iter(periods.iter().map(|range| Totals::of(&mut bins[range.clone()])));
        let record_bytes = Totals::of(bins).record_bytes().unwrap_or(0.0);
        set_counts(bins, &flows, consumed.as_ref(), produced.series.0.len() as u64 * factor);

        for ((period, range), before) in full_size.periods.iter().zip(periods).zip(totals_before) {
            let bins = &mut bins[range];
            for bin in bins.iter_mut() {
                bin.bytes = (bin.acked as f64 * before.record_bytes().unwrap_or(record_bytes)).round() as u64;
            }

            let window = period.own_window();
            let is_closed_loop =
                load.options.shape.rate == RateSource::Phases && scenario.is_closed_loop(&period.phase);
            if is_closed_loop || window.is_some_and(|it| full_size.windows[it].pace == Pace::Capacity) {
                before.restore(bins);
                level(bins, &events_ns, &outages);
            } else if window.is_some_and(|it| classified.overloads.contains_key(&it)) {
                before.restore(bins);
            }
        }
        fill_latencies(bins);
        set_in_flight(bins, &flows);
    }
    bins
}

/// The load itself, or for a pipeline the loads upstream of it.
fn find_sources<'a>(scenario: &'a Scenario, load: &'a Load) -> Vec<&'a str> {
    let mut found = vec![load];
    let feeds = |writer: &Load, reader: &Load| writer.written().is_some_and(|topic| reader.consumes(&topic.value));
    while let Some(upstream) = scenario.loads.iter().find(|writer| {
        found.iter().all(|known| known.name.value != writer.name.value) && found.iter().any(|it| feeds(writer, it))
    }) {
        found.push(upstream);
    }
    found.into_iter().map(|load| load.name.value.as_str()).collect()
}

/// The indexes of the bins that begin within a time.
fn bins_within(bins: &[Bin], time: &Range<u64>) -> Range<usize> {
    bins.partition_point(|bin| bin.at_ns < time.start)..bins.partition_point(|bin| bin.at_ns < time.end)
}

/// Sets a counter of each bin to `factor` times its value. The remainder of each rounding is carried to the next bin.
fn set_counter(bins: &mut [Bin], counter: fn(&mut Bin) -> &mut u64, values: &[f64], factor: f64) {
    let mut remainder = 0.0;
    for (bin, value) in bins.iter_mut().zip(values) {
        let exact = value * factor + remainder;
        let whole = if *value > 0.0 { exact.round().max(0.0) } else { 0.0 };
        remainder = exact - whole;
        *counter(bin) = whole as u64;
    }
}

/// The factor with which these values add up to `total`.
fn factor_for(total: u64, values: &[f64]) -> f64 {
    let sum: f64 = values.iter().sum();
    if sum > 0.0 { total as f64 / sum } else { 0.0 }
}

/// `offered` is the number of real records of the load.
fn set_counts(bins: &mut [Bin], produced: &Flows, consumed: Option<&Flows>, offered: u64) {
    let factor = factor_for(offered, &produced.offered);
    set_counter(bins, |bin| &mut bin.offered, &produced.offered, factor);
    set_counter(bins, |bin| &mut bin.acked, &produced.succeeded, factor);
    if let Some(consumed) = consumed {
        set_counter(bins, |bin| &mut bin.consumed, &consumed.succeeded, factor);
    }

    // The failed samples include those of transactions that were aborted on purpose, which are no errors.
    let errors = bins.iter().map(|bin| bin.errors).sum();
    set_counter(bins, |bin| &mut bin.errors, &produced.failed, factor_for(errors, &produced.failed));
}

/// The sums of the [`THROUGHPUT_COUNTERS`] over some bins.
struct Totals([u64; 4]);

impl Totals {
    fn of(bins: &mut [Bin]) -> Self {
        Self(THROUGHPUT_COUNTERS.map(|counter| bins.iter_mut().map(|bin| *counter(bin)).sum()))
    }

    fn record_bytes(&self) -> Option<f64> {
        let [_, acked, _, bytes] = self.0;
        (acked > 0).then(|| bytes as f64 / acked as f64)
    }

    /// Scales the bins to these totals.
    fn restore(&self, bins: &mut [Bin]) {
        for (counter, total) in THROUGHPUT_COUNTERS.into_iter().zip(self.0) {
            let values = Vec::from_iter(bins.iter_mut().map(|bin| *counter(bin) as f64));
            set_counter(bins, counter, &values, factor_for(total, &values));
        }
    }
}

/// Where the cluster decides the rate, the timeline's clients send irregularly, and only the mean rate is known. So the
/// bins between two events, or outages after a fault, all get their mean.
fn level(bins: &mut [Bin], events_ns: &[u64], outages: &[Range<u64>]) {
    let events_before = |bin: &Bin| events_ns.partition_point(|at_ns| *at_ns <= bin.at_ns);
    let is_served = |bin: &Bin| !outages.iter().any(|outage| outage.contains(&bin.at_ns));
    let is_same_stretch =
        |one: &Bin, next: &Bin| events_before(one) == events_before(next) && is_served(one) == is_served(next);

    for stretch in bins.chunk_by_mut(is_same_stretch) {
        let even = vec![1.0; stretch.len()];
        for (counter, total) in THROUGHPUT_COUNTERS.into_iter().zip(Totals::of(stretch).0) {
            set_counter(stretch, counter, &even, factor_for(total, &even));
        }
    }
}

/// Preloaded data has no schedule. It is a backlog, which its consumers read in large simulated records.
fn spread_preloaded(bins: &mut [Bin]) {
    let reads = Vec::from_iter((0..bins.len()).filter(|bin| bins[*bin].consumed > 0));
    let mut gaps = Vec::from_iter(reads.windows(2).map(|pair| pair[1] - pair[0]));
    gaps.sort_unstable();
    let max_gap = MIN_STALL_GAPS * gaps.get(gaps.len() * 3 / 4).copied().unwrap_or(0);

    let releases = reads.into_iter().map(|bin| Release { bin, records: bins[bin].consumed as f64, max_gap });
    let mut consumed = vec![0.0; bins.len()];
    spread_releases(releases.collect(), bins.last().is_none_or(|last| last.lag == 0), &mut consumed);
    set_counter(bins, |bin| &mut bin.consumed, &consumed, 1.0);
}

/// Gives a latency to each bin that has real records but no simulated one. It is the lower latency of the nearest bins
/// on both sides, so that a delay does not reach beyond the time in which it was observed.
fn fill_latencies(bins: &mut [Bin]) {
    let columns: [fn(&mut Bin) -> &mut Latency; 3] =
        [|bin| &mut bin.latency, |bin| &mut bin.service, |bin| &mut bin.e2e];
    for column in columns {
        let sampled = Vec::from_iter((0..bins.len()).filter(|index| column(&mut bins[*index]).samples > 0));
        for index in 0..bins.len() {
            if bins[index].offered == 0 || column(&mut bins[index]).samples > 0 {
                continue;
            }
            let next = sampled.partition_point(|other| *other < index);
            let nearest = sampled[next.saturating_sub(1)..].iter().take(next.min(1) + 1);
            let lower = nearest.map(|other| *column(&mut bins[*other])).min_by_key(|latency| latency.p99_us);
            if let Some(latency) = lower {
                *column(&mut bins[index]) = Latency { samples: 1, censored: latency.censored.min(1), ..latency };
            }
        }
    }
}

/// While no delayed record waits, the records in flight follow from their rate and latency (Little's law). Otherwise
/// the timeline has counted them.
fn set_in_flight(bins: &mut [Bin], produced: &Flows) {
    let mut waiting = 0.0;
    for (index, bin) in bins.iter_mut().enumerate() {
        waiting = f64::max(0.0, waiting + produced.offered[index] - produced.succeeded[index] - produced.failed[index]);
        if waiting < MIN_WAITING {
            bin.in_flight = (bin.offered as f64 * bin.service.mean_us as f64 * 1e3 / BIN_NS as f64).round() as u64;
        }
    }
}
