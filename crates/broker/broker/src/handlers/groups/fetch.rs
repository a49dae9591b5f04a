//! OffsetFetch. From version 8 on, a request may name several groups, and each of them gets its own result. Older
//! requests are converted to that form, and their responses are converted back.

use collections::{SortedMap, SortedSet};
use coordinator::{Request, Response};
use metadata::Image;
use protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
};
use protocol::messages::{OffsetFetchRequest, OffsetFetchResponse};
use protocol::{ErrorCode, Str, Uuid};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::many::{RepeatLimiter, submit_in_chunks};
use super::submit_to_group;
use crate::handlers::HandlerContext;

/// The first version with a list of groups.
const MULTI_GROUP_MIN_VERSION: i16 = 8;
/// The first version that identifies topics by ID.
const TOPIC_ID_MIN_VERSION: i16 = 10;
/// The first version with a field for an error of the whole group.
const GROUP_ERROR_MIN_VERSION: i16 = 2;

/// What is needed to complete the coordinator's response for one group.
struct PendingGroup {
    /// The requested topics, kept only for old versions that expect an error of the group on each partition.
    topics: Vec<OffsetFetchRequestTopics>,
    /// The error responses for unknown topic IDs.
    refused: Vec<OffsetFetchResponseTopics>,
}

pub fn call(broker: &HandlerContext, context: &RequestContext, request: OffsetFetchRequest) -> ServiceResponse {
    let image = broker.image.load();
    let require_stable = request.require_stable;
    let by_id = context.api_version >= TOPIC_ID_MIN_VERSION;
    let mut groups = requested_groups(request, context.api_version);
    drop_excess_repeats(&mut groups);

    let parts = groups.iter_mut().map(|group| {
        let refused = if by_id { resolve_topic_ids(&image, group) } else { Vec::new() };
        let topics = match &group.topics {
            Some(topics) if context.api_version < GROUP_ERROR_MIN_VERSION => topics.clone(),
            _ => Vec::new(),
        };
        PendingGroup { topics, refused }
    });
    let parts: Vec<PendingGroup> = parts.collect();

    let pending = submit_in_chunks(broker, groups, move |broker, image, group| {
        submit_to_group(broker, image, &group.group_id.clone(), Request::FetchOffsets { group, require_stable })
    });
    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(responses) = pending.await else { return Reply::Close };
        let mut groups = Vec::with_capacity(parts.len());
        for (part, response) in parts.into_iter().zip(responses) {
            let Response::Offsets(mut group) = response else { return Reply::Close };
            if group.error_code == 0 {
                group.topics.extend(part.refused);
            } else {
                group.topics.extend(part.topics.iter().map(|topic| topic_error(topic, group.error_code)));
            }
            if by_id {
                // This version has no topic names, so it cannot express a topic without an ID.
                group.topics.retain(|topic| !topic.topic_id.is_zero());
            }
            groups.push(group);
        }
        context.reply(&build_response(groups, context.api_version))
    })
}

/// Returns the groups of a request, and converts the single group of an old version into a list.
fn requested_groups(request: OffsetFetchRequest, version: i16) -> Vec<OffsetFetchRequestGroup> {
    if version >= MULTI_GROUP_MIN_VERSION {
        return request.groups;
    }

    let topics = request.topics.map(|topics| {
        let topic =
            |topic: protocol::messages::offset_fetch_request::OffsetFetchRequestTopic| OffsetFetchRequestTopics {
                name: topic.name,
                partition_indexes: topic.partition_indexes,
                ..Default::default()
            };
        topics.into_iter().map(topic).collect()
    });
    vec![OffsetFetchRequestGroup { group_id: request.group_id, topics, ..Default::default() }]
}

/// Removes excess duplicates from the request, both of queries for all offsets of a group and of single partitions.
fn drop_excess_repeats(groups: &mut Vec<OffsetFetchRequestGroup>) {
    let mut repeats = RepeatLimiter::default();
    let mut seen_groups = SortedSet::new();
    let mut seen_partitions: SortedMap<Str, SortedMap<(Uuid, Str), SortedSet<i32>>> = SortedMap::new();
    groups.retain_mut(|group| {
        let Some(topics) = &mut group.topics else { return repeats.admit(&mut seen_groups, group.group_id.clone()) };
        let of_group = seen_partitions.entry(group.group_id.clone()).or_default();
        for topic in topics {
            let seen = of_group.entry((topic.topic_id, topic.name.clone())).or_default();
            topic.partition_indexes.retain(|partition| repeats.admit(seen, *partition));
        }
        true
    });
}

/// Fills in the name for each topic ID. Removes unknown IDs from the request, and returns their error responses.
fn resolve_topic_ids(image: &Image, group: &mut OffsetFetchRequestGroup) -> Vec<OffsetFetchResponseTopics> {
    let mut refused = Vec::new();
    if let Some(topics) = &mut group.topics {
        topics.retain_mut(|topic| match image.topic(topic.topic_id) {
            Some(known) => {
                topic.name = known.name.clone();
                true
            }
            None => {
                refused.push(topic_error(topic, ErrorCode::UnknownTopicId.code()));
                false
            }
        });
    }
    refused
}

fn topic_error(topic: &OffsetFetchRequestTopics, error_code: i16) -> OffsetFetchResponseTopics {
    let partition = |partition_index: &i32| OffsetFetchResponsePartitions {
        partition_index: *partition_index,
        committed_offset: -1,
        metadata: Some(Str::EMPTY),
        error_code,
        ..Default::default()
    };
    let name: Str = topic.name.clone();
    let topic_id: Uuid = topic.topic_id;
    let partitions = topic.partition_indexes.iter().map(partition).collect();
    OffsetFetchResponseTopics { name, topic_id, partitions, ..Default::default() }
}

/// Builds the response in the form that the version requires.
fn build_response(mut groups: Vec<OffsetFetchResponseGroup>, version: i16) -> OffsetFetchResponse {
    if version >= MULTI_GROUP_MIN_VERSION {
        return OffsetFetchResponse { groups, ..Default::default() };
    }

    let group = groups.pop().unwrap_or_default();
    let partition = |it: OffsetFetchResponsePartitions| OffsetFetchResponsePartition {
        partition_index: it.partition_index,
        committed_offset: it.committed_offset,
        committed_leader_epoch: it.committed_leader_epoch,
        metadata: it.metadata,
        error_code: it.error_code,
        ..Default::default()
    };
    let topics = group.topics.into_iter().map(|topic| OffsetFetchResponseTopic {
        name: topic.name,
        partitions: topic.partitions.into_iter().map(partition).collect(),
        ..Default::default()
    });
    OffsetFetchResponse { error_code: group.error_code, topics: topics.collect(), ..Default::default() }
}
