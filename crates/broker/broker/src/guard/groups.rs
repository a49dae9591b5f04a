//! ACL checks for the APIs of classic groups, consumer groups and committed offsets.

use collections::SortedSet;
use protocol::messages::consumer_group_describe_response::DescribedGroup;
use protocol::messages::offset_fetch_response::{OffsetFetchResponsePartition, OffsetFetchResponsePartitions};
use protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest, DeleteGroupsRequest,
    DescribeGroupsRequest, DescribeGroupsResponse, FindCoordinatorRequest, HeartbeatRequest, JoinGroupRequest,
    LeaveGroupRequest, ListGroupsResponse, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest,
    OffsetFetchResponse, SyncGroupRequest,
};
use protocol::{ApiKey, Str, Uuid};
use security::acl::Operation::{ClusterAction, Delete, Describe, Read};
use security::acl::Resource::{Group, Topic, TransactionalId};

use super::call::{Call, GuardResult};
use crate::authorizer::Permissions;

/// A group (key type 0) or a transactional ID (key type 1) requires Describe. Other key types are meant for brokers,
/// and require ClusterAction.
pub(crate) fn authorize_find_coordinator(call: &Call<'_>) -> GuardResult {
    let request: FindCoordinatorRequest = call.decode_request()?;
    let key_type = request.key_type;
    let decide = |key: &Str| match key_type {
        0 => call.permissions.authorize(Describe, Group, key),
        1 => call.permissions.authorize(Describe, TransactionalId, key),
        _ => call.permissions.authorize_on_cluster(ClusterAction),
    };

    // Before version 4 the request has a single key instead of a list.
    if call.context.api_version < 4 {
        decide(&request.key)?;
    }
    Ok(call.filter_entries(request, |it| &mut it.coordinator_keys, |it| &mut it.coordinators, decide))
}

/// JoinGroup, SyncGroup, Heartbeat and LeaveGroup require Read on the group.
pub(crate) fn authorize_classic_member(call: &Call<'_>) -> GuardResult {
    let group = match call.context.api_key {
        ApiKey::JoinGroup => call.decode_request::<JoinGroupRequest>()?.group_id,
        ApiKey::SyncGroup => call.decode_request::<SyncGroupRequest>()?.group_id,
        ApiKey::Heartbeat => call.decode_request::<HeartbeatRequest>()?.group_id,
        _ => call.decode_request::<LeaveGroupRequest>()?.group_id,
    };
    call.permissions.authorize(Read, Group, &group)?;
    Ok(call.run_handler())
}

/// ConsumerGroupHeartbeat requires Read on the group, and Describe on each topic that it subscribes to by name.
pub(crate) fn authorize_heartbeat(call: &Call<'_>) -> GuardResult {
    let request: ConsumerGroupHeartbeatRequest = call.decode_request()?;
    call.permissions.authorize(Read, Group, &request.group_id)?;
    request
        .subscribed_topic_names
        .iter()
        .flatten()
        .try_for_each(|name| call.permissions.authorize(Describe, Topic, name))?;
    Ok(call.run_handler())
}

pub(crate) fn authorize_offset_commit(call: &Call<'_>) -> GuardResult {
    let request: OffsetCommitRequest = call.decode_request()?;
    call.permissions.authorize(Read, Group, &request.group_id)?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.topics,
        |it| &mut it.topics,
        |it| call.permissions.authorize_on_topic(Read, &it.name, it.topic_id),
    ))
}

pub(crate) fn authorize_offset_delete(call: &Call<'_>) -> GuardResult {
    let request: OffsetDeleteRequest = call.decode_request()?;
    call.permissions.authorize(Delete, Group, &request.group_id)?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.topics,
        |it| &mut it.topics,
        |it| call.permissions.authorize(Read, Topic, &it.name),
    ))
}

