//! Fetches committed batches from a replica.
//!
//! The requests use Kafka's debugging replica id, so followers respond to them too, and a leader does not count them as
//! this replica's progress.

use std::sync::Arc;

use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::{Chunks, ErrorCode, LeaderEpoch, NodeId, Offset, Str, TopicIdPartition};
use replication::FINAL_EPOCH;
use storage::{Fetching, RepairSource, SourceError};
use transport::client::Channel;

use crate::shard::requests::fetch::DEBUGGING_REPLICA;

/// The maximum size of a response, unless its first batch is larger.
const MAX_FETCH_BYTES: i32 = 1 << 20;

#[derive(Debug, thiserror::Error)]
#[error("{}", .0.name())]
struct Refused(ErrorCode);

pub struct Peer {
    pub node: NodeId,
    /// Whether it is known to have the same committed records.
    pub is_in_sync: bool,
    pub channel: Channel,
    pub fetch_version: i16,
    pub partition: TopicIdPartition,
    pub topic: Str,
    /// The leader epoch in which the attempt began. The peer rejects the requests once its epoch differs.
    pub leader_epoch: LeaderEpoch,
}

impl Peer {
    fn request(&self, from: Offset) -> FetchRequest {
        let partition = FetchPartition {
            partition: self.partition.partition,
            current_leader_epoch: self.leader_epoch.0,
            fetch_offset: from.0,
            partition_max_bytes: MAX_FETCH_BYTES,
            ..Default::default()
        };
        let topic = FetchTopic {
            topic: self.topic.clone(),
            topic_id: self.partition.topic_id,
            partitions: vec![partition],
            ..Default::default()
        };

        let mut request = FetchRequest {
            max_bytes: MAX_FETCH_BYTES,
            session_epoch: FINAL_EPOCH,
            topics: vec![topic],
            ..Default::default()
        };
        if self.fetch_version < 15 {
            request.replica_id = DEBUGGING_REPLICA;
        } else {
            request.replica_state = ReplicaState { replica_id: DEBUGGING_REPLICA, ..Default::default() };
        }
        request
    }

    async fn send(&self, from: Offset) -> Result<Chunks, SourceError> {
        let sent = self.channel.send(self.request(from)).await;
        let mut response = sent.map_err(|error| SourceError::Other(Arc::new(error)))?;

        let data = response.responses.pop().and_then(|mut topic| topic.partitions.pop());
        match (ErrorCode::from_code(data.as_ref().map_or(response.error_code, |data| data.error_code)), data) {
            (ErrorCode::None, Some(data)) => Ok(data.records.unwrap_or_default()),
            (ErrorCode::CorruptMessage, _) => Err(SourceError::Corrupt),
            (error, _) => Err(SourceError::Other(Arc::new(Refused(error)))),
        }
    }
}

impl RepairSource for Peer {
    fn fetch(&self, from: Offset) -> Fetching<'_> {
        Box::pin(self.send(from))
    }
}
