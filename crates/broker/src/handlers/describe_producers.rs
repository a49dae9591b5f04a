//! DescribeProducers: the producers that have written to a partition, as one replica knows them (KIP-664). Any replica
//! answers.

use std::collections::BTreeSet;

use protocol::messages::describe_producers_response::{PartitionResponse, TopicResponse};
use protocol::messages::{DescribeProducersRequest, DescribeProducersResponse};
use protocol::{ErrorCode, Uuid};
use transport::server::{Answer, Reply, RequestContext};

use super::HandlerContext;
use super::lookup::find;
use super::metadata::is_topic_name;
use super::scatter::{Questions, ShardGone};
use crate::shard::ShardMessage;

/// How often a request may name a partition again. Each time all its producers are listed.
const REPEATS_MAX: usize = 16;

/// Starts a DescribeProducers request.
pub fn call(broker: &HandlerContext, context: &RequestContext, request: &DescribeProducersRequest) -> Answer {
    let image = broker.image.load();
    let mut response = DescribeProducersResponse::default();
    // For each question, the indexes of its topic and its partition in the response.
    let mut indexes = Vec::new();
    let mut questions = Questions::new(&broker.shards);
    let mut seen = BTreeSet::new();
    for topic in &request.topics {
        let mut partitions = Vec::new();
        for index in &topic.partition_indexes {
            let mut answer = PartitionResponse { partition_index: *index, ..Default::default() };
            let found = if is_topic_name(&topic.name) {
                find(&image, false, &topic.name, Uuid::ZERO, *index)
            } else {
                Err(ErrorCode::InvalidTopicException)
            };
            match found {
                Err(error) => answer.error_code = error.code(),
                Ok(named) if !seen.insert(named.id) && indexes.len() >= seen.len() + REPEATS_MAX => {
                    answer.error_code = ErrorCode::InvalidRequest.code();
                }
                Ok(named) => {
                    questions.add(&broker.shards, &named, (indexes.len(), named.id));
                    indexes.push((response.topics.len(), partitions.len()));
                }
            }
            partitions.push(answer);
        }
        response.topics.push(TopicResponse { name: topic.name.clone(), partitions, ..Default::default() });
    }
    let mut answers = questions.ask(&broker.shards, |parts, reply| ShardMessage::Producers { parts, reply });
    if answers.is_complete() {
        return context.answer(&response);
    }
    let context = context.clone();
    Answer::later(async move {
        loop {
            let (part, found) = match answers.next().await {
                Ok(Some(answer)) => answer,
                Ok(None) => return context.reply(&response),
                Err(ShardGone) => return Reply::Close,
            };
            let (topic, partition) = indexes[part];
            let answer = &mut response.topics[topic].partitions[partition];
            match found {
                Ok(producers) => answer.active_producers = producers,
                Err(error) => answer.error_code = error.code(),
            }
        }
    })
}
