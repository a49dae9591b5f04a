//! What keeps a cluster from working as it is configured, in Kafka as here. A run of it would report violated
//! guarantees, although the brokers do what they are told.
//!
//! Where the need of a cluster varies from run to run, the bound has a margin. `scripts/check/sweep-properties` tries
//! them all.

use std::collections::BTreeMap;

use client::{ClientConfig, GroupProtocol};
use collections::SortedSet;
use config::{Config, inheritance};

use crate::derived::effective::Effective;
use crate::derived::hardware;
use crate::derived::index::Index;
use crate::derived::node;
use crate::derived::queues::{GroupNumber, NUMBERS};
use crate::derived::timers::{client_config, client_of};
use crate::fault::FaultKind;
use crate::fault::{Action, ProcessAction};
use crate::model::shape::RateSource;
use crate::model::{Group, Load, Produce, Scenario, Work};
use crate::syntax::diagnostic::{Severity, code};
use crate::syntax::units::show_duration;

/// The bytes of a batch with one record, besides its key and its value.
const AROUND_A_RECORD: u64 = 68;

/// The most records of one request to the controller. A topic needs one, and one for each partition and each value.
const RECORDS_MAX: i64 = 10_000;

/// The time in which a run expects its cluster to form.
const FORMING_MS: i64 = 60_000;

pub(super) struct Obstacle {
    pub code: &'static str,
    pub severity: Severity,
    /// The properties behind it.
    pub names: Vec<&'static str>,
    /// The path of the table of a host or a topic that may set them, besides `config` of the cluster.
    pub table: Vec<String>,
    pub title: String,
    pub label: String,
}

/// The obstacles of a scenario that draws no values.
pub(super) fn find(scenario: &Scenario) -> Vec<Obstacle> {
    let mut found = Vec::new();
    let mut defaults = SortedSet::new();
    let index = &Index::of(scenario);
    let most_partitions = scenario.topics.iter().map(|topic| i64::from(topic.partitions)).max().unwrap_or(0);
    for host in node::distinct_hosts(scenario) {
        let properties = node::properties(scenario, &host);
        defaults.insert(inheritance::TopicDefaults::of(&properties));
        let mut node = Node { scenario, index, most_partitions, host, properties, found: &mut found };
        node.starts();
        node.keeps_time();
        node.returns();
        node.has_room();
        node.internal_topics();
        for load in &scenario.loads {
            node.serves(load);
        }
    }
    topics(scenario, index, &Effective::with_defaults(scenario, defaults), &mut found);
    found
}

/// The properties of one node.
struct Node<'a> {
    scenario: &'a Scenario,
    index: &'a Index<'a>,
    /// The partitions of the largest topic.
    most_partitions: i64,
    host: String,
    properties: BTreeMap<String, String>,
    found: &'a mut Vec<Obstacle>,
}

