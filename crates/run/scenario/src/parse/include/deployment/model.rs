//! The nodes that a deployment describes, and the simulated hosts that they become.

use collections::{SortedMap, SortedSet};

use crate::derived::omissions::Remarks;
use crate::parse::property::{OURS, Setting};
use crate::syntax::diagnostic::Spanned;

pub const MAX_BROKERS: usize = 99;

/// The properties that decide how a controller fails over. A broker's value does not reach a dedicated controller.
const OF_CONTROLLERS: [&str; 6] = [
    "auto.leader.rebalance.enable",
    "broker.session.timeout.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
    "leader.imbalance.check.interval.seconds",
    "unclean.leader.election.enable",
];

/// A new internal topic gets the value of whichever broker creates it.
const REPLICATION_FACTORS: [&str; 2] = ["offsets.topic.replication.factor", "transaction.state.log.replication.factor"];

const FIRST_WITH_ELR: Version = (4, 1);

/// A major and a minor version of Kafka.
pub type Version = (u32, u32);

#[derive(Clone, Default)]
pub struct DeployedNode {
    /// Its service, or its pool and number.
    pub name: String,
    pub is_broker: bool,
    /// A ZooKeeper server counts as a controller.
    pub is_controller: bool,
    pub settings: Vec<Setting>,
    /// The properties of `settings` whose values only the running deployment knows, because they depend on a variable
    /// or on a config provider. Such a value has a placeholder for the unknown part.
    pub unresolved: SortedSet<String>,
}

/// A topic that the deployment creates. A missing count means the brokers' default.
#[derive(Clone, Default)]
pub struct DeployedTopic {
    pub name: String,
    pub partitions: Option<String>,
    pub replicas: Option<String>,
    /// Whether its replicas are placed by hand.
    pub has_assignment: bool,
    pub config: SortedMap<String, String>,
}

#[derive(Default)]
pub struct Deployment {
    pub nodes: Vec<DeployedNode>,
    pub topics: Vec<DeployedTopic>,
    pub uses_zookeeper: bool,
    /// The oldest Kafka version that the file gives a node.
    pub version: Option<Version>,
    /// Whether the brokers have racks whose names and members the file does not show.
    pub has_unnamed_racks: bool,
    pub remarks: Remarks,
}

/// A setting that follows from a file, and has no position in it.
pub fn implied(name: &str, value: &str) -> Setting {
    (Spanned::new(name.to_owned(), 0..0), Spanned::new(value.to_owned(), 0..0))
}

/// The last version of Kafka that can use ZooKeeper.
pub const LAST_WITH_ZOOKEEPER: Version = (3, 9);

/// Whether these are the properties of a broker in ZooKeeper mode.
pub fn uses_zookeeper(settings: &[Setting]) -> bool {
    let has =
        |wanted: &str| settings.iter().any(|(name, value)| name.value == wanted && !value.value.trim().is_empty());
    has("zookeeper.connect") && !has("process.roles")
}

/// The feature levels and defaults in which a new cluster of this Kafka version differs from one of 4.3.
pub fn older_defaults(version: Version) -> Vec<Setting> {
    let defaults = [
        ("wavetank.transaction.version", "0", (4, 0)),
        ("wavetank.eligible.leader.replicas.version", "0", FIRST_WITH_ELR),
        ("log.message.timestamp.after.max.ms", "9223372036854775807", (4, 0)),
    ];
    defaults.iter().filter(|(.., until)| version < *until).map(|(name, value, _)| implied(name, value)).collect()
}

/// The defaults of topics that KRaft takes from the active controller's file, whatever the brokers have. `version` is
/// `None` for the newest Kafka.
pub(crate) fn decided_by_controller(version: Option<Version>) -> Vec<&'static str> {
    let mut properties = vec!["default.replication.factor", "num.partitions"];
    if version.is_none_or(|version| version >= FIRST_WITH_ELR) {
        properties.push("min.insync.replicas");
    }
    properties
}

impl DeployedNode {
    pub fn value(&self, property: &str) -> Option<&str> {
        let setting = self.settings.iter().rfind(|(name, _)| name.value == property);
        setting.map(|(_, value)| value.value.trim()).filter(|value| !value.is_empty())
    }

    /// For example `kafka-1 (broker+controller, rack east)`.
    pub(crate) fn describe(&self) -> String {
        let roles = match (self.is_broker, self.is_controller) {
            (true, true) => "broker+controller",
            (true, false) => "broker",
            (false, _) => "controller",
        };
        let rack = self.value("broker.rack").map(|rack| format!(", rack {rack}")).unwrap_or_default();
        format!("{} ({roles}{rack})", self.name)
    }
}

