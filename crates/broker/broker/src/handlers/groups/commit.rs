//! OffsetCommit: the coordinator gets the partitions that exist. The others are answered here.

use coordinator::{Request, Response};
use metadata::Image;
use protocol::messages::offset_commit_request::OffsetCommitRequestTopic;
use protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};
use protocol::{ErrorCode, Str, Uuid};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::{ask, caller, many};
use crate::handlers::HandlerContext;

/// From this version on, topics are named by their ids.
const BY_ID_FROM: i16 = 10;

pub fn call(broker: &HandlerContext, context: &RequestContext, mut request: OffsetCommitRequest) -> ServiceResponse {
    let image = broker.image.load();
    let refused = take_unknown(&image, &mut request, context.api_version >= BY_ID_FROM);
    if request.topics.is_empty() {
        return context.respond(&OffsetCommitResponse { topics: refused, ..Default::default() });
    }
    let group = request.group_id.clone();
    let requested = ask(broker, &image, &group, Request::Commit(caller(context), request));
    requested.then(context, move |context, response| {
        let Response::Commit(mut response) = response else { return Reply::Close };
        if !refused.is_empty() {
            let known = std::mem::replace(&mut response.topics, refused);
            merge_all(&mut response.topics, known);
        }
        context.reply(&response)
    })
}

/// Gives all topics their names and ids, and takes unknown partitions out of the request. Returns the responses for
/// these.
pub fn take_unknown(image: &Image, request: &mut OffsetCommitRequest, by_id: bool) -> Vec<OffsetCommitResponseTopic> {
    let mut refused = Vec::new();
    request.topics.retain_mut(|topic| {
        let known = if by_id { image.topic(topic.topic_id) } else { image.topic_named(&topic.name) };
        let Some(known) = known else {
            let error = if by_id { ErrorCode::UnknownTopicId } else { ErrorCode::UnknownTopicOrPartition };
            let partitions =
                topic.partitions.iter().map(|requested| refusal(requested.partition_index, error)).collect();
            refused.push(respond(topic, partitions));
            return false;
        };
        topic.name = known.name.clone();
        topic.topic_id = known.id;
        if topic.partitions.iter().all(|requested| known.partitions.contains_key(&requested.partition_index)) {
            return !topic.partitions.is_empty();
        }
        let (here, unknown): (Vec<_>, Vec<_>) = std::mem::take(&mut topic.partitions)
            .into_iter()
            .partition(|requested| known.partitions.contains_key(&requested.partition_index));
        let unknown =
            unknown.iter().map(|requested| refusal(requested.partition_index, ErrorCode::UnknownTopicOrPartition));
        refused.push(respond(topic, unknown.collect()));
        topic.partitions = here;
        !topic.partitions.is_empty()
    });
    refused
}

fn refusal(partition_index: i32, error: ErrorCode) -> OffsetCommitResponsePartition {
    OffsetCommitResponsePartition { partition_index, error_code: error.code(), ..Default::default() }
}

fn respond(
    topic: &OffsetCommitRequestTopic,
    partitions: Vec<OffsetCommitResponsePartition>,
) -> OffsetCommitResponseTopic {
    let name: Str = topic.name.clone();
    let topic_id: Uuid = topic.topic_id;
    OffsetCommitResponseTopic { name, topic_id, partitions, ..Default::default() }
}

/// Adds the responses for topics to those that are there.
pub(crate) fn merge_all(topics: &mut Vec<OffsetCommitResponseTopic>, more: Vec<OffsetCommitResponseTopic>) {
    many::merge(
        topics,
        more,
        |it| (it.name.clone(), it.topic_id),
        |there, topic| there.partitions.extend(topic.partitions),
    );
}
