//! Explains a failed run: the claim, the evidence, the first wrong step, and a story that leads to it.
//!
//! The run is played again for its transcript. `clues` finds what broke, and `inquiry` follows it: `wrong` finds the
//! step that broke it, `waits` where it stands still, `life` all that happened to it, and `line` chooses from that.
//! `story` adds the faults, and `crash` the evidence of a panic.

mod acknowledgement;
mod clues;
mod crash;
mod inquiry;
mod life;
mod line;
mod scene;
mod story;
mod waits;
mod wrong;

use report::{CheckOutcome, RunResult, StoryRow, Style, ViolationRow, failure_text, shell_word, story_time};
use serde::{Deserialize, Serialize};
use transcript::Moment;

use crate::played::Played;
use crate::symptom::{CRASH, LOSS, PROGRESS, symptoms};
use clues::{Clues, Kind};
use crash::Circumstances;
use inquiry::{Findings, Inquiry};
use line::{Class, Line};
use scene::{SECOND, Scene};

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
        diagnosis.tell(&Scene::of(played), &first.check, root);
        if first.check == CRASH {
            let later = later.iter().map(|it| ("later".to_owned(), format!("{} — {}", it.check, it.claim)));
            diagnosis.failure.evidence.extend(later);
        }
        Some(diagnosis)
    }

    /// Adds the story of `root`, the earliest failure, which `check` has found.
    fn tell(&mut self, scene: &Scene<'_>, check: &str, mut root: ViolationRow) {
        let crash = scene.result.crashes.first().filter(|_| check == CRASH);
        let circumstances = crash.map(|crash| Circumstances::of(scene, crash)).unwrap_or_default();
        root.evidence.extend(circumstances.work.clone());
        let mut clues = clues_of(scene, check, &root, &circumstances);
        if let Some(event) = clues.metadata_record(scene).filter(|_| OF_METADATA.contains(&check)) {
            root.story.push(StoryRow {
                first_wrong: true,
                by_check: true,
                ..Line::of_event(event, Class::Pinned).row()
            });
            root.first_wrong = Some(event.id);
            clues.kind = Kind::Step;
        }
        let step = root.story.iter().find(|line| line.first_wrong).map(moment_of);
        let due = (check == PROGRESS).then(|| Moment::end_of(root.at_ns.unwrap_or(scene.result.virtual_ns)));
        let shown = circumstances.at.or(step).or(due);
        let mut inquiry = Inquiry::new(scene, clues, shown);
        if inquiry.clues.kind == Kind::Waiting {
            inquiry.look_at_standstill(check == PROGRESS);
        }
        let Findings { evidence, lines, wrong, at } = inquiry.findings();
        let frame = story::select(scene, &root, &self.failure, at.at_ns, &inquiry.clues);
        let failure = &mut self.failure;
        failure.evidence.extend(circumstances.work.into_iter().chain(circumstances.more).chain(evidence));
        failure.story = merge(frame, lines, wrong);
        failure.first_wrong = wrong.map_or(root.first_wrong, |at| Some(at.id()).filter(|id| *id > 0));
        failure.partition = failure.partition.take().or(inquiry.clues.partition.as_ref().map(ToString::to_string));
        let at_ns = wrong.or(shown).unwrap_or(at).at_ns;
        failure.at_ns = Some(at_ns);
        self.replay = replay_options(&inquiry.clues, at_ns);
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

fn clues_of(scene: &Scene<'_>, check: &str, root: &ViolationRow, crash: &Circumstances<'_>) -> Clues {
    let kind = match check {
        CRASH => Kind::Crash,
        _ if check == PROGRESS || OF_WAITING.contains(&check) => Kind::Waiting,
        _ if root.first_wrong.is_some() => Kind::Step,
        _ => Kind::Result,
    };
    let id = scene.result.checks.iter().find(|row| row.slug == check).map_or("", |row| &row.id);
    let mut clues = Clues::of(scene, id, root, kind, crash.request);
    if let Some(at_ns) = root.at_ns.filter(|_| kind == Kind::Crash && crash.work.is_empty()) {
        clues.guess_partition(scene, at_ns);
    }
    clues
}

/// Of the lines without an event, a fault stands before the rest of its instant, and any other behind it.
fn moment_of(row: &StoryRow) -> Moment {
    if row.id == 0 && row.host != "world" { Moment::end_of(row.at_ns) } else { Moment::of_event(row.at_ns, row.id) }
}

/// The frame and the lines of a life in their order. `wrong` replaces the first wrong step of the frame.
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

fn replay_options(clues: &Clues, at_ns: u64) -> String {
    let around = format!(" --around {}", story_time(at_ns));
    match (&clues.transaction, &clues.group, &clues.partition) {
        (Some(id), ..) => format!(" --transaction {}", shell_word(id)),
        (_, Some(group), _) => format!(" --group {}", shell_word(group)),
        (.., Some(partition)) => format!(" --partition {partition}{around}"),
        _ => format!("{around} --trace net,log"),
    }
}
