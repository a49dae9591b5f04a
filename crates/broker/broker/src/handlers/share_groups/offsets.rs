//! AlterShareGroupOffsets, DeleteShareGroupOffsets, and the deletion of a share group.

use collections::{SortedMap, SortedSet};
use coordinator::share_groups::{Answer, Operation};
use metadata::Image;
use protocol::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition as AlteredPartition, AlterShareGroupOffsetsResponseTopic as AlteredTopic,
};
use protocol::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic as DeletedTopic;
use protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse,
};
use protocol::{ErrorCode, Str, TopicIdPartition, Uuid};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::coordinators::{Coordinators, Outcome, error_message};
use crate::handlers::groups::many::submit_in_chunks;

/// The ID of a topic, or zero if no topic has this name.
fn topic_id_or_zero(image: &Image, name: &str) -> Uuid {
    image.topic_named(name).map_or(Uuid::ZERO, |topic| topic.id)
}

/// Handles AlterShareGroupOffsets.
pub fn alter_offsets(
    share: &Coordinators,
    context: &RequestContext,
    request: AlterShareGroupOffsetsRequest,
) -> ServiceResponse {
    let image = share.broker.image.load();
    let mut offsets = SortedMap::new();
    let mut responses = Vec::new();
    for topic in request.topics {
        let topic_id = topic_id_or_zero(&image, &topic.topic_name);
        let mut partitions = Vec::new();
        for part in topic.partitions {
            let mut result = AlteredPartition { partition_index: part.partition_index, ..Default::default() };
            if part.start_offset < -1 {
                result.error_code = ErrorCode::InvalidRequest.code();
                result.error_message = Some(Str::from_static("StartOffset must be -1 or more."));
            } else {
                offsets.insert(TopicIdPartition { topic_id, partition: part.partition_index }, part.start_offset);
            }
            partitions.push(result);
        }
        responses.push(AlteredTopic { topic_name: topic.topic_name, topic_id, partitions, ..Default::default() });
    }

    share.submit_change(request.group_id, Operation::AlterOffsets(offsets)).then(context, move |context, outcome| {
        let changed = match outcome.answer {
            Ok(Answer::Partitions(changed)) => changed,
            Ok(_) => return Reply::Close,
            Err(refusal) => {
                let error_code = refusal.error.code();
                let error_message = error_message(refusal);
                return context.reply(&AlterShareGroupOffsetsResponse {
                    error_code,
                    error_message,
                    ..Default::default()
                });
            }
        };

        for topic in &mut responses {
            for result in topic.partitions.iter_mut().filter(|result| result.error_code == 0) {
                let id = TopicIdPartition { topic_id: topic.topic_id, partition: result.partition_index };
                if let Some(error) = outcome.failures.get(&id) {
                    result.error_code = error.code();
                } else if !changed.contains(&id) {
                    result.error_code = ErrorCode::UnknownTopicOrPartition.code();
                }
            }
        }
        context.reply(&AlterShareGroupOffsetsResponse { responses, ..Default::default() })
    })
}

/// Handles DeleteShareGroupOffsets.
pub fn delete_offsets(
    share: &Coordinators,
    context: &RequestContext,
    request: DeleteShareGroupOffsetsRequest,
) -> ServiceResponse {
    let image = share.broker.image.load();
    let mut topics = SortedMap::new();
    for topic in request.topics {
        let id = topic_id_or_zero(&image, &topic.topic_name);
        topics.insert(topic.topic_name, id);
    }

    let operation = Operation::DeleteOffsets(topics.values().copied().collect());
    share.submit_change(request.group_id, operation).then(context, move |context, outcome| {
        let changed: SortedSet<Uuid> = match outcome.answer {
            Ok(Answer::Partitions(changed)) => changed.iter().map(|id| id.topic_id).collect(),
            Ok(_) => return Reply::Close,
            Err(refusal) => {
                let error_code = refusal.error.code();
                let error_message = error_message(refusal);
                return context.reply(&DeleteShareGroupOffsetsResponse {
                    error_code,
                    error_message,
                    ..Default::default()
                });
            }
        };

        let failures: SortedMap<_, _> = outcome.failures.iter().map(|(id, error)| (id.topic_id, error)).collect();
        let mut responses = Vec::new();
        for (topic_name, topic_id) in topics {
            let mut result = DeletedTopic { topic_name, ..Default::default() };
            if changed.contains(&topic_id) {
                result.topic_id = topic_id;
                result.error_code = failures.get(&topic_id).map_or(0, |error| error.code());
            } else {
                result.error_code = ErrorCode::UnknownTopicOrPartition.code();
                result.error_message = Some(Str::from_static("The group has no offsets for a topic of this name."));
            }
            responses.push(result);
        }
        context.reply(&DeleteShareGroupOffsetsResponse { responses, ..Default::default() })
    })
}

/// Deletes share groups and their offsets, and returns the result for each group. Returns `None` if a shard has
/// stopped.
pub async fn delete_groups(share: Coordinators, names: Vec<Str>) -> Option<Vec<ErrorCode>> {
    let broker = share.broker.clone();
    let outcomes =
        submit_in_chunks(&broker, names, move |_, _, name| share.submit_change(name, Operation::Delete)).await?;
    let result = |outcome: Outcome| match outcome.answer {
        Ok(_) => outcome.failures.into_values().next().unwrap_or(ErrorCode::None),
        Err(refusal) => refusal.error,
    };
    Some(outcomes.into_iter().map(result).collect())
}
