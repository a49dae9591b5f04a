//! The rights on share groups and their offsets.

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

use super::call::{Call, Guarded};

pub fn heartbeat(call: &Call<'_>) -> Guarded {
    let request: ShareGroupHeartbeatRequest = call.read()?;
    call.rights.need(Read, Group, &request.group_id)?;
    for name in request.subscribed_topic_names.iter().flatten() {
        call.rights.need(Describe, Topic, name)?;
    }
    Ok(call.pass())
}

pub fn describe(call: &Call<'_>) -> Guarded {
    let request: ShareGroupDescribeRequest = call.read()?;
    let response =
        call.each(request, |it| &mut it.group_ids, |it| &mut it.groups, |it| call.rights.need(Describe, Group, it));
    Ok(call.amend(response, |response: &mut ShareGroupDescribeResponse, rights| {
        for group in &mut response.groups {
            rights.limit(&mut group.authorized_operations, Group, &group.group_id);
            let mut topics = group.members.iter().flat_map(|member| &member.assignment.topic_partitions);
            if let Err(code) = topics.try_for_each(|topic| rights.need(Describe, Topic, &topic.topic_name)) {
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

/// A topic that the client may not describe is refused if the request names it, and left out otherwise.
pub fn describe_offsets(call: &Call<'_>) -> Guarded {
    let request: DescribeShareGroupOffsetsRequest = call.read()?;
    let whole: SortedSet<Str> =
        request.groups.iter().filter(|it| it.topics.is_none()).map(|it| it.group_id.clone()).collect();
    let response = call.each(
        request,
        |it| &mut it.groups,
        |it| &mut it.groups,
        |it| call.rights.need(Describe, Group, &it.group_id),
    );
    Ok(call.amend(response, move |response: &mut DescribeShareGroupOffsetsResponse, rights| {
        for group in &mut response.groups {
            if whole.contains(&group.group_id) {
                group.topics.retain(|topic| rights.sees_topic(&topic.topic_name));
            }
            for topic in &mut group.topics {
                let Err(code) = rights.need(Describe, Topic, &topic.topic_name) else { continue };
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

pub fn alter_offsets(call: &Call<'_>) -> Guarded {
    let request: AlterShareGroupOffsetsRequest = call.read()?;
    call.rights.need(Read, Group, &request.group_id)?;
    Ok(call.each(
        request,
        |it| &mut it.topics,
        |it| &mut it.responses,
        |it| call.rights.need(Read, Topic, &it.topic_name),
    ))
}

pub fn delete_offsets(call: &Call<'_>) -> Guarded {
    let request: DeleteShareGroupOffsetsRequest = call.read()?;
    call.rights.need(Delete, Group, &request.group_id)?;
    Ok(call.each(
        request,
        |it| &mut it.topics,
        |it| &mut it.responses,
        |it| call.rights.need(Read, Topic, &it.topic_name),
    ))
}
