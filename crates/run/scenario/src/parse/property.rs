//! The names of Kafka's properties that a scenario may set: those of a real node, except for those that follow from
//! the scenario.

use std::ops::RangeInclusive;

use config::directories::{CORDONED, LOG_DIRS, METADATA_DIR};
use config::names::{self, Standing};
use config::validation;
use probe::Scale;

use crate::syntax::diagnostic::Spanned;

/// A property of a file: its name and its value.
pub type Setting = (Spanned<String>, Spanned<String>);

/// Properties that the simulator sets.
pub(crate) const OURS: &[&str] = &[
    "advertised.listeners",
    "broker.id",
    "cluster.id",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "log.dir",
    "node.id",
    "process.roles",
    "security.inter.broker.protocol",
    config::InitialControllers::PROPERTY,
];

/// With it the log names the voters, and so many controllers vote at first.
pub(crate) const FIRST_VOTERS: &str = "wavetank.world.voters";

/// Properties that have an effect only if `log.dirs` has several entries.
pub(crate) const OF_DIRECTORIES: [&str; 3] = [LOG_DIRS, METADATA_DIR, CORDONED];

/// The most entries of `log.dirs`. Each is a simulated disk, and a node compares its directories in pairs.
const LOG_DIRS_MAX: usize = 256;

/// The properties of security and quotas that a scenario sets as numbers, each with its range.
const OF_SECURITY: &[(&str, std::ops::RangeInclusive<u64>)] = &[
    ("connections.max.reauth.ms", 0..=u64::MAX / 2),
    ("connection.failed.authentication.delay.ms", 0..=i32::MAX as u64),
    ("quota.window.num", 1..=3_600),
    ("quota.window.size.seconds", 1..=3_600),
    ("controller.quota.window.num", 1..=3_600),
    ("controller.quota.window.size.seconds", 1..=3_600),
    ("replication.quota.window.num", 1..=3_600),
    ("replication.quota.window.size.seconds", 1..=3_600),
];
pub(crate) const ALLOWS_UNLISTED: &str = "allow.everyone.if.no.acl.found";

/// The socket buffers of a node. Only a simulated world acts on them.
pub(crate) const OF_SOCKETS: [&str; 3] = [SOCKET_SEND, SOCKET_RECEIVE, REPLICA_SOCKET_RECEIVE];
pub(crate) const SOCKET_SEND: &str = "socket.send.buffer.bytes";
pub(crate) const SOCKET_RECEIVE: &str = "socket.receive.buffer.bytes";
pub(crate) const REPLICA_SOCKET_RECEIVE: &str = "replica.socket.receive.buffer.bytes";

/// The sizes of a broker's thread pools. Only a simulated world acts on them.
pub(crate) const OF_THREADS: [&str; 3] = ["num.network.threads", "num.io.threads", "num.replica.fetchers"];
const THREADS_MAX: u32 = 10_000;

/// Kafka's key for tests: `segment.bytes` without its lower bound of a megabyte.
pub(crate) const SMALL_SEGMENTS: &str = "internal.segment.bytes";

/// What a property belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PropertyOf {
    /// `[cluster] config`.
    Node,
    /// `[topics.NAME] config`.
    Topic,
}

/// What is wrong with a property.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum PropertyProblem {
    /// The name is unknown.
    Name,
    /// The simulator sets this property.
    Ours,
    /// The property has no effect, and why. A real node warns about it and goes on.
    Idle(String),
    /// The value is invalid, and why.
    Value(String),
}

/// Every supported name that may be set.
pub(crate) fn names(of: PropertyOf) -> Vec<&'static str> {
    match of {
        PropertyOf::Node => {
            let of_worlds = Scale::ALL.iter().map(|it| it.name);
            let of_security = OF_SECURITY.iter().map(|(name, ..)| *name).chain([ALLOWS_UNLISTED]);
            let of_worlds = of_worlds.chain(OF_SOCKETS).chain(OF_THREADS).chain([FIRST_VOTERS]);
            names::acted_of_node().filter(|name| !OURS.contains(name)).chain(of_worlds).chain(of_security).collect()
        }
        PropertyOf::Topic => names::acted_of_topic().chain([SMALL_SEGMENTS]).collect(),
    }
}

/// The range of a property that no node has, but only a simulated world as a whole.
pub(crate) fn range_in_worlds(name: &str) -> Option<&'static RangeInclusive<u32>> {
    if name == FIRST_VOTERS {
        return Some(&(1..=9));
    }
    Scale::ALL.iter().find(|it| it.name == name).map(|it| &it.range)
}

pub(crate) const SECURITY_TABLE: &str = "simulated clusters configure TLS, SASL and ACLs in [security]: \
    `security.protocol=SASL_SSL`, `security.mechanism=SCRAM-SHA-512`, `security.acls=['needed']`";

/// Whether `[security]` takes the place of a property.
pub(crate) fn is_of_security_table(name: &str) -> bool {
    config::secure::acts_on(name) && !name.contains("max.connection")
}

/// Whether a property of Kafka works on any machine. Addresses, paths, security and plug-ins do not, and an unknown
/// name may hold a secret.
pub(crate) fn is_portable(name: &str) -> bool {
    const LOCAL_WORDS: &[&str] = &[
        "authorizer",
        "class",
        "delegation.token",
        "host.name",
        "listener",
        "password",
        "providers",
        "remote.log.storage.system",
        "reporters",
        "sasl.",
        "ssl.",
        "zookeeper",
    ];
    let is_known = !matches!(names::of_node(name), Standing::Unknown | Standing::PlugIn);
    let is_local = OURS.contains(&name) || OF_DIRECTORIES.contains(&name) || matches!(name, "port" | "broker.rack");
    is_known
        && !is_local
        && !is_of_security_table(name)
        && !name.starts_with("wavetank.")
        && !LOCAL_WORDS.iter().any(|word| name.contains(word))
}

