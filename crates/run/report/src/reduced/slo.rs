//! Checks the SLOs of a reduced run that depend on its windows. An SLO becomes undecided if the scaled run is too
//! coarse to tell whether the SLO is met.

use history::History;
use protocol::run_time::{SECOND, nanos};
use scenario::{Load, Metric, Op, Scenario, Scope, Slo, Statistic, Work};

use crate::measure::samples::Path;
use crate::measure::{Gaps, OUTAGE_NS, PhaseRow};
use crate::metrics::amount::Amount;
use crate::metrics::kind::slo_key;
use crate::metrics::unit::Unit;
use crate::reduced::capacity::is_unit_cost;
use crate::reduced::classify::{Classified, ClassifiedSeries, MAX_CALM_GRAINS, is_irregular, process_time};
use crate::reduced::input::{FullSize, Period};
use crate::reduced::run::ReducedRun;
use crate::result::decided::RunResult;
use crate::result::evaluation::Evaluation;
use crate::result::identity::RunIdentity;
use crate::result::measurements::Measurements;
use crate::result::reduction::{Reduction, Source};
use crate::result::rows::{SloRow, SloVerdict};
use crate::text::format::{count, duration, percent};
use crate::verdict::reason::VerdictReason;
use crate::verdict::slo::{Kept, SloInput, covers_phase};

/// The steady-state latency of a cluster that keeps up is assumed to be below this limit.
const MAX_STEADY_LATENCY_NS: f64 = SECOND as f64;
/// A window has only a short form of a transfer, whose tail latency can differ from the real one by this factor.
const TRANSFER_ERROR: f64 = 2.0;
/// Fewer delayed batches than this say nothing about a percentile.
const MIN_LATE_BATCHES: usize = 4;

const fn is_latency(metric: Metric) -> bool {
    matches!(metric, Metric::Produce(_) | Metric::EndToEnd(_) | Metric::ServiceP99 | Metric::LateP99)
}

/// Whether a metric counts bytes that include the headers of requests and batches.
const fn has_headers(metric: Metric) -> bool {
    matches!(metric, Metric::NetworkBytes | Metric::DiskBytes | Metric::CrossRackGb | Metric::CrossRackCost)
}

/// Whether the windows change the tables from which a metric is computed.
const fn is_merged(metric: Metric) -> bool {
    use Metric::{Busiest, Capacity, Consumed, Lag, LagGrowth, Megabytes, Offered, Throughput};
    is_latency(metric)
        || has_headers(metric)
        || matches!(metric, Lag | LagGrowth | Capacity | Busiest | Throughput | Megabytes | Consumed | Offered)
}

/// Whether the timeline alone cannot decide one of the SLOs.
pub fn needs_windows(result: &RunResult, scenario: &Scenario) -> bool {
    let mut slos = scenario.expect.slo.iter().zip(&result.evaluation.slo);
    slos.any(|(slo, row)| ScaledSlo::of(slo, &result.identity, &result.measurements, scenario).needs_window(row))
}

