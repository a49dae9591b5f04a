//! Warnings that keep a run from being misread. They report metrics of a phase that were caused by events outside of
//! that phase, lower bounds, users that were throttled or refused, workloads that did no work, and an injected bug
//! whose code never ran.

use collections::SortedMap;
use history::Seconds;
use protocol::ApiKey;
use scenario::{Requirement, Statistic};
use wording::counted;

use crate::measure::{FaultRow, GroupRow, Measured, OUTAGE_NS, PhaseRow, ReaderRow, Spill, Window, late_after};
use crate::render::headline::{harm, loops, operations};
use crate::result::decided::RunResult;
use crate::result::real_target::RealTarget;
use crate::text::format::{count, duration};
use crate::verdict::decision::MISSING_SHOWN;
use crate::verdict::reason::Verdict;
use crate::verdict::work::OWES_ONE_IN;

/// An event that affects a phase for less than this time gets no warning.
const MIN_OVERLAP_NS: u64 = 100_000_000;
/// More warnings of one kind about phases than this are combined.
const MAX_SIMILAR: usize = 2;

/// All warnings, in descending order of importance.
pub(super) fn of(result: &RunResult) -> Vec<String> {
    let kafka_risks = result.findings.kafka_risks.iter().map(ToString::to_string).collect();
    [kafka_risks, of_outcome(result), of_measurements(result)].concat()
}

/// The warnings that can change the answer: first the problems that the clients had, then what the run did not test.
pub(crate) fn of_outcome(result: &RunResult) -> Vec<String> {
    let mut warnings = Vec::new();
    if result.findings.is_plant_unreached
        && let Some(plant) = &result.identity.plant
    {
        warnings.push(format!("the code of the injected bug {plant} never ran, so this run says nothing about it"));
    }
    warnings.extend(result.measurements.delivery.applications.iter().flat_map(loops::warn_of_loops));
    warnings.extend(harm::warn_of_vanished_offsets(result));
    warnings.extend(harm::warn_of_slow_consumers(result));
    warnings.extend(warn_of_ongoing_stalls(result));
    warnings.extend(warn_of_unavailable_partitions(result));
    warnings.extend(warn_of_failed_commits(result));
    warnings.extend(warn_of_late_consumers(result));
    warnings.extend(operations::warnings(&result.measurements.operations));
    warnings.extend(warn_of_missing_work(result));
    warnings.extend(warn_of_skipped_faults(result));
    warnings.extend(result.identity.traced().into_iter().flat_map(|traced| traced.warnings()));
    warnings.extend(result.measurements.reduction.warnings());
    warnings.extend(result.measurements.reduction.warn_of_transfers());
    warnings.extend(result.measurements.counters.users.iter().map(ToString::to_string));
    warnings.extend(warn_of_unfinished_records(result));
    warnings
}

/// Those of the warnings about the outcome that say that a metric is only a bound, or was not measured.
pub(crate) fn of_lower_bounds(result: &RunResult) -> Vec<String> {
    let mut warnings = result.measurements.reduction.warnings();
    warnings.extend(warn_of_unfinished_records(result));
    warnings.extend(warn_of_ongoing_stalls(result));
    warnings
}

/// A warning about one phase, or about one load or group in it.
struct PhaseWarning {
    subject: String,
    text: String,
    /// Of warnings of the same kind, the one with the highest weight matters most.
    weight: u64,
}

/// The warnings about metrics of a phase that are distorted by events outside of that phase.
pub(crate) fn of_measurements(result: &RunResult) -> Vec<String> {
    let [mut rebalances, mut earlier_faults, mut backlogs, mut later_faults] = [(); 4].map(|()| Vec::new());
    let Measured { phases: rows, groups, faults, .. } = &result.measurements.measured;
    let has_several_loads = rows.iter().any(|row| row.load != rows[0].load);
    for window in result.measurements.windows.iter().filter(|window| window.measured) {
        let is_in_phase = |row: &PhaseRow| row.phase == window.name && row.offered > 0;
        if !rows.iter().any(is_in_phase) {
            continue;
        }
        rebalances.extend(groups.iter().filter_map(|group| warn_of_first_rebalance(group, window)));
        earlier_faults.extend(warn_of_earlier_fault(faults, window));

        for row in rows.iter().filter(|row| is_in_phase(row)) {
            let subject = if has_several_loads { format!("{}, {}", row.phase, row.load) } else { row.phase.clone() };
            if let Some(weight) = row.notable_backlog() {
                let text =
                    format!("the throughput includes a backlog of {} from earlier phases", counted(weight, "record"));
                backlogs.push(PhaseWarning { subject: subject.clone(), text, weight });
            }
            if let Some(spill) = &row.delivery.spill
                && let Some(text) = warn_of_later_fault(row, spill)
            {
                later_faults.push(PhaseWarning { subject, text, weight: spill.records });
            }
        }
    }
    [rebalances, earlier_faults, backlogs, later_faults].iter().flat_map(|kind| combine(kind)).collect()
}

