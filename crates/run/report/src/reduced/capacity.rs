//! Takes capacity and the costs per record from the windows.

use history::Seconds;
use scenario::Metric;

use crate::measure::circumstances::OutageRow;
use crate::measure::samples::Path;
use crate::measure::{Bin, PhaseRow, RampRow};
use crate::metrics::amount::Amounts;
use crate::metrics::kind::Kind;
use crate::reduced::input::{FullSize, Pace, Period};
use crate::reduced::run::{ReducedRun, first_fault_ns};
use crate::result::measurements::Measurements;
use crate::result::reduction::Source;
use crate::stored::result::StoredResult;

/// Whether a metric is a cost per record or per request. Only a window has records and requests of the real size.
pub(super) const fn is_unit_cost(metric: Metric) -> bool {
    use Metric::{ClientCpu, Cpu, Events, Requests, Service, SyncTime, Syncs};
    matches!(metric, Syncs | Requests | Events | Cpu | ClientCpu | SyncTime | Service(_))
}

/// Whether the cluster is at capacity at this time, and the window of that state has no outage. The timeline's large
/// records then queue for so long that the waits look like outages and like an overload.
fn is_queueing_artifact(full_size: &FullSize, at_ns: u64) -> bool {
    let periods = full_size.periods.iter().filter(|period| period.time.contains(&at_ns));
    let mut windows = periods.filter_map(Period::own_window).map(|number| &full_size.windows[number]);
    windows.any(|window| window.pace == Pace::Capacity && window.result.measurements.outages.is_empty())
}

/// The timeline's outages that are not artifacts of the scale.
pub(super) fn real_outages(timeline: &Measurements, full_size: &FullSize) -> Vec<OutageRow> {
    let fault_ns = first_fault_ns(timeline);
    let is_real = |it: &&OutageRow| it.to_ns >= fault_ns || !is_queueing_artifact(full_size, it.from_ns);
    timeline.outages.iter().filter(is_real).cloned().collect()
}

/// False if the timeline has an overload that is an artifact of the scale.
pub(super) fn is_overload_real(timeline: &Measurements, full_size: &FullSize) -> bool {
    timeline.overload.as_ref().is_none_or(|overload| !is_queueing_artifact(full_size, overload.from_ns))
}

/// The metrics that only the main window can measure, such as the costs per record.
pub(super) fn window_metrics(run: ReducedRun<'_>) -> Amounts {
    let Some(window) = run.full_size.main_window(None) else { return Amounts::new() };
    let is_from_window = |metric| match metric {
        // Where the cluster decides the rate, the timeline's bytes belong to another number of records.
        Metric::NetworkBytes | Metric::DiskBytes => window.pace != Pace::Given,
        Metric::BrokerP99 => run.timeline.measured.faults.is_empty(),
        _ => is_unit_cost(metric),
    };
    let all = StoredResult::from(&window.result).metrics.unwrap_or_default();
    all.into_iter().filter(|(key, _)| Kind::parse(key).is_some_and(|kind| is_from_window(kind.metric))).collect()
}

/// The tables that show a throughput. Where the cluster limits the throughput, it is that of a window.
pub(super) struct Throughput {
    pub phases: Vec<PhaseRow>,
    pub bins: Vec<Bin>,
    pub source: Source,
}

impl Throughput {
    /// `phases` and `bins` have the timeline's throughput.
    pub fn of(run: ReducedRun<'_>, outages: &[OutageRow], phases: Vec<PhaseRow>, bins: Vec<Bin>) -> Self {
        let ReducedRun { timeline, classified, full_size, .. } = run;
        let mut throughput = Self { phases, bins, source: Source::Timeline };
        for period in &full_size.periods {
            let Some(number) = period.own_window() else { continue };
            let window = &full_size.windows[number];
            let is_whole_run =
                timeline.windows.iter().all(|it| !it.measured || (it.start_ns..it.end_ns) == period.time);
            for row in window.rows() {
                let series = classified.get(&row.load, &Path::Produce);
                let is_behind = series.and_then(|it| it.growth(number)).is_some();
                let is_at_capacity = window.pace == Pace::Capacity && !window.light_loads.contains(&row.load);
                let is_limited = is_at_capacity || is_behind && classified.overloads.contains_key(&number);
                if is_limited && throughput.scale_to(row, window.pace, period, outages) && period.is_measured {
                    throughput.source = if is_whole_run && outages.is_empty() { Source::Window } else { Source::Both };
                }
            }
        }
        throughput
    }

