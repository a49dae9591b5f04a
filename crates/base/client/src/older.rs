//! Translates requests and responses for older API versions that have different fields. The rest of the client uses
//! only the newest form.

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

/// Supports only requests with one key.
pub const FIND_COORDINATOR: Translation<FindCoordinatorRequest> =
    Translation { request: downgrade_find_coordinator, response: upgrade_find_coordinator_response };
/// Supports only requests with one group.
pub const OFFSET_FETCH: Translation<OffsetFetchRequest> =
    Translation { request: downgrade_offset_fetch, response: upgrade_offset_fetch_response };
/// Supports only requests with one member.
pub(crate) const LEAVE_GROUP: Translation<LeaveGroupRequest> = Translation::of_request(downgrade_leave_group);
pub const FETCH: Translation<FetchRequest> = Translation::of_request(downgrade_fetch);
pub(crate) const DELETE_TOPICS: Translation<DeleteTopicsRequest> = Translation::of_request(downgrade_delete_topics);
pub(crate) const INIT_PRODUCER_ID: Translation<InitProducerIdRequest> =
    Translation::of_request(downgrade_init_producer_id);
pub(crate) const TXN_OFFSET_COMMIT: Translation<TxnOffsetCommitRequest> =
    Translation::of_request(downgrade_txn_offset_commit);

/// The first version of FindCoordinator with several keys (KIP-699).
const BATCHED_KEYS_MIN_VERSION: i16 = 4;
/// The first versions of OffsetFetch that wait for open transactions (KIP-447), and have several groups (KIP-709).
const REQUIRE_STABLE_MIN_VERSION: i16 = 7;
const BATCHED_GROUPS_MIN_VERSION: i16 = 8;
/// The first version of LeaveGroup with several members (KIP-345).
const BATCHED_MEMBERS_MIN_VERSION: i16 = 3;
/// The first version of Fetch with the epoch of the last batch that was read (KIP-595).
pub(crate) const FETCH_LAST_EPOCH_MIN_VERSION: i16 = 12;
/// The first version of DeleteTopics with the ids of topics (KIP-516).
const TOPIC_IDS_MIN_VERSION: i16 = 6;
/// The first version of InitProducerId with the producer's current id and epoch (KIP-360).
const CURRENT_EPOCH_MIN_VERSION: i16 = 3;
/// The first version of TxnOffsetCommit that names the member (KIP-447).
const MEMBER_ID_MIN_VERSION: i16 = 3;

fn downgrade_find_coordinator(mut request: FindCoordinatorRequest, version: i16) -> FindCoordinatorRequest {
    if version < BATCHED_KEYS_MIN_VERSION {
        request.key = request.coordinator_keys.pop().unwrap_or_default();
    }
    request
}

fn upgrade_find_coordinator_response(mut response: FindCoordinatorResponse, version: i16) -> FindCoordinatorResponse {
    if version < BATCHED_KEYS_MIN_VERSION {
        let FindCoordinatorResponse { node_id, port, error_code, .. } = response;
        let host = take(&mut response.host);
        response.coordinators = vec![Coordinator { node_id, host, port, error_code, ..Default::default() }];
    }
    response
}

fn downgrade_offset_fetch(mut request: OffsetFetchRequest, version: i16) -> OffsetFetchRequest {
    request.require_stable &= version >= REQUIRE_STABLE_MIN_VERSION;
    if version < BATCHED_GROUPS_MIN_VERSION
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

fn upgrade_offset_fetch_response(mut response: OffsetFetchResponse, version: i16) -> OffsetFetchResponse {
    if version < BATCHED_GROUPS_MIN_VERSION {
        let mut group = OffsetFetchResponseGroup { error_code: response.error_code, ..Default::default() };
        for topic in take(&mut response.topics) {
            let partitions = topic.partitions.into_iter().map(upgrade_offset_fetch_partition).collect();
            group.topics.push(OffsetFetchResponseTopics { name: topic.name, partitions, ..Default::default() });
        }
        response.groups = vec![group];
    }
    response
}

fn upgrade_offset_fetch_partition(partition: OffsetFetchResponsePartition) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
        ..Default::default()
    }
}

fn downgrade_leave_group(mut request: LeaveGroupRequest, version: i16) -> LeaveGroupRequest {
    if version < BATCHED_MEMBERS_MIN_VERSION
        && let Some(member) = request.members.pop()
    {
        request.member_id = member.member_id;
    }
    request
    // Without the last fetched epoch, the consumer cannot detect log divergence.
}

/// The consumer then does not notice that a log diverges.
fn downgrade_fetch(mut request: FetchRequest, version: i16) -> FetchRequest {
    if version < FETCH_LAST_EPOCH_MIN_VERSION {
        for partition in request.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            partition.last_fetched_epoch = LeaderEpoch::NONE.0;
        }
    }
    request
    // A topic that is given only by id stays in `topics`, so that encoding fails instead of silently skipping it.
}

/// A topic without a name stays in the request, which then cannot be encoded.
fn downgrade_delete_topics(mut request: DeleteTopicsRequest, version: i16) -> DeleteTopicsRequest {
    if version < TOPIC_IDS_MIN_VERSION {
        request.topic_names = request.topics.iter().filter_map(|topic| topic.name.clone()).collect();
        request.topics.retain(|topic| topic.name.is_none());
    }
    request
    // Without its current epoch, the producer is treated as a new one and gets an epoch even if it was fenced.
}

/// The producer then gets its next epoch as a new one does, even if it was fenced.
fn downgrade_init_producer_id(request: InitProducerIdRequest, version: i16) -> InitProducerIdRequest {
    if version < CURRENT_EPOCH_MIN_VERSION {
        return InitProducerIdRequest { producer_id: -1, producer_epoch: -1, ..request };
    }
    request
    // Without the member id and generation, the group coordinator cannot fence a former member.
}

/// The group then does not fence a former member.
fn downgrade_txn_offset_commit(request: TxnOffsetCommitRequest, version: i16) -> TxnOffsetCommitRequest {
    if version < MEMBER_ID_MIN_VERSION {
        return TxnOffsetCommitRequest { generation_id: -1, member_id: Str::EMPTY, group_instance_id: None, ..request };
    }
    request
}
