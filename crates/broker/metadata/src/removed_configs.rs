//! Properties in a node's file that older versions of Kafka had and Kafka 4 does not, and properties of plug-ins.
//!
//! [`removed`] tells what replaces a property of Kafka 0.8 to 3.9. Kafka 4 ignores all of them with a warning. If that
//! can do harm, [`Removed::unless`] names the property that prevents it. [`is_plug_in`] recognises properties that
//! other programs read from the broker's file.

/// A property that was removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Removed {
    pub name: &'static str,
    /// What replaces it; `{}` stands for its value.
    pub instead: &'static str,
    /// The property that must be set, because ignoring the old one would do harm otherwise. `None` if it never does.
    pub unless: Option<&'static str>,
}

/// A property that can be ignored without harm.
const fn idle(name: &'static str, instead: &'static str) -> Removed {
    Removed { name, instead, unless: None }
}

const fn harmful(name: &'static str, instead: &'static str, unless: &'static str) -> Removed {
    Removed { name, instead, unless: Some(unless) }
}

const ZOOKEEPER: &str = "KRaft controllers manage the metadata; there is no replacement";
const ONE_REQUEST: &str = "a stopping broker retries its controlled shutdown automatically";
const OF_TOPICS: &str = "a topic has its own value: `kafka-configs --alter --entity-type topics`";
const QUOTAS: &str = "`kafka-configs --alter --entity-type users --entity-default`";
const SECRETS: &str = "nothing; remove the property";
const FEATURE: &str = "this is now a cluster feature: see `kafka-features upgrade`";

/// All removed properties, in the order of their names.
const REMOVED: &[Removed] = &[
    harmful("advertised.host.name", "`advertised.listeners=PLAINTEXT://{}:9092`", "advertised.listeners"),
    harmful("advertised.port", "`advertised.listeners=PLAINTEXT://HOST:{}`", "advertised.listeners"),
    idle("auto.include.jmx.reporter", "`metric.reporters`"),
    idle("broker.id.generation.enable", "`node.id` names the node"),
    idle("control.plane.listener.name", "`controller.listener.names`"),
    idle("controlled.shutdown.max.retries", ONE_REQUEST),
    idle("controlled.shutdown.retry.backoff.ms", ONE_REQUEST),
    idle("controller.message.queue.size", "nothing; remove the property"),
    idle("delegation.token.master.key", "`delegation.token.secret.key`"),
    idle("eligible.leader.replicas.enable", FEATURE),
    idle("group.coordinator.new.enable", FEATURE),
    idle("group.share.enable", FEATURE),
    idle("group.share.max.groups", "nothing; remove the property"),
    harmful("host.name", "`listeners=PLAINTEXT://{}:9092`", "listeners"),
    idle("inter.broker.protocol.version", "replaced by metadata.version: see `kafka-features upgrade`"),
    idle("leader.imbalance.per.broker.percentage", "preferred leaders are restored regardless of the imbalance"),
    idle("log.cleanup.interval.mins", "`log.retention.check.interval.ms`"),
    idle("log.default.flush.scheduler.interval.ms", "`log.flush.scheduler.interval.ms`"),
    idle("log.delete.delay.ms", "`log.segment.delete.delay.ms`"),
    idle("log.flush.interval.ms.per.topic", OF_TOPICS),
    idle("log.message.downconversion.enable", "responses use the client's protocol version"),
    idle("log.message.format.version", "records are kept in the newest format"),
    idle(
        "log.message.timestamp.difference.max.ms",
        "`log.message.timestamp.before.max.ms` and `log.message.timestamp.after.max.ms`",
    ),
    harmful("log.retention.bytes.per.topic", OF_TOPICS, ""),
    harmful("log.retention.hours.per.topic", OF_TOPICS, ""),
    idle("log.roll.hours.per.topic", OF_TOPICS),
    idle("log.segment.bytes.per.topic", OF_TOPICS),
    idle("message.downconversion.enable", "responses use the client's protocol version"),
    idle("message.format.version", "records are kept in the newest format"),
    idle(
        "message.timestamp.difference.max.ms",
        "`message.timestamp.before.max.ms` and `message.timestamp.after.max.ms`",
    ),
    idle("offsets.commit.required.acks", "offset commits are always acknowledged by all in-sync replicas"),
    idle("offsets.topic.retention.minutes", "`offsets.retention.minutes`"),
    idle("password.encoder.cipher.algorithm", SECRETS),
    idle("password.encoder.iterations", SECRETS),
    idle("password.encoder.key.length", SECRETS),
    idle("password.encoder.keyfactory.algorithm", SECRETS),
    idle("password.encoder.old.secret", SECRETS),
    idle("password.encoder.secret", SECRETS),
    harmful("port", "`listeners=PLAINTEXT://:{}`", "listeners"),
    idle("quota.consumer.default", QUOTAS),
    idle("quota.producer.default", QUOTAS),
    idle("replica.lag.max.messages", "`replica.lag.time.max.ms`"),
    idle("reserved.broker.max.id", "`node.id` names the node"),
    harmful(
        "zookeeper.connect",
        "KRaft replaces ZooKeeper: set `process.roles` and `controller.quorum.voters`; to migrate a ZooKeeper \
         cluster, use Kafka 3.9",
        "process.roles",
    ),
];