impl Deployment {
    /// Those that are also controllers come first, because the simulated voters are the first brokers.
    pub(crate) fn brokers(&self) -> impl Iterator<Item = &DeployedNode> {
        let voters = self.nodes.iter().filter(|node| node.is_broker && node.is_controller);
        voters.chain(self.nodes.iter().filter(|node| node.is_broker && !node.is_controller))
    }

    /// Whether all controllers are brokers. Otherwise each controller gets a simulated host of its own.
    fn is_combined(&self) -> bool {
        self.nodes.iter().all(|node| node.is_broker)
    }

    /// The number of voters, if they are some of the brokers but not all.
    pub(crate) fn voting_brokers(&self) -> Option<usize> {
        let voters = self.nodes.iter().filter(|node| node.is_controller).count();
        (self.is_combined() && voters < self.nodes.len()).then_some(voters)
    }

    pub(crate) fn dedicated_controllers(&self) -> Vec<&DeployedNode> {
        if self.is_combined() { Vec::new() } else { self.nodes.iter().filter(|node| node.is_controller).collect() }
    }

    /// The nodes by their simulated hosts, in a cluster with these numbers of hosts.
    pub(crate) fn hosts(&self, brokers: i64, controllers: i64) -> Vec<(String, &DeployedNode)> {
        let brokers = (1..=brokers)
            .map(|number| format!("b{number}"))
            .zip(self.brokers().collect::<Vec<_>>().into_iter().cycle());
        let controllers = (1..=controllers).map(|number| format!("c{number}")).zip(self.dedicated_controllers());
        brokers.take(MAX_BROKERS).chain(controllers).collect()
    }

    /// Gives all nodes the first controller's value of each property that the controller decides.
    pub(crate) fn apply_controller_defaults(&mut self) {
        // A ZooKeeper server has no settings, and neither has a controller outside the file.
        let is_known = |node: &&DeployedNode| node.is_controller && !node.settings.is_empty();
        let Some(decider) = self.nodes.iter().find(is_known).or(self.nodes.first()).cloned() else { return };

        for property in decided_by_controller(self.version) {
            let value = decider.value(property);
            let differs = |node: &DeployedNode| !node.settings.is_empty() && node.value(property) != value;
            if !self.nodes.iter().any(differs) {
                continue;
            }

            let name = &decider.name;
            let text =
                format!("{property} of the other nodes gives way to the {} of {name}", value.unwrap_or("default"));
            if property == "num.partitions" {
                self.remarks.details.push(text);
            } else {
                self.remarks.assume(property, text);
            }

            let setting = decider.settings.iter().rfind(|(name, _)| name.value == property);
            for node in &mut self.nodes {
                node.settings.retain(|(name, _)| name.value != property);
                node.settings.extend(setting.cloned());
            }
        }
    }

    /// The default replication factors in which the brokers differ.
    pub(crate) fn disputed_replication_factors(&self) -> impl Iterator<Item = &'static str> {
        REPLICATION_FACTORS.into_iter().filter(|property| {
            let values = SortedSet::from_iter(self.brokers().map(|broker| broker.value(property)));
            values.len() > 1
        })
    }

    /// The settings that all brokers share, with the first broker's addresses.
    pub(crate) fn common(&self) -> Vec<Setting> {
        let mut counts: SortedMap<(&str, &str), usize> = SortedMap::new();
        for (name, value) in self.brokers().flat_map(|broker| &broker.settings) {
            *counts.entry((name.value.as_str(), value.value.as_str())).or_default() += 1;
        }

        let brokers = self.brokers().count();
        // With ZooKeeper, one of the brokers is the controller.
        let controllers = if self.uses_zookeeper { Vec::new() } else { self.dedicated_controllers() };
        let mut common = Vec::new();
        for (name, value) in self.brokers().take(1).flat_map(|broker| &broker.settings) {
            let is_shared = counts[&(name.value.as_str(), value.value.as_str())] >= brokers;
            let is_for_brokers_only = OF_CONTROLLERS.contains(&name.value.as_str())
                && controllers.iter().any(|controller| controller.value(&name.value).is_none());
            if name.value != "broker.rack" && !is_for_brokers_only && (is_shared || OURS.contains(&name.value.as_str()))
            {
                common.push((name.clone(), value.clone()));
            }
        }
        if self.has_unnamed_racks {
            common.push(implied("broker.rack", "zone"));
        }
        common
    }
}
