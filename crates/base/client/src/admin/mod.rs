//! An admin client, which retries each request until the response is final.

mod attempts;
mod error;
mod groups;
mod removal;
mod share_groups;
mod topics;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use collections::{SortedMap, StableSort};
use protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig};
use protocol::messages::create_topics_response::CreatableTopicResult;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use protocol::messages::{
    CreateTopicsRequest, CreateTopicsResponse, DescribeClusterRequest, ListOffsetsRequest, ListOffsetsResponse,
};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, Request, Str, Timestamp, TopicPartition, Uuid};
use rand_chacha::ChaCha8Rng;
use runtime::{Address, Env};
use transport::client::Translation;

use crate::cluster::{Cluster, ClusterError};
use crate::config::ClientConfig;
use crate::consumer::{EARLIEST, LATEST, MAX_TIMESTAMP};
use crate::metadata::{Metadata, address};
use attempts::{Attempts, retry_reason};
pub use error::AdminError;

/// A topic to create.
#[derive(Clone, Debug)]
pub struct NewTopic {
    /// Its name.
    pub name: Str,
    /// The number of partitions; -1 for the cluster's default.
    pub partitions: i32,
    /// The number of replicas; -1 for the cluster's default.
    pub replication_factor: i16,
    /// The replicas of each partition. If this is not empty, the two numbers above must be -1.
    pub assignments: BTreeMap<i32, Vec<NodeId>>,
    /// Its properties.
    pub configs: BTreeMap<String, String>,
}

impl NewTopic {
    /// A topic with this many partitions and replicas.
    pub fn new(name: impl Into<Str>, partitions: i32, replication_factor: i16) -> Self {
        Self {
            name: name.into(),
            partitions,
            replication_factor,
            assignments: BTreeMap::new(),
            configs: BTreeMap::new(),
        }
    }

    /// The same topic with one more property.
    #[must_use]
    pub fn with_config(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.configs.insert(name.into(), value.into());
        self
    }
}

/// Which offset of a partition to ask for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffsetSpec {
    /// The first offset.
    Earliest,
    /// The end of the log, which is the high watermark.
    Latest,
    /// The first offset whose record has this timestamp or a later one.
    Timestamp(Timestamp),
    /// The first offset whose record has the largest timestamp.
    MaxTimestamp,
}

/// An offset as its leader reports it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ListedOffset {
    /// The offset; [`Offset::NONE`] if there is none.
    pub offset: Offset,
    /// The timestamp of its record, if the request was by time.
    pub timestamp: Timestamp,
    /// The leader epoch of its record, if known.
    pub leader_epoch: LeaderEpoch,
}

/// The progress of a share group in a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareOffset {
    /// The partition.
    pub partition: TopicPartition,
    /// The id of its topic.
    pub topic_id: Uuid,
    /// The share-partition start offset, below which no record is delivered again. [`Offset::NONE`] before the first
    /// acknowledgement.
    pub start: Offset,
    /// The number of offsets that are still to be delivered or acknowledged; -1 if unknown.
    pub lag: i64,
}

/// A cluster as it describes itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterDescription {
    /// Its id.
    pub cluster_id: Str,
    /// The node for administrative requests.
    pub controller: NodeId,
    /// The live brokers.
    pub brokers: BTreeMap<NodeId, Address>,
}

/// Sends administrative requests, and retries each for up to `default.api.timeout.ms`.
#[derive(Debug)]
pub struct Admin {
    cluster: Cluster,
    random: Mutex<ChaCha8Rng>,
}

impl Admin {
    /// Makes an admin client.
    pub fn new(env: &Env, config: ClientConfig) -> Self {
        let random = env.rng(&format!("admin {}", config.client_id));
        Self { cluster: Cluster::new(env, config), random: Mutex::new(random) }
    }

