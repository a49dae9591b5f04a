//! TxnOffsetCommit: a group's offsets become part of a transaction. The group's coordinator keeps them until it gets
//! the marker.

use coordinator::{Request, Response};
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
use crate::handlers::groups::{Submitted, ask_partition, commit, partition};
use crate::shard::{OFFSETS_TOPIC, ShardMessage};

/// From this version on, clients know COORDINATOR_LOAD_IN_PROGRESS.
const KNOWS_LOADING_FROM: i16 = 2;
/// From this version on, clients know TRANSACTION_ABORTABLE.
const KNOWS_ABORTABLE_FROM: i16 = 4;
/// From this version on, the group's partition joins the transaction with the offsets (KIP-890).
const JOINS_FROM: i16 = 5;

pub fn call(broker: &HandlerContext, context: &RequestContext, request: TxnOffsetCommitRequest) -> ServiceResponse {
    let image = broker.image.load();
    let producer_id = request.producer_id;
    let producer_epoch = request.producer_epoch;
    let transaction = to_verify(broker, &image, request.transactional_id, context.api_version >= JOINS_FROM);
    let mut request = OffsetCommitRequest {
        group_id: request.group_id,
        generation_id_or_member_epoch: request.generation_id,
        member_id: request.member_id,
        group_instance_id: request.group_instance_id,
        topics: request.topics.into_iter().map(topic).collect(),
        ..Default::default()
    };
    if request.group_id.is_empty() {
        let refused = coordinator::commit_response(&request, ErrorCode::InvalidGroupId).topics;
        return context.respond(&response(refused));
    }
    let refused = commit::take_unknown(&image, &mut request, false);
    if request.topics.is_empty() {
        return context.respond(&response(refused));
    }
    let group = request.group_id.clone();
    let request = Request::CommitInTransaction { producer_id, producer_epoch, request };
    let requested = match (partition(&image, &group), transaction) {
        (None, _) => Submitted::Now(Box::new(request.refused(ErrorCode::NotCoordinator))),
        (Some(partition), None) => ask_partition(broker, partition, request),
        (Some(partition), Some(transaction)) => {
            let (reply, response) = oneshot::channel();
            let shard = broker.shards.owner(OFFSETS_TOPIC, partition.partition);
            let producer = (producer_id, producer_epoch);
            let request = Box::new(request);
            let message = ShardMessage::CommitInTransaction { partition, transaction, producer, request, reply };
            broker.shards.post(shard, message);
            Submitted::Soon(response)
        }
    };
    requested.then(context, move |context, result| {
        let Response::Commit(mut result) = result else { return Reply::Close };
        for partition in result.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            let is_loading = partition.error_code == ErrorCode::CoordinatorLoadInProgress.code();
            if is_loading && context.api_version < KNOWS_LOADING_FROM {
                partition.error_code = ErrorCode::CoordinatorNotAvailable.code();
            }
            let is_abortable = partition.error_code == ErrorCode::TransactionAbortable.code();
            if is_abortable && context.api_version < KNOWS_ABORTABLE_FROM {
                partition.error_code = ErrorCode::InvalidTxnState.code();
            }
        }
        let mut topics = refused;
        commit::merge_all(&mut topics, result.topics);
        context.reply(&response(topics))
    })
}

fn topic(topic: TxnOffsetCommitRequestTopic) -> OffsetCommitRequestTopic {
    let partitions = topic.partitions.into_iter().map(|it| OffsetCommitRequestPartition {
        partition_index: it.partition_index,
        committed_offset: it.committed_offset,
        committed_leader_epoch: it.committed_leader_epoch,
        committed_metadata: it.committed_metadata,
        ..Default::default()
    });
    OffsetCommitRequestTopic { name: topic.name, partitions: partitions.collect(), ..Default::default() }
}

fn response(topics: Vec<OffsetCommitResponseTopic>) -> TxnOffsetCommitResponse {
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
