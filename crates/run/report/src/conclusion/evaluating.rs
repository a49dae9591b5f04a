//! The second stage: checks the SLOs, whether the loads and faults did their work, and whether the metrics agree.

use collections::SortedMap;
use scenario::Limit;

use crate::conclusion::evidence::RunTimeline;
use crate::conclusion::stage_input::StageInput;
use crate::measure::outage::{self, ThrottledWriter};
use crate::measure::played::spans;
use crate::result::evaluation::Evaluation;
use crate::result::idle::IdleRow;
use crate::result::measurements::Measurements;
use crate::verdict::consistency::{self, ConsistencyInput};
use crate::verdict::reason::VerdictReason;
use crate::verdict::record_source::DrainedPhase;
use crate::verdict::slo::{Kept, SloInput, SloReading};
use crate::verdict::symptom;
use crate::verdict::work::{self, WorkInput};

/// What the comparison of the tables with the simulated records has shown.
pub(super) struct Audit {
    /// The readings of the SLOs in simulated units.
    readings: Vec<SloReading>,
    idle: Vec<IdleRow>,
    other: Vec<VerdictReason>,
}

/// Checks that the metrics agree and that the work was done, before the conversion to the units of the real cluster.
pub(super) fn audit(input: &StageInput<'_>, measurements: &Measurements) -> Audit {
    let StageInput { timeline, identity, findings, source, .. } = *input;
    let RunTimeline { scenario, windows, fault_lines, missed_faults, end_ns, .. } = *timeline;
    let readings = with_slos(input, measurements, input.kept, |slos| slos.read_all(input.recoveries));

    let mut other = Vec::from_iter(input.generator_limit.clone().map(VerdictReason::GeneratorLimited));
    let has_obstacle = !findings.obstacles.is_empty() || !other.is_empty();
    let work =
        WorkInput { scenario, identity, measurements, findings, fault_lines, missed_faults, source, has_obstacle };

    let inconsistencies = consistency::find_inconsistencies(&ConsistencyInput {
        measured: &measurements.measured,
        delivery: &measurements.delivery,
        windows,
        slos: &scenario.expect.slo,
        slo_values: &Vec::from_iter(readings.iter().map(SloReading::number)),
        end_ns,
        source,
    });
    if !inconsistencies.is_empty() {
        other.push(VerdictReason::InconsistentMetrics(inconsistencies));
    }

    Audit { readings, idle: work::find_idle(&work), other }
}

/// Evaluates the measurements in `real` units.
pub(super) fn evaluate(input: &StageInput<'_>, real: &Measurements, audit: Audit) -> Evaluation {
    let Audit { mut readings, idle, other } = audit;
    with_slos(input, real, Kept::Records(&real.delivery.losses), |slos| {
        if !input.identity.scale.is_full() {
            // One simulated record stands for many real records, but is still only one sample.
            for (reading, mut converted) in readings.iter_mut().zip(slos.read_all(input.recoveries)) {
                converted.samples = reading.samples;
                *reading = converted;
            }
        }

        let (slo, slo_metrics) = slos.check_all(readings, input.findings.is_safe());
        let bound = slos.scenario.needs_cluster().then(|| slos.bound());
        let marks = symptom::find_marks(input.findings, input.timeline.milestones);
        let is_bound_used = slos.scenario.expect.slo.iter().any(|slo| slo.value == Limit::Bound);
        Evaluation { slo, slo_outages: slos.outages(), slo_metrics, bound, is_bound_used, idle, marks, other }
    })
}

/// Calls `action` with the data against which the run's SLOs are checked.
fn with_slos<T>(
    input: &StageInput<'_>,
    measurements: &Measurements,
    kept: Kept<'_>,
    action: impl FnOnce(&SloInput<'_>) -> T,
) -> T {
    let RunTimeline { scenario, faults, elections, candidacies, end_ns, .. } = *input.timeline;
    let throttled = ThrottledWriter::all(scenario, measurements.counters.exchanges.as_ref());
    let facts = input.outage_facts(&throttled);
    action(&SloInput {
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
    })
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
