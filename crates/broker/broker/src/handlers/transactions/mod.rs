//! Requests about transactions. A handler splits a request by transactional ID, and passes each part to the shard that
//! owns the ID's partition of `__transaction_state`.
//!
//! | File | Requests |
//! |---|---|
//! | `producers` | InitProducerId with a transactional ID, EndTxn |
//! | `partitions` | AddPartitionsToTxn, AddOffsetsToTxn |
//! | `offsets` | TxnOffsetCommit |
//! | `markers` | WriteTxnMarkers |
//! | `describe` | DescribeTransactions, ListTransactions |

pub mod describe;
pub mod markers;
pub mod offsets;
pub mod partitions;
pub mod producers;

use config::values::BrokerValues;
use coordinator::partition_of;
use coordinator::transactions::{Request, Response};
use instrument::inject;
use metadata::Image;
use protocol::{ErrorCode, Str, TopicIdPartition};
use tokio::sync::oneshot;

use super::HandlerContext;
use super::groups::Submitted;
use crate::shard::requests::verification::Transactional;
use crate::shard::{ShardMessage, TRANSACTIONS_TOPIC};

/// The partition of `__transaction_state` that stores a transactional ID, or `None` if that topic does not exist yet.
pub fn partition(image: &Image, id: &str) -> Option<TopicIdPartition> {
    let topic = image.topic_named(TRANSACTIONS_TOPIC)?;
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    Some(TopicIdPartition { topic_id: topic.id, partition: partition_of(id, count) })
}

/// Determines what a partition must ask the transaction coordinator before it appends transactional data (KIP-890).
///
/// If `joins` is set, the write itself adds the partition to the transaction. Otherwise the partition verifies that the
/// producer has added it. Returns `None` if that verification is disabled.
pub(crate) fn to_verify(broker: &HandlerContext, image: &Image, id: Str, joins: bool) -> Option<Transactional> {
    let is_verification_enabled = || {
        inject!(late_produce_hangs_txn, return false);
        let value = BrokerValues::new(image, &broker.config).value("transaction.partition.verification.enable");
        value.is_none_or(|value| !value.trim().eq_ignore_ascii_case("false"))
    };
    (joins || is_verification_enabled()).then_some(Transactional { id, joins })
}

/// Passes a request to the coordinator of a transactional ID.
fn submit_to_coordinator(broker: &HandlerContext, image: &Image, id: &str, request: Request) -> Submitted<Response> {
    match partition(image, id) {
        Some(partition) => submit_to_partition(broker, partition, request),
        None => Submitted::Ready(Box::new(request.refused(ErrorCode::NotCoordinator))),
    }
}

/// Passes a request to the coordinator of one partition of `__transaction_state`.
fn submit_to_partition(broker: &HandlerContext, partition: TopicIdPartition, request: Request) -> Submitted<Response> {
    let (reply, response) = oneshot::channel();
    let shard = broker.shards.owner(TRANSACTIONS_TOPIC, partition.partition);
    let request = Box::new(request);
    broker.shards.post(shard, ShardMessage::CoordinateTransaction { partition, request, reply });
    Submitted::Pending(response)
}

/// Replaces PRODUCER_FENCED by INVALID_PRODUCER_EPOCH for request versions that do not know the former.
const fn downgrade_fenced_error(error_code: i16, knows_fenced: bool) -> i16 {
    if !knows_fenced && error_code == ErrorCode::ProducerFenced.code() {
        return ErrorCode::InvalidProducerEpoch.code();
    }
    error_code
}
