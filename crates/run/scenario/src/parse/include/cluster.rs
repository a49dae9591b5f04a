//! The cluster that the properties of one of its nodes describe. What one node cannot know of the others is assumed,
//! and a warning says so. A deployment describes all nodes.

use collections::{SortedMap, SortedSet};
use config::inheritance;
use config::secure::Protocol;
use security::sasl::Mechanism;
use wording::counted;

use super::deployment::model::{
    DeployedNode, Deployment, LAST_WITH_ZOOKEEPER, Version, decided_by_controller, implied, older_defaults,
    uses_zookeeper,
};
use super::deployment::topics;
use crate::derived::omissions::Remarks;
use crate::model::security::NEEDED;
use crate::parse::configs::read_properties;
use crate::parse::property::{self, PropertyOf, PropertyProblem, Setting};
use crate::parse::relevance::ignored_property;
use crate::parse::set::Change;
use crate::syntax::diagnostic::{Problems, Severity, closest, code};
use crate::syntax::document::{Entry, TomlNode, TomlValue};
use crate::syntax::tree::{self, entry};

/// The number of brokers, of controllers and of racks, if nothing says more.
const USUAL: i64 = 3;

pub(super) struct Described {
    /// `[cluster]`, `[security]` and `[topics]`.
    pub tables: Vec<Entry>,
    pub remarks: Remarks,
    /// The newest Kafka version that the cluster can have, if the file shows it.
    pub version: Option<Version>,
}

/// The cluster whose nodes all have `settings`. `root` is the scenario, whose own values win.
pub(super) fn describe(
    root: &[Entry],
    changes: &[Change],
    settings: &[Setting],
    deployment: Option<&Deployment>,
    problems: &mut Problems,
) -> Described {
    let remarks = deployment.map(|deployment| deployment.remarks.clone()).unwrap_or_default();
    let mut file = Description { root, changes, settings, assumed: Vec::new(), replaced: Vec::new(), remarks };
    let mut version = deployment.and_then(|deployment| deployment.version);
    let mut properties = settings.to_vec();
    if deployment.map_or_else(|| uses_zookeeper(settings), |deployment| deployment.uses_zookeeper) {
        version = Some(LAST_WITH_ZOOKEEPER);
        let levels = older_defaults(LAST_WITH_ZOOKEEPER).into_iter();
        properties.extend(levels.filter(|(name, _)| file.value(&name.value).is_none()));
        file.remarks.ignored.push("ZooKeeper (simulated as KRaft)".to_owned());
        file.assumed.extend([
            "the file uses ZooKeeper, but the simulated cluster uses KRaft, which fails over differently".to_owned(),
            "feature levels default to those of Kafka 3.9, which has no eligible leader replicas".to_owned(),
        ]);
    }

    let (brokers, controllers) = match deployment {
        Some(deployment) => file.deployed_hosts(deployment),
        None => file.hosts(),
    };
    if settings.is_empty() && deployment.is_none() {
        problems.warning(code::IN_VAIN, 0..0, "this file has no properties");
    }

    if let Some(voters) = deployment.and_then(Deployment::voting_brokers)
        && controllers == 0
    {
        // The other brokers become observers of the quorum, which must not join it.
        properties.retain(|(name, _)| name.value != "controller.quorum.auto.join.enable");
        properties.push(implied(property::FIRST_VOTERS, &brokers.min(voters as i64).to_string()));
    }

    let mut entries =
        vec![entry("brokers", TomlValue::Integer(brokers)), entry("controllers", TomlValue::Integer(controllers))];
    entries.extend(file.racks(brokers, controllers));
    entries.push(entry("config", TomlValue::Table(file.config(&properties, settings, problems))));
    entries.extend(file.broker_config());
    if let Some(deployment) = deployment {
        for (host, node) in deployment.hosts(brokers, controllers) {
            entries.extend(file.host_config(&host, node, problems));
            file.remarks.hosts.push(format!("{host} is {}", node.describe()));
        }
    }

    let mut tables = vec![entry("cluster", TomlValue::Table(entries))];
    tables.extend(file.security());
    if let Some(deployment) = deployment {
        tables.extend(topics::table(&deployment.topics, root, brokers, &mut file.remarks));
    }
    for (code, title, notes) in [
        (code::ASSUMED, "this file does not describe the whole cluster, so the rest is assumed", file.assumed),
        (
            code::REPLACED,
            "the simulated cluster differs from this file, because other settings override it",
            file.replaced,
        ),
    ] {
        if !notes.is_empty() {
            problems.warning(code, 0..0, title).notes = notes;
        }
    }
    Described { tables, remarks: file.remarks, version }
}

