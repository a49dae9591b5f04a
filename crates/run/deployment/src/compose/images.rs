//! How the common Kafka images turn variables and mounted files into properties. The facts come from the start
//! scripts of the images.

use scenario::deployed::{LAST_WITH_ZOOKEEPER, Version};

use crate::values::parse_version;

pub(crate) const TOPICS_SEPARATOR: &str = "KAFKA_CREATE_TOPICS_SEPARATOR";
/// Variables that look like properties, and that only scripts read.
const SCRIPT_VARIABLES: [&str; 5] =
    ["KAFKA_VERSION", "KAFKA_HOME", "KAFKA_DEBUG", "KAFKA_JMX_HOSTNAME", TOPICS_SEPARATOR];

/// Where an image starts from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Base {
    /// An empty file, so Kafka's own defaults apply.
    Empty,
    /// The sample `config/server.properties` of Kafka's distribution.
    Sample,
    /// The sample file, but only if neither a variable nor a mounted file sets a property.
    SampleIfUnconfigured,
}

/// What the image's tag says about the version of Kafka.
#[derive(Clone, Copy)]
enum Tag {
    Kafka,
    /// Confluent Platform 7.x has Kafka 3.x, and 8.x has Kafka 4.x.
    Confluent,
    Debezium,
    /// For example `0.45.0-kafka-3.9.0`, or `2.13-2.8.1` with the version of Scala.
    KafkaLast,
    Unknown,
}

pub struct Image {
    /// The ends of the repository names.
    repositories: &'static [&'static str],
    /// The beginnings of the tags, if other tags have other rules.
    only_tags: &'static [&'static str],
    tag: Tag,
    pub base: Base,
    /// Further defaults on top of the base.
    pub defaults: &'static [(&'static str, &'static str)],
    /// What the sample file has in addition in ZooKeeper mode.
    pub zookeeper_defaults: &'static [(&'static str, &'static str)],
    /// The variables that begin with this become properties.
    prefix: &'static str,
    /// Properties that `KAFKA_NAME` also sets, although the prefix is another one. That variable wins.
    unprefixed: &'static [&'static str],
    /// Other variables that set a property, and win over the regular one.
    aliases: &'static [(&'static str, &'static str)],
    /// Where a mounted file takes the place of the base.
    pub mounted_files: &'static [&'static str],
    /// Where a mounted file takes the place of the base and of the variables.
    pub complete_files: &'static [&'static str],
    /// The commands that apply these rules.
    pub scripts: &'static [&'static str],
    /// Whether the script passes `--override` on to Kafka.
    pub takes_overrides: bool,
    /// The variable with a list of `NAME:PARTITIONS:REPLICAS:CLEANUP_POLICY`.
    pub topics_variable: Option<&'static str>,
    /// The variable that says `combined`, `broker` or `controller`, if `CLUSTER_ID` selects KRaft.
    pub role_variable: Option<&'static str>,
}

/// The rules that are assumed for an unknown image.
const PLAIN: Image = Image {
    repositories: &[],
    only_tags: &[],
    tag: Tag::Unknown,
    base: Base::Empty,
    defaults: &[],
    zookeeper_defaults: &[NO_REBALANCE_DELAY],
    prefix: "KAFKA_",
    unprefixed: &[],
    aliases: &[],
    mounted_files: &[],
    complete_files: &[],
    scripts: &[],
    takes_overrides: true,
    topics_variable: Some("KAFKA_CREATE_TOPICS"),
    role_variable: None,
};

const CONFLUENT: Image = Image {
    repositories: &["cp-kafka", "cp-server", "cp-enterprise-kafka"],
    tag: Tag::Confluent,
    scripts: &[
        "/etc/confluent/docker/run",
        "/etc/confluent/docker/configure",
        "/etc/confluent/docker/ensure",
        "/etc/confluent/docker/launch",
    ],
    takes_overrides: false,
    topics_variable: None,
    ..PLAIN
};

