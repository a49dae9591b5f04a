//! Builds the `--set` options that make a rack fail, or that spread another number of brokers over the racks.

use collections::SortedMap;
use history::hosts::{is_broker, node_id};
use report::layout::first_names;
use report::shell_word;
use scenario::{Cluster, Scenario, quoted};

/// How long the rack stays down. This exceeds Kafka's default consumer session timeout and producer delivery timeout.
const LOST_FOR: &str = "150s";
const MAX_NAMED_NODES: usize = 5;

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

/// Warns of the nodes that no rack failure includes. `None` if all nodes have a rack.
pub(crate) fn warn_of_nodes_without_rack(cluster: &Cluster) -> Option<String> {
    let racks = cluster.racks();
    let mut nodes = cluster.hosts();
    nodes.retain(|node| racks.values().all(|hosts| !hosts.contains(node)));
    let names = first_names(&nodes, MAX_NAMED_NODES);
    (!nodes.is_empty()).then(|| format!("No rack failure includes {names}; add all nodes to `racks` in [cluster]."))
}

/// The racks that have brokers, each with all its nodes.
pub(crate) fn with_brokers(cluster: &Cluster) -> Vec<(String, Vec<String>)> {
    cluster.racks().into_iter().filter(|(_, hosts)| hosts.iter().any(|host| is_broker(host))).collect()
}

/// The option that spreads this many brokers evenly over the racks that have brokers. Dedicated controllers stay where
/// they are. `None` if there are no such racks, or if the cluster has that number already.
pub(crate) fn spread_brokers(cluster: &Cluster, brokers: u32) -> Option<String> {
    let mut racks = cluster.racks();
    let mut first_brokers = SortedMap::new();
    for (name, hosts) in &mut racks {
        let removed = Vec::from_iter(hosts.extract_if(.., |host| is_broker(host)));
        first_brokers.extend(removed.first().map(|host| (node_id(host), name.clone())));
    }
    if first_brokers.is_empty() || brokers == cluster.brokers {
        return None;
    }

    let names = Vec::from_iter(first_brokers.values());
    for (number, name) in (1..=brokers).zip(names.into_iter().cycle()) {
        racks.get_mut(name)?.push(format!("b{number}"));
    }
    let used = racks.iter().filter(|(_, hosts)| !hosts.is_empty());
    let entries = Vec::from_iter(used.map(|(name, hosts)| format!("{}={hosts:?}", scenario::toml_key(name))));
    Some(format!("cluster.racks={{{}}}", entries.join(", ")))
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
        assert_eq!(warn_of_nodes_without_rack(&scenario.cluster), None);
        let with_controller = of_text("uneven", text, &["cluster.controllers=1".to_owned()]).expect("valid options");
        assert!(warn_of_nodes_without_rack(&with_controller.scenario.cluster).is_some_and(|it| it.contains("c1")));

        let faults = of_text("uneven", text, &values).expect("valid options").scenario.resolved_faults();
        assert!(faults.contains("rack(west)") && faults.contains(r#"lose = "nothing""#), "{faults}");

        for (brokers, east, west) in [(2, &["b1"][..], &["b2"][..]), (5, &["b1", "b3", "b5"], &["b2", "b4"])] {
            let sets = [format!("cluster.brokers={brokers}"), spread_brokers(&scenario.cluster, brokers).unwrap()];
            let cluster = of_text("uneven", text, &sets).expect("valid options").scenario.cluster;
            assert_eq!([cluster.rack("east"), cluster.rack("west")], [east, west]);
        }
    }
}
