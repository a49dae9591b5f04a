//! Finds hints: suspicious steps that may have led to a failure. Hints are heuristics and never fail a run, so they
//! examine only the subject of a failure that a check has already found.
//!
//! | module | finds | why this is not a rule in `cluster-checks` |
//! |---|---|---|
//! | `compaction` | the pass that wrongly removed or kept a record | only a transcript has what each pass removed |
//! | `transaction` | a late batch or marker | version 1 of the transaction protocol allows these |
//! | `transaction` | an offset commit without a marker | it shows only at the end of a run, where C-TXN-LSO checks it |

mod compaction;
mod transaction;

use crate::diagnosis::first_violation::step::FirstViolation;
use crate::diagnosis::run_index::RunIndex;
use crate::diagnosis::subject::{Kind, Subject};
use crate::focus::Focus;

/// Finds all hints for a failure, in no particular order.
pub(crate) fn find_hints(
    run: &RunIndex<'_>,
    subject: &Subject,
    group: Option<&Focus>,
    transaction: Option<&Focus>,
) -> Vec<FirstViolation> {
    let mut steps = Vec::from_iter(compaction::find_wrong_pass_for_key(run, subject));
    if let Some(focus) = group
        && subject.kind == Kind::Waiting
    {
        steps.extend(transaction::find_commits_without_marker(run, focus, subject));
    }
    if let Some(focus) = transaction {
        steps.extend(transaction::find_late_writes(run, focus));
    }
    for focus in group.into_iter().chain(transaction) {
        steps.extend(compaction::find_wrong_coordinator_passes(run, focus));
    }
    steps
}
