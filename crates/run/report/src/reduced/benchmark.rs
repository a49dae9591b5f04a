//! Restates the results of an OpenMessaging Benchmark workload from the combined measurements, in real units.

use std::ops::Range;

use history::counts::Histogram;

use crate::measure::benchmark::{BenchmarkMetrics, Layout, Sample};
use crate::measure::samples::Path;
use crate::measure::{BIN_NS, Bin, ReaderRow};
use crate::reduced::classify::ClassifiedSeries;
use crate::reduced::latency::mix;
use crate::reduced::run::ReducedRun;

/// Computes the results from the final `bins` and `readers`. `None` unless the scenario is a benchmark workload.
pub(super) fn restate(run: ReducedRun<'_>, bins: &[Bin], readers: &[ReaderRow]) -> Option<BenchmarkMetrics> {
    let ReducedRun { scenario, timeline, classified, .. } = run;
    let mut metrics = timeline.benchmark.clone()?;
    let Some(first_bin) = bins.first() else { return Some(metrics) };
    metrics.layout = Layout::of(scenario);

    let mut start_ns = metrics.time.start;
    let mut times = Vec::new();
    for sample in &mut metrics.samples {
        let length_ns = sample.length_ns;
        let last_bin = ((start_ns + length_ns - 1 - first_bin.at_ns) / BIN_NS) as usize;
        let backlog = readers.iter().filter_map(|reader| reader.lag_by_bin.get(last_bin)).sum();
        *sample = Sample { length_ns, backlog, ..Sample::default() };
        times.push(start_ns..start_ns + length_ns);
        start_ns += length_ns;
    }

    // A bin counts a record as consumed once, and the benchmark once for each subscription.
    for bins in bins.chunk_by(|one, next| one.load == next.load) {
        let subscriptions = readers.iter().filter(|reader| reader.topic == bins[0].topic).count() as u64;
        for (sample, time) in metrics.samples.iter_mut().zip(&times) {
            let first = bins.partition_point(|bin| bin.at_ns + BIN_NS <= time.start);
            for bin in bins[first..].iter().take_while(|bin| bin.at_ns < time.end) {
                let overlap_ns = (bin.at_ns + BIN_NS).min(time.end) - bin.at_ns.max(time.start);
                let within = |records: u64| (records as f64 * overlap_ns as f64 / BIN_NS as f64).round() as u64;
                sample.published += within(bin.acked);
                sample.errors += within(bin.errors);
                sample.consumed += within(bin.consumed * subscriptions);
            }
        }
    }

    let factors = scenario.factors();
    metrics.publish = Histogram::default();
    metrics.end_to_end = Histogram::default();
    for load in classified.loads.values() {
        let factor = factors.records_of(&load.topic);
        for (path, series) in &load.paths {
            let is_publish = match path {
                Path::Produce => true,
                Path::Reader(_) => false,
                _ => continue,
            };
            let all = if is_publish { &mut metrics.publish } else { &mut metrics.end_to_end };
            mix(series, &metrics.time).record_in(all, factor);
            for (sample, time) in metrics.samples.iter_mut().zip(&times) {
                let time = if sample.published > 0 { nearest_records(series, time) } else { time.clone() };
                let own = if is_publish { &mut sample.publish } else { &mut sample.end_to_end };
                mix(series, &time).record_in(own, factor);
            }
        }
    }
    Some(metrics)
}

/// Extends a time without a simulated record to the next one, which stands for the real records of that time.
fn nearest_records(classified: &ClassifiedSeries, time: &Range<u64>) -> Range<u64> {
    let first = classified.series.0.get(classified.series.indexes(time).start);
    time.start..first.map_or(time.end, |sample| time.end.max(sample.at_ns + 1))
}
