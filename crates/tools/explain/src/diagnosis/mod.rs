//! Explains a failed run: what was violated, the evidence, the first violation, and a failure timeline that leads to
//! it.
//!
//! The "first violation" is the earliest step of a node that was wrong. It may come long before a client notices.
//!
//! 1. The run is repeated to record its transcript, which `run_index` indexes.
//! 2. `subject` determines what the failure is about: a partition, a record, a group or a transactional id.
//! 3. `analysis` examines that subject. `first_violation` finds the step that broke it, and `stall` finds where it is
//!    stuck. `candidates` collects everything that happened to it, and `line` chooses the most relevant lines.
//! 4. `failure_timeline` adds the faults, and `trouble` the warnings and disk faults of the `affected` nodes. `harm`
//!    adds what clients saw, and `crash` the evidence of a panic.
//! 5. `steps` merges these lines into one timeline, and ranks them so that a short screen can drop the least important.

mod acknowledgement;
mod affected;
mod analysis;
mod candidates;
mod crash;
mod failure_timeline;
mod first_violation;
mod harm;
mod line;
mod run_index;
mod stall;
mod steps;
mod subject;
mod trouble;

use std::time::Duration;

use protocol::run_time::Time;
use report::screen::Failure;
use report::{
    CheckOutcome, RunResult, StepRank, StoryRow, Style, ViolationRow, describe_client_impact, failure_text, shell_word,
    story_time,
};
use serde::{Deserialize, Serialize};
use sim::catalog::NamedRule;
use transcript::Moment;

use crate::focus::{Focus, GROUP, TRANSACTION, parse_partition};
use crate::played::RecordedRun;
use analysis::{Analysis, Findings, MAX_RESPONSE_TIME};
use crash::CrashContext;
use harm::TaggedViolation;
use line::{Line, LineClass};
use report::symptom::{CRASH, LOSS, PROGRESS, Symptom, symptoms};
use run_index::{RunIndex, time};
use steps::{Steps, UNKNOWN_CLIENT, moment_of};
use subject::{Kind, Subject};

/// The transcript of a failed run continues for this long after the failure.
const TRANSCRIPT_AFTER_FAILURE: Duration = Duration::from_secs(10);
/// The checks that fail because something never happened, in addition to the check [`PROGRESS`].
const LIVENESS_CHECKS: &[&str] = &["all-owned", "rebalance-ends", "lso-advances"];
/// The checks whose evidence gives offsets in the metadata log, not in a data partition.
const METADATA_CHECKS: &[&str] = &["isr-sound", "metadata-same"];
/// The check that compares individual responses with the rules of the Kafka protocol.
const API_CONDUCT_CHECK: &str = "api-conduct";

/// The explanation of a violated guarantee or a crash, with the fields of `failure.json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Diagnosis {
    /// The short name of the violated check, such as `isr-sound`, or `crash`.
    pub check: String,
    /// The claim, the evidence and the timeline. Its time is that of the first violation, or else the time at which the
    /// failure became visible.
    pub failure: ViolationRow,
    /// The rank of each step of the failure's timeline. Empty if the timeline was not ranked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    ranks: Vec<StepRank>,
    /// The options with which `simctl replay` shows the failure in more detail. Each option begins with a space.
    #[serde(default)]
    pub replay: String,
    /// The placeholders for the commands of the user's programs, which the suggested `simctl shrink` command needs.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    command_places: String,
    #[serde(skip)]
    pub scope: Scope,
}

/// What a failure is about, besides its partition. It is not stored in `failure.json`.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    /// The offset of the affected record in the failure's partition.
    pub offset: Option<i64>,
    group: Option<String>,
    transaction: Option<String>,
}

