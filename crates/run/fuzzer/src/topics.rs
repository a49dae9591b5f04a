//! The topics that belong to a fuzzer client.

use protocol::messages::CreateTopicsRequest;
use protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig};
use protocol::{ErrorCode, Str, TopicPartition, Uuid};
use rand::seq::SliceRandom;

use super::caller::{Caller, To};
use super::verdict::default;

history_checks::rules! {
    pub(crate) TOPIC_NOT_CREATED = "api-conduct/topic-not-created", "CreateTopics failed for a valid topic";
}

/// The number of a partition that no topic has.
pub const NO_PARTITION: i32 = 99;

/// The timeout in requests that have one, in ms.
pub const TIMEOUT_MS: i32 = 800;

#[derive(Clone, Debug)]
pub struct Topic {
    pub name: Str,
    pub id: Uuid,
}

impl Topic {
    /// One that does not exist.
    pub fn unknown() -> Self {
        Self { name: "no-such-topic".into(), id: Uuid::from_halves(7, 7) }
    }

    /// Whether a response means this topic, by the name or by the id.
    pub fn is(&self, name: &str, id: Uuid) -> bool {
        self.name == name || self.id == id
    }

    pub fn partition(&self, index: i32) -> TopicPartition {
        TopicPartition::new(self.name.clone(), index)
    }
}

/// As many replicas as the topics of coordinators have, so that the fault budget allows no fewer faults.
pub fn replicas(caller: &Caller) -> i16 {
    i16::try_from(caller.scenario().cluster.brokers.min(3)).expect("at most 3")
}

pub(crate) fn creatable(name: &Str, partitions: i32, replicas: i16, configs: &[(&str, &str)]) -> CreatableTopic {
    let config = |&(name, value): &(&str, &str)| CreatableTopicConfig {
        name: name.into(),
        value: Some(value.into()),
        ..default()
    };
    let configs = configs.iter().map(config).collect();
    CreatableTopic {
        name: name.clone(),
        num_partitions: partitions,
        replication_factor: replicas,
        configs,
        ..default()
    }
}

/// As many brokers as a topic has replicas, in a random order.
pub fn placement(caller: &mut Caller) -> Vec<i32> {
    let mut brokers: Vec<i32> = (1..=caller.scenario().cluster.brokers.cast_signed()).collect();
    brokers.shuffle(&mut caller.rng);
    brokers.truncate(replicas(caller).unsigned_abs().into());
    brokers
}

/// The same topic with these partitions on these brokers.
pub fn placed(topic: CreatableTopic, partitions: impl IntoIterator<Item = (i32, Vec<i32>)>) -> CreatableTopic {
    let assignment =
        |(partition_index, broker_ids)| CreatableReplicaAssignment { partition_index, broker_ids, ..default() };
    let assignments = partitions.into_iter().map(assignment).collect();
    CreatableTopic { num_partitions: -1, replication_factor: -1, assignments, ..topic }
}

/// Creates a topic that keeps its records, whatever the brokers' defaults are. `None` if the loads end before.
pub async fn create(caller: &mut Caller, what: &str, partitions: i32, configs: &[(&str, &str)]) -> Option<Topic> {
    const KEEPS: [(&str, &str); 5] = [
        ("cleanup.policy", "delete"),
        ("retention.ms", "-1"),
        ("retention.bytes", "-1"),
        // A month, which is more than a clock is wrong.
        ("message.timestamp.before.max.ms", "2592000000"),
        ("message.timestamp.after.max.ms", "2592000000"),
    ];
    let name = caller.name(what);
    let mut topic = creatable(&name, partitions, replicas(caller), &[&KEEPS, configs].concat());
    // Partitions with one leader share their requests.
    if caller.one_in(2) {
        let brokers = placement(caller);
        topic = placed(topic, (0..partitions).map(|index| (index, brokers.clone())));
    }
    caller.follow(&name);
    while !caller.is_ended() {
        let request = CreateTopicsRequest { topics: vec![topic.clone()], timeout_ms: TIMEOUT_MS, ..default() };
        let response = caller.ask(To::Anybody, request).await;
        if let Some(result) = response.and_then(|response| caller.only(response.topics)) {
            // No broker may be active.
            let permitted = [
                ErrorCode::None,
                ErrorCode::TopicAlreadyExists,
                ErrorCode::InvalidReplicationFactor,
                ErrorCode::InvalidReplicaAssignment,
            ];
            caller.expect(result.error_code, &permitted, TOPIC_NOT_CREATED);
        }
        caller.pace().await;
        caller.doubt_routes();
        caller.route(To::Anybody).await;
        if let Some(known) = caller.cluster().metadata().topics.get(&name).filter(|known| known.error.is_ok()) {
            return Some(Topic { name, id: known.id });
        }
    }
    None
}
