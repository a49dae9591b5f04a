//! Computes the latencies of a result from the timeline and the windows. Each record of the timeline has the same
//! weight. A delayed record contributes its own latency, and any other record the whole distribution of its window.

use std::ops::Range;

use collections::SortedMap;
use scenario::{Metric, Statistic};

use crate::measure::mixture::Mixture;
use crate::measure::samples::Path;
use crate::measure::{BIN_NS, Bin, Latency, PartitionRow, PhaseRow, ReaderRow, Totals};
use crate::reduced::classify::ClassifiedSeries;
use crate::reduced::run::ReducedRun;
use crate::result::reduction::Source;

/// The samples that give a load new latencies on a path. A run without windows keeps the timeline's latencies.
fn series_of<'a>(run: ReducedRun<'a>, load: &str, path: &Path) -> Option<&'a ClassifiedSeries> {
    if run.full_size.windows.is_empty() { None } else { run.classified.get(load, path) }
}

/// The combined latency distribution of the records in a period.
pub(super) fn mix(classified: &ClassifiedSeries, time: &Range<u64>) -> Mixture {
    let mut mixture = Mixture::default();
    let mut represented: SortedMap<u16, u64> = SortedMap::new();
    for sample in classified.series.within(time) {
        match sample.window {
            Some(window) => *represented.entry(window).or_default() += 1,
            None => mixture.add_sample(sample),
        }
    }
    for (window, samples) in represented {
        let reference = classified.references[usize::from(window)].as_ref().expect("a rule needs a reference");
        mixture.add_distribution(&reference.distribution, samples);
    }
    mixture
}

/// The produce latency of all loads in the measured phases.
pub(super) fn overall(run: ReducedRun<'_>) -> Latency {
    let of_timeline = run.timeline.measured.overall;
    if run.full_size.windows.is_empty() {
        return of_timeline;
    }

    let mut overall = Mixture::default();
    for row in run.timeline.measured.phases.iter().filter(|row| row.measured) {
        if let Some(series) = run.classified.get(&row.load, &Path::Produce) {
            overall.add_distribution(&mix(series, &(row.start_ns..row.end_ns)), row.offered);
        }
    }
    Latency { samples: of_timeline.samples, censored: of_timeline.censored, ..overall.summarize() }
}

pub(super) fn of_reader(run: ReducedRun<'_>, reader: ReaderRow) -> ReaderRow {
    let path = Path::Reader(reader.reader.clone());
    let phases = Vec::from_iter(reader.phases.into_iter().map(|row| of_phase(run, row, &path)));
    ReaderRow { e2e: Totals::of(phases.iter().filter(|row| row.measured)).e2e, phases, ..reader }
}

pub(super) fn of_bin(run: ReducedRun<'_>, bin: Bin) -> Bin {
    let time = bin.at_ns..bin.at_ns + BIN_NS;
    let mixed = |path: Path| series_of(run, &bin.load, &path).map(|series| mix(series, &time).summarize());
    Bin {
        latency: mixed(Path::Produce).unwrap_or(bin.latency),
        service: mixed(Path::Service).unwrap_or(bin.service),
        e2e: mixed(Path::EndToEnd).unwrap_or(bin.e2e),
        ..bin
    }
}

/// Returns the row with the combined latencies. Its end-to-end latency is that of `e2e_path`.
pub(super) fn of_phase(run: ReducedRun<'_>, mut row: PhaseRow, e2e_path: &Path) -> PhaseRow {
    let time = row.start_ns..row.end_ns;
    let mixed = |path: &Path| series_of(run, &row.load, path).map(|series| mix(series, &time));

    if let Some(mut mixture) = mixed(&Path::Produce) {
        row.latency = mixture.summarize();
        row.delivery.latency_buckets = mixture.buckets();
        row.delivery.censored_us = mixture.censored_us;
    }
    if let Some(mut mixture) = mixed(e2e_path) {
        row.e2e = mixture.summarize();
        row.delivery.e2e_buckets = mixture.buckets();
        row.delivery.censored_e2e_us = mixture.censored_us;
    }
    if let Some(mut mixture) = mixed(&Path::Service) {
        row.service = mixture.summarize();
    }
    if let Some(mut mixture) = mixed(&Path::ScheduleLag) {
        row.schedule_lag = mixture.summarize();
    }

    let from_us = [&Path::Produce, e2e_path].map(|path| unmeasured_from_us(run, &row, path));
    if from_us != [None; 2] {
        row.delivery.unmeasured_from_us = Some(from_us.map(|from_us| from_us.unwrap_or(row.e2e.max_us + 1)));
    }
    row
}

/// The lowest percentile of a row that the records of unmeasured states could raise. `None` without such records.
fn unmeasured_from_us(run: ReducedRun<'_>, row: &PhaseRow, path: &Path) -> Option<u64> {
    let time = row.start_ns..row.end_ns;
    let series = run.classified.get(&row.load, path)?;
    let unmeasured = series.unmeasured(&time, run.full_size).count();
    if unmeasured == 0 {
        return None;
    }

    let mut mixture = mix(series, &time);
    mixture.summarize();
    Some(mixture.lowest_of_slowest(unmeasured as f64))
}

/// Gives each partition the p99 of a window, unless the partition's own p99 is high enough to be a real delay.
pub(super) fn of_partitions(run: ReducedRun<'_>) -> Vec<PartitionRow> {
    let of_partition = |row: &PartitionRow| {
        let load = run.classified.loads.values().find(|load| load.topic == row.topic());
        let combined = |path: Path, micros: u64| {
            let Some(series) = load.and_then(|load| load.paths.get(&path)) else { return micros };
            let rules = series.rules.iter().flatten().filter(|rule| micros * 1_000 <= rule.threshold_ns);
            let references = rules.filter_map(|rule| series.references[rule.window].as_ref());
            references.map(|reference| reference.summary.p99_us).max().unwrap_or(micros)
        };
        PartitionRow {
            p99_us: combined(Path::Produce, row.p99_us),
            e2e_p99_us: row.e2e_p99_us.map(|micros| combined(Path::EndToEnd, micros)),
            ..row.clone()
        }
    };
    run.timeline.delivery.partitions.iter().map(of_partition).collect()
}

/// Says for each latency metric whether its value comes from the windows, the timeline, or both.
pub(super) fn sources(run: ReducedRun<'_>) -> Vec<(Metric, Source)> {
    let source_of = |path: Path| {
        let rows = run.timeline.measured.phases.iter().filter(|row| row.measured);
        let parts =
            rows.filter_map(|it| Some(series_of(run, &it.load, &path)?.series.within(&(it.start_ns..it.end_ns))));
        let sources = parts.flatten().map(|it| if it.window.is_some() { Source::Window } else { Source::Timeline });
        sources.reduce(Source::join).unwrap_or_default()
    };

    let produce = source_of(Path::Produce);
    let e2e = source_of(Path::EndToEnd);
    let mut all = vec![(Metric::ServiceP99, source_of(Path::Service)), (Metric::LateP99, source_of(Path::ScheduleLag))];
    for &(_, statistic) in Statistic::WORDS {
        all.extend([(Metric::Produce(statistic), produce), (Metric::EndToEnd(statistic), e2e)]);
    }
    all
}
