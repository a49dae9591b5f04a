//! The rights on groups and their offsets.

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

use super::call::{Call, Guarded};
use crate::authorizer::Rights;

pub fn find_coordinator(call: &Call<'_>) -> Guarded {
    let request: FindCoordinatorRequest = call.read()?;
    let kind = request.key_type;
    let decide = |key: &Str| match kind {
        0 => call.rights.need(Describe, Group, key),
        1 => call.rights.need(Describe, TransactionalId, key),
        _ => call.rights.need_on_cluster(ClusterAction),
    };
    if call.context.api_version < 4 {
        decide(&request.key)?;
    }
    Ok(call.each(request, |it| &mut it.coordinator_keys, |it| &mut it.coordinators, decide))
}

pub fn classic(call: &Call<'_>) -> Guarded {
    let group = match call.context.api_key {
        ApiKey::JoinGroup => call.read::<JoinGroupRequest>()?.group_id,
        ApiKey::SyncGroup => call.read::<SyncGroupRequest>()?.group_id,
        ApiKey::Heartbeat => call.read::<HeartbeatRequest>()?.group_id,
        _ => call.read::<LeaveGroupRequest>()?.group_id,
    };
    call.rights.need(Read, Group, &group)?;
    Ok(call.pass())
}

pub fn heartbeat(call: &Call<'_>) -> Guarded {
    let request: ConsumerGroupHeartbeatRequest = call.read()?;
    call.rights.need(Read, Group, &request.group_id)?;
    request.subscribed_topic_names.iter().flatten().try_for_each(|name| call.rights.need(Describe, Topic, name))?;
    Ok(call.pass())
}

pub fn commit(call: &Call<'_>) -> Guarded {
    let request: OffsetCommitRequest = call.read()?;
    call.rights.need(Read, Group, &request.group_id)?;
    Ok(call.each(
        request,
        |it| &mut it.topics,
        |it| &mut it.topics,
        |it| call.rights.need_on_topic(Read, &it.name, it.topic_id),
    ))
}

pub fn delete_offsets(call: &Call<'_>) -> Guarded {
    let request: OffsetDeleteRequest = call.read()?;
    call.rights.need(Delete, Group, &request.group_id)?;
    Ok(call.each(request, |it| &mut it.topics, |it| &mut it.topics, |it| call.rights.need(Read, Topic, &it.name)))
}

pub fn fetch_offsets(call: &Call<'_>) -> Guarded {
    let request: OffsetFetchRequest = call.read()?;
    if call.context.api_version < 8 {
        call.rights.need(Describe, Group, &request.group_id)?;
    }
    let is_one_whole = request.topics.is_none();
    let whole: SortedSet<Str> =
        request.groups.iter().filter(|it| it.topics.is_none()).map(|it| it.group_id.clone()).collect();
    let response = call.each(
        request,
        |it| &mut it.groups,
        |it| &mut it.groups,
        |it| call.rights.need(Describe, Group, &it.group_id),
    );
    Ok(call.amend(response, move |response: &mut OffsetFetchResponse, rights| {
        macro_rules! hide {
            ($topics:expr, $is_whole:expr, $partition:ident, |$topic:ident| $id:expr) => {
                $topics.retain(|$topic| !$is_whole || is_seen(rights, &$topic.name, $id));
                for $topic in &mut $topics {
                    let Err(code) = rights.need_on_topic(Describe, &$topic.name, $id) else { continue };
                    let hidden = $partition { committed_offset: -1, error_code: code.code(), ..Default::default() };
                    for it in &mut $topic.partitions {
                        *it = $partition { partition_index: it.partition_index, ..hidden.clone() };
                    }
                }
            };
        }
        hide!(response.topics, is_one_whole, OffsetFetchResponsePartition, |topic| Uuid::ZERO);
        for group in &mut response.groups {
            hide!(group.topics, whole.contains(&group.group_id), OffsetFetchResponsePartitions, |topic| topic.topic_id);
        }
    }))
}

fn is_seen(rights: &Rights, name: &Str, id: Uuid) -> bool {
    if id.is_zero() { Some(name) } else { rights.name_of(id) }.is_some_and(|name| rights.sees_topic(name))
}

pub fn describe(call: &Call<'_>) -> Guarded {
    let request: DescribeGroupsRequest = call.read()?;
    let response =
        call.each(request, |it| &mut it.groups, |it| &mut it.groups, |it| call.rights.need(Describe, Group, it));
    Ok(call.amend(response, |response: &mut DescribeGroupsResponse, rights| {
        for it in &mut response.groups {
            rights.limit(&mut it.authorized_operations, Group, &it.group_id);
        }
    }))
}

pub fn describe_consumers(call: &Call<'_>) -> Guarded {
    let request: ConsumerGroupDescribeRequest = call.read()?;
    let response =
        call.each(request, |it| &mut it.group_ids, |it| &mut it.groups, |it| call.rights.need(Describe, Group, it));
    Ok(call.amend(response, |response: &mut ConsumerGroupDescribeResponse, rights| {
        for group in &mut response.groups {
            rights.limit(&mut group.authorized_operations, Group, &group.group_id);
            let assignments = group.members.iter().flat_map(|it| [&it.assignment, &it.target_assignment]);
            let decision = assignments
                .flat_map(|it| &it.topic_partitions)
                .try_for_each(|it| rights.need(Describe, Topic, &it.topic_name));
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

pub fn list(call: &Call<'_>) -> Guarded {
    Ok(call.amend(call.pass(), |response: &mut ListGroupsResponse, rights| {
        let sees_all = rights.has_on_cluster(Describe);
        response.groups.retain(|it| sees_all || rights.has(Describe, Group, &it.group_id));
    }))
}

pub fn delete(call: &Call<'_>) -> Guarded {
    let request: DeleteGroupsRequest = call.read()?;
    Ok(call.each(request, |it| &mut it.groups_names, |it| &mut it.results, |it| call.rights.need(Delete, Group, it)))
}
