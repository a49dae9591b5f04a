//! The top of a run's report, in the terminal and on its page: the reason of the verdict, the key metrics, and
//! warnings.

pub(crate) mod harm;
mod key_metric;
mod loops;
pub(crate) mod operations;
pub(crate) mod warnings;

#[cfg(test)]
mod tests;

use history::Seconds;
use protocol::run_time::Time;
use scenario::metric::{Spec, View};
use scenario::{Metric, Statistic};
use serde::Serialize;
use wording::counted;

use crate::measure::circumstances::OutageRow;
use crate::measure::lower_bounds::{PhasesEnd, marked};
use crate::measure::{PhaseRow, Totals, lag_max};
use crate::metrics::{self, Unit};
use crate::result::decided::RunResult;
use crate::result::kafka_risks;
use crate::result::measurements::Measurements;
use crate::result::parts::RunParts;
use crate::result::reduction::Source;
use crate::result::rows::{CheckOutcome, SloVerdict};
use crate::text::format::{count, duration, megabytes, rate};
use crate::verdict::reason::Verdict;
use crate::verdict::symptom::PROGRESS;

pub use key_metric::KeyMetric;

#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Headline {
    /// Why the run has its verdict.
    pub reason: String,
    /// The key metrics. The field keeps its name, because it is a key in the data of the HTML page.
    pub figures: Vec<KeyMetric>,
    /// The warnings, in descending order of importance.
    pub warnings: Vec<String>,
}

impl Headline {
    pub fn of(result: &RunResult) -> Self {
        let rows: Vec<&PhaseRow> = result.measurements.measured.phases.iter().filter(|row| row.measured).collect();
        let figures = [
            throughput_metric(result, &rows),
            worst_p99(result, &rows, false),
            worst_p99(result, &rows, true),
            lag_metric(&result.measurements, &rows),
            outage_metric(&result.measurements),
            errors_metric(&result.measurements, &rows),
            lost_metric(result),
        ];
        let mut figures: Vec<KeyMetric> = figures.into_iter().flatten().chain(harm::key_metrics(result)).collect();
        figures.extend(operations::key_metrics(&result.measurements.operations));
        figures.extend(from_metric_table(result, |metric| metric.is_in(View::Headline)));
        if result.identity.scale.is_reduced() {
            // Most figures come from the timeline, so that is said only once.
            let mut has_named_timeline = false;
            for figure in &mut figures {
                let source = figure.metric.map(|it| result.measurements.reduction.source(it)).unwrap_or_default();
                if source != Source::Timeline || !std::mem::replace(&mut has_named_timeline, true) {
                    figure.note += &format!(" [{source}]");
                }
            }
        }

        let mut reason = explain_verdict(result);
        if result.verdict() == Verdict::Pass
            && let Some(risk) = kafka_risks::headline(&result.findings.kafka_risks)
        {
            reason = format!("{reason}; unlike Wavetank, {risk}");
        }
        Self { reason, figures, warnings: warnings::of(result) }
    }
}

/// A line for each chosen metric that the run has measured, with the metric's help text as its note.
fn from_metric_table(result: &RunResult, is_chosen: fn(Metric) -> bool) -> Vec<KeyMetric> {
    let chosen = Vec::from_iter(Metric::all().into_iter().filter(|metric| is_chosen(*metric)));
    if chosen.is_empty() {
        return Vec::new();
    }

    let amounts = metrics::of_result(&result.into());
    let mut lines = Vec::new();
    for metric in chosen {
        if let Some(amount) = amounts.get(&metric.name()) {
            let Spec { name, help, .. } = metric.spec();
            lines.push(
                KeyMetric::new(name, Unit::of(metric).show_amount(*amount), help.trim().to_owned()).with_metric(metric),
            );
        }
    }
    lines
}

