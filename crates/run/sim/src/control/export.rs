//! Writes a run with the faults of its commands as a scenario.

use std::time::Duration;

use protocol::run_time::{SECOND, nanos};
use scenario::{Action, Allow, Scenario, TopicAction, TopicOrder, code};

/// The time that the scenario goes on after the moment of the export.
const TAIL: Duration = Duration::from_secs(10);

/// `own_phases`: how many phases are the scenario's own. `played`: the time since the first one began.
pub(crate) fn export(current_plan: &Scenario, own_phases: usize, played: Duration) -> String {
    assert!(own_phases <= current_plan.phases.len(), "commands remove no phase");
    let mut scenario = current_plan.clone();
    let own_end = Duration::from_nanos(scenario.phase_starts()[own_phases]);
    if played < own_end {
        scenario.phases.truncate(own_phases);
    } else if let Some(open) = scenario.phases.get_mut(own_phases) {
        open.length = nanos(played - own_end).next_multiple_of(SECOND) + nanos(TAIL);
        open.measure = true;
    }
    // A topic that later faults could name stands in `[topics]`, so it is there from the start.
    scenario.faults.retain(|fault| match &fault.action {
        Action::Topic(TopicAction { topic, order: TopicOrder::Create { .. } }) => {
            current_plan.topic(&topic.value).is_none()
        }
        _ => true,
    });
    let labels: Vec<String> = scenario.faults.iter().map(|fault| fault.label.clone()).collect();
    scenario.faults.retain(|fault| match &fault.action {
        Action::Heal(scenario::Heal::Label(label)) => labels.contains(&label.value),
        _ => true,
    });
    let rejection = scenario::read("export", scenario.resolved().as_bytes(), &[]).err();
    if rejection.is_some_and(|it| it.problems.list.iter().any(|problem| problem.code == code::QUORUM_LOSS)) {
        scenario.expect.allow.push(Allow {
            what: "quorum-loss".to_owned(),
            why: "faults injected through the control port caused it".to_owned(),
        });
    }
    scenario.resolved()
}
