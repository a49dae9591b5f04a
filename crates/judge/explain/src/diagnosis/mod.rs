//! Explains a failed run: the claim, the evidence, the first wrong step, and a story that leads to it.
//!
//! The run is played again for its transcript. `subject` finds what broke, and `analysis` follows it: `wrong_step`
//! finds the step that broke it, `stall` where it is stuck, `candidates` all that happened to it, and `line` chooses
//! from that. `story` adds the faults, and `crash` the evidence of a panic.

mod acknowledgement;
mod analysis;
mod candidates;
mod crash;
mod line;
mod run_index;
mod stall;
mod story;
mod subject;
mod wrong_step;

use report::{CheckOutcome, RunResult, StoryRow, Style, ViolationRow, failure_text, shell_word, story_time};
use serde::{Deserialize, Serialize};
use transcript::Moment;

use crate::played::Played;
use crate::symptom::{CRASH, LOSS, PROGRESS, symptoms};
use analysis::{Analysis, Findings};
use crash::CrashContext;
use line::{Class, Line};
use run_index::{RunIndex, SECOND};
use subject::{Kind, Subject};

/// The checks, beside that of progress, which find that something has not happened.
const OF_WAITING: &[&str] = &["all-owned", "rebalance-ends", "lso-advances"];
/// The checks whose offsets are those of the metadata log.
const OF_METADATA: &[&str] = &["isr-sound", "metadata-same"];

/// The explanation of a broken promise or a crash, with the fields of `failure.json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Diagnosis {
    /// The slug of the check, or `crash`.
    pub check: String,
    /// Its time is that of the first wrong step, or else that at which the failure showed.
    pub failure: ViolationRow,
    /// The options with which `simctl replay` shows more, each behind a blank.
    #[serde(default)]
    pub replay: String,
    /// What stands for the commands of programs in `simctl shrink`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    command_places: String,
}

impl Diagnosis {
    /// `None` if no promise was broken and no process crashed.
    pub fn of(played: &mut Played) -> Option<Self> {
        let result = &played.result;
        if let Some((check, violation)) =
            result.violation().filter(|_| result.blames_program() || result.real.is_some())
        {
            // The judge of programs has told the story, and a run on real brokers cannot be played again.
            return Some(Self {
                check: check.slug.clone(),
                failure: violation.clone(),
                replay: String::new(),
                command_places: Default::default(),
            });
        }
        let symptoms = symptoms(result);
        let (first, later) = symptoms.split_first()?;
        let (check, mut failure) = match result.crashes.first() {
            Some(crash) if first.check == CRASH => (CRASH.to_owned(), crash::failure(crash, first)),
            _ => {
                // A lost record is what users must see first. Otherwise the earliest failure heads the report.
                let shown = symptoms.iter().find(|symptom| symptom.check == LOSS).unwrap_or(first);
                (shown.check.clone(), violation_of(result, &shown.check)?.clone())
            }
        };
        let mut root = violation_of(result, &first.check).unwrap_or(&failure).clone();
        if let Some(at_ns) = first.at_ns.filter(|_| root.story.iter().all(|line| !line.first_wrong)) {
            let host = "client".to_owned();
            let text = first.claim.clone();
            root.story.push(StoryRow { at_ns, host, text, first_wrong: true, id: 0, by_check: true });
        }
        if first.check != check && (root.first_wrong.is_none() || root.first_wrong != failure.first_wrong) {
            let when = first.at_ns.map_or(String::new(), |at| format!(" at {}", story_time(at)));
            failure.evidence.push(("cause".to_owned(), format!("{} broke{when}: {}", first.check, first.claim)));
            failure
                .evidence
                .extend(root.evidence.iter().map(|(label, text)| (String::new(), format!("{label}: {text}"))));
        }
        root.at_ns = first.at_ns.or(root.at_ns);
        played.transcribe(root.at_ns.map_or(u64::MAX, |at_ns| at_ns.saturating_add(10 * SECOND)));
        let command_places = played.result.command_places.clone().unwrap_or_default();
        let mut diagnosis = Self { check, failure, replay: String::new(), command_places };
        diagnosis.tell(&RunIndex::of(played), &first.check, root);
        if first.check == CRASH {
            let later = later.iter().map(|it| ("later".to_owned(), format!("{} — {}", it.check, it.claim)));
            diagnosis.failure.evidence.extend(later);
        }
        Some(diagnosis)
    }

