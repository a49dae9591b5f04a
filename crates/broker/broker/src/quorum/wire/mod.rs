//! Converts between the state machine's messages and Kafka's: Vote 0-2, BeginQuorumEpoch and EndQuorumEpoch 0-1, and
//! Fetch 17-18 (older versions can be read). DescribeQuorum 0-2 is in [`describe`], FetchSnapshot 0-1 in `snapshots`,
//! and the voter changes are in `changes`.
//!
//! A method such as `vote_request` builds Kafka's message, and `read_vote_request` converts it back. Reading also
//! validates what the state machine never sees: the cluster id, the topic, and that there is exactly one partition.

mod changes;
pub mod describe;
mod snapshots;
#[cfg(test)]
mod tests;

use std::time::Duration;

use config::Voter;
use protocol::messages::{
    BeginQuorumEpochRequest, BeginQuorumEpochResponse, EndQuorumEpochRequest, EndQuorumEpochResponse, FetchRequest,
    FetchResponse, VoteRequest, VoteResponse, begin_quorum_epoch_request as begin,
    begin_quorum_epoch_response as began, end_quorum_epoch_request as end, end_quorum_epoch_response as ended,
    fetch_request as fetch, fetch_response as fetched, vote_request as vote, vote_response as voted,
};
pub use protocol::topics::METADATA_TOPIC;
use protocol::{Chunks, ErrorCode, LeaderEpoch, NodeId, Offset, Str, Uuid};
use raft::{EpochEnd, Failure, Header, Records, SnapshotId, VoterKey};
use runtime::Address;

use super::records;
use super::voters::SharedVoterSet;

/// The facts about this node and its cluster that are needed to build and validate the quorum's messages.
#[derive(Clone, Debug)]
pub struct Identity {
    pub cluster_id: Str,
    pub node: NodeId,
    /// The voters and their addresses.
    pub voters: SharedVoterSet,
    /// The name of the controller listener.
    pub listener: Str,
    /// `controller.quorum.request.timeout.ms`.
    pub request_timeout: Duration,
}

/// The data of the metadata partition in a message, or INVALID_REQUEST if the message has anything else.
macro_rules! only_partition {
    ($topics:expr) => {
        match $topics.as_slice() {
            [topic] if &*topic.topic_name == METADATA_TOPIC => match topic.partitions.as_slice() {
                [partition] if partition.partition_index == 0 => Ok(partition),
                _ => Err(ErrorCode::InvalidRequest),
            },
            _ => Err(ErrorCode::InvalidRequest),
        }
    };
}

/// A topic list that contains only the metadata partition.
macro_rules! one_topic {
    ($module:ident, $partition:expr) => {
        vec![$module::TopicData {
            topic_name: Str::from_static(METADATA_TOPIC),
            partitions: vec![$partition],
            ..Default::default()
        }]
    };
}

/// The `node_endpoints` of a response: the leader's address, if it is known and the response version has that field.
macro_rules! endpoints {
    ($identity:expr, $module:ident, $leader:expr, $version_has_field:expr) => {
        if let Some(leader) = $leader
            && $version_has_field
            && let Some(voter) = $identity.voter(leader)
        {
            vec![$module::NodeEndpoint {
                node_id: voter.id.0,
                host: Str::from(&*voter.address.host),
                port: voter.address.port.into(),
                ..Default::default()
            }]
        } else {
            Vec::new()
        }
    };
}

impl Identity {
    fn voter(&self, node: NodeId) -> Option<Voter> {
        self.voters.address(node).map(|address| Voter { id: node, address })
    }

    fn check_cluster(&self, cluster_id: Option<&Str>) -> Result<(), ErrorCode> {
        match cluster_id {
            Some(theirs) if *theirs != self.cluster_id => Err(ErrorCode::InconsistentClusterId),
            _ => Ok(()),
        }
    }

    /// The voter for which a request is meant. Old versions lack that field, so it defaults to this node.
    fn voter_key(&self, id: i32, directory: Uuid) -> VoterKey {
        VoterKey { id: if id < 0 { self.node } else { NodeId(id) }, directory }
    }

    // Vote.