    /// Scales a load's bins in a period to the throughput of its row in a window. All bins get the same factor, so an
    /// outage still lowers the mean. Returns false if the timeline has no acknowledged records to scale.
    fn scale_to(&mut self, of_window: &PhaseRow, pace: Pace, period: &Period, outages: &[OutageRow]) -> bool {
        let is_own = |bin: &&mut Bin| bin.load == of_window.load && period.time.contains(&bin.at_ns);
        let bins = Vec::from_iter(self.bins.iter_mut().filter(is_own));
        let is_served = |bin: &Bin| outages.iter().all(|it| !(it.from_ns..it.to_ns).contains(&bin.at_ns));
        let served = Vec::from_iter(bins.iter().filter(|bin| is_served(bin)).map(|bin| bin.acked));
        let acked: u64 = served.iter().sum();
        let row = self.phases.iter_mut().find(|row| row.load == of_window.load && row.phase == period.phase);
        let Some(row) = row else { return false };
        if acked == 0 {
            return false;
        }

        let seconds = Seconds(period.time.end - period.time.start).as_f64() * served.len() as f64 / bins.len() as f64;
        let factor = of_window.throughput() * seconds / acked as f64;
        let scale = |part: &mut u64, total: &mut u64| {
            let scaled = (*part as f64 * factor).round() as u64;
            *total = (*total + scaled).saturating_sub(*part);
            *part = scaled;
        };
        let unacked = row.offered.saturating_sub(row.acked);
        for bin in bins {
            scale(&mut bin.acked, &mut row.acked_within);
            scale(&mut bin.bytes, &mut row.bytes_within);
            scale(&mut bin.consumed, &mut 0);
            if pace == Pace::Capacity {
                scale(&mut bin.offered, &mut row.offered);
            }
        }
        row.acked = row.offered.saturating_sub(unacked);
        true
    }
}

/// The ramps, each from its window if it has one, and the source of the capacity.
pub(super) fn ramps(run: ReducedRun<'_>) -> (Vec<RampRow>, Source) {
    let mut ramps = Vec::new();
    let mut source = Source::Timeline;
    for of_timeline in &run.timeline.measured.ramps {
        let of_window = ramp_of_window(run, &of_timeline.phase);
        if of_window.is_some() {
            source = Source::Window;
        }
        ramps.push(of_window.unwrap_or_else(|| of_timeline.clone()));
    }
    (ramps, source)
}

/// The ramp of a phase's window. The window's steps are shorter than the scenario's, so each step is moved to the time
/// at which the scenario offers the step's rate.
fn ramp_of_window(run: ReducedRun<'_>, phase: &str) -> Option<RampRow> {
    let window = run.full_size.main_window(Some(phase)).filter(|window| window.pace == Pace::Ramp)?;
    let planned = run.scenario.phases.iter().find(|it| it.name.value == phase)?.pacing.ramp()?;
    let mut ramp = RampRow { phase: phase.to_owned(), ..window.result.measurements.measured.ramps.last()?.clone() };

    let mut rate = planned.from;
    let mut start_ns = run.timeline.windows.iter().find(|it| it.name == phase)?.start_ns;
    for step in &mut ramp.steps {
        while (rate as f64) < (step.offered_per_s * 1e3).round() && planned.after(rate) > rate {
            rate = planned.after(rate);
            start_ns += planned.every;
        }
        step.start_ns = start_ns;
        step.end_ns = start_ns + planned.every;
        rate = planned.after(rate);
        start_ns = step.end_ns;
    }
    Some(ramp)
}

#[test]
fn an_outage_at_capacity_is_kept_only_if_its_window_has_one_or_it_lasts_until_a_fault() {
    use crate::measure::samples::RecordSamples;
    use crate::reduced::input::FullSizeWindow;
    use crate::tests::{S, result};

    // The first fault begins at 10 s, and the run has an outage from then on.
    let mut timeline = result().measurements.clone();
    let after_fault = timeline.outages[0].clone();
    timeline.outages.insert(0, OutageRow { from_ns: 5 * S, to_ns: 6 * S, ..after_fault });

    let kept_from_s = |pace, window_has_outage| {
        let mut result = result();
        result.measurements.outages.truncate(usize::from(window_has_outage));
        let window = FullSizeWindow {
            state: "steady".to_owned(),
            pace,
            result,
            samples: RecordSamples::default(),
            time: 0..S,
            light_loads: Vec::new(),
            light_from_ns: 0,
            pauses: Vec::new(),
            has_transfer: false,
        };
        let period = Period {
            phase: "steady".to_owned(),
            is_measured: true,
            time: 0..20 * S,
            window: Some(0),
            is_covered: true,
            is_harder: false,
        };
        let full_size = FullSize { windows: vec![window], periods: vec![period], ..FullSize::default() };
        Vec::from_iter(real_outages(&timeline, &full_size).iter().map(|outage| outage.from_ns / S))
    };
    assert_eq!(kept_from_s(Pace::Capacity, false), [10]);
    assert_eq!(kept_from_s(Pace::Capacity, true), [5, 10]);
    assert_eq!(kept_from_s(Pace::Given, false), [5, 10]);
}