/// Evaluates the `combined` measurements. An SLO that does not depend on the windows keeps the timeline's value.
///
/// Also returns the run's reduction, with the sources of the SLOs and with the SLOs that are undecided.
pub(super) fn evaluate(
    run: ReducedRun<'_>,
    identity: &RunIdentity,
    combined: &Measurements,
    of_timeline: Evaluation,
) -> (Evaluation, Reduction) {
    let ReducedRun { scenario, classified, full_size, .. } = run;
    let Evaluation { mut slo_metrics, mut other, .. } = of_timeline;
    let mut reduction = combined.reduction.clone();
    let mut rows = Vec::new();
    for (slo, timeline_row) in scenario.expect.slo.iter().zip(&of_timeline.slo) {
        let scaled_slo = ScaledSlo::of(slo, identity, combined, scenario);
        let known = scaled_slo.value_from_windows(timeline_row);
        let uses_windows = known.is_some() || is_merged(slo.metric) && !full_size.windows.is_empty();
        let (mut row, amount) = if uses_windows { scaled_slo.check(known) } else { (timeline_row.clone(), None) };
        slo_metrics.extend(amount.map(|amount| (slo_key(&row.expr), amount)));

        if known.is_some() {
            reduction.sources.insert(slo_key(&row.expr), Source::Window);
        } else if let Some(doubt) = scaled_slo.find_doubt(&row, timeline_row, classified, full_size) {
            reduction.unresolved_slos.push(row.expr.clone());
            row = SloRow { verdict: SloVerdict::NoSamples, margin: None, why: Some(doubt), ..row };
        }
        rows.push(row);
    }

    // The verdict does not read the reduction, so what the windows have shown is passed on as findings.
    other.extend(reduction.unresolved_slos.first().cloned().map(VerdictReason::SloFinerThanScale));
    other.extend(reduction.overloads.first().cloned().map(VerdictReason::OverloadedAtFullSize));
    (Evaluation { slo: rows, slo_metrics, other, ..of_timeline }, reduction)
}

/// One SLO, with the measurements of the run and the resolution of its timeline.
struct ScaledSlo<'a> {
    slo: &'a Slo,
    scope: Scope<'a>,
    identity: &'a RunIdentity,
    measurements: &'a Measurements,
    scenario: &'a Scenario,
    /// The smallest difference in a count of records that the timeline can resolve.
    record_step: f64,
    /// The smallest difference in a time that the timeline can resolve.
    time_step_ns: f64,
}

/// The distance between the value and the limit, if both are known.
fn distance(row: &SloRow) -> Option<f64> {
    Some((row.value_raw? - row.limit_raw?).abs())
}

/// The topic of the group or load that an SLO names, if it has exactly one.
fn only_topic<'a>(scenario: &'a Scenario, scope: Scope<'_>) -> Option<&'a str> {
    let readers = scenario.loads.iter().filter(|load| scope.reader == Some(load.reader()));
    let writers = scenario.loads.iter().filter(|load| scope.writer == Some(load.name.value.as_str()));
    let mut topics = readers.flat_map(Load::consumed_topics).chain(writers.filter_map(Load::written));
    let first = topics.next()?.value.as_str();
    topics.all(|topic| topic.value == first).then_some(first)
}

impl<'a> ScaledSlo<'a> {
    fn of(slo: &'a Slo, identity: &'a RunIdentity, measurements: &'a Measurements, scenario: &'a Scenario) -> Self {
        let scope = Scope::of(slo, scenario).unwrap_or_default();
        let resolution = scenario.resolution(scope.topic.or_else(|| only_topic(scenario, scope)));
        let time_step_ns = nanos(resolution.time) as f64;
        Self { slo, scope, identity, measurements, scenario, record_step: resolution.records as f64, time_step_ns }
    }

