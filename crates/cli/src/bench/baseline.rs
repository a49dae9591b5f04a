//! Describes the scenario that each section of the standard report starts from.

use collections::SortedSet;
use scenario::units::{show_duration, show_size};
use scenario::{Scenario, Work};
use wording::counted;

use super::sections::is_producer;
use crate::shared::load;

/// A scenario in which brokers, topics and clients have all of Kafka's defaults.
const DEFAULTS: &str = r#"schema = 2
name = "defaults"
about = "Kafka's defaults."
cluster = { brokers = 1, conduct = "kafka" }
topics.t = {}
load.producers = { produce = "t", rate = "1/s" }
load.consumers = { consume = "t" }
timeline.phases = [{ name = "steady", for = "1s" }]
expect = {}
"#;

/// The keys that say what runs, for which Kafka has no default.
const WORKLOAD_KEYS: [&str; 20] = [
    "arrivals",
    "avro",
    "brokers",
    "clients",
    "compressible",
    "consume",
    "controllers",
    "group",
    "headers",
    "keys",
    "lines",
    "partitions",
    "process",
    "produce",
    "rack",
    "racks",
    "rate",
    "record",
    "replicas",
    "template",
];

/// The cluster, and the first producer workload with its topic.
pub(crate) fn describe_baseline(scenario: &Scenario) -> String {
    let mut parts = vec![counted(scenario.cluster.brokers, "broker")];
    if let Some(load) = scenario.loads.iter().find(|load| is_producer(load))
        && let Work::Produce(produce) = &load.work
    {
        if let Some(topic) = scenario.topic(&produce.topic.value) {
            let replicas = counted(topic.replicas.value, "replica");
            parts.push(format!("{} with {replicas}", counted(topic.partitions, "partition")));
        }
        parts.push(format!("{} with records of {}", counted(load.clients, "producer"), show_size(produce.pace.record)));
    }

    let changed = changed_settings(scenario);
    let exceptions = if changed.is_empty() { String::new() } else { format!(", except {}", changed.join(", ")) };
    let measured = scenario.phases.iter().filter(|phase| phase.measure).map(|phase| phase.length).sum();
    let measured = show_duration(measured);
    format!("Baseline: {}, and Kafka's defaults{exceptions}. A run measures {measured}.", parts.join(", "))
}

/// The settings of the cluster, the topics and the workloads that differ from Kafka's defaults. Comparing resolved
/// scenarios covers every key, also those that are added later.
fn changed_settings(scenario: &Scenario) -> Vec<String> {
    let defaults = load::of_text("defaults", DEFAULTS, &[]).map(|reading| reading.scenario.resolved());
    let defaults = defaults.unwrap_or_default();
    let defaults = SortedSet::from_iter(defaults.lines());

    let resolved = scenario.resolved();
    let mut table = "";
    let mut changed = Vec::new();
    for line in resolved.lines() {
        if line.starts_with('[') {
            table = line.trim_matches(['[', ']']);
        } else if let Some((key, value)) = line.split_once(" = ")
            && matches!(table.split('.').next(), Some("cluster" | "topics" | "load"))
            && !WORKLOAD_KEYS.contains(&key.split('.').next().unwrap_or(key))
            && !defaults.contains(&line)
        {
            changed.push(format!("{table}.{key}={}", value.replace('"', "")));
        }
    }
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changed(sets: &[&str]) -> Vec<String> {
        let text = include_str!("../../../../scenarios/benchmark.toml");
        let sets = Vec::from_iter(sets.iter().map(ToString::to_string));
        changed_settings(&load::of_text("benchmark", text, &sets).ok().unwrap().scenario)
    }

    #[test]
    fn the_default_scenario_has_kafkas_defaults_and_every_other_setting_is_named() {
        assert_eq!(changed(&[]), [""; 0]);
        for (set, named) in [
            ("load.producers.config.buffer.memory=1000000", "buffer.memory = 1000000"),
            ("load.producers.linger=20ms", "load.producers.linger=20ms"),
            ("load.consumers.fetch_min=1kB", "load.consumers.fetch_min="),
            ("topics.events.config.flush.messages=1", "flush.messages = 1"),
            ("cluster.config.num.replica.fetchers=4", "num.replica.fetchers = 4"),
            ("cluster.timers=fast", "cluster.timers=fast"),
        ] {
            let changed = changed(&[set]);
            assert!(changed.len() == 1 && changed[0].contains(named), "{changed:?}");
        }
    }
}
