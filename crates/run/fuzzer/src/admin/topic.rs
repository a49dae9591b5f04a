//! Creates, grows, describes and deletes a topic, beside requests that must have no effect.

use collections::StableSort;
use protocol::messages::create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic};
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, DescribeTopicPartitionsRequest, MetadataRequest,
};
use protocol::{ErrorCode, NodeId, Str, Uuid};
use rand::RngExt;
use rand::seq::SliceRandom;

use super::invalid::INVALID_OF_TOPICS;
use super::model::{DECIDED, Model};
use crate::caller::{Caller, To, UNKNOWN};
use crate::plain::Plain;
use crate::topics::{TIMEOUT_MS, TOPIC_NOT_CREATED, Topic, creatable, placed, placement, replicas};
use crate::verdict::{Unless, Verdict, among, default, demand, same};

history_checks::rules! {
    INVALID_TOPIC_ERROR = "api-conduct/invalid-topic-error",
        "CreateTopics did not return the expected error code for an invalid topic";
    UNKNOWN_TOPIC_DELETED = "api-conduct/unknown-topic-deleted",
        "DeleteTopics did not return the expected error code for an unknown topic";
    REFUSED_TOPIC_EXISTS = "api-conduct/refused-topic-exists",
        "a rejected or validate-only CreateTopics request created the topic", tags: [ClientHarm];
    TOPIC_GONE = "api-conduct/topic-gone", "a successfully created topic no longer exists",
        tags: [ClientHarm, DataLoss];
    TOPIC_NOT_DELETED = "api-conduct/topic-not-deleted", "DeleteTopics failed for an existing topic";
    DELETED_TOPIC_BACK = "api-conduct/deleted-topic-back", "a deleted topic reappeared", tags: [ClientHarm];
    MORE_PARTITIONS_ERROR = "api-conduct/more-partitions-error",
        "CreatePartitions did not return the expected error code";
    TOPIC_DESCRIPTION = "api-conduct/topic-description", "describing an existing topic failed";
    DESCRIBED_PARTITIONS = "api-conduct/described-partitions",
        "a topic description does not list each partition exactly once";
}

/// The most partitions of a topic.
const GROWN: i32 = 3;

/// The id of a broker that no cluster has.
pub(crate) const NO_BROKER: i32 = 9_999;

/// What the names of the client's topics have in them, and the names of those that must never exist.
pub const OWN: &str = "managed";
const NEVER: &str = "never";

/// A topic that exists. It has no records. After any change with an unknown outcome it is given up.
pub struct ManagedTopic {
    pub topic: Topic,
    pub model: Model,
}

/// A topic that cannot be created, with its error.
fn uncreatable(caller: &mut Caller) -> (CreatableTopic, ErrorCode) {
    use ErrorCode as E;
    let name = caller.new_name(NEVER);
    let placed = |index, brokers| placed(creatable(&name, 1, 1, &[]), [(index, brokers)]);
    match caller.rng.random_range(0..8) {
        0 => (creatable(&caller.pick(&["", "..", "a b"]).into(), 1, 1, &[]), E::InvalidTopicException),
        1 => (creatable(&name, 0, 1, &[]), E::InvalidPartitions),
        2 => (creatable(&name, 1, caller.pick(&[0, -2, 999]), &[]), E::InvalidReplicationFactor),
        3 => (creatable(&name, 1, 1, &[caller.pick(INVALID_OF_TOPICS)]), E::InvalidConfig),
        4 => (placed(0, caller.pick(&[vec![], vec![1, 1], vec![NO_BROKER]])), E::InvalidReplicaAssignment),
        5 => (placed(1, vec![1]), E::InvalidReplicaAssignment),
        6 => (CreatableTopic { num_partitions: 1, ..placed(0, vec![1]) }, E::InvalidRequest),
        _ => (creatable(&protocol::topics::METADATA_TOPIC.into(), 1, 1, &[]), E::InvalidRequest),
    }
}

/// The code of a controller, for which an unknown topic is a definite one.
pub fn decided(caller: &mut Caller, code: i16) -> Option<ErrorCode> {
    Some(ErrorCode::from_code(code)).filter(|code| UNKNOWN.contains(code)).or_else(|| caller.definite(code))
}

