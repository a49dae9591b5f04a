//! Produce requests that are invalid in part, and idempotent producers with wrong numbers.

use protocol::batch::Batch;
use protocol::messages::InitProducerIdRequest;
use protocol::{ErrorCode, Timestamp};
use rand::RngExt;
use runtime::surprise::Excuse;

use super::invalid::{invalid_records, with_header};
use super::partition::{Acknowledged, Partition, Writer};
use crate::batches::{self, ProducePart, Producer, produce, produced, versions_for};
use crate::caller::{Caller, To, UNKNOWN};
use crate::topics::{NO_PARTITION, Topic};
use crate::verdict::{COMMITTED, Unless, among, default, demand, same};

history_checks::rules! {
    INVALID_PRODUCE_ERROR = "api-conduct/invalid-produce-error",
        "Produce did not return the expected error code for an invalid partition or batch";
    VALID_BATCH_REFUSED = "api-conduct/valid-batch-refused", "Produce rejected a valid batch";
    ACKS_ERROR = "api-conduct/acks-error",
        "Produce did not return the expected error for invalid acks or a missing transactional id";
    NO_PRODUCER_ID = "api-conduct/no-producer-id", "InitProducerId failed for an idempotent producer";
    NEXT_BATCH_REFUSED = "api-conduct/next-batch-refused",
        "Produce rejected a batch with the correct next sequence number";
    UNKNOWN_BATCH_TAKEN = "api-conduct/unknown-batch-taken",
        "expected OUT_OF_ORDER_SEQUENCE_NUMBER for a retry older than the last five batches";
    BATCH_FORGOTTEN = "api-conduct/batch-forgotten",
        "a leader did not recognize a retry of one of the producer's last five batches";
    REPEATED_BATCH_OFFSET = "api-conduct/repeated-batch-offset",
        "a retried batch was not acknowledged with its original offset", tags: [ClientHarm, Offsets];
    OUT_OF_ORDER_ERROR = "api-conduct/out-of-order-error",
        "Produce did not return the expected error code for an out-of-order batch";
}

/// How many batches of a producer a leader remembers.
const REMEMBERED: usize = 5;

impl Partition {
    fn batch(&mut self, caller: &mut Caller, producer: Option<Producer>) -> Batch {
        let numbers = self.numbers(caller.rng.random_range(1..=3));
        batches::batch(caller, numbers, producer, false)
    }

    /// Sends a valid batch without a producer. Beside it stand unknown partitions, or invalid records for `other`.
    pub(crate) async fn produce_beside(&mut self, caller: &mut Caller, mut other: Option<&mut Self>) -> Option<()> {
        let batch = self.batch(caller, None);
        let mut records = batch.bytes.clone();
        if caller.one_in(4) && !caller.is_set("wavetank.record.validation") {
            // The leader corrects this.
            records = with_header(&batch, |header| header.max_timestamp = Timestamp(header.max_timestamp.0 - 5_000));
        }
        let unknown = Topic::unknown();
        let mut refusals = Vec::new();
        let mut parts = vec![ProducePart::new(&self.topic, self.index, Some(records.clone()))];
        if let Some(other) = &mut other {
            let number = other.numbers(1).start;
            other.log.refuse(number);
            let (records, error) = invalid_records(caller, number, self.timestamps);
            parts.insert(caller.rng.random_range(0..2), ProducePart::new(&self.topic, other.index, records));
            refusals.push((&self.topic, other.index, vec![error]));
        }
        for (topic, index) in [(&self.topic, NO_PARTITION), (&unknown, 0)] {
            if caller.one_in(4) {
                parts.insert(0, ProducePart::new(topic, index, Some(records.clone())));
                refusals.push((topic, index, UNKNOWN.to_vec()));
            }
        }
        let response = caller.ask_in(self.to_leader(), versions_for(&batch), produce(parts)).await?;
        for (topic, index, errors) in refusals {
            let code = produced(caller, &response, topic, index)?.error_code;
            caller.expect(code, &errors, INVALID_PRODUCE_ERROR);
        }
        let result = produced(caller, &response, &self.topic, self.index)?;
        caller.expect(result.error_code, &[ErrorCode::None], VALID_BATCH_REFUSED)?;
        caller.judge(self.log.ends_at(result.base_offset))?;
        self.took(caller, &batch, result)
    }