    pub fn vote_request(&self, request: &raft::VoteRequest) -> VoteRequest {
        let partition = vote::PartitionData {
            partition_index: 0,
            replica_epoch: request.epoch.0,
            replica_id: request.candidate.id.0,
            replica_directory_id: request.candidate.directory,
            voter_directory_id: request.voter_key.directory,
            last_offset_epoch: request.last_epoch.0,
            last_offset: request.last_offset.0,
            pre_vote: request.pre_vote,
            ..Default::default()
        };
        VoteRequest {
            cluster_id: Some(self.cluster_id.clone()),
            voter_id: request.voter_key.id.0,
            topics: one_topic!(vote, partition),
            ..Default::default()
        }
    }

    /// Reads a request, or returns the error for the whole request.
    pub(crate) fn read_vote_request(&self, request: &VoteRequest) -> Result<raft::VoteRequest, ErrorCode> {
        self.check_cluster(request.cluster_id.as_ref())?;
        let partition = only_partition!(request.topics)?;
        Ok(raft::VoteRequest {
            epoch: LeaderEpoch(partition.replica_epoch),
            candidate: VoterKey { id: NodeId(partition.replica_id), directory: partition.replica_directory_id },
            voter_key: self.voter_key(request.voter_id, partition.voter_directory_id),
            last_epoch: LeaderEpoch(partition.last_offset_epoch),
            last_offset: Offset(partition.last_offset),
            pre_vote: partition.pre_vote,
        })
    }

    pub fn vote_response(&self, response: &raft::VoteResponse, version: i16) -> VoteResponse {
        let Header { error, epoch, leader } = response.header;
        let partition = voted::PartitionData {
            partition_index: 0,
            error_code: wire_error_code(error),
            leader_id: wire_leader_id(leader),
            leader_epoch: epoch.0,
            vote_granted: response.granted,
            ..Default::default()
        };
        VoteResponse {
            topics: one_topic!(voted, partition),
            node_endpoints: endpoints!(self, voted, leader, version >= 1),
            ..Default::default()
        }
    }

    pub(crate) fn read_vote_response(response: &VoteResponse) -> Result<raft::Response, Failure> {
        let partition = only_partition!(response.topics);
        let (partition, error) = partition_of(response.error_code, partition, |partition| partition.error_code)?;
        let header = header(error, partition.leader_epoch, partition.leader_id);
        Ok(raft::Response::Vote(raft::VoteResponse { header, granted: partition.vote_granted }))
    }

    // BeginQuorumEpoch.

    pub fn begin_request(&self, request: &raft::BeginRequest) -> BeginQuorumEpochRequest {
        let partition = begin::PartitionData {
            partition_index: 0,
            voter_directory_id: request.voter_key.directory,
            leader_id: request.leader.0,
            leader_epoch: request.epoch.0,
            ..Default::default()
        };
        let leader_endpoints = self.voter(self.node).map_or_else(Vec::new, |voter| {
            vec![begin::LeaderEndpoint {
                name: self.listener.clone(),
                host: Str::from(&*voter.address.host),
                port: voter.address.port,
                ..Default::default()
            }]
        });
        BeginQuorumEpochRequest {
            cluster_id: Some(self.cluster_id.clone()),
            voter_id: request.voter_key.id.0,
            topics: one_topic!(begin, partition),
            leader_endpoints,
            ..Default::default()
        }
    }

    /// Reads a request, or returns the error for the whole request.
    pub(crate) fn read_begin_request(
        &self,
        request: &BeginQuorumEpochRequest,
    ) -> Result<raft::BeginRequest, ErrorCode> {
        self.check_cluster(request.cluster_id.as_ref())?;
        let partition = only_partition!(request.topics)?;
        // The voter set in this node's log may lack the leader, or have an outdated address for it.
        let leader = NodeId(partition.leader_id);
        if (self.voters.kraft_version() > 0 || self.voters.address(leader).is_none())
            && let Some(endpoint) = request.leader_endpoints.iter().find(|endpoint| endpoint.name == self.listener)
        {
            self.voters.learn(leader, Address::new(&*endpoint.host, endpoint.port));
        }

        Ok(raft::BeginRequest {
            epoch: LeaderEpoch(partition.leader_epoch),
            leader: NodeId(partition.leader_id),
            voter_key: self.voter_key(request.voter_id, partition.voter_directory_id),
        })
    }

