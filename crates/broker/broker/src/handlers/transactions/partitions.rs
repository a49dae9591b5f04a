//! AddPartitionsToTxn and AddOffsetsToTxn. A group's offsets are stored in one partition of `__consumer_offsets`, so
//! AddOffsetsToTxn adds that partition to the transaction like any other.

use coordinator::transactions::{Request, Response};
use protocol::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use protocol::messages::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
};
use protocol::{ErrorCode, Str};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::{downgrade_fenced_error, submit_to_coordinator};
use crate::handlers::groups::many::submit_in_chunks;
use crate::handlers::{HandlerContext, groups};
use crate::shard::OFFSETS_TOPIC;

/// The first AddPartitionsToTxn version that is sent by brokers and can have several transactional IDs.
const BATCHED_MIN_VERSION: i16 = 4;
/// The first version of either request whose clients know PRODUCER_FENCED.
const FENCED_ERROR_MIN_VERSION: i16 = 2;

pub fn add(broker: &HandlerContext, context: &RequestContext, request: AddPartitionsToTxnRequest) -> ServiceResponse {
    let epoch_each = context.api_version >= BATCHED_MIN_VERSION;
    let transactions = if epoch_each {
        request.transactions
    } else {
        vec![AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id,
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            topics: request.v3_and_below_topics,
            ..Default::default()
        }]
    };

    let pending = submit_in_chunks(broker, transactions, move |broker, image, transaction| {
        submit_to_coordinator(
            broker,
            image,
            &transaction.transactional_id.clone(),
            Request::Add { transaction, epoch_each },
        )
    });
    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(responses) = pending.await else { return Reply::Close };
        let mut results = Vec::with_capacity(responses.len());
        for response in responses {
            let Response::Add(mut result) = response else { return Reply::Close };
            for partition in result.topic_results.iter_mut().flat_map(|topic| &mut topic.results_by_partition) {
                let knows_fenced = context.api_version >= FENCED_ERROR_MIN_VERSION;
                partition.partition_error_code = downgrade_fenced_error(partition.partition_error_code, knows_fenced);
            }
            results.push(result);
        }

        let mut response = AddPartitionsToTxnResponse::default();
        if epoch_each {
            response.results_by_transaction = results;
        } else {
            response.results_by_topic_v3_and_below = results.pop().map(|it| it.topic_results).unwrap_or_default();
        }
        context.reply(&response)
    })
}

pub(crate) fn add_offsets(
    broker: &HandlerContext,
    context: &RequestContext,
    request: AddOffsetsToTxnRequest,
) -> ServiceResponse {
    let image = broker.image.load();
    let Some(partition) = groups::partition(&image, &request.group_id) else {
        // The offsets topic is still being created, and the client will retry.
        let error_code = ErrorCode::CoordinatorNotAvailable.code();
        return context.respond(&AddOffsetsToTxnResponse { error_code, ..Default::default() });
    };

    let topic = AddPartitionsToTxnTopic {
        name: Str::from_static(OFFSETS_TOPIC),
        partitions: vec![partition.partition],
        ..Default::default()
    };
    let transaction = AddPartitionsToTxnTransaction {
        transactional_id: request.transactional_id.clone(),
        producer_id: request.producer_id,
        producer_epoch: request.producer_epoch,
        topics: vec![topic],
        ..Default::default()
    };

    let add_request = Request::Add { transaction, epoch_each: false };
    submit_to_coordinator(broker, &image, &request.transactional_id, add_request).then(context, |context, response| {
        let Response::Add(result) = response else { return Reply::Close };
        let error = result.topic_results[0].results_by_partition[0].partition_error_code;
        let error_code = downgrade_fenced_error(error, context.api_version >= FENCED_ERROR_MIN_VERSION);
        context.reply(&AddOffsetsToTxnResponse { error_code, ..Default::default() })
    })
}
