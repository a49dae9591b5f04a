//! Builds the `--set` options that make a rack fail, which commands suggest to the user as a next step.

use report::shell_word;
use scenario::{Cluster, Scenario, quoted};

/// How long the rack stays down. This exceeds Kafka's default consumer session timeout and producer delivery timeout.
const LOST_FOR: &str = "150s";

/// Whether a majority of the controller quorum's voters remains if the hosts in `lost` fail.
pub(crate) fn keeps_quorum(cluster: &Cluster, lost: &[String]) -> bool {
    let voters = cluster.first_voters().unwrap_or_else(|| cluster.controller_hosts());
    2 * voters.iter().filter(|voter| !lost.contains(voter)).count() > voters.len()
}

/// The options of `simctl run` that power off a rack, including its clients, at the start of the last phase. `None` if
/// no client is in a rack that the controller quorum can lose.
pub fn lost_rack(scenario: &Scenario) -> Option<String> {
    Some(lost_rack_values(scenario)?.map(|value| format!("--set {}", shell_word(&value))).join(" "))
}

fn lost_rack_values(scenario: &Scenario) -> Option<[String; 2]> {
    let cluster = &scenario.cluster;
    let rack = scenario.racks_of_clients().into_values().find(|rack| keeps_quorum(cluster, &cluster.rack(rack)))?;
    let phase = &scenario.phases.last()?.name.value;
    let target = quoted(&format!("rack({rack})"));

    // The rack may hold all replicas of a partition. The loss of their unsynced records is a separate question.
    let fault = format!(r#"timeline.faults=[{{at={}, power_off={target}, lose="nothing"}}]"#, quoted(phase));
    Some([format!("timeline.phases.{}.for={LOST_FOR}", scenario::toml_key(phase)), fault])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::load::of_text;

    #[test]
    fn the_suggested_rack_does_not_take_the_quorum_with_it() {
        let text = r#"schema = 2
name = "uneven"
about = "The only voter is in the first client's rack."
cluster = { brokers = 3, racks = { east = ["b1"], west = ["b2", "b3"] }, config = { "wavetank.world.voters" = 1 } }
topics.orders = { partitions = 1, replicas = 2 }
load.writers = { produce = "orders", rate = "1/s", clients = 2, racks = "all" }
timeline.phases = [{ name = "steady", for = "1s" }]
expect = {}
"#;
        let scenario = of_text("uneven", text, &[]).expect("a valid scenario").scenario;
        let values = lost_rack_values(&scenario).expect("a rack");

        let faults = of_text("uneven", text, &values).expect("valid options").scenario.resolved_faults();
        assert!(faults.contains("rack(west)") && faults.contains(r#"lose = "nothing""#), "{faults}");
    }
}
