//! DescribeProducers: the producers that have written to a partition, as one replica knows them (KIP-664). Any replica
//! responds.

use collections::SortedSet;
use protocol::messages::describe_producers_response::{PartitionResponse, TopicResponse};
use protocol::messages::{DescribeProducersRequest, DescribeProducersResponse};
use protocol::{ErrorCode, Uuid};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::HandlerContext;
use super::lookup::find;
use super::metadata::is_topic_name;
use super::scatter::{ShardGone, ShardRequests};
use crate::shard::ShardMessage;

/// How often a request may name a partition again. Each time all its producers are listed.
const REPEATS_MAX: usize = 16;

/// Starts a DescribeProducers request.
pub fn call(broker: &HandlerContext, context: &RequestContext, request: &DescribeProducersRequest) -> ServiceResponse {
    let image = broker.image.load();
    let mut response = DescribeProducersResponse::default();
    // For each request, the indexes of its topic and its partition in the response.
    let mut indexes = Vec::new();
    let mut requests = ShardRequests::new(&broker.shards);
    let mut seen = SortedSet::new();
    for topic in &request.topics {
        let mut partitions = Vec::new();
        for index in &topic.partition_indexes {
            let mut result = PartitionResponse { partition_index: *index, ..Default::default() };
            let found = if is_topic_name(&topic.name) {
                find(&image, false, &topic.name, Uuid::ZERO, *index)
            } else {
                Err(ErrorCode::InvalidTopicException)
            };
            match found {
                Err(error) => result.error_code = error.code(),
                Ok(named) if !seen.insert(named.id) && indexes.len() >= seen.len() + REPEATS_MAX => {
                    result.error_code = ErrorCode::InvalidRequest.code();
                }
                Ok(named) => {
                    requests.add(&broker.shards, &named, (indexes.len(), named.id));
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
