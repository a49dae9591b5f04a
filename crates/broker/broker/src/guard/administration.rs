//! The rights to make, change and delete topics and configurations.

use metadata::ResourceKind;
use protocol::messages::{
    AlterConfigsRequest, CreatePartitionsRequest, CreateTopicsRequest, CreateTopicsResponse, DeleteTopicsRequest,
    DeleteTopicsResponse, DescribeClusterResponse, DescribeConfigsRequest, IncrementalAlterConfigsRequest,
};
use protocol::{ErrorCode, Uuid};
use security::acl::CLUSTER;
use security::acl::Operation::{self, Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs};
use security::acl::Resource::{Cluster, Group, Topic};

use super::call::{Call, Guarded};
use crate::authorizer::Decision;

pub fn create_topics(call: &Call<'_>) -> Guarded {
    let request: CreateTopicsRequest = call.read()?;
    let response = if call.rights.has_on_cluster(Create) {
        call.pass()
    } else {
        call.each(request, |it| &mut it.topics, |it| &mut it.topics, |it| call.rights.need(Create, Topic, &it.name))
    };
    Ok(call.amend(response, |response: &mut CreateTopicsResponse, rights| {
        for topic in
            response.topics.iter_mut().filter(|it| it.error_code == 0 && !rights.has(DescribeConfigs, Topic, &it.name))
        {
            topic.topic_config_error_code = Topic.refusal().code();
            topic.num_partitions = -1;
            topic.replication_factor = -1;
            topic.configs = Some(Vec::new());
        }
    }))
}

pub fn delete_topics(call: &Call<'_>) -> Guarded {
    let rights = call.rights;
    if rights.has_on_cluster(Delete) {
        return Ok(call.pass());
    }
    let decide = |name: &str, id: Uuid| {
        rights.need_on_topic(Describe, name, id)?;
        let is_missing = id.is_zero() && !rights.knows_topic(name);
        rights
            .need_on_topic(Delete, name, id)
            .map_err(|code| if is_missing { ErrorCode::UnknownTopicOrPartition } else { code })
    };
    let request: DeleteTopicsRequest = call.read()?;
    if call.context.api_version < 6 {
        return Ok(call.each(
            request,
            |it| &mut it.topic_names,
            |it| &mut it.responses,
            |name| decide(name, Uuid::ZERO),
        ));
    }
    let response = call.each(
        request,
        |it| &mut it.topics,
        |it| &mut it.responses,
        |it| {
            if it.name.is_some() != it.topic_id.is_zero() {
                return Err(ErrorCode::InvalidRequest);
            }
            decide(it.name.as_deref().unwrap_or_default(), it.topic_id)
        },
    );
    Ok(call.amend(response, |response: &mut DeleteTopicsResponse, rights| {
        for topic in response.responses.iter_mut().filter(|it| it.name.is_none()) {
            topic.name = rights.name_of(topic.topic_id).filter(|name| rights.sees_topic(name)).cloned();
        }
    }))
}

pub fn create_partitions(call: &Call<'_>) -> Guarded {
    let request: CreatePartitionsRequest = call.read()?;
    Ok(call.each(request, |it| &mut it.topics, |it| &mut it.results, |it| call.rights.need(Alter, Topic, &it.name)))
}

fn on_config(call: &Call<'_>, operation: Operation, kind: i8, name: &str) -> Decision {
    match ResourceKind::from_code(kind) {
        Some(ResourceKind::Topic) => call.rights.need(operation, Topic, name),
        Some(ResourceKind::Group) => call.rights.need(operation, Group, name),
        _ => call.rights.need_on_cluster(operation),
    }
}

pub fn describe_configs(call: &Call<'_>) -> Guarded {
    let request: DescribeConfigsRequest = call.read()?;
    Ok(call.each(
        request,
        |it| &mut it.resources,
        |it| &mut it.results,
        |it| on_config(call, DescribeConfigs, it.resource_type, &it.resource_name),
    ))
}

/// The broker checks the right too, since it opens the stores that a request names.
pub fn change_configs(call: &Call<'_>) -> Guarded {
    let request: IncrementalAlterConfigsRequest = call.read()?;
    Ok(call.each(
        request,
        |it| &mut it.resources,
        |it| &mut it.responses,
        |it| on_config(call, AlterConfigs, it.resource_type, &it.resource_name),
    ))
}

pub fn replace_configs(call: &Call<'_>) -> Guarded {
    let request: AlterConfigsRequest = call.read()?;
    Ok(call.each(
        request,
        |it| &mut it.resources,
        |it| &mut it.responses,
        |it| on_config(call, AlterConfigs, it.resource_type, &it.resource_name),
    ))
}

pub fn describe_cluster(call: &Call<'_>) -> Guarded {
    Ok(call.amend(call.pass(), |it: &mut DescribeClusterResponse, rights| {
        rights.limit(&mut it.cluster_authorized_operations, Cluster, CLUSTER)
    }))
}

pub fn describe_controllers(call: &Call<'_>) -> Guarded {
    call.rights.need_on_cluster(Alter)?;
    describe_cluster(call)
}
