//! ACL checks for the APIs of share groups and their offsets.

use collections::SortedSet;
use protocol::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponsePartition;
use protocol::messages::share_group_describe_response::DescribedGroup;
use protocol::messages::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse, ShareGroupDescribeRequest, ShareGroupDescribeResponse,
    ShareGroupHeartbeatRequest,
};
use protocol::{Str, Uuid};
use security::acl::Operation::{Delete, Describe, Read};
use security::acl::Resource::{Group, Topic};

use super::call::{Call, GuardResult};

/// ShareGroupHeartbeat requires Read on the group, and Describe on each subscribed topic.
pub(crate) fn authorize_heartbeat(call: &Call<'_>) -> GuardResult {
    let request: ShareGroupHeartbeatRequest = call.decode_request()?;
    call.permissions.authorize(Read, Group, &request.group_id)?;
    for name in request.subscribed_topic_names.iter().flatten() {
        call.permissions.authorize(Describe, Topic, name)?;
    }
    Ok(call.run_handler())
}

/// ShareGroupDescribe requires Describe on the group, and on every topic that is assigned to one of its members.
pub(crate) fn authorize_describe_groups(call: &Call<'_>) -> GuardResult {
    let request: ShareGroupDescribeRequest = call.decode_request()?;
    let response = call.filter_entries(
        request,
        |it| &mut it.group_ids,
        |it| &mut it.groups,
        |it| call.permissions.authorize(Describe, Group, it),
    );
    Ok(call.edit_response(response, |response: &mut ShareGroupDescribeResponse, permissions| {
        for group in &mut response.groups {
            permissions.filter_authorized_operations(&mut group.authorized_operations, Group, &group.group_id);

            let mut topics = group.members.iter().flat_map(|member| &member.assignment.topic_partitions);
            if let Err(code) = topics.try_for_each(|topic| permissions.authorize(Describe, Topic, &topic.topic_name)) {
                *group = DescribedGroup {
                    error_code: code.code(),
                    error_message: Some(Str::from_static("the group has a topic that the client may not describe")),
                    group_id: group.group_id.clone(),
                    ..Default::default()
                };
            }
        }
    }))
}

/// DescribeShareGroupOffsets requires Describe on the group and on each topic. An unauthorized topic gets an error if
/// the request names it, and is omitted if the request asks for all offsets of the group.
pub(crate) fn authorize_describe_offsets(call: &Call<'_>) -> GuardResult {
    let request: DescribeShareGroupOffsetsRequest = call.decode_request()?;
    let groups_wanting_all: SortedSet<Str> =
        request.groups.iter().filter(|it| it.topics.is_none()).map(|it| it.group_id.clone()).collect();

    let response = call.filter_entries(
        request,
        |it| &mut it.groups,
        |it| &mut it.groups,
        |it| call.permissions.authorize(Describe, Group, &it.group_id),
    );
    Ok(call.edit_response(response, move |response: &mut DescribeShareGroupOffsetsResponse, permissions| {
        for group in &mut response.groups {
            if groups_wanting_all.contains(&group.group_id) {
                group.topics.retain(|topic| permissions.may_describe_topic(&topic.topic_name));
            }

            for topic in &mut group.topics {
                let Err(code) = permissions.authorize(Describe, Topic, &topic.topic_name) else { continue };
                topic.topic_id = Uuid::ZERO;
                for partition in &mut topic.partitions {
                    *partition = DescribeShareGroupOffsetsResponsePartition {
                        partition_index: partition.partition_index,
                        start_offset: -1,
                        error_code: code.code(),
                        ..Default::default()
                    };
                }
            }
        }
    }))
}

pub(crate) fn authorize_alter_offsets(call: &Call<'_>) -> GuardResult {
    let request: AlterShareGroupOffsetsRequest = call.decode_request()?;
    call.permissions.authorize(Read, Group, &request.group_id)?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.topics,
        |it| &mut it.responses,
        |it| call.permissions.authorize(Read, Topic, &it.topic_name),
    ))
}

pub(crate) fn authorize_delete_offsets(call: &Call<'_>) -> GuardResult {
    let request: DeleteShareGroupOffsetsRequest = call.decode_request()?;
    call.permissions.authorize(Delete, Group, &request.group_id)?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.topics,
        |it| &mut it.responses,
        |it| call.permissions.authorize(Read, Topic, &it.topic_name),
    ))
}
