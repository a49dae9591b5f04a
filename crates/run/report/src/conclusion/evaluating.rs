//! The second stage: checks the SLOs, whether the loads and faults did their work, and whether the metrics agree.

use collections::SortedMap;
use scenario::Limit;

use crate::conclusion::evidence::RunTimeline;
use crate::conclusion::stage_input::StageInput;
use crate::measure::outage::{self, ThrottledWriter};
use crate::measure::played::spans;
use crate::result::evaluation::Evaluation;
use crate::result::measurements::Measurements;
use crate::verdict::consistency::{self, ConsistencyInput};
use crate::verdict::reason::VerdictReason;
use crate::verdict::record_source::DrainedPhase;
use crate::verdict::slo::{Kept, SloInput};
use crate::verdict::symptom;
use crate::verdict::work::{self, WorkInput};

/// Evaluates the measurements before their conversion to the units of the real cluster.
pub(super) fn evaluate(input: &StageInput<'_>, measurements: &Measurements) -> Evaluation {
    let StageInput { timeline, identity, findings, source, .. } = *input;
    let RunTimeline { scenario, windows, fault_lines, missed_faults, milestones, end_ns, .. } = *timeline;
    let slos = check_slos(input, measurements, input.kept);

    let mut other = Vec::from_iter(input.generator_limit.clone().map(VerdictReason::GeneratorLimited));
    let has_obstacle = !findings.obstacles.is_empty() || !other.is_empty();
    let work =
        WorkInput { scenario, identity, measurements, findings, fault_lines, missed_faults, source, has_obstacle };

    let inconsistencies = consistency::find_inconsistencies(&ConsistencyInput {
        measured: &measurements.measured,
        delivery: &measurements.delivery,
        windows,
        slos: &scenario.expect.slo,
        slo_rows: &slos.slo,
        end_ns,
        source,
    });
    if !inconsistencies.is_empty() {
        other.push(VerdictReason::InconsistentMetrics(inconsistencies));
    }

    Evaluation { idle: work::find_idle(&work), marks: symptom::find_marks(findings, milestones), other, ..slos }
}

/// Checks the SLOs of a scaled run again, against the measurements in `real` units. Keeps the rest of the evaluation.
pub(super) fn recheck_slos(input: &StageInput<'_>, real: &Measurements, simulated: Evaluation) -> Evaluation {
    let Evaluation { mut slo, slo_metrics, .. } = check_slos(input, real, Kept::Records(&real.delivery.losses));

    // One simulated record stands for many real records, but is still only one sample.
    for (row, simulated) in slo.iter_mut().zip(&simulated.slo) {
        row.samples = simulated.samples;
    }
    Evaluation { slo, slo_metrics, ..simulated }
}

/// Returns an evaluation in which only the fields for SLOs are set.
fn check_slos(input: &StageInput<'_>, measurements: &Measurements, kept: Kept<'_>) -> Evaluation {
    let RunTimeline { scenario, faults, elections, candidacies, end_ns, .. } = *input.timeline;
    let throttled = ThrottledWriter::all(scenario, measurements.counters.exchanges.as_ref());
    let facts = input.outage_facts(&throttled);
    let slos = SloInput {
        scenario,
        identity: input.identity,
        measurements,
        history: input.history,
        gaps: input.gaps,
        faults: &spans(faults),
        faults_of_controller: &spans(faults.iter().filter(|fault| fault.hit_controller)),
        elections,
        candidacies,
        causes: &|gap, partition| outage::causes_of(&facts, gap, partition),
        kept,
        has_hidden_loss: input.findings.kafka_risks.iter().any(|risk| risk.hides_loss()),
        end_ns,
    };

    let (slo, slo_metrics) = slos.check_all(input.findings.is_safe(), input.recoveries);
    let bound = scenario.needs_cluster().then(|| slos.bound());
    let is_bound_used = scenario.expect.slo.iter().any(|slo| slo.value == Limit::Bound);
    Evaluation { slo, slo_outages: slos.outages(), slo_metrics, bound, is_bound_used, ..Evaluation::default() }
}

/// Finds the phases that ended early because the consumers had caught up. `checked_at` is
/// [`super::Records::last_looks`].
pub(super) fn find_drained<'a>(
    timeline: &RunTimeline<'a>,
    checked_at: &SortedMap<String, u64>,
) -> Vec<DrainedPhase<'a>> {
    let mut drained = Vec::new();
    // The first window is the cluster's setup, which is not a phase of the scenario.
    for (window, phase) in timeline.windows.iter().skip(1).zip(&timeline.scenario.phases) {
        let ended_early = window.end_ns - window.start_ns < phase.length;
        if phase.until_no_lag && !phase.pacing.stops_when_saturated && ended_early {
            drained.push(DrainedPhase {
                name: &window.name,
                seen_ns: checked_at.get(&window.name).copied().unwrap_or(window.end_ns),
                end_ns: window.end_ns,
                allowed_lag: phase.pacing.lag_max,
            });
        }
    }
    drained
}
