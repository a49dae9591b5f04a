//! The properties that a scenario gives to a node.

use std::collections::BTreeMap;

use config::directories::{LOG_DIRS, Layout, is_same};
use config::{Config, InitialControllers, Numbers};
use history::hosts::{DEVICE, is_broker, node_id};
use probe::Scale;
use protocol::Uuid;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use runtime::Address;

use crate::fault::{Action, Target};
use crate::model::internal_topic::InternalTopic;
use crate::model::shape::FuzzerKind;
use crate::model::{Scenario, Timers};
use crate::parse::property::{OF_DIRECTORIES, OF_SOCKETS, OF_THREADS, range_in_worlds};
use crate::syntax::diagnostic::Spanned;
use crate::syntax::term::NodeTerm;

/// The port for clients and other brokers.
pub const PORT: u16 = 9092;

/// The port of controllers.
pub const CONTROLLER_PORT: u16 = 9093;

/// The id of the simulated cluster, in Kafka's form of a UUID with 22 characters.
const CLUSTER_ID: &str = "wavetank-simulated-000";

/// Kafka's timeouts, scaled down together: property and ms.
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

/// The same for share groups.
const FAST_OF_SHARE_GROUPS: &[(&str, i64)] = &[
    ("group.share.session.timeout.ms", 3_000),
    ("group.share.min.session.timeout.ms", 3_000),
    ("group.share.heartbeat.interval.ms", 330),
    ("group.share.min.heartbeat.interval.ms", 330),
    ("group.share.assignment.interval.ms", 70),
    ("group.share.record.lock.duration.ms", 2_000),
    ("group.share.min.record.lock.duration.ms", 1_000),
    ("share.coordinator.write.timeout.ms", 400),
];

/// The number of partitions of `__consumer_offsets` unless the scenario sets it. Kafka has 50, and a coordinator for
/// each.
const OFFSETS_PARTITIONS: u32 = 3;
/// The same for `__transaction_state`.
const TRANSACTION_PARTITIONS: u32 = 2;
/// The same for `__share_group_state`.
const SHARE_STATE_PARTITIONS: u32 = 2;
/// Kafka's number of replicas of `__consumer_offsets`. A smaller cluster has fewer.
const OFFSETS_REPLICAS: u32 = 3;

/// Whether something in the scenario may use share groups.
pub fn has_share_groups(scenario: &Scenario) -> bool {
    let cluster = &scenario.cluster;
    let mut names = cluster.config.keys().chain(cluster.host_config.values().flat_map(BTreeMap::keys));
    let is_upgrade = |action: &Action| matches!(action, Action::Upgrade(it) if it.feature == "share.version");
    !scenario.programs.is_empty()
        || scenario.queues().next().is_some()
        || names.any(|name| config::share::NAMES.contains(&name.as_str()))
        || scenario.faults.iter().any(|line| is_upgrade(&line.action))
}

/// Every property of a host that differs from its default: timeouts, then `config`, then `config_HOST`.
pub fn properties(scenario: &Scenario, host: &str) -> BTreeMap<String, String> {
    let mut properties = BTreeMap::new();
    if scenario.cluster.timers == Timers::Fast {
        properties.extend(FAST.iter().map(|(name, ms)| ((*name).to_owned(), ms.to_string())));
    }
    let initial_brokers = scenario.cluster.brokers.saturating_sub(scenario.late_brokers().len() as u32);
    let replicas = initial_brokers.clamp(1, OFFSETS_REPLICAS);
    let has = |kind| scenario.fuzzer().any(|fuzzer| fuzzer == kind);
    let transacts = scenario.transacting().next().is_some()
        || has(FuzzerKind::Transactions)
        || has(FuzzerKind::Access)
        || !scenario.programs.is_empty();
    if transacts {
        for (name, value) in
            [("num.partitions", TRANSACTION_PARTITIONS), ("replication.factor", replicas), ("min.isr", replicas.min(2))]
        {
            properties.insert(format!("transaction.state.log.{name}"), value.to_string());
        }
    }
    if scenario.loads.iter().any(|load| !load.options.rack.is_empty()) {
        let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
        properties.insert("replica.selector.class".to_owned(), selector.to_owned());
        properties.insert("broker.rack".to_owned(), host.to_owned());
    }
    let shares = has_share_groups(scenario);
    if shares {
        for (name, value) in
            [("num.partitions", SHARE_STATE_PARTITIONS), ("replication.factor", replicas), ("min.isr", replicas.min(2))]
        {
            properties.insert(format!("share.coordinator.state.topic.{name}"), value.to_string());
        }
        if scenario.cluster.timers == Timers::Fast {
            properties.extend(FAST_OF_SHARE_GROUPS.iter().map(|(name, ms)| ((*name).to_owned(), ms.to_string())));
        }
    }
    if transacts || shares || scenario.groups().next().is_some() || has(FuzzerKind::Groups) {
        properties.insert("offsets.topic.num.partitions".to_owned(), OFFSETS_PARTITIONS.to_string());
        properties.insert("offsets.topic.replication.factor".to_owned(), replicas.to_string());
    }
    properties.extend(scenario.cluster.config.clone());
    properties.extend(scenario.cluster.host_config.get(host).cloned().unwrap_or_default());
    properties.retain(|name, _| range_in_worlds(name).is_none() && !OF_SOCKETS.contains(&name.as_str()));
    properties.retain(|name, _| !OF_THREADS.contains(&name.as_str()));
    if is_broker(host) && has_several_disks(scenario, host, &layout_in(&properties)) {
        properties.entry(LOG_DIRS.to_owned()).or_insert_with(|| DEVICE.to_owned());
    } else {
        properties.retain(|name, _| !OF_DIRECTORIES.contains(&name.as_str()));
    }
    properties
}