    pub fn begin_response(&self, response: Header, version: i16) -> BeginQuorumEpochResponse {
        let partition = began::PartitionData {
            partition_index: 0,
            error_code: wire_error_code(response.error),
            leader_id: wire_leader_id(response.leader),
            leader_epoch: response.epoch.0,
            ..Default::default()
        };
        BeginQuorumEpochResponse {
            topics: one_topic!(began, partition),
            node_endpoints: endpoints!(self, began, response.leader, version >= 1),
            ..Default::default()
        }
    }

    pub(crate) fn read_begin_response(response: &BeginQuorumEpochResponse) -> Result<raft::Response, Failure> {
        let partition = only_partition!(response.topics);
        let (partition, error) = partition_of(response.error_code, partition, |partition| partition.error_code)?;
        Ok(raft::Response::Begin(header(error, partition.leader_epoch, partition.leader_id)))
    }

    // EndQuorumEpoch.

    pub(crate) fn end_request(&self, request: &raft::EndRequest) -> EndQuorumEpochRequest {
        let candidate = |node: &NodeId| end::ReplicaInfo {
            candidate_id: node.0,
            candidate_directory_id: Uuid::ZERO,
            ..Default::default()
        };
        let partition = end::PartitionData {
            partition_index: 0,
            leader_id: request.leader.0,
            leader_epoch: request.epoch.0,
            preferred_candidates: request.preferred_successors.iter().map(candidate).collect(),
            ..Default::default()
        };
        EndQuorumEpochRequest {
            cluster_id: Some(self.cluster_id.clone()),
            topics: one_topic!(end, partition),
            ..Default::default()
        }
    }

    /// Reads a request, or returns the error for the whole request.
    pub(crate) fn read_end_request(&self, request: &EndQuorumEpochRequest) -> Result<raft::EndRequest, ErrorCode> {
        self.check_cluster(request.cluster_id.as_ref())?;
        let partition = only_partition!(request.topics)?;
        let candidates = partition.preferred_candidates.iter().map(|candidate| candidate.candidate_id);
        let successors = partition.preferred_successors.iter().copied();
        Ok(raft::EndRequest {
            epoch: LeaderEpoch(partition.leader_epoch),
            leader: NodeId(partition.leader_id),
            preferred_successors: candidates.chain(successors).map(NodeId).collect(),
        })
    }

    pub(crate) fn end_response(&self, response: Header, version: i16) -> EndQuorumEpochResponse {
        let partition = ended::PartitionData {
            partition_index: 0,
            error_code: wire_error_code(response.error),
            leader_id: wire_leader_id(response.leader),
            leader_epoch: response.epoch.0,
            ..Default::default()
        };
        EndQuorumEpochResponse {
            topics: one_topic!(ended, partition),
            node_endpoints: endpoints!(self, ended, response.leader, version >= 1),
            ..Default::default()
        }
    }

    pub(crate) fn read_end_response(response: &EndQuorumEpochResponse) -> Result<raft::Response, Failure> {
        let partition = only_partition!(response.topics);
        let (partition, error) = partition_of(response.error_code, partition, |partition| partition.error_code)?;
        Ok(raft::Response::End(header(error, partition.leader_epoch, partition.leader_id)))
    }

    // Fetch.

    pub fn fetch_request(&self, request: &raft::FetchRequest) -> FetchRequest {
        let partition = fetch::FetchPartition {
            partition: 0,
            current_leader_epoch: request.epoch.0,
            fetch_offset: request.offset.0,
            last_fetched_epoch: request.last_epoch.0,
            log_start_offset: -1,
            partition_max_bytes: 0,
            replica_directory_id: request.replica.directory,
            high_watermark: request.high_watermark.unwrap_or(Offset::NONE).0,
            ..Default::default()
        };
        let topic =
            fetch::FetchTopic { topic_id: Uuid::METADATA_TOPIC, partitions: vec![partition], ..Default::default() };
        let replica_state = fetch::ReplicaState { replica_id: request.replica.id.0, ..Default::default() };
        FetchRequest {
            cluster_id: Some(self.cluster_id.clone()),
            replica_state,
            max_wait_ms: i32::try_from(request.max_wait_ms).unwrap_or(i32::MAX),
            max_bytes: i32::try_from(request.max_bytes).unwrap_or(i32::MAX),
            topics: vec![topic],
            ..Default::default()
        }
    }

