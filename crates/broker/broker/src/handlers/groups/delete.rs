//! DeleteGroups and OffsetDelete.

use collections::SortedSet;
use coordinator::{Request, Response};
use metadata::Image;
use protocol::messages::delete_groups_response::DeletableGroupResult;
use protocol::messages::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
use protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse, OffsetDeleteRequest, OffsetDeleteResponse};
use protocol::{ErrorCode, Str};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::many::{merge, submit_in_chunks};
use super::submit_to_group;
use crate::handlers::HandlerContext;
use crate::handlers::share_groups::coordinators::Coordinators;
use crate::handlers::share_groups::offsets::delete_groups;

/// Handles DeleteGroups. Each group is first deleted as a classic or consumer group. If it is not found, it is then
/// deleted as a share group.
pub(crate) fn delete_groups_of_any_type(
    broker: &HandlerContext,
    share: Option<Coordinators>,
    context: &RequestContext,
    request: DeleteGroupsRequest,
) -> ServiceResponse {
    let mut seen: SortedSet<Str> = SortedSet::new();
    let names: Vec<Str> = request.groups_names.into_iter().filter(|name| seen.insert(name.clone())).collect();
    let pending = submit_in_chunks(broker, names.clone(), |broker, image, name| {
        submit_to_group(broker, image, &name.clone(), Request::Delete(name))
    });

    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(responses) = pending.await else { return Reply::Close };
        let mut results = Vec::with_capacity(names.len());
        for (group_id, response) in names.into_iter().zip(responses) {
            let Response::Delete(error) = response else { return Reply::Close };
            results.push(DeletableGroupResult { group_id, error_code: error.code(), ..Default::default() });
        }

        if let Some(share) = share {
            let not_found = ErrorCode::GroupIdNotFound.code();
            let unknown: Vec<_> = results.iter_mut().filter(|result| result.error_code == not_found).collect();
            let names = unknown.iter().map(|result| result.group_id.clone()).collect();
            let Some(errors) = delete_groups(share, names).await else { return Reply::Close };
            for (result, error) in unknown.into_iter().zip(errors) {
                result.error_code = error.code();
            }
        }
        context.reply(&DeleteGroupsResponse { results, ..Default::default() })
    })
}

/// Handles OffsetDelete. Unknown partitions are answered here, and the rest by the group coordinator.
pub fn offsets(broker: &HandlerContext, context: &RequestContext, mut request: OffsetDeleteRequest) -> ServiceResponse {
    if request.group_id.is_empty() {
        let error_code = ErrorCode::InvalidGroupId.code();
        return context.respond(&OffsetDeleteResponse { error_code, ..Default::default() });
    }

    let image = broker.image.load();
    let refused = remove_unknown_partitions(&image, &mut request);
    let group = request.group_id.clone();
    submit_to_group(broker, &image, &group, Request::DeleteOffsets(request)).then(context, move |context, response| {
        let Response::DeleteOffsets(mut response) = response else { return Reply::Close };
        if response.error_code == 0 {
            let known = std::mem::replace(&mut response.topics, refused);
            merge(
                &mut response.topics,
                known,
                |it| it.name.clone(),
                |existing, topic| existing.partitions.extend(topic.partitions),
            );
        }
        context.reply(&response)
    })
}

/// Removes unknown partitions from the request, and returns their error responses.
fn remove_unknown_partitions(image: &Image, request: &mut OffsetDeleteRequest) -> Vec<OffsetDeleteResponseTopic> {
    let mut refused = Vec::new();
    request.topics.retain_mut(|topic| {
        let known = image.topic_named(&topic.name);
        let is_known = |partition: i32| known.is_some_and(|topic| topic.partitions.contains_key(&partition));
        let unknown: Vec<_> =
            topic.partitions.extract_if(.., |requested| !is_known(requested.partition_index)).collect();
        if !unknown.is_empty() {
            let refusal = |partition_index| OffsetDeleteResponsePartition {
                partition_index,
                error_code: ErrorCode::UnknownTopicOrPartition.code(),
                ..Default::default()
            };
            let partitions = unknown.iter().map(|requested| refusal(requested.partition_index)).collect();
            refused.push(OffsetDeleteResponseTopic { name: topic.name.clone(), partitions, ..Default::default() });
        }
        !topic.partitions.is_empty()
    });
    refused
}
