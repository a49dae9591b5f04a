//! TxnOffsetCommit: commits a group's offsets as part of a transaction. The group coordinator keeps them pending until
//! it gets the transaction's marker.

use coordinator::{Request, Response};
use instrument::inject;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_commit_response::OffsetCommitResponseTopic;
use protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequestTopic;
use protocol::messages::txn_offset_commit_response::{TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic};
use protocol::messages::{OffsetCommitRequest, TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use protocol::{ErrorCode, Str};
use tokio::sync::oneshot;
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::to_verify;
use crate::handlers::HandlerContext;
use crate::handlers::groups::{Submitted, commit, partition, submit_to_partition};
use crate::shard::{OFFSETS_TOPIC, ShardMessage};

/// The first version whose clients know COORDINATOR_LOAD_IN_PROGRESS.
const LOADING_ERROR_MIN_VERSION: i16 = 2;
/// The first version whose clients know TRANSACTION_ABORTABLE.
const ABORTABLE_ERROR_MIN_VERSION: i16 = 4;
/// The first version in which the commit itself adds the group's offsets partition to the transaction (KIP-890).
const IMPLICIT_ADD_MIN_VERSION: i16 = 5;

pub fn call(broker: &HandlerContext, context: &RequestContext, request: TxnOffsetCommitRequest) -> ServiceResponse {
    let image = broker.image.load();
    let producer_id = request.producer_id;
    let producer_epoch = request.producer_epoch;
    let mut transaction =
        to_verify(broker, &image, request.transactional_id, context.api_version >= IMPLICIT_ADD_MIN_VERSION);
    inject!(txn_offsets_not_verified if context.api_version < IMPLICIT_ADD_MIN_VERSION, transaction = None);

    // Convert the request into an OffsetCommit, so that both share their validation.
    let mut request = OffsetCommitRequest {
        group_id: request.group_id,
        generation_id_or_member_epoch: request.generation_id,
        member_id: request.member_id,
        group_instance_id: request.group_instance_id,
        topics: request.topics.into_iter().map(to_offset_commit_topic).collect(),
        ..Default::default()
    };
    if request.group_id.is_empty() {
        let refused = coordinator::commit_response(&request, ErrorCode::InvalidGroupId).topics;
        return context.respond(&build_response(refused));
    }
    let refused = commit::remove_unknown_partitions(&image, &mut request, false);
    if request.topics.is_empty() {
        return context.respond(&build_response(refused));
    }

    let group = request.group_id.clone();
    let request = Request::CommitInTransaction { producer_id, producer_epoch, request };
    let pending = match (partition(&image, &group), transaction) {
        (None, _) => Submitted::Ready(Box::new(request.refused(ErrorCode::NotCoordinator))),
        (Some(partition), None) => submit_to_partition(broker, partition, request),
        // The shard asks the transaction coordinator before it passes the commit to the group coordinator.
        (Some(partition), Some(transaction)) => {
            let (reply, response) = oneshot::channel();
            let shard = broker.shards.owner(OFFSETS_TOPIC, partition.partition);
            let producer = (producer_id, producer_epoch);
            let request = Box::new(request);
            let message = ShardMessage::CommitInTransaction { partition, transaction, producer, request, reply };
            broker.shards.post(shard, message);
            Submitted::Pending(response)
        }
    };

    pending.then(context, move |context, result| {
        let Response::Commit(mut result) = result else { return Reply::Close };

        // Replace the errors that old clients do not know.
        for partition in result.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            let is_loading = partition.error_code == ErrorCode::CoordinatorLoadInProgress.code();
            if is_loading && context.api_version < LOADING_ERROR_MIN_VERSION {
                partition.error_code = ErrorCode::CoordinatorNotAvailable.code();
            }
            let is_abortable = partition.error_code == ErrorCode::TransactionAbortable.code();
            if is_abortable && context.api_version < ABORTABLE_ERROR_MIN_VERSION {
                partition.error_code = ErrorCode::InvalidTxnState.code();
            }
        }

        let mut topics = refused;
        commit::merge_topic_responses(&mut topics, result.topics);
        context.reply(&build_response(topics))
    })
}

fn to_offset_commit_topic(topic: TxnOffsetCommitRequestTopic) -> OffsetCommitRequestTopic {
    let partitions = topic.partitions.into_iter().map(|it| OffsetCommitRequestPartition {
        partition_index: it.partition_index,
        committed_offset: it.committed_offset,
        committed_leader_epoch: it.committed_leader_epoch,
        committed_metadata: it.committed_metadata,
        ..Default::default()
    });
    OffsetCommitRequestTopic { name: topic.name, partitions: partitions.collect(), ..Default::default() }
}

fn build_response(topics: Vec<OffsetCommitResponseTopic>) -> TxnOffsetCommitResponse {
    let topic = |topic: OffsetCommitResponseTopic| {
        let partitions = topic.partitions.into_iter().map(|it| TxnOffsetCommitResponsePartition {
            partition_index: it.partition_index,
            error_code: it.error_code,
            ..Default::default()
        });
        let name: Str = topic.name;
        TxnOffsetCommitResponseTopic { name, partitions: partitions.collect(), ..Default::default() }
    };
    TxnOffsetCommitResponse { topics: topics.into_iter().map(topic).collect(), ..Default::default() }
}
