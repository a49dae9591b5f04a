//! Turns the findings of checkers into rows, and adds the failure timeline of each violated guarantee.

use cluster_checks::event::{Stamped, is_milestone, partition_of};
use collections::StableSort;
use history_checks::premise;
use history_checks::rule::name_in_check;
use history_checks::{Finding, Judgement, LATER_RULE_LABEL, StoryLine, Violation};
use runtime::Observation;

use crate::result::rows::{CheckOutcome, CheckRow, StoryRow, ViolationRow};

/// Converts the findings of the checks to rows.
///
/// `milestones` are the run's infrequent events, from which failure timelines are built. `wanted` has the slugs of the
/// checks to report, or is empty for all checks. `allowed` has the checks and rules that the scenario allows to fail.
pub fn check_rows(
    findings: Vec<Finding>,
    milestones: &[Stamped],
    wanted: &[String],
    allowed: &[String],
) -> Vec<CheckRow> {
    let mut rows = Vec::new();
    for Finding { id, slug, unit, judgement } in findings {
        let outcome = match judgement {
            _ if !is_wanted(wanted, slug) => {
                CheckOutcome::NotJudged { why: "the scenario does not ask for it".to_owned() }
            }
            Judgement::Held { judged } => CheckOutcome::Held { judged, unit: unit.to_owned() },
            Judgement::NothingToJudge { why } if premise::is_missing(&why) => CheckOutcome::NotJudged { why },
            Judgement::NothingToJudge { why } => CheckOutcome::NothingToJudge { why },
            Judgement::Violated(violation) => CheckOutcome::Violated(Box::new(ViolationRow {
                story: build_timeline(&violation, milestones),
                rule: violation.rule.map(|name| name_in_check(name, slug)),
                evidence: evidence(&violation, slug),
                allowed: allowed.iter().any(|name| name == slug || name == violation.rule_name()),
                claim: violation.claim,
                clues: violation.clues,
                count: violation.count,
                first_wrong: violation.first_wrong,
                site: format!("{}:{}", violation.site.file(), violation.site.line()),
                partition: violation.partition.map(|partition| partition.to_string()),
                at_ns: violation.at_ns,
            })),
        };
        rows.push(CheckRow { id: id.to_owned(), slug: slug.to_owned(), outcome });
    }
    rows
}

/// The lines of evidence. Checks can share a rule, so each rule name is changed to the name that it has in the check
/// `slug`.
fn evidence(violation: &Violation, slug: &str) -> Vec<(String, String)> {
    let mut lines = Vec::new();
    for (label, text) in &violation.evidence {
        let text = if *label == LATER_RULE_LABEL { name_in_check(text, slug) } else { text.clone() };
        lines.push(((*label).to_owned(), text));
    }
    lines
}

/// Whether the check with this slug is evaluated. An empty list stands for all checks.
#[doc(hidden)]
pub fn is_wanted(wanted: &[String], slug: &str) -> bool {
    wanted.is_empty() || wanted.iter().any(|it| it == slug)
}

/// Milestones are added to a failure timeline until it has this many lines.
const TIMELINE_LINES: usize = 8;
const MAX_NOTES: usize = 3;

/// Merges the events that the check names with the milestones that are nearest in time to the violation. Milestones of
/// other partitions, and of groups whose partition is unknown, are left out.
fn build_timeline(violation: &Violation, milestones: &[Stamped]) -> Vec<StoryRow> {
    let mut lines: Vec<StoryLine> = violation.story.clone();
    let violation_ns = violation.at_ns.or_else(|| lines.first().map(|line| line.at_ns));
    if let Some(violation_ns) = violation_ns {
        let mut nearest: Vec<&Stamped> = milestones
            .iter()
            .filter(|event| is_milestone(&event.what))
            .filter(|event| match partition_of(&event.what) {
                None => violation.partition.is_none() || event.what.group().is_none(),
                partition => violation.partition.is_none() || partition == violation.partition.as_ref(),
            })
            .filter(|event| !lines.iter().any(|line| line.id == event.id))
            .collect();
        nearest.stable_sort_by_key(|event| (event.at_ns.abs_diff(violation_ns), event.id));
        let free_lines = TIMELINE_LINES.saturating_sub(lines.len());
        // The warnings of a traced node come in bursts, which would hide the faults and elections.
        let mut notes = 0;
        nearest.retain(|event| {
            let is_note = matches!(event.what, Observation::Note { .. });
            notes += usize::from(is_note);
            !is_note || notes <= MAX_NOTES
        });
        lines.extend(nearest.into_iter().take(free_lines).map(StoryLine::of));
    }
    lines.stable_sort_by_key(|line| (line.at_ns, line.id));
    lines.dedup();

    let to_row = |line: StoryLine| StoryRow {
        id: line.id,
        by_check: violation.story.contains(&line),
        at_ns: line.at_ns,
        host: line.host.to_string(),
        text: line.text,
        first_wrong: violation.first_wrong == Some(line.id),
    };
    lines.into_iter().map(to_row).collect()
}
