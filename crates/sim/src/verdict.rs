//! Turns what a run left behind into its result and its verdict.

use check::Judgement;
use history::Stuck;
use report::measure::{Input, Ledger, Totals, Window, from_sources, gaps, groups_of, measure_with};
use report::{
    CheckOutcome, Conditions, OverloadRow, RunResult, SloVerdict, Verdict, acks, check_rows, count, duration, laws,
    objective, outage,
};
use scenario::Scenario;

use crate::evidence::Evidence;
use crate::outcome::{Options, Outcome};
use crate::programs::judge::Judged;
use crate::stages::Collected;

/// Measures the run, judges its objectives and decides the verdict.
pub(super) fn judge(scenario: &Scenario, options: &Options, collected: Collected) -> (Outcome, Evidence) {
    let Collected { windows, mut faults, .. } = collected;
    let end_ns = collected.end.loads_ended_ns;
    for fault in &mut faults {
        fault.end_ns = fault.end_ns.min(collected.end.healed_ns);
    }
    let responses = from_sources(&collected.end.history, &collected.logs, end_ns);
    let gaps = gaps(&responses, end_ns);
    let history = responses.by_commits();
    let input =
        Input { history: &history, gaps: &gaps, windows: &windows, faults: &faults, gauges: &collected.gauges, end_ns };
    let ledger = Ledger::of(&input, &collected.logs, &|load, phase| scenario.pauses(load, phase));
    let (mut measured, delivery) = measure_with(&input, &ledger);
    measured.ramps = collected.ramps;
    measured.lost = acks::lost(&collected.end, &collected.logs);
    measured.unserved.extend(collected.without_coordinator);
    measured.groups = groups_of(&input, &ledger, &collected.evidence.milestones);
    let is_sound = !collected.findings.iter().any(|finding| matches!(finding.judgement, Judgement::Violated(_)));
    let allowed: Vec<String> = scenario.expect.allow.iter().map(|allow| allow.what.clone()).collect();
    let Judged { verdict: of_programs, recoveries } = collected.programs;
    let mut checks = check_rows(collected.findings, &collected.evidence.milestones, &scenario.expect.safety, &allowed);
    // The judge of programs tells its stories by itself.
    checks.extend(check_rows(of_programs.findings, &[], &scenario.expect.safety, &allowed));
    let broken = checks
        .iter()
        .filter(|check| matches!(&check.outcome, CheckOutcome::Violated(violation) if !violation.allowed))
        .count();
    let safe = broken == 0 && collected.crashes.is_empty();
    let grounds = objective::ObjectiveInput {
        scenario,
        history: &history,
        gaps: &gaps,
        measured: &measured,
        delivery: &delivery,
        windows: &windows,
        faults: &faults,
        controller_lost: &collected.controller_lost,
        elections: &collected.elections,
        candidacies: &collected.candidacies,
        end_ns,
    };
    let mut slo = grounds.judge(safe);
    for ((row, objective), took) in slo.iter_mut().zip(&scenario.expect.slo).zip(recoveries) {
        took.into_iter().for_each(|took| *row = grounds.judge_recovery(objective, safe, took));
    }
    let bound = scenario.needs_cluster().then(|| grounds.bound());
    let outages = outage::find(&outage::OutageFacts {
        setup: &collected.end.setup,
        gaps: &gaps,
        milestones: &collected.evidence.milestones,
        active_controllers: &collected.active_controllers,
        faults: &faults,
        sides: &collected.sides,
        pipelines: &outage::Pipelines::of(&collected.end.history, end_ns),
    });
    let broken_laws = laws::broken(&laws::Books {
        measured: &measured,
        delivery: &delivery,
        ledger: &ledger,
        history: &history,
        responses: &responses,
        windows: &windows,
        objectives: &scenario.expect.slo,
        judged: &slo,
        drained: &if safe { drained(scenario, &windows) } else { Vec::new() },
        pending: collected.pending,
        is_sound,
        end_ns,
    });
    let in_core = collected.end.core.iter().flat_map(|core| &core.stuck);
    let stuck: Vec<Stuck> = in_core.chain(&collected.end.stuck).cloned().collect();
    let mut result = RunResult {
        schema_version: 1,
        scenario: scenario.name.clone(),
        about: scenario.about.clone(),
        path: options.path.clone(),
        sets: options.sets.clone(),
        plant: probe::chosen().map(str::to_owned),
        seed: options.seed,
        target: "sim".to_owned(),
        hardware: scenario.hardware.costs.title().to_owned(),
        usage: collected.usage,
        build: options.build.clone(),
        trace_hash: collected.trace_hash,
        verdict: Verdict::Pass,
        why: Vec::new(),
        virtual_ns: collected.end.ended_ns,
        events: collected.events,
        produce_requests: collected.produce_requests,
        requests: collected.requests,
        keep: scenario.expect.keep.to_string(),
        allowed,
        measured,
        windows,
        checks,
        slo,
        reached: collected.reached,
        bound,
        crashes: collected.crashes,
        stops: collected.stops,
        skipped: collected.skipped,
        core: collected.core,
        stuck: stuck.iter().map(Into::into).collect(),
        losses: collected.end.losses.iter().map(Into::into).collect(),
        sometimes: probe::PROBES
            .iter()
            .map(|probe| (probe.name.to_owned(), probe::times(probe.name).unwrap_or(0)))
            .collect(),
        conditions: Conditions::of(scenario),
        outages,
        overload: collected.overload,
        acks: acks::count(&collected.end.history, &collected.end.read_back, &collected.logs),
    };
    result.usage.delivery = delivery;
    result.usage.programs = of_programs.programs;
    decide(&mut result, broken, [collected.misses, of_programs.obstacles].concat());
    if !broken_laws.is_empty() {
        result.verdict = Verdict::Bug;
        result.why = vec![broken_laws.join("; ")];
    }
    let Collected { trace, checkpoints, recorded, evidence, .. } = collected;
    (Outcome { result, trace, checkpoints, recorded }, Evidence { history: collected.end.history, ..evidence })
}

