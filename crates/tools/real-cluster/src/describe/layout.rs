//! Reads what does not change during a watch: brokers, topics and their settings.

use collections::{SortedMap, SortedSet, StableSort};
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::DescribeConfigsResult;
use protocol::messages::metadata_response::MetadataResponseTopic;
use protocol::messages::{DescribeClientQuotasRequest, DescribeConfigsRequest, MetadataResponse};
use protocol::topics::OFFSETS_TOPIC;
use scenario::InternalTopic;

use super::brokers::{Addressed, Brokers};
use super::observed::{Broker, Origin, Setting, Settings, Topic, Unread};

/// Kafka's `ConfigResource.Type`.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const GROUP: i8 = 32;
/// Kafka's `ConfigSource`.
const OF_TOPIC: i8 = 1;
const DEFAULT: i8 = 5;
const OF_GROUP: i8 = 8;

const RESOURCES_PER_REQUEST: usize = 200;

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
    let mut topics = Vec::from_iter(metadata.topics.iter().filter(|topic| !topic.is_internal).filter_map(topic_of));
    topics.retain(|topic| !topic.name.starts_with("__"));
    topics.stable_sort_by(|one, other| one.name.cmp(&other.name));
    topics
}

pub fn internal_topics(metadata: &MetadataResponse) -> Vec<Topic> {
    let find = |name: &str| metadata.topics.iter().find(|topic| topic.name.as_deref() == Some(name));
    InternalTopic::ALL.iter().filter_map(|topic| topic_of(find(topic.name)?)).collect()
}

fn topic_of(topic: &MetadataResponseTopic) -> Option<Topic> {
    let mut partitions = Vec::from_iter(&topic.partitions);
    partitions.stable_sort_by_key(|partition| partition.partition_index);

    let mut assignment = Vec::new();
    for partition in &partitions {
        let mut replicas = partition.replica_nodes.to_vec();
        replicas.stable_sort_by_key(|id| *id != partition.leader_id);
        assignment.push(replicas);
    }
    Some(Topic {
        name: topic.name.as_ref()?.to_string(),
        replicas: replicas_of(topic)?,
        assignment,
        is_under_replicated: partitions.iter().any(|it| it.isr_nodes.len() < it.replica_nodes.len()),
        partitions: vec![Vec::new(); partitions.len()],
        settings: Err(Unread::NoResponse),
        is_wanted: true,
        sample: None,
    })
}

/// How many partitions of `__consumer_offsets` have no leader. ListGroups omits their groups without an error.
pub(crate) fn offline_coordinators(metadata: &MetadataResponse) -> usize {
    let offsets = metadata.topics.iter().filter(|topic| topic.name.as_deref() == Some(OFFSETS_TOPIC));
    offsets.flat_map(|topic| &topic.partitions).filter(|partition| partition.leader_id < 0).count()
}

/// A partition that is being moved has more for a while.
fn replicas_of(topic: &MetadataResponseTopic) -> Option<u32> {
    topic.partitions.iter().map(|partition| partition.replica_nodes.len().max(1) as u32).min()
}

/// The settings of each broker, by its id. Adds those that a simulation ignores to `ignored`.
pub(crate) async fn broker_settings(
    brokers: &Brokers<'_>,
    ignored: &mut SortedSet<String>,
) -> SortedMap<i32, Result<Settings, Unread>> {
    let known = scenario::property_names(false);
    let to_each = |broker: i32| request(broker, BROKER, &[&broker.to_string()]);
    let requests = Vec::from_iter(brokers.ids().into_iter().map(to_each));

    let mut all = SortedMap::new();
    for reply in brokers.ask_all(&requests).await {
        let result = reply.response.and_then(|it| it.results.into_iter().next().ok_or(Unread::NoResponse));
        all.insert(reply.broker, result.and_then(|result| settings_of(&result, &known, ignored)));
    }
    all
}

pub(crate) async fn read_topic_settings(brokers: &Brokers<'_>, topics: &mut [Topic], ignored: &mut SortedSet<String>) {
    let known = scenario::property_names(true);
    let mut requests = Vec::new();
    for (some, broker) in topics.chunks(RESOURCES_PER_REQUEST).zip(brokers.ids().into_iter().cycle()) {
        requests.push(request(broker, TOPIC, &Vec::from_iter(some.iter().map(|topic| topic.name.as_str()))));
    }
    for (some, reply) in topics.chunks_mut(RESOURCES_PER_REQUEST).zip(brokers.ask_all(&requests).await) {
        for topic in some {
            topic.settings = match &reply.response {
                Ok(response) => match response.results.iter().find(|it| it.resource_name.as_str() == topic.name) {
                    Some(result) => settings_of(result, &known, ignored),
                    None => Err(Unread::NoResponse),
                },
                Err(why) => Err(*why),
            };
        }
    }
}

/// Adds the quotas and group configs that the cluster shows to `ignored`. Only clusters with one of the new group
/// protocols know group configs, so `groups` must be of those protocols.
pub(crate) async fn find_client_overrides(brokers: &Brokers<'_>, groups: &[&str], ignored: &mut SortedSet<String>) {
    let Some(broker) = brokers.ids().first().copied() else { return };
    let quotas = brokers.ask(broker, &DescribeClientQuotasRequest::default()).await;
    if quotas.is_ok_and(|response| response.entries.is_some_and(|entries| !entries.is_empty())) {
        ignored.insert("client quotas".to_owned());
    }

    let requests = Vec::from_iter(groups.chunks(RESOURCES_PER_REQUEST).map(|some| request(broker, GROUP, some)));
    for reply in brokers.ask_all(&requests).await {
        let configs = reply.response.iter().flat_map(|it| &it.results).flat_map(|result| &result.configs);
        ignored.extend(configs.filter(|config| config.config_source == OF_GROUP).map(|it| it.name.to_string()));
    }
}

fn request(broker: i32, resource_type: i8, names: &[&str]) -> Addressed<DescribeConfigsRequest> {
    let resource = |name: &&str| DescribeConfigsResource {
        resource_type,
        resource_name: (*name).into(),
        configuration_keys: None,
        ..Default::default()
    };
    let resources = names.iter().map(resource).collect();
    Addressed { broker, request: DescribeConfigsRequest { resources, ..Default::default() } }
}

fn settings_of(
    result: &DescribeConfigsResult,
    known: &[&str],
    ignored: &mut SortedSet<String>,
) -> Result<Settings, Unread> {
    Unread::check(result.error_code)?;
    let mut settings = Settings::new();
    for config in &result.configs {
        let origin = match config.config_source {
            OF_TOPIC => Origin::Topic,
            DEFAULT => Origin::Default,
            _ => Origin::Broker,
        };
        if !config.is_sensitive
            && known.contains(&config.name.as_str())
            && let Some(value) = &config.value
        {
            settings.insert(config.name.to_string(), Setting { value: value.to_string(), origin });
        } else if origin != Origin::Default {
            let value = config.value.as_deref().unwrap_or(problem::secret::HIDDEN);
            ignored.extend(scenario::ignored_server_property(&config.name, value));
        }
    }
    Ok(settings)
}
