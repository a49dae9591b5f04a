//! Summarizes one load on one [`Path`] in a full-size window: the latencies, the lag, and whether a backlog grows.

use std::ops::Range;

use protocol::run_time::MILLISECOND;

use crate::measure::Latency;
use crate::measure::mixture::Mixture;
use crate::measure::samples::{Path, Sample, Series};
use crate::reduced::input::{FullSizeWindow, Pace, PauseTrial};

/// The lag is sampled at this many instants. The number is prime, so that the instants do not align with a periodic
/// timer.
const LAG_INSTANTS: u64 = 199;

/// A backlog grows if the mean latency rises from each quarter of a window to the next, and the total rise exceeds
/// three minimums: a factor, a time, and a share of the elapsed time.
const MIN_GROWTH_FACTOR: f64 = 1.5;
const MIN_GROWTH_NS: f64 = (5 * MILLISECOND) as f64;
const MIN_SLOPE: f64 = 0.02;
const MIN_SAMPLES_FOR_GROWTH: usize = 40;

/// A backlog that grew throughout a window, or that had not drained when the window's run ended.
#[derive(Clone, Copy)]
pub(super) struct Growth {
    /// The mean latency in the last quarter of the window.
    pub reached_ns: f64,
    /// The seconds of latency that each second adds.
    pub slope: f64,
}

/// The full-size behaviour of one load on one path, which replaces the timeline's behaviour in a steady state.
pub(super) struct Reference {
    pub distribution: Mixture,
    pub summary: Latency,
    /// The number of acknowledged records that had not been consumed yet, at evenly spaced instants.
    pub lag: Vec<u64>,
    pub growth: Option<Growth>,
    /// Whether the latency is higher in the last quarter than in the first. Unlike `growth`, this may be chance.
    pub is_rising: bool,
}

impl Reference {
    /// `None` if the window has no samples for this load and path.
    pub fn measure(window: &FullSizeWindow, load: &str, path: &Path) -> Option<Self> {
        let series = window.samples.get(load, path)?;
        let mut time = window.time.clone();
        if window.light_loads.iter().any(|name| name == load) {
            time.start = window.light_from_ns;
        }
        let samples = series.within(&time);
        if samples.is_empty() {
            return None;
        }

        let end_ns = window.result.measurements.windows.last()?.end_ns;
        let growth = if window.pace == Pace::Given { find_growth(samples, end_ns) } else { None };
        let is_rising =
            window.pace == Pace::Given && mean_of_quarter(samples, 3) > mean_of_quarter(samples, 0) + MIN_GROWTH_NS;
        let mut distribution = with_pauses(samples, series, &window.pauses);
        Some(Self {
            summary: distribution.summarize(),
            distribution,
            lag: read_lag(&series.0, &time),
            growth,
            is_rising,
        })
    }
}

/// A load and a path on which its records fall behind.
#[derive(PartialEq, Eq)]
pub struct Backlog {
    load: String,
    path: Path,
}

impl FullSizeWindow {
    /// The loads and paths that seem to fall behind. In a short window that can be chance.
    pub fn find_backlogs(&self) -> Vec<Backlog> {
        let paths = self.samples.0.iter().flat_map(|(load, paths)| paths.keys().map(move |path| (load, path)));
        let growing =
            paths.filter(|(load, path)| Reference::measure(self, load, path).is_some_and(|it| it.growth.is_some()));
        growing.map(|(load, path)| Backlog { load: load.clone(), path: path.clone() }).collect()
    }
}

/// The distribution of the steady samples, mixed with those of each pause trial by its share of the time.
fn with_pauses(steady: &[Sample], series: &Series, trials: &[PauseTrial]) -> Mixture {
    const WHOLE: u64 = 1_000_000;

    let total_share = trials.iter().map(|trial| trial.share).sum::<f64>().max(1.0);
    let mut mixture = Mixture::default();
    let mut rest = WHOLE;
    for trial in trials {
        let samples = series.within(&trial.time);
        let weight = (trial.share / total_share * WHOLE as f64) as u64;
        if !samples.is_empty() && weight > 0 {
            mixture.add_distribution(&Mixture::compress(samples), weight);
            rest -= weight;
        }
    }
    mixture.add_distribution(&Mixture::compress(steady), rest);
    mixture
}

/// The mean latency in one quarter of the samples, counted from 0.
pub(super) fn mean_of_quarter(samples: &[Sample], quarter: usize) -> f64 {
    let part = &samples[samples.len() * quarter / 4..samples.len() * (quarter + 1) / 4];
    part.iter().map(|sample| sample.nanos as f64).sum::<f64>() / part.len().max(1) as f64
}

fn find_growth(samples: &[Sample], end_ns: u64) -> Option<Growth> {
    let means = [0, 1, 2, 3].map(|quarter| mean_of_quarter(samples, quarter));
    let rise = means[3] - means[0];
    let elapsed = (samples.last()?.at_ns - samples[0].at_ns).max(1) as f64 * 0.75;
    let slope = rise / elapsed;

    // There is a backlog if the latency keeps rising, or if more than 1 % of the records never finished.
    let is_steep = means[3] > means[0] * MIN_GROWTH_FACTOR && rise > MIN_GROWTH_NS && slope > MIN_SLOPE;
    let keeps_rising = samples.len() >= MIN_SAMPLES_FOR_GROWTH && means.is_sorted() && is_steep;
    let unfinished = samples.iter().filter(|sample| sample.at_ns + sample.nanos >= end_ns).count();
    (keeps_rising || unfinished * 100 > samples.len()).then_some(Growth { reached_ns: means[3], slope })
}

fn read_lag(samples: &[Sample], time: &Range<u64>) -> Vec<u64> {
    let step = ((time.end - time.start) / LAG_INSTANTS).max(1);
    count_waiting(samples.iter(), time.start, step, LAG_INSTANTS as usize)
}

/// Counts the records that were acknowledged but not yet consumed, at `count` instants from `first_ns` on.
pub(super) fn count_waiting<'a>(
    samples: impl Iterator<Item = &'a Sample>,
    first_ns: u64,
    step_ns: u64,
    count: usize,
) -> Vec<u64> {
    let next_instant = |at_ns: u64| (at_ns.saturating_sub(first_ns).div_ceil(step_ns) as usize).min(count);
    let mut changes = vec![0i64; count + 1];
    for sample in samples {
        let arrival_ns = (sample.at_ns + sample.nanos).max(sample.done_ns);
        changes[next_instant(sample.done_ns)] += 1;
        changes[if sample.is_censored { count } else { next_instant(arrival_ns) }] -= 1;
    }

    let mut waiting = 0;
    let mut counts = Vec::with_capacity(count);
    for change in &changes[..count] {
        waiting += change;
        counts.push(waiting.cast_unsigned());
    }
    counts
}

#[test]
fn a_backlog_is_detected_only_if_the_latency_keeps_rising_or_records_never_finish() {
    let grows = |millis: fn(u64) -> u64| {
        let sample = |at| Sample { at_ns: at * MILLISECOND, nanos: millis(at) * MILLISECOND, ..Sample::default() };
        find_growth(&Vec::from_iter((0..1_000).map(sample)), 3_000 * MILLISECOND).is_some()
    };
    assert!(grows(|at| 10 + at / 10));
    assert!(grows(|at| 3_000 - at), "nothing ends before the run does");
    assert!(!grows(|_| 800), "high but steady");
    assert!(!grows(|at| if (500..700).contains(&at) { 300 } else { 10 }), "one pause");
}