const BITNAMI: Image = Image {
    repositories: &["bitnami/kafka", "bitnamilegacy/kafka", "bitnamisecure/kafka"],
    tag: Tag::Kafka,
    base: Base::Sample,
    zookeeper_defaults: &[],
    prefix: "KAFKA_CFG_",
    unprefixed: &[
        "advertised.listeners",
        "auto.create.topics.enable",
        "broker.id",
        "controller.quorum.bootstrap.servers",
        "controller.quorum.voters",
        "default.replication.factor",
        "delete.topic.enable",
        "inter.broker.listener.name",
        "listener.security.protocol.map",
        "listeners",
        "log.dirs",
        "log.flush.interval.messages",
        "log.flush.interval.ms",
        "log.message.format.version",
        "log.retention.bytes",
        "log.retention.hours",
        "log.segment.bytes",
        "message.max.bytes",
        "node.id",
        "num.io.threads",
        "num.network.threads",
        "num.partitions",
        "num.recovery.threads.per.data.dir",
        "offsets.topic.replication.factor",
        "process.roles",
        "socket.receive.buffer.bytes",
        "socket.request.max.bytes",
        "socket.send.buffer.bytes",
        "ssl.endpoint.identification.algorithm",
        "transaction.state.log.min.isr",
        "transaction.state.log.replication.factor",
        "zookeeper.connect",
        "zookeeper.connection.timeout.ms",
    ],
    aliases: &[
        ("KAFKA_LOGS_DIRS", "log.dirs"),
        ("KAFKA_SEGMENT_BYTES", "log.segment.bytes"),
        ("KAFKA_MAX_MESSAGE_BYTES", "message.max.bytes"),
    ],
    complete_files: &["/opt/bitnami/kafka/config/server.properties", "/bitnami/kafka/config/server.properties"],
    scripts: &[
        "/opt/bitnami/scripts/kafka/run.sh",
        "/opt/bitnami/scripts/kafka/entrypoint.sh",
        "/opt/bitnami/scripts/kafka/setup.sh",
        "/run.sh",
        "/entrypoint.sh",
    ],
    topics_variable: None,
    ..PLAIN
};

const NO_REBALANCE_DELAY: (&str, &str) = ("group.initial.rebalance.delay.ms", "0");

