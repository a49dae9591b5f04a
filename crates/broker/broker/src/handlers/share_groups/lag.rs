//! DescribeShareGroupOffsets: gets the start offsets from the share coordinators, and computes each partition's lag
//! from the high watermark of its leader.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use coordinator::share_groups::{Answer, Operation};
use futures_util::future::join_all;
use metadata::TopicImage;
use protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as RequestedGroup;
use protocol::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponseGroup as Group, DescribeShareGroupOffsetsResponsePartition as Partition,
    DescribeShareGroupOffsetsResponseTopic as Topic,
};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::read_share_group_state_summary_request::PartitionData as SummaryPartitionData;
use protocol::messages::{DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse, ListOffsetsRequest};
use protocol::{ErrorCode, Str, Uuid};
use transport::server::{RequestContext, ServiceResponse};

use super::coordinators::{Coordinators, MAX_CONCURRENT_STATE_REQUESTS, submit_to_group};
use crate::handlers::groups::many::RepeatLimiter;

/// The special timestamp for which ListOffsets returns the high watermark.
const LATEST_TIMESTAMP: i64 = -1;

pub fn call(
    share: &Coordinators,
    context: &RequestContext,
    mut request: DescribeShareGroupOffsetsRequest,
) -> ServiceResponse {
    let mut repeats = RepeatLimiter::default();
    let mut seen = SortedSet::new();
    request.groups.retain(|group| repeats.admit(&mut seen, group.group_id.clone()));

    let share = share.clone();
    let context = context.clone();
    ServiceResponse::later(async move {
        let mut groups = Vec::new();
        for requested in request.groups {
            let mut group = Group { group_id: requested.group_id.clone(), ..Default::default() };
            match partitions_to_describe(&share, requested).await {
                Ok(topics) => {
                    for (name, partitions) in topics {
                        group.topics.push(describe_topic(&share, &group.group_id, name, partitions).await);
                    }
                }
                Err(error) => group.error_code = error.code(),
            }
            groups.push(group);
        }
        context.reply(&DescribeShareGroupOffsetsResponse { groups, ..Default::default() })
    })
}

/// The partitions that the request names or, if it names none, all partitions for which the group has offsets.
async fn partitions_to_describe(
    share: &Coordinators,
    requested: RequestedGroup,
) -> Result<SortedMap<Str, SortedSet<i32>>, ErrorCode> {
    let mut topics = SortedMap::<Str, SortedSet<i32>>::new();
    if let Some(named) = requested.topics {
        for topic in named {
            topics.entry(topic.topic_name).or_default().extend(topic.partitions);
        }
        return Ok(topics);
    }

    let response = submit_to_group(&share.broker, &requested.group_id, Operation::ListPartitions).response().await;
    let answer = response.ok_or(ErrorCode::NotCoordinator)?.answer.map_err(|refusal| refusal.error)?;
    let Answer::Partitions(partitions) = answer else { return Err(ErrorCode::UnknownServerError) };

    let image = share.broker.image.load();
    for id in partitions {
        if let Some(topic) = image.topic(id.topic_id) {
            topics.entry(topic.name.clone()).or_default().insert(id.partition);
        }
    }
    Ok(topics)
}

async fn describe_topic(share: &Coordinators, group: &Str, topic_name: Str, indexes: SortedSet<i32>) -> Topic {
    let topic: Option<Arc<TopicImage>> = share.broker.image.load().topic_named(&topic_name).cloned();
    let mut partitions = Vec::new();
    for chunk in Vec::from_iter(indexes).chunks(MAX_CONCURRENT_STATE_REQUESTS) {
        partitions.extend(
            join_all(chunk.iter().map(|index| describe_partition(share, group, topic.as_deref(), *index))).await,
        );
    }
    Topic { topic_name, topic_id: topic.map_or(Uuid::ZERO, |topic| topic.id), partitions, ..Default::default() }
}

/// Describes one share-partition. A partition that does not exist gets the start offset -1 and no error.
async fn describe_partition(
    share: &Coordinators,
    group: &Str,
    topic: Option<&TopicImage>,
    partition: i32,
) -> Partition {
    let mut described = Partition { partition_index: partition, start_offset: -1, ..Default::default() };
    let Some(topic) = topic.filter(|topic| topic.partitions.contains_key(&partition)) else { return described };

    let state = match share
        .state_client
        .send(group.clone(), topic.id, SummaryPartitionData { partition, ..Default::default() })
        .await
    {
        Ok(state) => state,
        Err(error) => return Partition { error_code: error.code(), ..described },
    };
    described.start_offset = state.start_offset;
    described.leader_epoch = state.leader_epoch;

    // The lag is the number of offsets between the start offset and the high watermark, minus those that are already
    // acknowledged or archived.
    if state.start_offset >= 0 && state.delivery_complete_count >= 0 {
        match fetch_high_watermark(share, topic, partition).await {
            Ok(end) => {
                described.lag =
                    end.saturating_sub(state.start_offset.saturating_add(state.delivery_complete_count.into()));
            }
            Err(error) => described.error_code = error.code(),
        }
    }
    described
}

async fn fetch_high_watermark(
    share: &Coordinators,
    topic: &TopicImage,
    partition_index: i32,
) -> Result<i64, ErrorCode> {
    let leader =
        topic.partitions.get(&partition_index).and_then(|partition| share.state_client.channel(partition.leader));
    let channel = leader.ok_or(ErrorCode::LeaderNotAvailable)?;

    let partitions = vec![ListOffsetsPartition { partition_index, timestamp: LATEST_TIMESTAMP, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: topic.name.clone(), partitions, ..Default::default() }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };

    let response = channel.send(request).await.map_err(|_| ErrorCode::NetworkException)?;
    let found = response.topics.first().and_then(|topic| topic.partitions.first());
    let found = found.ok_or(ErrorCode::UnknownServerError)?;
    if found.error_code == 0 { Ok(found.offset) } else { Err(ErrorCode::from_code(found.error_code)) }
}
