//! Requests of partitions to the coordinators of transactions: has this partition joined?

use collections::SortedMap;
use protocol::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use protocol::{ErrorCode, Str, TopicIdPartition, TopicPartition};

/// The transaction that the batches of a Produce request belong to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Transactional {
    pub id: Str,
    /// Whether the partition joins with the data, so that the producer need not ask for it before (KIP-890).
    pub joins: bool,
}

/// A request to a coordinator.
#[derive(Debug)]
pub struct Verify {
    pub partition: TopicIdPartition,
    /// The number of the request at its partition.
    pub number: u64,
    pub name: TopicPartition,
    /// The transaction, and its producer's id and epoch.
    pub asker: (Transactional, (i64, i16)),
}

/// The response to [`Verify`].
#[derive(Debug)]
pub struct Verified {
    pub partition: TopicIdPartition,
    pub number: u64,
    pub error: ErrorCode,
}

/// The request for requests that have one requester. There is at least one.
pub fn request(requests: &[Verify]) -> AddPartitionsToTxnRequest {
    let topics = requests.chunk_by(|a, b| a.name.topic == b.name.topic).map(|of_topic| AddPartitionsToTxnTopic {
        name: of_topic[0].name.topic.clone(),
        partitions: of_topic.iter().map(|request| request.name.partition).collect(),
        ..Default::default()
    });
    let (Transactional { id, joins }, (producer_id, producer_epoch)) = requests[0].asker.clone();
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

/// The response to each request of a [`request`].
pub fn answers(requests: &[Verify], response: Option<AddPartitionsToTxnResponse>) -> impl Iterator<Item = Verified> {
    let mut codes = SortedMap::new();
    for topic in response.into_iter().flat_map(|it| it.results_by_transaction).flat_map(|it| it.topic_results) {
        for result in topic.results_by_partition {
            codes.insert(TopicPartition::new(topic.name.clone(), result.partition_index), result.partition_error_code);
        }
    }
    requests.iter().map(move |it| Verified {
        partition: it.partition,
        number: it.number,
        error: outcome(codes.get(&it.name).copied(), it.asker.0.joins),
    })
}

/// What the response of a coordinator says about a partition, in the words of a Produce response. Producers repeat a
/// request that got NOT_ENOUGH_REPLICAS. Those whose partitions join with the data know CONCURRENT_TRANSACTIONS as
/// well.
fn outcome(code: Option<i16>, joins: bool) -> ErrorCode {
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
