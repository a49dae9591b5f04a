//! The configuration of a node, under Kafka's property names.
//!
//! Start reading at [`Config::from_properties`], which parses `name = value` pairs and reports all problems at once.
//! [`names`] lists the accepted properties, [`validation`] checks a single value, and `contradictions` finds values
//! that conflict with each other. A property that no node acts on is an error, and is never silently ignored.
//!
//! As in Kafka, the names of time fields end in `_ms`, and the names of size fields end in `_bytes`.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod compatibility_mode;
mod contradictions;
pub mod directories;
mod dynamic_quorum;
mod endpoints;
mod error;
pub mod inheritance;
mod memory;
pub mod names;
mod numbers;
pub mod release;
pub mod secure;
pub mod share;
mod share_names;
mod texts;
pub mod validation;
pub mod values;

use std::collections::BTreeMap;
use std::time::Duration;

use collections::SortedMap;
use metadata::MetadataVersion;
use metadata::broker_configs::broker_config;
use metadata::config_value::trimmed;
use metadata::configs::inherited_from_file;
use metadata::controller::bootstrap;
use protocol::{MetadataRecord, NodeId, Str};
use runtime::Address;

use self::dynamic_quorum::AUTO_JOIN;
use self::error::invalid;
use self::numbers::number;
use self::texts::{Texts, words};

pub use self::compatibility_mode::Conduct;
pub use self::contradictions::Contradiction;
pub use self::dynamic_quorum::InitialControllers;
pub use self::endpoints::{ListenerConfig, Voter};
pub use self::error::ConfigError;
pub use self::memory::MemoryLimits;
pub use self::numbers::Numbers;
pub use self::texts::RecordValidation;
pub use self::texts::assignor;

const DISK_RESERVE: &str = "wavetank.disk.reserve.bytes";

/// The configuration of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    /// `node.id`.
    pub node_id: NodeId,
    /// `cluster.id`. If it is not given, the one in the `meta.properties` of the log directory counts. (Kafka has only
    /// the latter.)
    pub cluster_id: Option<Str>,
    /// `process.roles` has `broker`.
    pub is_broker: bool,
    /// `process.roles` has `controller`.
    pub is_controller: bool,
    /// `listeners`.
    pub listeners: Vec<ListenerConfig>,
    /// `advertised.listeners`; by default the same as `listeners`.
    pub advertised_listeners: Vec<ListenerConfig>,
    /// `inter.broker.listener.name`: the listener on which brokers fetch from each other. Empty if the node is only a
    /// controller.
    pub broker_listener_name: String,
    /// The first of `controller.listener.names`: the listener on which controllers are reached.
    pub controller_listener_name: String,
    /// `controller.quorum.voters`. If the metadata log names the voters, those count instead.
    pub voters: Vec<Voter>,
    /// `controller.quorum.bootstrap.servers`: controllers to ask for the leader while no voter is known.
    pub bootstrap_servers: Vec<Address>,
    /// `log.dirs` as it was given. [`Self::layout`] has its entries, each the name of a disk of the environment.
    pub log_dir: String,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// `auto.create.topics.enable`, default true.
    pub auto_create_topics_enable: bool,
    /// `unclean.leader.election.enable`, default false.
    pub unclean_leader_election_enable: bool,
    /// `delete.topic.enable`, default true.
    pub delete_topic_enable: bool,
    /// `auto.leader.rebalance.enable`, default true.
    pub auto_leader_rebalance_enable: bool,
    /// `controlled.shutdown.enable`, default true: a stopping node first hands over its leadership.
    pub controlled_shutdown_enable: bool,
    /// `log.cleaner.enable`, default true: compacted logs are cleaned.
    pub log_cleaner_enable: bool,
    /// Whether `replica.selector.class` is Kafka's `RackAwareReplicaSelector`: then consumers are sent to a replica in
    /// their rack.
    pub rack_aware_reads: bool,
    /// `wavetank.record.validation`, default `records`.
    pub record_validation: RecordValidation,
    /// The defaults for topics from the file, by the names of broker properties.
    pub topic_defaults: BTreeMap<Str, Str>,
    /// All given properties by name, for DescribeConfigs. The reader of a file adds those that it accepts although no
    /// node acts on them.
    pub given: BTreeMap<String, String>,
    /// How many files and connections the process may have open. This is no property: the program that starts the node
    /// sets it.
    pub descriptors_max: usize,
    /// All properties that are one number.
    pub numbers: Numbers,
}

