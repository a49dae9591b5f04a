//! Extracts the points of a curve from the result of a run. The result may have been stored by an earlier release.

use std::ops::Range;

use collections::{SortedMap, StableSort};
use history::Seconds;
use scenario::Metric;

use super::series::Series;
use crate::measure::operations::{BrokerUsage, MovedKeys};
use crate::measure::smooth::smooth;
use crate::measure::{BIN_NS, Bin, FaultRow, GroupRow, GroupSize, Latency, ReaderRow, Window};
use crate::result::decided::RunResult;
use crate::result::rows::SloRow;
use crate::stored::result::StoredResult;

/// Multiplying the count in one time bin by this number gives a rate per second.
const PER_SECOND: f64 = history::counts::BINS_IN_SECOND as f64;
/// Bounds the points of a curve, however long the merged bins of a stored result are.
const MAX_POINTS_PER_BIN: u64 = 1_024;

#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Point {
    pub seconds: f64,
    pub value: f64,
    /// Whether the true value may be higher, because some records never finished.
    pub is_lower_bound: bool,
}

impl Point {
    const fn exact(seconds: f64, value: f64) -> Self {
        Self { seconds, value, is_lower_bound: false }
    }

    /// The point at the middle of the bin that begins at this instant.
    fn of_bin(at_ns: u64, value: f64) -> Self {
        Self::exact(Seconds(at_ns.saturating_add(BIN_NS / 2)).as_f64(), value)
    }

    /// The points of a bin that may be merged: one for each bin that it replaces, so that all times weigh the same.
    fn of_merged(time: &Range<u64>, value: f64) -> impl Iterator<Item = Self> + use<> {
        let step_ns = ((time.end - time.start) / MAX_POINTS_PER_BIN).max(BIN_NS);
        time.clone().step_by(step_ns as usize).map(move |at_ns| Self::of_bin(at_ns, value))
    }
}

/// Gives each item the time up to the next one. The last item has the length of a bin that is not merged.
fn with_times<T>(items: impl Iterator<Item = (u64, T)>) -> impl Iterator<Item = (Range<u64>, T)> {
    let mut items = items.peekable();
    std::iter::from_fn(move || {
        let (at_ns, item) = items.next()?;
        let next_ns = items.peek().map_or(0, |(next_ns, _)| *next_ns);
        Some((at_ns..next_ns.max(at_ns.saturating_add(BIN_NS)), item))
    })
}

/// Selects the workload or the consumer group that a curve shows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Part<'a> {
    /// All loads or groups: the sum of their rates and counts, and the worst of their latencies.
    All,
    Load(&'a str),
    Group(&'a str),
}

/// The parts of a result that change over time.
pub struct Run<'a> {
    pub windows: &'a [Window],
    pub faults: &'a [FaultRow],
    pub bins: &'a [Bin],
    pub groups: &'a [GroupRow],
    sizes: Vec<GroupSize>,
    readers: &'a [ReaderRow],
    moved_keys: &'a [MovedKeys],
    pub(super) brokers: &'a BrokerUsage,
    pub(super) slos: &'a [SloRow],
}

impl<'a> Run<'a> {
    pub fn of(result: &'a RunResult) -> Self {
        let measured = &result.measurements.measured;
        Self {
            windows: &result.measurements.windows,
            faults: &measured.faults,
            bins: &measured.bins,
            groups: &measured.groups,
            sizes: result.measurements.delivery.group_sizes.clone(),
            readers: &result.measurements.delivery.readers,
            moved_keys: &result.measurements.operations.moved_keys,
            brokers: &result.measurements.operations.brokers,
            slos: &result.evaluation.slo,
        }
    }

    pub fn of_stored(result: &'a StoredResult) -> Self {
        let measured = &result.measured;
        let groups = measured.groups.as_deref().unwrap_or_default();
        let delivery = result.usage.as_ref().and_then(|usage| usage.delivery.as_ref());
        let sizes = match delivery {
            Some(delivery) if !delivery.group_sizes.is_empty() => delivery.group_sizes.clone(),
            _ => GroupSize::of_rebalances(groups),
        };
        Self {
            windows: &result.windows,
            faults: &measured.faults,
            bins: &measured.bins,
            groups,
            sizes,
            readers: delivery.map_or(&[], |delivery| delivery.readers.as_slice()),
            moved_keys: &result.operations.moved_keys,
            brokers: &result.operations.brokers,
            slos: &result.slo,
        }
    }

    /// When the scenario's first phase began, in seconds.
    pub fn start(&self) -> f64 {
        let first = self.windows.iter().find(|window| !window.is_setup());
        first.map_or(0.0, |window| Seconds(window.start_ns).as_f64())
    }

    /// When the scenario's last phase ended, in seconds.
    pub fn end(&self) -> f64 {
        self.windows.last().map_or(0.0, |window| Seconds(window.end_ns).as_f64())
    }