    /// Reads a request, or returns the error for the whole request.
    pub(crate) fn read_fetch_request(&self, request: &FetchRequest) -> Result<raft::FetchRequest, ErrorCode> {
        self.check_cluster(request.cluster_id.as_ref())?;
        let [topic] = request.topics.as_slice() else { return Err(ErrorCode::InvalidRequest) };
        if topic.topic_id != Uuid::METADATA_TOPIC && &*topic.topic != METADATA_TOPIC {
            return Err(ErrorCode::InvalidRequest);
        }
        let [partition] = topic.partitions.as_slice() else { return Err(ErrorCode::InvalidRequest) };
        if partition.partition != 0 {
            return Err(ErrorCode::InvalidRequest);
        }

        // Version 15 moved the replica id into `replica_state`. The field that a version lacks is -1.
        let replica = request.replica_state.replica_id.max(request.replica_id);
        Ok(raft::FetchRequest {
            replica: VoterKey { id: NodeId(replica), directory: partition.replica_directory_id },
            epoch: LeaderEpoch(partition.current_leader_epoch),
            offset: Offset(partition.fetch_offset),
            last_epoch: LeaderEpoch(partition.last_fetched_epoch),
            // In older versions this field defaults to the largest offset, so the leader never responds early just
            // to report a new high watermark.
            high_watermark: Some(Offset(partition.high_watermark)).filter(|offset| offset.0 >= 0),
            max_wait_ms: u32::try_from(request.max_wait_ms).unwrap_or(0),
            max_bytes: u32::try_from(request.max_bytes).unwrap_or(0),
        })
    }

    pub fn fetch_response(&self, response: &raft::FetchResponse, records: Chunks, version: i16) -> FetchResponse {
        let Header { error, epoch, leader } = response.header;
        let mut partition = fetched::PartitionData {
            partition_index: 0,
            error_code: wire_error_code(error),
            high_watermark: response.high_watermark.unwrap_or(Offset::NONE).0,
            log_start_offset: response.log_start.0,
            records: Some(records),
            ..Default::default()
        };
        partition.current_leader.leader_id = wire_leader_id(leader);
        partition.current_leader.leader_epoch = epoch.0;
        if let Some(diverging) = response.diverging {
            partition.diverging_epoch.epoch = diverging.epoch.0;
            partition.diverging_epoch.end_offset = diverging.end.0;
        }
        if let Some(snapshot) = response.snapshot {
            partition.snapshot_id.end_offset = snapshot.end.0;
            partition.snapshot_id.epoch = snapshot.epoch.0;
        }

        let topic = fetched::FetchableTopicResponse {
            topic: Str::from_static(METADATA_TOPIC),
            topic_id: Uuid::METADATA_TOPIC,
            partitions: vec![partition],
            ..Default::default()
        };
        FetchResponse {
            responses: vec![topic],
            node_endpoints: endpoints!(self, fetched, leader, version >= 16),
            ..Default::default()
        }
    }

    /// The response to a Fetch that is refused as a whole.
    pub(crate) fn fetch_error(error: ErrorCode) -> FetchResponse {
        FetchResponse { error_code: error.code(), ..Default::default() }
    }

