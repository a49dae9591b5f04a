//! Replaces the timeline's consumer lag with the lag of a window, where the timeline's lag is an artifact.
//!
//! While a delayed record waits, the timeline's lag is a real backlog and is kept. At other times it only counts the
//! large records that are being processed.

use collections::SortedMap;
use protocol::run_time::SECOND;

use crate::measure::lag_trend::LagTrend;
use crate::measure::samples::Path;
use crate::measure::{BIN_NS, Bin, GroupRow, PhaseRow, ReaderRow, lag_max};
use crate::reduced::classify::ClassifiedSeries;
use crate::reduced::input::FullSize;
use crate::reduced::reference::count_waiting;
use crate::reduced::run::ReducedRun;
use crate::result::reduction::Source;

/// The timeline's tables that show a lag, with the combined lag.
pub(super) struct Lag {
    pub readers: Vec<ReaderRow>,
    pub groups: Vec<GroupRow>,
    pub phases: Vec<PhaseRow>,
    pub bins: Vec<Bin>,
    /// Where the highest lag of the measured phases comes from.
    pub source: Source,
}

impl Lag {
    pub fn of(run: ReducedRun<'_>) -> Self {
        let measured = &run.timeline.measured;
        let mut lag = Self {
            readers: run.timeline.delivery.readers.clone(),
            groups: measured.groups.clone(),
            phases: measured.phases.clone(),
            bins: measured.bins.clone(),
            source: Source::Timeline,
        };
        if let Some(first) = measured.bins.first()
            && !run.full_size.windows.is_empty()
        {
            lag.combine_readers(run, first.at_ns);
            lag.derive_tables(run.timeline.windows.last().map_or(first.at_ns, |window| window.end_ns));
        }
        lag
    }

    fn combine_readers(&mut self, run: ReducedRun<'_>, origin_ns: u64) {
        let ReducedRun { timeline, classified, full_size, .. } = run;
        let mut peak = 0;
        self.source = Source::Window;
        for reader in &mut self.readers {
            // Count the delayed records that wait in each bin, and the unread records that the topic had at the start.
            let path = Path::Reader(reader.reader.clone());
            let loads = classified.loads.values().filter(|load| load.topic == reader.topic);
            let all_series = Vec::from_iter(loads.filter_map(|load| load.paths.get(&path)));
            let delayed = all_series.iter().flat_map(|it| &it.series.0).filter(|sample| sample.window.is_none());
            let mut backlog = count_waiting(delayed, origin_ns + BIN_NS, BIN_NS, reader.lag_by_bin.len());
            let initial = scenario::initial_load(&reader.topic);
            for (records, bin) in backlog.iter_mut().zip(self.bins.iter().filter(|bin| bin.load == initial)) {
                *records += bin.lag;
            }

            // Use the window's lag in each bin that has no backlog, or where the window's lag is higher.
            let mut source = Source::Timeline;
            for (bin, lag) in reader.lag_by_bin.iter_mut().enumerate() {
                let at_ns = origin_ns + bin as u64 * BIN_NS;
                let started_periods = full_size.periods.partition_point(|period| period.time.start <= at_ns);
                let Some(period) = started_periods.checked_sub(1) else { continue };

                let steady = steady_lag(&all_series, full_size, period, bin);
                source = Source::Timeline;
                if let Some(steady) = steady.filter(|steady| backlog[bin] == 0 || *steady > *lag) {
                    *lag = steady;
                    source = Source::Window;
                }
                if full_size.periods[period].is_measured && *lag > peak {
                    peak = *lag;
                    self.source = source;
                }
            }
            if source == Source::Window {
                update_final_lag(reader);

                // A consumer commits only between polls. While it processes one large simulated record, its commit
                // only seems overdue.
                let has_long_polls = all_series.iter().any(|series| series.grain_ns > SECOND);
                if let Some(commits) = &mut reader.commits
                    && has_long_polls
                    && commits.last_error.is_none()
                    && timeline.measured.faults.is_empty()
                {
                    commits.uncommitted = 0;
                    commits.uncommitted_since_ns = None;
                }
            }

            for trend in &mut reader.lag_trends {
                let Some(phase) = timeline.windows.iter().find(|window| window.name == trend.phase) else { continue };
                let remeasured = LagTrend::measure(phase, &reader.topic, &self.bins, &reader.lag_by_bin);
                trend.growth = remeasured.map_or(0, |remeasured| remeasured.growth);
            }
        }
    }

    /// Computes the lag of groups, bins and phases from the lag of the consumers.
    fn derive_tables(&mut self, end_ns: u64) {
        let Self { readers, groups, phases, bins, .. } = self;
        for group in groups {
            let own = Vec::from_iter(readers.iter().filter(|reader| reader.reader == group.group));
            for (bin, (_, lag)) in group.lag.iter_mut().enumerate() {
                *lag = own.iter().filter_map(|reader| reader.lag_by_bin.get(bin)).sum();
            }
        }

        let mut bins_by_topic: SortedMap<String, Vec<_>> = SortedMap::new();
        for of_load in bins.chunk_by_mut(|one, next| one.load == next.load) {
            bins_by_topic.entry(of_load[0].topic.clone()).or_default().push(of_load);
        }

        // A topic has the lag of its slowest consumer, divided evenly among the loads that produce to the topic.
        for (topic, mut loads) in bins_by_topic {
            let own = Vec::from_iter(readers.iter().filter(|reader| reader.topic == topic));
            let count = loads.len() as u64;
            for bin in 0..loads[0].len() {
                let slowest = own.iter().filter_map(|reader| reader.lag_by_bin.get(bin)).max().copied().unwrap_or(0);
                if loads.iter().map(|bins| bins[bin].lag).sum::<u64>() != slowest {
                    for (bins, number) in loads.iter_mut().zip(0..) {
                        bins[bin].lag = (slowest + number) / count;
                    }
                }
            }
            for row in phases.iter_mut().filter(|row| row.topic == topic) {
                let bins = loads.iter().flat_map(|bins| bins.iter());
                row.lag_max = lag_max(bins.filter(|bin| bin.has_lag_of(row.start_ns..row.end_ns, end_ns))).unwrap_or(0);
            }
        }
    }
}

/// A consumer's lag in one bin according to the windows. `None` if a load that produces in this period has no window.
fn steady_lag(all_series: &[&ClassifiedSeries], full_size: &FullSize, period: usize, bin: usize) -> Option<u64> {
    let mut sum = 0;
    for series in all_series.iter().filter(|it| !it.series.within(&full_size.periods[period].time).is_empty()) {
        let lag = &series.references[series.rules[period]?.window].as_ref()?.lag;
        sum += lag[bin % lag.len()];
    }
    Some(sum)
}

/// Takes the final lag from the last bin, and keeps the sum of consumed records and lag unchanged.
fn update_final_lag(reader: &mut ReaderRow) {
    let reachable = reader.read + reader.lag;
    reader.lag = reader.lag_by_bin.last().map_or(0, |lag| reachable.min(*lag));
    reader.read = reachable - reader.lag;
}
