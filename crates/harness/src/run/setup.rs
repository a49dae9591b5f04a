//! Derives what checkers know about a cluster from the scenario.

use std::collections::BTreeMap;

use crate::checker::{NodeInfo, Retention, Setup, TopicInfo};
use crate::hosts::{is_broker, node_id};
use crate::run::timers;
use crate::scenario::{Action, Scenario, Topic, TopicAction, TopicOrder};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

pub fn setup(scenario: &Scenario) -> Setup {
    let voters = scenario.cluster.controller_hosts();
    let nodes = scenario.cluster.hosts().into_iter().map(|host| NodeInfo {
        id: node_id(&host),
        broker: is_broker(&host),
        controller: voters.contains(&host),
        host: host.into(),
    });
    let topics = scenario.topics.iter().map(|topic| {
        let own = topic.config.get("min.insync.replicas").and_then(|text| text.parse().ok());
        let min_isr =
            own.unwrap_or_else(|| i32::try_from(timers::number(scenario, "min.insync.replicas")).unwrap_or(1));
        TopicInfo {
            name: topic.name.value.clone(),
            partitions: topic.partitions.cast_signed(),
            replicas: i16::try_from(topic.replicas.value).unwrap_or(i16::MAX),
            min_isr,
        }
    });
    let (nodes, topics) =
        if scenario.needs_cluster() { (nodes.collect(), topics.collect()) } else { Default::default() };
    let clocks_lie = scenario.faults.iter().map(|fault| fault.action.word()).any(is_of_clocks)
        || scenario.chaos.iter().flat_map(|chaos| &chaos.menu).any(|(word, _)| is_of_clocks(word.word()));
    let elr = timers::number(scenario, "wavetank.eligible.leader.replicas.version") > 0;
    let producers_expire_ms = least(&[&scenario.cluster.config], "producer.id.expiration.ms").filter(|ms| *ms < DAY_MS);
    Setup {
        nodes,
        topics,
        keep: scenario.expect.keep,
        kept: kept(scenario),
        compacted: compacted(scenario),
        transacted: scenario.transacting().filter_map(|load| Some(load.written()?.value.clone())).collect(),
        clocks_lie,
        elr,
        rebalance_ns: timers::rebalance(scenario),
        producers_expire_ms,
    }
}

fn is_of_clocks(word: &str) -> bool {
    word.starts_with("clock_")
}

/// The configurations that a topic has in the course of the run.
fn configs<'s>(scenario: &'s Scenario, topic: &'s Topic) -> Vec<&'s BTreeMap<String, String>> {
    let altered = scenario.faults.iter().filter_map(|fault| match &fault.action {
        Action::Topic(TopicAction { topic: of, order: TopicOrder::AlterConfig(config) }) => {
            Some(config).filter(|_| of.value == topic.name.value)
        }
        _ => None,
    });
    altered.chain([&topic.config]).collect()
}

/// The lowest value of a property. A fault may have changed it.
fn least(configs: &[&BTreeMap<String, String>], name: &str) -> Option<u64> {
    configs.iter().filter_map(|config| config.get(name)?.parse().ok()).min()
}

/// `delete.retention.ms` of the compacted topics.
fn compacted(scenario: &Scenario) -> BTreeMap<String, u64> {
    if !scenario.needs_cluster() {
        return BTreeMap::new();
    }

    let of_nodes = least(&[&scenario.cluster.config], "log.cleaner.delete.retention.ms").unwrap_or(DAY_MS);
    let is_compacted = |config: &&BTreeMap<String, String>| {
        config.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
    };
    let own = scenario.topics.iter().filter_map(|topic| {
        let configs = configs(scenario, topic);
        let kept = least(&configs, "delete.retention.ms").unwrap_or(of_nodes);
        configs.iter().any(is_compacted).then(|| (topic.name.value.clone(), kept))
    });
    own.chain(["__consumer_offsets", "__transaction_state"].map(|name| (name.to_owned(), of_nodes))).collect()
}

/// The retention of topics that set their own.
fn kept(scenario: &Scenario) -> BTreeMap<String, Retention> {
    let of = |topic: &Topic| {
        let configs = configs(scenario, topic);
        Retention { ms: least(&configs, "retention.ms"), bytes: least(&configs, "retention.bytes") }
    };
    scenario
        .topics
        .iter()
        .map(|topic| (topic.name.value.clone(), of(topic)))
        .filter(|(_, kept)| *kept != Retention::default())
        .collect()
}
