//! Decides whether a property that is not modelled could change an answer.
//!
//! A property counts as relevant unless this file says otherwise, so a new or misspelled one is reported too. A
//! property at Kafka's default is not reported, because setting it is the same as leaving it out. In patterns, a `*`
//! at either end stands for any text.

use crate::parse::property;

/// The properties of brokers, topics and clients that change neither performance, availability nor durability.
const IRRELEVANT: &[&str] = &[
    // Monitoring and logging.
    "*metrics.*",
    "*metric.reporters",
    "*jmx.*",
    "*log4j.*",
    "controller.performance.*",
    "telemetry.max.bytes",
    "confluent.support.*",
    // Names, addresses and the start of a process.
    "*host.name",
    "port",
    "*.port",
    "*.opts",
    "bootstrap.servers",
    "broker.id.generation.enable",
    "client.dns.lookup",
    "client.id",
    "cluster.id",
    "config.providers*",
    "early.start.listeners",
    "enable.kraft",
    "kraft.cluster.id",
    "kraft.mode",
    "reserved.broker.max.id",
    // Bookkeeping in the JVM's heap.
    "*.purgatory.purge.interval.requests",
    "*.cached.buffer.max.bytes",
    // Features that no load uses. Loads name their topics, which exist, and give the sizes of serialized records.
    "*serializer",
    "allow.auto.create.topics",
    "delegation.token.*",
    "exclude.internal.topics",
    "group.streams.*",
    "internal.throw.on.fetch.stable.offset.unsupported",
    "unstable.*",
];

/// Families that are reported by their pattern, because a file that has one member has many.
const FAMILIES: &[&str] = &["ssl.*", "sasl.*", "listener.name.*", "zookeeper.*", "remote.log.manager.*", "confluent.*"];

/// The relevant properties that change performance or access, but not which host failures a cluster survives.
const NOT_OF_AVAILABILITY: &[&str] = &[
    "allow.everyone.if.no.acl.found",
    "authorizer.class.name",
    "background.threads",
    "*checkpoint.interval.ms",
    "*compression.codec",
    "group.coordinator.threads",
    "inter.broker.protocol.version",
    "listener.name.*",
    "*message.downconversion.enable",
    "*message.format.version",
    "num.recovery.threads.per.data.dir",
    "principal.builder.class",
    "queued.max.requests",
    "quota.*",
    "sasl.*",
    "ssl.*",
    "super.users",
    "zookeeper.*",
];

/// Kafka 4.3.1's defaults of the relevant properties that files often repeat.
const DEFAULTS: &[(&str, &str)] = &[
    ("background.threads", "10"),
    ("compression.gzip.level", "-1"),
    ("compression.lz4.level", "9"),
    ("compression.zstd.level", "3"),
    ("connections.max.idle.ms", "540000"),
    ("default.api.timeout.ms", "60000"),
    ("*local.retention.bytes", "-2"),
    ("*local.retention.ms", "-2"),
    ("metadata.max.idle.ms", "300000"),
    ("num.recovery.threads.per.data.dir", "2"),
    ("partitioner.adaptive.partitioning.enable", "true"),
    ("partitioner.availability.timeout.ms", "0"),
    ("*preallocate", "false"),
    ("queued.max.requests", "500"),
    ("remote.log.storage.system.enable", "false"),
    ("remote.storage.enable", "false"),
    ("security.protocol", "PLAINTEXT"),
    ("socket.connection.setup.timeout.max.ms", "30000"),
    ("transaction.two.phase.commit.enable", "false"),
];

fn matches(pattern: &str, name: &str) -> bool {
    let text = pattern.trim_matches('*');
    match (pattern.starts_with('*'), pattern.ends_with('*')) {
        (true, true) => name.contains(text),
        (true, false) => name.ends_with(text),
        (false, true) => name.starts_with(text),
        (false, false) => name == text,
    }
}

/// The name under which an answer reports a property that is not modelled. `None` if it cannot change the answer.
pub(crate) fn ignored_property(name: &str, value: &str) -> Option<String> {
    let value = value.trim();
    let is_default = DEFAULTS.iter().any(|(known, usual)| matches(known, name) && usual.eq_ignore_ascii_case(value));
    // Other text may be a stray piece of a secret.
    let is_name = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    if value.is_empty() || is_default || !is_name || IRRELEVANT.iter().any(|pattern| matches(pattern, name)) {
        return None;
    }

    let family = FAMILIES.iter().copied().find(|pattern| matches(pattern, name));
    Some(family.unwrap_or(name).to_owned())
}

/// Whether a reported property could change which host failures a cluster survives.
pub(crate) fn may_affect_availability(name: &str) -> bool {
    !NOT_OF_AVAILABILITY.iter().any(|pattern| matches(pattern, name))
}

/// The name under which an answer reports a broker or topic property that a scenario does not take. `None` if it
/// cannot change the answer, or if the scenario's hosts replace it.
pub fn ignored_server_property(name: &str, value: &str) -> Option<String> {
    if property::OURS.contains(&name) { None } else { ignored_property(name, value) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_and_quotas_do_not_change_which_failures_are_survived() {
        for name in ["inter.broker.protocol.version", "log.message.format.version", "quota.producer.default"] {
            assert!(!may_affect_availability(name), "{name}");
        }
        assert!(may_affect_availability("replica.lag.max.messages"));
    }
}
