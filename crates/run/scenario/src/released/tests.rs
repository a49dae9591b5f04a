//! A released program loses nothing of a scenario, and its changes take effect.

use crate::released::{Action, Scenario};

const NEWER: &str = r#"
schema = 2
name = "newer"
about = "It has everything that the released types lack."
cluster.brokers = 3
security = { protocol = "SSL" }
topics.orders = { partitions = 1, replicas = 3 }
load.odd = { unusual = "groups" }
load.writers = { produce = "orders", rate = "100/s" }
program.app = {}
timeline.phases = [{ name = "storm", for = "20s" }]
timeline.faults = [
  { at = "1s", force_error = "Produce writers-1 -> b1", code = "NOT_ENOUGH_REPLICAS" },
  { at = "2s", lost_message = "Fetch requests b2 -> b1", of = "orders/0" },
  { at = "3s", expire_certificate = "b3", for = "1s" },
  { at = "5s", kill = "b1", restart_after = "1s" },
]
chaos = { window = "storm", every = "1s", menu = { expire_certificate = 1, cut = 1 } }
expect.safety = "all"
expect.slo = ["lost == 0", "errors == 0"]
"#;

#[test]
fn a_scenario_and_its_plans_come_back_whole() {
    let scenario = crate::good(NEWER);
    let released = Scenario::of(scenario.clone());
    assert_eq!(released.current(), scenario);
    for seed in 1..10 {
        assert_eq!(released.derive(seed).current(), scenario.derive(seed));
    }
}

#[test]
fn a_program_sees_only_what_its_types_can_say_and_may_change_that() {
    let mut released = Scenario::of(crate::good(NEWER));
    assert_eq!(Vec::from_iter(released.faults.iter().map(|line| line.action.word())), ["lost_message", "kill"]);
    assert_eq!(released.loads.len(), 1);
    assert_eq!(Vec::from_iter(released.expect.slo.iter().map(|slo| slo.metric.to_string())), ["errors"]);
    assert_eq!(released.client_on("writers-1"), Some((0, 0)));

    released.faults.retain(|line| !matches!(line.action, Action::Process(_)));
    let changed = released.current();
    let words = Vec::from_iter(changed.faults.iter().map(|line| line.action.word()));
    assert_eq!(words, ["force_error", "lost_message", "expire_certificate"]);
    assert!(changed.faults[1].details.of.is_some());
}