/// What replaces a property that older versions of Kafka had.
pub fn removed(name: &str) -> Option<Removed> {
    let known = REMOVED.binary_search_by(|it| it.name.cmp(name)).ok().map(|index| REMOVED[index]);
    known.or_else(|| name.starts_with("zookeeper.").then(|| idle("zookeeper.", ZOOKEEPER)))
}

/// Prefixes of properties that other programs read: reporters, authorizers, other distributions.
const PLUG_INS: &[&str] = &[
    "allow.everyone.if.no.acl.found",
    "client.quota.callback.",
    "confluent.",
    "cruise.control.",
    "datadog.",
    "kafka.csv.metrics.",
    "kafka.graphite.metrics.",
    "kafka.metrics.",
    "oauth.",
    "opa.authorizer.",
    "opentelemetry.",
    "prometheus.",
    "ranger.",
    "rlmm.config.",
    "rsm.config.",
    "strimzi.",
    "super.users",
    "xasecure.",
];

/// What the start scripts of container images read for themselves. Since they write each variable `KAFKA_*` into the
/// file, these are there too.
const OF_START_SCRIPTS: &[&str] = &[
    "create.topics",
    "create.topics.separator",
    "debug",
    "home",
    "kraft.cluster.id",
    "kraft.mode",
    "log4j.loggers",
    "log4j.root.loglevel",
    "opts",
    "ssl.key.credentials",
    "ssl.keystore.credentials",
    "ssl.keystore.filename",
    "ssl.truststore.credentials",
    "ssl.truststore.filename",
    "tools.log4j.loglevel",
    "user",
    "version",
];

/// Whether an image's script, or Kubernetes for a service whose name begins with `kafka`, has set this variable.
pub fn is_of_image(name: &str) -> bool {
    let words = Vec::from_iter(name.split('.'));
    let is_of_service = words.windows(2).any(|pair| match pair {
        ["service", "host" | "port"] => true,
        ["port", number] => number.parse::<u16>().is_ok(),
        _ => false,
    });
    let is_of_java = name.ends_with(".opts") || name.starts_with("jmx.") || name.starts_with("rest.");
    is_of_service || is_of_java || name.ends_with(".port") || OF_START_SCRIPTS.contains(&name)
}

/// Whether a property that Kafka does not know belongs to a program that it loads, or that starts or monitors it.
pub fn is_plug_in(name: &str) -> bool {
    let is_class = [".class", ".class.name", ".classes", ".reporters"].iter().any(|end| name.ends_with(end));
    let is_domain = ["com.", "io.", "org.", "net."].iter().any(|start| name.starts_with(start));
    is_class || is_domain || is_of_image(name) || PLUG_INS.iter().any(|start| name.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker_configs::broker_config;

    #[test]
    fn removed_names_are_sorted_and_unknown_to_kafka() {
        assert!(REMOVED.is_sorted_by(|a, b| a.name < b.name));
        for it in REMOVED {
            assert_eq!(broker_config(it.name), None, "{}", it.name);
            let property = it.unless.filter(|name| !name.is_empty());
            assert!(property.is_none_or(|name| broker_config(name).is_some()), "{it:?}");
        }
        assert_eq!(removed("port").map(|it| it.unless), Some(Some("listeners")));
        assert_eq!(removed("zookeeper.session.timeout.ms").map(|it| it.instead), Some(ZOOKEEPER));
        assert_eq!(removed("log.dirs"), None);
    }

    #[test]
    fn reporters_and_other_distributions_are_plug_ins() {
        for name in ["confluent.license.topic", "kafka.metrics.reporters", "my.audit.class", "com.example.level"] {
            assert!(is_plug_in(name), "{name}");
        }
        assert!(!is_plug_in("log.segment.byte"));
    }

    #[test]
    fn variables_of_images_and_of_kubernetes_are_known() {
        for name in ["ssl.keystore.filename", "jmx.port", "heap.opts", "port.9092.tcp.addr", "ui.service.port.http"] {
            assert!(is_of_image(name) && is_plug_in(name), "{name}");
        }
        assert!(!is_of_image("ssl.keystore.locaton"));
    }
}
