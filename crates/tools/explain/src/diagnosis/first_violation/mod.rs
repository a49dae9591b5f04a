//! Finds the first violation of a failure whose check knows only the result.
//!
//! The rules of the protocols are in the crate `audit`, and `violation` takes the step from one that is broken. `hints`
//! adds the steps for which `audit` can have no rule.

mod hints;
pub mod step;
mod violation;

use collections::StableSort;
use protocol::run_time::Time;
use transcript::Moment;

use super::run_index::{RunIndex, time};
use super::subject::{ROUNDING, Subject};
use crate::focus::Focus;
use step::FirstViolation;

/// The first violation since the earliest time that the failure names, or else the last one before it.
pub fn first(
    run: &RunIndex<'_>,
    subject: &Subject,
    group: Option<&Focus>,
    transaction: Option<&Focus>,
    until: Moment,
) -> Option<FirstViolation> {
    let mut steps = violation::steps(run, subject);
    steps.extend(hints::steps(run, subject, group, transaction));
    steps.retain(|step| step.line.at <= until);
    steps.stable_sort_by_key(|step| step.line.at);
    let since = subject.times.iter().min().map_or(Time::ZERO, |earliest| *earliest - ROUNDING);
    let earlier = steps.partition_point(|step| time(step.line.at) < since);
    if earlier < steps.len() { Some(steps.swap_remove(earlier)) } else { steps.pop() }
}
