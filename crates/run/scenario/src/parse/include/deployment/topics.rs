//! Turns the topics that a deployment creates into the table `[topics]`.

use collections::{SortedSet, StableSort};

use super::model::DeployedTopic;
use crate::derived::omissions::Remarks;
use crate::parse::property::{self, PropertyOf, SMALL_SEGMENTS};
use crate::parse::reader::cluster::is_topic_name;
use crate::parse::relevance::ignored_property;
use crate::syntax::document::{Entry, TomlValue};
use crate::syntax::tree::{self, entry};

/// Each topic makes every run longer, and a further topic of the same kind rarely changes an answer.
const MAX_TOPICS: usize = 20;

/// `root` is the scenario, whose own values win. `None` if no topic can be simulated.
pub fn table(topics: &[DeployedTopic], root: &[Entry], brokers: i64, remarks: &mut Remarks) -> Option<Entry> {
    let mut names = SortedSet::new();
    let mut kinds = SortedSet::new();
    let mut ranked = Vec::new();
    for topic in topics.iter().filter(|topic| names.insert(&topic.name)) {
        let is_repeated = !kinds.insert((&topic.replicas, topic.config.get("min.insync.replicas")));
        ranked.push((is_repeated, topic));
    }
    if ranked.len() > MAX_TOPICS {
        ranked.stable_sort_by_key(|(is_repeated, _)| *is_repeated);
        remarks.ignored.push(format!("{} of the {} topics", ranked.len() - MAX_TOPICS, ranked.len()));
    }

    let mut entries = Vec::new();
    for (_, topic) in ranked.into_iter().take(MAX_TOPICS) {
        if let Some(keys) = keys_of(topic, root, brokers, remarks) {
            record_overridden(&topic.name, &keys, root, remarks);
            remarks.topics.push(topic.name.clone());
            entries.push(entry(&topic.name, TomlValue::Table(keys)));
        }
    }
    (!entries.is_empty()).then(|| entry("topics", TomlValue::Table(entries)))
}

/// `None` if the topic is left out.
fn keys_of(topic: &DeployedTopic, root: &[Entry], brokers: i64, remarks: &mut Remarks) -> Option<Vec<Entry>> {
    let name = &topic.name;
    if !is_topic_name(name) {
        remarks.ignored.push("a topic whose name is a variable or invalid".to_owned());
        return None;
    }
    if name.starts_with("__") {
        remarks.ignored.push(format!("the definition of the internal topic {name}"));
        return None;
    }

    let mut keys = Vec::new();
    for (key, text) in [("partitions", &topic.partitions), ("replicas", &topic.replicas)] {
        let Some(text) = text else { continue };
        match text.parse::<i64>() {
            // This asks for the brokers' default.
            Ok(-1) => {}
            Ok(count) if key == "replicas" && count > brokers => {
                remarks.ignored.push(format!("topic {name}, whose {count} replicas need more brokers"));
                return None;
            }
            Ok(count @ 1..) => keys.push(entry(key, TomlValue::Integer(count))),
            _ => remarks.ignored.push(format!("the {key} of topic {name}")),
        }
    }
    if topic.has_assignment {
        remarks.ignored.push(format!("the replica assignment of topic {name}"));
    }

    // Kafka 3 accepts small segments, so another broker decides for itself.
    let has_other_broker = tree::find(root, &["cluster", "broker"]).is_some();
    let is_small_size = |value| property::check(PropertyOf::Topic, SMALL_SEGMENTS, value).is_ok();
    let mut config = Vec::new();
    for (property, value) in topic.config.iter() {
        match property::check(PropertyOf::Topic, property, value) {
            Ok(()) => config.push(entry(property, TomlValue::Text(value.clone()))),
            Err(_) if has_other_broker && property == "segment.bytes" && is_small_size(value) => {
                config.push(entry(SMALL_SEGMENTS, TomlValue::Text(value.clone())));
            }
            Err(_) => remarks.ignored.extend(ignored_property(property, value)),
        }
    }
    keys.push(entry("config", TomlValue::Table(config)));
    Some(keys)
}

fn record_overridden(topic: &str, keys: &[Entry], root: &[Entry], remarks: &mut Remarks) {
    for path in tree::leaves(keys) {
        let path = Vec::from_iter(path.iter().map(String::as_str));
        let own = tree::scalar(root, &[&["topics", topic], &path[..]].concat());
        if own.is_some() && own != tree::scalar(keys, &path) {
            let key = path[path.len() - 1];
            remarks.ignored.push(format!("the file's {key} of topic {topic}, which the scenario overrides"));
        }
    }
}
