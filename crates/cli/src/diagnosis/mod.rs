//! Explains a failed run: the claim, the evidence, the first wrong step, and a story that leads to it.
//!
//! The run is played again for its transcript. `clues` finds what broke, `wrong` the step that broke it, and `life` all
//! that happened to it, of which `line` chooses. `story` adds the faults, `waits` and `crash` more evidence.

mod acknowledgement;
mod clues;
mod crash;
mod life;
mod line;
mod scene;
mod story;
mod waits;
mod wrong;

use report::{CheckOutcome, RunResult, StoryRow, Style, ViolationRow, failure_text, shell_word, story_time};
use serde::{Deserialize, Serialize};
use transcript::Moment;

use crate::focus::{Focus, GROUP, TRANSACTION};
use crate::played::Played;
use crate::symptom::{CRASH, LOSS, PROGRESS, symptoms};
use clues::{Clues, Kind};
use crash::Circumstances;
use life::Life;
use line::{Class, Line};
use scene::{SECOND, Scene};
use waits::Standstill;

/// The lines that a story has of a whole life, and of the messages before a known wrong step.
const LIFE_LINES: (usize, usize) = (16, 5);
/// The checks, beside that of progress, which find that something has not happened.
const OF_WAITING: &[&str] = &["all-owned", "rebalance-ends", "lso-advances"];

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
}

impl Diagnosis {
    /// `None` if no promise was broken and no process crashed.
    pub fn of(played: &mut Played) -> Option<Self> {
        let result = &played.outcome.result;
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
        let mut diagnosis = Self { check, failure, replay: String::new() };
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
        let focus = |label, name: &Option<String>| Some(Focus::named(label, name.as_ref()?, scene.transcript));
        let (group, transaction) = (focus(GROUP, &clues.group), focus(TRANSACTION, &clues.transaction));
        let evidence = &mut self.failure.evidence;
        evidence.extend(circumstances.work.into_iter().chain(circumstances.more));
        for (label, name, focus) in [(GROUP, &clues.group, &group), (TRANSACTION, &clues.transaction, &transaction)] {
            if let Some((name, [log, ..])) = name.as_ref().zip(focus.as_ref().map(|it| &it.logs[..])) {
                evidence.push(("about".to_owned(), format!("{label} {name}, whose records are in {log}")));
            }
        }

        // A check that names no step has only a time at which all was still well, unless something waits.
        let step = root.story.iter().find(|line| line.first_wrong);
        let of_step =
            step.map(|it| if it.id > 0 { Moment::of_event(it.at_ns, it.id) } else { Moment::end_of(it.at_ns) });
        let due_ns = root.at_ns.filter(|_| check == PROGRESS).unwrap_or(scene.result.virtual_ns);
        let shown = circumstances.at.or(of_step).unwrap_or(Moment::end_of(due_ns));
        // The time of a response's check may be that of the request.
        let until = if shown.id() > 0 { shown } else { Moment::end_of(shown.at_ns + SECOND) };
        let mut wrong =
            wrong::first(scene, &clues, group.as_ref(), transaction.as_ref(), until).filter(|it| it.line.at != shown);
        let mut lines = Vec::new();
        if clues.kind == Kind::Waiting {
            let partition = clues.partition.clone().map(Focus::partition);
            let stuck: Vec<&Focus> = group.iter().chain(&transaction).chain(&partition).collect();
            let standstill = Standstill::of(scene, &stuck, shown);
            evidence.extend(standstill.evidence);
            wrong = wrong.or(standstill.stops.into_iter().next());
            lines = standstill.lines;
            if let Some((host, log)) = standstill.laggard.filter(|_| check == PROGRESS) {
                (clues.hosts, clues.partition) = (vec![host], Some(log));
            }
        }
        let mut anchors: Vec<Moment> =
            wrong.iter().map(|it| &it.line).chain(lines.iter().take(2)).map(|it| it.at).collect();
        let mut life = Life { scene, clues: &clues, lines };
        let named = clues.times.iter().map(|at_ns| Moment::end_of(at_ns + 1_000_000));
        anchors.extend((step.is_some() || check == PROGRESS).then_some(shown).into_iter().chain(named));
        life.gather(group.as_ref(), transaction.as_ref());
        if anchors.is_empty() {
            anchors.extend(life.lines.iter().filter(|line| line.class == Class::Pinned).map(|line| line.at).take(3));
            anchors.push(shown);
        }
        let mut lines = life.lines;
        lines.retain(|line| line.at.at_ns <= until.at_ns || line.class == Class::Pinned);
        if let Some(wrong) = &wrong {
            evidence.push((
                "wrong".to_owned(),
                format!("at {} {} {}", story_time(wrong.line.at.at_ns), wrong.line.host, wrong.why),
            ));
            lines.extend([wrong.line.clone()].into_iter().chain(wrong.against.clone()));
        }
        // The evidence has the name once.
        for (label, name) in [(GROUP, &clues.group), (TRANSACTION, &clues.transaction)] {
            let Some(name) = name else { continue };
            lines.iter_mut().for_each(|line| line.omit(&format!("{label} {name}")));
        }
        let lines = line::choose(lines, &anchors, if clues.has_life() { LIFE_LINES.0 } else { LIFE_LINES.1 });

        let wrong = wrong.map(|it| it.line.at);
        let frame = story::select(scene, &root, &self.failure, Some(anchors[0].at_ns), &clues);
        let failure = &mut self.failure;
        failure.story = merge(frame, lines, wrong);
        failure.first_wrong = wrong.map_or(root.first_wrong, |at| Some(at.id()).filter(|id| *id > 0));
        failure.partition = failure.partition.take().or(clues.partition.as_ref().map(ToString::to_string));
        let at_ns =
            wrong.unwrap_or(if clues.kind == Kind::Result && step.is_none() { anchors[0] } else { shown }).at_ns;
        failure.at_ns = Some(at_ns);
        self.replay = replay_options(&clues, at_ns);
    }

    /// The lines for a terminal.
    pub fn text(&self, style: Style) -> String {
        failure_text(&self.check, &self.failure, style)
    }

    /// The commands with which to go on. `run` names the run in them.
    pub fn next(&self, run: &str) -> String {
        format!("next   simctl shrink {run}\n       simctl replay {run}{}", self.replay)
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

/// The frame and the lines of a life in their order. `wrong` replaces the first wrong step of the frame.
fn merge(frame: Vec<StoryRow>, lines: Vec<Line>, wrong: Option<Moment>) -> Vec<StoryRow> {
    let is_known = |line: &Line| frame.iter().any(|row| row.id > 0 && row.id == line.at.id());
    let is_fault =
        |line: &Line| line.at.id() > 0 && frame.iter().any(|row| row.host == "world" && row.at_ns == line.at.at_ns);
    let lines = lines.into_iter().filter(|line| !is_known(line) && !is_fault(line));
    let mut rows: Vec<(Moment, StoryRow)> = lines.map(|line| (line.at, line.row())).collect();
    for row in frame {
        let is_last = row.id == 0 && row.host != "world";
        rows.push((if is_last { Moment::end_of(row.at_ns) } else { Moment::of_event(row.at_ns, row.id) }, row));
    }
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