fn explain_verdict(result: &RunResult) -> String {
    let programs = &result.findings.programs;
    if result.blames_program()
        && let Some((check, violation)) = result.findings.violation()
    {
        return format!("{}: {}", check.slug, violation.claim);
    }
    if result.blames_cluster() && !programs.is_empty() {
        return format!("the cluster is at fault, not the program: {}", result.why());
    }
    if !result.why().is_empty() {
        return result.why().to_string();
    }

    // The run passed, so the reason counts what was verified. If programs were checked, only their checks count.
    let met = result.evaluation.slo.iter().filter(|row| row.verdict == SloVerdict::Met).count();
    let tested = programs.iter().filter(|program| !program.is_auxiliary);
    let (unchecked, checked): (Vec<_>, Vec<_>) =
        tested.partition(|program| program.held.is_empty() && program.broken.is_empty());
    let [unchecked, names] = [unchecked, checked].map(|list| Vec::from_iter(list.iter().map(|it| it.name.as_str())));
    let checks = result.findings.checks.iter().filter(|row| names.is_empty() || row.is_of_programs());
    let held = counted(checks.filter(|row| matches!(row.outcome, CheckOutcome::Held { .. })).count(), "check");
    if programs.is_empty() {
        return format!("{held} held, {} met", counted(met, "SLO"));
    }

    let warnings: usize = programs.iter().map(|program| program.warnings.len()).sum();
    let subject = if names.is_empty() { "the cluster".to_owned() } else { names.join(", ") };
    let mut parts = vec![format!("{subject}: {held} held")];
    if met > 0 {
        parts.push(format!("{} met", counted(met, "SLO")));
    }
    if warnings > 0 {
        parts.push(counted(warnings, "warning"));
    }
    let passed = parts.join(", ");
    if unchecked.is_empty() { passed } else { format!("{passed}; not checked: {}", unchecked.join(", ")) }
}

/// The mean throughput. A ramp raises the offered rate step by step, so its mean would be meaningless, and a run with a
/// ramp shows the capacity that the ramp found instead.
fn throughput_metric(result: &RunResult, rows: &[&PhaseRow]) -> Option<KeyMetric> {
    let totals = Totals::of(rows.iter().copied());
    let acked_per_s = totals.throughput()?;
    if let Some(ramp) = result.measurements.measured.ramps.last() {
        let note = format!("in {}: {}", ramp.phase, ramp.range());
        let expected = result.measurements.usage.expected("capacity", ramp.capacity_per_s);
        let note = note + &expected.map_or(String::new(), |it| format!("; expect {}", it.map(rate).join(" to ")));
        let mark = if ramp.is_saturated { "" } else { "> " };
        let capacity = format!("{mark}{}", rate(ramp.capacity_per_s));
        return Some(KeyMetric::new("capacity", capacity, note).with_metric(Metric::Capacity));
    }

    let bytes_per_s = rows.iter().map(|row| row.bytes_within).sum::<u64>() as f64 / totals.seconds;
    let offered = rate(totals.offered as f64 / totals.seconds);
    let scope = if rows.iter().any(|row| row.load != rows[0].load) { ", by all loads together" } else { "" };
    let note = format!("{} MB/s; {offered} offered{scope}", megabytes(bytes_per_s));
    Some(KeyMetric::new("throughput", rate(acked_per_s), note).with_metric(Metric::Throughput))
}

/// The highest p99 of any workload in any measured phase, of either the end-to-end latency or the produce latency.
fn worst_p99(result: &RunResult, rows: &[&PhaseRow], is_e2e: bool) -> Option<KeyMetric> {
    let Measurements { measured, usage, .. } = &result.measurements;
    let latency = |row: &PhaseRow| if is_e2e { row.e2e } else { row.latency };
    let worst = *rows.iter().filter(|row| latency(row).samples > 0).rev().max_by_key(|row| latency(row).p99_us)?;

    // If the p99 of any row is only a lower bound, that row may in truth be the worst, so the result is a lower bound.
    let rows_with_lower_bound = |permille| {
        let phases = measured.phases.iter().filter(|row| row.measured);
        let statistic = Statistic::Quantile(permille);
        let has_failed =
            move |row: &PhaseRow| latency(row).samples > 0 && row.latency_limit_us(is_e2e, statistic).is_none();
        phases.filter(move |row| row.unfinished(is_e2e, statistic).is_some() || has_failed(row))
    };
    let p99 = marked(latency(worst).p99_us * 1_000, rows_with_lower_bound(990).next().is_some());
    let p50 = marked(latency(worst).p50_us * 1_000, rows_with_lower_bound(500).any(|row| row == worst));
    let has_several_loads = rows.iter().any(|row| row.load != worst.load);
    let load = if has_several_loads { format!("of {} ", worst.load) } else { String::new() };
    let mut note = format!("{load}in {}, where p50 is {p50}", worst.phase);

    // The known prediction errors of the hardware profile give a range for the real latency. They were measured
    // without faults, and do not apply under a fault, where timeouts determine the latency.
    if !is_e2e && measured.faults.is_empty() {
        for (name, micros) in [("p99", worst.latency.p99_us), ("p50", worst.latency.p50_us)] {
            let range = usage.expected(name, micros as f64 * 1e3).map(|ends| ends.map(|ns| duration(ns as u64)));
            note.extend(range.map(|[low, high]| format!("; expect a {name} of {low} to {high}")));
        }
    }
    let (name, metric): (_, fn(_) -> _) = if is_e2e { ("e2e p99", Metric::EndToEnd) } else { ("p99", Metric::Produce) };
    Some(KeyMetric::new(name, p99, note).with_metric(metric(Statistic::Quantile(990))))
}