    /// The points of a series, in order of time. There are none if the run has no data for this series and part.
    pub fn points(&self, series: Series, part: Part<'_>) -> Vec<Point> {
        let bins = Bins::of(self.bins, part);
        let smoothed = |counter: fn(&Bin) -> u64, factor| bins.smoothed(counter, factor, self.faults);
        match series {
            Series::Throughput => smoothed(|bin| bin.acked, 1.0),
            Series::Offered => smoothed(|bin| bin.offered, 1.0),
            Series::Consumed if bins.total(|bin| bin.consumed) > 0.0 => smoothed(|bin| bin.consumed, 1.0),
            Series::Consumed => Vec::new(),
            Series::Errors => bins.rates(|bin| bin.errors, 1.0),
            Series::Megabytes => smoothed(|bin| bin.bytes, 1e-6),
            Series::P50 => bins.worst_latency(|bin| &bin.latency, |latency| latency.p50_us),
            Series::P99 => bins.worst_latency(|bin| &bin.latency, |latency| latency.p99_us),
            Series::Max => bins.worst_latency(|bin| &bin.latency, |latency| latency.max_us),
            Series::E2eP50 => bins.worst_latency(|bin| &bin.e2e, |latency| latency.p50_us),
            Series::E2eP99 => bins.worst_latency(|bin| &bin.e2e, |latency| latency.p99_us),
            Series::Lag => match part {
                Part::Group(name) => self.lag_of_group(name),
                _ if bins.has_consumers() => bins.lag(),
                _ => Vec::new(),
            },
            Series::Consumers => self.consumers(part),
            Series::UnderReplicated => bins.under_replicated(),
            Series::OfBrokers(metric) => self.broker_usage(None, metric),
            Series::Repeated => self.repeated(part),
            Series::MovedKeys => self.running_total(self.moved_keys.iter().map(|row| (row.moved, &row.moved_by_bin))),
        }
    }

    /// The running total of the records that groups processed more than once.
    fn repeated(&self, part: Part<'_>) -> Vec<Point> {
        let is_group = |row: &&ReaderRow| row.queue.is_some() || self.groups.iter().any(|it| it.group == row.reader);
        let is_chosen = |row: &&ReaderRow| part == Part::All || part == Part::Group(&row.reader);
        let rows = self.readers.iter().filter(is_group).filter(is_chosen);
        self.running_total(rows.map(|row| (row.repeated, &row.repeated_by_bin)))
    }

    /// Adds up counters, each given as its total and its counts by bin. There are no points if a total lacks its bins,
    /// as in the results of earlier releases.
    fn running_total(&self, counters: impl Iterator<Item = (u64, &'a Vec<(u64, u64)>)>) -> Vec<Point> {
        let mut counts: SortedMap<u64, f64> = SortedMap::new();
        for (total, by_bin) in counters {
            if total > 0 && by_bin.is_empty() {
                return Vec::new();
            }
            // The curve spans the whole run, even if nothing was counted.
            let edges = [(0, 0), (self.windows.last().map_or(0, |window| window.end_ns), 0)];
            for (at_ns, count) in by_bin.iter().chain(&edges) {
                *counts.entry(*at_ns).or_default() += *count as f64;
            }
        }

        let mut total = 0.0;
        let mut points = Vec::new();
        for (at_ns, count) in &counts {
            let seconds = Seconds(*at_ns).as_f64();
            points.push(Point::exact(seconds, total));
            total += count;
            points.push(Point::exact(seconds, total));
        }
        points
    }

    /// The values of one broker, or the highest values of all brokers.
    pub(super) fn broker_usage(&self, broker: Option<&str>, metric: Metric) -> Vec<Point> {
        let series = self.brokers.series(broker, metric);
        series.into_iter().map(|(at_ns, value)| Point::exact(Seconds(at_ns).as_f64(), value as f64)).collect()
    }

    /// The rate of a counter over all workloads, without smoothing.
    pub(crate) fn exact_rates(&self, counter: fn(&Bin) -> u64) -> Vec<Point> {
        Bins::of(self.bins, Part::All).rates(counter, 1.0)
    }

    /// The lag of one consumer in one topic.
    pub fn lag_of_consumer(&self, row: &ReaderRow) -> Vec<Point> {
        let start_ns = self.windows.first().map_or(0, |window| window.start_ns);
        row.lag_by_bin.iter().zip(0..).map(|(lag, bin)| Point::of_bin(start_ns + bin * BIN_NS, *lag as f64)).collect()
    }

    fn lag_of_group(&self, name: &str) -> Vec<Point> {
        let Some(group) = self.groups.iter().find(|row| row.group == name) else { return Vec::new() };
        let lag = with_times(group.lag.iter().copied());
        lag.flat_map(|(time, records)| Point::of_merged(&time, records as f64)).collect()
    }

    /// The number of group members as a step curve, from the start of the run to the end of its phases.
    fn consumers(&self, part: Part<'_>) -> Vec<Point> {
        let is_chosen = |size: &&GroupSize| part == Part::All || part == Part::Group(&size.group);
        let mut changes: Vec<&GroupSize> = self.sizes.iter().filter(is_chosen).collect();
        if changes.is_empty() {
            return Vec::new();
        }
        changes.stable_sort_by_key(|size| size.at_ns);
        let mut members_by_group = SortedMap::new();
        let mut value = 0.0;
        let mut points = vec![Point::exact(0.0, value)];
        for change in changes {
            let seconds = Seconds(change.at_ns).as_f64();
            points.push(Point::exact(seconds, value));
            members_by_group.insert(&change.group, f64::from(change.members));
            value = members_by_group.values().sum();
            points.push(Point::exact(seconds, value));
        }
        points.push(Point::exact(self.end(), value));
        points
    }
}

/// The time bins of the selected workloads, keyed by their start time.
struct Bins<'a>(SortedMap<u64, Vec<&'a Bin>>);

