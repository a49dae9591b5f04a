//! Metadata: brokers, topics, partitions and leaders, from this broker's own image, which may lag behind the
//! controller's.

use ::metadata::{Image, PartitionRegistration, TopicImage};
use collections::SortedSet;
pub use log::is_topic_name;
use protocol::messages::metadata_response::{MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic};
use protocol::messages::{MetadataRequest, MetadataResponse};
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ErrorCode, NodeId, Str, Uuid};

use crate::authorizer::{CLUSTER_OPERATIONS, TOPIC_OPERATIONS};

/// The response, and the topics that should be created.
#[derive(Debug)]
pub struct Outcome {
    /// The response can be sent at once. A topic that is being created is unknown until it exists.
    pub response: MetadataResponse,
    /// Valid names of topics that do not exist and may be created.
    pub to_create: Vec<Str>,
}

/// The circumstances of a request.
#[derive(Clone, Copy, Debug)]
pub struct Requester<'a> {
    /// The listener on which the request arrived. The response names the addresses of the same listener.
    pub listener: &'a str,
    pub cluster_id: &'a Str,
    /// Whether this broker may create topics.
    pub auto_create: bool,
    /// Selects the broker that is named as the controller. Any live broker will do, since all of them forward requests.
    pub draw: u32,
    pub version: i16,
}

/// Topics that only Kafka itself should use.
pub(super) const INTERNAL: &[&str] = &[OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC];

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
    let mut lookup = Lookup { image, requester, topics: Vec::new(), to_create: Vec::new() };
    match &request.topics {
        None => lookup.all(),
        Some(topics) if topics.is_empty() && requester.version == 0 => lookup.all(),
        Some(topics) if topics.iter().any(|topic| !topic.topic_id.is_zero()) => {
            if requester.version < 12 {
                for topic in topics {
                    let name = topic.name.clone().unwrap_or_default();
                    lookup.refuse(Some(name), topic.topic_id, ErrorCode::InvalidRequest);
                }
            } else {
                // If the request names any topic by its id, only ids count, and the response contains no names.
                let ids: SortedSet<Uuid> =
                    topics.iter().map(|topic| topic.topic_id).filter(|id| !id.is_zero()).collect();
                for id in ids {
                    lookup.by_id(id);
                }
            }
        }
        Some(topics) if topics.iter().any(|topic| topic.name.is_none()) => {
            for topic in topics {
                let name = topic.name.clone().unwrap_or_default();
                lookup.refuse(Some(name), topic.topic_id, ErrorCode::InvalidRequest);
            }
        }
        Some(topics) => {
            let may_create = requester.auto_create && (requester.version < 4 || request.allow_auto_topic_creation);
            let mut seen = SortedSet::new();
            for name in topics.iter().filter_map(|topic| topic.name.as_ref()) {
                if seen.insert(name) {
                    lookup.by_name(name, may_create);
                }
            }
        }
    }
    let Lookup { mut topics, to_create, .. } = lookup;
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

struct Lookup<'a> {
    image: &'a Image,
    requester: Requester<'a>,
    topics: Vec<MetadataResponseTopic>,
    to_create: Vec<Str>,
}

impl Lookup<'_> {
    fn all(&mut self) {
        let image = self.image;
        for topic in image.topics() {
            self.found(topic);
        }
    }

    fn by_id(&mut self, id: Uuid) {
        match self.image.topic(id).cloned() {
            Some(topic) => self.found(&topic),
            None => self.refuse(None, id, ErrorCode::UnknownTopicId),
        }
    }

    fn by_name(&mut self, name: &Str, may_create: bool) {
        match self.image.topic_named(name).cloned() {
            Some(topic) => self.found(&topic),
            None if !is_topic_name(name) => {
                self.refuse(Some(name.clone()), Uuid::ZERO, ErrorCode::InvalidTopicException)
            }
            None => {
                // The internal topics have their own numbers of partitions and settings. The coordinators create them.
                if may_create && !INTERNAL.contains(&name.as_str()) {
                    self.to_create.push(name.detached());
                }
                self.refuse(Some(name.clone()), Uuid::ZERO, ErrorCode::UnknownTopicOrPartition);
            }
        }
    }

    fn refuse(&mut self, name: Option<Str>, topic_id: Uuid, error: ErrorCode) {
        self.topics.push(MetadataResponseTopic { error_code: error.code(), name, topic_id, ..Default::default() });
    }

    fn found(&mut self, topic: &TopicImage) {
        let partitions = topic.partitions.iter().map(|(index, state)| self.partition(*index, state)).collect();
        self.topics.push(MetadataResponseTopic {
            name: Some(topic.name.clone()),
            topic_id: topic.id,
            is_internal: INTERNAL.contains(&topic.name.as_str()),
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

    /// The brokers 1 and 2, of which 2 is fenced, and a topic whose partition 0 is led by broker 1 and whose partition
    /// 1 has no leader.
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
    fn fenced_brokers_and_missing_leaders_are_not_named() {
        let response = ask(12, None).response;
        assert_eq!(response.brokers.iter().map(|broker| broker.node_id).collect::<Vec<_>>(), [1]);
        assert_eq!(response.controller_id, 1);
        let partitions = &response.topics[0].partitions;
        assert_eq!((partitions[0].error_code, partitions[0].leader_id, partitions[0].leader_epoch), (0, 1, 4));
        assert_eq!(partitions[0].offline_replicas, [2]);
        assert_eq!((partitions[1].error_code, partitions[1].leader_id), (ErrorCode::LeaderNotAvailable.code(), -1));
    }

    #[test]
    fn an_unknown_name_is_created_and_answered_as_unknown() {
        let outcome = ask(9, Some(vec![named("new"), named("new"), named("a/b"), named("orders")]));
        let codes: Vec<i16> = outcome.response.topics.iter().map(|topic| topic.error_code).collect();
        assert_eq!(codes, [3, 17, 0]);
        assert_eq!(outcome.to_create, ["new"]);
    }

    #[test]
    fn internal_topics_are_not_created_on_request() {
        let outcome = ask(9, Some(INTERNAL.iter().map(|name| named(name)).collect()));
        assert!(outcome.response.topics.iter().all(|topic| topic.error_code == 3), "unknown: {outcome:?}");
        assert_eq!(outcome.to_create, [""; 0]);
    }

    #[test]
    fn a_request_with_ids_gets_no_names() {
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