/// A host's sizes of thread pools and socket buffers. The world applies them to Wavetank's broker, so [`properties`]
/// lacks them.
pub fn machine_properties(scenario: &Scenario, host: &str) -> BTreeMap<String, String> {
    let mut properties = scenario.cluster.config.clone();
    properties.extend(scenario.cluster.host_config.get(host).cloned().unwrap_or_default());
    properties.retain(|name, _| OF_SOCKETS.contains(&name.as_str()) || OF_THREADS.contains(&name.as_str()));
    properties
}

/// Whether the directories of a broker are simulated as separate disks.
///
/// A single data directory shares its disk with `metadata.log.dir` unless a fault needs to tell them apart. Separating
/// them in every scenario would change the traces of stored runs.
fn has_several_disks(scenario: &Scenario, host: &str, layout: &Layout) -> bool {
    if layout.for_replicas.len() > 1 {
        return true;
    }
    if layout.all().count() == 1 {
        return false;
    }

    let mut configs = scenario.cluster.host_config.values().chain([&scenario.cluster.config]);
    let has_jbod_broker = configs.any(|config| layout_in(config).for_replicas.len() > 1);
    scenario.faults.iter().filter(|fault| fault.details.dir.is_some()).any(|fault| match fault.action.target() {
        Target::Hosts([Spanned { value: NodeTerm::Host(target), .. }]) if target == host => true,
        _ => !has_jbod_broker,
    })
}

/// The directories of a host. Each is a disk of that name in a simulated world.
pub fn layout(scenario: &Scenario, host: &str) -> Layout {
    layout_in(&properties(scenario, host))
}

fn layout_in(properties: &BTreeMap<String, String>) -> Layout {
    Layout::new(properties.get(LOG_DIRS).map_or(DEVICE, String::as_str), properties)
}

/// Puts the directories of a node below `root`. A real process must not use the paths that a scenario names.
pub fn confine_directories(properties: &mut BTreeMap<String, String>, root: &str) {
    let layout = layout_in(properties);
    if layout.all().count() < 2 {
        properties.insert(LOG_DIRS.to_owned(), root.to_owned());
        return;
    }
    for name in OF_DIRECTORIES {
        let Some(value) = properties.get_mut(name) else { continue };
        let mut paths = Vec::new();
        for (index, dir) in layout.all().enumerate() {
            if value.split(',').any(|entry| is_same(entry.trim(), dir)) {
                paths.push(format!("{root}/{index}"));
            }
        }
        if !paths.is_empty() {
            *value = paths.join(",");
        }
    }
}

/// The value to which the scenario scales a limit or a lifetime of all nodes.
pub fn scaled(scenario: &Scenario, scale: Scale) -> Option<u32> {
    scenario.cluster.config.get(scale.property())?.trim().parse().ok()
}

/// The hosts with properties of their own, and one of the others.
pub(crate) fn distinct_hosts(scenario: &Scenario) -> Vec<String> {
    let hosts = scenario.cluster.hosts().into_iter();
    let (mut own, others): (Vec<_>, Vec<_>) = hosts.partition(|host| scenario.cluster.host_config.contains_key(host));
    own.extend(others.into_iter().take(1));
    own
}

/// The value of a property that is a number, among the properties of a node.
pub fn number(properties: &BTreeMap<String, String>, name: &str) -> i64 {
    let given = properties.get(name).and_then(|text| text.trim().parse().ok());
    given.or_else(|| Numbers::default().get(name)).or_else(|| config::share::default_of(name)).unwrap_or(0)
}

/// The values that the nodes have for a property that is a number.
pub fn numbers(scenario: &Scenario, name: &str) -> impl Iterator<Item = i64> {
    distinct_hosts(scenario).into_iter().map(move |host| number(&properties(scenario, &host), name))
}