fn refused(why: validation::RefusedValue) -> PropertyProblem {
    PropertyProblem::Value(why.to_string())
}

fn wants(is_valid: bool, wanted: String) -> Result<(), PropertyProblem> {
    if is_valid { Ok(()) } else { Err(PropertyProblem::Value(wanted)) }
}

/// Whether a property is one of Kafka's two rates of throttled replicas. They act only if set on a running broker.
pub(crate) fn is_throttled_rate(name: &str) -> bool {
    matches!(name, "leader.replication.throttled.rate" | "follower.replication.throttled.rate")
}

/// Like [`check`], for a change of a running broker.
pub(crate) fn check_dynamic(name: &str, value: &str) -> Result<(), PropertyProblem> {
    if is_throttled_rate(name) {
        let is_valid = value.trim().parse::<i64>().is_ok_and(|rate| rate > 0);
        return wants(is_valid, "a positive number of bytes per second".to_owned());
    }
    if OF_THREADS.contains(&name) {
        let why = "a simulated thread pool keeps its size; set the property in `cluster.config`";
        return Err(PropertyProblem::Idle(why.to_owned()));
    }
    check(PropertyOf::Node, name, value)
}

/// Whether `name = value` may be set.
pub(crate) fn check(of: PropertyOf, name: &str, value: &str) -> Result<(), PropertyProblem> {
    if of == PropertyOf::Node && OURS.contains(&name) {
        return Err(PropertyProblem::Ours);
    }
    if of == PropertyOf::Node
        && let Some(range) = range_in_worlds(name)
    {
        let is_valid = value.trim().parse().is_ok_and(|value| range.contains(&value));
        return wants(is_valid, format!("a whole number from {} to {}", range.start(), range.end()));
    }
    if of == PropertyOf::Node {
        if let Some((_, range)) = OF_SECURITY.iter().find(|(known, _)| *known == name) {
            let is_valid = value.trim().parse().is_ok_and(|value| range.contains(&value));
            return wants(is_valid, format!("a whole number from {} to {}", range.start(), range.end()));
        }
        if OF_DIRECTORIES.contains(&name) && value.split(',').count() > LOG_DIRS_MAX {
            return Err(PropertyProblem::Value(format!("at most {LOG_DIRS_MAX} directories, one for each disk")));
        }
        if OF_SOCKETS.contains(&name) {
            let is_valid = value.trim().parse::<i32>().is_ok_and(|bytes| bytes >= -1);
            return wants(is_valid, "a number of bytes, or -1 for the OS default".to_owned());
        }
        if OF_THREADS.contains(&name) {
            let is_valid = value.trim().parse().is_ok_and(|threads| (1..=THREADS_MAX).contains(&threads));
            return wants(is_valid, format!("a whole number from 1 to {THREADS_MAX}"));
        }
        if name == ALLOWS_UNLISTED {
            return wants(value.trim().to_lowercase().parse::<bool>().is_ok(), "true or false".to_owned());
        }
        if is_throttled_rate(name) {
            let own = config::Config::THROTTLED_RATE;
            let why = format!("as in Kafka, it can only be set dynamically: use `alter_config`, or set `{own}`");
            return Err(PropertyProblem::Idle(why));
        }
        if is_of_security_table(name) {
            return Err(PropertyProblem::Idle(SECURITY_TABLE.to_owned()));
        }
    }
    if of == PropertyOf::Topic && name == SMALL_SEGMENTS {
        let is_valid = value.trim().parse::<i32>().is_ok_and(|bytes| bytes > 0);
        return wants(is_valid, format!("a whole number from 1 to {}", i32::MAX));
    }
    let standing = if of == PropertyOf::Node { names::of_node(name) } else { names::of_topic(name) };
    match standing {
        Standing::Acted if of == PropertyOf::Node => validation::of_node(name, value).map_err(refused),
        Standing::Acted => validation::of_topic(name, value).map_err(refused),
        Standing::Idle => Err(PropertyProblem::Idle("this version of Wavetank ignores this Kafka property".to_owned())),
        Standing::PlugIn => {
            Err(PropertyProblem::Idle("it configures a plug-in, and Wavetank does not load plug-ins".to_owned()))
        }
        Standing::Removed(removed) => {
            let instead = removed.instead.replace("{}", value);
            Err(PropertyProblem::Idle(format!("it was removed in Kafka 4 or before; instead: {instead}")))
        }
        Standing::Unknown => Err(PropertyProblem::Name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_accept_the_properties_of_real_nodes() {
        for (name, value) in [
            ("log.retention.ms", "60000"),
            ("log.retention.hours", "1"),
            ("log.retention.bytes", "1000000"),
            ("log.roll.ms", "60000"),
            ("log.message.timestamp.type", "LogAppendTime"),
            ("compression.type", "lz4"),
            ("min.insync.replicas", "2"),
            ("record.validation", "headers"),
        ] {
            assert_eq!(check(PropertyOf::Node, name, value), Ok(()), "{name}");
        }
        assert_eq!(check(PropertyOf::Topic, "cleanup.policy", "compact"), Ok(()));
        assert!(matches!(check(PropertyOf::Node, "background.threads", "8"), Err(PropertyProblem::Idle(_))));
        assert!(matches!(check(PropertyOf::Node, "log.retention.ms", "1h"), Err(PropertyProblem::Value(_))));
        assert_eq!(check(PropertyOf::Node, "log.dir", "data"), Err(PropertyProblem::Ours));
        assert_eq!(check(PropertyOf::Node, "log.retention", "1"), Err(PropertyProblem::Name));
    }
}