    fn attempts(&self) -> Attempts<'_> {
        Attempts::new(&self.cluster, &self.random)
    }

    /// The connections and the metadata of this client.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Creates topics, and returns their ids. Each creation is retried until it succeeds or has a final error.
    /// TOPIC_ALREADY_EXISTS counts as success if an earlier attempt got no response, since that attempt may have
    /// created the topic.
    pub async fn create_topics(&self, topics: &[NewTopic]) -> BTreeMap<Str, Result<Uuid, AdminError>> {
        let mut results = BTreeMap::new();
        let mut pending: Vec<&NewTopic> = topics.iter().collect();
        let mut maybe_created = false;
        let mut attempts = self.attempts();

        let error = loop {
            let reason = match attempts.ask_controller(&self.create_topics_request(&pending), Translation::NONE).await {
                Ok(Ok(response)) => {
                    for topic in &response.topics {
                        attempts.record_error(topic.error_code);
                    }
                    collect_final_results(&response, &mut pending, &mut results, maybe_created)
                }
                Ok(Err(error)) => {
                    maybe_created |= !matches!(&error, ClusterError::Rpc(error) if !error.may_have_been_sent());
                    match retry_reason(error) {
                        Ok(reason) => reason,
                        Err(error) => break error,
                    }
                }
                Err(error) => break error,
            };

            if pending.is_empty() {
                return results;
            }
            if let Err(error) = attempts.back_off(reason).await {
                break error;
            }
        };

        results.extend(pending.iter().map(|topic| (topic.name.clone(), Err(error.clone()))));
        results
    }

    /// Asks whether the cluster would create a topic, and creates none. From version 5 of CreateTopics on, the result
    /// has the numbers and the settings that the topic would get.
    #[doc(hidden)]
    pub async fn validate_topic(&self, topic: &NewTopic) -> Result<CreatableTopicResult, AdminError> {
        let request = CreateTopicsRequest { validate_only: true, ..self.create_topics_request(&[topic]) };
        let result = |response: &CreateTopicsResponse| {
            response.topics.first().map(|result| (result.error_code, result.error_message.clone()))
        };
        let response = self.call_controller(&request, Translation::NONE, result, &[]).await?;
        Ok(response.topics.into_iter().next().unwrap_or_default())
    }

    fn create_topics_request(&self, topics: &[&NewTopic]) -> CreateTopicsRequest {
        CreateTopicsRequest {
            topics: topics.iter().map(|topic| to_creatable_topic(topic)).collect(),
            timeout_ms: self.cluster.config().request_timeout.as_millis() as i32,
            ..CreateTopicsRequest::default()
        }
    }

    /// The cluster's id, its controller and its brokers.
    pub async fn describe_cluster(&self) -> Result<ClusterDescription, AdminError> {
        let mut attempts = self.attempts();
        loop {
            let reason =
                match attempts.with_deadline(self.cluster.ask_anybody(&DescribeClusterRequest::default())).await? {
                    Ok(response) => match ErrorCode::from_code(response.error_code) {
                        ErrorCode::None => {
                            let brokers = response.brokers.iter();
                            return Ok(ClusterDescription {
                                cluster_id: response.cluster_id.detached(),
                                controller: NodeId(response.controller_id),
                                brokers: brokers.map(|it| (NodeId(it.broker_id), address(&it.host, it.port))).collect(),
                            });
                        }
                        code if is_retriable(code) => code.to_string(),
                        _ => return Err(error_from_code(response.error_code, response.error_message.as_deref())),
                    },
                    Err(error) => retry_reason(error)?,
                };
            attempts.back_off(reason).await?;
        }
    }

    /// The brokers and these topics, as one of the brokers knows them. A topic that does not exist is included with its
    /// error.
    pub async fn metadata(&self, topics: &[Str]) -> Result<Arc<Metadata>, AdminError> {
        let mut attempts = self.attempts();
        loop {
            match attempts.with_deadline(self.cluster.refresh(topics)).await? {
                Ok(metadata) => return Ok(metadata),
                Err(error) => attempts.back_off(error.to_string()).await?,
            }
        }
    }

    /// Waits until every partition of these topics has a leader, as one of the brokers knows them.
    pub async fn wait_for_leaders(&self, topics: &[Str]) -> Result<Arc<Metadata>, AdminError> {
        let mut attempts = self.attempts();
        loop {
            let reason = match attempts.with_deadline(self.cluster.refresh(topics)).await? {
                Ok(metadata) => match topics.iter().find(|topic| !has_all_leaders(&metadata, topic)) {
                    None => return Ok(metadata),
                    Some(topic) => format!("{topic} has no leaders yet"),
                },
                Err(error) => error.to_string(),
            };
            attempts.back_off(reason).await?;
        }
    }

    /// Sends each leader a request for its partitions, and retries until every partition has a result or one has a
    /// final error.
    async fn call_leaders<A: Clone, Q: Request, R>(
        &self,
        partitions: &[(TopicPartition, A)],
        request: impl Fn(&[(TopicPartition, A)]) -> Q,
        answers: impl Fn(&Q::Response) -> Vec<PartitionResult<R>>,
    ) -> Result<BTreeMap<TopicPartition, R>, AdminError> {
        let mut topics: Vec<Str> = partitions.iter().map(|(partition, _)| partition.topic.clone()).collect();
        topics.stable_sort();
        topics.dedup();

        let mut found = BTreeMap::new();
        let is_missing = |found: &BTreeMap<TopicPartition, R>| partitions.iter().any(|(it, _)| !found.contains_key(it));
        let mut attempts = self.attempts();
        while is_missing(&found) {
            let mut reason = String::from("a partition has no leader");
            match attempts.with_deadline(self.cluster.refresh(&topics)).await? {
                Ok(metadata) => {
                    let mut by_leader: SortedMap<NodeId, Vec<(TopicPartition, A)>> = SortedMap::new();
                    for requested in partitions.iter().filter(|(partition, _)| !found.contains_key(partition)) {
                        if let Some((leader, _)) = metadata.leader(&requested.0.topic, requested.0.partition) {
                            by_leader.entry(leader).or_default().push(requested.clone());
                        }
                    }
                    for (leader, requested) in by_leader {
                        let Some(channel) = self.cluster.channel(leader) else { continue };
                        match attempts.with_deadline(channel.send(request(&requested))).await? {
                            Ok(response) => {
                                for PartitionResult { partition, code, result } in answers(&response) {
                                    match ErrorCode::from_code(code) {
                                        ErrorCode::None => drop(found.insert(partition, result)),
                                        code if is_retriable(code) => reason = code.to_string(),
                                        _ => return Err(error_from_code(code, None)),
                                    }
                                }
                            }
                            Err(error) => reason = retry_reason(error)?,
                        }
                    }
                }
                Err(error) => reason = error.to_string(),
            }

            if is_missing(&found) {
                attempts.back_off(reason).await?;
            }
        }
        Ok(found)
    }

    /// Asks the leaders of partitions for offsets.
    pub async fn list_offsets(
        &self,
        partitions: &[(TopicPartition, OffsetSpec)],
    ) -> Result<BTreeMap<TopicPartition, ListedOffset>, AdminError> {
        let part = |(partition, spec): &(TopicPartition, OffsetSpec)| ListOffsetsPartition {
            partition_index: partition.partition,
            timestamp: match spec {
                OffsetSpec::Earliest => EARLIEST,
                OffsetSpec::Latest => LATEST,
                OffsetSpec::Timestamp(at) => at.0,
                OffsetSpec::MaxTimestamp => MAX_TIMESTAMP,
            },
            ..ListOffsetsPartition::default()
        };

        let request = |requested: &[(TopicPartition, OffsetSpec)]| ListOffsetsRequest {
            isolation_level: self.cluster.config().isolation_level.code(),
            replica_id: NodeId::NONE.0,
            topics: by_topic(requested)
                .map(|(name, requested)| ListOffsetsTopic {
                    name,
                    partitions: requested.iter().map(part).collect(),
                    ..ListOffsetsTopic::default()
                })
                .collect(),
            ..ListOffsetsRequest::default()
        };

        let responses = |response: &ListOffsetsResponse| {
            let parts = response.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
            let result = |(topic, result): (&ListOffsetsTopicResponse, &ListOffsetsPartitionResponse)| {
                let partition = TopicPartition::new(topic.name.detached(), result.partition_index);
                let found = ListedOffset {
                    offset: Offset(result.offset),
                    timestamp: Timestamp(result.timestamp),
                    leader_epoch: LeaderEpoch(result.leader_epoch),
                };
                PartitionResult { partition, code: result.error_code, result: found }
            };
            parts.map(result).collect()
        };
        self.call_leaders(partitions, request, responses).await
    }
}

