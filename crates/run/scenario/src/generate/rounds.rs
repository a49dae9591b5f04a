//! Expands `timeline.repeat_faults` into explicit faults.

use crate::fault::origin::FaultOrigin;
use crate::fault::{Action, At, FaultLine, Heal, TriggerEvent};
use crate::model::Scenario;

/// Adds a copy of all faults for each further interval. It ends with the first round in which a fault would begin after
/// the last phase, or after the phase from which its time counts.
pub(super) fn repeat_faults(plan: &mut Scenario) {
    let Some(interval) = plan.repeat_faults.take() else { return };
    let length = plan.phase_starts().pop().unwrap_or(0);
    let length_of = |name: &str| plan.phases.iter().find(|phase| phase.name.value == name).map_or(0, |it| it.length);
    let time_left = plan.faults.iter().map(|fault| match &fault.at.value {
        At::Absolute(at) => length.saturating_sub(*at),
        At::Phase(name, at) => length_of(name).saturating_sub(*at),
    });
    let rounds = time_left.min().unwrap_or(0).div_ceil(interval);

    let first_round = plan.faults.clone();
    for round in 2..=rounds {
        plan.faults.extend(first_round.iter().map(|fault| copy_for_round(fault, round, interval)));
    }
}

/// A fault whose own label, and the labels that it names, end with the number of the round.
fn copy_for_round(fault: &FaultLine, round: u64, interval: u64) -> FaultLine {
    let suffix = format!("-round-{round}");
    let mut copy = FaultLine { within_budget: true, origin: FaultOrigin::DeclaredGenerated, ..fault.clone() };
    let (At::Absolute(at) | At::Phase(_, at)) = &mut copy.at.value;
    *at += (round - 1) * interval;

    copy.label += &suffix;
    if let Action::Heal(Heal::Label(label)) = &mut copy.action {
        label.value += &suffix;
    }
    if let Some(trigger) = &mut copy.on {
        // Otherwise one event would trigger the copies of several rounds.
        trigger.wait.get_or_insert(interval);
        if let TriggerEvent::Struck(label) = &mut trigger.event.value {
            *label += &suffix;
        }
    }
    copy
}

#[cfg(test)]
mod tests {
    const SCENARIO: &str = r#"schema = 2
name = "rounds"
about = "Two faults."
cluster = { brokers = 3 }
topics.orders = { partitions = 1, replicas = 3 }
load.writers = { produce = "orders", rate = "5/s" }
timeline.phases = [{ name = "steady", for = "8500ms" }]
timeline.faults = [
  { at = "1s", lost_message = "Produce answers b1 -> writers-1", label = "lost" },
  { at = "0s", on = "struck(lost)", pause = "b2", for = "1s" },
]
expect.safety = "all"
"#;

    #[test]
    fn each_round_has_its_own_labels_and_the_plan_reads_back() {
        let read =
            |interval| crate::read("a.toml", SCENARIO.as_bytes(), &[format!("timeline.repeat_faults={interval}")]);
        let plan = read("4s").unwrap().scenario.derive(1);

        let labels = Vec::from_iter(plan.faults.iter().map(|fault| fault.label.as_str()));
        assert_eq!(labels, ["lost", "pause", "lost-round-2", "pause-round-2"]);
        assert!(plan.resolved().contains(r#"{ at = "4s", on = "struck(lost-round-2)", wait = "4s", pause"#));
        assert_eq!(
            crate::read("a.toml", plan.resolved().as_bytes(), &[]).unwrap().scenario.resolved(),
            plan.resolved()
        );
        assert!(read("1ms").is_err());
    }
}