impl<'a> Bins<'a> {
    fn of(all: &'a [Bin], part: Part<'_>) -> Self {
        let mut by_time: SortedMap<u64, Vec<&Bin>> = SortedMap::new();
        for bin in all {
            if part == Part::All || part == Part::Load(&bin.load) {
                by_time.entry(bin.at_ns).or_default().push(bin);
            }
        }
        Self(by_time)
    }

    fn by_time(&self) -> impl Iterator<Item = (Range<u64>, &[&'a Bin])> {
        with_times(self.0.iter().map(|(at_ns, bins)| (*at_ns, bins.as_slice())))
    }

    /// Whether any record of these workloads was consumed.
    fn has_consumers(&self) -> bool {
        self.0.values().flatten().any(|bin| bin.e2e.samples > 0)
    }

    /// The number of under-replicated partitions. It is the same in the bin of every workload, so the first bin is
    /// used.
    fn under_replicated(&self) -> Vec<Point> {
        self.by_time().flat_map(|(time, bins)| Point::of_merged(&time, bins[0].under_replicated.into())).collect()
    }

    fn lag(&self) -> Vec<Point> {
        let sum = |bins: &[&Bin]| bins.iter().map(|bin| bin.lag as f64).sum();
        self.by_time().flat_map(|(time, bins)| Point::of_merged(&time, sum(bins))).collect()
    }

    fn total(&self, counter: fn(&Bin) -> u64) -> f64 {
        self.0.values().flatten().map(|bin| counter(bin) as f64).sum()
    }

    /// The rate of a counter per second, multiplied by `factor`.
    fn rates(&self, counter: fn(&Bin) -> u64, factor: f64) -> Vec<Point> {
        let mut points = Vec::new();
        for (time, bins) in self.by_time() {
            let sum: f64 = bins.iter().map(|bin| counter(bin) as f64).sum();
            points.extend(Point::of_merged(&time, sum * factor / Seconds(time.end - time.start).as_f64()));
        }
        points
    }

    /// The smoothed rate of a counter per second, multiplied by `factor`.
    fn smoothed(&self, counter: fn(&Bin) -> u64, factor: f64, faults: &[FaultRow]) -> Vec<Point> {
        let mut points = self.rates(counter, factor);
        let count_per_record = (self.total(counter) / self.total(|bin| bin.offered).max(1.0)).max(1.0);
        let rates: Vec<f64> = points.iter().map(|point| point.value).collect();
        let index_of = |at_ns: u64| points.partition_point(|it| it.seconds < Seconds(at_ns / BIN_NS * BIN_NS).as_f64());
        let causes = Vec::from_iter(faults.iter().flat_map(|row| [row.span.start_ns, row.span.end_ns]).map(index_of));

        for (point, rate) in points.iter_mut().zip(smooth(&rates, count_per_record * factor * PER_SECOND, &causes)) {
            point.value = rate;
        }
        points
    }

    /// The highest value of a latency statistic among the workloads at each time. A time without samples has no point.
    fn worst_latency(&self, latency: fn(&Bin) -> &Latency, micros: fn(&Latency) -> u64) -> Vec<Point> {
        let mut points = Vec::new();
        for (time, bins) in self.by_time() {
            let sampled = bins.iter().map(|bin| latency(bin)).filter(|latency| latency.samples > 0);
            if let Some(worst_latency) = sampled.map(micros).max() {
                let is_lower_bound = bins.iter().any(|bin| latency(bin).censored > 0);
                let own = Point::of_merged(&time, worst_latency.max(1) as f64);
                points.extend(own.map(|point| Point { is_lower_bound, ..point }));
            }
        }
        points
    }
}
