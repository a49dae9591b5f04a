//! OffsetCommit: the coordinator gets the partitions that exist. The others are answered here.

use coordinator::{Request, Response};
use metadata::Image;
use protocol::messages::offset_commit_request::OffsetCommitRequestTopic;
use protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};
use protocol::{ErrorCode, Str, Uuid};
use transport::server::{Answer, Reply, RequestContext};

use super::{ask, caller, many};
use crate::handlers::HandlerContext;

/// From this version on, topics are named by their ids.
const BY_ID_FROM: i16 = 10;

pub fn call(broker: &HandlerContext, context: &RequestContext, mut request: OffsetCommitRequest) -> Answer {
    let image = broker.image.load();
    let refused = take_unknown(&image, &mut request, context.api_version >= BY_ID_FROM);
    if request.topics.is_empty() {
        return context.answer(&OffsetCommitResponse { topics: refused, ..Default::default() });
    }
    let group = request.group_id.clone();
    let asked = ask(broker, &image, &group, Request::Commit(caller(context), request));
    asked.then(context, move |context, response| {
        let Response::Commit(mut response) = response else { return Reply::Close };
        if !refused.is_empty() {
            let known = std::mem::replace(&mut response.topics, refused);
            merge_all(&mut response.topics, known);
        }
        context.reply(&response)
    })
}

/// Gives all topics their names and ids, and takes unknown partitions out of the request. Returns the answers for
/// these.
pub fn take_unknown(image: &Image, request: &mut OffsetCommitRequest, by_id: bool) -> Vec<OffsetCommitResponseTopic> {
    let mut refused = Vec::new();
    request.topics.retain_mut(|topic| {
        let known = if by_id { image.topic(topic.topic_id) } else { image.topic_named(&topic.name) };
        let Some(known) = known else {
            let error = if by_id { ErrorCode::UnknownTopicId } else { ErrorCode::UnknownTopicOrPartition };
            let partitions = topic.partitions.iter().map(|asked| refusal(asked.partition_index, error)).collect();
            refused.push(answer(topic, partitions));
            return false;
        };
        (topic.name, topic.topic_id) = (known.name.clone(), known.id);
        if topic.partitions.iter().all(|asked| known.partitions.contains_key(&asked.partition_index)) {
            return !topic.partitions.is_empty();
        }
        let (here, unknown): (Vec<_>, Vec<_>) = std::mem::take(&mut topic.partitions)
            .into_iter()
            .partition(|asked| known.partitions.contains_key(&asked.partition_index));
        let unknown = unknown.iter().map(|asked| refusal(asked.partition_index, ErrorCode::UnknownTopicOrPartition));
        refused.push(answer(topic, unknown.collect()));
        topic.partitions = here;
        !topic.partitions.is_empty()
    });
    refused
}

fn refusal(partition_index: i32, error: ErrorCode) -> OffsetCommitResponsePartition {
    OffsetCommitResponsePartition { partition_index, error_code: error.code(), ..Default::default() }
}

fn answer(
    topic: &OffsetCommitRequestTopic,
    partitions: Vec<OffsetCommitResponsePartition>,
) -> OffsetCommitResponseTopic {
    let name: Str = topic.name.clone();
    let topic_id: Uuid = topic.topic_id;
    OffsetCommitResponseTopic { name, topic_id, partitions, ..Default::default() }
}

/// Adds the answers for one topic to those that are there. A released name.
#[doc(hidden)]
pub fn merge(topics: &mut Vec<OffsetCommitResponseTopic>, topic: OffsetCommitResponseTopic) {
    merge_all(topics, vec![topic]);
}

/// Adds the answers for topics to those that are there.
pub(crate) fn merge_all(topics: &mut Vec<OffsetCommitResponseTopic>, more: Vec<OffsetCommitResponseTopic>) {
    many::merge(
        topics,
        more,
        |it| (it.name.clone(), it.topic_id),
        |there, topic| there.partitions.extend(topic.partitions),
    );
}