/// The number of partitions of an internal topic; `None` if no load makes the cluster create it.
pub(crate) fn internal_partitions(scenario: &Scenario, topic: &str) -> Option<u32> {
    let transacts = scenario.transacting().next().is_some();
    let property = match topic {
        OFFSETS_TOPIC if transacts || scenario.group_names().next().is_some() => "offsets.topic.num.partitions",
        TRANSACTIONS_TOPIC if transacts => "transaction.state.log.num.partitions",
        SHARE_GROUPS_TOPIC if scenario.queues().next().is_some() => "share.coordinator.state.topic.num.partitions",
        _ => return None,
    };
    numbers(scenario, property).min()?.try_into().ok()
}

/// The number of partitions and the replication factor of a topic in `[topics]`, or of an internal topic in use.
pub fn topic_shape(scenario: &Scenario, name: &str) -> Option<(u32, u32)> {
    if let Some(topic) = scenario.topic(name) {
        return Some((topic.partitions, topic.replicas.value));
    }
    let replicas = numbers(scenario, &InternalTopic::named(name)?.replicas_property()).min()?;
    Some((internal_partitions(scenario, name)?, replicas.try_into().ok()?))
}

/// The properties of a host's node. `address` says where a host listens that has this port in a simulated world.
pub fn node_properties(
    scenario: &Scenario,
    host: &str,
    address: &dyn Fn(&str, u16) -> Address,
) -> BTreeMap<String, String> {
    let mut properties = properties(scenario, host);
    let voters: Vec<String> = scenario.cluster.controller_hosts();
    let broker = is_broker(host);
    let controller = voters.iter().any(|voter| voter == host);
    let mut listeners = Vec::new();
    let mut roles = Vec::new();
    if broker {
        listeners.push(format!("PLAINTEXT://{}", address(host, PORT)));
        roles.push("broker");
    }
    if controller {
        listeners.push(format!("CONTROLLER://{}", address(host, CONTROLLER_PORT)));
        roles.push("controller");
    } else {
        properties.remove("controller.quorum.auto.join.enable");
    }
    let voters: Vec<String> =
        voters.iter().map(|voter| format!("{}@{}", node_id(voter), address(voter, CONTROLLER_PORT))).collect();
    let of_security = scenario.security.iter().flat_map(|security| security.properties(scenario));
    properties.extend(of_security.map(|(name, value)| (name.to_owned(), value)));
    let mut set = |name: &str, value: String| properties.insert(name.to_owned(), value);
    set("node.id", node_id(host).to_string());
    set("cluster.id", CLUSTER_ID.to_owned());
    set("process.roles", roles.join(","));
    set("listeners", listeners.join(","));
    set("controller.listener.names", "CONTROLLER".to_owned());
    set("controller.quorum.voters", voters.join(","));
    properties.entry(LOG_DIRS.to_owned()).or_insert_with(|| DEVICE.to_owned());
    properties
}

/// A node cannot start with the properties that a scenario gives it.
#[derive(Debug, thiserror::Error)]
#[error("the configuration of {host}: {}", Vec::from_iter(errors.iter().map(ToString::to_string)).join("; "))]
pub struct BadConfiguration {
    pub host: String,
    pub errors: Vec<config::ConfigError>,
}

/// The configuration of a host. Like that of a real node it consists of properties only.
pub fn config(scenario: &Scenario, host: &str) -> Result<Config, BadConfiguration> {
    let mut properties = node_properties(scenario, host, &|host, port| Address::new(host, port));
    name_first_voters(scenario, host, &mut properties);
    let pairs = properties.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let config = config::secure::config_of(&Vec::from_iter(pairs))
        .map_err(|errors| BadConfiguration { host: host.to_owned(), errors })?;
    let descriptors_max = scenario.hardware.costs.kernel.open_files.unwrap_or(config.descriptors_max);
    Ok(Config { descriptors_max, ..config })
}

/// If the voters can change, every controller is a bootstrap server, and the first voters format their directories.
fn name_first_voters(scenario: &Scenario, host: &str, properties: &mut BTreeMap<String, String>) {
    let Some(first) = scenario.cluster.first_voters() else { return };
    let servers =
        Vec::from_iter(scenario.cluster.controller_hosts().iter().map(|it| format!("{it}:{CONTROLLER_PORT}")));
    properties.remove("controller.quorum.voters");
    properties.insert("controller.quorum.bootstrap.servers".to_owned(), servers.join(","));
    if first.iter().any(|voter| voter == host) {
        let mut entries = Vec::new();
        for (number, voter) in (1..).zip(&first) {
            entries.push(format!("{}@{voter}:{CONTROLLER_PORT}:{}", node_id(voter), Uuid::from_halves(853, number)));
        }
        properties.insert(InitialControllers::PROPERTY.to_owned(), entries.join(","));
    }
}
