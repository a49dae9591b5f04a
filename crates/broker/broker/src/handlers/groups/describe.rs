//! ListGroups, DescribeGroups and ConsumerGroupDescribe.

use coordinator::{Request, Response};
use protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribeGroupsRequest, DescribeGroupsResponse,
    ListGroupsRequest, ListGroupsResponse,
};
use protocol::{ErrorCode, Str, TopicIdPartition};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::many::{submit_in_chunks, without_excess_repeats};
use super::{GROUP_OPERATIONS, submit_to_group, submit_to_partition};
use crate::handlers::HandlerContext;
use crate::shard::OFFSETS_TOPIC;

/// The first DescribeGroups version that reports an unknown group as an error and has an error message.
const GROUP_NOT_FOUND_MIN_VERSION: i16 = 6;

/// All group states and group types that this broker knows, in lower case.
const KNOWN_FILTER_VALUES: &[&str] = &[
    "assigning",
    "classic",
    "completingrebalance",
    "consumer",
    "empty",
    "preparingrebalance",
    "reconciling",
    "share",
    "stable",
];

/// Reduces a ListGroups filter to the known states and types. Each coordinator gets a copy of the filter, so it must
/// stay small however long the request's list is.
///
/// An empty filter matches every group. So a non-empty filter always gets an empty string, which matches no group, in
/// case none of its values is known.
fn normalize_filter(words: &[Str]) -> Vec<String> {
    let known =
        KNOWN_FILTER_VALUES.iter().filter(|known| words.iter().any(|word| word.trim().eq_ignore_ascii_case(known)));
    known.map(|known| (*known).to_owned()).chain(words.first().map(|_| String::new())).collect()
}

/// Lists the groups of all coordinators on this broker.
pub fn list(broker: &HandlerContext, context: &RequestContext, request: &ListGroupsRequest) -> ServiceResponse {
    let image = broker.image.load();
    let states = normalize_filter(&request.states_filter);
    let types = normalize_filter(&request.types_filter);

    let Some(topic) = image.topic_named(OFFSETS_TOPIC) else { return context.respond(&ListGroupsResponse::default()) };
    let led_partitions = topic.partitions.iter().filter(|(_, partition)| partition.leader == broker.config.node_id);
    let pending: Vec<_> = led_partitions
        .map(|(partition, _)| {
            let partition = TopicIdPartition { topic_id: topic.id, partition: *partition };
            submit_to_partition(broker, partition, Request::List { states: states.clone(), types: types.clone() })
        })
        .collect();

    let context = context.clone();
    ServiceResponse::later(async move {
        let mut response = ListGroupsResponse::default();
        for submitted in pending {
            match submitted.response().await {
                Some(Response::List(Ok(groups))) => response.groups.extend(groups),
                // The partition has moved to another broker, which lists its groups instead.
                Some(Response::List(Err(ErrorCode::NotCoordinator))) => {}
                Some(Response::List(Err(error))) => {
                    let error_code = error.code();
                    return context.reply(&ListGroupsResponse { error_code, ..Default::default() });
                }
                _ => return Reply::Close,
            }
        }
        context.reply(&response)
    })
}

pub fn describe(broker: &HandlerContext, context: &RequestContext, request: DescribeGroupsRequest) -> ServiceResponse {
    let include_operations = request.include_authorized_operations;
    let pending = submit_in_chunks(broker, without_excess_repeats(request.groups), |broker, image, group| {
        submit_to_group(broker, image, &group.clone(), Request::Describe(group))
    });

    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(responses) = pending.await else { return Reply::Close };
        let mut groups = Vec::with_capacity(responses.len());
        for response in responses {
            let Response::Describe(mut group) = response else { return Reply::Close };
            if group.error_code == ErrorCode::GroupIdNotFound.code()
                && context.api_version < GROUP_NOT_FOUND_MIN_VERSION
            {
                group.error_code = 0;
            }
            if context.api_version < GROUP_NOT_FOUND_MIN_VERSION {
                group.error_message = None;
            }
            if include_operations && group.error_code == 0 {
                group.authorized_operations = GROUP_OPERATIONS;
            }
            groups.push(group);
        }
        context.reply(&DescribeGroupsResponse { groups, ..Default::default() })
    })
}

pub(crate) fn describe_consumers(
    broker: &HandlerContext,
    context: &RequestContext,
    request: ConsumerGroupDescribeRequest,
) -> ServiceResponse {
    let include_operations = request.include_authorized_operations;
    let pending = submit_in_chunks(broker, without_excess_repeats(request.group_ids), |broker, image, group| {
        submit_to_group(broker, image, &group.clone(), Request::DescribeConsumers(group))
    });

    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(responses) = pending.await else { return Reply::Close };
        let mut groups = Vec::with_capacity(responses.len());
        for response in responses {
            let Response::DescribeConsumers(mut group) = response else { return Reply::Close };
            if group.group_id.is_empty() {
                group.error_code = ErrorCode::InvalidGroupId.code();
            }
            if include_operations && group.error_code == 0 {
                group.authorized_operations = GROUP_OPERATIONS;
            }
            groups.push(group);
        }
        context.reply(&ConsumerGroupDescribeResponse { groups, ..Default::default() })
    })
}
