//! DeleteRecords: deletes all records below an offset. The response is sent when no live replica has them any more, or
//! when the time to wait for followers is over; records that were deleted until then stay deleted.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use protocol::{ErrorCode, Offset, Str, Uuid};
use transport::server::{Answer, Reply, RequestContext};

use super::HandlerContext;
use super::lookup::find;
use super::metadata::INTERNAL;
use super::scatter::{PartitionOutcome, Questions, ShardGone};
use crate::shard::requests::deletions::Deletion;
use crate::shard::{ShardMessage, rules};

/// Stands for the end of the committed records.
const HIGH_WATERMARK: i64 = -1;

/// Starts a DeleteRecords request.
pub fn call(broker: &HandlerContext, context: &RequestContext, request: DeleteRecordsRequest) -> Answer {
    let image = broker.image.load();
    // If the request names a partition twice, the last offset counts.
    let asked = request
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|asked| ((&topic.name, asked.partition_index), asked.offset)));
    let mut offsets: BTreeMap<(&Str, i32), i64> = asked.collect();
    let mut partitions: Vec<Deleted> = Vec::new();
    let mut questions = Questions::new(&broker.shards);
    for topic in &request.topics {
        for asked in &topic.partitions {
            let Some(offset) = offsets.remove(&(&topic.name, asked.partition_index)) else { continue };
            let mut outcome = None;
            let before = match offset {
                HIGH_WATERMARK => Ok(None),
                offset if offset < 0 => Err(ErrorCode::OffsetOutOfRange),
                offset => Ok(Some(Offset(offset))),
            };
            let found = find(&image, false, &topic.name, Uuid::ZERO, asked.partition_index);
            let checked = match found {
                _ if INTERNAL.contains(&topic.name.as_str()) => Err(ErrorCode::InvalidTopicException),
                Ok(_) if rules::is_only_compacted(&image, &broker.config, &topic.name) => {
                    Err(ErrorCode::PolicyViolation)
                }
                found => found.and_then(|named| Ok((named, before?))),
            };
            match checked {
                Err(error) => outcome = Some(Err((error, Offset::NONE))),
                Ok((named, before)) => {
                    let question = Deletion { part: partitions.len(), partition: named.id, before };
                    questions.add(&broker.shards, &named, question);
                }
            }
            partitions.push(PartitionOutcome { topic: topic.name.clone(), partition: asked.partition_index, outcome });
        }
    }
    let id = broker.shards.request_id();
    let asked: Vec<usize> = questions.by_shard().map(|(shard, _)| shard).collect();
    let mut answers = questions.ask(&broker.shards, |parts, reply| ShardMessage::Delete { request: id, parts, reply });
    let context = context.clone();
    if answers.is_complete() {
        return respond(&context, &partitions).into();
    }
    let broker = broker.clone();
    let time_out = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    Answer::later(async move {
        let mut until = context.arrival + time_out;
        loop {
            match broker.env.timeout_at(until, answers.next()).await {
                Ok(Ok(Some((index, outcome)))) => partitions[index].outcome = Some(outcome),
                Ok(Ok(None)) => return respond(&context, &partitions),
                Ok(Err(ShardGone)) => return Reply::Close,
                Err(_) => {
                    // Each shard now answers with the present state of its partitions.
                    until = protocol::Monotonic::NEVER;
                    asked.iter().for_each(|shard| broker.shards.post(*shard, ShardMessage::EndDeletions(id)));
                }
            }
        }
    })
}

/// The outcome has the low watermark, also beside an error.
type Deleted = PartitionOutcome<Offset, (ErrorCode, Offset)>;

fn respond(context: &RequestContext, partitions: &[Deleted]) -> Reply {
    let mut response = DeleteRecordsResponse::default();
    for part in partitions {
        let (error, low_watermark) = match part.outcome {
            Some(Ok(low)) => (ErrorCode::None, low),
            Some(Err(failed)) => failed,
            None => (ErrorCode::UnknownServerError, Offset::NONE),
        };
        let answer = DeleteRecordsPartitionResult {
            partition_index: part.partition,
            low_watermark: low_watermark.0,
            error_code: error.code(),
            ..Default::default()
        };
        match response.topics.last_mut().filter(|topic| topic.name == part.topic) {
            Some(topic) => topic.partitions.push(answer),
            None => response.topics.push(DeleteRecordsTopicResult {
                name: part.topic.clone(),
                partitions: vec![answer],
                ..Default::default()
            }),
        }
    }
    context.reply(&response)
}
