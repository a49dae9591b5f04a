//! DeleteRecords: deletes all records below an offset. The response is sent once every live replica has deleted them,
//! or when the request's timeout has passed. A timeout does not undo the deletion.

use std::time::Duration;

use collections::SortedMap;
use protocol::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use protocol::{ErrorCode, Offset, Str, Uuid};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::HandlerContext;
use super::lookup::find_partition;
use super::metadata::INTERNAL_TOPICS;
use super::scatter::{PartitionOutcome, ShardGone, ShardRequests};
use crate::shard::requests::deletions::Deletion;
use crate::shard::{ShardMessage, rules};

/// The special offset that requests deletion up to the high watermark.
const HIGH_WATERMARK: i64 = -1;

/// Starts a DeleteRecords request.
pub fn call(broker: &HandlerContext, context: &RequestContext, request: DeleteRecordsRequest) -> ServiceResponse {
    let image = broker.image.load();
    // If the request names a partition twice, the last offset counts.
    let requested = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|requested| ((&topic.name, requested.partition_index), requested.offset))
    });
    let mut offsets: SortedMap<(&Str, i32), i64> = requested.collect();

    let mut partitions: Vec<DeletionOutcome> = Vec::new();
    let mut requests = ShardRequests::new(&broker.shards);
    for topic in &request.topics {
        for requested in &topic.partitions {
            let Some(offset) = offsets.remove(&(&topic.name, requested.partition_index)) else { continue };
            let mut outcome = None;
            let before = match offset {
                HIGH_WATERMARK => Ok(None),
                offset if offset < 0 => Err(ErrorCode::OffsetOutOfRange),
                offset => Ok(Some(Offset(offset))),
            };

            let found = find_partition(&image, false, &topic.name, Uuid::ZERO, requested.partition_index);
            let checked = match found {
                _ if INTERNAL_TOPICS.contains(&topic.name.as_str()) => Err(ErrorCode::InvalidTopicException),
                Ok(_) if rules::is_only_compacted(&image, &broker.config, &topic.name) => {
                    Err(ErrorCode::PolicyViolation)
                }
                found => found.and_then(|resolved| Ok((resolved, before?))),
            };

            match checked {
                Err(error) => outcome = Some(Err((error, Offset::NONE))),
                Ok((resolved, before)) => {
                    let shard_request = Deletion { part: partitions.len(), partition: resolved.id, before };
                    requests.add(&broker.shards, &resolved, shard_request);
                }
            }
            partitions.push(PartitionOutcome {
                topic: topic.name.clone(),
                partition: requested.partition_index,
                outcome,
            });
        }
    }

    let id = broker.shards.request_id();
    let asked_shards: Vec<usize> = requests.by_shard().map(|(shard, _)| shard).collect();
    let mut responses =
        requests.submit(&broker.shards, |parts, reply| ShardMessage::Delete { request: id, parts, reply });
    let context = context.clone();
    if responses.is_complete() {
        return respond(&context, &partitions).into();
    }

    let broker = broker.clone();
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    ServiceResponse::later(async move {
        let mut deadline = context.arrival + timeout;
        loop {
            match broker.env.timeout_at(deadline, responses.next()).await {
                Ok(Ok(Some((index, outcome)))) => partitions[index].outcome = Some(outcome),
                Ok(Ok(None)) => return respond(&context, &partitions),
                Ok(Err(ShardGone)) => return Reply::Close,
                Err(_) => {
                    // The timeout has passed. Tell the shards to stop waiting for followers, and to respond with the
                    // current state of their partitions.
                    deadline = protocol::Monotonic::NEVER;
                    for shard in asked_shards.iter() {
                        broker.shards.post(*shard, ShardMessage::EndDeletions(id));
                    }
                }
            }
        }
    })
}

/// The outcome of one partition. It includes the low watermark even if there is an error.
type DeletionOutcome = PartitionOutcome<Offset, (ErrorCode, Offset)>;

fn respond(context: &RequestContext, partitions: &[DeletionOutcome]) -> Reply {
    let mut response = DeleteRecordsResponse::default();
    for part in partitions {
        let (error, low_watermark) = match part.outcome {
            Some(Ok(low)) => (ErrorCode::None, low),
            Some(Err(failed)) => failed,
            None => (ErrorCode::UnknownServerError, Offset::NONE),
        };
        let result = DeleteRecordsPartitionResult {
            partition_index: part.partition,
            low_watermark: low_watermark.0,
            error_code: error.code(),
            ..Default::default()
        };

        match response.topics.last_mut().filter(|topic| topic.name == part.topic) {
            Some(topic) => topic.partitions.push(result),
            None => response.topics.push(DeleteRecordsTopicResult {
                name: part.topic.clone(),
                partitions: vec![result],
                ..Default::default()
            }),
        }
    }
    context.reply(&response)
}
