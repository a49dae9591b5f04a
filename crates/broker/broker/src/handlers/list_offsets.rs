//! ListOffsets: the start and the end of a log, and offsets by time.

use collections::SortedMap;
use protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use protocol::{ErrorCode, LeaderEpoch, Timestamp, Uuid};
use replication::{ListOffsets, ListedOffset, ReadLimit};
use runtime::Post;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::lookup::{Named, find};
use super::scatter::{PartitionOutcome, ShardGone, ShardRequests, respond_when_complete};
use super::{HandlerContext, READ_COMMITTED, read};
use crate::shard::requests::offsets::{ListOffset, OffsetReply};
use crate::shard::{ShardMessage, Shards};

/// `ReplicaId` of consumers.
const CONSUMER: i32 = -1;
/// `ReplicaId` of debugging tools: any replica responds, up to the end of its log.
const DEBUGGING: i32 = -2;

/// How many partitions of a request are searched by time at once.
const LOOK_UPS: usize = 8;

/// Starts a ListOffsets request.
pub fn call(broker: &HandlerContext, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
    let version = context.api_version;
    let Some(request) = read::<ListOffsetsRequest>(context, frame) else { return ServiceResponse::CLOSE };
    let image = broker.image.load();
    let limit = match request.isolation_level {
        _ if request.replica_id != CONSUMER => ReadLimit::LogEnd,
        READ_COMMITTED => ReadLimit::LastStable,
        _ => ReadLimit::HighWatermark,
    };
    let leader_only = request.replica_id != DEBUGGING;
    let mut partitions: Vec<PartitionOutcome<ListedOffset>> = Vec::new();
    let mut indexes = SortedMap::new();
    let mut requests = ShardRequests::new(&broker.shards);
    let mut by_time = Vec::new();
    for topic in &request.topics {
        for requested in &topic.partitions {
            let index = *indexes.entry((topic.name.clone(), requested.partition_index)).or_insert(partitions.len());
            if index < partitions.len() {
                partitions[index].outcome = Some(Err(ErrorCode::InvalidRequest));
                continue;
            }
            let what = what(requested.timestamp, version);
            let found = find(&image, false, &topic.name, Uuid::ZERO, requested.partition_index);
            let mut outcome = None;
            match (what, found) {
                (Err(error), _) | (_, Err(error)) => outcome = Some(Err(error)),
                (Ok(what), Ok(named)) => {
                    let shard_request = ListOffset {
                        part: index,
                        partition: named.id,
                        current_leader_epoch: LeaderEpoch(requested.current_leader_epoch),
                        limit,
                        leader_only,
                        what,
                    };
                    if matches!(what, ListOffsets::AtTimestamp(_) | ListOffsets::MaxTimestamp) {
                        by_time.push((named, shard_request));
                    } else {
                        requests.add(&broker.shards, &named, shard_request);
                    }
                }
            }
            partitions.push(PartitionOutcome {
                topic: topic.name.clone(),
                partition: requested.partition_index,
                outcome,
            });
        }
    }
    // A partition that the request names twice gets an error, and its shard is not asked.
    requests.retain(|shard_request| partitions[shard_request.part].outcome.is_none());
    by_time.retain(|(_, shard_request)| partitions[shard_request.part].outcome.is_none());
    let responses = requests.submit(&broker.shards, message);
    if by_time.is_empty() {
        return respond_when_complete(context, partitions, responses, respond);
    }
    let shards = broker.shards.clone();
    let context = context.clone();
    ServiceResponse::later(async move {
        let answered = async {
            look_up(&shards, &by_time, &mut partitions).await?;
            responses.fill(&mut partitions).await
        };
        answered.await.map_or(Reply::Close, |()| respond(&context, &partitions))
    })
}

fn message(parts: Vec<ListOffset>, reply: Post<OffsetReply>) -> ShardMessage {
    ShardMessage::ListOffsets { parts, reply }
}

/// Searches logs by time, a few at once: each search reads records.
async fn look_up(
    shards: &Shards,
    by_time: &[(Named, ListOffset)],
    partitions: &mut [PartitionOutcome<ListedOffset>],
) -> Result<(), ShardGone> {
    for some in by_time.chunks(LOOK_UPS) {
        let _permit = shards.may_look_up(some.len()).await;
        let mut requests = ShardRequests::new(shards);
        for (named, request) in some {
            requests.add(shards, named, *request);
        }
        requests.submit(shards, message).fill(partitions).await?;
    }
    Ok(())
}

/// What a timestamp in the request stands for. Later versions added special values.
fn what(timestamp: i64, version: i16) -> Result<ListOffsets, ErrorCode> {
    match timestamp {
        0.. => Ok(ListOffsets::AtTimestamp(Timestamp(timestamp))),
        -1 => Ok(ListOffsets::Latest),
        -2 => Ok(ListOffsets::Earliest),
        -3 if version >= 7 => Ok(ListOffsets::MaxTimestamp),
        -4 if version >= 8 => Ok(ListOffsets::Earliest),
        -5 if version >= 9 => Ok(ListOffsets::Tiered),
        -6 if version >= 11 => Ok(ListOffsets::Tiered),
        _ => Err(ErrorCode::UnsupportedVersion),
    }
}

fn respond(context: &RequestContext, partitions: &[PartitionOutcome<ListedOffset>]) -> Reply {
    let mut response = ListOffsetsResponse::default();
    for part in partitions {
        let (error, found) = match part.outcome {
            Some(Ok(found)) => (ErrorCode::None, found),
            // Older clients do not know the error OFFSET_NOT_AVAILABLE.
            Some(Err(ErrorCode::OffsetNotAvailable)) if context.api_version <= 4 => {
                (ErrorCode::LeaderNotAvailable, ListedOffset::NONE)
            }
            Some(Err(error)) => (error, ListedOffset::NONE),
            None => (ErrorCode::UnknownServerError, ListedOffset::NONE),
        };
        let result = ListOffsetsPartitionResponse {
            partition_index: part.partition,
            error_code: error.code(),
            timestamp: found.timestamp.0,
            offset: found.offset.0,
            leader_epoch: if context.api_version >= 4 { found.leader_epoch.0 } else { -1 },
            ..Default::default()
        };
        match response.topics.last_mut().filter(|topic| topic.name == part.topic) {
            Some(topic) => topic.partitions.push(result),
            None => response.topics.push(ListOffsetsTopicResponse {
                name: part.topic.clone(),
                partitions: vec![result],
                ..Default::default()
            }),
        }
    }
    context.reply(&response)
}
