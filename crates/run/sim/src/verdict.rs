//! Turns what a simulated run left behind into its result.

use check::Judgement;
use report::conclusion::{Course, Records, blank};
use report::{RunResult, check_rows};
use scenario::Scenario;

use crate::evidence::Evidence;
use crate::outcome::{Options, Outcome};
use crate::programs::judge::Judged;
use crate::stages::Collected;

/// Measures the run, judges its objectives and decides the verdict.
pub(super) fn judge(scenario: &Scenario, options: &Options, collected: Collected) -> (Outcome, Evidence) {
    let Collected { mut faults, end, evidence, .. } = collected;
    for fault in &mut faults {
        fault.end_ns = fault.end_ns.min(end.healed_ns);
    }
    let in_core = end.core.iter().flat_map(|core| &core.stuck);
    let mut result = RunResult {
        plant: probe::chosen().map(str::to_owned),
        usage: collected.usage,
        trace_hash: collected.trace_hash,
        virtual_ns: end.ended_ns,
        events: collected.events,
        produce_requests: collected.produce_requests,
        requests: collected.requests,
        reached: collected.reached,
        crashes: collected.crashes,
        stops: collected.stops,
        skipped: collected.skipped,
        core: collected.core,
        stuck: in_core.chain(&end.stuck).map(Into::into).collect(),
        losses: end.losses.iter().map(Into::into).collect(),
        sometimes: probe::PROBES.iter().map(|it| (it.name.to_owned(), probe::times(it.name).unwrap_or(0))).collect(),
        overload: collected.overload,
        ..blank(scenario, &options.path, &options.sets, options.seed, &options.build)
    };
    let is_sound = !collected.findings.iter().any(|finding| matches!(finding.judgement, Judgement::Violated(_)));
    let Judged { verdict: of_programs, recoveries } = collected.programs;
    result.checks = check_rows(collected.findings, &evidence.milestones, &scenario.expect.safety, &result.allowed);
    // The judge of programs tells its stories by itself.
    result.checks.extend(check_rows(of_programs.findings, &[], &scenario.expect.safety, &result.allowed));
    result.usage.programs = of_programs.programs;

    let course = Course {
        scenario,
        setup: &end.setup,
        windows: &collected.windows,
        faults: &faults,
        sides: &collected.sides,
        controller_lost: &collected.controller_lost,
        active_controllers: &collected.active_controllers,
        elections: &collected.elections,
        candidacies: &collected.candidacies,
        milestones: &evidence.milestones,
        gauges: &collected.gauges,
        end_ns: end.loads_ended_ns,
    };
    let records = Records {
        history: &end.history,
        read_back: &end.read_back,
        logs: &collected.logs,
        pending: collected.pending,
        is_sound,
        ramps: collected.ramps,
        recoveries,
    };
    course.conclude(&mut result, records, [collected.misses, of_programs.obstacles].concat());
    result.measured.unserved.extend(collected.without_coordinator);
    let Collected { trace, checkpoints, recorded, .. } = collected;
    (Outcome { result, trace, checkpoints, recorded }, Evidence { history: end.history, ..evidence })
}
