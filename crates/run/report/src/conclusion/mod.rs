//! Computes the result of a run from the data that the run has recorded, for a simulated or a real cluster.
//!
//! ```text
//! evidence ─► measurements ─► evaluation ─► verdict
//!             `measuring`     `evaluating`  `verdict::decision`
//! ```
//!
//! Each stage returns a value, and does not change the values of earlier stages. The caller passes in the findings of
//! the invariant checks, because only the simulator or the driver of the real cluster has the data for those checks.

mod evaluating;
mod evidence;
mod measuring;
mod stage_input;

use history::History;
use history::counts::Counts;

use crate::measure::benchmark::BenchmarkMetrics;
use crate::measure::circumstances::AcksRow;
use crate::measure::commits::CommitProgress;
use crate::measure::outage::Pipelines;
use crate::measure::played::spans;
use crate::measure::{
    AbortedSends, Consumption, Input, acks, counts, duplicates, from_sources, gaps, groups_of, measure_with,
};
use crate::result::decided::RunResult;
use crate::result::evaluation::Evaluation;
use crate::result::findings::RunFindings;
use crate::result::identity::RunIdentity;
use crate::result::measurements::Measurements;
use crate::result::parts::RunParts;
use crate::result::real_target::RealTarget;
use crate::result::rows::CheckOutcome;
use crate::verdict::record_source::{RecordSource, SingleRecords};
use crate::verdict::slo::Kept;
use measuring::RecordTables;
use stage_input::StageInput;

pub use evidence::{Records, RunTimeline, TargetMeasurements};

/// Computes the result of a run that has kept each record.
pub fn conclude(
    timeline: &RunTimeline<'_>,
    identity: RunIdentity,
    of_target: TargetMeasurements,
    findings: RunFindings,
    records: Records<'_>,
) -> RunResult {
    let RunTimeline { scenario, windows, gauges, end_ns, .. } = *timeline;
    let Records { read_back, logs, pending, is_sound, checked_responses, .. } = records;

    // In `responses` a record has the outcome of its Produce response. In `history` a transactional record has the
    // outcome of its transaction instead.
    let responses = &from_sources(records.history, logs, end_ns);
    let history = &responses.by_commits();
    let gaps = &gaps(responses, end_ns);
    let series_input = Input { history, gaps, windows, faults: &spans(timeline.faults), gauges, end_ns };
    let consumption = &Consumption::of(&series_input, logs, &|load, phase| scenario.pauses(load, phase));
    let aborted = &AbortedSends::of(responses, records.aborted_on_purpose);
    let losses = acks::count_all(records.history, read_back, logs);

    let (mut measured, mut delivery) = measure_with(&series_input, consumption, aborted);
    measured.ramps = records.ramps;
    measured.lost = losses.iter().map(AcksRow::gone).sum();
    measured.groups = groups_of(&series_input, consumption, timeline.milestones);
    delivery.duplicates = duplicates::count(records.history, read_back, logs);
    delivery.losses.clone_from(&losses);
    for (row, reader) in delivery.readers.iter_mut().zip(&consumption.readers) {
        row.commits = CommitProgress::measure(reader, &series_input, logs, scenario);
    }
    let tables = RecordTables {
        measured,
        delivery,
        acks: acks::count(records.history, read_back, logs),
        benchmark: &|| BenchmarkMetrics::of_history(scenario, history, consumption, windows, end_ns),
    };

    let drained = &if findings.is_safe() { evaluating::find_drained(timeline, records.last_looks) } else { Vec::new() };
    let single =
        SingleRecords { consumption, history, responses, aborted, drained, pending, is_sound, checked_responses };
    let input = StageInput {
        timeline,
        identity: &identity,
        findings: &findings,
        history,
        gaps,
        pipelines: &Pipelines::of(records.history, end_ns),
        kept: Kept::Records(&losses),
        source: RecordSource::Records(single),
        recoveries: &records.recoveries,
        generator_limit: None,
    };
    let (measurements, evaluation) = measure_and_evaluate(&input, of_target, tables);
    RunResult::decide(RunParts { identity, measurements, findings, evaluation })
}

/// Like [`conclude`], for a run of the load generator, which keeps only counts.
pub fn conclude_counted(
    timeline: &RunTimeline<'_>,
    mut identity: RunIdentity,
    of_target: TargetMeasurements,
    findings: RunFindings,
    counts: &Counts,
) -> RunResult {
    // If the counts of several generator processes (shards) were merged, the run ends when the last shard ends.
    let timeline = &RunTimeline { end_ns: counts.origin_ns + counts.end_ns, ..*timeline };
    let RunTimeline { scenario, windows, gauges, .. } = *timeline;

    let is_paused = |reader: &str, phase: &str| timeline.pauses_reader(reader, phase);
    let mut counted = counts::measure_with(counts, windows, &spans(timeline.faults), gauges, &is_paused);
    counted.measured.groups = counts::groups(counts, timeline.milestones);
    if let Some(real) = &mut identity.real {
        real.notes.push((RealTarget::GENERATOR.to_owned(), counted.sentence));
    }
    let tables = RecordTables {
        measured: counted.measured,
        delivery: counted.delivery,
        acks: Vec::new(),
        benchmark: &|| BenchmarkMetrics::of_counts(scenario, counts, windows),
    };

    // All logs were read back only if a check has passed and there is no obstacle, such as an unreadable log or a
    // missing shard.
    let has_passed_check = findings.checks.iter().any(|row| matches!(row.outcome, CheckOutcome::Held { .. }));
    let input = StageInput {
        timeline,
        identity: &identity,
        findings: &findings,
        history: &History::default(),
        gaps: &counted.gaps.iter().map(|(partition, gaps)| (partition, gaps.clone())).collect(),
        pipelines: &Pipelines::default(),
        kept: Kept::Counts { is_read_back: has_passed_check && findings.obstacles.is_empty() },
        source: RecordSource::Counts(counts),
        recoveries: &[],
        generator_limit: counted.limited,
    };
    let (measurements, evaluation) = measure_and_evaluate(&input, of_target, tables);
    RunResult::decide(RunParts { identity, measurements, findings, evaluation })
}

/// Runs the stages that are the same for records and for counts.
fn measure_and_evaluate(
    input: &StageInput<'_>,
    mut of_target: TargetMeasurements,
    tables: RecordTables<'_>,
) -> (Measurements, Evaluation) {
    let without_coordinator = std::mem::take(&mut of_target.without_coordinator);

    // The consistency checks and the search for missing work compare the tables with the simulated records, so they
    // run before the conversion to real units.
    let mut simulated = measuring::measure(input, of_target, tables);
    let audit = evaluating::audit(input, &simulated);

    simulated.measured.unserved.extend(without_coordinator);
    let measurements = measuring::convert_to_real_units(input, simulated);
    let evaluation = evaluating::evaluate(input, &measurements, audit);
    (measurements, evaluation)
}
