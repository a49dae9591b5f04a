//! OffsetCommit. The handler answers unknown topics and partitions itself, and passes the rest to the group
//! coordinator.

use coordinator::{Request, Response};
use metadata::Image;
use protocol::messages::offset_commit_request::OffsetCommitRequestTopic;
use protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};
use protocol::{ErrorCode, Str, Uuid};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::{caller, many, submit_to_group};
use crate::handlers::HandlerContext;

/// The first version that identifies topics by ID.
const TOPIC_ID_MIN_VERSION: i16 = 10;

pub fn call(broker: &HandlerContext, context: &RequestContext, mut request: OffsetCommitRequest) -> ServiceResponse {
    let image = broker.image.load();
    let refused = remove_unknown_partitions(&image, &mut request, context.api_version >= TOPIC_ID_MIN_VERSION);
    if request.topics.is_empty() {
        return context.respond(&OffsetCommitResponse { topics: refused, ..Default::default() });
    }

    let group = request.group_id.clone();
    let pending = submit_to_group(broker, &image, &group, Request::Commit(caller(context), request));
    pending.then(context, move |context, response| {
        let Response::Commit(mut response) = response else { return Reply::Close };
        if !refused.is_empty() {
            let known = std::mem::replace(&mut response.topics, refused);
            merge_topic_responses(&mut response.topics, known);
        }
        context.reply(&response)
    })
}

/// Removes unknown topics and partitions from the request, and returns their error responses. Fills in both the name
/// and the ID of each remaining topic.
pub(crate) fn remove_unknown_partitions(
    image: &Image,
    request: &mut OffsetCommitRequest,
    by_id: bool,
) -> Vec<OffsetCommitResponseTopic> {
    let mut refused = Vec::new();
    request.topics.retain_mut(|topic| {
        let known = if by_id { image.topic(topic.topic_id) } else { image.topic_named(&topic.name) };
        let Some(known) = known else {
            let error = if by_id { ErrorCode::UnknownTopicId } else { ErrorCode::UnknownTopicOrPartition };
            let partitions =
                topic.partitions.iter().map(|requested| partition_error(requested.partition_index, error)).collect();
            refused.push(topic_response(topic, partitions));
            return false;
        };

        topic.name = known.name.clone();
        topic.topic_id = known.id;
        if topic.partitions.iter().all(|requested| known.partitions.contains_key(&requested.partition_index)) {
            return !topic.partitions.is_empty();
        }

        let (existing, unknown): (Vec<_>, Vec<_>) = std::mem::take(&mut topic.partitions)
            .into_iter()
            .partition(|requested| known.partitions.contains_key(&requested.partition_index));
        let unknown = unknown
            .iter()
            .map(|requested| partition_error(requested.partition_index, ErrorCode::UnknownTopicOrPartition));
        refused.push(topic_response(topic, unknown.collect()));
        topic.partitions = existing;
        !topic.partitions.is_empty()
    });
    refused
}

fn partition_error(partition_index: i32, error: ErrorCode) -> OffsetCommitResponsePartition {
    OffsetCommitResponsePartition { partition_index, error_code: error.code(), ..Default::default() }
}

fn topic_response(
    topic: &OffsetCommitRequestTopic,
    partitions: Vec<OffsetCommitResponsePartition>,
) -> OffsetCommitResponseTopic {
    let name: Str = topic.name.clone();
    let topic_id: Uuid = topic.topic_id;
    OffsetCommitResponseTopic { name, topic_id, partitions, ..Default::default() }
}

/// Merges topic responses into a list, and combines the partitions of entries for the same topic.
pub(crate) fn merge_topic_responses(topics: &mut Vec<OffsetCommitResponseTopic>, more: Vec<OffsetCommitResponseTopic>) {
    many::merge(
        topics,
        more,
        |it| (it.name.clone(), it.topic_id),
        |existing, topic| existing.partitions.extend(topic.partitions),
    );
}
