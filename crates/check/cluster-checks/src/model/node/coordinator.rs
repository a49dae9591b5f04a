//! The part of a coordinator's state from which background work follows: transaction markers to send, and committed
//! offsets of topics that may be deleted.

use collections::SortedMap;
use protocol::batch::{AnyBatch, Batch};
use protocol::messages::{TransactionLogValue, WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::run_time::Time;
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{Bytes, ErrorCode, Offset, Str, TopicPartition};
use runtime::CoordinatorStep;

use crate::disk::coordinator_log::{LogRecord, NO_PRODUCER, read_batch_records};
use crate::model::coordinators::codes::transaction_status::{PREPARE_ABORT, PREPARE_COMMIT};
use crate::model::coordinators::table::{CoordinatorKey, KeyItem, decode_value};

/// A transaction in the state PrepareCommit or PrepareAbort, whose markers the coordinator must send.
pub struct PreparedTransaction {
    /// The offset of the prepare record.
    pub offset: Offset,
    pub producer: i64,
    /// When the coordinator wrote or read the prepare record.
    pub known_at: Time,
    /// The metadata offset that the process had applied at that time.
    pub metadata_offset: Offset,
    /// The partitions that have not acknowledged their marker, each with the number of times that it was sent.
    pub unconfirmed: SortedMap<TopicPartition, i64>,
    /// The offset of the record that completes the transaction, unless the log has rejected that record.
    pub completion_offset: Option<Offset>,
    /// How often the log has rejected the completing record.
    pub rejected_completions: i64,
}

pub struct CommittedOffset {
    pub value: Bytes,
    /// The metadata offset that the process had applied when the coordinator began to serve this committed offset.
    pub metadata_offset: Offset,
}

#[derive(Default)]
pub struct CoordinatorWork {
    /// The number of reads from the log while loading.
    pub reads: i64,
    /// Whether the coordinator has finished loading.
    pub is_serving: bool,
    /// The prepared transactions, by transactional id.
    pub prepared_transactions: SortedMap<Str, PreparedTransaction>,
    /// The committed offsets that the coordinator certainly has.
    pub offsets: SortedMap<CoordinatorKey, CommittedOffset>,
}

impl CoordinatorWork {
    /// Applies a step of the coordinator. Its process has applied the metadata up to the offset `metadata_offset`.
    pub(crate) fn observe_step(&mut self, topic: &str, step: &CoordinatorStep, at: Time, metadata_offset: Offset) {
        match step {
            CoordinatorStep::Read(batches) => {
                self.reads += 1;
                for batch in batches {
                    if let AnyBatch::Now(batch) = batch {
                        self.apply_batch(topic, batch, batch.header.base_offset, at, metadata_offset);
                    }
                }
            }
            CoordinatorStep::Serves => {
                self.is_serving = true;
                for offset in self.offsets.values_mut() {
                    offset.metadata_offset = metadata_offset;
                }
            }
            CoordinatorStep::Wrote { base, batch, .. } => self.apply_batch(topic, batch, *base, at, metadata_offset),
            CoordinatorStep::Refused(from) => {
                self.offsets.clear();
                self.prepared_transactions.retain(|_, decision| decision.offset < *from);
                for decision in self.prepared_transactions.values_mut() {
                    if decision.completion_offset.take_if(|completion| *completion >= *from).is_some() {
                        decision.rejected_completions += 1;
                    }
                }
            }
            _ => {}
        }
    }

    fn apply_batch(&mut self, topic: &str, batch: &Batch, base: Offset, at: Time, metadata_offset: Offset) {
        let mut records = Vec::new();
        if read_batch_records(&Bytes::from(batch.bytes.to_vec()), &mut records).is_none() {
            // An unreadable batch may have replaced any key, so nothing is certain any more.
            self.offsets.clear();
            self.prepared_transactions.clear();
            return;
        }

        for record in records.iter().filter(|record| !record.is_control) {
            let Some(key) = CoordinatorKey::parse(topic, record) else { continue };
            if topic == TRANSACTIONS_TOPIC {
                self.apply_transaction_record(
                    key.name,
                    record,
                    base.plus(record.offset - batch.header.base_offset.0),
                    at,
                    metadata_offset,
                );
            } else if let KeyItem::Offset(_) = key.item {
                match record.value.clone() {
                    Some(value) if record.producer == NO_PRODUCER => {
                        self.offsets.insert(key, CommittedOffset { value, metadata_offset });
                    }
                    _ => drop(self.offsets.remove(&key)),
                }
            }
        }
    }

    fn apply_transaction_record(
        &mut self,
        id: Str,
        record: &LogRecord,
        offset: Offset,
        at: Time,
        metadata_offset: Offset,
    ) {
        match record.value.as_ref().and_then(decode_value::<TransactionLogValue>) {
            Some(state) if matches!(state.transaction_status, PREPARE_COMMIT | PREPARE_ABORT) => {
                let mut unconfirmed = SortedMap::new();
                for topic in state.transaction_partitions.iter().flatten() {
                    for number in &topic.partition_ids {
                        unconfirmed.insert(TopicPartition::new(topic.topic.clone(), *number), 0);
                    }
                }
                let producer = state.producer_id;
                let decision = PreparedTransaction {
                    offset,
                    producer,
                    known_at: at,
                    metadata_offset,
                    unconfirmed,
                    completion_offset: None,
                    rejected_completions: 0,
                };
                self.prepared_transactions.insert(id, decision);
            }
            _ => {
                if let Some(decision) = self.prepared_transactions.get_mut(&id) {
                    decision.completion_offset.get_or_insert(offset);
                }
            }
        }
    }

    /// Forgets the transactions whose completing record lies below the high watermark `end`.
    pub(crate) fn prune_completed_below(&mut self, end: Offset) {
        self.prepared_transactions
            .retain(|_, decision| decision.completion_offset.is_none_or(|completion| completion >= end));
    }

    fn incomplete_transaction(&mut self, producer: i64) -> Option<&mut PreparedTransaction> {
        self.prepared_transactions
            .values_mut()
            .find(|decision| decision.producer == producer && decision.completion_offset.is_none())
    }

    pub(crate) fn record_markers_sent(&mut self, request: &WriteTxnMarkersRequest) {
        for marker in &request.markers {
            let Some(decision) = self.incomplete_transaction(marker.producer_id) else { continue };
            for topic in &marker.topics {
                for number in &topic.partition_indexes {
                    let partition = TopicPartition::new(topic.name.clone(), *number);
                    decision.unconfirmed.entry(partition).and_modify(|sent| *sent += 1);
                }
            }
        }
    }

    /// Applies a WriteTxnMarkers response. It counts only for transactions that were prepared before its request.
    pub(crate) fn record_markers_response(&mut self, requested_at: Time, response: &WriteTxnMarkersResponse) {
        for marker in &response.markers {
            let Some(decision) =
                self.incomplete_transaction(marker.producer_id).filter(|it| it.known_at <= requested_at)
            else {
                continue;
            };
            for topic in &marker.topics {
                for result in &topic.partitions {
                    let error = ErrorCode::from_code(result.error_code);
                    if matches!(error, ErrorCode::None | ErrorCode::InvalidProducerEpoch) {
                        decision.unconfirmed.remove(&TopicPartition::new(topic.name.clone(), result.partition_index));
                    }
                }
            }
        }
    }
}