    /// Sends a request that is invalid as a whole, or with which the producer does not wait for the followers.
    pub(crate) async fn produce_oddly(&mut self, caller: &mut Caller) -> Option<()> {
        let numbers = self.numbers(1);
        let is_transactional = caller.one_in(4);
        let producer = is_transactional.then_some(Producer { id: i64::MAX, epoch: 0, sequence: 0 });
        let batch = batches::batch(caller, numbers.clone(), producer, is_transactional);
        let mut request = produce(vec![ProducePart::new(&self.topic, self.index, Some(batch.bytes.clone()))]);
        request.acks = caller.pick(&[0, 1, 1, 2]);
        let error = match request.acks {
            2 => ErrorCode::InvalidRequiredAcks,
            _ if is_transactional => ErrorCode::TransactionalIdAuthorizationFailed,
            _ => ErrorCode::None,
        };
        if !error.is_ok() {
            self.log.refuse(numbers.start);
        }
        let node = caller.route(self.to_leader()).await?;
        if request.acks == 0 {
            // An error closes the connection.
            caller.connect(node, None).await?.send_unanswered(&request).ok()?;
            caller.hang_up(node);
            return Some(());
        }
        let response = caller.ask_in(To::Node(node), versions_for(&batch), request).await?;
        let code = produced(caller, &response, &self.topic, self.index)?.error_code;
        let also = if is_transactional { ErrorCode::TransactionalIdAuthorizationFailed } else { error };
        caller.expect(code, &[error, also], ACKS_ERROR)
    }

    /// Takes a new producer id. A leader accepts any first sequence number, so some begin near the end.
    async fn new_writer(caller: &mut Caller) -> Option<Writer> {
        let response = caller.ask(To::Anybody, InitProducerIdRequest { transactional_id: None, ..default() }).await?;
        caller.expect(response.error_code, &[ErrorCode::None], NO_PRODUCER_ID)?;
        let sequence = caller.pick(&[0, 0, 77, i32::MAX - 7, i32::MAX]);
        let next = Producer { id: response.producer_id, epoch: caller.pick(&[0, 0, i16::MAX - 2]), sequence };
        Some(Writer { next, since: caller.span.sent, acknowledged: default(), unanswered: None })
    }

    /// Sends the producer's next batches without waiting between them, or the one without an outcome again.
    pub(crate) async fn produce_in_order(&mut self, caller: &mut Caller, depth: usize) -> Option<()> {
        let mut writer = match self.writer.take() {
            Some(writer) => writer,
            None => Self::new_writer(caller).await?,
        };
        caller.subject.producer_id = Some(writer.next.id);
        let is_repeated = writer.unanswered.is_some();
        let mut batches: Vec<Batch> = writer.unanswered.take().into_iter().collect();
        while batches.len() < depth && !is_repeated {
            batches.push(self.batch(caller, Some(writer.next)));
            writer.next = writer.next.after(batches[batches.len() - 1].header.count);
        }
        if self.send_all(caller, &mut writer, &batches, is_repeated).await.is_none() {
            // Of several batches, a leader that does not know the producer may have taken any.
            if batches.len() != 1 {
                return None;
            }
            writer.unanswered = batches.pop();
        }
        self.writer = Some(writer);
        Some(())
    }

    async fn send_all(
        &mut self,
        caller: &mut Caller,
        writer: &mut Writer,
        batches: &[Batch],
        is_repeated: bool,
    ) -> Option<()> {
        let node = caller.route(self.to_leader()).await?;
        let mut pending = Vec::new();
        for batch in batches {
            let request = produce(vec![ProducePart::new(&self.topic, self.index, Some(batch.bytes.clone()))]);
            pending.push(caller.post(node, versions_for(batch), request).await?);
        }
        for (batch, pending) in batches.iter().zip(pending) {
            let response = caller.receive(pending).await?;
            let result = produced(caller, &response, &self.topic, self.index)?;
            let verdict = among(caller.definite(result.error_code)?, &[ErrorCode::None], NEXT_BATCH_REFUSED);
            caller.judge(verdict.unless(COMMITTED, writer.since))?;
            if !is_repeated {
                caller.judge(self.log.ends_at(result.base_offset))?;
            }
            self.took(caller, batch, result)?;
            let acknowledged =
                Acknowledged { batch: batch.clone(), offset: result.base_offset, sent: caller.span.sent };
            writer.acknowledged.push_front(acknowledged);
            writer.acknowledged.truncate(REMEMBERED + 1);
        }
        Some(())
    }

