//! ACL checks for the APIs of idempotent and transactional producers.

use instrument::inject;
use protocol::ErrorCode;
use protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, DescribeTransactionsRequest, DescribeTransactionsResponse,
    EndTxnRequest, InitProducerIdRequest, ListTransactionsResponse, TxnOffsetCommitRequest,
};
use security::acl::Operation::{Alter, ClusterAction, Describe, IdempotentWrite, Read, Write};
use security::acl::Resource::{Group, Topic, TransactionalId};

use super::call::{Call, GuardResult};

/// A transactional producer needs Write on its transactional ID. An idempotent producer needs either Write on some
/// topic or IdempotentWrite on the cluster.
pub(crate) fn authorize_init_producer_id(call: &Call<'_>) -> GuardResult {
    match call.decode_request::<InitProducerIdRequest>()?.transactional_id {
        Some(id) => call.permissions.authorize(Write, TransactionalId, &id)?,
        None if call.permissions.allows_on_any(Write, Topic) => {}
        None => call.permissions.authorize_on_cluster(IdempotentWrite)?,
    }
    Ok(call.run_handler())
}

pub(crate) fn authorize_add_partitions(call: &Call<'_>) -> GuardResult {
    // From version 4 on, only brokers send this request.
    if call.context.api_version >= 4 {
        call.permissions.authorize_on_cluster(ClusterAction)?;
        return Ok(call.run_handler());
    }

    let request: AddPartitionsToTxnRequest = call.decode_request()?;
    call.permissions.authorize(Write, TransactionalId, &request.v3_and_below_transactional_id)?;
    if request.v3_and_below_topics.iter().all(|it| call.permissions.allows(Write, Topic, &it.name)) {
        return Ok(call.run_handler());
    }

    // The request is all or nothing: since one topic is unauthorized, the authorized ones are not added either.
    Ok(call.filter_entries(
        request,
        |it| &mut it.v3_and_below_topics,
        |it| &mut it.results_by_topic_v3_and_below,
        |it| {
            call.permissions.authorize(Write, Topic, &it.name)?;
            let exists = call.permissions.topic_exists(&it.name);
            Err(if exists { ErrorCode::OperationNotAttempted } else { ErrorCode::UnknownTopicOrPartition })
        },
    ))
}

pub(crate) fn authorize_add_offsets(call: &Call<'_>) -> GuardResult {
    let request: AddOffsetsToTxnRequest = call.decode_request()?;
    call.permissions.authorize(Write, TransactionalId, &request.transactional_id)?;
    call.permissions.authorize(Read, Group, &request.group_id)?;
    Ok(call.run_handler())
}

/// TxnOffsetCommit requires Write on the transactional ID, and Read on the group and on each topic.
pub(crate) fn authorize_offset_commit(call: &Call<'_>) -> GuardResult {
    let request: TxnOffsetCommitRequest = call.decode_request()?;
    let guard_topics = |request: TxnOffsetCommitRequest| {
        call.filter_entries(
            request,
            |it| &mut it.topics,
            |it| &mut it.topics,
            |it| call.permissions.authorize(Read, Topic, &it.name),
        )
    };

    call.permissions.authorize(Write, TransactionalId, &request.transactional_id)?;
    inject!(txn_commit_skips_group, return Ok(guard_topics(request)));
    call.permissions.authorize(Read, Group, &request.group_id)?;
    Ok(guard_topics(request))
}

pub(crate) fn authorize_end_txn(call: &Call<'_>) -> GuardResult {
    call.permissions.authorize(Write, TransactionalId, &call.decode_request::<EndTxnRequest>()?.transactional_id)?;
    Ok(call.run_handler())
}

/// WriteTxnMarkers requires Alter on the cluster (for an administrator who aborts a transaction) or ClusterAction (for
/// a transaction coordinator).
pub(crate) fn authorize_write_markers(call: &Call<'_>) -> GuardResult {
    if !call.permissions.allows_on_cluster(Alter) {
        call.permissions.authorize_on_cluster(ClusterAction)?;
    }
    Ok(call.run_handler())
}

/// DescribeTransactions requires Describe on each transactional ID, and omits topics that the client may not describe.
pub(crate) fn authorize_describe_transactions(call: &Call<'_>) -> GuardResult {
    let request: DescribeTransactionsRequest = call.decode_request()?;
    let response = call.filter_entries(
        request,
        |it| &mut it.transactional_ids,
        |it| &mut it.transaction_states,
        |id| call.permissions.authorize(Describe, TransactionalId, id),
    );
    Ok(call.edit_response(response, |response: &mut DescribeTransactionsResponse, permissions| {
        for state in &mut response.transaction_states {
            state.topics.retain(|it| permissions.may_describe_topic(&it.topic));
        }
    }))
}

pub(crate) fn filter_listed_transactions(call: &Call<'_>) -> GuardResult {
    Ok(call.edit_response(call.run_handler(), |response: &mut ListTransactionsResponse, permissions| {
        response.transaction_states.retain(|it| permissions.allows(Describe, TransactionalId, &it.transactional_id));
    }))
}