/// What a leader's response says about one partition.
struct PartitionResult<R> {
    partition: TopicPartition,
    code: i16,
    result: R,
}

/// The partitions of a request, grouped by topic.
fn by_topic<A>(requested: &[(TopicPartition, A)]) -> impl Iterator<Item = (Str, &[(TopicPartition, A)])> {
    let chunks = requested.chunk_by(|(one, _), (next, _)| one.topic == next.topic);
    chunks.map(|requested| (requested[0].0.topic.clone(), requested))
}

/// Whether every partition of a topic has a leader.
fn has_all_leaders(metadata: &Metadata, topic: &str) -> bool {
    metadata.topics.get(topic).is_some_and(|topic| {
        topic.error.is_ok()
            && !topic.partitions.is_empty()
            && topic.partitions.values().all(|partition| !partition.leader.is_none())
    })
}

fn to_creatable_topic(topic: &NewTopic) -> CreatableTopic {
    let assignment = |(partition, nodes): (&i32, &Vec<NodeId>)| CreatableReplicaAssignment {
        partition_index: *partition,
        broker_ids: nodes.iter().map(|node| node.0).collect(),
        ..CreatableReplicaAssignment::default()
    };
    let config = |(name, value): (&String, &String)| CreatableTopicConfig {
        name: name.as_str().into(),
        value: Some(value.as_str().into()),
        ..CreatableTopicConfig::default()
    };
    CreatableTopic {
        name: topic.name.clone(),
        num_partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        assignments: topic.assignments.iter().map(assignment).collect(),
        configs: topic.configs.iter().map(config).collect(),
        ..CreatableTopic::default()
    }
}

