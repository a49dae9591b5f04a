//! Forced responses about groups and their offsets.

use protocol::messages::*;
use protocol::{ApiKey, Chunks, ErrorCode};

use crate::forced::refusal::{ForcedError, each};

/// The response to a request of this family.
pub fn response(refusal: &ForcedError<'_>) -> Option<Chunks> {
    match refusal.request.frame.api {
        ApiKey::FindCoordinator => refusal.of(|request, code| find_coordinator(request, code, refusal.version())),
        ApiKey::JoinGroup => refusal.of(|request, code| join_group(request, code, refusal.version())),
        ApiKey::SyncGroup => refusal.of(|_: &SyncGroupRequest, error_code| m!(SyncGroupResponse { error_code })),
        ApiKey::Heartbeat => refusal.of(|_: &HeartbeatRequest, error_code| m!(HeartbeatResponse { error_code })),
        ApiKey::LeaveGroup => refusal.of(leave_group),
        ApiKey::ConsumerGroupHeartbeat => refusal
            .of(|_: &ConsumerGroupHeartbeatRequest, error_code| m!(ConsumerGroupHeartbeatResponse { error_code })),
        ApiKey::ShareGroupHeartbeat => {
            refusal.of(|_: &ShareGroupHeartbeatRequest, error_code| m!(ShareGroupHeartbeatResponse { error_code }))
        }
        ApiKey::ShareFetch => refusal.of(|_: &ShareFetchRequest, error_code| m!(ShareFetchResponse { error_code })),
        ApiKey::ShareAcknowledge => {
            refusal.of(|_: &ShareAcknowledgeRequest, error_code| m!(ShareAcknowledgeResponse { error_code }))
        }
        ApiKey::OffsetCommit => refusal.of(offset_commit),
        ApiKey::OffsetFetch => refusal.unless(|request, code| offset_fetch(request, code, refusal.version())),
        ApiKey::OffsetDelete => refusal.of(offset_delete),
        ApiKey::DeleteGroups => refusal.of(delete_groups),
        ApiKey::DescribeGroups => refusal.of(describe_groups),
        ApiKey::ConsumerGroupDescribe => refusal.of(consumer_group_describe),
        ApiKey::ListGroups => refusal.of(|_: &ListGroupsRequest, error_code| m!(ListGroupsResponse { error_code })),
        _ => None,
    }
}

fn find_coordinator(request: &FindCoordinatorRequest, error_code: i16, version: i16) -> FindCoordinatorResponse {
    if version < 4 {
        return m!(FindCoordinatorResponse { node_id: -1, port: -1, error_code });
    }
    let coordinators = each(&request.coordinator_keys, |key| {
        m!(find_coordinator_response::Coordinator { key: key.clone(), node_id: -1, port: -1, error_code })
    });
    m!(FindCoordinatorResponse { coordinators })
}

fn join_group(request: &JoinGroupRequest, error_code: i16, version: i16) -> JoinGroupResponse {
    let protocol_name = (version < 7).then(Default::default);
    m!(JoinGroupResponse { member_id: request.member_id.clone(), protocol_name, error_code })
}

/// A request with a list of members gets the errors of members in that list.
fn leave_group(request: &LeaveGroupRequest, error_code: i16) -> LeaveGroupResponse {
    let is_of_member =
        matches!(ErrorCode::from_code(error_code), ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId);
    if !is_of_member || request.members.is_empty() {
        return m!(LeaveGroupResponse { error_code });
    }
    let members = each(&request.members, |it| {
        let member_id = it.member_id.clone();
        let group_instance_id = it.group_instance_id.clone();
        m!(leave_group_response::MemberResponse { member_id, group_instance_id, error_code })
    });
    m!(LeaveGroupResponse { members })
}

