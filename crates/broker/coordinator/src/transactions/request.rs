//! The requests about transactions, each about one transactional id, and their responses.
//!
//! The handlers of a broker check rights first, divide requests about several ids, and assign ids to producers without
//! a transactional one.

use collections::SortedMap;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTransaction;
use protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use protocol::messages::describe_transactions_response::TransactionState;
use protocol::messages::{
    EndTxnRequest, EndTxnResponse, InitProducerIdRequest, InitProducerIdResponse, ListTransactionsRequest,
    ListTransactionsResponse,
};
use protocol::{ErrorCode, Str};

/// A request about one transactional id, or about all ids of this coordinator.
#[derive(Clone, PartialEq, Debug)]
pub enum Request {
    /// It names a transactional id.
    Init(InitProducerIdRequest),
    /// AddPartitionsToTxn for one id. AddOffsetsToTxn is the same with the group's partition of `__consumer_offsets`.
    Add {
        transaction: AddPartitionsToTxnTransaction,
        /// Whether the producer gets an epoch for each transaction (KIP-890): its partitions are added by brokers.
        epoch_each: bool,
    },
    End {
        request: EndTxnRequest,
        /// Whether the producer gets an epoch for each transaction: version 5 or later.
        epoch_each: bool,
    },
    List(ListTransactionsRequest),
    Describe(Str),
}

/// The response to a request.
#[derive(Clone, PartialEq, Debug)]
pub enum Response {
    Init(InitProducerIdResponse),
    Add(AddPartitionsToTxnResult),
    End(EndTxnResponse),
    List(ListTransactionsResponse),
    Describe(TransactionState),
}

impl Request {
    /// The response that refuses the request.
    pub fn refused(&self, error: ErrorCode) -> Response {
        match self {
            Self::Init(_) => Response::Init(init_error(error)),
            Self::Add { transaction, .. } => Response::Add(add_response(transaction, |_, _| error)),
            Self::End { .. } => Response::End(end_error(error)),
            Self::List(_) => {
                Response::List(ListTransactionsResponse { error_code: error.code(), ..Default::default() })
            }
            Self::Describe(id) => Response::Describe(TransactionState {
                error_code: error.code(),
                transactional_id: id.clone(),
                ..Default::default()
            }),
        }
    }
}

impl Response {
    /// The response if what it reports was not written: `error` instead of success.
    #[must_use]
    pub fn failed(self, error: ErrorCode) -> Self {
        match self {
            Self::Init(_) => Self::Init(init_error(error)),
            Self::Add(mut response) => {
                for partition in response.topic_results.iter_mut().flat_map(|topic| &mut topic.results_by_partition) {
                    partition.partition_error_code = error.code();
                }
                Self::Add(response)
            }
            Self::End(_) => Self::End(end_error(error)),
            Self::List(_) => Self::List(ListTransactionsResponse { error_code: error.code(), ..Default::default() }),
            Self::Describe(response) => Self::Describe(TransactionState {
                error_code: error.code(),
                transactional_id: response.transactional_id,
                ..Default::default()
            }),
        }
    }
}

fn init_error(error: ErrorCode) -> InitProducerIdResponse {
    InitProducerIdResponse { error_code: error.code(), producer_id: -1, producer_epoch: -1, ..Default::default() }
}

fn end_error(error: ErrorCode) -> EndTxnResponse {
    EndTxnResponse { error_code: error.code(), producer_id: -1, producer_epoch: -1, ..Default::default() }
}

/// The response with this error for each partition. A topic that the request names twice is there once.
pub(super) fn add_response(
    request: &AddPartitionsToTxnTransaction,
    error: impl Fn(&Str, i32) -> ErrorCode,
) -> AddPartitionsToTxnResult {
    let mut topic_results: Vec<AddPartitionsToTxnTopicResult> = Vec::with_capacity(request.topics.len());
    let mut places: SortedMap<&Str, usize> = SortedMap::new();
    for topic in &request.topics {
        let results = topic.partitions.iter().map(|partition| AddPartitionsToTxnPartitionResult {
            partition_index: *partition,
            partition_error_code: error(&topic.name, *partition).code(),
            ..Default::default()
        });
        let place = *places.entry(&topic.name).or_insert(topic_results.len());
        if place == topic_results.len() {
            topic_results.push(AddPartitionsToTxnTopicResult { name: topic.name.clone(), ..Default::default() });
        }
        topic_results[place].results_by_partition.extend(results);
    }
    AddPartitionsToTxnResult { transactional_id: request.transactional_id.clone(), topic_results, ..Default::default() }
}