    pub(crate) fn read_fetch_response(response: FetchResponse) -> Result<raft::Response, Failure> {
        let top_level_error = response.error_code;
        let partition = match <[_; 1]>::try_from(response.responses) {
            Ok([topic]) if topic.topic_id == Uuid::METADATA_TOPIC || &*topic.topic == METADATA_TOPIC => {
                <[_; 1]>::try_from(topic.partitions).map(|[partition]| partition).map_err(|_| ErrorCode::InvalidRequest)
            }
            _ => Err(ErrorCode::InvalidRequest),
        };
        let (partition, error) = partition_of(top_level_error, partition, |partition| partition.error_code)?;

        let leader = &partition.current_leader;
        let diverging = &partition.diverging_epoch;
        let snapshot = &partition.snapshot_id;
        let known = |offset: i64| Some(Offset(offset)).filter(|offset| offset.0 >= 0);
        Ok(raft::Response::Fetch(raft::FetchResponse {
            header: header(error, leader.leader_epoch, leader.leader_id),
            high_watermark: known(partition.high_watermark),
            diverging: (diverging.epoch >= 0)
                .then_some(EpochEnd { epoch: LeaderEpoch(diverging.epoch), end: Offset(diverging.end_offset) }),
            snapshot: (snapshot.epoch >= 0 && snapshot.end_offset >= 0)
                .then_some(SnapshotId { end: Offset(snapshot.end_offset), epoch: LeaderEpoch(snapshot.epoch) }),
            log_start: Offset(partition.log_start_offset),
            records: partition
                .records
                .filter(|records| !records.is_empty())
                .map_or(Records::None, records::validate_fetched),
        }))
    }
}

/// Records the leader's address from a Fetch response, unless it is already known.
pub(super) fn learn_endpoints(voters: &SharedVoterSet, response: &FetchResponse) {
    for endpoint in &response.node_endpoints {
        let (node, Ok(port)) = (NodeId(endpoint.node_id), u16::try_from(endpoint.port)) else { continue };
        let known = voters.address(node);
        if known.is_none_or(|known| (&*known.host, known.port) != (&*endpoint.host, port)) {
            voters.learn(node, Address::new(&*endpoint.host, port));
        }
    }
}

fn header(error: Option<raft::ErrorCode>, epoch: i32, leader: i32) -> Header {
    Header { error, epoch: LeaderEpoch(epoch), leader: Some(NodeId(leader)).filter(|leader| leader.0 >= 0) }
}

fn wire_leader_id(leader: Option<NodeId>) -> i32 {
    leader.unwrap_or(NodeId::NONE).0
}

/// Returns the partition of a response, with its error. If the response has a top-level error, or a partition error
/// that the state machine does not know, the request counts as failed: the sender backs off and retries it.
fn partition_of<P>(
    top_level_error: i16,
    partition: Result<P, ErrorCode>,
    error_code: impl Fn(&P) -> i16,
) -> Result<(P, Option<raft::ErrorCode>), Failure> {
    if top_level_error == ErrorCode::InconsistentClusterId.code() {
        tracing::warn!("a controller has another `cluster.id`, or a metadata log that was started on an empty disk");
        return Err(Failure::Disconnected);
    }
    if top_level_error != 0 {
        tracing::warn!(error = top_level_error, "a node of the quorum refuses a request");
        return Err(Failure::Disconnected);
    }

    let partition = partition.map_err(|_| Failure::Disconnected)?;
    match error_code(&partition) {
        0 => Ok((partition, None)),
        code => match ERRORS.iter().find(|(_, wire)| wire.code() == code) {
            Some((error, _)) => Ok((partition, Some(*error))),
            None => Err(Failure::Disconnected),
        },
    }
}

fn wire_error_code(error: Option<raft::ErrorCode>) -> i16 {
    let wire = error.and_then(|error| ERRORS.iter().find(|(known, _)| *known == error));
    wire.map_or(0, |(_, wire)| wire.code())
}

/// The state machine's errors, each with Kafka's error code for it.
const ERRORS: [(raft::ErrorCode, ErrorCode); 8] = [
    (raft::ErrorCode::FencedLeaderEpoch, ErrorCode::FencedLeaderEpoch),
    (raft::ErrorCode::UnknownLeaderEpoch, ErrorCode::UnknownLeaderEpoch),
    (raft::ErrorCode::NotLeaderOrFollower, ErrorCode::NotLeaderOrFollower),
    (raft::ErrorCode::InvalidRequest, ErrorCode::InvalidRequest),
    (raft::ErrorCode::InvalidVoterKey, ErrorCode::InvalidVoterKey),
    (raft::ErrorCode::BrokerNotAvailable, ErrorCode::BrokerNotAvailable),
    (raft::ErrorCode::SnapshotNotFound, ErrorCode::SnapshotNotFound),
    (raft::ErrorCode::PositionOutOfRange, ErrorCode::PositionOutOfRange),
];
