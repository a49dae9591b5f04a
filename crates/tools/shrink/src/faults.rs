//! Plans with fewer, shorter and plainer faults.

use protocol::run_time::{MILLISECOND, SECOND};
use scenario::{Action, At, Details, FaultOrigin, Scenario};

use crate::case::{Case, due, lengths_of};
use crate::text::renamed;

/// Every fault is left out if it would exceed the fault budget.
pub(crate) fn within_budget(case: &Case) -> Vec<Scenario> {
    let mut plan = case.plan.clone();
    for fault in &mut plan.faults {
        fault.within_budget = true;
    }
    vec![plan]
}

/// Without the faults that did not begin before the first violation, and also without those that had no effect.
pub(crate) fn without_idle(case: &Case) -> Vec<Scenario> {
    let with_hits = |least: u64| {
        let mut plan = case.plan.clone();
        plan.faults.retain(|fault| {
            matches!(fault.action, Action::Heal(_)) || case.start_of(fault).is_some_and(|start| start.hits >= least)
        });
        plan
    };
    vec![with_hits(1), with_hits(0)]
}

/// Without `size` faults that follow each other, from the first ones on.
pub(crate) fn without(case: &Case, size: usize) -> Vec<Scenario> {
    let count = case.plan.faults.len();
    let mut plans = Vec::new();
    for from in (0..count).step_by(size) {
        let mut plan = case.plan.clone();
        plan.faults.drain(from..count.min(from + size));
        plans.push(plan);
    }
    plans
}

/// A fault that followed an event has the time and the host at which it began, or at least waits for fewer events.
pub(crate) fn pinned(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for (index, fault) in case.plan.faults.iter().enumerate() {
        let (Some(trigger), Some(start)) = (&fault.on, case.start_of(fault)) else { continue };
        let at = case.in_plan(start.at);
        let mut timed = case.plan.clone();
        timed.faults[index].on = None;
        timed.faults[index].at.value = At::Absolute(at);
        let host = start.hosts.first().map_or("b1", String::as_str);
        plans.extend(renamed(&timed, Some(index), &[("there", host)]));

        if trigger.skip > 0 || trigger.times > 1 {
            let mut once = trigger.clone();
            once.skip = 0;
            once.times = 1;
            let mut plan = case.plan.clone();
            plan.faults[index].on = Some(once);
            plan.faults[index].at.value = At::Absolute(at.saturating_sub(trigger.delay + 1_000));
            plans.push(plan);
        }
    }
    plans
}

/// One fault lasts half as long.
pub(crate) fn shorter(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for index in 0..case.plan.faults.len() {
        let mut plan = case.plan.clone();
        for length in lengths_of(&mut plan.faults[index]) {
            if *length > SECOND / 2 {
                *length = (*length / 2).next_multiple_of(100 * MILLISECOND);
            }
        }
        plans.push(plan);
    }
    plans
}

/// One fault is not narrowed to some messages or files, and holds none until a state.
pub(crate) fn without_details(case: &Case) -> Vec<Scenario> {
    let without = |index: usize| case.with(|plan| plan.faults[index].details = Details::default());
    (0..case.plan.faults.len()).map(without).collect()
}

/// All faults have round times, and their words as labels.
pub(crate) fn plainer(case: &Case) -> Vec<Scenario> {
    let mut labelled = case.plan.clone();
    for (index, fault) in labelled.faults.iter_mut().enumerate() {
        if fault.label.starts_with("chaos-") || fault.label.starts_with("copy-") {
            fault.label = format!("{}-{}", fault.action.word(), index + 1);
            fault.origin = FaultOrigin::DeclaredGenerated;
        }
    }
    let unlimited = case.with(|plan| plan.max_concurrent = None);
    vec![rounded(case, 100 * MILLISECOND), rounded(case, MILLISECOND), labelled, unlimited]
}

fn rounded(case: &Case, unit: u64) -> Scenario {
    let mut plan = case.plan.clone();
    for fault in &mut plan.faults {
        fault.at.value = At::Absolute(due(&case.plan, fault) / unit * unit);
        for length in lengths_of(fault) {
            *length = length.next_multiple_of(unit);
        }
    }
    plan
}
