//! The names that a configuration may have: one list for the configuration file of a node, for the command line and for
//! the scenarios of simulated clusters.

use metadata::broker_configs::broker_config;
use metadata::configs::{TOPIC_CONFIGS, topic_config};
use metadata::removed_configs::{is_plug_in, removed};

use super::{Config, Numbers};

pub use metadata::removed_configs::Removed;

/// What is known about a name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// A node acts on it.
    Acted,
    /// Kafka 4.3 has this property, but no node of this version acts on it.
    Idle,
    /// An older release of Kafka had it.
    Removed(Removed),
    /// It belongs to a plug-in of Kafka, or to a program that monitors Kafka.
    PlugIn,
    /// No program has it.
    Unknown,
}

fn standing(name: &str, is_acted: bool, is_known: bool) -> Standing {
    match removed(name) {
        _ if is_acted => Standing::Acted,
        _ if is_known => Standing::Idle,
        Some(removed) => Standing::Removed(removed),
        None if is_plug_in(name) => Standing::PlugIn,
        None => Standing::Unknown,
    }
}

/// What is known about the name of a node's property.
pub fn of_node(name: &str) -> Standing {
    standing(name, Config::acts_on(name), broker_config(name).is_some() || name.starts_with("listener.name."))
}

/// What is known about the key of a topic.
pub fn of_topic(name: &str) -> Standing {
    let inherited = topic_config(name).and_then(|config| config.broker_name);
    let is_known = topic_config(name).is_some();
    let is_throttle = is_known && name.ends_with(".throttled.replicas");
    standing(name, is_throttle || inherited.is_some_and(Config::acts_on), is_known)
}

/// All properties that a node acts on.
pub fn acted_of_node() -> impl Iterator<Item = &'static str> {
    Numbers::NAMES.iter().chain(Config::OTHER_NAMES).chain(super::share_names::NAMES).copied()
}

/// All keys of topics that a node acts on.
pub fn acted_of_topic() -> impl Iterator<Item = &'static str> {
    TOPIC_CONFIGS.iter().map(|config| config.name).filter(|name| of_topic(name) == Standing::Acted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_classified_by_who_acts_on_them() {
        for name in ["log.retention.ms", "log.retention.hours", "compression.type", "node.id"] {
            assert_eq!(of_node(name), Standing::Acted, "{name}");
        }
        for name in ["num.io.threads", "metric.reporters", "listener.name.inside.ssl.key.password"] {
            assert_eq!(of_node(name), Standing::Idle, "{name}");
        }
        assert!(matches!(of_node("zookeeper.connect"), Standing::Removed(_)));
        assert_eq!(of_node("confluent.support.metrics.enable"), Standing::PlugIn);
        assert_eq!(of_node("log.segment.byte"), Standing::Unknown);
        assert_eq!((of_topic("cleanup.policy"), of_topic("preallocate")), (Standing::Acted, Standing::Idle));
        assert!(acted_of_topic().any(|name| name == "min.insync.replicas"));
    }
}
