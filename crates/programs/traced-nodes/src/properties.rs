//! The properties that Wavetank's broker takes in a simulation, and Apache Kafka does not.

use std::collections::BTreeMap;

use collections::SortedSet;
use config::names::{self, Standing};
use scenario::Scenario;

const MIN_SEGMENT_BYTES: u64 = 1 << 20;
const MIN_METADATA_SEGMENT_BYTES: u64 = 8 << 20;

fn all_configs(plan: &mut Scenario) -> impl Iterator<Item = &mut BTreeMap<String, String>> {
    let of_topics = plan.topics.iter_mut().map(|topic| &mut topic.config);
    plan.cluster.host_config.values_mut().chain([&mut plan.cluster.config]).chain(of_topics)
}

/// Scenarios use tiny segments to make logs roll often. Kafka refuses to start with them. The sizes in a user's file
/// stay, because the user must learn of that refusal.
pub(crate) fn raise_segment_sizes(plan: &mut Scenario) -> Option<String> {
    let deployed_topics = plan.deployed_topics();
    let mut of_user = plan.cluster.broker_config.clone().into_iter().collect::<Vec<_>>();
    for topic in &mut plan.topics {
        // Only Kafka 4.1 and later know this name.
        if let Some(bytes) = topic.config.remove("internal.segment.bytes") {
            topic.config.insert("segment.bytes".to_owned(), bytes);
        }
        if deployed_topics.contains(&topic.name.value) {
            of_user.extend(topic.config.clone());
        }
    }

    let is_ours = |name: &String, value: &String| {
        name.ends_with("segment.bytes") && !of_user.contains(&(name.clone(), value.clone()))
    };
    let mut raised = SortedSet::new();
    for (name, value) in all_configs(plan).flatten().filter(|(name, value)| is_ours(name, value)) {
        let least = if name.starts_with("metadata.") { MIN_METADATA_SEGMENT_BYTES } else { MIN_SEGMENT_BYTES };
        if value.parse().is_ok_and(|bytes: u64| bytes < least) {
            *value = least.to_string();
            raised.insert(format!("{name}={least}"));
        }
    }
    (!raised.is_empty()).then(|| format!("raised to Kafka's minimum: {}", Vec::from_iter(raised).join(", ")))
}

pub(crate) fn name_ignored(plan: &mut Scenario) -> Option<String> {
    let names = all_configs(plan).flatten().map(|(name, _)| name.as_str());
    // The compatibility mode also applies to the clients.
    let ignored =
        SortedSet::from_iter(names.filter(|name| name.starts_with("wavetank.") && *name != "wavetank.conduct"));
    (!ignored.is_empty()).then(|| format!("Kafka ignores {}", Vec::from_iter(ignored).join(", ")))
}

/// The user's properties that Kafka 4 has removed.
pub(crate) fn find_removed(plan: &Scenario) -> Vec<&str> {
    let names = plan.cluster.broker_config.keys().map(String::as_str);
    names.filter(|name| matches!(names::of_node(name), Standing::Removed(_))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_kafka_refuses_or_ignores_is_named() {
        let mut plan = scenario::read("t", include_bytes!("warm_up.toml"), &[]).unwrap().scenario;
        assert_eq!((raise_segment_sizes(&mut plan), name_ignored(&mut plan)), (None, None));

        for (name, value) in [("log.segment.bytes", "2000000"), ("metadata.log.segment.bytes", "2000000")] {
            plan.cluster.config.insert(name.to_owned(), value.to_owned());
        }
        plan.cluster.config.insert("wavetank.shards".to_owned(), "2".to_owned());
        plan.topics[0].config.insert("internal.segment.bytes".to_owned(), "2048".to_owned());
        let note = raise_segment_sizes(&mut plan).unwrap();
        assert!(note.ends_with(": metadata.log.segment.bytes=8388608, segment.bytes=1048576"), "{note}");
        assert_eq!(plan.topics[0].config["segment.bytes"], "1048576");
        assert_eq!(name_ignored(&mut plan).unwrap(), "Kafka ignores wavetank.shards");

        for config in [&mut plan.cluster.config, &mut plan.cluster.broker_config] {
            config.insert("log.segment.bytes".to_owned(), "524288".to_owned());
        }
        plan.cluster.broker_config.insert("log.message.format.version".to_owned(), "3.0".to_owned());
        assert_eq!(raise_segment_sizes(&mut plan), None);
        assert_eq!(find_removed(&plan), ["log.message.format.version"]);
    }
}