/// OffsetFetch requires Describe on the group and on each topic. An unauthorized topic gets an error if the request
/// names it, and is omitted if the request asks for all offsets of the group.
pub(crate) fn authorize_offset_fetch(call: &Call<'_>) -> GuardResult {
    let request: OffsetFetchRequest = call.decode_request()?;
    // Before version 8 the request has a single group instead of a list.
    if call.context.api_version < 8 {
        call.permissions.authorize(Describe, Group, &request.group_id)?;
    }

    // A null list of topics asks for all offsets of the group.
    let single_group_wants_all = request.topics.is_none();
    let groups_wanting_all: SortedSet<Str> =
        request.groups.iter().filter(|it| it.topics.is_none()).map(|it| it.group_id.clone()).collect();

    let response = call.filter_entries(
        request,
        |it| &mut it.groups,
        |it| &mut it.groups,
        |it| call.permissions.authorize(Describe, Group, &it.group_id),
    );
    Ok(call.edit_response(response, move |response: &mut OffsetFetchResponse, permissions| {
        // The single-group and multi-group responses have the same field names but different types.
        macro_rules! hide {
            ($topics:expr, $wants_all:expr, $partition:ident, |$topic:ident| $id:expr) => {
                $topics.retain(|$topic| !$wants_all || is_topic_visible(permissions, &$topic.name, $id));
                for $topic in &mut $topics {
                    let Err(code) = permissions.authorize_on_topic(Describe, &$topic.name, $id) else { continue };
                    let hidden = $partition { committed_offset: -1, error_code: code.code(), ..Default::default() };
                    for it in &mut $topic.partitions {
                        *it = $partition { partition_index: it.partition_index, ..hidden.clone() };
                    }
                }
            };
        }

        hide!(response.topics, single_group_wants_all, OffsetFetchResponsePartition, |topic| Uuid::ZERO);
        for group in &mut response.groups {
            hide!(group.topics, groups_wanting_all.contains(&group.group_id), OffsetFetchResponsePartitions, |topic| {
                topic.topic_id
            });
        }
    }))
}

/// Whether the client may describe a topic that is identified by name or, if `id` is not zero, by topic ID.
fn is_topic_visible(permissions: &Permissions, name: &Str, id: Uuid) -> bool {
    if id.is_zero() { Some(name) } else { permissions.topic_name(id) }
        .is_some_and(|name| permissions.may_describe_topic(name))
}

pub(crate) fn authorize_describe_groups(call: &Call<'_>) -> GuardResult {
    let request: DescribeGroupsRequest = call.decode_request()?;
    let response = call.filter_entries(
        request,
        |it| &mut it.groups,
        |it| &mut it.groups,
        |it| call.permissions.authorize(Describe, Group, it),
    );
    Ok(call.edit_response(response, |response: &mut DescribeGroupsResponse, permissions| {
        for it in &mut response.groups {
            permissions.filter_authorized_operations(&mut it.authorized_operations, Group, &it.group_id);
        }
    }))
}

/// ConsumerGroupDescribe requires Describe on the group, and on every topic in the current and target assignments of
/// its members.
pub(crate) fn authorize_consumer_group_describe(call: &Call<'_>) -> GuardResult {
    let request: ConsumerGroupDescribeRequest = call.decode_request()?;
    let response = call.filter_entries(
        request,
        |it| &mut it.group_ids,
        |it| &mut it.groups,
        |it| call.permissions.authorize(Describe, Group, it),
    );
    Ok(call.edit_response(response, |response: &mut ConsumerGroupDescribeResponse, permissions| {
        for group in &mut response.groups {
            permissions.filter_authorized_operations(&mut group.authorized_operations, Group, &group.group_id);

            let assignments = group.members.iter().flat_map(|it| [&it.assignment, &it.target_assignment]);
            let decision = assignments
                .flat_map(|it| &it.topic_partitions)
                .try_for_each(|it| permissions.authorize(Describe, Topic, &it.topic_name));
            if let Err(code) = decision {
                let error_message = Some(Str::from_static("the group has a topic that the client may not describe"));
                *group = DescribedGroup {
                    error_code: code.code(),
                    error_message,
                    group_id: group.group_id.clone(),
                    ..Default::default()
                };
            }
        }
    }))
}

/// ListGroups shows all groups to a client with Describe on the cluster, and otherwise those that it may describe.
pub(crate) fn filter_listed_groups(call: &Call<'_>) -> GuardResult {
    Ok(call.edit_response(call.run_handler(), |response: &mut ListGroupsResponse, permissions| {
        let sees_all = permissions.allows_on_cluster(Describe);
        response.groups.retain(|it| sees_all || permissions.allows(Describe, Group, &it.group_id));
    }))
}

pub(crate) fn authorize_delete_groups(call: &Call<'_>) -> GuardResult {
    let request: DeleteGroupsRequest = call.decode_request()?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.groups_names,
        |it| &mut it.results,
        |it| call.permissions.authorize(Delete, Group, it),
    ))
}
