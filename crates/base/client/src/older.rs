//! The requests whose older versions have other fields. The rest of the client knows only their newest forms.

use std::mem::take;

use protocol::messages::find_coordinator_response::Coordinator;
use protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use protocol::messages::{
    DeleteTopicsRequest, FetchRequest, FindCoordinatorRequest, FindCoordinatorResponse, InitProducerIdRequest,
    LeaveGroupRequest, OffsetFetchRequest, OffsetFetchResponse, TxnOffsetCommitRequest,
};
use protocol::{LeaderEpoch, Str};
use transport::client::Translation;

/// For one key.
pub const FIND_COORDINATOR: Translation<FindCoordinatorRequest> =
    Translation { request: find_coordinator, response: found_coordinator };
/// For one group.
pub const OFFSET_FETCH: Translation<OffsetFetchRequest> =
    Translation { request: offset_fetch, response: fetched_offsets };
/// For one member.
pub const LEAVE_GROUP: Translation<LeaveGroupRequest> = Translation::of_request(leave_group);
pub const FETCH: Translation<FetchRequest> = Translation::of_request(fetch);
pub const DELETE_TOPICS: Translation<DeleteTopicsRequest> = Translation::of_request(delete_topics);
pub const INIT_PRODUCER_ID: Translation<InitProducerIdRequest> = Translation::of_request(init_producer_id);
pub const TXN_OFFSET_COMMIT: Translation<TxnOffsetCommitRequest> = Translation::of_request(txn_offset_commit);

/// The first version of FindCoordinator with several keys (KIP-699).
const KEYS_FROM: i16 = 4;
/// The first versions of OffsetFetch that wait for open transactions (KIP-447), and have several groups (KIP-709).
const STABLE_FROM: i16 = 7;
const GROUPS_FROM: i16 = 8;
/// The first version of LeaveGroup with several members (KIP-345).
const MEMBERS_FROM: i16 = 3;
/// The first version of Fetch with the epoch of the last batch that was read (KIP-595).
pub const LAST_EPOCH_FROM: i16 = 12;
/// The first version of DeleteTopics with the ids of topics (KIP-516).
const TOPIC_IDS_FROM: i16 = 6;
/// The first version of InitProducerId with the producer's present epoch (KIP-360).
const PRESENT_EPOCH_FROM: i16 = 3;
/// The first version of TxnOffsetCommit that names the member (KIP-447).
const MEMBERSHIP_FROM: i16 = 3;

fn find_coordinator(mut request: FindCoordinatorRequest, version: i16) -> FindCoordinatorRequest {
    if version < KEYS_FROM {
        request.key = request.coordinator_keys.pop().unwrap_or_default();
    }
    request
}

fn found_coordinator(mut response: FindCoordinatorResponse, version: i16) -> FindCoordinatorResponse {
    if version < KEYS_FROM {
        let FindCoordinatorResponse { node_id, port, error_code, .. } = response;
        let host = take(&mut response.host);
        response.coordinators = vec![Coordinator { node_id, host, port, error_code, ..Default::default() }];
    }
    response
}

fn offset_fetch(mut request: OffsetFetchRequest, version: i16) -> OffsetFetchRequest {
    request.require_stable &= version >= STABLE_FROM;
    if version < GROUPS_FROM
        && let Some(group) = request.groups.pop()
    {
        request.group_id = group.group_id;
        request.topics = group.topics.map(|topics| {
            Vec::from_iter(topics.into_iter().map(|topic| OffsetFetchRequestTopic {
                name: topic.name,
                partition_indexes: topic.partition_indexes,
                ..Default::default()
            }))
        });
    }
    request
}

fn fetched_offsets(mut response: OffsetFetchResponse, version: i16) -> OffsetFetchResponse {
    if version < GROUPS_FROM {
        let mut group = OffsetFetchResponseGroup { error_code: response.error_code, ..Default::default() };
        for topic in take(&mut response.topics) {
            let partitions = topic.partitions.into_iter().map(fetched_offset).collect();
            group.topics.push(OffsetFetchResponseTopics { name: topic.name, partitions, ..Default::default() });
        }
        response.groups = vec![group];
    }
    response
}

fn fetched_offset(partition: OffsetFetchResponsePartition) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
        ..Default::default()
    }
}

fn leave_group(mut request: LeaveGroupRequest, version: i16) -> LeaveGroupRequest {
    if version < MEMBERS_FROM
        && let Some(member) = request.members.pop()
    {
        request.member_id = member.member_id;
    }
    request
}

/// The consumer then does not notice that a log diverges.
fn fetch(mut request: FetchRequest, version: i16) -> FetchRequest {
    if version < LAST_EPOCH_FROM {
        for partition in request.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            partition.last_fetched_epoch = LeaderEpoch::NONE.0;
        }
    }
    request
}

/// A topic without a name stays in the request, which then cannot be encoded.
fn delete_topics(mut request: DeleteTopicsRequest, version: i16) -> DeleteTopicsRequest {
    if version < TOPIC_IDS_FROM {
        request.topic_names = request.topics.iter().filter_map(|topic| topic.name.clone()).collect();
        request.topics.retain(|topic| topic.name.is_none());
    }
    request
}

/// The producer then gets its next epoch as a new one does, even if it was fenced.
fn init_producer_id(request: InitProducerIdRequest, version: i16) -> InitProducerIdRequest {
    if version < PRESENT_EPOCH_FROM {
        return InitProducerIdRequest { producer_id: -1, producer_epoch: -1, ..request };
    }
    request
}

/// The group then does not fence a former member.
fn txn_offset_commit(request: TxnOffsetCommitRequest, version: i16) -> TxnOffsetCommitRequest {
    if version < MEMBERSHIP_FROM {
        return TxnOffsetCommitRequest { generation_id: -1, member_id: Str::EMPTY, group_instance_id: None, ..request };
    }
    request
}