impl Node<'_> {
    fn number(&self, name: &str) -> i64 {
        node::number(&self.properties, name)
    }

    /// Whether the scenario names the property, and not only its `timers`.
    fn is_named(&self, name: &str) -> bool {
        let cluster = &self.scenario.cluster;
        cluster.host_config.get(&self.host).into_iter().chain([&cluster.config]).any(|it| it.contains_key(name))
    }

    /// Reports the first of these properties.
    fn report(&mut self, severity: Severity, names: &[&'static str], label: String) {
        let name = names[0];
        let value = self.properties.get(name).cloned().unwrap_or_else(|| self.number(name).to_string());
        let title = format!("`{name}` is {value} on {}", self.host);
        let table = vec!["cluster".to_owned(), format!("config_{}", self.host)];
        self.found.push(Obstacle { code: code::CANNOT_WORK, severity, names: names.to_vec(), table, title, label });
    }

    fn at_least(&mut self, name: &'static str, least: i64, why: &str) {
        if self.number(name) < least {
            self.report(Severity::Error, &[name], format!("must be at least {least}: {why}"));
        }
    }

    fn at_most(&mut self, name: &'static str, most: i64, why: &str) {
        if self.number(name) > most {
            self.report(Severity::Error, &[name], format!("must be at most {most}: {why}"));
        }
    }

    fn below(&mut self, name: &'static str, other: &'static str, why: &str) {
        let limit = self.number(other);
        if self.number(name) >= limit {
            self.report(Severity::Error, &[name, other], format!("must be less than `{other}`, {limit}: {why}"));
        }
    }

    /// A list that is given must have this word, alone or in the name of a class.
    fn lists(&mut self, name: &'static str, word: &str, why: &str) {
        let has = |list: &String| list.to_lowercase().contains(word);
        if !self.properties.get(name).is_none_or(has) {
            self.report(Severity::Error, &[name], format!("must have `{word}`: {why}"));
        }
    }

    fn starts(&mut self) {
        let pairs = self.properties.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        for contradiction in Config::contradictions(pairs) {
            self.report(Severity::Error, &[contradiction.name, contradiction.other], contradiction.problem);
            self.found.last_mut().expect("just reported").code = code::OUT_OF_RANGE;
        }
    }

    fn keeps_time(&mut self) {
        const ELECTION: &str = "controller.quorum.election.timeout.ms";
        const HEARTBEAT: &str = "broker.heartbeat.interval.ms";
        self.below(HEARTBEAT, "broker.session.timeout.ms", "otherwise the broker is fenced repeatedly");
        let world = hardware::world_config(self.scenario);
        let commit = (world.link.latency + world.link.jitter) * 2 + world.disk.sync;
        let commit = commit.as_millis() as i64 + 10;
        for name in [
            ELECTION,
            "connections.max.idle.ms",
            "controller.quorum.fetch.timeout.ms",
            "controller.quorum.request.timeout.ms",
            "controller.socket.timeout.ms",
            "request.timeout.ms",
        ] {
            let is_unlimited = name == "connections.max.idle.ms" && self.number(name) < 0;
            if self.is_named(name) && !is_unlimited {
                self.at_least(name, commit, "a round trip and an fsync need that long");
            }
        }
        if self.is_named(HEARTBEAT) {
            let least = commit + self.number("controller.quorum.append.linger.ms");
            self.at_least(HEARTBEAT, least, "the controller must commit a broker registration within one interval");
        }
        let why = "otherwise every request to the controller times out";
        self.below("controller.quorum.append.linger.ms", "controller.socket.timeout.ms", why);
        let elections = 4 * self.number(ELECTION);
        self.at_most(ELECTION, FORMING_MS / 4, "the first election must end within a minute");
        if elections <= FORMING_MS {
            self.at_least("initial.broker.registration.timeout.ms", elections, "the first election may take that long");
        }
    }

    /// A broker that is killed cannot register again until its old session has ended, and tries that only for a time.
    fn returns(&mut self) {
        const NAMES: [&str; 2] = ["broker.session.timeout.ms", "initial.broker.registration.timeout.ms"];
        let length = self.scenario.phase_starts().last().copied().unwrap_or(0);
        let kills = self.scenario.faults.iter().filter(|fault| {
            matches!(fault.action, Action::Process(ProcessAction::Kill(_) | ProcessAction::PowerOff { .. }))
        });
        let Some(away) = kills.map(|fault| fault.restart_after.unwrap_or(length)).min() else { return };
        let [session, timeout] = NAMES.map(|name| self.number(name));
        if session - (away / 1_000_000).cast_signed() >= timeout {
            let label = format!(
                "a broker that restarts after {} stops trying to register before its old session expires: `{}` is \
                 {timeout}",
                show_duration(away),
                NAMES[1]
            );
            self.report(Severity::Error, &NAMES, label);
        }
    }

    fn has_room(&mut self) {
        let scenario = self.scenario;
        let hosts = self.scenario.cluster.hosts().len() as i64;
        let clients = scenario.loads.iter().map(|load| i64::from(load.clients)).sum::<i64>();
        let why = "the other nodes and the clients may need that many connections";
        self.at_least("max.connections", 2 * (hosts + clients) + 4, why);
        self.at_least("max.connections.per.ip", 6, "one host may need that many connections");
        self.at_least("socket.request.max.bytes", 1_024, "requests between nodes must fit within this limit");
        self.at_most("log.cleaner.threads", 1_024, "the simulator runs every cleaner thread");
    }

    fn internal_topics(&mut self) {
        let scenario = self.scenario;
        let brokers = i64::from(self.scenario.cluster.brokers);
        let has_groups =
            scenario.group_names().next().is_some() || scenario.transacting().any(|it| it.options.offsets > 0);
        let transacts = scenario.transacting().next().is_some();
        const TRANSACTION_REPLICAS: &str = "transaction.state.log.replication.factor";
        for (name, is_used, what) in [
            ("offsets.topic.replication.factor", has_groups, "no group can form"),
            (TRANSACTION_REPLICAS, transacts, "no transaction can begin"),
        ] {
            if self.properties.contains_key(name) && self.number(name) > brokers {
                let label = format!("the cluster has {brokers} brokers, so {what}; `--brokers N` sets their number");
                self.report(if is_used { Severity::Error } else { Severity::Warning }, &[name], label);
            }
        }
        for (is_used, partitions, segment) in [
            (has_groups, "offsets.topic.num.partitions", "offsets.topic.segment.bytes"),
            (transacts, "transaction.state.log.num.partitions", "transaction.state.log.segment.bytes"),
        ] {
            if is_used {
                self.at_most(partitions, RECORDS_MAX - 6, "the controller refuses to create a larger topic");
                self.at_least(segment, 1 << 20, "the controller refuses to create a topic with smaller segments");
            }
        }
        let name = "transaction.state.log.min.isr";
        let replicas = self.number(TRANSACTION_REPLICAS);
        if transacts && self.is_named(name) && self.number(name) > replicas {
            let label = format!("`{TRANSACTION_REPLICAS}` is {replicas} and caps this value, so no replica may fail");
            self.report(Severity::Warning, &[name, TRANSACTION_REPLICAS], label);
        }
    }

    fn serves(&mut self, load: &Load) {
        let name = &load.name.value;
        let client = client_of(self.scenario, load);
        if let Some(group) = load.group() {
            self.coordinates(name, group, &client);
        }
        if let Some(queue) = load.queue() {
            self.shares(load, &queue.group);
        }
        if load.options.transacts() {
            let timeout = match load.options.transaction_timeout {
                0 => client.transaction_timeout.as_millis() as i64,
                nanos => (nanos / 1_000_000).cast_signed(),
            };
            self.at_least("transaction.max.timeout.ms", timeout, &format!("`{name}` uses that `transaction_timeout`"));
        }
        if let Work::Produce(produce) = &load.work {
            let size = smallest_batch(load, produce);
            self.at_least(
                "socket.request.max.bytes",
                size.cast_signed(),
                &format!("every record of `{name}` exceeds this limit"),
            );
        }
    }

    fn shares(&mut self, load: &Load, group: &str) {
        let loads = self.index.loads_of_reader(group).iter().filter(|load| load.group_name().is_some());
        let members = loads.map(|load| i64::from(load.clients)).sum();
        self.at_least("group.share.max.size", members, &format!("group `{group}` has that many members"));
        let brokers = i64::from(self.scenario.cluster.brokers);
        self.at_most("share.coordinator.state.topic.replication.factor", brokers, "the cluster has that many brokers");
        let is_upgraded = self.scenario.faults.iter().any(|fault| fault.action.kind() == FaultKind::Upgrade);
        for (name, least) in [("wavetank.metadata.version", 28), (config::share::LEVEL_OF_NEW, 1)] {
            if self.is_named(name) && !is_upgraded {
                self.at_least(name, least, "otherwise share groups are disabled");
            }
        }
        for GroupNumber { name, least, most } in NUMBERS {
            if let Some(value) = load.options.shape.number(name) {
                let why = format!("that is the `{name}` of load `{}`", load.name.value);
                self.at_most(least, value.cast_signed(), &why);
                self.at_least(most, value.cast_signed(), &why);
            }
        }
    }

    fn coordinates(&mut self, load: &str, group: &Group, client: &ClientConfig) {
        const PROTOCOLS: &str = "group.coordinator.rebalance.protocols";
        let loads = self.index.loads_of_reader(&group.name).iter().filter(|load| load.group().is_some());
        let members = loads.map(|load| i64::from(load.clients)).sum();
        let why = format!("the coordinator's records for group `{}` must fit", group.name);
        self.at_least("message.max.bytes", 256 + 160 * members + 8 * self.most_partitions, &why);
        let so_many = format!("group `{}` has that many members", group.name);
        match group.protocol {
            GroupProtocol::Classic => {
                let session = client.session_timeout.as_millis() as i64;
                let timers = self.scenario.cluster.timers.word();
                let usual = client_config(self.scenario.cluster.timers, "", Vec::new()).session_timeout;
                let by = if usual == client.session_timeout {
                    format!(" with `timers = \"{timers}\"`")
                } else {
                    String::new()
                };
                let why = format!("the consumers of `{load}` use that session timeout{by}");
                self.at_most("group.min.session.timeout.ms", session, &why);
                self.at_least("group.max.session.timeout.ms", session, &why);
                self.at_least("group.max.size", members, &so_many);
                let timeout = client.max_poll_interval.as_millis() as i64;
                self.at_most(
                    "group.initial.rebalance.delay.ms",
                    timeout,
                    "consumers stop waiting for a rebalance after that time",
                );
            }
            GroupProtocol::Consumer => {
                self.lists(PROTOCOLS, "consumer", &format!("`{load}` uses that group protocol"));
                self.lists(
                    "group.consumer.assignors",
                    group.assignor.word(),
                    &format!("`{load}` requests that assignor"),
                );
                self.at_least("wavetank.metadata.version", 22, &format!("`{load}` needs the protocol `consumer`"));
                self.at_least("group.consumer.max.size", members, &so_many);
                let why = "otherwise consumer sessions expire";
                self.below("group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms", why);
            }
        }
    }
}

