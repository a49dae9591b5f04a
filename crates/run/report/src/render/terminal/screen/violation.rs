//! A violation on one screen: its evidence, its failure timeline, and the other violated checks.

use history::grouped;

use crate::render::terminal::checked;
use crate::render::terminal::page::{printed, story_time};
use crate::render::terminal::screen::layout::{Priority, Screen, labelled, paragraph};
use crate::result::{CheckOutcome, CheckRow, ViolationRow};

/// This many paragraphs of evidence take precedence over the timeline.
const MAIN_EVIDENCE: usize = 4;

/// This many steps before the first violation take precedence over the other steps.
const LAST_STEPS: usize = 3;

/// The name of a check, or `crash`, and what it found.
pub type Failure<'a> = (&'a str, &'a ViolationRow);

/// Adds a violation with its evidence and its timeline.
pub fn add_failure(screen: &mut Screen, (check, violation): Failure<'_>) {
    let heading = labelled("failure", &format!("{check} — {}", violation.claim));
    let painted: Vec<String> = heading.lines().map(|line| screen.style.bad(line)).collect();
    screen.add(Priority::Always, &painted.join("\n"));
    add_evidence(screen, violation);
}

pub(super) fn add_evidence(screen: &mut Screen, violation: &ViolationRow) {
    screen.make_room_for_failure();
    for (index, (label, text)) in violation.details().enumerate() {
        let priority = if index < MAIN_EVIDENCE { Priority::Cause } else { Priority::Answer };
        // In the timeline, `cut` is a network fault.
        let word = if label == "cut" { "truncate" } else { printed(label) };
        screen.add_block(priority, &labelled(word, text), Some("detail"), label.is_empty());
    }
    if violation.count > 1 {
        let count = grouped(violation.count.cast_signed());
        screen.add_labelled(Priority::Detail, "count", &format!("this is the first of {count} violations"));
    }

    screen.add_gap();
    add_timeline(screen, violation);
    screen.add_gap();
}

fn add_timeline(screen: &mut Screen, violation: &ViolationRow) {
    let steps = &violation.story;
    let Some(width) = steps.iter().map(|step| step.host.len()).max() else { return };
    let first_violation = steps.iter().position(|step| step.first_wrong).unwrap_or(steps.len() - 1);
    let last_steps = first_violation.saturating_sub(LAST_STEPS)..first_violation;

    let style = screen.style;
    screen.add(Priority::Decisive, "  timeline");
    for (index, step) in steps.iter().enumerate() {
        let priority = if index == first_violation {
            Priority::Decisive
        } else if last_steps.contains(&index) || step.by_check || step.host == "world" {
            Priority::Cause
        } else {
            Priority::Answer
        };
        let head = format!("  {:>8} {:<width$}  ", story_time(step.at_ns), step.host);
        let text = paragraph(|out| checked::timeline_step(out, &head, step, style));
        screen.add_block(priority, &text, Some("timeline step"), false);
    }
}

/// Names the violated checks other than the one that is `shown` in full.
pub(in crate::render::terminal) fn add_other_violations(screen: &mut Screen, checks: &[CheckRow], shown: Option<&str>) {
    let mut others = Vec::new();
    for check in checks {
        let CheckOutcome::Violated(violation) = &check.outcome else { continue };
        if violation.allowed {
            let text = format!("{} — {}", check.slug, violation.claim);
            screen.add_item(Priority::Cause, "allowed violation", "allowed", &text);
        } else if shown != Some(&check.slug) {
            others.push(check.slug.as_str());
        }
    }
    if !others.is_empty() {
        screen.add_labelled(Priority::Cause, "also", &format!("violated: {}", others.join(", ")));
    }
}
