//! ListGroups, DescribeGroups and ConsumerGroupDescribe.

use coordinator::{Request, Response};
use protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribeGroupsRequest, DescribeGroupsResponse,
    ListGroupsRequest, ListGroupsResponse,
};
use protocol::{ErrorCode, Str, TopicIdPartition};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::many::{admitted, ask_each};
use super::{GROUP_OPERATIONS, ask, ask_partition};
use crate::handlers::HandlerContext;
use crate::shard::OFFSETS_TOPIC;

/// From this version on, an unknown group is an error.
const UNKNOWN_IS_ERROR_FROM: i16 = 6;

/// The states and the types that groups can have here.
const FILTER_WORDS: &[&str] = &[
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

/// A filter of ListGroups that is short however many words the request has, because each coordinator gets a copy. The
/// empty word stands for those that let no group pass.
fn filter(words: &[Str]) -> Vec<String> {
    let known = FILTER_WORDS.iter().filter(|known| words.iter().any(|word| word.trim().eq_ignore_ascii_case(known)));
    known.map(|known| (*known).to_owned()).chain(words.first().map(|_| String::new())).collect()
}

/// Lists the groups of all coordinators on this broker.
pub fn list(broker: &HandlerContext, context: &RequestContext, request: &ListGroupsRequest) -> ServiceResponse {
    let image = broker.image.load();
    let states = filter(&request.states_filter);
    let types = filter(&request.types_filter);
    let Some(topic) = image.topic_named(OFFSETS_TOPIC) else { return context.respond(&ListGroupsResponse::default()) };
    let led = topic.partitions.iter().filter(|(_, partition)| partition.leader == broker.config.node_id);
    let requested: Vec<_> = led
        .map(|(partition, _)| {
            let partition = TopicIdPartition { topic_id: topic.id, partition: *partition };
            ask_partition(broker, partition, Request::List { states: states.clone(), types: types.clone() })
        })
        .collect();
    let context = context.clone();
    ServiceResponse::later(async move {
        let mut response = ListGroupsResponse::default();
        for requested in requested {
            match requested.response().await {
                Some(Response::List(Ok(groups))) => response.groups.extend(groups),
                // The partition has moved to another broker, which lists its groups.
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
    let operations = request.include_authorized_operations;
    let requested = ask_each(broker, admitted(request.groups), |broker, image, group| {
        ask(broker, image, &group.clone(), Request::Describe(group))
    });
    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(responses) = requested.await else { return Reply::Close };
        let mut groups = Vec::with_capacity(responses.len());
        for response in responses {
            let Response::Describe(mut group) = response else { return Reply::Close };
            if group.error_code == ErrorCode::GroupIdNotFound.code() && context.api_version < UNKNOWN_IS_ERROR_FROM {
                group.error_code = 0;
            }
            if context.api_version < UNKNOWN_IS_ERROR_FROM {
                group.error_message = None;
            }
            if operations && group.error_code == 0 {
                group.authorized_operations = GROUP_OPERATIONS;
            }
            groups.push(group);
        }
        context.reply(&DescribeGroupsResponse { groups, ..Default::default() })
    })
}

pub fn describe_consumers(
    broker: &HandlerContext,
    context: &RequestContext,
    request: ConsumerGroupDescribeRequest,
) -> ServiceResponse {
    let operations = request.include_authorized_operations;
    let requested = ask_each(broker, admitted(request.group_ids), |broker, image, group| {
        ask(broker, image, &group.clone(), Request::DescribeConsumers(group))
    });
    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(responses) = requested.await else { return Reply::Close };
        let mut groups = Vec::with_capacity(responses.len());
        for response in responses {
            let Response::DescribeConsumers(mut group) = response else { return Reply::Close };
            if group.group_id.is_empty() {
                group.error_code = ErrorCode::InvalidGroupId.code();
            }
            if operations && group.error_code == 0 {
                group.authorized_operations = GROUP_OPERATIONS;
            }
            groups.push(group);
        }
        context.reply(&ConsumerGroupDescribeResponse { groups, ..Default::default() })
    })
}
