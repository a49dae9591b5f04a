//! OffsetForLeaderEpoch: returns the end offset of a leader epoch. Consumers use it to detect log truncation after a
//! leader change (KIP-320).

use protocol::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};
use protocol::{ErrorCode, LeaderEpoch, Offset, Uuid};
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::lookup::find_partition;
use super::scatter::{PartitionOutcome, ShardRequests, respond_when_complete};
use super::{HandlerContext, decode_request};
use crate::shard::ShardMessage;
use crate::shard::requests::offsets::EpochEnd;

/// Starts an OffsetForLeaderEpoch request.
pub fn call(broker: &HandlerContext, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
    let Some(request) = decode_request::<OffsetForLeaderEpochRequest>(context, frame) else {
        return ServiceResponse::CLOSE;
    };
    let image = broker.image.load();
    let mut partitions: Vec<PartitionOutcome<(LeaderEpoch, Offset)>> = Vec::new();
    let mut requests = ShardRequests::new(&broker.shards);
    for topic in &request.topics {
        for requested in &topic.partitions {
            let mut outcome = None;
            match find_partition(&image, false, &topic.topic, Uuid::ZERO, requested.partition) {
                Err(error) => outcome = Some(Err(error)),
                Ok(resolved) => {
                    let shard_request = EpochEnd {
                        part: partitions.len(),
                        partition: resolved.id,
                        current_leader_epoch: LeaderEpoch(requested.current_leader_epoch),
                        leader_epoch: LeaderEpoch(requested.leader_epoch),
                    };
                    requests.add(&broker.shards, &resolved, shard_request);
                }
            }
            partitions.push(PartitionOutcome { topic: topic.topic.clone(), partition: requested.partition, outcome });
        }
    }

    let responses = requests.submit(&broker.shards, |parts, reply| ShardMessage::EpochEnds { parts, reply });
    respond_when_complete(context, partitions, responses, respond)
}

fn respond(context: &RequestContext, partitions: &[PartitionOutcome<(LeaderEpoch, Offset)>]) -> Reply {
    let mut response = OffsetForLeaderEpochResponse::default();
    for part in partitions {
        let (error, (epoch, end)) = match part.outcome {
            Some(Ok(found)) => (ErrorCode::None, found),
            Some(Err(error)) => (error, (LeaderEpoch::NONE, Offset::NONE)),
            None => (ErrorCode::UnknownServerError, (LeaderEpoch::NONE, Offset::NONE)),
        };
        let result = EpochEndOffset {
            error_code: error.code(),
            partition: part.partition,
            leader_epoch: epoch.0,
            end_offset: end.0,
            ..Default::default()
        };

        match response.topics.last_mut().filter(|topic| topic.topic == part.topic) {
            Some(topic) => topic.partitions.push(result),
            None => response.topics.push(OffsetForLeaderTopicResult {
                topic: part.topic.clone(),
                partitions: vec![result],
                ..Default::default()
            }),
        }
    }
    context.reply(&response)
}