/// Of many warnings of one kind, only the most important is shown.
fn combine(warnings: &[PhaseWarning]) -> Vec<String> {
    let describe = |warning: &PhaseWarning| format!("{}: {}", warning.subject, warning.text);
    match warnings.iter().max_by_key(|warning| warning.weight) {
        Some(worst) if warnings.len() > MAX_SIMILAR => {
            vec![format!("{}; likewise in {} more cases", describe(worst), warnings.len() - 1)]
        }
        _ => warnings.iter().map(describe).collect(),
    }
}

fn warn_of_unfinished_records(result: &RunResult) -> Option<String> {
    let rows = result.measurements.measured.phases.iter().filter(|row| row.measured);
    let mut records = 0;
    for row in rows {
        let simulated = row.unfinished(true, Statistic::Quantile(990)).unwrap_or(0);
        records += simulated * result.identity.scale.records_of(&row.topic);
    }
    let unfinished = counted(records, "record");
    (records > 0).then(|| format!("e2e latency is only a lower bound: {unfinished} did not reach every consumer"))
}

/// Warns of the workloads and faults that did nothing, unless the verdict already names them, and says how a scenario
/// can allow that.
pub(crate) fn warn_of_missing_work(result: &RunResult) -> Vec<String> {
    let (exempted, missing): (Vec<_>, Vec<_>) = result.evaluation.idle.iter().partition(|row| row.excuse.is_some());
    let mut warnings: Vec<String> = exempted.iter().map(|row| row.sentence()).collect();
    if result.verdict() == Verdict::Inconclusive
        && let Some(first) = missing.first()
    {
        warnings.extend(missing.iter().skip(MISSING_SHOWN).map(|row| row.sentence()));
        let allowance = format!(r#"allow = [{{ what = "{}", why = "…" }}]"#, first.what);
        warnings.push(format!("if a load or fault is meant to do nothing, add this to [expect]: {allowance}"));
    }
    warnings
}

/// Warns of the partitions that still accepted no writes when the workloads ended, counted by topic.
fn warn_of_unavailable_partitions(result: &RunResult) -> Option<String> {
    let mut by_topic: SortedMap<&str, u64> = SortedMap::new();
    for (topic, _) in result.measurements.measured.unserved.iter().filter_map(|partition| partition.rsplit_once('/')) {
        *by_topic.entry(topic).or_default() += 1;
    }
    let phase = &result.measurements.windows.last()?.name;
    let topics =
        Vec::from_iter(by_topic.iter().map(|(topic, count)| format!("{} of {topic}", counted(*count, "partition"))));
    (!topics.is_empty()).then(|| {
        format!(
            "{} still accepted no writes at the end; pending records count as errors only after they time out, so \
             make phase `{phase}` longer",
            topics.join(", ")
        )
    })
}

/// Warns of the faults that `--skip-faults` removed from the scenario.
fn warn_of_skipped_faults(result: &RunResult) -> Option<String> {
    let what = match result.identity.traced() {
        Some(traced) if traced.skipped_faults.is_empty() => return None,
        Some(traced) => traced.skipped_faults.join(", "),
        None => result.identity.real.as_ref()?.notes.iter().find(|(name, _)| name == RealTarget::LEFT_OUT)?.1.clone(),
    };
    Some(format!("this run did not test the faults that --skip-faults left out: {what}"))
}

/// Warns of consumers that had read almost nothing when the phases ended. They did their work only after all faults
/// were healed, so the faults did not test them.
fn warn_of_late_consumers(result: &RunResult) -> Vec<String> {
    let mut warnings = Vec::new();
    if result.measurements.measured.faults.iter().all(|row| row.span.hits == 0) {
        return warnings;
    }
    for row in &result.measurements.delivery.readers {
        let ReaderRow { reader, topic, .. } = row;
        let readable = row.read + row.lag;
        let has_read_too_little = readable >= OWES_ONE_IN && row.read * OWES_ONE_IN < readable;
        let requirement = Requirement::Work(reader).to_string();
        if has_read_too_little && result.evaluation.idle.iter().all(|idle| idle.what != requirement) {
            let [read, all] = [count(row.read), counted(readable, "record")];
            warnings.push(format!("`{reader}` had read only {read} of {all} in {topic} when the phases ended"));
        }
    }
    warnings
}

/// Warns of the workloads and programs that got an error in every OffsetCommit response.
fn warn_of_failed_commits(result: &RunResult) -> Vec<String> {
    let mut warnings = Vec::new();
    for (name, load) in result.measurements.counters.exchanges.iter().flatten() {
        let mut responses = 0;
        let mut refused = 0;
        for requests in load.brokers.values().filter_map(|apis| apis.get(ApiKey::OffsetCommit.name())) {
            responses += requests.latency.samples();
            refused += requests.with_error;
        }
        if refused > 0 && refused == responses {
            let responses = counted(responses, "response");
            warnings.push(format!("every OffsetCommit response to `{name}` had an error ({responses})"));
        }
    }
    warnings
}

/// Warns of the groups that were still making no progress on a partition when the workloads ended.
fn warn_of_ongoing_stalls(result: &RunResult) -> Option<String> {
    let end_ns = result.measurements.windows.last()?.end_ns;
    let stalls = result.measurements.measured.groups.iter().filter_map(|row| Some((&row.group, row.stall()?)));
    let ongoing = stalls.filter(|(_, it)| it.length_ns > OUTAGE_NS && it.start_ns + it.length_ns >= end_ns);
    let (group, stall) = ongoing.clone().min_by_key(|(_, stall)| stall.start_ns)?;

    let others = ongoing.count() - 1;
    let likewise = if others > 0 { format!("; likewise {}", counted(others, "more group")) } else { String::new() };
    Some(format!(
        "{group} consumed nothing from {} after {:.1}, so its `no progress` time is a lower bound{likewise}",
        stall.partition,
        Seconds(stall.start_ns)
    ))
}

/// Warns if the first rebalance of a group overlaps a phase, which means that the warm-up was too short.
fn warn_of_first_rebalance(group: &GroupRow, window: &Window) -> Option<PhaseWarning> {
    let first = group.rebalances.first()?;
    let overlap_ns = first.end_ns.min(window.end_ns).checked_sub(first.start_ns.max(window.start_ns))?;
    (overlap_ns >= MIN_OVERLAP_NS).then(|| {
        let overlap = duration(overlap_ns);
        let end = Seconds(first.end_ns);
        let name = &group.group;
        let text =
            format!("the first rebalance of {name} inflates latency and lag for {overlap}; warm up until {end:.1}");
        PhaseWarning { subject: window.name.clone(), text, weight: first.end_ns }
    })
}

/// Warns of the fault from an earlier phase that affects this phase for the longest time. A fault that lasts through
/// the whole phase counts only until the service has recovered, because the phase is meant to measure that fault.
fn warn_of_earlier_fault(faults: &[FaultRow], window: &Window) -> Option<PhaseWarning> {
    let affected_ns = |row: &FaultRow| {
        let span = &row.span;
        let recovered_ns = span.start_ns + row.recover_ns.or(row.recover_after_ns).unwrap_or(0);
        let ended_ns = if span.end_ns < window.end_ns { span.end_ns } else { 0 };
        recovered_ns.max(ended_ns).min(window.end_ns).saturating_sub(window.start_ns)
    };
    let earlier = faults.iter().filter(|row| row.span.hits > 0 && row.span.start_ns < window.start_ns);
    let row = earlier.clone().max_by_key(|row| affected_ns(row)).filter(|row| affected_ns(row) >= MIN_OVERLAP_NS)?;

    // If a second fault outlasts this one, the recovery time includes the wait for the second fault, so name both.
    let ended_ns = row.span.end_ns;
    let outlasts =
        |other: &&FaultRow| other.span.start_ns < ended_ns && other.span.end_ns > ended_ns.max(window.start_ns);
    let cause = match earlier.filter(outlasts).max_by_key(|other| other.span.end_ns) {
        Some(other) if ended_ns <= window.start_ns => {
            format!("`{}`, which outlasts `{}`", other.span.label, row.span.label)
        }
        _ => format!("`{}`", row.span.label),
    };
    let text = format!("the first {} of this phase are still affected by {cause}", duration(affected_ns(row)));
    Some(PhaseWarning { subject: window.name.clone(), text, weight: affected_ns(row) })
}

/// Warns of the metrics of a phase that rose because a fault in a later phase hit records that were still in flight.
fn warn_of_later_fault(row: &PhaseRow, spill: &Spill) -> Option<String> {
    // These are the highest latencies of the records that the fault did not hit.
    let unaffected_us = spill.own_max_us;
    let unaffected_e2e_us = spill.own_e2e_max_us;
    let columns = [
        ("p50", row.latency.p50_us, unaffected_us),
        ("p99", row.latency.p99_us, unaffected_us),
        ("p99.9", row.latency.p999_us, unaffected_us),
        ("max", row.latency.max_us, unaffected_us),
        ("e2e p50", row.e2e.p50_us, unaffected_e2e_us),
        ("e2e p99", row.e2e.p99_us, unaffected_e2e_us),
    ];
    let raised = columns.iter().filter(|(_, value, unaffected_us)| value * 1_000 > late_after(unaffected_us * 1_000));
    let names: Vec<&str> = (spill.errors > 0).then_some("errors").into_iter().chain(raised.map(|it| it.0)).collect();
    (!names.is_empty()).then(|| {
        format!(
            "{} rose because `{}` in a later phase hit {} in flight; the max latency before it was {}",
            names.join(", "),
            spill.fault,
            counted(spill.records, "record"),
            duration(unaffected_us * 1_000)
        )
    })
}
