//! What a client knows of its cluster: brokers, topics and leaders.
//!
//! The cached leader epoch of a partition never decreases while its topic keeps its id, so a broker with stale metadata
//! cannot replace a newer leader.

use std::collections::BTreeMap;

use protocol::messages::MetadataResponse;
use protocol::messages::metadata_response::MetadataResponseTopic;
use protocol::{ErrorCode, LeaderEpoch, NodeId, Str, Uuid};
use runtime::Address;

/// An immutable, shared snapshot of a cluster's metadata.
#[derive(Clone, Default, Debug)]
pub struct Metadata {
    /// The cluster's id, if known.
    pub cluster_id: Option<Str>,
    /// The node for administrative requests: the active controller, or a broker that forwards them.
    pub controller: Option<NodeId>,
    /// The live brokers and their addresses.
    pub brokers: BTreeMap<NodeId, Address>,
    /// The topics that the client asked for.
    pub topics: BTreeMap<Str, TopicMetadata>,
}

/// What is known of a topic.
#[derive(Clone, PartialEq, Debug)]
pub struct TopicMetadata {
    /// Its id; zero if unknown.
    pub id: Uuid,
    /// Why the topic is unavailable, or `ErrorCode::None`.
    pub error: ErrorCode,
    /// Its partitions by number.
    pub partitions: BTreeMap<i32, PartitionMetadata>,
}

/// What is known of a partition.
#[derive(Clone, PartialEq, Debug)]
pub struct PartitionMetadata {
    /// `LeaderNotAvailable` while there is no leader.
    pub error: ErrorCode,
    /// The leader; [`NodeId::NONE`] if there is none.
    pub leader: NodeId,
    /// The leader's epoch.
    pub leader_epoch: LeaderEpoch,
    /// The brokers with a replica.
    pub replicas: Vec<NodeId>,
    /// The brokers whose replicas are in sync.
    pub isr: Vec<NodeId>,
}

impl Metadata {
    /// A partition, if it is known.
    pub fn partition(&self, topic: &str, partition: i32) -> Option<&PartitionMetadata> {
        self.topics.get(topic)?.partitions.get(&partition)
    }

    /// The leader of a partition and its epoch, if there is one.
    pub fn leader(&self, topic: &str, partition: i32) -> Option<(NodeId, LeaderEpoch)> {
        let partition = self.partition(topic, partition)?;
        Some((partition.leader, partition.leader_epoch)).filter(|(leader, _)| !leader.is_none())
    }

    /// The name of the topic with this id.
    pub fn topic_of(&self, id: Uuid) -> Option<&Str> {
        self.topics.iter().find(|(_, topic)| topic.id == id).map(|(name, _)| name)
    }

    /// These metadata, updated by a response. Topics that the response does not name stay as they are.
    #[must_use]
    pub fn updated(&self, response: &MetadataResponse) -> Self {
        let mut next = self.clone();
        next.cluster_id = response.cluster_id.as_ref().map(Str::detached).or(next.cluster_id);
        next.controller = Some(NodeId(response.controller_id)).filter(|controller| !controller.is_none());
        if !response.brokers.is_empty() {
            let broker = |broker: &protocol::messages::metadata_response::MetadataResponseBroker| {
                (NodeId(broker.node_id), address(&broker.host, broker.port))
            };
            next.brokers = response.brokers.iter().map(broker).collect();
        }
        for topic in &response.topics {
            let Some(name) = &topic.name else { continue };
            let known = next.topics.get(name.as_str());
            let merged = merge(known, topic);
            next.topics.insert(Str::interned(name), merged);
        }
        next
    }

    /// Whether this leader, which a Produce or Fetch response named, is newer than the known one.
    pub fn is_newer_leader(
        &self,
        topic: &str,
        partition: i32,
        leader: NodeId,
        epoch: LeaderEpoch,
        endpoint: Option<&Address>,
    ) -> bool {
        self.partition(topic, partition).is_some_and(|known| {
            !leader.is_none()
                && epoch > known.leader_epoch
                && (endpoint.is_some() || self.brokers.contains_key(&leader))
        })
    }

    /// Replaces the leader of a partition.
    pub fn set_leader(
        &mut self,
        topic: &str,
        partition: i32,
        leader: NodeId,
        epoch: LeaderEpoch,
        endpoint: Option<Address>,
    ) {
        if let Some(known) = self.topics.get_mut(topic).and_then(|topic| topic.partitions.get_mut(&partition)) {
            known.leader = leader;
            known.leader_epoch = epoch;
        }
        if let Some(endpoint) = endpoint {
            self.brokers.insert(leader, endpoint);
        }
    }
}

/// The address for a host and port as they are in responses.
pub(crate) fn address(host: &str, port: i32) -> Address {
    Address::new(host, u16::try_from(port).unwrap_or(0))
}

fn merge(known: Option<&TopicMetadata>, topic: &MetadataResponseTopic) -> TopicMetadata {
    let error = ErrorCode::from_code(topic.error_code);
    let same = known.filter(|known| known.id == topic.topic_id || topic.topic_id.is_zero());
    if !error.is_ok() && topic.partitions.is_empty() {
        // Keep the known partitions, because the broker's metadata may just be stale. If the topic was deleted, its
        // leaders will respond with errors.
        return match same {
            Some(known) => TopicMetadata { error, ..known.clone() },
            None => TopicMetadata { id: topic.topic_id, error, partitions: BTreeMap::new() },
        };
    }

    let partitions = topic.partitions.iter().map(|partition| {
        let index = partition.partition_index;
        let nodes = |ids: &[i32]| ids.iter().copied().map(NodeId).collect();
        let new = PartitionMetadata {
            error: ErrorCode::from_code(partition.error_code),
            leader: NodeId(partition.leader_id),
            leader_epoch: LeaderEpoch(partition.leader_epoch),
            replicas: nodes(&partition.replica_nodes),
            isr: nodes(&partition.isr_nodes),
        };
        let old = same.and_then(|known| known.partitions.get(&index));
        match old {
            Some(old) if !new.leader_epoch.is_none() && new.leader_epoch < old.leader_epoch => (index, old.clone()),
            _ => (index, new),
        }
    });
    TopicMetadata { id: topic.topic_id, error, partitions: partitions.collect() }
}
