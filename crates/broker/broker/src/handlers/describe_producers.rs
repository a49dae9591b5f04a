//! DescribeProducers: lists the active producers of partitions (KIP-664). Any replica responds, with its own producer
//! state.

use collections::SortedSet;
use protocol::messages::describe_producers_response::{PartitionResponse, TopicResponse};
use protocol::messages::{DescribeProducersRequest, DescribeProducersResponse};
use protocol::{ErrorCode, Uuid};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::HandlerContext;
use super::lookup::find_partition;
use super::metadata::is_topic_name;
use super::scatter::{ShardGone, ShardRequests};
use crate::shard::ShardMessage;

/// How many duplicate partitions of one request are answered. Each duplicate lists all producers again, so further ones
/// get INVALID_REQUEST.
const MAX_REPEATS: usize = 16;

/// Starts a DescribeProducers request.
pub fn call(broker: &HandlerContext, context: &RequestContext, request: &DescribeProducersRequest) -> ServiceResponse {
    let image = broker.image.load();
    let mut response = DescribeProducersResponse::default();
    // For each request to a shard, the indexes of its topic and its partition in the response.
    let mut indexes = Vec::new();
    let mut requests = ShardRequests::new(&broker.shards);
    let mut seen = SortedSet::new();

    for topic in &request.topics {
        let mut partitions = Vec::new();
        for index in &topic.partition_indexes {
            let mut result = PartitionResponse { partition_index: *index, ..Default::default() };
            let found = if is_topic_name(&topic.name) {
                find_partition(&image, false, &topic.name, Uuid::ZERO, *index)
            } else {
                Err(ErrorCode::InvalidTopicException)
            };
            match found {
                Err(error) => result.error_code = error.code(),
                Ok(resolved) if !seen.insert(resolved.id) && indexes.len() >= seen.len() + MAX_REPEATS => {
                    result.error_code = ErrorCode::InvalidRequest.code();
                }
                Ok(resolved) => {
                    requests.add(&broker.shards, &resolved, (indexes.len(), resolved.id));
                    indexes.push((response.topics.len(), partitions.len()));
                }
            }
            partitions.push(result);
        }
        response.topics.push(TopicResponse { name: topic.name.clone(), partitions, ..Default::default() });
    }

    let mut responses = requests.submit(&broker.shards, |parts, reply| ShardMessage::Producers { parts, reply });
    if responses.is_complete() {
        return context.respond(&response);
    }

    let context = context.clone();
    ServiceResponse::later(async move {
        loop {
            let (part, found) = match responses.next().await {
                Ok(Some(result)) => result,
                Ok(None) => return context.reply(&response),
                Err(ShardGone) => return Reply::Close,
            };
            let (topic, partition) = indexes[part];
            let result = &mut response.topics[topic].partitions[partition];
            match found {
                Ok(producers) => result.active_producers = producers,
                Err(error) => result.error_code = error.code(),
            }
        }
    })
}
