//! Plans with fewer, shorter and plainer faults.

use scenario::{Action, At, Scenario};

use super::case::{Case, SECOND, due, renamed};

/// Without the faults that did not strike before the first wrong step, and also without those that had no effect.
pub fn without_idle(case: &Case) -> Vec<Scenario> {
    let without = |least: u64| {
        case.with(|plan| {
            plan.faults.retain(|it| {
                matches!(it.action, Action::Heal(_)) || case.struck(it).is_some_and(|it| it.hits >= least)
            });
        })
    };
    vec![without(1), without(0)]
}

/// Without `size` faults that follow each other, from the first ones on.
pub fn without(case: &Case, size: usize) -> Vec<Scenario> {
    let count = case.plan.faults.len();
    (0..count)
        .step_by(size)
        .map(|from| case.with(|plan| drop(plan.faults.drain(from..count.min(from + size)))))
        .collect()
}

/// A fault that followed an event has the time and the host at which it struck, or at least waits for fewer events.
pub fn pinned(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for (index, fault) in case.plan.faults.iter().enumerate() {
        let (Some(trigger), Some(struck)) = (&fault.on, case.struck(fault)) else { continue };
        let at = case.in_plan(struck.at_ns);
        let timed = case.with(|plan| (plan.faults[index].on, plan.faults[index].at.value) = (None, At::Absolute(at)));
        plans.extend(renamed(&timed, Some(index), &[("there", struck.hosts.first().map_or("b1", |host| host))]));
        if trigger.skip > 0 || trigger.times > 1 {
            plans.push(case.with(|plan| {
                plan.faults[index].at.value = At::Absolute(at.saturating_sub(trigger.delay + 1_000));
                plan.faults[index].on.iter_mut().for_each(|trigger| (trigger.skip, trigger.times) = (0, 1));
            }));
        }
    }
    plans
}

/// One fault lasts half as long.
pub fn shorter(case: &Case) -> Vec<Scenario> {
    let halve = |index: usize| {
        case.with(|plan| {
            let fault = &mut plan.faults[index];
            let times = [&mut fault.lasts, &mut fault.restart_after].into_iter().flatten();
            times.filter(|time| **time > SECOND / 2).for_each(|time| *time = (*time / 2).next_multiple_of(SECOND / 10));
        })
    };
    (0..case.plan.faults.len()).map(halve).collect()
}

/// One fault is not narrowed to some messages or files, and holds none until a state.
pub fn without_details(case: &Case) -> Vec<Scenario> {
    let without = |index: usize| case.with(|plan| plan.faults[index].details = scenario::Details::default());
    (0..case.plan.faults.len()).map(without).collect()
}

/// All faults have round times, and their words as labels.
pub fn plainer(case: &Case) -> Vec<Scenario> {
    let rounded = |unit: u64| {
        case.with(|plan| {
            for fault in &mut plan.faults {
                fault.at.value = At::Absolute(due(&case.plan, fault) / unit * unit);
                let times = [&mut fault.lasts, &mut fault.restart_after].into_iter().flatten();
                times.for_each(|time| *time = time.next_multiple_of(unit));
            }
        })
    };
    let labelled = case.with(|plan| {
        for (index, fault) in plan
            .faults
            .iter_mut()
            .enumerate()
            .filter(|(_, it)| it.label.starts_with("chaos-") || it.label.starts_with("copy-"))
        {
            fault.label = format!("{}-{}", fault.action.word(), index + 1);
        }
    });
    vec![rounded(SECOND / 10), rounded(SECOND / 1_000), labelled, case.with(|plan| plan.max_concurrent = None)]
}
