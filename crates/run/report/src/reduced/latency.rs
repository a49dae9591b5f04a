//! Recomputes the latencies of a result from the timeline and the windows. Each record of the timeline has the same
//! weight. A delayed record contributes its own latency, and any other record the whole distribution of its window.

use std::ops::Range;

use collections::SortedMap;
use scenario::{Metric, Statistic};

use crate::measure::mixture::Mixture;
use crate::measure::samples::Path;
use crate::measure::{BIN_NS, Latency, PhaseRow, Totals};
use crate::reduced::classify::{Classified, ClassifiedSeries};
use crate::reduced::input::FullSize;
use crate::result::measurements::Measurements;
use crate::result::reduction::Source;

pub(super) fn rewrite(run: &mut Measurements, classified: &Classified) {
    let mut overall = Mixture::default();
    for row in &mut run.measured.phases {
        rewrite_row(row, &Path::EndToEnd, classified);
        if let Some(series) = classified.get(&row.load, &Path::Produce)
            && row.measured
        {
            overall.add_distribution(&mix(series, &(row.start_ns..row.end_ns)), row.offered);
        }
    }
    let Latency { samples, censored, .. } = run.measured.overall;
    run.measured.overall = Latency { samples, censored, ..overall.summarize() };

    for reader in &mut run.delivery.readers {
        let path = Path::Reader(reader.reader.clone());
        for row in &mut reader.phases {
            rewrite_row(row, &path, classified);
        }
        reader.e2e = Totals::of(reader.phases.iter().filter(|row| row.measured)).e2e;
    }

    for bin in &mut run.measured.bins {
        let time = bin.at_ns..bin.at_ns + BIN_NS;
        let columns =
            [(Path::Produce, &mut bin.latency), (Path::Service, &mut bin.service), (Path::EndToEnd, &mut bin.e2e)];
        for (path, latency) in columns {
            if let Some(series) = classified.get(&bin.load, &path) {
                *latency = mix(series, &time).summarize();
            }
        }
    }

    rewrite_partitions(run, classified);
    record_sources(run, classified);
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

fn rewrite_row(row: &mut PhaseRow, e2e_path: &Path, classified: &Classified) {
    let time = row.start_ns..row.end_ns;
    let mixed = |path: &Path| classified.get(&row.load, path).map(|series| mix(series, &time));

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
}

/// Marks the percentiles that the records of unmeasured states could raise.
pub(super) fn mark_lower_bounds(run: &mut Measurements, classified: &Classified, full_size: &FullSize) {
    let mark = |row: &mut PhaseRow, e2e_path: &Path| {
        let time = row.start_ns..row.end_ns;
        let from_us = [&Path::Produce, e2e_path].map(|path| {
            let series = classified.get(&row.load, path)?;
            let unmeasured = series.unmeasured(&time, full_size).count();
            (unmeasured > 0).then(|| {
                let mut mixture = mix(series, &time);
                mixture.summarize();
                mixture.lowest_of_slowest(unmeasured as f64)
            })
        });
        if from_us != [None; 2] {
            row.delivery.unmeasured_from_us = Some(from_us.map(|from_us| from_us.unwrap_or(row.e2e.max_us + 1)));
        }
    };

    for row in &mut run.measured.phases {
        mark(row, &Path::EndToEnd);
    }
    for reader in &mut run.delivery.readers {
        for row in &mut reader.phases {
            mark(row, &Path::Reader(reader.reader.clone()));
        }
    }
}

/// Replaces a partition's p99 with the p99 of a window, unless the partition's p99 is high enough to be a real delay.
fn rewrite_partitions(run: &mut Measurements, classified: &Classified) {
    for row in &mut run.delivery.partitions {
        let topic = row.partition.rsplit_once('/').map_or("", |(topic, _)| topic);
        let Some(load) = classified.loads.values().find(|load| load.topic == topic) else { continue };
        let corrected = |path: Path, micros: u64| {
            let Some(series) = load.paths.get(&path) else { return micros };
            let rules = series.rules.iter().flatten().filter(|rule| micros * 1_000 <= rule.threshold_ns);
            let references = rules.filter_map(|rule| series.references[rule.window].as_ref());
            references.map(|reference| reference.summary.p99_us).max().unwrap_or(micros)
        };
        row.p99_us = corrected(Path::Produce, row.p99_us);
        row.e2e_p99_us = row.e2e_p99_us.map(|micros| corrected(Path::EndToEnd, micros));
    }
}

/// Records for each latency metric whether its value comes from the windows, the timeline, or both.
fn record_sources(run: &mut Measurements, classified: &Classified) {
    let statistics = || Statistic::WORDS.iter().map(|(_, statistic)| *statistic);
    for (path, metrics) in [
        (Path::Produce, Vec::from_iter(statistics().map(Metric::Produce))),
        (Path::EndToEnd, Vec::from_iter(statistics().map(Metric::EndToEnd))),
        (Path::Service, vec![Metric::ServiceP99]),
        (Path::ScheduleLag, vec![Metric::LateP99]),
    ] {
        let rows = run.measured.phases.iter().filter(|row| row.measured);
        let parts =
            rows.filter_map(|it| Some(classified.get(&it.load, &path)?.series.within(&(it.start_ns..it.end_ns))));
        let sources = parts.flatten().map(|it| if it.window.is_some() { Source::Window } else { Source::Timeline });
        let source = sources.reduce(Source::join).unwrap_or_default();
        run.reduction.sources.extend(metrics.into_iter().map(|metric| (metric.name(), source)));
    }
}
