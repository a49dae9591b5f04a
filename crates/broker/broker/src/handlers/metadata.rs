//! Metadata: describes brokers, topics, partitions and leaders from this broker's metadata image, which may lag behind
//! the controller's.

use ::metadata::{Image, PartitionRegistration, TopicImage};
use collections::SortedSet;
pub use log::is_topic_name;
use protocol::messages::metadata_response::{MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic};
use protocol::messages::{MetadataRequest, MetadataResponse};
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ErrorCode, NodeId, Str, Uuid};

use crate::authorizer::{CLUSTER_OPERATIONS, TOPIC_OPERATIONS};

/// The response, and the topics to auto-create.
#[derive(Debug)]
pub struct Outcome {
    /// The response does not wait for auto-creation. It reports a topic as unknown until the topic exists.
    pub response: MetadataResponse,
    /// The requested topics that do not exist, have valid names, and may be auto-created.
    pub to_create: Vec<Str>,
}

/// What the response depends on besides the request and the metadata.
#[derive(Clone, Copy, Debug)]
pub struct Requester<'a> {
    /// The listener on which the request arrived. The response has the brokers' addresses for the same listener.
    pub listener: &'a str,
    pub cluster_id: &'a Str,
    /// The value of `auto.create.topics.enable`.
    pub auto_create: bool,
    /// An arbitrary number that selects the broker to report as the controller. Any live broker will do, because all of
    /// them forward admin requests to the real controller.
    pub draw: u32,
    pub version: i16,
}

/// The internal topics, which only the coordinators should write to.
pub(super) const INTERNAL_TOPICS: &[&str] = &[OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC];

pub fn handle(image: &Image, requester: Requester<'_>, request: &MetadataRequest) -> Outcome {
    let brokers: Vec<MetadataResponseBroker> = image
        .brokers()
        .filter(|broker| !broker.fenced)
        .filter_map(|broker| {
            let endpoint = broker.endpoints.get(requester.listener)?;
            Some(MetadataResponseBroker {
                node_id: broker.id.0,
                host: endpoint.host.clone(),
                port: i32::from(endpoint.port),
                rack: broker.rack.clone(),
                ..Default::default()
            })
        })
        .collect();
    let controller_id = if brokers.is_empty() { -1 } else { brokers[requester.draw as usize % brokers.len()].node_id };

    let mut collector = TopicCollector { image, requester, topics: Vec::new(), to_create: Vec::new() };
    match &request.topics {
        None => collector.add_all_topics(),
        // Version 0 has no null list, and asks for all topics with an empty one.
        Some(topics) if topics.is_empty() && requester.version == 0 => collector.add_all_topics(),
        Some(topics) if topics.iter().any(|topic| !topic.topic_id.is_zero()) => {
            if requester.version < 12 {
                for topic in topics {
                    let name = topic.name.clone().unwrap_or_default();
                    collector.add_error(Some(name), topic.topic_id, ErrorCode::InvalidRequest);
                }
            } else {
                // If the request has any topic ID, its topic names are ignored.
                let ids: SortedSet<Uuid> =
                    topics.iter().map(|topic| topic.topic_id).filter(|id| !id.is_zero()).collect();
                for id in ids {
                    collector.add_by_id(id);
                }
            }
        }
        Some(topics) if topics.iter().any(|topic| topic.name.is_none()) => {
            for topic in topics {
                let name = topic.name.clone().unwrap_or_default();
                collector.add_error(Some(name), topic.topic_id, ErrorCode::InvalidRequest);
            }
        }
        Some(topics) => {
            let may_create = requester.auto_create && (requester.version < 4 || request.allow_auto_topic_creation);
            let mut seen = SortedSet::new();
            for name in topics.iter().filter_map(|topic| topic.name.as_ref()) {
                if seen.insert(name) {
                    collector.add_by_name(name, may_create);
                }
            }
        }
    }

    let TopicCollector { mut topics, to_create, .. } = collector;
    if request.include_topic_authorized_operations {
        for topic in topics.iter_mut() {
            topic.topic_authorized_operations = TOPIC_OPERATIONS;
        }
    }

    let response = MetadataResponse {
        brokers,
        cluster_id: Some(requester.cluster_id.clone()),
        controller_id,
        topics,
        cluster_authorized_operations: if request.include_cluster_authorized_operations {
            CLUSTER_OPERATIONS
        } else {
            i32::MIN
        },
        ..Default::default()
    };
    Outcome { response, to_create }
}

