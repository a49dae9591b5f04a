//! ACL checks for the admin APIs of topics, configurations and the cluster.

use metadata::ResourceKind;
use protocol::messages::{
    AlterConfigsRequest, CreatePartitionsRequest, CreateTopicsRequest, CreateTopicsResponse, DeleteTopicsRequest,
    DeleteTopicsResponse, DescribeClusterResponse, DescribeConfigsRequest, IncrementalAlterConfigsRequest,
};
use protocol::{ErrorCode, Uuid};
use security::acl::CLUSTER;
use security::acl::Operation::{self, Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs};
use security::acl::Resource::{Cluster, Group, Topic};

use super::call::{Call, GuardResult};
use crate::authorizer::Decision;

/// CreateTopics requires Create on the cluster or on each topic.
pub(crate) fn authorize_create_topics(call: &Call<'_>) -> GuardResult {
    let request: CreateTopicsRequest = call.decode_request()?;
    let response = if call.permissions.allows_on_cluster(Create) {
        call.run_handler()
    } else {
        call.filter_entries(
            request,
            |it| &mut it.topics,
            |it| &mut it.topics,
            |it| call.permissions.authorize(Create, Topic, &it.name),
        )
    };

    // The response describes each new topic, but only to a client that has DescribeConfigs on that topic.
    Ok(call.edit_response(response, |response: &mut CreateTopicsResponse, permissions| {
        for topic in response
            .topics
            .iter_mut()
            .filter(|it| it.error_code == 0 && !permissions.allows(DescribeConfigs, Topic, &it.name))
        {
            topic.topic_config_error_code = Topic.refusal().code();
            topic.num_partitions = -1;
            topic.replication_factor = -1;
            topic.configs = Some(Vec::new());
        }
    }))
}

/// DeleteTopics requires Delete on the cluster, or both Describe and Delete on each topic.
pub(crate) fn authorize_delete_topics(call: &Call<'_>) -> GuardResult {
    let permissions = call.permissions;
    if permissions.allows_on_cluster(Delete) {
        return Ok(call.run_handler());
    }

    // Describe is checked first, so only a client that may describe a topic learns whether it exists.
    let decide = |name: &str, id: Uuid| {
        permissions.authorize_on_topic(Describe, name, id)?;
        let is_missing = id.is_zero() && !permissions.topic_exists(name);
        permissions
            .authorize_on_topic(Delete, name, id)
            .map_err(|code| if is_missing { ErrorCode::UnknownTopicOrPartition } else { code })
    };

    // Before version 6 the request has only topic names.
    let request: DeleteTopicsRequest = call.decode_request()?;
    if call.context.api_version < 6 {
        return Ok(call.filter_entries(
            request,
            |it| &mut it.topic_names,
            |it| &mut it.responses,
            |name| decide(name, Uuid::ZERO),
        ));
    }

    let response = call.filter_entries(
        request,
        |it| &mut it.topics,
        |it| &mut it.responses,
        |it| {
            // An entry must have either a name or a topic ID, but not both.
            if it.name.is_some() != it.topic_id.is_zero() {
                return Err(ErrorCode::InvalidRequest);
            }
            decide(it.name.as_deref().unwrap_or_default(), it.topic_id)
        },
    );

    // The error entry for a topic ID has no name. Add the name if the client may describe the topic.
    Ok(call.edit_response(response, |response: &mut DeleteTopicsResponse, permissions| {
        for topic in response.responses.iter_mut().filter(|it| it.name.is_none()) {
            topic.name =
                permissions.topic_name(topic.topic_id).filter(|name| permissions.may_describe_topic(name)).cloned();
        }
    }))
}

pub(crate) fn authorize_create_partitions(call: &Call<'_>) -> GuardResult {
    let request: CreatePartitionsRequest = call.decode_request()?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.topics,
        |it| &mut it.results,
        |it| call.permissions.authorize(Alter, Topic, &it.name),
    ))
}

/// Checks an operation on a config resource. Topics and groups have their own ACLs; all other resource types require
/// the operation on the cluster.
fn authorize_config_resource(call: &Call<'_>, operation: Operation, resource_type: i8, name: &str) -> Decision {
    match ResourceKind::from_code(resource_type) {
        Some(ResourceKind::Topic) => call.permissions.authorize(operation, Topic, name),
        Some(ResourceKind::Group) => call.permissions.authorize(operation, Group, name),
        _ => call.permissions.authorize_on_cluster(operation),
    }
}

pub(crate) fn authorize_describe_configs(call: &Call<'_>) -> GuardResult {
    let request: DescribeConfigsRequest = call.decode_request()?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.resources,
        |it| &mut it.results,
        |it| authorize_config_resource(call, DescribeConfigs, it.resource_type, &it.resource_name),
    ))
}

/// The broker authorizes this request as well as the controller, because the broker opens the key stores and trust
/// stores that the request names before it forwards the request.
pub(crate) fn authorize_incremental_alter_configs(call: &Call<'_>) -> GuardResult {
    let request: IncrementalAlterConfigsRequest = call.decode_request()?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.resources,
        |it| &mut it.responses,
        |it| authorize_config_resource(call, AlterConfigs, it.resource_type, &it.resource_name),
    ))
}

pub(crate) fn authorize_alter_configs(call: &Call<'_>) -> GuardResult {
    let request: AlterConfigsRequest = call.decode_request()?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.resources,
        |it| &mut it.responses,
        |it| authorize_config_resource(call, AlterConfigs, it.resource_type, &it.resource_name),
    ))
}

/// Any client may send DescribeCluster to a broker. Only the authorized operations in the response depend on the ACLs.
pub(crate) fn filter_cluster_operations(call: &Call<'_>) -> GuardResult {
    Ok(call.edit_response(call.run_handler(), |it: &mut DescribeClusterResponse, permissions| {
        permissions.filter_authorized_operations(&mut it.cluster_authorized_operations, Cluster, CLUSTER)
    }))
}

/// On a controller listener, DescribeCluster requires Alter on the cluster.
pub(crate) fn authorize_describe_controllers(call: &Call<'_>) -> GuardResult {
    call.permissions.authorize_on_cluster(Alter)?;
    filter_cluster_operations(call)
}
