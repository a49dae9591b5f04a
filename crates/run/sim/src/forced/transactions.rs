//! Forced responses about producer ids and transactions.

use protocol::messages::*;
use protocol::{ApiKey, Chunks};

use crate::forced::refusal::{ForcedError, each};

/// The response to a request of this family.
pub fn response(refusal: &ForcedError<'_>) -> Option<Chunks> {
    match refusal.request.frame.api {
        ApiKey::InitProducerId => refusal
            .of(|_: &InitProducerIdRequest, error_code| m!(InitProducerIdResponse { error_code, producer_epoch: -1 })),
        ApiKey::AddPartitionsToTxn => refusal.of(add_partitions_to_txn),
        ApiKey::AddOffsetsToTxn => {
            refusal.of(|_: &AddOffsetsToTxnRequest, error_code| m!(AddOffsetsToTxnResponse { error_code }))
        }
        ApiKey::EndTxn => refusal.of(|_: &EndTxnRequest, error_code| m!(EndTxnResponse { error_code })),
        ApiKey::TxnOffsetCommit => refusal.of(txn_offset_commit),
        ApiKey::DescribeTransactions => refusal.of(describe_transactions),
        ApiKey::ListTransactions => {
            refusal.of(|_: &ListTransactionsRequest, error_code| m!(ListTransactionsResponse { error_code }))
        }
        _ => None,
    }
}

fn add_partitions_to_txn(request: &AddPartitionsToTxnRequest, partition_error_code: i16) -> AddPartitionsToTxnResponse {
    let result = |topic: &add_partitions_to_txn_request::AddPartitionsToTxnTopic| {
        let results_by_partition = each(&topic.partitions, |&partition_index| {
            m!(add_partitions_to_txn_response::AddPartitionsToTxnPartitionResult {
                partition_index,
                partition_error_code
            })
        });
        let name = topic.name.clone();
        m!(add_partitions_to_txn_response::AddPartitionsToTxnTopicResult { name, results_by_partition })
    };
    let results_by_transaction = each(&request.transactions, |it| {
        let transactional_id = it.transactional_id.clone();
        let topic_results = each(&it.topics, result);
        m!(add_partitions_to_txn_response::AddPartitionsToTxnResult { transactional_id, topic_results })
    });
    let results_by_topic_v3_and_below = each(&request.v3_and_below_topics, result);
    m!(AddPartitionsToTxnResponse { results_by_transaction, results_by_topic_v3_and_below })
}

fn txn_offset_commit(request: &TxnOffsetCommitRequest, error_code: i16) -> TxnOffsetCommitResponse {
    let topics = each(&request.topics, |topic| {
        let partitions = each(&topic.partitions, |it| {
            m!(txn_offset_commit_response::TxnOffsetCommitResponsePartition {
                partition_index: it.partition_index,
                error_code
            })
        });
        m!(txn_offset_commit_response::TxnOffsetCommitResponseTopic { name: topic.name.clone(), partitions })
    });
    m!(TxnOffsetCommitResponse { topics })
}

fn describe_transactions(request: &DescribeTransactionsRequest, error_code: i16) -> DescribeTransactionsResponse {
    let transaction_states = each(&request.transactional_ids, |it| {
        m!(describe_transactions_response::TransactionState { transactional_id: it.clone(), error_code })
    });
    m!(DescribeTransactionsResponse { transaction_states })
}
