//! A violation on one screen: its evidence, its failure timeline, and the other violated checks.

use collections::SortedMap;
use history::grouped;

use crate::render::terminal::checked;
use crate::render::terminal::page::{printed, story_time};
use crate::render::terminal::screen::layout::{Priority, Screen, labelled, paragraph};
use crate::result::step_rank::StepRank;
use crate::result::{CheckOutcome, CheckRow, StoryRow, ViolationRow};

/// The most characters of a step that only gives context, which fill two lines.
const MAX_CONTEXT_CHARS: usize = 150;
/// The most characters of any other step, which fill three lines.
const MAX_STEP_CHARS: usize = 230;

/// What a check found, or a crash.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Failure<'a> {
    /// The name of the check, or `crash`.
    pub check: &'a str,
    pub violation: &'a ViolationRow,
    /// One for each step of the violation's timeline.
    pub ranks: Vec<StepRank>,
}

impl<'a> Failure<'a> {
    /// `ranks` is empty if the timeline was not ranked.
    pub fn new(check: &'a str, violation: &'a ViolationRow, ranks: &[StepRank]) -> Self {
        let is_ranked = ranks.len() == violation.story.len();
        let ranks = if is_ranked { ranks.to_vec() } else { StepRank::by_distance(&violation.story) };
        Self { check, violation, ranks }
    }
}

/// Adds a violation with its evidence and its timeline.
pub fn add_failure(screen: &mut Screen, failure: &Failure<'_>) {
    let heading = labelled("failure", &format!("{} — {}", failure.check, failure.violation.claim));
    let painted: Vec<String> = heading.lines().map(|line| screen.style.bad(line)).collect();
    screen.add(Priority::Always, &painted.join("\n"));
    add_evidence(screen, failure);
}

/// The first paragraph with each label takes precedence over the timeline. The others compete with its context.
pub(super) fn add_evidence(screen: &mut Screen, failure: &Failure<'_>) {
    let violation = failure.violation;
    screen.make_room_for_failure();

    let mut paragraphs: SortedMap<&str, usize> = SortedMap::new();
    let mut last_label = "";
    for (label, text) in violation.details() {
        // A paragraph without a label continues the previous one.
        if !label.is_empty() {
            last_label = label;
        }
        let earlier = paragraphs.entry(last_label).or_default();
        let priority = if *earlier == 0 { Priority::Cause } else { Priority::Answer };

        // In the timeline, `cut` is a network fault.
        let word = if label == "cut" { "truncate" } else { printed(label) };
        screen.add_ranked_block((priority, *earlier), &labelled(word, text), Some("detail"), label.is_empty());
        *earlier += 1;
    }
    if violation.count > 1 {
        let count = grouped(violation.count.cast_signed());
        screen.add_labelled(Priority::Answer, "count", &format!("this is the first of {count} violations"));
    }

    screen.add_gap();
    add_timeline(screen, failure);
    screen.add_gap();
}

fn add_timeline(screen: &mut Screen, failure: &Failure<'_>) {
    let steps = &failure.violation.story;
    let Some(width) = steps.iter().map(|step| step.host.len()).max() else { return };

    let style = screen.style;
    screen.add(Priority::Decisive, "  timeline");
    for (step, rank) in steps.iter().zip(&failure.ranks) {
        let (order, max_chars) = match *rank {
            StepRank::Violation => ((Priority::Decisive, 0), MAX_STEP_CHARS),
            StepRank::Evidence(place) => ((Priority::Cause, place), MAX_STEP_CHARS),
            StepRank::Context(place) => ((Priority::Answer, place), MAX_CONTEXT_CHARS),
        };
        let head = format!("  {:>8} {:<width$}  ", story_time(step.at_ns), step.host);
        let step = StoryRow { text: elide_middle(&step.text, max_chars), ..step.clone() };
        let text = paragraph(|out| checked::timeline_step(out, &head, &step, style));
        screen.add_ranked_block(order, &text, Some("timeline step"), false);
    }
}

/// Shortens a text by whole words. It keeps both ends, because a step ends with its outcome.
fn elide_middle(text: &str, max_chars: usize) -> String {
    let mut words = Vec::from_iter(text.split_whitespace());
    let mut length: usize = words.iter().map(|word| word.chars().count() + 1).sum();
    if length <= max_chars {
        return words.join(" ");
    }

    while length > max_chars && words.len() > 2 {
        length -= words.remove(words.len() / 2).chars().count() + 1;
    }
    words.insert(words.len().div_ceil(2), "…");
    words.join(" ")
}

/// Names the violated rules of the checks other than the one that is `shown` in full.
pub(in crate::render::terminal) fn add_other_violations(screen: &mut Screen, checks: &[CheckRow], shown: Option<&str>) {
    let mut others = Vec::new();
    for check in checks {
        let CheckOutcome::Violated(violation) = &check.outcome else { continue };
        if violation.allowed {
            let text = format!("{} — {}", check.slug, violation.claim);
            screen.add_item(Priority::Cause, "allowed violation", "allowed", &text);
        } else if shown != Some(&check.slug) {
            others.push(violation.rule_name().unwrap_or(&check.slug));
        }
    }
    if !others.is_empty() {
        screen.add_labelled(Priority::Cause, "also", &format!("violated: {}", others.join(", ")));
    }
}
