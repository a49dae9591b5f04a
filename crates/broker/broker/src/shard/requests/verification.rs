//! Transaction verification (KIP-890): a partition leader asks the transaction coordinator whether the partition is
//! part of a transaction, or asks it to add the partition.

use collections::SortedMap;
use protocol::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use protocol::{ErrorCode, Str, TopicIdPartition, TopicPartition};

/// The transaction that the batches of a Produce request belong to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Transactional {
    pub id: Str,
    /// Whether the leader adds the partition to the transaction, as in transaction version 2. Otherwise the producer
    /// has sent AddPartitionsToTxn itself, and the leader only verifies that.
    pub joins: bool,
}

/// One partition's request to a transaction coordinator.
#[derive(Debug)]
pub struct Verify {
    pub partition: TopicIdPartition,
    /// Identifies the request among those of its partition.
    pub number: u64,
    pub name: TopicPartition,
    /// The transaction, and its producer's id and epoch.
    pub transaction: (Transactional, (i64, i16)),
}

/// The response to [`Verify`].
#[derive(Debug)]
pub struct Verified {
    pub partition: TopicIdPartition,
    pub number: u64,
    pub error: ErrorCode,
}

/// Builds one AddPartitionsToTxn request from `requests`, which must not be empty and must belong to one transaction.
pub fn build_request(requests: &[Verify]) -> AddPartitionsToTxnRequest {
    let topics = requests.chunk_by(|a, b| a.name.topic == b.name.topic).map(|of_topic| AddPartitionsToTxnTopic {
        name: of_topic[0].name.topic.clone(),
        partitions: of_topic.iter().map(|request| request.name.partition).collect(),
        ..Default::default()
    });

    let (Transactional { id, joins }, (producer_id, producer_epoch)) = requests[0].transaction.clone();
    let transaction = AddPartitionsToTxnTransaction {
        transactional_id: id,
        producer_id,
        producer_epoch,
        verify_only: !joins,
        topics: topics.collect(),
        ..Default::default()
    };
    AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() }
}

/// Splits the response to [`build_request`] into one result for each partition.
pub(crate) fn split_response(
    requests: &[Verify],
    response: Option<AddPartitionsToTxnResponse>,
) -> impl Iterator<Item = Verified> {
    let mut codes = SortedMap::new();
    for topic in response.into_iter().flat_map(|it| it.results_by_transaction).flat_map(|it| it.topic_results) {
        for result in topic.results_by_partition {
            codes.insert(TopicPartition::new(topic.name.clone(), result.partition_index), result.partition_error_code);
        }
    }

    requests.iter().map(move |it| Verified {
        partition: it.partition,
        number: it.number,
        error: to_produce_error(codes.get(&it.name).copied(), it.transaction.0.joins),
    })
}

/// Translates a coordinator's error into one for the Produce response. Transient errors become NOT_ENOUGH_REPLICAS,
/// which all producers retry. Only producers that use transaction version 2 also retry CONCURRENT_TRANSACTIONS.
fn to_produce_error(code: Option<i16>, joins: bool) -> ErrorCode {
    match code.map(ErrorCode::from_code) {
        None
        | Some(
            ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
            | ErrorCode::OperationNotAttempted,
        ) => ErrorCode::NotEnoughReplicas,
        Some(ErrorCode::ConcurrentTransactions) if !joins => ErrorCode::NotEnoughReplicas,
        Some(ErrorCode::ProducerFenced) => ErrorCode::InvalidProducerEpoch,
        Some(error) => error,
    }
}
