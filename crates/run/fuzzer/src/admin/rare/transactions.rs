//! Requests about transactions that lack a name. Any broker gets them, also in a cluster that has no coordinators yet.

use ErrorCode as E;
use protocol::ErrorCode;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequestTopic;
use protocol::messages::{
    AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, ListTransactionsRequest, TxnOffsetCommitRequest,
};
use rand::RngExt;

use super::outcome::Outcome;
use crate::caller::{Caller, To};
use crate::topics::Topic;
use crate::verdict::default;

pub async fn ask(caller: &mut Caller, topic: &Topic) -> Outcome {
    let to = To::Anybody;
    let name = topic.name.clone();
    match caller.rng.random_range(0..5) {
        0 => {
            let request = InitProducerIdRequest { transactional_id: None, producer_id: 7, ..default() };
            Some((caller.ask_in(to, 3..=i16::MAX, request).await?.error_code, vec![E::InvalidRequest]))
        }
        1 => Some((caller.ask(to, EndTxnRequest::default()).await?.error_code, vec![E::InvalidRequest])),
        2 => {
            let topics = vec![AddPartitionsToTxnTopic { name, partitions: vec![0], ..default() }];
            let request = AddPartitionsToTxnRequest { v3_and_below_topics: topics, ..default() };
            let mut results = caller.ask_in(to, 0..=3, request).await?.results_by_topic_v3_and_below;
            Some((results.pop()?.results_by_partition.pop()?.partition_error_code, vec![E::InvalidRequest]))
        }
        3 => {
            let topics = vec![TxnOffsetCommitRequestTopic { name, partitions: vec![default()], ..default() }];
            let mut response = caller.ask(to, TxnOffsetCommitRequest { topics, ..default() }).await?;
            Some((response.topics.pop()?.partitions.pop()?.error_code, vec![E::InvalidGroupId]))
        }
        _ => {
            let request = ListTransactionsRequest { transactional_id_pattern: Some("(".into()), ..default() };
            // Without the topic of transactions nobody reads the pattern.
            Some((caller.ask(to, request).await?.error_code, vec![E::InvalidRegularExpression, E::None]))
        }
    }
}