impl Config {
    /// The properties that are not in [`Numbers`].
    pub(crate) const OTHER_NAMES: &'static [&'static str] = &[
        "node.id",
        "cluster.id",
        "process.roles",
        "listeners",
        "advertised.listeners",
        "inter.broker.listener.name",
        "controller.listener.names",
        AUTO_JOIN,
        InitialControllers::PROPERTY,
        "controller.quorum.voters",
        "controller.quorum.bootstrap.servers",
        "log.dirs",
        directories::METADATA_DIR,
        directories::CORDONED,
        directories::FAILURE_TIMEOUT,
        "broker.rack",
        "auto.create.topics.enable",
        "unclean.leader.election.enable",
        "delete.topic.enable",
        "auto.leader.rebalance.enable",
        "controlled.shutdown.enable",
        "replica.selector.class",
        "transaction.partition.verification.enable",
        "compression.type",
        "log.cleanup.policy",
        "log.cleaner.enable",
        "log.cleaner.io.max.bytes.per.second",
        "log.cleaner.io.buffer.load.factor",
        "log.cleaner.delete.retention.ms",
        "log.cleaner.min.cleanable.ratio",
        "log.cleaner.min.compaction.lag.ms",
        "log.cleaner.max.compaction.lag.ms",
        "log.message.timestamp.type",
        "log.message.timestamp.before.max.ms",
        "log.retention.ms",
        "log.retention.minutes",
        "log.retention.hours",
        "log.retention.bytes",
        "log.roll.ms",
        "log.roll.hours",
        "log.roll.jitter.ms",
        "log.roll.jitter.hours",
        "log.flush.interval.ms",
        "log.flush.scheduler.interval.ms",
        "group.coordinator.rebalance.protocols",
        "group.consumer.assignors",
        "group.consumer.migration.policy",
        "queued.max.request.bytes",
        "wavetank.queued.max.response.bytes",
        "wavetank.log.tail.total.bytes",
        DISK_RESERVE,
        Self::THROTTLED_RATE,
        "wavetank.record.validation",
        Conduct::PROPERTY,
    ];

    /// The rate of throttled replicas, at leaders and at followers, unless one is set while the node runs.
    pub const THROTTLED_RATE: &'static str = "wavetank.replication.throttled.rate";

    /// Whether a node acts on this property.
    pub fn acts_on(name: &str) -> bool {
        Numbers::NAMES.contains(&name)
            || Self::OTHER_NAMES.contains(&name)
            || share_names::NAMES.contains(&name)
            || Self::is_former(name)
    }

    fn is_former(name: &str) -> bool {
        texts::FORMER_NAMES.iter().any(|(former, _)| *former == name)
    }

    /// Reads `name = value` pairs and reports all problems at once.
    pub fn from_properties<'a>(
        properties: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, Vec<ConfigError>> {
        let (config, mut errors) = Self::read(properties);
        let contradictions = contradictions::find(&config.numbers, |name| config.given.contains_key(name));
        errors.extend(contradictions.iter().map(|it| invalid(it.name, &it.value.to_string(), &it.problem)));
        if errors.is_empty() { Ok(config) } else { Err(errors) }
    }

    /// The problems of [`Self::from_properties`] that are between two properties.
    pub fn contradictions<'a>(properties: impl IntoIterator<Item = (&'a str, &'a str)>) -> Vec<Contradiction> {
        let (config, _) = Self::read(properties);
        contradictions::find(&config.numbers, |name| config.given.contains_key(name))
    }

    /// Reads the pairs without looking for contradictions. An invalid value counts as not given.
    fn read<'a>(properties: impl IntoIterator<Item = (&'a str, &'a str)>) -> (Self, Vec<ConfigError>) {
        let mut errors = Vec::new();
        let mut numbers = Numbers::default();
        let mut texts: SortedMap<&str, &str> = SortedMap::new();
        let mut given = BTreeMap::new();
        for (name, value) in properties {
            given.insert(name.to_owned(), trimmed(value).to_owned());
            if let Some(field) = numbers.field(name) {
                match number(name, value) {
                    Ok(number) => *field = number,
                    Err(problem) => errors.push(invalid(name, value, &problem.to_string())),
                }
            } else if Self::acts_on(name) {
                texts.insert(name, value);
            } else {
                errors.push(ConfigError::Unknown(name.to_owned()));
            }
        }
        if let Some(value) = texts.get(DISK_RESERVE)
            && !number(DISK_RESERVE, value).is_ok_and(|bytes| bytes <= 1 << 30)
        {
            errors.push(invalid(DISK_RESERVE, value, "a number of bytes from 0 to 1073741824"));
        }
        if let Some(value) = texts.get(Self::THROTTLED_RATE)
            && !number(Self::THROTTLED_RATE, value).is_ok_and(|rate| rate > 0)
        {
            errors.push(invalid(Self::THROTTLED_RATE, value, "a number of bytes a second, above 0"));
        }
        if numbers.shards == 0 {
            errors.push(invalid("wavetank.shards", "0", "at least one shard must own the partitions"));
        }
        if numbers.shards > 1_024 {
            errors.push(invalid("wavetank.shards", &numbers.shards.to_string(), "must be no more than 1024"));
        }
        if numbers.transaction_version > 2 {
            let level = numbers.transaction_version.to_string();
            errors.push(invalid("wavetank.transaction.version", &level, "the supported levels are 0, 1 and 2"));
        }
        if numbers.elr_version > 1 {
            let name = "wavetank.eligible.leader.replicas.version";
            let level = numbers.elr_version.to_string();
            errors.push(invalid(name, &level, "the supported levels are 0 and 1"));
        }
        let version = i16::try_from(numbers.metadata_version).ok().and_then(MetadataVersion::from_level);
        if version.is_none() {
            let oldest = MetadataVersion::OLDEST;
            let newest = MetadataVersion::NEWEST;
            let levels =
                format!("the supported levels are {} ({oldest}) to {} ({newest})", oldest.level(), newest.level());
            errors.push(invalid("wavetank.metadata.version", &numbers.metadata_version.to_string(), &levels));
        }
        let is_plain = |name: &&&str| {
            ["log.", "group.", "transaction."].iter().any(|it| name.starts_with(it)) || **name == "compression.type"
        };
        for name in Self::OTHER_NAMES.iter().filter(is_plain) {
            if let (Some(value), Some(config)) = (texts.get(name), broker_config(name))
                && let Err(problem) = config.validate(value)
            {
                errors.push(invalid(name, value, &problem.to_string()));
            }
        }
        errors.extend(MemoryLimits::problems(&texts));
        errors.extend(share_names::problems(&texts));
        let mut read = Texts { texts, errors };
        if read.conduct().is_kafka() && !given.contains_key("wavetank.connection.requests.max") {
            numbers.connection_requests_max = 1;
        }
        let node_id = read.number("node.id").map(NodeId);
        let (is_broker, is_controller) = read.roles();
        let listeners = read.listeners("listeners");
        let advertised = read.advertised(&listeners);
        let controllers: Vec<&str> = words(read.text("controller.listener.names").unwrap_or("CONTROLLER")).collect();
        read.assignors();
        let config = Self {
            node_id: node_id.unwrap_or(NodeId::NONE),
            cluster_id: read.cluster_id(),
            is_broker,
            is_controller,
            broker_listener_name: if is_broker {
                read.broker_listener(&advertised, &controllers)
            } else {
                String::new()
            },
            advertised_listeners: advertised,
            listeners,
            controller_listener_name: controllers[0].to_owned(),
            voters: read.voters(),
            bootstrap_servers: read.bootstrap_servers(),
            log_dir: read.text("log.dirs").unwrap_or("data").to_owned(),
            rack: read.text("broker.rack").map(str::to_owned),
            auto_create_topics_enable: read.boolean("auto.create.topics.enable", true),
            unclean_leader_election_enable: read.boolean("unclean.leader.election.enable", false),
            delete_topic_enable: read.boolean("delete.topic.enable", true),
            auto_leader_rebalance_enable: read.boolean("auto.leader.rebalance.enable", true),
            controlled_shutdown_enable: read.boolean("controlled.shutdown.enable", true),
            log_cleaner_enable: read.boolean("log.cleaner.enable", true),
            rack_aware_reads: read.selector(),
            record_validation: read.validation(),
            topic_defaults: inherited_from_file(|name| given.get(name).map(String::as_str)),
            given,
            descriptors_max: usize::MAX,
            numbers,
        };
        if node_id.is_none()
            && !read.errors.iter().any(|error| matches!(error, ConfigError::Invalid { name, .. } if name == "node.id"))
        {
            read.errors.push(ConfigError::Missing("node.id"));
        }
        if config.voters.is_empty() && config.bootstrap_servers.is_empty() {
            read.errors.push(ConfigError::Missing("controller.quorum.voters"));
        }
        if read.boolean(AUTO_JOIN, false) && !config.is_controller {
            read.reject(AUTO_JOIN, "true", "only a node with `controller` in `process.roles` can join the quorum");
        }
        if let Some(value) = config.given.get(InitialControllers::PROPERTY)
            && let Some(problem) = config.problem_of_initial_controllers()
        {
            read.reject(InitialControllers::PROPERTY, value, problem);
        }
        read.errors.extend(config.layout().problems(&config.given));
        (config, read.errors)
    }

    /// The directories of this node. One that is only a controller uses only that of the metadata log.
    pub fn layout(&self) -> directories::Layout {
        directories::Layout::new(&self.log_dir, &self.given)
    }

    fn problem_of_initial_controllers(&self) -> Option<&'static str> {
        let Some(initial) = self.initial_controllers() else { return Some(InitialControllers::FORM) };
        match initial {
            _ if !self.voters.is_empty() => {
                Some("it needs `controller.quorum.bootstrap.servers` instead of `controller.quorum.voters`")
            }
            InitialControllers::None => None,
            _ if !self.is_controller => Some("only a node with `controller` in `process.roles` can be a voter"),
            InitialControllers::Standalone if self.controller_endpoints().is_empty() => {
                Some("other nodes need an address: name the controller's listener in `advertised.listeners`")
            }
            InitialControllers::Listed(_) if initial.directory_of(self.node_id).is_none() => {
                Some("this node is not in the list; one that joins later needs `none`")
            }
            _ => None,
        }
    }

    /// `wavetank.initial.controllers`, if it is given.
    pub fn initial_controllers(&self) -> Option<InitialControllers> {
        InitialControllers::parse(self.given.get(InitialControllers::PROPERTY)?)
    }

    /// `controller.quorum.auto.join.enable`.
    pub fn joins_quorum(&self) -> bool {
        self.given.get(AUTO_JOIN).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Where other nodes reach the controller's listeners. Empty if the first of them has no such address.
    pub fn controller_endpoints(&self) -> Vec<ListenerConfig> {
        let mut endpoints = Vec::new();
        for listener in self.listeners.iter().filter(|listener| self.is_for_controllers(&listener.name)) {
            let advertised = self.advertised_listeners.iter().find(|it| it.name == listener.name).unwrap_or(listener);
            if !advertised.address.is_every_interface() && advertised.address.port != 0 {
                endpoints.push(advertised.clone());
            } else if listener.name == self.controller_listener_name {
                return Vec::new();
            }
        }
        endpoints
    }

    /// `wavetank.conduct`.
    pub fn conduct(&self) -> Conduct {
        self.given.get(Conduct::PROPERTY).and_then(|word| Conduct::named(word)).unwrap_or_default()
    }

    /// `wavetank.metadata.version`.
    fn version_of_new(&self) -> MetadataVersion {
        let version = i16::try_from(self.numbers.metadata_version).ok().and_then(MetadataVersion::from_level);
        version.expect("checked when it was read")
    }

    /// The feature levels of a new cluster that was not formatted by a tool.
    pub fn levels_of_new(&self) -> Vec<MetadataRecord> {
        let version = self.version_of_new();
        let transactions = i16::try_from(self.numbers.transaction_version).expect("checked when it was read");
        let mut levels = bootstrap::levels_of_new(version, i16::from(self.numbers.elr_version > 0));
        levels.extend(bootstrap::transaction_level(version, transactions));
        if self.number_of(share_names::LEVEL_OF_NEW) > 0.0 {
            levels.extend(bootstrap::share_level(version));
        }
        levels
    }

    /// `wavetank.disk.reserve.bytes`, if it is given.
    pub fn disk_reserve_bytes(&self) -> Option<u64> {
        self.given.get(DISK_RESERVE)?.parse().ok()
    }

    /// The value of a property that is a fraction, or too large for a whole number.
    pub fn number_of(&self, name: &str) -> f64 {
        let given = self.given.get(name).map(String::as_str).or_else(|| broker_config(name)?.default);
        given.and_then(|value| value.parse().ok()).unwrap_or(f64::MAX)
    }

    /// The value of one of [`Numbers`], unless it has its default only because nobody set it.
    pub fn chosen(&self, name: &str) -> Option<i64> {
        let value = self.numbers.get(name)?;
        let is_chosen = self.given.contains_key(name) || Some(value) != Numbers::default().get(name);
        is_chosen.then_some(value)
    }

    /// Milliseconds as a duration. A negative number stands for no limit, and becomes 136 years.
    pub fn ms(milliseconds: i64) -> Duration {
        u64::try_from(milliseconds).map_or(Duration::from_secs(u32::MAX.into()), Duration::from_millis)
    }

    /// The listeners of a broker: all except those of `controller.listener.names`.
    pub fn client_listeners(&self) -> impl Iterator<Item = &ListenerConfig> {
        self.listeners.iter().filter(|listener| !self.is_for_controllers(&listener.name))
    }

    /// Whether a listener is one of `controller.listener.names`.
    pub fn is_for_controllers(&self, listener: &str) -> bool {
        let is_named = |names: &String| words(names).any(|name| name.eq_ignore_ascii_case(listener));
        listener == self.controller_listener_name || self.given.get("controller.listener.names").is_some_and(is_named)
    }

    /// The first controller listener, if this node is a controller.
    pub fn controller_listener(&self) -> Option<&ListenerConfig> {
        self.listeners.iter().find(|listener| listener.name == self.controller_listener_name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_combined_node_is_read_from_kafkas_property_names() {
        let config = Config::from_properties([
            ("node.id", "2"),
            ("listeners", "PLAINTEXT://b2:9092,CONTROLLER://b2:9093"),
            ("controller.quorum.voters", "1@b1:9093,2@b2:9093"),
            ("min.insync.replicas", "2"),
        ])
        .expect("a good configuration");
        assert_eq!(config.node_id, NodeId(2));
        assert!(config.is_broker && config.is_controller);
        assert_eq!(config.client_listeners().next().expect("a broker listener").address.port, 9092);
        assert_eq!(config.broker_listener_name, "PLAINTEXT");
        assert_eq!(config.voters[0].address, Address::new("b1", 9093));
        assert_eq!(config.numbers.min_insync_replicas, 2);
        assert_eq!(config.numbers.get("broker.session.timeout.ms"), Some(9_000));
    }

    #[test]
    fn a_former_name_of_a_property_remains_valid() {
        let read = |more: &[(&str, &str)]| {
            let own = [("node.id", "1"), ("controller.quorum.voters", "1@b1:9093")];
            Config::from_properties(own.into_iter().chain(more.iter().copied())).map(|config| config.record_validation)
        };
        let present = "wavetank.record.validation";
        let former = "record.validation";
        assert_eq!(read(&[(present, "headers")]), Ok(RecordValidation::Headers));
        assert_eq!(read(&[(former, "headers")]), Ok(RecordValidation::Headers));
        assert_eq!(read(&[(former, "headers"), (present, "records")]), Ok(RecordValidation::Records));
        let error = read(&[(former, "all")]).expect_err("there is no such value");
        assert!(matches!(&error[..], [ConfigError::Invalid { name, .. }] if name == former), "{error:?}");
        assert!(Config::acts_on(former) && Config::acts_on(present));
    }

    #[test]
    fn all_problems_are_reported_at_once() {
        let errors = Config::from_properties([
            ("node.id", "two"),
            ("min.insync.replica", "2"),
            ("log.segment.bytes", "-1"),
            ("listeners", "b2:9092"),
        ])
        .expect_err("four mistakes and a missing voter list");
        assert_eq!(errors.len(), 5, "{errors:?}");
    }

    #[test]
    fn a_negative_time_means_no_limit() {
        let own = [("node.id", "1"), ("controller.quorum.voters", "1@b1:9093")];
        let idle = [("connections.max.idle.ms", " -1 "), ("auto.create.topics.enable", "FALSE")];
        let config = Config::from_properties(own.into_iter().chain(idle)).expect("a good configuration");
        assert!(Config::ms(config.numbers.connections_max_idle_ms) > Duration::from_secs(1 << 31));
        assert!(!config.auto_create_topics_enable);
    }
}