impl Diagnosis {
    /// Explains the failure of a run, which may be repeated for its transcript. Returns `None` if no guarantee was
    /// violated and no process crashed.
    pub fn of(recorded: &mut RecordedRun) -> Option<Self> {
        let result = &recorded.result;
        let symptoms = symptoms(result);
        if let Some((check, violation)) = result.findings.violation()
            && (result.blames_program() || result.identity.real.is_some())
        {
            // The checks of a user's program build their own timeline, and a run on real brokers cannot be repeated.
            let mut diagnosis = Self::new(check.slug.clone(), violation.clone(), String::new());
            diagnosis.add_violated_rule(symptoms.iter().find(|symptom| symptom.check == check.slug)?);
            if !result.blames_program() {
                diagnosis.add_harm(recorded);
            }
            return Some(diagnosis);
        }

        let (first, later) = symptoms.split_first()?;
        let (check, mut failure) = match result.findings.crashes.first() {
            Some(crash) if first.check == CRASH => (CRASH.to_owned(), crash::describe_as_violation(crash, first)),
            _ => {
                // A lost record matters most to users, so it heads the report. Otherwise the earliest failure does.
                let shown = symptoms.iter().find(|symptom| symptom.check == LOSS).unwrap_or(first);
                (shown.check.clone(), violation_of(result, &shown.check)?.clone())
            }
        };

        // The timeline is always that of the earliest failure, which may be the cause of the one in the heading.
        let mut earliest = violation_of(result, &first.check).unwrap_or(&failure).clone();
        if let Some(at_ns) = first.at_ns
            && earliest.story.iter().all(|line| !line.first_wrong)
        {
            let host = UNKNOWN_CLIENT.to_owned();
            let text = first.claim.clone();
            earliest.story.push(StoryRow { at_ns, host, text, first_wrong: true, id: 0, by_check: true });
        }

        if first.check != check && (earliest.first_wrong.is_none() || earliest.first_wrong != failure.first_wrong) {
            let when = first.at_ns.map_or(String::new(), |at| format!(" at {}", story_time(at)));
            failure.evidence.push(("cause".to_owned(), format!("{} was violated{when}: {}", first.check, first.claim)));
            failure
                .evidence
                .extend(earliest.evidence.iter().map(|(label, text)| (String::new(), format!("{label}: {text}"))));
        }
        earliest.at_ns = first.at_ns.or(earliest.at_ns);

        let until = earliest.at_ns.map_or(Time::NEVER, Time) + TRANSCRIPT_AFTER_FAILURE;
        recorded.transcribe(until.0);
        let command_places = recorded.result.identity.command_places.clone().unwrap_or_default();
        let mut diagnosis = Self::new(check, failure, command_places);
        diagnosis.build_timeline(&RunIndex::of(recorded), &first.check, earliest);

        if first.check == CRASH {
            let later = later.iter().map(|it| ("later".to_owned(), format!("{} — {}", it.check, it.claim)));
            diagnosis.failure.evidence.extend(later);
        } else {
            diagnosis.add_violated_rule(first);
        }
        diagnosis.add_harm(recorded);
        Some(diagnosis)
    }

    fn new(check: String, failure: ViolationRow, command_places: String) -> Self {
        Self { check, failure, ranks: Vec::new(), replay: String::new(), command_places, scope: Scope::default() }
    }

    /// Appends to the evidence whether a client was harmed, and what else the clients experienced.
    fn add_harm(&mut self, recorded: &RecordedRun) {
        let harm = harm::describe(&recorded.result, &self.check, recorded.plan.fail_fast);
        self.failure.evidence.push(("harm".to_owned(), harm));
        self.failure.evidence.extend(describe_client_impact(&recorded.result).map(|text| ("clients".to_owned(), text)));
    }

    /// Puts the rule that was violated first at the top of the evidence, with the time and host of the first violation
    /// if the rule observed one, and with the rule's documentation.
    fn add_violated_rule(&mut self, first: &Symptom) {
        let Some(fingerprint) = &first.fingerprint else { return };
        let text = match self.failure.story.iter().find(|line| line.first_wrong) {
            Some(step) if first.at_ns.is_some() => {
                format!("{fingerprint}; the first violation is at {} on {}", story_time(step.at_ns), step.host)
            }
            _ => fingerprint.to_string(),
        };
        self.failure.evidence.insert(0, ("rule".to_owned(), text));

        let rule = NamedRule::find(&fingerprint.rule).filter(|rule| !rule.is_of_user());
        if let Some(rule) = rule.filter(|rule| !rule.declaration.doc.is_empty()) {
            let explanation = Vec::from_iter(rule.declaration.doc.split_whitespace()).join(" ");
            self.failure.evidence.insert(1, (String::new(), explanation));
        }
    }