/// The errors of a group stand at the group, except in version 1, which has only those of partitions.
fn offset_fetch(request: &OffsetFetchRequest, error_code: i16, version: i16) -> Option<OffsetFetchResponse> {
    use ErrorCode::{TopicAuthorizationFailed, UnstableOffsetCommit};
    let error = ErrorCode::from_code(error_code);
    let is_of_group = version > 1 && !matches!(error, UnstableOffsetCommit | TopicAuthorizationFailed);
    if is_of_group && version < 8 {
        return Some(m!(OffsetFetchResponse { error_code }));
    }
    let topics = each(request.topics.iter().flatten(), |topic| {
        let partitions = each(&topic.partition_indexes, |it| {
            let partition_index = *it;
            let committed_offset = -1;
            m!(offset_fetch_response::OffsetFetchResponsePartition { partition_index, committed_offset, error_code })
        });
        m!(offset_fetch_response::OffsetFetchResponseTopic { name: topic.name.clone(), partitions })
    });
    let groups = each(&request.groups, |group| {
        let group_id = group.group_id.clone();
        if is_of_group {
            return m!(offset_fetch_response::OffsetFetchResponseGroup { group_id, error_code });
        }
        let topics = each(group.topics.iter().flatten(), |topic| {
            let partitions = each(&topic.partition_indexes, |it| {
                let partition_index = *it;
                let committed_offset = -1;
                m!(offset_fetch_response::OffsetFetchResponsePartitions {
                    partition_index,
                    committed_offset,
                    error_code
                })
            });
            let name = topic.name.clone();
            let topic_id = topic.topic_id;
            m!(offset_fetch_response::OffsetFetchResponseTopics { name, topic_id, partitions })
        });
        m!(offset_fetch_response::OffsetFetchResponseGroup { group_id, topics })
    });
    // A response without partitions would say that the group has no offsets.
    let names_partitions = request.topics.is_some() && request.groups.iter().all(|group| group.topics.is_some());
    let is_possible = (is_of_group || names_partitions) && (error != UnstableOffsetCommit || request.require_stable);
    is_possible.then(|| m!(OffsetFetchResponse { topics, groups }))
}

fn offset_delete(request: &OffsetDeleteRequest, error_code: i16) -> OffsetDeleteResponse {
    if error_code != ErrorCode::GroupSubscribedToTopic.code() {
        return m!(OffsetDeleteResponse { error_code });
    }
    let topics = each(&request.topics, |topic| {
        let partitions = each(&topic.partitions, |it| {
            m!(offset_delete_response::OffsetDeleteResponsePartition {
                partition_index: it.partition_index,
                error_code
            })
        });
        m!(offset_delete_response::OffsetDeleteResponseTopic { name: topic.name.clone(), partitions })
    });
    m!(OffsetDeleteResponse { topics })
}

fn offset_commit(request: &OffsetCommitRequest, error_code: i16) -> OffsetCommitResponse {
    let topics = each(&request.topics, |topic| {
        let partitions = each(&topic.partitions, |it| {
            m!(offset_commit_response::OffsetCommitResponsePartition {
                partition_index: it.partition_index,
                error_code
            })
        });
        m!(offset_commit_response::OffsetCommitResponseTopic {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions
        })
    });
    m!(OffsetCommitResponse { topics })
}

fn delete_groups(request: &DeleteGroupsRequest, error_code: i16) -> DeleteGroupsResponse {
    let results = each(&request.groups_names, |it| {
        m!(delete_groups_response::DeletableGroupResult { group_id: it.clone(), error_code })
    });
    m!(DeleteGroupsResponse { results })
}

fn describe_groups(request: &DescribeGroupsRequest, error_code: i16) -> DescribeGroupsResponse {
    let groups =
        each(&request.groups, |it| m!(describe_groups_response::DescribedGroup { group_id: it.clone(), error_code }));
    m!(DescribeGroupsResponse { groups })
}

fn consumer_group_describe(request: &ConsumerGroupDescribeRequest, error_code: i16) -> ConsumerGroupDescribeResponse {
    let groups = each(&request.group_ids, |it| {
        m!(consumer_group_describe_response::DescribedGroup { group_id: it.clone(), error_code })
    });
    m!(ConsumerGroupDescribeResponse { groups })
}