    fn rows(&self) -> impl Iterator<Item = &'a PhaseRow> {
        let rows = self.measurements.measured.phases.iter();
        rows.filter(|row| {
            covers_phase(&self.slo.when, &row.phase, row.measured) && self.scope.has_writer(&row.load, &row.topic)
        })
    }

    fn consumers(&self) -> impl Iterator<Item = &'a Load> {
        self.scenario.loads.iter().filter(|load| {
            load.consumed().is_some()
                && self.scope.reader.is_none_or(|reader| reader == load.reader())
                && self.scope.topic.is_none_or(|topic| load.consumes(topic))
        })
    }

    /// Whether something that the windows do not reproduce happens before the SLO's phases end: a fault, or a consumer
    /// that pauses or changes its behaviour.
    fn is_disturbed(&self) -> bool {
        let end_ns = self.rows().map(|row| row.end_ns).max().unwrap_or(u64::MAX);
        let is_irregular = |load: &Load| is_irregular(self.scenario, load);
        self.measurements.measured.faults.iter().any(|fault| fault.span.start_ns < end_ns)
            || matches!(self.slo.metric, Metric::EndToEnd(_) | Metric::Lag) && self.consumers().any(is_irregular)
    }

    /// Whether the artifacts of the scale could account for the distance between the timeline's value and the limit.
    fn needs_window(&self, row: &SloRow) -> bool {
        let grains = MAX_CALM_GRAINS as f64 * self.record_step;
        let uncertainty = match self.slo.metric {
            Metric::EndToEnd(_) => {
                let process_ns = self.consumers().map(process_time).max().unwrap_or(0);
                MAX_STEADY_LATENCY_NS + self.time_step_ns + grains * process_ns as f64
            }
            metric if is_latency(metric) => MAX_STEADY_LATENCY_NS + self.time_step_ns,
            Metric::Lag => grains * self.consumers().map(|load| f64::from(load.clients)).sum::<f64>(),
            Metric::Unavailable if !self.is_disturbed() => self.time_step_ns,
            Metric::BrokerP99 => return !self.is_disturbed(),
            Metric::Capacity | Metric::Busiest => return true,
            metric => return is_unit_cost(metric) || has_headers(metric),
        };
        distance(row).is_none_or(|distance| distance < uncertainty)
    }

    /// The value of a metric that the windows give directly.
    fn value_from_windows(&self, of_timeline: &SloRow) -> Option<f64> {
        let metric = self.slo.metric;
        let reduction = &self.measurements.reduction;
        if metric == Metric::Unavailable && !reduction.windows.is_empty() && !self.is_disturbed() {
            // Without a fault, an outage cannot be longer than the highest produce latency.
            let slowest_ns = self.rows().map(|row| row.latency.max_us).max()? as f64 * 1e3;
            return Some(of_timeline.value_raw?.min(slowest_ns));
        }
        Some(Unit::of(metric).to_slo_value(self.measurements.window_metrics.get(&metric.name())?.value))
    }

    /// Checks the SLO against a known value, or else against the tables.
    fn check(&self, known: Option<f64>) -> (SloRow, Option<Amount>) {
        let input = SloInput {
            scenario: self.scenario,
            history: &History::default(),
            gaps: &Gaps::default(),
            identity: self.identity,
            measurements: self.measurements,
            faults: &[],
            faults_of_controller: &[],
            elections: &[],
            candidacies: &[],
            causes: &|_, _| Vec::new(),
            kept: Kept::Records(&[]),
            has_hidden_loss: false,
            end_ns: self.measurements.windows.last().map_or(0, |window| window.end_ns),
        };
        input.check_one(self.slo, known)
    }

    /// Says why the verdict of `row` cannot be trusted. `None` if it can be trusted.
    fn find_doubt(&self, row: &SloRow, of_timeline: &SloRow, all: &Classified, full_size: &FullSize) -> Option<String> {
        if !matches!(row.verdict, SloVerdict::Met | SloVerdict::Missed) {
            return None;
        }
        let metric = self.slo.metric;
        let periods = || full_size.periods.iter().filter(|it| covers_phase(&self.slo.when, &it.phase, it.is_measured));
        let is_below = row.value_raw <= row.limit_raw;

        if self.needs_window(of_timeline) && periods().all(|period| period.window.is_none()) {
            return Some("this needs a full-size window, and none fits into the budget".to_owned());
        }
        if is_below && (is_latency(metric) || metric == Metric::Lag) {
            let is_overloaded = |it: &Period| it.own_window().is_some_and(|it| all.overloads.contains_key(&it));
            if periods().any(is_overloaded) {
                return Some("only a lower bound: a full-size window is overloaded".to_owned());
            }
            let is_unmeasured = periods().all(|period| !period.is_covered) || self.is_unmeasured(all, full_size);
            if self.needs_window(row) && is_unmeasured {
                return Some("only a lower bound: no full-size window has settled in this state".to_owned());
            }

            if let Some(load) = self.find_load_without_records(row, full_size) {
                return Some(format!("the scaled timeline has no record of {load} in this phase"));
            }

            // The timeline exceeded the limit and the combined value does not. The excess may have been a real delay
            // that was too short to be classified as one (see `classify`).
            let grain_ns = self.series(all).map(|series| series.grain_ns).max().unwrap_or(0);
            if of_timeline.value_raw > of_timeline.limit_raw && grain_ns > OUTAGE_NS && self.is_disturbed() {
                return Some(format!("one simulated batch takes {}, which hides shorter delays", duration(grain_ns)));
            }
        }
        if self.is_decided_by_transfer(row, full_size) {
            return Some("a shortened transfer does not give this latency precisely enough".to_owned());
        }
        self.find_coarseness(row, of_timeline).or_else(|| self.find_tipping_percentile(row, all))
    }

    fn path(&self) -> Path {
        match (self.slo.metric, self.scope.reader) {
            (_, Some(reader)) => Path::Reader(reader.to_owned()),
            (Metric::EndToEnd(_) | Metric::Lag, None) => Path::EndToEnd,
            _ => Path::Produce,
        }
    }

    fn series<'c>(&self, classified: &'c Classified) -> impl Iterator<Item = &'c ClassifiedSeries> {
        let path = self.path();
        self.rows().filter_map(move |row| classified.get(&row.load, &path))
    }

    /// Whether so many records were sent in unmeasured states that they could decide a latency.
    fn is_unmeasured(&self, classified: &Classified, full_size: &FullSize) -> bool {
        let allowed = match self.slo.metric {
            Metric::Produce(Statistic::Quantile(thousandths)) | Metric::EndToEnd(Statistic::Quantile(thousandths)) => {
                1.0 - f64::from(thousandths) / 1e3
            }
            _ => 0.0,
        };
        self.rows().any(|row| {
            let time = row.start_ns..row.end_ns;
            let Some(own) = classified.get(&row.load, &self.path()) else { return false };
            own.unmeasured(&time, full_size).count() as f64 > allowed * own.series.within(&time).len() as f64
        })
    }

    /// Finds a load that is too slow to have a simulated record in a phase, and whose latency could exceed the limit.
    fn find_load_without_records<'f>(&self, row: &SloRow, full_size: &'f FullSize) -> Option<&'f str> {
        if !is_latency(self.slo.metric) {
            return None;
        }

        let is_disturbed = self.is_disturbed();
        for period in full_size.periods.iter().filter(|it| covers_phase(&self.slo.when, &it.phase, it.is_measured)) {
            let Some(window) = period.own_window() else { continue };
            for real in full_size.windows[window].rows().filter(|it| self.scope.has_writer(&it.load, &it.topic)) {
                let could_exceed = is_disturbed || Some(real.latency.max_us as f64 * 1e3) > row.limit_raw;
                let is_same = |it: &PhaseRow| it.phase == period.phase && it.load == real.load && it.offered > 0;
                if real.offered > 0 && could_exceed && !self.rows().any(is_same) {
                    return Some(&real.load);
                }
            }
        }
        None
    }

    /// Whether a tail latency is near its limit, and enough records were sent during a transfer to decide it.
    fn is_decided_by_transfer(&self, row: &SloRow, full_size: &FullSize) -> bool {
        let (Metric::Produce(statistic) | Metric::EndToEnd(statistic)) = self.slo.metric else { return false };
        let Statistic::Quantile(thousandths @ 900..) = statistic else { return false };
        let (Some(value), Some(limit)) = (row.value_raw, row.limit_raw) else { return false };
        if value.max(limit) >= TRANSFER_ERROR * value.min(limit) {
            return false;
        }

        let has_transfer = |period: &&Period| period.window.is_some_and(|it| full_size.windows[it].has_transfer);
        let allowed = 1.0 - f64::from(thousandths) / 1e3;
        self.rows().any(|phase| {
            let periods = full_size.periods.iter().filter(has_transfer).filter(|period| period.phase == phase.phase);
            let transfers_ns: u64 = periods.map(|period| period.time.end - period.time.start).sum();
            transfers_ns as f64 > allowed * (phase.end_ns - phase.start_ns) as f64
        })
    }

    /// Returns a reason if a few more or fewer delayed batches would move a percentile across its limit.
    fn find_tipping_percentile(&self, row: &SloRow, classified: &Classified) -> Option<String> {
        let (Metric::Produce(statistic) | Metric::EndToEnd(statistic)) = self.slo.metric else { return None };
        let Statistic::Quantile(thousandths) = statistic else { return None };
        let allowed = 1.0 - f64::from(thousandths) / 1e3;
        let limit_ns = row.limit_raw? as u64;

        // Find the phase row with the largest share of delayed records above the limit. Prefer one with enough batches.
        let mut share = 0.0;
        let mut batches = 0;
        for phase in self.rows() {
            let Some(own) = classified.get(&phase.load, &self.path()) else { continue };
            let samples = own.series.within(&(phase.start_ns..phase.end_ns));
            let late = samples.iter().filter(|sample| sample.window.is_none() && sample.nanos > limit_ns);
            let mut times = Vec::from_iter(late.map(|sample| sample.at_ns));
            let own_share = times.len() as f64 / samples.len().max(1) as f64;
            times.dedup();
            let is_certain = |share: f64, batches: usize| share > allowed && batches >= MIN_LATE_BATCHES;
            if (is_certain(own_share, times.len()), own_share) > (is_certain(share, batches), share) {
                share = own_share;
                batches = times.len();
            }
        }

        // If the steady state alone exceeds the limit, the delayed records do not matter.
        let decides = batches > 0 && (row.value_raw > row.limit_raw) == (share > allowed);
        if decides && share > allowed && batches < MIN_LATE_BATCHES {
            return Some(format!("this rests on only {batches} of the simulated batches"));
        }

        // Two standard deviations of a count of random events.
        let factor = 1.0 + 2.0 / (batches as f64).sqrt();
        let is_close = share < allowed * factor && allowed < share * factor;
        (decides && is_close).then(|| format!("about {} of the records are late, which is too close", percent(share)))
    }

    /// Returns a reason if the distance between a value and its limit is below the timeline's resolution.
    fn find_coarseness(&self, row: &SloRow, of_timeline: &SloRow) -> Option<String> {
        use Metric::{Duplicated, Errors, Expired, Lag, Lost, Repeated, Uncommitted, Unread};

        let distance = distance(row)?;
        let value = row.value_raw?;
        let is_coarse_count = match self.slo.metric {
            Metric::Unavailable | Metric::Recover | Metric::DrainTime | Metric::NoProgress => {
                let step = duration(self.time_step_ns as u64);
                return (distance < self.time_step_ns).then(|| format!("the scaled timeline resolves only {step}"));
            }
            Lag => self.is_disturbed() || value > 0.0 && row.value_raw == of_timeline.value_raw,
            // With acks=0 or acks=1, a fault loses the records that are not replicated yet. The timeline has so few
            // records that it rarely has one in flight, so a count of 0 proves nothing.
            Lost if value == 0.0 => self.is_disturbed() && self.scenario.loads.iter().any(has_weak_acks),
            Errors | Lost | Expired | Unread | Duplicated | Repeated | Uncommitted => {
                let asks_for_any = row.limit_raw? == f64::from(matches!(self.slo.op, Op::AtLeast | Op::Below));
                value > 0.0 && !asks_for_any
            }
            _ => false,
        };
        let step = count(self.record_step as u64);
        (is_coarse_count && distance < self.record_step)
            .then(|| format!("the scaled timeline counts in steps of {step} records"))
    }
}

/// Whether a load produces with acks=0 or acks=1.
const fn has_weak_acks(load: &Load) -> bool {
    matches!(&load.work, Work::Produce(produce) if produce.acks >= 0)
}
