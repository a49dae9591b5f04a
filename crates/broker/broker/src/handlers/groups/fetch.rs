//! OffsetFetch. From version 8 on, a request may name several groups, and each has its own response.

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

use super::ask;
use super::many::{Repeats, ask_each};
use crate::handlers::HandlerContext;

/// From this version on, a request has several groups.
const GROUPS_FROM: i16 = 8;
/// From this version on, topics are named by their ids.
const BY_ID_FROM: i16 = 10;
/// From this version on, an error of the whole group has a field of its own.
const GROUP_ERROR_FROM: i16 = 2;

/// A group of the request: the responses that are known already.
struct Part {
    /// For an error that the client expects at each partition.
    topics: Vec<OffsetFetchRequestTopics>,
    refused: Vec<OffsetFetchResponseTopics>,
}

pub fn call(broker: &HandlerContext, context: &RequestContext, request: OffsetFetchRequest) -> ServiceResponse {
    let image = broker.image.load();
    let require_stable = request.require_stable;
    let by_id = context.api_version >= BY_ID_FROM;
    let mut groups = groups(request, context.api_version);
    drop_repeats(&mut groups);
    let parts = groups.iter_mut().map(|group| {
        let refused = if by_id { name_topics(&image, group) } else { Vec::new() };
        let topics = match &group.topics {
            Some(topics) if context.api_version < GROUP_ERROR_FROM => topics.clone(),
            _ => Vec::new(),
        };
        Part { topics, refused }
    });
    let parts: Vec<Part> = parts.collect();
    let requested = ask_each(broker, groups, move |broker, image, group| {
        ask(broker, image, &group.group_id.clone(), Request::FetchOffsets { group, require_stable })
    });
    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(responses) = requested.await else { return Reply::Close };
        let mut groups = Vec::with_capacity(parts.len());
        for (part, response) in parts.into_iter().zip(responses) {
            let Response::Offsets(mut group) = response else { return Reply::Close };
            if group.error_code == 0 {
                group.topics.extend(part.refused);
            } else {
                group.topics.extend(part.topics.iter().map(|topic| refusal(topic, group.error_code)));
            }
            if by_id {
                // A topic without an id cannot be named.
                group.topics.retain(|topic| !topic.topic_id.is_zero());
            }
            groups.push(group);
        }
        context.reply(&response(groups, context.api_version))
    })
}

/// The groups of a request in any version.
fn groups(request: OffsetFetchRequest, version: i16) -> Vec<OffsetFetchRequestGroup> {
    if version >= GROUPS_FROM {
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

/// Takes out what the request asks for too often: all offsets of a group, or the offset of a partition.
fn drop_repeats(groups: &mut Vec<OffsetFetchRequestGroup>) {
    let mut repeats = Repeats::default();
    let mut whole = SortedSet::new();
    let mut named: SortedMap<Str, SortedMap<(Uuid, Str), SortedSet<i32>>> = SortedMap::new();
    groups.retain_mut(|group| {
        let Some(topics) = &mut group.topics else { return repeats.admit(&mut whole, group.group_id.clone()) };
        let of_group = named.entry(group.group_id.clone()).or_default();
        for topic in topics {
            let seen = of_group.entry((topic.topic_id, topic.name.clone())).or_default();
            topic.partition_indexes.retain(|partition| repeats.admit(seen, *partition));
        }
        true
    });
}

/// Gives the topics their names, and takes unknown ones out of the request. Returns the responses for these.
fn name_topics(image: &Image, group: &mut OffsetFetchRequestGroup) -> Vec<OffsetFetchResponseTopics> {
    let mut refused = Vec::new();
    if let Some(topics) = &mut group.topics {
        topics.retain_mut(|topic| match image.topic(topic.topic_id) {
            Some(known) => {
                topic.name = known.name.clone();
                true
            }
            None => {
                refused.push(refusal(topic, ErrorCode::UnknownTopicId.code()));
                false
            }
        });
    }
    refused
}

fn refusal(topic: &OffsetFetchRequestTopics, error_code: i16) -> OffsetFetchResponseTopics {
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

fn response(mut groups: Vec<OffsetFetchResponseGroup>, version: i16) -> OffsetFetchResponse {
    if version >= GROUPS_FROM {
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
