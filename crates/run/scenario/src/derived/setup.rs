//! Derives what checkers know about a cluster from the scenario.

use std::collections::BTreeMap;

use collections::SortedSet;
use history::hosts::{is_broker, node_id};
use history::{NodeInfo, Retention, Setup, TopicInfo};
use probe::Scale;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};

use crate::derived::effective::Effective;
use crate::derived::node;
use crate::derived::timers;
use crate::fault::{Action, ClockAction};
use crate::model::{Scenario, Topic};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

pub fn setup(scenario: &Scenario) -> Setup {
    let voters = scenario.cluster.controller_hosts();
    let nodes = scenario.cluster.hosts().into_iter().map(|host| NodeInfo {
        id: node_id(&host),
        broker: is_broker(&host),
        controller: voters.contains(&host),
        host: host.into(),
    });
    let effective = Effective::of(scenario);
    let topics = scenario.topics.iter().map(|topic| TopicInfo {
        name: topic.name.value.clone(),
        partitions: topic.partitions.cast_signed(),
        replicas: i16::try_from(topic.replicas.value).unwrap_or(i16::MAX),
        min_isr: effective.min_isr(topic).cast_signed(),
    });
    let (nodes, topics) =
        if scenario.needs_cluster() { (nodes.collect(), topics.collect()) } else { Default::default() };
    let clocks_lie = scenario.faults.iter().any(|fault| fault.action.kind().is_of_clocks())
        || scenario.chaos.iter().flat_map(|chaos| &chaos.menu).any(|(kind, _)| kind.is_of_clocks());
    let elr = timers::number(scenario, "wavetank.eligible.leader.replicas.version") > 0;
    let producers_expire_ms = least(scenario, "producer.id.expiration.ms").filter(|ms| *ms < DAY_MS);
    Setup {
        nodes,
        topics,
        keep: scenario.expect.keep,
        kept: kept(scenario, &effective),
        compacted: compacted(scenario, &effective),
        transacted: scenario.transacting().filter_map(|load| Some(load.written()?.value.clone())).collect(),
        clocks_lie,
        elr,
        rebalance_ns: timers::rebalance(scenario),
        producers_expire_ms,
    }
}

/// The topics that allow unclean elections at some time.
pub fn unclean_topics(scenario: &Scenario) -> SortedSet<String> {
    const KEY: &str = "unclean.leader.election.enable";
    if !scenario.needs_cluster() {
        return SortedSet::new();
    }
    let effective = Effective::of(scenario);
    let own = scenario.topics.iter().map(|topic| (topic.name.value.as_str(), effective.values(topic, KEY)));
    let all = own.chain([(OFFSETS_TOPIC, effective.inherited(KEY))]);
    let allows = |values: &SortedSet<String>| values.iter().any(|value| value.eq_ignore_ascii_case("true"));
    all.filter(|(_, values)| allows(values)).map(|(name, _)| name.to_owned()).collect()
}

/// The lowest value that a node has for a property.
fn least(scenario: &Scenario, name: &str) -> Option<u64> {
    node::numbers(scenario, name).filter_map(|number| u64::try_from(number).ok()).min()
}

/// `delete.retention.ms` of the compacted topics.
fn compacted(scenario: &Scenario, effective: &Effective<'_>) -> BTreeMap<String, u64> {
    if !scenario.needs_cluster() {
        return BTreeMap::new();
    }
    const KEY: &str = "delete.retention.ms";
    let own = scenario.topics.iter().filter(|topic| effective.has_policy(topic, "compact"));
    let own = own.map(|topic| (topic.name.value.clone(), effective.limits(topic, KEY).min().unwrap_or(DAY_MS)));
    let inherited = effective.inherited(KEY).iter().filter_map(|ms| ms.parse().ok()).min().unwrap_or(DAY_MS);
    own.chain([OFFSETS_TOPIC, TRANSACTIONS_TOPIC].map(|name| (name.to_owned(), inherited))).collect()
}

/// The retention of the topics whose records may expire in the run, and that of committed offsets.
fn kept(scenario: &Scenario, effective: &Effective<'_>) -> BTreeMap<String, Retention> {
    let length_ms = scenario.phase_starts().last().map_or(0, |end| end / 1_000_000);
    let error_ms = clock_error_ms(scenario, length_ms);
    let oldest_ms = length_ms + error_ms + DAY_MS;
    let of = |topic: &Topic| Retention {
        ms: effective.limits(topic, "retention.ms").min().filter(|ms| *ms < oldest_ms),
        bytes: effective.limits(topic, "retention.bytes").min(),
    };
    let topics = scenario.topics.iter().filter(|topic| effective.has_policy(topic, "delete"));
    let topics = topics.map(|topic| (topic.name.value.clone(), of(topic)));
    let ms = least(scenario, "offsets.retention.minutes").map(|minutes| minutes * 60_000);
    let ms = ms.into_iter().chain(node::scaled(scenario, Scale::OffsetsRetentionMs).map(u64::from)).min();
    let offsets = (OFFSETS_TOPIC.to_owned(), Retention { ms, bytes: None });
    topics.chain([offsets]).filter(|(_, kept)| *kept != Retention::default()).collect()
}

/// The most by which faults can make a time look longer than it is, in phases of this length.
fn clock_error_ms(scenario: &Scenario, length_ms: u64) -> u64 {
    let errors = scenario.faults.iter().map(|fault| {
        let lasts_ms = fault.lasts.map_or(length_ms, |lasts| lasts / 1_000_000);
        match &fault.action {
            Action::Clock(ClockAction::Offset { by, .. } | ClockAction::Jump { by, .. }) => {
                by.unsigned_abs().div_ceil(1_000_000)
            }
            Action::Clock(ClockAction::Drift { ppm, .. }) => lasts_ms.saturating_mul(ppm.unsigned_abs()) / 1_000_000,
            Action::Clock(ClockAction::Freeze(_)) => lasts_ms,
            _ => 0,
        }
    });
    errors.sum()
}