    /// Builds the failure timeline and its evidence for `earliest`, the earliest failure, which `check` has found.
    fn build_timeline(&mut self, run: &RunIndex<'_>, check: &str, mut earliest: ViolationRow) {
        let context = match run.result.findings.crashes.first() {
            Some(crash) if check == CRASH => CrashContext::of(run, crash),
            _ => CrashContext::default(),
        };
        earliest.evidence.extend(context.work.clone());

        // Determine what the failure is about. For a metadata check, the violation is the commit of a metadata record.
        let mut subject = subject_of(run, check, &earliest, &context);
        if METADATA_CHECKS.contains(&check)
            && let Some(event) = subject.find_metadata_commit(run)
        {
            earliest.story.push(StoryRow {
                first_wrong: true,
                by_check: true,
                ..Line::of_event(event, LineClass::Pinned).row()
            });
            earliest.first_wrong = Some(event.id);
            subject.kind = Kind::Step;
        }

        // Analyse the subject's history up to the moment at which the failure became visible.
        let step = earliest.story.iter().find(|line| line.first_wrong).map(moment_of);
        let progress_deadline = (check == PROGRESS)
            .then(|| Moment::end_of(earliest.at_ns.unwrap_or(run.result.measurements.counters.virtual_ns)));
        let shown = context.at.or(step).or(progress_deadline);
        let mut analysis = Analysis::new(run, subject, shown);
        if analysis.subject.kind == Kind::Waiting {
            analysis.analyze_stall(check == PROGRESS);
        }
        // Only for this check is the time of the violation known to be the time at which a client read a response.
        if check == API_CONDUCT_CHECK
            && let Some(seen) = earliest.story.iter().position(|line| line.first_wrong && line.host == UNKNOWN_CLIENT)
            && analysis.blame_response(Time(earliest.story[seen].at_ns), &earliest.claim)
        {
            earliest.story.remove(seen);
        }
        let Findings { evidence, lines, found_violation, at } = analysis.conclude(check == API_CONDUCT_CHECK);
        let outline = failure_timeline::select(run, &earliest, &self.failure, time(at), &analysis.subject);
        let failed_at = found_violation.or(shown).unwrap_or(at);

        // Determine the affected nodes and logs.
        let harm = TaggedViolation::find_harm(run.result, &self.check);
        // If the first violation is unknown, anything may matter up to the time at which the check saw the effect.
        let seen_ns = harm.as_ref().filter(|harm| harm.check == check).map(|harm| harm.latest_time(run.result));
        let violated_at = found_violation
            .or(shown)
            .unwrap_or(Moment::end_of(seen_ns.unwrap_or(run.result.measurements.counters.virtual_ns)));
        let violating_host = lines.iter().find(|line| Some(line.at) == found_violation).map(|line| line.host.as_str());
        let harming_host = harm.as_ref().and_then(TaggedViolation::step).map(|step| step.host.as_str());
        let affected =
            analysis.find_affected(&Vec::from_iter(violating_host.into_iter().chain(harming_host)), violated_at);

        // Merge the lines, and add the harm to clients and the problems of the affected nodes.
        let mut steps = rank_steps(outline, lines, found_violation);
        let noticed = time(shown.unwrap_or(violated_at).max(violated_at));
        let mut until = noticed + MAX_RESPONSE_TIME;
        if let Some(harm) = harm {
            harm.add_steps(run, &mut steps);
            until = until.max(Time(harm.latest_time(run.result)));
        }
        let times = trouble::FailureTimes { first_violation: violated_at.at_ns, noticed: noticed.0, until: until.0 };
        for (line, rank) in trouble::select(run, &affected, times) {
            steps.add_line(line, rank);
        }

        let failure = &mut self.failure;
        failure.evidence.extend(context.work.into_iter().chain(context.details).chain(evidence));
        failure.evidence.push(("faults".to_owned(), affected.describe_faults(run, violated_at.at_ns)));
        (failure.story, self.ranks) = steps.finish();
        failure.first_wrong = found_violation.map_or(earliest.first_wrong, |at| Some(at.id()).filter(|id| *id > 0));
        failure.partition = failure.partition.take().or(analysis.subject.partition.as_ref().map(ToString::to_string));
        failure.at_ns = Some(failed_at.at_ns);
        self.replay = replay_options(&analysis.subject, time(failed_at));

        let partition = failure.partition.as_deref().and_then(parse_partition);
        let Subject { records_mentioned, group, transaction, .. } = analysis.subject;
        let place = records_mentioned.iter().find(|(other, _)| Some(other) == partition.as_ref());
        let offset = if METADATA_CHECKS.contains(&check) { None } else { place.map(|(_, offset)| *offset) };
        self.scope = Scope { offset, group, transaction };
    }

