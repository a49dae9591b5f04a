//! What a coordinator has read and written, as far as background work follows from it.

use collections::SortedMap;
use protocol::batch::{AnyBatch, Batch};
use protocol::messages::{TransactionLogValue, WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::run_time::Time;
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{Bytes, ErrorCode, Offset, Str, TopicPartition};
use runtime::CoordinatorStep;

use crate::disk::coordinator_log::{LogRecord, NO_PRODUCER, batch_records};
use crate::model::coordinators::table::{Item, Key, value};

/// A transaction whose outcome is written.
pub struct Decision {
    /// That of its record.
    pub offset: Offset,
    pub producer: i64,
    /// When the coordinator wrote or read its record.
    pub known_at: Time,
    /// The offset of the metadata that the process had then.
    pub metadata: Offset,
    /// The partitions that have not confirmed their marker, with how often it was sent.
    pub unconfirmed: SortedMap<TopicPartition, i64>,
    /// The offset of the record that says that it is complete, unless that was refused.
    pub completion: Option<Offset>,
    /// How often it was refused.
    pub refusals: i64,
}

pub struct CommittedOffset {
    pub value: Bytes,
    /// The offset of the metadata that the process had when the coordinator began to serve it.
    pub metadata: Offset,
}

#[derive(Default)]
pub struct Coordinator {
    /// How often it has read from its log.
    pub reads: i64,
    pub serves: bool,
    /// By transactional id.
    pub decisions: SortedMap<Str, Decision>,
    /// Those that it certainly has.
    pub offsets: SortedMap<Key, CommittedOffset>,
}

impl Coordinator {
    /// `metadata` is the offset up to which its process has applied them.
    pub fn step(&mut self, topic: &str, step: &CoordinatorStep, at: Time, metadata: Offset) {
        match step {
            CoordinatorStep::Read(batches) => {
                self.reads += 1;
                for batch in batches {
                    if let AnyBatch::Now(batch) = batch {
                        self.take(topic, batch, batch.header.base_offset, at, metadata);
                    }
                }
            }
            CoordinatorStep::Serves => {
                self.serves = true;
                for offset in self.offsets.values_mut() {
                    offset.metadata = metadata;
                }
            }
            CoordinatorStep::Wrote { base, batch, .. } => self.take(topic, batch, *base, at, metadata),
            CoordinatorStep::Refused(from) => {
                self.offsets.clear();
                self.decisions.retain(|_, decision| decision.offset < *from);
                for decision in self.decisions.values_mut() {
                    if decision.completion.take_if(|completion| *completion >= *from).is_some() {
                        decision.refusals += 1;
                    }
                }
            }
            _ => {}
        }
    }

    fn take(&mut self, topic: &str, batch: &Batch, base: Offset, at: Time, metadata: Offset) {
        let mut records = Vec::new();
        if batch_records(&Bytes::from(batch.bytes.to_vec()), &mut records).is_none() {
            // What it replaces is not known.
            self.offsets.clear();
            self.decisions.clear();
            return;
        }
        for record in records.iter().filter(|record| !record.is_control) {
            let Some(key) = Key::read(topic, record) else { continue };
            if topic == TRANSACTIONS_TOPIC {
                self.take_state(key.name, record, base.plus(record.offset - batch.header.base_offset.0), at, metadata);
            } else if let Item::Offset(_) = key.item {
                match record.value.clone() {
                    Some(value) if record.producer == NO_PRODUCER => {
                        self.offsets.insert(key, CommittedOffset { value, metadata });
                    }
                    _ => drop(self.offsets.remove(&key)),
                }
            }
        }
    }

    fn take_state(&mut self, id: Str, record: &LogRecord, offset: Offset, at: Time, metadata: Offset) {
        const PREPARE_COMMIT: i8 = 2;
        const PREPARE_ABORT: i8 = 3;
        match record.value.as_ref().and_then(value::<TransactionLogValue>) {
            Some(state) if matches!(state.transaction_status, PREPARE_COMMIT | PREPARE_ABORT) => {
                let mut unconfirmed = SortedMap::new();
                for topic in state.transaction_partitions.iter().flatten() {
                    for number in &topic.partition_ids {
                        unconfirmed.insert(TopicPartition::new(topic.topic.clone(), *number), 0);
                    }
                }
                let producer = state.producer_id;
                let decision =
                    Decision { offset, producer, known_at: at, metadata, unconfirmed, completion: None, refusals: 0 };
                self.decisions.insert(id, decision);
            }
            _ => {
                if let Some(decision) = self.decisions.get_mut(&id) {
                    decision.completion.get_or_insert(offset);
                }
            }
        }
    }

    /// Forgets the transactions that are complete for good.
    pub fn committed_below(&mut self, end: Offset) {
        self.decisions.retain(|_, decision| decision.completion.is_none_or(|completion| completion >= end));
    }

    fn undone(&mut self, producer: i64) -> Option<&mut Decision> {
        self.decisions.values_mut().find(|decision| decision.producer == producer && decision.completion.is_none())
    }

    pub fn markers_sent(&mut self, request: &WriteTxnMarkersRequest) {
        for marker in &request.markers {
            let Some(decision) = self.undone(marker.producer_id) else { continue };
            for topic in &marker.topics {
                for number in &topic.partition_indexes {
                    let partition = TopicPartition::new(topic.name.clone(), *number);
                    decision.unconfirmed.entry(partition).and_modify(|sent| *sent += 1);
                }
            }
        }
    }

    pub fn markers_answered(&mut self, asked_at: Time, response: &WriteTxnMarkersResponse) {
        for marker in &response.markers {
            let Some(decision) = self.undone(marker.producer_id).filter(|it| it.known_at <= asked_at) else { continue };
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
