//! Hints: steps that may have led to a failure. They are heuristics and evaluate no run, so they look only at what a
//! check has found broken.
//!
//! | module | points at | is no rule of `audit`, because |
//! |---|---|---|
//! | `compaction` | the cleaning that removed or kept a record | only a transcript has what each cleaning removed |
//! | `transaction` | a late batch or marker | version 1 of transactions allows these |
//! | `transaction` | an offset that gets no marker | only the end of a run shows that, where C-TXN-LSO evaluates it |

mod compaction;
mod transaction;

use crate::diagnosis::first_violation::step::FirstViolation;
use crate::diagnosis::run_index::RunIndex;
use crate::diagnosis::subject::{Kind, Subject};
use crate::focus::Focus;

/// All hints for a failure, in no order.
pub fn steps(
    run: &RunIndex<'_>,
    subject: &Subject,
    group: Option<&Focus>,
    transaction: Option<&Focus>,
) -> Vec<FirstViolation> {
    let mut steps = Vec::from_iter(compaction::of_key(run, subject));
    if let Some(focus) = group
        && subject.kind == Kind::Waiting
    {
        steps.extend(transaction::unmarked_offsets(run, focus, subject));
    }
    if let Some(focus) = transaction {
        steps.extend(transaction::late_writes(run, focus));
    }
    for focus in group.into_iter().chain(transaction) {
        steps.extend(compaction::of_coordinator(run, focus));
    }
    steps
}
