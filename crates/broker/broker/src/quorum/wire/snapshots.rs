//! Converts FetchSnapshot requests and responses (KIP-630).

use protocol::messages::{
    FetchSnapshotRequest, FetchSnapshotResponse, fetch_snapshot_request as fetch, fetch_snapshot_response as fetched,
};
use protocol::{Chunks, ErrorCode, LeaderEpoch, NodeId, Offset, Str};
use raft::{Failure, Piece, SnapshotId, VoterKey};

use super::{Identity, METADATA_TOPIC, header, partition_of, wire_error_code, wire_leader_id};

impl Identity {
    pub(crate) fn snapshot_request(&self, request: &raft::FetchSnapshotRequest) -> FetchSnapshotRequest {
        let SnapshotId { end, epoch } = request.snapshot;
        let partition = fetch::PartitionSnapshot {
            partition: 0,
            current_leader_epoch: request.epoch.0,
            snapshot_id: fetch::SnapshotId { end_offset: end.0, epoch: epoch.0, ..Default::default() },
            position: i64::try_from(request.position).unwrap_or(i64::MAX),
            replica_directory_id: request.replica.directory,
            ..Default::default()
        };
        let name = Str::from_static(METADATA_TOPIC);
        FetchSnapshotRequest {
            cluster_id: Some(self.cluster_id.clone()),
            replica_id: request.replica.id.0,
            max_bytes: i32::try_from(request.max_bytes).unwrap_or(i32::MAX),
            topics: vec![fetch::TopicSnapshot { name, partitions: vec![partition], ..Default::default() }],
            ..Default::default()
        }
    }

    /// Reads a request, or returns the error for the whole request.
    pub(crate) fn read_snapshot_request(
        &self,
        request: &FetchSnapshotRequest,
    ) -> Result<raft::FetchSnapshotRequest, ErrorCode> {
        self.check_cluster(request.cluster_id.as_ref())?;
        let [topic] = &request.topics[..] else { return Err(ErrorCode::InvalidRequest) };
        let [partition] = &topic.partitions[..] else { return Err(ErrorCode::InvalidRequest) };
        if (&*topic.name, partition.partition) != (METADATA_TOPIC, 0) {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        let requested = &partition.snapshot_id;
        Ok(raft::FetchSnapshotRequest {
            replica: VoterKey { id: NodeId(request.replica_id), directory: partition.replica_directory_id },
            epoch: LeaderEpoch(partition.current_leader_epoch),
            snapshot: SnapshotId { end: Offset(requested.end_offset), epoch: LeaderEpoch(requested.epoch) },
            // A negative position is out of range, like one after the end.
            position: u64::try_from(partition.position).unwrap_or(u64::MAX),
            max_bytes: u32::try_from(request.max_bytes).unwrap_or(0),
        })
    }

    pub(crate) fn snapshot_response(
        &self,
        response: &raft::FetchSnapshotResponse,
        piece: Chunks,
        version: i16,
    ) -> FetchSnapshotResponse {
        let raft::Header { error, epoch, leader } = response.header;
        let SnapshotId { end, epoch: snapshot_epoch } = response.snapshot;
        let mut partition = fetched::PartitionSnapshot {
            index: 0,
            error_code: wire_error_code(error),
            snapshot_id: fetched::SnapshotId { end_offset: end.0, epoch: snapshot_epoch.0, ..Default::default() },
            size: i64::try_from(response.size).unwrap_or(i64::MAX),
            position: i64::try_from(response.position).unwrap_or(i64::MAX),
            unaligned_records: Some(piece),
            ..Default::default()
        };
        partition.current_leader.leader_id = wire_leader_id(leader);
        partition.current_leader.leader_epoch = epoch.0;

        let mut node_endpoints = Vec::new();
        if let Some(leader) = leader
            && version >= 1
            && let Some(voter) = self.voter(leader)
        {
            node_endpoints.push(fetched::NodeEndpoint {
                node_id: voter.id.0,
                host: Str::from(&*voter.address.host),
                port: voter.address.port,
                ..Default::default()
            });
        }

        let name = Str::from_static(METADATA_TOPIC);
        FetchSnapshotResponse {
            topics: vec![fetched::TopicSnapshot { name, partitions: vec![partition], ..Default::default() }],
            node_endpoints,
            ..Default::default()
        }
    }

    pub(crate) fn read_snapshot_response(response: FetchSnapshotResponse) -> Result<raft::Response, Failure> {
        let top_level_error = response.error_code;
        let partition = match <[_; 1]>::try_from(response.topics) {
            Ok([topic]) if &*topic.name == METADATA_TOPIC => {
                <[_; 1]>::try_from(topic.partitions).map(|[partition]| partition).map_err(|_| ErrorCode::InvalidRequest)
            }
            _ => Err(ErrorCode::InvalidRequest),
        };
        let (partition, error) = partition_of(top_level_error, partition, |partition| partition.error_code)?;

        let leader = &partition.current_leader;
        let snapshot_id = &partition.snapshot_id;
        Ok(raft::Response::FetchSnapshot(raft::FetchSnapshotResponse {
            header: header(error, leader.leader_epoch, leader.leader_id),
            snapshot: SnapshotId { end: Offset(snapshot_id.end_offset), epoch: LeaderEpoch(snapshot_id.epoch) },
            size: u64::try_from(partition.size).unwrap_or(0),
            position: u64::try_from(partition.position).unwrap_or(0),
            piece: Piece::Bytes(partition.unaligned_records.unwrap_or_default()),
        }))
    }
}
