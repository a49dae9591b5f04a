//! AlterReplicaLogDirs: moves replicas between the log directories of this broker (KIP-113).

use collections::SortedMap;
use protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};
use protocol::{ErrorCode, Str, TopicIdPartition, Uuid};
use runtime::inbox;
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::HandlerContext;
use super::describe_log_dirs::{LogDir, list_log_dirs};
use super::lookup::find_partition;
use crate::shard::requests::directories::{DirectoryRequest, ReplicaDirAssignment};

/// The longest `topic-partition` name that Kafka can move. The directory of the future replica has a suffix of 40
/// characters, and a file name can have at most 255.
const MAX_PARTITION_NAME_BYTES: usize = 215;

/// Starts an AlterReplicaLogDirs request. The response reports which moves have started, and does not wait for them.
pub fn call(broker: &HandlerContext, context: &RequestContext, request: AlterReplicaLogDirsRequest) -> ServiceResponse {
    let log_dirs = list_log_dirs(broker);

    // If the request names a partition twice, the last directory counts.
    let mut wanted: SortedMap<&Str, SortedMap<i32, Option<&LogDir>>> = SortedMap::new();
    for dir in &request.dirs {
        let target = log_dirs.iter().find(|entry| *entry.path == *dir.path);
        for topic in &dir.topics {
            for partition in &topic.partitions {
                wanted.entry(&topic.name).or_default().insert(*partition, target);
            }
        }
    }

    let mut results = Vec::new();
    let mut by_shard = vec![Vec::new(); broker.shards.count()];
    for (name, partitions) in wanted {
        let mut result = AlterReplicaLogDirTopicResult { topic_name: name.clone(), ..Default::default() };
        for (partition_index, target) in partitions {
            let mut outcome = AlterReplicaLogDirPartitionResult { partition_index, ..Default::default() };
            match validate_move(broker, name, partition_index, target) {
                Ok((partition, to)) => {
                    let assignment =
                        ReplicaDirAssignment { topic: results.len(), part: result.partitions.len(), partition, to };
                    by_shard[broker.shards.owner(name, partition_index)].push(assignment);
                }
                Err(error) => outcome.error_code = error.code(),
            }
            result.partitions.push(outcome);
        }
        results.push(result);
    }

    // The inbox needs no bound: each shard sends one response.
    let (reply, mut inbox) = inbox(usize::MAX);
    let shards = by_shard.len();
    for (shard, assignments) in by_shard.into_iter().enumerate() {
        broker.shards.ask_about_directories(shard, DirectoryRequest::Move { assignments, reply: reply.clone() });
    }

    let context = context.clone();
    ServiceResponse::later(async move {
        for _ in 0..shards {
            let Some(outcomes) = inbox.recv().await else { return Reply::Close };
            for (assignment, error) in outcomes {
                results[assignment.topic].partitions[assignment.part].error_code = error.code();
            }
        }
        context.reply(&AlterReplicaLogDirsResponse { results, ..Default::default() })
    })
}

/// Validates a move, and returns the partition and the index of the target directory. The checks run in the same order
/// as in Kafka, so that a request with several problems gets the same error.
fn validate_move(
    broker: &HandlerContext,
    topic: &Str,
    partition: i32,
    target: Option<&LogDir>,
) -> Result<(TopicIdPartition, usize), ErrorCode> {
    if topic.len() + format!("-{partition}").len() > MAX_PARTITION_NAME_BYTES {
        return Err(ErrorCode::InvalidTopicException);
    }

    let to = target.ok_or(ErrorCode::LogDirNotFound)?.online.ok_or(ErrorCode::KafkaStorageError)?;
    if broker.shards.directories().is_cordoned(to) {
        return Err(ErrorCode::InvalidReplicaAssignment);
    }

    let image = broker.image.load();
    match find_partition(&image, false, topic, Uuid::ZERO, partition) {
        Ok(resolved) if image.partition(resolved.id).is_some() => Ok((resolved.id, to)),
        _ => Err(ErrorCode::UnknownTopicOrPartition),
    }
}