/// The highest consumer lag in a measured phase. Returns `None` if nothing was consumed and there was no initial lag.
fn lag_metric(Measurements { measured, windows, .. }: &Measurements, rows: &[&PhaseRow]) -> Option<KeyMetric> {
    let is_initial_lag = |row: &PhaseRow| row.lag_max > 0 && row.load == scenario::initial_load(&row.topic);
    if !rows.iter().any(|row| row.e2e.samples > 0) && !measured.phases.iter().any(is_initial_lag) {
        return None;
    }

    let bins = &measured.bins;
    let end_ns = windows.last()?.end_ns;
    let peaks = windows.iter().filter(|window| window.measured).filter_map(|window| {
        Some((lag_max(bins.iter().filter(|bin| bin.has_lag_of(window.start_ns..window.end_ns, end_ns)))?, &window.name))
    });
    let (peak, phase) = peaks.rev().max_by_key(|(peak, _)| *peak)?;
    let last_ns = bins.last()?.at_ns;
    let final_lag = count(lag_max(bins.iter().filter(|bin| bin.at_ns == last_ns))?);
    let whose = if bins.iter().any(|bin| bin.topic != bins[0].topic) { ", of all topics together" } else { "" };
    let note = format!("in {phase}{whose}; {final_lag} at the end");
    Some(KeyMetric::new("lag max", count(peak), note).with_metric(Metric::Lag))
}

/// The longest outage that overlaps a measured phase. A run with faults also reports that it had no such outage.
fn outage_metric(Measurements { measured, windows, outages, .. }: &Measurements) -> Option<KeyMetric> {
    let is_measured = |outage: &&OutageRow| {
        windows.iter().any(|phase| phase.measured && outage.from_ns < phase.end_ns && phase.start_ns < outage.to_ns)
    };
    let Some(longest) = outages.iter().filter(is_measured).max_by_key(|outage| outage.longest_ns) else {
        let none = KeyMetric::new("outage", "none".to_owned(), "longer than 500ms in a measured phase".to_owned());
        return (!measured.faults.is_empty() && measured.overall.samples > 0).then_some(none);
    };

    let partitions = counted(longest.of, "partition");
    let note = format!("from {:.1}, {} of {partitions}", Seconds(longest.from_ns), longest.partitions);
    let end = PhasesEnd::of(&measured.phases, &measured.faults);
    let is_lower_bound = outages.iter().filter(is_measured).any(|it| end.cuts(Time(it.from_ns), Time(it.to_ns)));
    Some(KeyMetric::new("outage", marked(longest.longest_ns, is_lower_bound), note))
}

fn errors_metric(measurements: &Measurements, rows: &[&PhaseRow]) -> Option<KeyMetric> {
    let totals = Totals::of(rows.iter().copied());
    let mut note = format!("of {} offered", count(totals.offered));
    let aborted: u64 =
        measurements.measured.phases.iter().filter(|row| row.measured).map(|row| row.delivery.aborted).sum();
    if aborted > 0 {
        note.push_str(&format!("; {} more were aborted on purpose", count(aborted)));
    }
    (totals.offered > 0).then(|| KeyMetric::bad_records("errors", totals.errors, note))
}

/// The number of lost acknowledged records. Returns `None` if that number is not known.
fn lost_metric(result: &RunResult) -> Option<KeyMetric> {
    let RunParts { identity, findings, measurements: Measurements { measured, acks, .. }, .. } = &**result;

    // The logs of a broken or stuck cluster may not have been read to their end. Reporting 0 would then be unproven.
    let is_checked = findings.checks.iter().any(|row| matches!(row.outcome, CheckOutcome::Held { .. }));
    let is_refused = findings.not_checked.iter().any(|row| row.slug == PROGRESS);
    let has_unread = acks.iter().any(|row| row.unread > 0) || identity.real.as_ref().is_some_and(|it| it.has_unread);
    let is_read = findings.stuck.is_empty() && !is_refused && !has_unread && (is_checked || !identity.is_black_box());
    let is_known = measured.lost > 0 || result.verdict() != Verdict::Safety && is_read && !findings.was_interrupted;

    let has_logs = identity.conditions.timers.is_some();
    let has_records = measured.phases.iter().any(|row| row.acked > 0);
    let mut note = "acknowledged records".to_owned();
    for row in result.measurements.delivery.losses.iter().filter(|row| row.load.starts_with("__")) {
        note.push_str(&format!("; {} in {}", count(row.gone()), row.load));
    }
    (is_known && has_logs && has_records).then(|| KeyMetric::bad_records("lost", measured.lost, note))
}
