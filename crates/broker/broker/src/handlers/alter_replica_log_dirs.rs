//! AlterReplicaLogDirs. A broker has one log directory, so a replica can only be asked to stay where it is.

use std::collections::{BTreeMap, BTreeSet};

use ::metadata::Image;
use protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};
use protocol::{ErrorCode, NodeId, Str, TopicPartition, Uuid};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::HandlerContext;
use super::describe_log_dirs::{log_sizes, path};
use super::lookup::find;

/// The longest `topic-partition` that Kafka moves: the directory of the copy has 40 more characters, and at most 255.
const NAME_MAX: usize = 215;

/// Starts an AlterReplicaLogDirs request. The shards report which logs they have.
pub fn call(broker: &HandlerContext, context: &RequestContext, request: AlterReplicaLogDirsRequest) -> ServiceResponse {
    let sizes = log_sizes(broker);
    let own = path(broker);
    let image = broker.image.load();
    let node = broker.config.node_id;
    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(sizes) = sizes.await else { return Reply::Close };
        let replicas = Replicas { image: &image, node, online: sizes.into_iter().map(|size| size.name).collect() };
        // If the request names a partition twice, the last directory counts.
        let mut topics: BTreeMap<&Str, BTreeMap<i32, ErrorCode>> = BTreeMap::new();
        for dir in &request.dirs {
            for topic in &dir.topics {
                for partition in &topic.partitions {
                    let outcome = replicas.outcome(&topic.name, *partition, *dir.path == *own);
                    topics.entry(&topic.name).or_default().insert(*partition, outcome);
                }
            }
        }
        let partition = |(partition_index, error): (i32, ErrorCode)| AlterReplicaLogDirPartitionResult {
            partition_index,
            error_code: error.code(),
            ..Default::default()
        };
        let results = topics.into_iter().map(|(name, partitions)| AlterReplicaLogDirTopicResult {
            topic_name: name.clone(),
            partitions: partitions.into_iter().map(partition).collect(),
            ..Default::default()
        });
        context.reply(&AlterReplicaLogDirsResponse { results: results.collect(), ..Default::default() })
    })
}

/// The replicas of this broker.
struct Replicas<'a> {
    image: &'a Image,
    node: NodeId,
    /// Those whose log has not failed.
    online: BTreeSet<TopicPartition>,
}

impl Replicas<'_> {
    /// The checks are in Kafka's order.
    fn outcome(&self, topic: &Str, partition: i32, is_own_dir: bool) -> ErrorCode {
        if topic.len() + format!("-{partition}").len() > NAME_MAX {
            return ErrorCode::InvalidTopicException;
        }
        if !is_own_dir {
            return ErrorCode::LogDirNotFound;
        }
        let found = find(self.image, false, topic, Uuid::ZERO, partition);
        match found.ok().and_then(|named| self.image.partition(named.id)) {
            None => ErrorCode::UnknownTopicOrPartition,
            Some(registration) if !registration.replicas.contains(&self.node) => ErrorCode::ReplicaNotAvailable,
            Some(_) if self.online.contains(&TopicPartition::new(topic.clone(), partition)) => ErrorCode::None,
            Some(_) => ErrorCode::KafkaStorageError,
        }
    }
}