/// The first match counts.
static IMAGES: [Image; 8] = [
    Image {
        repositories: &["apache/kafka", "apache/kafka-native"],
        tag: Tag::Kafka,
        base: Base::SampleIfUnconfigured,
        mounted_files: &["/mnt/shared/config/server.properties"],
        scripts: &["/etc/kafka/docker/run", "/__cacert_entrypoint.sh"],
        takes_overrides: false,
        topics_variable: None,
        ..PLAIN
    },
    CONFLUENT,
    Image {
        repositories: &["confluent-local"],
        defaults: &[
            ("offsets.topic.replication.factor", "1"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.min.isr", "1"),
            ("process.roles", "broker,controller"),
            NO_REBALANCE_DELAY,
        ],
        ..CONFLUENT
    },
    // These tags were last built before Bitnami rewrote its scripts in 2023.
    Image {
        only_tags: &["0", "1", "2", "3.0", "3.1", "3.2.0", "3.2.1", "3.3.0", "3.3.1", "3.4.0", "3.5.0"],
        defaults: &[NO_REBALANCE_DELAY],
        mounted_files: &["/opt/bitnami/kafka/config/server.properties"],
        complete_files: &["/bitnami/kafka/config/server.properties", "/opt/bitnami/kafka/conf/server.properties"],
        ..BITNAMI
    },
    BITNAMI,
    Image {
        repositories: &["wurstmeister/kafka"],
        tag: Tag::KafkaLast,
        base: Base::Sample,
        mounted_files: &["/opt/kafka/config/server.properties"],
        scripts: &["start-kafka.sh", "/usr/bin/start-kafka.sh"],
        takes_overrides: false,
        ..PLAIN
    },
    Image {
        repositories: &["debezium/kafka"],
        tag: Tag::Debezium,
        base: Base::Sample,
        aliases: &[("BROKER_ID", "node.id"), ("NODE_ID", "node.id"), ("ZOOKEEPER_CONNECT", "zookeeper.connect")],
        mounted_files: &["/kafka/config/server.properties"],
        scripts: &["start", "/docker-entrypoint.sh"],
        takes_overrides: false,
        topics_variable: Some("CREATE_TOPICS"),
        role_variable: Some("NODE_ROLE"),
        ..PLAIN
    },
    // This image has no start script for Compose, so a command starts Kafka directly.
    Image { repositories: &["strimzi/kafka"], tag: Tag::KafkaLast, topics_variable: None, ..PLAIN },
];

/// The properties in which Kafka's sample file differs from Kafka's defaults.
pub(crate) fn sample_properties(version: Option<Version>) -> Vec<(&'static str, &'static str)> {
    let mut properties = vec![
        ("offsets.topic.replication.factor", "1"),
        ("transaction.state.log.replication.factor", "1"),
        ("transaction.state.log.min.isr", "1"),
    ];
    if version.is_none_or(|version| version >= (4, 0)) {
        properties.push(("share.coordinator.state.topic.replication.factor", "1"));
        properties.push(("share.coordinator.state.topic.min.isr", "1"));
    }
    properties
}

/// The repository and the tag in `registry:5000/apache/kafka:4.1.0@sha256:..`.
pub(crate) fn split_reference(reference: &str) -> (&str, &str) {
    let reference = reference.split('@').next().unwrap_or(reference);
    match reference.rsplit_once(':') {
        Some((repository, tag)) if !tag.contains('/') => (repository, tag),
        _ => (reference, ""),
    }
}

/// The property that a variable names after its prefix. `__` stands for `_`, and `___` for `-`.
pub(crate) fn property_name(rest: &str) -> String {
    rest.to_ascii_lowercase().replace('_', ".").replace("...", "-").replace("..", "_")
}

impl Image {
    pub fn find(repository: &str, tag: &str) -> Option<&'static Self> {
        // A registry may precede the name, also as a variable without a value.
        let matches =
            |name: &&str| repository.strip_suffix(name).is_some_and(|it| it.is_empty() || it.ends_with(['/', '}']));
        let has_tag = |image: &Self| image.only_tags.is_empty() || image.only_tags.iter().any(|it| tag.starts_with(it));
        IMAGES.iter().find(|image| image.repositories.iter().any(matches) && has_tag(image))
    }

    /// The rules for an unknown image. Only images that derive from Bitnami's use its prefix.
    pub fn guess<'a>(mut variables: impl Iterator<Item = &'a String>) -> &'static Self {
        if variables.any(|name| name.starts_with(BITNAMI.prefix)) {
            &Self { tag: Tag::Unknown, ..BITNAMI }
        } else {
            &PLAIN
        }
    }

    pub fn kafka_version(&self, tag: &str) -> Option<Version> {
        match self.tag {
            Tag::Kafka => parse_version(tag),
            Tag::Confluent => parse_version(tag).map(|(major, minor)| (major.saturating_sub(4), minor)),
            Tag::Debezium => match parse_version(tag)? {
                (0..=2, _) | (3, 0 | 1) => Some(LAST_WITH_ZOOKEEPER),
                (3, 2) => Some((4, 0)),
                (3, 3 | 4) => Some((4, 1)),
                _ => None,
            },
            Tag::KafkaLast => tag.rsplit('-').find_map(parse_version),
            Tag::Unknown => None,
        }
    }

    /// The property that a variable sets by the image's prefix.
    pub(crate) fn prefixed_property(&self, variable: &str) -> Option<String> {
        let is_of_script = Some(variable) == self.topics_variable || SCRIPT_VARIABLES.contains(&variable);
        let is_of_jvm = variable.ends_with("_OPTS") || variable.contains("_LOG4J_");
        if is_of_script || is_of_jvm { None } else { variable.strip_prefix(self.prefix).map(property_name) }
    }

    /// The property that a variable sets without the image's prefix.
    pub(crate) fn aliased_property(&self, variable: &str) -> Option<String> {
        if let Some((_, property)) = self.aliases.iter().find(|(alias, _)| *alias == variable) {
            return Some((*property).to_owned());
        }
        variable.strip_prefix("KAFKA_").map(property_name).filter(|name| self.unprefixed.contains(&name.as_str()))
    }
}