    /// The producer, if the leader must know it: it has an acknowledged batch that is not deleted.
    fn known_writer(&mut self, caller: &mut Caller) -> Option<&mut Writer> {
        let deleted_below = self.log.deleted_below;
        self.writer.take_if(|writer| writer.acknowledged.iter().any(|it| it.offset < deleted_below));
        let writer = self.writer.as_mut().filter(|it| it.unanswered.is_none() && !it.acknowledged.is_empty())?;
        caller.subject.producer_id = Some(writer.next.id);
        Some(writer)
    }

    async fn send_one(&self, caller: &mut Caller, batch: &Batch) -> Option<(ErrorCode, i64)> {
        let request = produce(vec![ProducePart::new(&self.topic, self.index, Some(batch.bytes.clone()))]);
        let response = caller.ask_in(self.to_leader(), versions_for(batch), request).await?;
        let result = produced(caller, &response, &self.topic, self.index)?;
        Some((caller.definite(result.error_code)?, result.base_offset))
    }

    /// Sends one of the last six batches again.
    pub async fn repeat(&mut self, caller: &mut Caller) -> Option<()> {
        let writer = self.known_writer(caller)?;
        let age = caller.rng.random_range(0..writer.acknowledged.len());
        let Acknowledged { batch, offset, sent } = writer.acknowledged[age].clone();
        let since = writer.since;
        let got = self.send_one(caller, &batch).await?;
        let refusal = ErrorCode::OutOfOrderSequenceNumber;
        let verdict = match got {
            (code, _) if age == REMEMBERED => among(code, &[refusal], UNKNOWN_BATCH_TAKEN),
            // Kafka's snapshots have only the last batch of a producer.
            (code, _) if code == refusal && age > 0 => {
                let verdict = among(code, &[ErrorCode::None], BATCH_FORGOTTEN);
                return caller.judge(verdict.unless(COMMITTED, sent).or_after(&[Excuse::Failover]));
            }
            _ => same(&got, &(ErrorCode::None, offset), REPEATED_BATCH_OFFSET),
        };
        caller.judge(verdict.unless(COMMITTED, since))
    }

    /// Sends a batch with a gap before it, or with a wrong epoch.
    pub(crate) async fn produce_out_of_order(&mut self, caller: &mut Caller) -> Option<()> {
        let Writer { next, since, .. } = *self.known_writer(caller)?;
        let out_of_order = ErrorCode::OutOfOrderSequenceNumber;
        let (producer, error) = match caller.rng.random_range(0..4) {
            0 if next.epoch > 0 => (Producer { epoch: next.epoch - 1, ..next }, ErrorCode::InvalidProducerEpoch),
            1 if next.epoch < i16::MAX => (Producer { epoch: next.epoch + 1, sequence: 1 << 20, ..next }, out_of_order),
            2 => (next.after(1), out_of_order),
            _ => (next.after(1 << 20), out_of_order),
        };
        let batch = self.batch(caller, Some(producer));
        let Some((code, _)) = self.send_one(caller, &batch).await else {
            // It may arrive when its number has come.
            if producer == next.after(1) {
                self.writer = None;
            }
            return None;
        };
        let verdict = demand(code == error, OUT_OF_ORDER_ERROR, format_args!("{}", error.name()));
        caller.judge(verdict.unless(COMMITTED, since))?;
        for written in batches::records(&batch).values() {
            self.log.refuse(written.number);
        }
        Some(())
    }

    /// Begins a new epoch, or lets the next batch take a new id.
    pub(crate) fn renew_writer(&mut self, caller: &mut Caller) {
        self.writer.take_if(|writer| writer.next.epoch == i16::MAX || caller.one_in(3));
        if let Some(writer) = self.writer.as_mut().filter(|writer| writer.unanswered.is_none()) {
            writer.next = Producer { epoch: writer.next.epoch + 1, sequence: 0, ..writer.next };
            writer.acknowledged.clear();
        }
    }
}