/// Creates a topic beside invalid ones. With `validate_only` it must not exist afterwards.
pub async fn create(caller: &mut Caller, validate_only: bool) -> Option<ManagedTopic> {
    let name = caller.new_name(if validate_only { NEVER } else { OWN });
    let mut model = Model::new(1, caller.now());
    let stamp = model.stamp();
    let mut valid = creatable(&name, 1, replicas(caller), &[(stamp.name, &stamp.value)]);
    if caller.one_in(2) {
        valid = placed(valid, [(0, placement(caller))]);
    }
    let (invalid, error) = uncreatable(caller);
    let twice = creatable(&caller.new_name(NEVER), 1, 1, &[]);
    let refusals = [(invalid.name.clone(), error), (twice.name.clone(), ErrorCode::InvalidRequest)];
    let mut topics = vec![valid, invalid, twice.clone(), twice];
    topics.shuffle(&mut caller.rng);
    let response = caller
        .ask(To::Anybody, CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only, ..default() })
        .await?;
    let of = |name: &Str| response.topics.iter().filter(|it| it.name == *name).collect::<Vec<_>>();
    let own = caller.only(of(&name))?;
    let code = caller.definite(own.error_code)?;
    // All brokers that it would get may be fenced.
    let permitted = [ErrorCode::None, ErrorCode::InvalidReplicationFactor, ErrorCode::InvalidReplicaAssignment];
    caller.judge(among(code, &permitted, TOPIC_NOT_CREATED).unless(DECIDED, model.since))?;
    if code.is_ok() {
        for (name, error) in refusals {
            let code = caller.only(of(&name))?.error_code;
            caller.expect(code, &[error, ErrorCode::InvalidReplicaAssignment], INVALID_TOPIC_ERROR)?;
        }
    }
    model.alter(&[stamp], true);
    (code.is_ok() && !validate_only).then_some(ManagedTopic { topic: Topic { name, id: own.topic_id }, model })
}

/// Deletes a topic, by its id if that is known. Returns its code.
pub async fn delete(caller: &mut Caller, topic: &Topic) -> Option<ErrorCode> {
    let mut request = DeleteTopicsRequest { timeout_ms: TIMEOUT_MS, ..default() };
    let unknown = Topic::unknown();
    let by_name = |topic: &Topic| DeleteTopicState { name: Some(topic.name.clone()), ..default() };
    let by_id = |topic: &Topic| {
        if topic.id.is_zero() { by_name(topic) } else { DeleteTopicState { topic_id: topic.id, ..default() } }
    };
    let both = DeleteTopicState { name: Some(caller.name(NEVER)), topic_id: Uuid::from_halves(8, 8), ..default() };
    request.topic_names = vec![unknown.name.clone(), topic.name.clone()];
    request.topics = caller.pick(&[
        vec![],
        vec![by_name(&unknown), by_name(topic), default()],
        vec![by_id(topic), both, by_id(&unknown)],
    ]);
    let versions = if request.topics.is_empty() { 0..=5 } else { 6..=i16::MAX };
    let response = caller.ask_in(To::Anybody, versions, request).await?;
    let is_own = |name: &Option<Str>, id: Uuid| name.as_ref() == Some(&topic.name) || !id.is_zero() && id == topic.id;
    let (own, others): (Vec<_>, Vec<_>) = response.responses.iter().partition(|it| is_own(&it.name, it.topic_id));
    let deleted = others.iter().find(|it| it.error_code == 0);
    caller.judge(same(&deleted, &None, UNKNOWN_TOPIC_DELETED))?;
    decided(caller, caller.only(own)?.error_code)
}

/// The client's topics that a broker knows. No topic that was refused may be among them.
pub async fn listed(caller: &mut Caller) -> Option<Vec<Topic>> {
    let request = MetadataRequest { topics: None, include_topic_authorized_operations: caller.one_in(3), ..default() };
    let topics = caller.ask(To::Anybody, request).await?.topics.into_iter();
    let topics: Vec<Topic> = topics.filter_map(|it| Some(Topic { name: it.name?, id: it.topic_id })).collect();
    let refused = topics.iter().find(|it| it.name.starts_with(&*caller.name(NEVER)));
    caller.judge(demand(refused.is_none(), REFUSED_TOPIC_EXISTS, format_args!("no {}", Plain(&refused))))?;
    Some(topics.into_iter().filter(|it| it.name.starts_with(&*caller.name(OWN))).collect())
}

impl ManagedTopic {
    /// Adds what may let a controller say something else of this topic.
    pub(crate) fn unless_repeated(&self, verdict: Verdict) -> Verdict {
        verdict.unless(DECIDED, self.model.since)
    }

