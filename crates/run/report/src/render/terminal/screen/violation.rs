//! A violation on one screen: its evidence, its failure timeline, and the other violated checks.

use collections::SortedMap;
use wording::grouped;

use crate::document::{Block, Document, Priority};
use crate::render::terminal::page::{printed, story_time};
use crate::render::terminal::screen::frame::{excerpt, shorten};
use crate::render::terminal::{checked, checks};
use crate::result::rows::{CheckRow, StoryRow, ViolationRow};
use crate::result::step_rank::StepRank;
use crate::text::style::Style;

/// A timeline step that only gives context is shortened to this many characters, which fill two lines.
const MAX_CONTEXT_CHARS: usize = 150;
/// Any other timeline step is shortened to this many characters, which fill three lines.
const MAX_STEP_CHARS: usize = 230;

/// A violation or a crash that the screen shows in detail.
#[derive(Clone, Debug)]
pub struct Failure<'a> {
    /// The name of the check, or `crash`.
    pub check: &'a str,
    pub violation: &'a ViolationRow,
    /// The importance of each step of the violation's timeline.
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
pub fn add_failure(document: &mut Document, failure: &Failure<'_>) {
    let heading = Block::paragraph("  failure  ", &format!("{} — {}", failure.check, failure.violation.claim));
    document.add(Block::lines(document.style.bad(&shorten(heading, Style::default()))));
    add_evidence(document, failure);
}

/// Adds the evidence and the timeline of a failure. The first paragraph with each label has a higher priority than the
/// timeline's context steps. Further paragraphs with that label have the same priority as those steps.
pub(super) fn add_evidence(document: &mut Document, failure: &Failure<'_>) {
    let violation = failure.violation;
    document.has_failure = true;

    let mut counts_by_label: SortedMap<&str, usize> = SortedMap::new();
    let mut last_label = "";
    for (label, text) in &violation.evidence {
        // A paragraph without a label continues the previous one.
        if !label.is_empty() {
            last_label = label;
        }
        let earlier_paragraphs = counts_by_label.entry(last_label).or_default();
        let priority = if *earlier_paragraphs == 0 { Priority::Cause } else { Priority::Answer };

        // The stored label `cut` means a log truncation. It is replaced, because in the timeline `cut` is a network
        // fault.
        let word = if label == "cut" { "truncate" } else { printed(label) };
        let block = Block::finding(priority, word, text).with_rank(*earlier_paragraphs);
        document.add(block.counted_as("detail").after_previous(label.is_empty()));
        *earlier_paragraphs += 1;
    }
    if violation.count > 1 {
        let count = grouped(violation.count.cast_signed());
        document.add(Block::finding(Priority::Answer, "count", &format!("this is the first of {count} violations")));
    }

    document.add(Block::gap());
    add_timeline(document, failure);
    document.add(Block::gap());
}

fn add_timeline(document: &mut Document, failure: &Failure<'_>) {
    let steps = &failure.violation.story;
    let Some(width) = steps.iter().map(|step| step.host.len()).max() else { return };

    let style = document.style;
    document.add(Block::lines("  timeline"));
    for (step, rank) in steps.iter().zip(&failure.ranks) {
        let (priority, place) = match *rank {
            StepRank::Violation => (Priority::Decisive, 0),
            StepRank::Evidence(place) => (Priority::Cause, place),
            StepRank::Context(place) => (Priority::Answer, place),
        };
        let max_chars = if matches!(rank, StepRank::Context(_)) { MAX_CONTEXT_CHARS } else { MAX_STEP_CHARS };
        let head = format!("  {:>8} {:<width$}  ", story_time(step.at_ns), step.host);
        let step = StoryRow { text: elide_middle(&step.text, max_chars), ..step.clone() };
        let block = excerpt(&[checked::timeline_step(&head, &step)], style);
        document.add(block.with_priority(priority).with_rank(place).counted_as("timeline step"));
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
pub(crate) fn add_other_violations(document: &mut Document, checks: &[CheckRow], shown: Option<&str>) {
    let mut others = Vec::new();
    for (check, violation) in checks::violations(checks) {
        if violation.allowed {
            let text = format!("{} — {}", check.slug, violation.claim);
            document.add(Block::finding(Priority::Cause, "allowed", &text).counted_as("allowed violation"));
        } else if shown != Some(&check.slug) {
            others.push(violation.rule_name().unwrap_or(&check.slug));
        }
    }
    if !others.is_empty() {
        document.add(Block::finding(Priority::Cause, "also", &format!("violated: {}", others.join(", "))));
    }
}
