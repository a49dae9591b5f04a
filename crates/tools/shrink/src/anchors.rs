//! Plans in which faults depend on the state of the cluster, and not on the times and host names of one seed.

use protocol::run_time::{MILLISECOND, Time};
use report::PrecedingEvent;
use scenario::{
    Action, At, Awaited, Content, InternalTopic, NetworkAction, NodeTerm, Scenario, Spanned, Trigger, Until,
};

use crate::case::Case;
use crate::text::renamed;

/// All topics have the replica assignment of the failed run, so that a host name means the same replica in each seed.
pub(crate) fn with_assignments(case: &Case) -> Vec<Scenario> {
    let mut plan = case.plan.clone();
    for (topic, assignment) in &case.failure.anchors.assignments {
        let is_known = plan.topic(topic).is_some() || InternalTopic::named(topic).is_some();
        if is_known && let Ok(assignment) = assignment.parse() {
            plan.set_assignment(topic, assignment);
        }
    }
    vec![plan]
}

/// One fault follows one of the events that preceded it, after the same delay.
pub(crate) fn after_events(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for (index, fault) in case.plan.faults.iter().enumerate().filter(|(_, fault)| fault.on.is_none()) {
        let (Some(start), Some(anchors)) = (case.start_of(fault), case.failure.anchors.of_fault(&fault.label)) else {
            continue;
        };
        for event in anchors.events.iter().filter(|event| Time(event.at_ns) >= case.failure.origin) {
            let Some(plan) = following(case, index, event, start.at) else { continue };
            plans.extend(event.host.as_ref().and_then(|host| renamed(&plan, Some(index), &[(host, "there")])));
            plans.push(plan);
        }
    }
    plans
}

/// The plan in which the fault with this index, which began at `began`, waits for `event`.
fn following(case: &Case, index: usize, event: &PrecedingEvent, began: Time) -> Option<Scenario> {
    // The fault must not follow an earlier occurrence of the same event.
    let waits_from = event.previous_ns.map_or(Time::ZERO, |previous| Time(previous.midpoint(event.at_ns)));
    let delay = began.0 - event.at_ns;
    let precision = if delay < 10 * MILLISECOND { MILLISECOND / 10 } else { MILLISECOND };
    let event = Spanned::new(event.term.parse().ok()?, 0..0);

    Some(case.with(|plan| {
        let fault = &mut plan.faults[index];
        fault.at.value = At::Absolute(case.in_plan(waits_from.max(case.failure.origin)) / MILLISECOND * MILLISECOND);
        fault.on = Some(Trigger { event, delay: delay / precision * precision, skip: 0, times: 1, wait: None });
    }))
}

/// All faults name roles instead of hosts. Another round of faults then hits the node that has the role by then.
pub(crate) fn with_all_roles(case: &Case) -> Vec<Scenario> {
    let mut plan = case.plan.clone();
    for (index, fault) in case.plan.faults.iter().enumerate() {
        let roles = case.failure.anchors.of_fault(&fault.label).into_iter().flat_map(|anchors| &anchors.roles);
        let names = Vec::from_iter(roles.map(|(host, role)| (host.as_str(), role.as_str())));
        plan = renamed(&plan, Some(index), &names).unwrap_or(plan);
    }
    vec![plan]
}

/// One fault names a role that its host had, instead of the host.
pub(crate) fn with_roles(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for (index, fault) in case.plan.faults.iter().enumerate() {
        for (host, role) in case.failure.anchors.of_fault(&fault.label).iter().flat_map(|anchors| &anchors.roles) {
            plans.extend(renamed(&case.plan, Some(index), &[(host, role)]));
        }
    }
    plans
}

/// One message fault selects its message by content, or holds it until it is stale.
pub(crate) fn with_message_conditions(case: &Case) -> Vec<Scenario> {
    let leaders = case.plan.topics.iter().map(|topic| NodeTerm::Leader(topic.name.value.clone(), 0));
    let mut states = vec![Awaited::Retried, Awaited::NextProducerEpoch, Awaited::Registered];
    states.extend(leaders.chain([NodeTerm::Controller]).map(Awaited::NextEpoch));

    let mut plans = Vec::new();
    for (index, fault) in case.plan.faults.iter().enumerate() {
        let Action::Network(NetworkAction::LateMessage { .. } | NetworkAction::LostMessage { .. }) = fault.action
        else {
            continue;
        };
        // The parser rejects the combinations that do not apply to this fault.
        if fault.details.with.is_none() {
            for (_, content) in Content::WORDS {
                plans.push(case.with(|plan| plan.faults[index].details.with = Some(*content)));
            }
        }
        if fault.details.until.is_none() {
            for state in states.iter().cloned() {
                let until = Spanned::new(Until { state, delay: 0 }, 0..0);
                plans.push(case.with(|plan| plan.faults[index].details.until = Some(until)));
            }
        }
    }
    plans
}
