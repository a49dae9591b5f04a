//! Builds DescribeQuorum responses.

use config::Voter;
use protocol::messages::{
    DescribeQuorumRequest, DescribeQuorumResponse, describe_quorum_request, describe_quorum_response as described,
};
use protocol::{ErrorCode, Offset, Str, Uuid};

use super::{Identity, METADATA_TOPIC};

impl Identity {
    /// Describes the quorum as its leader sees it. `description` is `None` on any other node, which responds with
    /// NOT_LEADER_OR_FOLLOWER. Directory ids and listeners are included from version 2 on.
    pub(crate) fn describe_response(
        &self,
        description: Option<&raft::Description>,
        version: i16,
    ) -> DescribeQuorumResponse {
        let replica_state = |replica: &raft::ReplicaDescription| described::ReplicaState {
            replica_id: replica.key.id.0,
            replica_directory_id: if version >= 2 { replica.key.directory } else { Uuid::ZERO },
            log_end_offset: replica.log_end.unwrap_or(Offset::NONE).0,
            last_fetch_timestamp: replica.last_fetch.0,
            last_caught_up_timestamp: replica.last_caught_up.0,
            ..Default::default()
        };
        let mut partition = described::PartitionData { partition_index: 0, ..Default::default() };
        match description {
            Some(description) => {
                partition.leader_id = self.node.0;
                partition.leader_epoch = description.epoch.0;
                partition.high_watermark = description.high_watermark.unwrap_or(Offset::NONE).0;
                partition.current_voters = description.voters.iter().map(replica_state).collect();
                partition.observers = description.observers.iter().map(replica_state).collect();
            }
            None => partition.error_code = ErrorCode::NotLeaderOrFollower.code(),
        }

        let node = |voter: &Voter| described::Node {
            node_id: voter.id.0,
            listeners: vec![described::Listener {
                name: self.listener.clone(),
                host: Str::from(&*voter.address.host),
                port: voter.address.port,
                ..Default::default()
            }],
            ..Default::default()
        };
        DescribeQuorumResponse {
            topics: vec![described::TopicData {
                topic_name: Str::from_static(METADATA_TOPIC),
                partitions: vec![partition],
                ..Default::default()
            }],
            nodes: if version >= 2 { self.voters.with_addresses().iter().map(node).collect() } else { Vec::new() },
            ..Default::default()
        }
    }
}

/// The error response to a request for anything other than the metadata partition. `None` if the request is valid.
pub(crate) fn refuse_other_partitions(request: &DescribeQuorumRequest) -> Option<DescribeQuorumResponse> {
    if let [topic] = &request.topics[..]
        && let [partition] = &topic.partitions[..]
        && (topic.topic_name.as_str(), partition.partition_index) == (METADATA_TOPIC, 0)
    {
        return None;
    }

    let partition = |it: &describe_quorum_request::PartitionData| described::PartitionData {
        partition_index: it.partition_index,
        error_code: ErrorCode::UnknownTopicOrPartition.code(),
        ..Default::default()
    };
    let topic = |it: &describe_quorum_request::TopicData| described::TopicData {
        topic_name: it.topic_name.clone(),
        partitions: it.partitions.iter().map(partition).collect(),
        ..Default::default()
    };
    Some(DescribeQuorumResponse { topics: request.topics.iter().map(topic).collect(), ..Default::default() })
}
