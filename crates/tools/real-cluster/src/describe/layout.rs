//! Reads what does not change during a watch: brokers, topics and their settings.

use collections::{SortedMap, StableSort};
use protocol::Str;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::DescribeConfigsResult;
use protocol::messages::metadata_response::MetadataResponseTopic;
use protocol::messages::{DescribeConfigsRequest, MetadataResponse};
use protocol::topics::OFFSETS_TOPIC;

use super::brokers::{Addressed, Brokers};
use super::observed::{Broker, Origin, Setting, Settings, Topic, Unread};

/// Kafka's `ConfigResource.Type`.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
/// Kafka's `ConfigSource`.
const OF_TOPIC: i8 = 1;
const DEFAULT: i8 = 5;

const TOPICS_IN_A_REQUEST: usize = 200;

pub fn brokers(metadata: &MetadataResponse) -> Vec<Broker> {
    let mut by_id = SortedMap::new();
    for partition in metadata.topics.iter().flat_map(|topic| &topic.partitions) {
        for id in partition.replica_nodes.iter().filter(|id| **id >= 0) {
            by_id.entry(*id).or_insert(Broker { id: *id, rack: None, is_down: true });
        }
    }
    for broker in &metadata.brokers {
        let rack = broker.rack.as_deref().filter(|rack| !rack.is_empty()).map(str::to_owned);
        by_id.insert(broker.node_id, Broker { id: broker.node_id, rack, is_down: false });
    }
    by_id.into_values().collect()
}

/// Those of applications, in the order of their names, without readings and settings.
pub fn topics(metadata: &MetadataResponse) -> Vec<Topic> {
    let mut topics = Vec::new();
    for topic in metadata.topics.iter().filter(|topic| !topic.is_internal) {
        if let Some(name) = &topic.name
            && !name.starts_with("__")
            && let Some(replicas) = replicas_of(topic)
        {
            topics.push(Topic {
                name: name.to_string(),
                replicas,
                partitions: vec![Vec::new(); topic.partitions.len()],
                settings: Err(Unread::NoResponse),
                is_wanted: true,
                sample: None,
            });
        }
    }
    topics.stable_sort_by(|one, other| one.name.cmp(&other.name));
    topics
}

pub fn offsets_replicas(metadata: &MetadataResponse) -> Option<u32> {
    replicas_of(metadata.topics.iter().find(|topic| topic.name.as_deref() == Some(OFFSETS_TOPIC))?)
}

/// How many partitions of `__consumer_offsets` have no leader. ListGroups omits their groups without an error.
pub fn offline_coordinators(metadata: &MetadataResponse) -> usize {
    let offsets = metadata.topics.iter().filter(|topic| topic.name.as_deref() == Some(OFFSETS_TOPIC));
    offsets.flat_map(|topic| &topic.partitions).filter(|partition| partition.leader_id < 0).count()
}

/// A partition that is being moved has more for a while.
fn replicas_of(topic: &MetadataResponseTopic) -> Option<u32> {
    topic.partitions.iter().map(|partition| partition.replica_nodes.len().max(1) as u32).min()
}

pub async fn broker_settings(brokers: &Brokers<'_>) -> Result<Settings, Unread> {
    let id = *brokers.ids().first().ok_or(Unread::NoResponse)?;
    let known = scenario::property_names(false);
    let request =
        DescribeConfigsRequest { resources: vec![resource(BROKER, &id.to_string(), &known)], ..Default::default() };
    let response = brokers.ask(id, &request).await?;
    settings_of(response.results.first().ok_or(Unread::NoResponse)?, &known)
}

pub async fn read_topic_settings(brokers: &Brokers<'_>, topics: &mut [Topic]) {
    let known = scenario::property_names(true);
    let mut requests = Vec::new();
    for (some, broker) in topics.chunks(TOPICS_IN_A_REQUEST).zip(brokers.ids().into_iter().cycle()) {
        let resources = some.iter().map(|topic| resource(TOPIC, &topic.name, &known)).collect();
        requests.push(Addressed { broker, request: DescribeConfigsRequest { resources, ..Default::default() } });
    }
    for (some, reply) in topics.chunks_mut(TOPICS_IN_A_REQUEST).zip(brokers.ask_all(&requests).await) {
        for topic in some {
            topic.settings = match &reply.response {
                Ok(response) => match response.results.iter().find(|it| it.resource_name.as_str() == topic.name) {
                    Some(result) => settings_of(result, &known),
                    None => Err(Unread::NoResponse),
                },
                Err(why) => Err(*why),
            };
        }
    }
}

fn resource(resource_type: i8, name: &str, keys: &[&str]) -> DescribeConfigsResource {
    let configuration_keys = Some(keys.iter().map(|key| Str::from(*key)).collect());
    DescribeConfigsResource { resource_type, resource_name: name.into(), configuration_keys, ..Default::default() }
}

fn settings_of(result: &DescribeConfigsResult, known: &[&str]) -> Result<Settings, Unread> {
    Unread::check(result.error_code)?;
    let mut settings = Settings::new();
    for config in &result.configs {
        if !config.is_sensitive
            && known.contains(&config.name.as_str())
            && let Some(value) = &config.value
        {
            let origin = match config.config_source {
                OF_TOPIC => Origin::Topic,
                DEFAULT => Origin::Default,
                _ => Origin::Broker,
            };
            settings.insert(config.name.to_string(), Setting { value: value.to_string(), origin });
        }
    }
    Ok(settings)
}