/// Collects the topic entries of a response.
struct TopicCollector<'a> {
    image: &'a Image,
    requester: Requester<'a>,
    topics: Vec<MetadataResponseTopic>,
    to_create: Vec<Str>,
}

impl TopicCollector<'_> {
    fn add_all_topics(&mut self) {
        let image = self.image;
        for topic in image.topics() {
            self.add_topic(topic);
        }
    }

    fn add_by_id(&mut self, id: Uuid) {
        match self.image.topic(id).cloned() {
            Some(topic) => self.add_topic(&topic),
            None => self.add_error(None, id, ErrorCode::UnknownTopicId),
        }
    }

    fn add_by_name(&mut self, name: &Str, may_create: bool) {
        match self.image.topic_named(name).cloned() {
            Some(topic) => self.add_topic(&topic),
            None if !is_topic_name(name) => {
                self.add_error(Some(name.clone()), Uuid::ZERO, ErrorCode::InvalidTopicException)
            }
            None => {
                // Internal topics need their own partition counts and settings, so they are only created for their
                // coordinators.
                if may_create && !INTERNAL_TOPICS.contains(&name.as_str()) {
                    self.to_create.push(name.detached());
                }
                self.add_error(Some(name.clone()), Uuid::ZERO, ErrorCode::UnknownTopicOrPartition);
            }
        }
    }

    fn add_error(&mut self, name: Option<Str>, topic_id: Uuid, error: ErrorCode) {
        self.topics.push(MetadataResponseTopic { error_code: error.code(), name, topic_id, ..Default::default() });
    }

    fn add_topic(&mut self, topic: &TopicImage) {
        let partitions = topic.partitions.iter().map(|(index, state)| self.partition(*index, state)).collect();
        self.topics.push(MetadataResponseTopic {
            name: Some(topic.name.clone()),
            topic_id: topic.id,
            is_internal: INTERNAL_TOPICS.contains(&topic.name.as_str()),
            partitions,
            ..Default::default()
        });
    }

    fn partition(&self, index: i32, state: &PartitionRegistration) -> MetadataResponsePartition {
        let reachable = |node: &NodeId| {
            self.image.live_broker(*node).is_some_and(|broker| broker.endpoints.contains_key(self.requester.listener))
        };
        let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect::<Vec<i32>>();

        let (error, leader) = if reachable(&state.leader) {
            (ErrorCode::None, state.leader.0)
        } else if self.requester.version >= 6 && self.image.live_broker(state.leader).is_some() {
            (ErrorCode::ListenerNotFound, -1)
        } else {
            (ErrorCode::LeaderNotAvailable, -1)
        };

        let is_offline = |node: &&NodeId| !reachable(node) || self.image.is_in_offline_directory(**node, state);
        let offline: Vec<NodeId> = state.replicas.iter().filter(is_offline).copied().collect();
        let mut partition = MetadataResponsePartition {
            error_code: error.code(),
            partition_index: index,
            leader_id: leader,
            leader_epoch: state.leader_epoch.0,
            replica_nodes: ids(&state.replicas),
            isr_nodes: ids(&state.isr),
            offline_replicas: ids(&offline),
            ..Default::default()
        };

        if self.requester.version == 0 && error == ErrorCode::None {
            // Version 0 lists only live replicas, and reports an error if some are missing.
            let missing = |nodes: &[i32]| nodes.iter().any(|id| !reachable(&NodeId(*id)));
            if missing(&partition.replica_nodes) || missing(&partition.isr_nodes) {
                partition.error_code = ErrorCode::ReplicaNotAvailable.code();
                partition.replica_nodes.retain(|id| reachable(&NodeId(*id)));
                partition.isr_nodes.retain(|id| reachable(&NodeId(*id)));
            }
        }
        partition
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::metadata_request::MetadataRequestTopic;
    use protocol::messages::register_broker_record::{BrokerEndpoint, RegisterBrokerRecord};
    use protocol::messages::{PartitionRecord, TopicRecord};
    use protocol::{LeaderEpoch, MetadataRecord, Offset};

    use super::*;

    const ID: Uuid = Uuid::from_halves(7, 7);

    /// An image with the live broker 1, the fenced broker 2, and one topic. Broker 1 leads partition 0, and partition 1
    /// has no leader.
    fn image() -> Image {
        let broker = |id: i32, fenced| {
            MetadataRecord::RegisterBroker(RegisterBrokerRecord {
                broker_id: id,
                fenced,
                end_points: vec![BrokerEndpoint {
                    name: "PLAINTEXT".into(),
                    host: format!("b{id}").into(),
                    port: 9092,
                    ..Default::default()
                }],
                ..Default::default()
            })
        };
        let partition = |partition_id, leader| {
            MetadataRecord::Partition(PartitionRecord {
                partition_id,
                topic_id: ID,
                replicas: vec![1, 2],
                isr: vec![1],
                leader,
                leader_epoch: 4,
                partition_epoch: 1,
                ..Default::default()
            })
        };
        let topic = TopicRecord { name: "orders".into(), topic_id: ID, ..Default::default() };
        let records =
            [broker(1, false), broker(2, true), MetadataRecord::Topic(topic), partition(0, 1), partition(1, -1)];
        Image::new().apply(Offset(0), LeaderEpoch(1), &records).0
    }

    fn ask(version: i16, topics: Option<Vec<MetadataRequestTopic>>) -> Outcome {
        let requester =
            Requester { listener: "PLAINTEXT", cluster_id: &Str::EMPTY, auto_create: true, draw: 5, version };
        handle(&image(), requester, &MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() })
    }

    fn named(name: &str) -> MetadataRequestTopic {
        MetadataRequestTopic { name: Some(name.into()), ..Default::default() }
    }

    #[test]
    fn fenced_brokers_are_omitted_and_leaderless_partitions_have_an_error() {
        let response = ask(12, None).response;
        assert_eq!(response.brokers.iter().map(|broker| broker.node_id).collect::<Vec<_>>(), [1]);
        assert_eq!(response.controller_id, 1);
        let partitions = &response.topics[0].partitions;
        assert_eq!((partitions[0].error_code, partitions[0].leader_id, partitions[0].leader_epoch), (0, 1, 4));
        assert_eq!(partitions[0].offline_replicas, [2]);
        assert_eq!((partitions[1].error_code, partitions[1].leader_id), (ErrorCode::LeaderNotAvailable.code(), -1));
    }

    #[test]
    fn a_missing_topic_is_auto_created_and_reported_as_unknown() {
        let outcome = ask(9, Some(vec![named("new"), named("new"), named("a/b"), named("orders")]));
        let codes: Vec<i16> = outcome.response.topics.iter().map(|topic| topic.error_code).collect();
        assert_eq!(codes, [3, 17, 0]);
        assert_eq!(outcome.to_create, ["new"]);
    }

    #[test]
    fn internal_topics_are_not_auto_created() {
        let outcome = ask(9, Some(INTERNAL_TOPICS.iter().map(|name| named(name)).collect()));
        assert!(outcome.response.topics.iter().all(|topic| topic.error_code == 3), "unknown: {outcome:?}");
        assert_eq!(outcome.to_create, [""; 0]);
    }

    #[test]
    fn topic_names_are_ignored_if_the_request_has_topic_ids() {
        let by_id = |id| MetadataRequestTopic { topic_id: id, ..Default::default() };
        let topics = ask(12, Some(vec![named("orders"), by_id(ID), by_id(Uuid::from_halves(1, 1))])).response.topics;
        let codes: Vec<i16> = topics.iter().map(|topic| topic.error_code).collect();
        assert_eq!(codes, [100, 0]);
        assert_eq!(topics[0].name, None);
    }

    #[test]
    fn version_0_lists_live_replicas_only() {
        let topics = ask(0, Some(Vec::new())).response.topics;
        assert_eq!(topics[0].partitions[0].error_code, ErrorCode::ReplicaNotAvailable.code());
        assert_eq!(topics[0].partitions[0].replica_nodes, [1]);
    }
}