/// The name under which the scenario has a value in place of a file's: the same one, or a weaker synonym.
pub(super) fn replacement<'a>(root: &'a [Entry], name: &str) -> Option<&'a str> {
    let mut own = tree::keys(root, &["cluster", "config"]).into_iter();
    own.find(|own| *own == name || inheritance::overriding(own).contains(&name))
}

struct Description<'a> {
    root: &'a [Entry],
    changes: &'a [Change],
    settings: &'a [Setting],
    assumed: Vec<String>,
    /// What the scenario says otherwise.
    replaced: Vec<String>,
    remarks: Remarks,
}

impl<'a> Description<'a> {
    fn value(&self, wanted: &str) -> Option<&'a str> {
        let setting = self.settings.iter().rfind(|(name, _)| name.value == wanted);
        setting.map(|(_, value)| value.value.trim()).filter(|value| !value.is_empty())
    }

    /// The number of items of a list.
    fn count(&self, name: &str) -> Option<i64> {
        let items = self.value(name)?.split(',');
        Some(items.filter(|item| !item.trim().is_empty()).count() as i64)
    }

    fn own(&self, path: &[&str]) -> Option<&'a TomlValue> {
        tree::find(self.root, path).map(|entry| &entry.node.value)
    }

    fn own_number(&self, key: &str) -> Option<i64> {
        if let TomlValue::Integer(number) = self.own(&["cluster", key])? { Some(*number) } else { None }
    }

    /// The numbers of brokers and of controllers with hosts of their own.
    fn hosts(&mut self) -> (i64, i64) {
        const SERVERS: &str = "controller.quorum.bootstrap.servers";
        let roles = self.value("process.roles");
        let is_zookeepers = uses_zookeeper(self.settings);
        let is_apart = is_zookeepers || matches!(roles, Some("broker" | "controller"));
        let voters = if is_zookeepers { None } else { self.count("controller.quorum.voters") };
        // One name often stands for several hosts, and a quorum has an odd number of them.
        let named = self.count(if is_zookeepers { "zookeeper.connect" } else { SERVERS });
        let quorum = voters.or(named.filter(|names| [3, 5, 7, 9].contains(names))).unwrap_or(USUAL);
        let own_brokers = self.own_number("brokers");
        let own_controllers = self.own_number("controllers");
        let controllers = own_controllers.unwrap_or(if is_apart { quorum } else { 0 });
        let brokers = own_brokers.unwrap_or(if is_apart { USUAL } else { quorum });

        if roles == Some("controller") {
            self.assumed
                .push("the file configures a controller; its properties are also applied to the brokers".to_owned());
        }
        if is_apart && !is_zookeepers {
            let mut decided = decided_by_controller(None).into_iter().filter(|it| *it != "num.partitions");
            let others = if roles == Some("broker") { "controllers" } else { "brokers" };
            if let Some(property) = decided.find(|it| self.value(it).is_some() && replacement(self.root, it).is_none())
            {
                self.remarks.assume(property, format!("the {others} also have this file's {property}"));
            }
        }
        if own_brokers.is_none() && (is_apart || voters.is_none()) {
            let which = if is_apart { "" } else { ", which are also the controllers" };
            self.assumed.push(format!("{brokers} brokers{which}; `--brokers N` sets their number"));
            self.remarks.assume("the number of brokers", format!("{brokers} brokers{which}"));
        }
        if own_controllers.is_none() && is_apart && voters.is_none() {
            let why = if self.value(SERVERS).is_some() {
                "the file lists bootstrap servers, not voters"
            } else {
                "the file lists no voters"
            };
            self.assumed.push(format!("{quorum} controllers ({why}); `--set cluster.controllers=N` sets their number"));
            self.remarks.assume("the number of controllers", format!("{quorum} controllers"));
        }
        let voting = if controllers == 0 { brokers } else { controllers };
        if let Some(voters) = voters.filter(|voters| *voters != voting || is_apart == (controllers == 0)) {
            let kind = |is_apart| if is_apart { "on dedicated controllers" } else { "on brokers" };
            let theirs = kind(is_apart);
            let ours = kind(controllers > 0);
            self.replaced.push(format!(
                "the file has {voters} voters {theirs}, but the simulated cluster has {voting} {ours}; `--brokers` \
                 and `cluster.controllers` set them"
            ));
        }
        (brokers, controllers)
    }

    /// The same for a file that lists its nodes.
    fn deployed_hosts(&mut self, deployment: &Deployment) -> (i64, i64) {
        let dedicated = deployment.dedicated_controllers();
        for node in dedicated.iter().filter(|node| node.is_broker) {
            self.remarks
                .assume("process.roles", format!("the two process.roles of {} run on separate hosts", node.name));
        }
        for property in deployment.disputed_replication_factors() {
            self.remarks.assume(property, format!("one {property}, although the brokers have different ones"));
        }
        if !dedicated.is_empty() {
            self.assumed.push("the properties that all brokers share are also applied to the controllers".to_owned());
        }

        let counts = [("brokers", deployment.brokers().count() as i64), ("controllers", dedicated.len() as i64)];
        let counts = counts.map(|(key, of_file)| {
            let count = self.own_number(key).unwrap_or(of_file);
            if count != of_file {
                self.remarks
                    .ignored
                    .push(format!("the file's number of {key} ({of_file}), since `cluster.{key}` is {count}"));
            }
            count
        });
        counts.into()
    }

    /// `config_HOST`, if a node has settings that not all brokers have.
    fn host_config(&mut self, host: &str, node: &DeployedNode, problems: &mut Problems) -> Option<Entry> {
        let common = SortedSet::from_iter(self.settings.iter().map(|(name, value)| (&name.value, &value.value)));
        let own = node.settings.iter().filter(|(name, value)| !common.contains(&(&name.value, &value.value)));
        let own = Vec::from_iter(own.cloned());

        // Each node would repeat the same warnings, and the answer names the ignored properties anyway.
        let mut found = Problems::default();
        let mut entries = self.config(&own, &node.settings, &mut found);
        if !problems.has_errors() {
            problems.list.extend(found.list.into_iter().filter(|problem| problem.severity == Severity::Error));
        }

        if let Some(rack) = node.value("broker.rack") {
            if self.own(&["cluster", "racks"]).is_none() {
                entries.push(entry("broker.rack", TomlValue::Text(rack.to_owned())));
            } else {
                self.remarks.ignored.push("the file's broker.rack, which the scenario overrides".to_owned());
            }
        }
        (!entries.is_empty()).then(|| entry(&format!("config_{host}"), TomlValue::Table(entries)))
    }

    /// `racks`, if the node has a rack and the scenario says nothing about racks.
    fn racks(&mut self, brokers: i64, controllers: i64) -> Option<Entry> {
        let rack = self.value("broker.rack")?;
        let has = |table: &str, more: &[&str]| {
            let keys = tree::keys(self.root, &[table]);
            keys.iter().filter_map(|key| self.own(&[&[table, key], more].concat())).collect::<Vec<_>>()
        };
        if self.own(&["cluster", "racks"]).is_some() || !has("cluster", &["broker.rack"]).is_empty() {
            return None;
        }
        // A load's rack is the name of a host, unless the brokers have racks.
        let reads_elsewhere = has("load", &["rack"]).iter().any(|own| **own != TomlValue::Text(rack.to_owned()));
        if reads_elsewhere || self.own(&["swarm", "cluster"]).is_some() {
            self.remarks.ignored.push("broker.rack".to_owned());
            self.replaced.push("`broker.rack` is ignored; define racks in `cluster.racks`".to_owned());
            return None;
        }
        let count = brokers.clamp(1, USUAL);
        let mut racks = Vec::new();
        let mut shown = Vec::new();
        for number in 1..=count {
            let of =
                |letter, all: i64| (number..=all.min(99)).step_by(count as usize).map(move |n| format!("{letter}{n}"));
            let hosts: Vec<String> = of('b', brokers).chain(of('c', controllers)).collect();
            let name = if number == 1 { rack.to_owned() } else { format!("{rack}-other-{}", number - 1) };
            shown.push(format!("{name} ({})", hosts.join(", ")));
            let hosts = hosts.into_iter().map(|host| TomlNode { span: 0..0, value: TomlValue::Text(host) });
            racks.push(entry(&name, TomlValue::List(hosts.collect())));
        }
        self.assumed.push(format!("{count} racks: {}; set `cluster.racks` to change them", shown.join(", ")));
        self.remarks
            .assume("broker.rack", format!("the hosts are spread over {} (broker.rack)", counted(count, "rack")));
        Some(entry("racks", TomlValue::Table(racks)))
    }

    fn takes_security(&self) -> bool {
        self.own(&["cluster", "takes_security"]) == Some(&TomlValue::Boolean(true))
    }

    /// `[security]`, by the first listener that is secure.
    fn security(&mut self) -> Option<Entry> {
        let items = |name| self.value(name).unwrap_or_default().split(',').map(str::trim);
        let listeners = items("listeners").filter_map(|it| Some(it.split_once(':')?.0));
        let mut protocols = listeners.filter_map(|name| {
            let mut map = items("listener.security.protocol.map").filter_map(|it| it.split_once(':'));
            Protocol::named(map.find(|it| it.0.trim().eq_ignore_ascii_case(name)).map_or(name, |it| it.1))
        });
        let protocol = protocols.find(|it| *it != Protocol::Plaintext)?;
        if !self.takes_security() {
            if self.own(&["security"]).is_none() {
                self.remarks.details.push(format!("the {} listener", protocol.name()));
            }
            return None;
        }

        let enabled = self.settings.iter().filter(|(name, _)| name.value.ends_with("sasl.enabled.mechanisms"));
        let mut mechanisms =
            enabled.flat_map(|(_, it)| it.value.split(',')).filter_map(|it| Mechanism::named(it.trim()));
        let mechanism = mechanisms.find(|it| *it != Mechanism::Bearer).unwrap_or(Mechanism::Plain);
        let text = |text: &str| TomlValue::Text(text.to_owned());
        let mut entries = vec![entry("protocol", text(protocol.name()))];
        entries.extend(protocol.has_sasl().then(|| entry("mechanism", text(mechanism.name()))));
        if self.value("authorizer.class.name").is_some()
            && self.own(&["security", "protocol"]) != Some(&text("PLAINTEXT"))
        {
            entries.push(entry("acls", TomlValue::List(vec![TomlNode { span: 0..0, value: text(NEEDED) }])));
        }
        self.assumed.push(format!(
            "all listeners use {}, and loads have the permissions they need; see [security]",
            protocol.name()
        ));
        Some(entry("security", TomlValue::Table(entries)))
    }

    /// Whether the scenario has a value in place of the file's.
    fn is_replaced(&mut self, name: &str, value: &str) -> bool {
        let Some(own) = replacement(self.root, name) else { return false };
        let path = ["cluster", "config", own];
        let is_same = own == name && self.own(&path).and_then(TomlValue::as_property).as_deref() == Some(value);
        if !is_same && self.changes.iter().all(|change| change.path != path) {
            self.remarks.ignored.push(format!("the file's {name}, which the scenario overrides"));
            self.replaced.push(format!("`cluster.config` overrides `{name}`"));
        }
        true
    }

    /// Whether another broker runs the nodes, and gets this property as the file has it.
    fn is_passed_on(&self, name: &str) -> bool {
        self.own(&["cluster", "broker"]).is_some()
            && property::is_portable(name)
            && replacement(self.root, name).is_none()
    }

    /// `broker_config`, if another broker gets any property.
    fn broker_config(&self) -> Option<Entry> {
        let last_of_each = SortedMap::from_iter(self.settings.iter().map(|(name, value)| (&name.value, &value.value)));
        let passed = last_of_each.iter().filter(|(name, _)| self.is_passed_on(name));
        let entries = Vec::from_iter(passed.map(|(name, value)| entry(name, TomlValue::Text((*value).clone()))));
        (!entries.is_empty()).then(|| entry("broker_config", TomlValue::Table(entries)))
    }

    /// Whether the file's directories matter: it has several for data, or a fault names one with `dir`.
    fn needs_directories(&self, of_node: &[Setting]) -> bool {
        let log_dirs = of_node.iter().rfind(|(name, _)| name.value == "log.dirs").map_or("", |(_, it)| &it.value);
        if log_dirs.split(',').filter(|dir| !dir.trim().is_empty()).count() >= 2 {
            return true;
        }

        let Some(TomlValue::List(faults)) = self.own(&["timeline", "faults"]) else { return false };
        let has_dir = |fault: &TomlNode| match &fault.value {
            TomlValue::Table(keys) => tree::find(keys, &["dir"]).is_some(),
            _ => false,
        };
        let sets_own = |table: &&str| self.own(&["cluster", table, "log.dirs"]).is_some();
        faults.iter().any(has_dir) && !tree::keys(self.root, &["cluster"]).iter().any(sets_own)
    }

    /// The entries for some of the settings `of_node`. Values without effect, such as passwords, reach no report.
    fn config(&mut self, settings: &[Setting], of_node: &[Setting], problems: &mut Problems) -> Vec<Entry> {
        let mut entries = Vec::new();
        let mut idle = Vec::new();
        for (name, value) in settings.iter().filter(|(name, _)| name.value != "broker.rack").cloned() {
            match property::check(PropertyOf::Node, &name.value, &value.value) {
                Err(PropertyProblem::Ours) => {}
                _ if property::OF_DIRECTORIES.contains(&name.value.as_str()) && !self.needs_directories(of_node) => {}
                Err(PropertyProblem::Idle(_))
                    if self.takes_security() && property::is_of_security_table(&name.value) => {}
                Err(PropertyProblem::Idle(_))
                    if self.is_passed_on(&name.value) && self.value(&name.value) == Some(value.value.trim()) => {}
                Err(PropertyProblem::Idle(_)) => {
                    self.remarks.ignored.extend(ignored_property(&name.value, &value.value));
                    idle.push(name);
                }
                Err(PropertyProblem::Name) => {
                    // Kafka ignores an unknown property too, so no verdict depends on it.
                    self.remarks.details.extend(ignored_property(&name.value, &value.value));
                    let best = closest(&name.value, &property::names(PropertyOf::Node));
                    let title = format!("unknown Kafka property `{}`", name.value);
                    problems.warning(code::UNKNOWN_PROPERTY, name.span, title).label =
                        best.map(|best| format!("did you mean `{best}`?"));
                }
                _ if self.is_replaced(&name.value, value.value.trim()) => {}
                Ok(()) | Err(PropertyProblem::Value(_)) => {
                    if self.own(&["swarm", "cluster", "config", &name.value]).is_some() {
                        self.replaced.push(format!("[swarm] picks a random value for `{}`", name.value));
                    }
                    let node = TomlNode { span: value.span, value: TomlValue::Text(value.value) };
                    entries.push(Entry { key: name.value, key_span: name.span, node });
                }
            }
        }
        if let Some(first) = idle.first() {
            let names: Vec<&str> = idle.iter().map(|name| name.value.as_str()).collect();
            problems
                .warning(code::UNKNOWN_PROPERTY, first.span.clone(), "these properties have no effect here")
                .note(names.join(", "))
                .notes
                .extend(
                    names.into_iter().any(property::is_of_security_table).then(|| property::SECURITY_TABLE.to_owned()),
                );
        }
        read_properties(&entries, PropertyOf::Node, problems);
        entries
    }
}
