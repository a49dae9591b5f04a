//! Plans that try fewer cases on a program.

use scenario::{Case as ProgramCase, Cases, Scenario};

use crate::case::Case;

/// Without cases; with one of those that began before the failure, the last one first; and with all but one of them.
pub(crate) fn fewer(case: &Case) -> Vec<Scenario> {
    let Some(index) = case.plan.phases.iter().position(|phase| phase.pacing.cases.is_some()) else { return Vec::new() };
    let mut begun: Vec<_> = case.failure.faults.iter().filter_map(|it| ProgramCase::of_label(&it.label)).collect();
    begun.dedup();
    let mut lists: Vec<Vec<ProgramCase>> = begun.iter().rev().map(|one| vec![*one]).collect();
    if begun.len() > 2 {
        lists.extend((0..begun.len()).map(|left_out| [&begun[..left_out], &begun[left_out + 1..]].concat()));
    }
    let mut plans = Vec::new();
    if !case.plan.faults.is_empty() {
        plans.push(case.with(|plan| drop(plan.phases.remove(index))));
    }
    for list in lists {
        plans.push(case.with(|plan| plan.phases[index].pacing.cases = Some(Cases::Named(list))));
    }
    plans.retain(|plan| *plan != case.plan);
    plans
}
