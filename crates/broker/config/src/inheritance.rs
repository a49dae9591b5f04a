//! What topics inherit from the properties of a node, for programs that must know it without a running node.

use std::collections::BTreeMap;

use metadata::Configs;
use metadata::configs::{self, Inherited, TOPIC_CONFIGS, broker_names, inherited_from_file, topic_config};
use protocol::Str;

use super::texts::FORMER_NAMES;

/// The defaults for topics on a node that has no dynamic configuration.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TopicDefaults(Configs);

impl TopicDefaults {
    /// Those of a node with these properties.
    pub fn of(properties: &BTreeMap<String, String>) -> Self {
        Self(inherited_from_file(|name| properties.get(name).map(String::as_str)))
    }

    /// The value in force for the key of a topic whose own value is `own`. `None` if no topic has this key.
    pub fn value(&self, key: &str, own: Option<&str>) -> Option<String> {
        let own = Configs::from_iter(own.map(|value| (Str::from(key), Str::from(value))));
        let inherited = Inherited { broker: None, cluster: None, file: &self.0 };
        configs::effective(key, &own, inherited).map(|(value, _)| value.to_owned())
    }
}

/// The properties of a node from which topics inherit a key. The first one that is set counts.
pub fn sources(key: &str) -> Vec<&'static str> {
    topic_config(key).and_then(|config| config.broker_name).map(broker_names).unwrap_or_default()
}

/// The key of topics that inherits from a node's property.
pub fn heir(name: &str) -> Option<&'static str> {
    TOPIC_CONFIGS.iter().map(|config| config.name).find(|key| sources(key).contains(&name))
}

/// The other names of a node's property that take precedence over it.
pub fn overriding(name: &str) -> Vec<&'static str> {
    let present = FORMER_NAMES.iter().filter(|(former, _)| *former == name).map(|(_, present)| *present);
    let family = heir(name).map(sources).unwrap_or_default();
    family.into_iter().take_while(|other| *other != name).chain(present).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_has_its_own_value_or_the_nodes_or_the_default() {
        let node = [("log.retention.hours", "2"), ("log.retention.minutes", "3")];
        let defaults = TopicDefaults::of(&node.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
        assert_eq!(defaults.value("retention.ms", Some(" 5 ")).as_deref(), Some("5"));
        assert_eq!(defaults.value("retention.ms", None).as_deref(), Some("180000"));
        assert_eq!(defaults.value("cleanup.policy", None).as_deref(), Some("delete"));
    }

    #[test]
    fn smaller_units_and_present_names_take_precedence() {
        assert_eq!(overriding("log.retention.hours"), ["log.retention.ms", "log.retention.minutes"]);
        assert_eq!(overriding("record.validation"), ["wavetank.record.validation"]);
        assert!(overriding("log.retention.ms").is_empty() && overriding("num.partitions").is_empty());
        assert_eq!(heir("log.roll.hours"), Some("segment.ms"));
    }
}
