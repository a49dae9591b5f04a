//! Fetches committed batches from another in-sync replica.
//!
//! The requests have Kafka's replica id for debugging. Followers respond to them too, and a leader does not take them
//! for this replica's progress.

use std::sync::Arc;

use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::{Chunks, ErrorCode, LeaderEpoch, NodeId, Offset, Str, TopicIdPartition};
use replication::FINAL_EPOCH;
use storage::{Fetching, RepairSource, SourceError};
use transport::client::Channel;

use crate::shard::requests::fetch::DEBUGGING_REPLICA;

/// The most bytes of a response, unless its first batch is larger.
const FETCH_BYTES: i32 = 1 << 20;

#[derive(Debug, thiserror::Error)]
#[error("{}", .0.name())]
struct Refused(ErrorCode);

pub struct Peer {
    pub node: NodeId,
    pub channel: Channel,
    pub fetch_version: i16,
    pub partition: TopicIdPartition,
    pub topic: Str,
    /// The epoch in which both replicas are in the ISR. In another one the peer refuses.
    pub leader_epoch: LeaderEpoch,
}

impl Peer {
    fn request(&self, from: Offset) -> FetchRequest {
        let partition = FetchPartition {
            partition: self.partition.partition,
            current_leader_epoch: self.leader_epoch.0,
            fetch_offset: from.0,
            partition_max_bytes: FETCH_BYTES,
            ..Default::default()
        };
        let topic = FetchTopic {
            topic: self.topic.clone(),
            topic_id: self.partition.topic_id,
            partitions: vec![partition],
            ..Default::default()
        };

        let mut request = FetchRequest {
            max_bytes: FETCH_BYTES,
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
        let mut response =
            self.channel.send(self.request(from)).await.map_err(|error| Arc::new(error) as SourceError)?;
        let data = response.responses.pop().and_then(|mut topic| topic.partitions.pop());
        match data {
            Some(data) if data.error_code == ErrorCode::None.code() => Ok(data.records.unwrap_or_default()),
            Some(data) => Err(Arc::new(Refused(ErrorCode::from_code(data.error_code)))),
            None => Err(Arc::new(Refused(ErrorCode::from_code(response.error_code)))),
        }
    }
}

impl RepairSource for Peer {
    fn fetch(&self, from: Offset) -> Fetching<'_> {
        Box::pin(self.send(from))
    }
}