/// The phases that `until` has ended: the name, the end, and the lag that is allowed.
fn drained<'a>(scenario: &Scenario, windows: &'a [Window]) -> Vec<(&'a str, u64, u64)> {
    let drained = windows.iter().skip(1).zip(&scenario.phases).filter(|(window, phase)| {
        phase.until_no_lag && !phase.pacing.stops_when_saturated && window.end_ns - window.start_ns < phase.length
    });
    drained.map(|(window, phase)| (window.name.as_str(), window.end_ns, phase.pacing.lag_max)).collect()
}

/// What a run was not judged by although it passed: without objectives, its figures may have any value.
fn without_objectives(result: &RunResult) -> Option<String> {
    if !result.slo.is_empty() || !result.usage.programs.is_empty() {
        return None;
    }
    let failed = Totals::of(&result.measured.phases).errors;
    let expired: u64 = result.usage.delivery.phases.iter().map(|row| row.expired).sum();
    let mut remarks = Vec::new();
    if failed > 0 {
        remarks.push(format!("{} operations failed", count(failed)));
    }
    if expired > 0 {
        remarks.push(format!("{} records expired unread", count(expired)));
    }
    if let Some(longest) = result.outages.iter().map(|outage| outage.longest_ns).max() {
        remarks.push(format!("partitions were unavailable for up to {}", duration(longest)));
    }
    let remarks = if remarks.is_empty() { String::new() } else { format!(" ({})", remarks.join(", ")) };
    Some(format!("promises only: no objective was set, so no figure was judged{remarks}"))
}

/// Decides the verdict: broken promises count before missed objectives, and these before goals that were not reached.
/// An empty run never passes.
fn decide(result: &mut RunResult, broken: usize, misses: Vec<String>) {
    let judged = result
        .checks
        .iter()
        .filter(|check| matches!(check.outcome, CheckOutcome::Held { .. } | CheckOutcome::Violated(_)))
        .count();
    let of = |verdict: SloVerdict| result.slo.iter().filter(|row| row.verdict == verdict).count();
    let missed = of(SloVerdict::Missed);
    let unsampled = of(SloVerdict::NoSamples);
    let met = of(SloVerdict::Met);
    let unreached = result.reached.iter().filter(|row| row.times == 0).count();
    let mut why = Vec::new();
    let plural = |number: usize, one: &str, many: &str| format!("{number} {}", if number == 1 { one } else { many });
    if broken > 0 {
        why.push(plural(broken, "promise broken", "promises broken"));
    }
    if !result.crashes.is_empty() {
        why.push(plural(result.crashes.len(), "process crashed", "processes crashed"));
    }
    if !why.is_empty() {
        result.verdict = Verdict::Safety;
    } else if missed > 0 {
        why.push(plural(missed, "objective missed", "objectives missed"));
        why.extend(result.overload.as_ref().map(OverloadRow::sentence));
        result.verdict = Verdict::Slo;
    } else {
        if unsampled > 0 {
            why.push(plural(unsampled, "objective could not be judged", "objectives could not be judged"));
        }
        if unreached > 0 {
            why.push(format!("{unreached} of {} not reached", result.reached.len()));
        }
        if judged == 0 && met == 0 {
            why.push("nothing was judged".to_owned());
        }
        why.extend(misses);
        // If an objective was met, figures were judged nevertheless. A ramp is meant to overload.
        let may_overload = met > 0 || !result.measured.ramps.is_empty();
        why.extend(result.overload.as_ref().filter(|_| !may_overload).map(OverloadRow::sentence));
        if why.is_empty() {
            why.extend(without_objectives(result));
        } else {
            result.verdict = Verdict::Inconclusive;
        }
        why.extend(result.overload.as_ref().filter(|_| may_overload).map(OverloadRow::sentence));
    }
    let mut classes: Vec<&str> = result.stuck.iter().filter(|row| row.allowed).map(|row| row.class.as_str()).collect();
    classes.dedup();
    if !classes.is_empty() {
        why.push(format!("stuck: {} (allowed)", classes.join(", ")));
    }
    let last = why.len().saturating_sub(1);
    result.why =
        why.into_iter().enumerate().map(|(index, text)| if index < last { text + "," } else { text }).collect();
}