    /// The controller knows the topic, whatever the brokers have heard.
    pub(crate) async fn create_again(&self, caller: &mut Caller) -> Option<()> {
        let topics = vec![creatable(&self.topic.name, 2, replicas(caller), &[])];
        let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: true, ..default() };
        let response = caller.ask(To::Anybody, request).await?;
        let code = decided(caller, caller.only(response.topics)?.error_code)?;
        caller.judge(self.unless_repeated(among(code, &[ErrorCode::TopicAlreadyExists], TOPIC_GONE)))
    }

    /// Deletes the topic, and then again.
    pub async fn delete(self, caller: &mut Caller) -> Option<()> {
        let code = delete(caller, &self.topic).await?;
        let disabled = [ErrorCode::TopicDeletionDisabled, ErrorCode::InvalidRequest];
        if disabled.contains(&code) && caller.is_set("delete.topic.enable") {
            return None;
        }
        caller.judge(self.unless_repeated(among(code, &[ErrorCode::None], TOPIC_NOT_DELETED)))?;
        let code = delete(caller, &self.topic).await?;
        caller.judge(self.unless_repeated(among(code, UNKNOWN, DELETED_TOPIC_BACK)))
    }

    /// Adds a partition, or only validates that, or asks for what cannot be. `None` if the topic has to be given up.
    pub async fn grow(&mut self, caller: &mut Caller) -> Option<()> {
        use ErrorCode as E;
        let more = self.model.partitions + 1;
        let placed = |broker_ids| Some(vec![CreatePartitionsAssignment { broker_ids, ..default() }]);
        let (count, assignments, error) = match caller.rng.random_range(0..6) {
            0 => (caller.pick(&[more - 1, more - 2]), None, E::InvalidPartitions),
            1 => (more + 1, placed(placement(caller)), E::InvalidReplicaAssignment),
            2 => (more, placed(vec![NO_BROKER]), E::InvalidReplicaAssignment),
            3 => (more, placed(placement(caller)), E::None),
            _ => (more, None, E::None),
        };
        let validate_only = more > GROWN || caller.one_in(4);
        let own = CreatePartitionsTopic { name: self.topic.name.clone(), count, assignments, ..default() };
        let topics = vec![CreatePartitionsTopic { name: Topic::unknown().name, ..own.clone() }, own];
        let response = caller
            .ask(To::Anybody, CreatePartitionsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only, ..default() })
            .await?;
        let code =
            decided(caller, caller.only(response.results.iter().filter(|it| it.name == self.topic.name))?.error_code)?;
        // The brokers may be fenced, and a reassignment adds replicas for a while.
        let unplaced =
            if error.is_ok() { [E::InvalidReplicationFactor, E::InvalidReplicaAssignment] } else { [error; 2] };
        let verdict = among(code, &[error, unplaced[0], unplaced[1]], MORE_PARTITIONS_ERROR);
        caller.judge(self.unless_repeated(verdict))?;
        if code.is_ok() && !validate_only {
            self.model.partitions = count;
        }
        Some(())
    }

    /// The number of partitions that a broker has, by Metadata or page by page. `None` if it does not know the topic.
    pub(crate) async fn count_partitions(&self, caller: &mut Caller, node: NodeId) -> Option<i32> {
        let name = self.topic.name.clone();
        let mut indexes = Vec::new();
        if caller.one_in(2) {
            let by_id = !self.topic.id.is_zero() && caller.one_in(2);
            let own = MetadataRequestTopic {
                name: if by_id { None } else { Some(name) },
                topic_id: if by_id { self.topic.id } else { Uuid::ZERO },
                ..default()
            };
            let request = MetadataRequest { topics: Some(vec![own]), allow_auto_topic_creation: false, ..default() };
            let response = caller.ask_in(To::Node(node), if by_id { 12 } else { 0 }..=i16::MAX, request).await?;
            let own = caller.only(response.topics)?;
            caller.expect(own.error_code, &[ErrorCode::None], TOPIC_DESCRIPTION)?;
            indexes.extend(own.partitions.iter().map(|it| it.partition_index));
            indexes.stable_sort();
        } else {
            let topics = [Topic::unknown().name, name.clone()].map(|name| TopicRequest { name, ..default() });
            let mut request = DescribeTopicPartitionsRequest {
                topics: topics.into(),
                response_partition_limit: caller.pick(&[0, 1, 2]),
                ..default()
            };
            for _ in 0..=GROWN {
                let response = caller.ask(To::Node(node), request.clone()).await?;
                for own in response.topics.iter().filter(|it| it.name.as_ref() == Some(&name)) {
                    caller.expect(own.error_code, &[ErrorCode::None], TOPIC_DESCRIPTION)?;
                    indexes.extend(own.partitions.iter().map(|it| it.partition_index));
                }
                let Some(next) = response.next_cursor else { break };
                request.cursor =
                    Some(Cursor { topic_name: next.topic_name, partition_index: next.partition_index, ..default() });
            }
        }
        let count = i32::try_from(indexes.len()).ok()?;
        caller.judge(same(&indexes, &(0..count).collect(), DESCRIBED_PARTITIONS))?;
        Some(count)
    }
}
