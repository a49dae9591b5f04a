//! AlterReplicaLogDirs: a client wants replicas of this broker in other log directories (KIP-113).

use collections::SortedMap;
use protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};
use protocol::{ErrorCode, Str, TopicIdPartition, Uuid};
use runtime::inbox;
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::HandlerContext;
use super::describe_log_dirs::{Entry, entries};
use super::lookup::find;
use crate::shard::requests::directories::{DirectoryRequest, Wish};

/// The longest `topic-partition` that Kafka moves: the directory of the copy has 40 more characters, and at most 255.
const NAME_MAX: usize = 215;

/// Starts an AlterReplicaLogDirs request. The response tells which moves have begun.
pub fn call(broker: &HandlerContext, context: &RequestContext, request: AlterReplicaLogDirsRequest) -> ServiceResponse {
    let entries = entries(broker);
    // If the request names a partition twice, the last directory counts.
    let mut wanted: SortedMap<&Str, SortedMap<i32, Option<&Entry>>> = SortedMap::new();
    for dir in &request.dirs {
        let entry = entries.iter().find(|entry| *entry.path == *dir.path);
        for topic in &dir.topics {
            for partition in &topic.partitions {
                wanted.entry(&topic.name).or_default().insert(*partition, entry);
            }
        }
    }
    let mut results = Vec::new();
    let mut by_shard = vec![Vec::new(); broker.shards.count()];
    for (name, partitions) in wanted {
        let mut result = AlterReplicaLogDirTopicResult { topic_name: name.clone(), ..Default::default() };
        for (partition_index, entry) in partitions {
            let mut outcome = AlterReplicaLogDirPartitionResult { partition_index, ..Default::default() };
            match check(broker, name, partition_index, entry) {
                Ok((partition, to)) => {
                    let wish = Wish { topic: results.len(), part: result.partitions.len(), partition, to };
                    by_shard[broker.shards.owner(name, partition_index)].push(wish);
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
    for (shard, wishes) in by_shard.into_iter().enumerate() {
        broker.shards.ask_about_directories(shard, DirectoryRequest::Move { wishes, reply: reply.clone() });
    }
    let context = context.clone();
    ServiceResponse::later(async move {
        for _ in 0..shards {
            let Some(outcomes) = inbox.recv().await else { return Reply::Close };
            for (wish, error) in outcomes {
                results[wish.topic].partitions[wish.part].error_code = error.code();
            }
        }
        context.reply(&AlterReplicaLogDirsResponse { results, ..Default::default() })
    })
}

/// Finds the partition and the index of the directory. The checks are in Kafka's order.
fn check(
    broker: &HandlerContext,
    topic: &Str,
    partition: i32,
    entry: Option<&Entry>,
) -> Result<(TopicIdPartition, usize), ErrorCode> {
    if topic.len() + format!("-{partition}").len() > NAME_MAX {
        return Err(ErrorCode::InvalidTopicException);
    }
    let to = entry.ok_or(ErrorCode::LogDirNotFound)?.online.ok_or(ErrorCode::KafkaStorageError)?;
    if broker.shards.directories().is_cordoned(to) {
        return Err(ErrorCode::InvalidReplicaAssignment);
    }
    let image = broker.image.load();
    match find(&image, false, topic, Uuid::ZERO, partition) {
        Ok(named) if image.partition(named.id).is_some() => Ok((named.id, to)),
        _ => Err(ErrorCode::UnknownTopicOrPartition),
    }
}