/// The size of the smallest batch of a load that produces.
fn smallest_batch(load: &Load, produce: &Produce) -> u64 {
    let shape = &load.options.shape;
    let steps = if let RateSource::Steps(steps) = &shape.rate { &steps[..] } else { &[] };
    let own = shape.sizes.as_ref().map_or(produce.pace.record, |sizes| sizes.at(0));
    let least = steps.iter().map(|step| step.record.unwrap_or(own)).min().unwrap_or(own);
    least + AROUND_A_RECORD
}

fn topics(scenario: &Scenario, index: &Index<'_>, effective: &Effective<'_>, found: &mut Vec<Obstacle>) {
    for topic in &scenario.topics {
        let mut report = |severity, keys: &[&'static str], value: u64, label: String| {
            let key = keys[0];
            let name = &topic.name.value;
            let shown = if topic.config.contains_key(key) { key } else { inheritance::sources(key)[0] };
            found.push(Obstacle {
                code: code::CANNOT_WORK,
                severity,
                names: keys.iter().flat_map(|key| inheritance::sources(key).into_iter().chain([*key])).collect(),
                table: ["topics", name, "config"].map(str::to_owned).into(),
                title: format!("`{shown}` is {value} for topic `{name}`"),
                label,
            });
        };
        for load in index.writers_of(&topic.name.value) {
            let Work::Produce(produce) = &load.work else { continue };
            let name = &load.name.value;
            let least = smallest_batch(load, produce);
            for key in ["max.message.bytes", "segment.bytes"] {
                match effective.limits(topic, key).max() {
                    Some(limit) if limit < least => {
                        let label = format!(
                            "every record of `{name}` is too large: a single-record batch has at least {least} bytes"
                        );
                        report(Severity::Error, &[key], limit, label);
                    }
                    Some(limit) if limit < produce.batch => {
                        let label = format!("full batches of `{name}` are refused: its `batch` is {}", produce.batch);
                        report(Severity::Warning, &[key], limit, label);
                    }
                    _ => {}
                }
            }
        }
        let keys = ["min.compaction.lag.ms", "max.compaction.lag.ms"];
        let [least, most] = keys.map(|key| effective.at_first(Some(topic), key).first().and_then(|it| it.parse().ok()));
        if let Some((least, most)) = least.zip(most).filter(|(least, most)| least > most) {
            let label = format!("must be at most `{}`, {most}: otherwise the topic cannot be created", keys[1]);
            report(Severity::Error, &keys, least, label);
        }
    }
}