    /// Adds the story of `root`, the earliest failure, which `check` has found.
    fn tell(&mut self, run: &RunIndex<'_>, check: &str, mut root: ViolationRow) {
        let crash = run.result.crashes.first().filter(|_| check == CRASH);
        let context = crash.map(|crash| CrashContext::of(run, crash)).unwrap_or_default();
        root.evidence.extend(context.work.clone());
        let mut subject = subject_of(run, check, &root, &context);
        if let Some(event) = subject.metadata_record(run).filter(|_| OF_METADATA.contains(&check)) {
            root.story.push(StoryRow {
                first_wrong: true,
                by_check: true,
                ..Line::of_event(event, Class::Pinned).row()
            });
            root.first_wrong = Some(event.id);
            subject.kind = Kind::Step;
        }
        let step = root.story.iter().find(|line| line.first_wrong).map(moment_of);
        let due = (check == PROGRESS).then(|| Moment::end_of(root.at_ns.unwrap_or(run.result.virtual_ns)));
        let shown = context.at.or(step).or(due);
        let mut analysis = Analysis::new(run, subject, shown);
        if analysis.subject.kind == Kind::Waiting {
            analysis.look_at_stall(check == PROGRESS);
        }
        let Findings { evidence, lines, wrong, at } = analysis.findings();
        let frame = story::select(run, &root, &self.failure, at.at_ns, &analysis.subject);
        let failure = &mut self.failure;
        failure.evidence.extend(context.work.into_iter().chain(context.more).chain(evidence));
        failure.story = merge(frame, lines, wrong);
        failure.first_wrong = wrong.map_or(root.first_wrong, |at| Some(at.id()).filter(|id| *id > 0));
        failure.partition = failure.partition.take().or(analysis.subject.partition.as_ref().map(ToString::to_string));
        let at_ns = wrong.or(shown).unwrap_or(at).at_ns;
        failure.at_ns = Some(at_ns);
        self.replay = replay_options(&analysis.subject, at_ns);
    }

    /// The lines for a terminal.
    pub fn text(&self, style: Style) -> String {
        failure_text(&self.check, &self.failure, style)
    }

    /// The commands with which to go on. `run` names the run in them.
    pub fn next(&self, run: &str) -> String {
        let places = &self.command_places;
        format!("next   simctl shrink {run}{places}\n       simctl replay {run}{}", self.replay)
    }
}

fn violation_of<'a>(result: &'a RunResult, slug: &str) -> Option<&'a ViolationRow> {
    match &result.checks.iter().find(|check| check.slug == slug)?.outcome {
        CheckOutcome::Violated(violation) => Some(violation),
        _ => None,
    }
}

fn subject_of(run: &RunIndex<'_>, check: &str, root: &ViolationRow, crash: &CrashContext<'_>) -> Subject {
    let kind = match check {
        CRASH => Kind::Crash,
        _ if check == PROGRESS || OF_WAITING.contains(&check) => Kind::Waiting,
        _ if root.first_wrong.is_some() => Kind::Step,
        _ => Kind::Result,
    };
    let id = run.result.checks.iter().find(|row| row.slug == check).map_or("", |row| &row.id);
    let mut subject = Subject::of(run, id, root, kind, crash.request);
    if let Some(at_ns) = root.at_ns.filter(|_| kind == Kind::Crash && crash.work.is_empty()) {
        subject.guess_partition(run, at_ns);
    }
    subject
}

/// Of the lines without an event, a fault stands before the rest of its instant, and any other behind it.
fn moment_of(row: &StoryRow) -> Moment {
    if row.id == 0 && row.host != "world" { Moment::end_of(row.at_ns) } else { Moment::of_event(row.at_ns, row.id) }
}

/// The frame and the lines of the subject in their order. `wrong` replaces the first wrong step of the frame.
fn merge(frame: Vec<StoryRow>, lines: Vec<Line>, wrong: Option<Moment>) -> Vec<StoryRow> {
    let is_known = |line: &Line| frame.iter().any(|row| row.id > 0 && row.id == line.at.id());
    let is_fault =
        |line: &Line| line.at.id() > 0 && frame.iter().any(|row| row.host == "world" && row.at_ns == line.at.at_ns);
    let lines = lines.into_iter().filter(|line| !is_known(line) && !is_fault(line));
    let mut rows: Vec<(Moment, StoryRow)> = lines.map(|line| (line.at, line.row())).collect();
    rows.extend(frame.into_iter().map(|row| (moment_of(&row), row)));
    rows.sort_by_key(|(at, _)| *at);
    let marked =
        |(at, row): (Moment, StoryRow)| StoryRow { first_wrong: wrong.map_or(row.first_wrong, |it| it == at), ..row };
    rows.into_iter().map(marked).collect()
}

fn replay_options(subject: &Subject, at_ns: u64) -> String {
    let around = format!(" --around {}", story_time(at_ns));
    match (&subject.transaction, &subject.group, &subject.partition) {
        (Some(id), ..) => format!(" --transaction {}", shell_word(id)),
        (_, Some(group), _) => format!(" --group {}", shell_word(group)),
        (.., Some(partition)) => format!(" --partition {partition}{around}"),
        _ => format!("{around} --trace net,log"),
    }
}
