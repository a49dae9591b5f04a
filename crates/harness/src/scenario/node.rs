//! The properties that a scenario gives to a node.

use std::collections::BTreeMap;

use crate::scenario::model::{Scenario, Timers};

/// Kafka's time-outs, scaled down together: property and ms.
pub const FAST: &[(&str, i64)] = &[
    ("broker.heartbeat.interval.ms", 300),
    ("broker.session.timeout.ms", 1_500),
    ("controller.quorum.fetch.timeout.ms", 600),
    ("controller.quorum.election.timeout.ms", 300),
    ("controller.quorum.election.backoff.max.ms", 300),
    ("controller.quorum.request.timeout.ms", 600),
    ("controller.quorum.append.linger.ms", 5),
    ("controller.socket.timeout.ms", 600),
    ("request.timeout.ms", 600),
    ("replica.fetch.wait.max.ms", 100),
    ("replica.fetch.backoff.ms", 100),
    ("replica.socket.timeout.ms", 600),
    ("replica.lag.time.max.ms", 2_500),
    ("group.initial.rebalance.delay.ms", 200),
    ("group.min.session.timeout.ms", 400),
    ("group.consumer.session.timeout.ms", 3_000),
    ("group.consumer.min.session.timeout.ms", 3_000),
    ("group.consumer.heartbeat.interval.ms", 330),
    ("group.consumer.min.heartbeat.interval.ms", 330),
    ("group.consumer.assignment.interval.ms", 70),
    ("offsets.commit.timeout.ms", 400),
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", 700),
];

/// The number of partitions of `__consumer_offsets` unless the scenario sets it. Kafka has 50, and a coordinator for each.
const OFFSETS_PARTITIONS: u32 = 3;
/// The same for `__transaction_state`.
const TRANSACTION_PARTITIONS: u32 = 2;
/// Kafka's number of replicas of `__consumer_offsets`. A smaller cluster has fewer.
const OFFSETS_REPLICAS: u32 = 3;

/// Every property of a host that differs from its default: time-outs, then `config`, then `config_HOST`.
pub fn properties(scenario: &Scenario, host: &str) -> BTreeMap<String, String> {
    let mut properties = BTreeMap::new();
    if scenario.cluster.timers == Timers::Fast {
        properties.extend(FAST.iter().map(|(name, ms)| ((*name).to_owned(), ms.to_string())));
    }
    let replicas = scenario.cluster.brokers.min(OFFSETS_REPLICAS);
    let transacts = scenario.transacting().next().is_some();
    if transacts {
        for (name, value) in
            [("num.partitions", TRANSACTION_PARTITIONS), ("replication.factor", replicas), ("min.isr", replicas.min(2))]
        {
            properties.insert(format!("transaction.state.log.{name}"), value.to_string());
        }
    }
    if scenario.loads.iter().any(|load| !load.habits.rack.is_empty()) {
        let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
        properties.insert("replica.selector.class".to_owned(), selector.to_owned());
        properties.insert("broker.rack".to_owned(), host.to_owned());
    }
    if transacts || scenario.groups().next().is_some() {
        properties.insert("offsets.topic.num.partitions".to_owned(), OFFSETS_PARTITIONS.to_string());
        properties.insert("offsets.topic.replication.factor".to_owned(), replicas.to_string());
    }
    properties.extend(scenario.cluster.config.clone());
    properties.extend(scenario.cluster.host_config.get(host).cloned().unwrap_or_default());
    properties
}
