//! Finds the steps at which rules of the crate `cluster-checks` were violated for a failure's group or transactional
//! id.

use report::{CheckOutcome, ViolationRow};
use sim::catalog::Clue;
use transcript::Moment;

use super::step::FirstViolation;
use crate::diagnosis::line::{Line, LineClass};
use crate::diagnosis::run_index::RunIndex;
use crate::diagnosis::subject::Subject;

/// The first violation of each check, if the check knows the step and it concerns the subject's group or transactional
/// id.
pub(crate) fn find_rule_violations(run: &RunIndex<'_>, subject: &Subject) -> Vec<FirstViolation> {
    let mut steps = Vec::new();
    for check in &run.result.findings.checks {
        if let CheckOutcome::Violated(violation) = &check.outcome
            && !violation.allowed
            && is_about(violation, subject)
            && let Some(row) = violation.story.iter().find(|row| row.first_wrong)
        {
            // The row's event id is not used. It identifies the preceding event, which may have its own line in the
            // timeline.
            let line = Line::new(Moment::end_of(row.at_ns), &row.host, row.text.clone(), LineClass::Pinned);
            steps.push(FirstViolation::new(line, format!("breaks {}: {}", check.slug, violation.claim), None));
        }
    }
    steps
}

fn is_about(violation: &ViolationRow, subject: &Subject) -> bool {
    violation.clues.iter().any(|clue| match clue {
        Clue::Group(id) => subject.group.as_ref() == Some(id),
        Clue::TransactionalId(id) => subject.transaction.as_ref() == Some(id),
        _ => false,
    })
}