    /// The partition, group and transactional id that the failure is about.
    pub fn focuses(&self, recorded: &RecordedRun) -> Vec<Focus> {
        let partition = self.failure.partition.as_deref().and_then(parse_partition);
        let mut focuses = Vec::from_iter(partition.map(Focus::partition));
        for (label, name) in [(GROUP, &self.scope.group), (TRANSACTION, &self.scope.transaction)] {
            focuses.extend(name.as_ref().map(|name| Focus::named(label, name, &recorded.transcript)));
        }
        focuses
    }

    /// The failure with its ranked timeline, for the terminal's layout.
    pub fn for_screen(&self) -> Failure<'_> {
        Failure::new(&self.check, &self.failure, &self.ranks)
    }

    /// Shortens the timeline by one step. Returns `false` if only the violation and the harm are left.
    pub fn drop_least_important_step(&mut self) -> bool {
        self.ranks = self.for_screen().ranks;
        let least = self.ranks.iter().copied().enumerate().max_by_key(|(_, rank)| *rank);
        let Some((index, _)) = least.filter(|(_, rank)| *rank != StepRank::Violation) else { return false };

        self.ranks.remove(index);
        self.failure.story.remove(index);
        true
    }

    /// Formats the whole diagnosis for a terminal.
    pub fn text(&self, style: Style) -> String {
        failure_text(&self.check, &self.failure, style)
    }

    /// Suggests the `simctl` commands with which to investigate further. `run` is the argument that names the run.
    pub fn next(&self, run: &str) -> String {
        let placeholders = &self.command_places;
        format!("next   simctl shrink {run}{placeholders}\n       simctl replay {run}{}", self.replay)
    }
}

fn violation_of<'a>(result: &'a RunResult, slug: &str) -> Option<&'a ViolationRow> {
    match &result.findings.checks.iter().find(|check| check.slug == slug)?.outcome {
        CheckOutcome::Violated(violation) => Some(violation),
        _ => None,
    }
}

fn subject_of(run: &RunIndex<'_>, check: &str, earliest: &ViolationRow, crash: &CrashContext<'_>) -> Subject {
    let kind = match check {
        CRASH => Kind::Crash,
        _ if check == PROGRESS || LIVENESS_CHECKS.contains(&check) => Kind::Waiting,
        _ if earliest.first_wrong.is_some() => Kind::Step,
        _ => Kind::Result,
    };
    let id = run.result.findings.checks.iter().find(|row| row.slug == check).map_or("", |row| &row.id);
    let mut subject = Subject::of(run, id, earliest, kind, crash.request);
    if kind == Kind::Crash
        && crash.work.is_empty()
        && let Some(at_ns) = earliest.at_ns
    {
        subject.guess_partition(run, Time(at_ns));
    }
    subject
}

/// Merges the outline of the timeline with the lines of the subject's history. Both lists begin with their most
/// important step. If `found_violation` is given, the step at that moment replaces the outline's first violation.
fn rank_steps(outline: Vec<StoryRow>, lines: Vec<Line>, found_violation: Option<Moment>) -> Steps {
    let mut steps = Steps::default();
    let (named, others): (Vec<_>, Vec<_>) = outline.into_iter().partition(|row| row.by_check);
    for row in named {
        steps.add_row(row, StepRank::Evidence(0));
    }
    for (place, row) in others.into_iter().enumerate() {
        steps.add_row(row, StepRank::Context(place));
    }

    let mut place = 0;
    for line in lines {
        // Skip the event with which a fault takes effect, because the fault's own line says the same.
        if line.at.id() > 0 && Some(line.at) != found_violation && steps.has_fault_at(line.at.at_ns) {
            continue;
        }
        if line.class != LineClass::Pinned {
            place += 1;
        }
        steps.add_line(line, StepRank::Context(place));
    }

    if let Some(found_violation) = found_violation {
        steps.move_first_violation(found_violation);
    }
    steps
}

/// The options of `simctl replay` that limit its output to the subject, or to the time around `at`.
fn replay_options(subject: &Subject, at: Time) -> String {
    let around = format!(" --around {}", story_time(at.0));
    match (&subject.transaction, &subject.group, &subject.partition) {
        (Some(id), ..) => format!(" --transaction {}", shell_word(id)),
        (_, Some(group), _) => format!(" --group {}", shell_word(group)),
        (.., Some(partition)) => format!(" --partition {partition}{around}"),
        _ => format!("{around} --trace net,log"),
    }
}