/// Moves the topics that have a final result from `pending` to `results`. Returns why the others must be retried.
fn collect_final_results(
    response: &CreateTopicsResponse,
    pending: &mut Vec<&NewTopic>,
    results: &mut BTreeMap<Str, Result<Uuid, AdminError>>,
    maybe_created: bool,
) -> String {
    let mut reason = String::from("the response omits a topic");
    pending.retain(|topic| {
        let Some(outcome) = response.topics.iter().find(|outcome| outcome.name == topic.name) else { return true };
        let code = ErrorCode::from_code(outcome.error_code);
        let result = match code {
            ErrorCode::None => Ok(outcome.topic_id),
            ErrorCode::TopicAlreadyExists if maybe_created => Ok(outcome.topic_id),
            code if is_retriable(code) => {
                reason = code.to_string();
                return true;
            }
            _ => Err(error_from_code(outcome.error_code, outcome.error_message.as_deref())),
        };
        results.insert(topic.name.clone(), result);
        false
    });
    reason
}

/// Builds the error for a response. An [`ErrorCode`] cannot hold an unknown number, so such a number is put into the
/// message.
fn error_from_code(number: i16, message: Option<&str>) -> AdminError {
    let code = ErrorCode::from_code(number);
    let mut message = message.unwrap_or_default().to_owned();
    if code.code() != number {
        message.insert_str(0, &format!("(the broker's code is {number}) "));
    }
    AdminError::Code { code, message }
}

/// Whether to retry after an error. This includes the errors of a cluster that is still starting.
fn is_retriable(code: ErrorCode) -> bool {
    code.is_retriable() || matches!(code, ErrorCode::NotController | ErrorCode::BrokerNotAvailable)
}
