//! ListOffsets: finds the start or the end of a log, or an offset by timestamp.

use collections::SortedMap;
use protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use protocol::{ErrorCode, LeaderEpoch, Timestamp, Uuid};
use replication::{ListOffsets, ListedOffset, ReadLimit};
use runtime::Post;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::lookup::{ResolvedPartition, find_partition};
use super::scatter::{PartitionOutcome, ShardGone, ShardRequests, respond_when_complete};
use super::{HandlerContext, READ_COMMITTED, decode_request};
use crate::shard::requests::offsets::{ListOffset, OffsetReply};
use crate::shard::{ShardMessage, Shards};

/// The `ReplicaId` of consumers.
const CONSUMER_REPLICA_ID: i32 = -1;
/// The `ReplicaId` of debugging tools. Any replica responds to it, up to its log end offset.
const DEBUGGING_REPLICA_ID: i32 = -2;

/// How many partitions of one request are searched by timestamp at the same time.
const MAX_CONCURRENT_SEARCHES: usize = 8;

/// Starts a ListOffsets request.
pub fn call(broker: &HandlerContext, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
    let version = context.api_version;
    let Some(request) = decode_request::<ListOffsetsRequest>(context, frame) else { return ServiceResponse::CLOSE };
    let image = broker.image.load();
    let limit = match request.isolation_level {
        _ if request.replica_id != CONSUMER_REPLICA_ID => ReadLimit::LogEnd,
        READ_COMMITTED => ReadLimit::LastStable,
        _ => ReadLimit::HighWatermark,
    };
    let leader_only = request.replica_id != DEBUGGING_REPLICA_ID;

    let mut partitions: Vec<PartitionOutcome<ListedOffset>> = Vec::new();
    let mut indexes = SortedMap::new();
    let mut requests = ShardRequests::new(&broker.shards);
    let mut timestamp_searches = Vec::new();
    for topic in &request.topics {
        for requested in &topic.partitions {
            let index = *indexes.entry((topic.name.clone(), requested.partition_index)).or_insert(partitions.len());
            if index < partitions.len() {
                partitions[index].outcome = Some(Err(ErrorCode::InvalidRequest));
                continue;
            }

            let query = parse_timestamp(requested.timestamp, version);
            let found = find_partition(&image, false, &topic.name, Uuid::ZERO, requested.partition_index);
            let mut outcome = None;
            match (query, found) {
                (Err(error), _) | (_, Err(error)) => outcome = Some(Err(error)),
                (Ok(query), Ok(resolved)) => {
                    let shard_request = ListOffset {
                        part: index,
                        partition: resolved.id,
                        current_leader_epoch: LeaderEpoch(requested.current_leader_epoch),
                        limit,
                        leader_only,
                        what: query,
                    };
                    if matches!(query, ListOffsets::AtTimestamp(_) | ListOffsets::MaxTimestamp) {
                        timestamp_searches.push((resolved, shard_request));
                    } else {
                        requests.add(&broker.shards, &resolved, shard_request);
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

    // A partition that the request names twice has received an error above, so its shard is not asked.
    requests.retain(|shard_request| partitions[shard_request.part].outcome.is_none());
    timestamp_searches.retain(|(_, shard_request)| partitions[shard_request.part].outcome.is_none());

    let responses = requests.submit(&broker.shards, shard_message);
    if timestamp_searches.is_empty() {
        return respond_when_complete(context, partitions, responses, respond);
    }

    let shards = broker.shards.clone();
    let context = context.clone();
    ServiceResponse::later(async move {
        let answered = async {
            search_by_timestamp(&shards, &timestamp_searches, &mut partitions).await?;
            responses.collect_outcomes(&mut partitions).await
        };
        answered.await.map_or(Reply::Close, |()| respond(&context, &partitions))
    })
}

fn shard_message(parts: Vec<ListOffset>, reply: Post<OffsetReply>) -> ShardMessage {
    ShardMessage::ListOffsets { parts, reply }
}

/// Searches logs by timestamp. Each search reads records, so only a few run at the same time.
async fn search_by_timestamp(
    shards: &Shards,
    timestamp_searches: &[(ResolvedPartition, ListOffset)],
    partitions: &mut [PartitionOutcome<ListedOffset>],
) -> Result<(), ShardGone> {
    for searches in timestamp_searches.chunks(MAX_CONCURRENT_SEARCHES) {
        let _permit = shards.may_look_up(searches.len()).await;
        let mut requests = ShardRequests::new(shards);
        for (resolved, request) in searches {
            requests.add(shards, resolved, *request);
        }
        requests.submit(shards, shard_message).collect_outcomes(partitions).await?;
    }
    Ok(())
}

/// Interprets the `Timestamp` field. Negative values have special meanings, some of them only in later versions.
fn parse_timestamp(timestamp: i64, version: i16) -> Result<ListOffsets, ErrorCode> {
    match timestamp {
        0.. => Ok(ListOffsets::AtTimestamp(Timestamp(timestamp))),
        -1 => Ok(ListOffsets::Latest),
        -2 => Ok(ListOffsets::Earliest),
        -3 if version >= 7 => Ok(ListOffsets::MaxTimestamp),
        // EARLIEST_LOCAL_TIMESTAMP. Without tiered storage, the whole log is local.
        -4 if version >= 8 => Ok(ListOffsets::Earliest),
        // LATEST_TIERED_TIMESTAMP and EARLIEST_PENDING_UPLOAD_TIMESTAMP.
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
