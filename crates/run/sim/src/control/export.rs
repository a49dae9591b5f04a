//! Writes a run with the faults of its commands as a scenario.

use scenario::timers::SECOND;
use scenario::{Action, Allow, Scenario, TopicAction, TopicOrder, code};

/// The time that the scenario goes on after the moment of the export, in ns.
const TAIL: u64 = 10 * SECOND;

/// `own_phases`: how many phases are the scenario's own. `played_ns`: the time since the first one began.
pub(crate) fn export(grown: &Scenario, own_phases: usize, played_ns: u64) -> String {
    let mut scenario = grown.clone();
    let own_end = scenario.phase_starts()[own_phases];
    if played_ns < own_end {
        scenario.phases.truncate(own_phases);
    } else if let Some(open) = scenario.phases.get_mut(own_phases) {
        open.length = (played_ns - own_end).next_multiple_of(SECOND) + TAIL;
        open.measure = true;
    }
    // A topic that later faults could name stands in `[topics]`, so it is there from the start.
    scenario.faults.retain(|fault| match &fault.action {
        Action::Topic(TopicAction { topic, order: TopicOrder::Create { .. } }) => grown.topic(&topic.value).is_none(),
        _ => true,
    });
    let labels: Vec<String> = scenario.faults.iter().map(|fault| fault.label.clone()).collect();
    scenario.faults.retain(|fault| match &fault.action {
        Action::Heal(scenario::Heal::Label(label)) => labels.contains(&label.value),
        _ => true,
    });
    let rejection = scenario::read("export", scenario.resolved().as_bytes(), &[]).err();
    if rejection.is_some_and(|it| it.problems.list.iter().any(|problem| problem.code == code::QUORUM_LOSS)) {
        scenario.expect.allow.push(Allow { what: "quorum-loss".to_owned(), why: "commands caused it".to_owned() });
    }
    scenario.resolved()
}
