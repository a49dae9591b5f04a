//! The part of the sender task that handles Produce responses: it completes, retries or abandons each batch.

use std::collections::BTreeMap;
use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::messages::ProduceResponse;
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::{ErrorCode, LeaderEpoch, Monotonic, NodeId, Offset, Timestamp, Uuid};
use transport::client::RpcError;

use super::accumulator::with;
use super::outcome::{Completion, Delivered, Outcome, SendError, is_retriable, proves_absence, rpc_proves_absence};
use super::partition::PendingBatch;
use super::sender::DELIVERY_TIMER;
use super::sender::{InFlightRequest, ProduceResult, Sender, SentBatch};
use crate::metadata::address;
use crate::wake::Wake;

const THROTTLE_TIMER: Timer = Timer::fixed(TimerKind::Delay, "quota throttling");

impl Sender {
    pub(super) fn on_produce_result(&mut self, id: u64, result: Result<ProduceResult, RpcError>) {
        let Some(InFlightRequest { node, batches, .. }) = self.in_flight.remove(&id) else { return };
        if let Some(in_flight) = self.in_flight_per_node.get_mut(&node) {
            *in_flight -= 1;
        }

        match result {
            Ok(ProduceResult::WrittenToSocket(opened)) => {
                for mut sent in batches {
                    sent.batch.connection = Some((node, opened));
                    let topic_id = sent.topic_id;
                    let partition = sent.partition;
                    let offset = Offset::NONE;
                    let log_append_time = Timestamp::NONE;
                    let outcome = Outcome::Ok { topic_id, partition, offset, log_append_time };
                    self.complete_batch(sent, &outcome);
                }
            }
            Ok(ProduceResult::Response(response)) => {
                if let Ok(wait_ms @ 1..) = u64::try_from(response.throttle_time_ms) {
                    self.throttled_until
                        .insert(node, Wake::after(self.now(), Duration::from_millis(wait_ms), &THROTTLE_TIMER));
                }

                let endpoints: BTreeMap<NodeId, _> = response
                    .node_endpoints
                    .iter()
                    .map(|node| (NodeId(node.node_id), address(&node.host, node.port)))
                    .collect();

                // If the request used topic names, it may have reached a re-created topic, so the topic id is not
                // known.
                let by_name = response.responses.iter().any(|topic| topic.topic_id.is_zero());
                for mut sent in batches {
                    let entry = partition_response(&response, &sent);
                    if by_name {
                        sent.topic_id = Uuid::ZERO;
                    }
                    self.on_partition_response(sent, entry, &endpoints);
                }
            }
            Err(error) => {
                self.refresh.wanted |= error.is_disconnect();
                let retriable = error.is_disconnect() || matches!(error, RpcError::Decode(_));
                for mut sent in batches {
                    sent.batch.maybe_written |= !rpc_proves_absence(&error);
                    sent.batch.last_error = Some(SendError::Connection(error.to_string()));
                    if retriable { self.retry(sent) } else { self.abandon(sent) }
                }
            }
        }
    }

    /// Completes or retries one batch. `response` is `None` if the broker left out the partition.
    fn on_partition_response(
        &mut self,
        mut sent: SentBatch,
        response: Option<&PartitionProduceResponse>,
        endpoints: &BTreeMap<NodeId, runtime::Address>,
    ) {
        let Some(response) = response else {
            sent.batch.maybe_written = true;
            sent.batch.last_error = Some(SendError::Code(ErrorCode::UnknownServerError));
            return self.retry(sent);
        };

        let code = ErrorCode::from_code(response.error_code);

        // DUPLICATE_SEQUENCE_NUMBER means that the batch is in the log, although the leader may not know its offset.
        if code.is_ok() || code == ErrorCode::DuplicateSequenceNumber {
            let topic_id = sent.topic_id;
            let partition = sent.partition;
            let offset = Offset(response.base_offset);
            let log_append_time = Timestamp(response.log_append_time_ms);
            return self.complete_batch(sent, &Outcome::Ok { topic_id, partition, offset, log_append_time });
        }

        sent.batch.maybe_written |= !proves_absence(code, self.cluster.config().acks);
        sent.batch.last_error = Some(SendError::Code(code));
        match code {
            ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId if sent.batch.sequence.is_some() => {
                // The error is final only for the oldest batch. For a later one, the retry of an older batch may still
                // close the gap.
                if sent.was_oldest && self.cluster.config().transactional_id.is_some() {
                    return self.abandon(sent);
                }
                if sent.was_oldest {
                    with(&self.shared, |accumulator| accumulator.partitions[sent.slot].sequences.mark_rejected());
                }
                return self.retry(sent);
            }
            ErrorCode::InvalidProducerEpoch => {
                with(&self.shared, |accumulator| accumulator.partitions[sent.slot].sequences.mark_fenced());
            }
            _ => {}
        }

        // The response may name the current leader (KIP-951).
        let leader = NodeId(response.current_leader.leader_id);
        let epoch = LeaderEpoch(response.current_leader.leader_epoch);
        let endpoint = endpoints.get(&leader).cloned();
        let has_new_leader = self.cluster.learn_leader(&sent.topic, sent.partition, leader, epoch, endpoint);
        self.refresh.wanted |= code.is_invalid_metadata() && !has_new_leader;
        match (is_retriable(code), has_new_leader) {
            // The new leader is known, so retry without a back-off.
            (true, true) if self.has_retries_left(&sent) => {
                instrument::sometimes!("producer_learned_leader");
                self.reenqueue(sent);
            }
            (true, _) => self.retry(sent),
            (false, _) => self.abandon(sent),
        }
    }

    fn has_retries_left(&self, sent: &SentBatch) -> bool {
        with(&self.shared, |accumulator| accumulator.limits.retries)
            .is_none_or(|retries| sent.batch.attempts <= retries)
    }

    /// Re-enqueues a batch with a back-off, or abandons it if `delivery.timeout.ms` or `retries` is exhausted.
    fn retry(&mut self, sent: SentBatch) {
        let now = self.now();
        let config = self.cluster.config();
        if sent.batch.since + config.delivery_timeout <= now || !self.has_retries_left(&sent) {
            instrument::sometimes!("producer_gave_up");
            return self.abandon(sent);
        }

        instrument::sometimes!("producer_retried");
        let not_before = config.backoff().wake(now, sent.batch.attempts, &mut self.random);
        with(&self.shared, |accumulator| accumulator.partitions[sent.slot].not_before = not_before);
        self.reenqueue(sent);
    }

    /// Re-enqueues a batch ahead of the newer batches of its partition.
    pub(super) fn reenqueue(&mut self, sent: SentBatch) {
        with(&self.shared, |accumulator| {
            accumulator.active.insert(sent.slot);
            accumulator.partitions[sent.slot].put_back(sent.batch);
        });
    }

    /// Completes an in-flight batch with its last error.
    pub(super) fn abandon(&mut self, sent: SentBatch) {
        let outcome = abandoned_outcome(&sent.batch, &SendError::Closed);
        self.complete_batch(sent, &outcome);
    }

    /// Completes a batch that was in flight.
    pub(super) fn complete_batch(&mut self, sent: SentBatch, outcome: &Outcome) {
        let SentBatch { slot, batch, .. } = sent;
        with(&self.shared, |accumulator| {
            let queue = &mut accumulator.partitions[slot];
            queue.in_flight -= 1;
            queue.record_outcome(&batch, matches!(outcome, Outcome::Ok { .. }));
            accumulator.release_batch(&batch);
        });
        self.report_batch(batch, outcome);
    }

    /// Completes queued batches with their last error, or with `reason` if they have none.
    pub(super) fn abandon_all(&mut self, batches: Vec<PendingBatch>, reason: &SendError) {
        for batch in batches {
            let outcome = abandoned_outcome(&batch, reason);
            self.report_batch(batch, &outcome);
        }
    }

    /// Reports the outcome of a batch for each of its records.
    fn report_batch(&mut self, batch: PendingBatch, outcome: &Outcome) {
        for (index, completion) in batch.completions.into_iter().enumerate() {
            let mut outcome = outcome.clone();
            if let Outcome::Ok { offset, .. } = &mut outcome
                && !offset.is_none()
            {
                *offset = offset.plus(index as i64);
            }
            let attempts = batch.attempts;
            let first_sent = batch.first_sent;
            let connection = batch.connection;
            self.report_record(
                completion,
                Delivered { tag: 0, outcome, attempts, first_sent, connection, done: self.now() },
            );
        }
    }

    /// Reports an unknown outcome for the in-flight records whose `delivery.timeout.ms` has expired. Their batches stay
    /// until their requests finish, and are not retried. Returns the next expiry time.
    pub(super) fn expire_in_flight(&mut self, now: Monotonic) -> Wake {
        let timeout = self.cluster.config().delivery_timeout;
        let mut next = Wake::NEVER;
        let mut expired = Vec::new();
        for SentBatch { batch, .. } in self.in_flight.values_mut().flat_map(|request| &mut request.batches) {
            if now < batch.since + timeout {
                next = next.min(Wake::after(batch.since, timeout, &DELIVERY_TIMER));
            } else if !matches!(batch.completions.first(), Some(Completion::Reported)) {
                let attempts = batch.attempts;
                let first_sent = batch.first_sent;
                let reported =
                    batch.completions.iter_mut().map(|completion| std::mem::replace(completion, Completion::Reported));
                expired.extend(reported.map(|completion| (completion, attempts, first_sent)));
            }
        }

        for (completion, attempts, first_sent) in expired {
            let outcome = Outcome::Unknown { error: SendError::TimedOut };
            self.report_record(
                completion,
                Delivered { tag: 0, outcome, attempts, first_sent, connection: None, done: now },
            );
        }
        next
    }

    /// Fails a record that was never sent.
    pub(super) fn fail_record(&mut self, completion: Completion, error: SendError) {
        self.report_record(completion, Delivered::refused(error, 0, self.now()));
    }

    fn report_record(&mut self, completion: Completion, mut delivered: Delivered) {
        if matches!(completion, Completion::Reported) {
            return;
        }

        with(&self.shared, |accumulator| {
            if let Outcome::Failed { error } | Outcome::Unknown { error } = &delivered.outcome
                && accumulator.transactional.is_some()
            {
                accumulator.failure.get_or_insert_with(|| error.clone());
            }
            let counters = &mut accumulator.counters;
            match &delivered.outcome {
                Outcome::Ok { .. } => counters.ok += 1,
                Outcome::Failed { .. } => counters.failed += 1,
                Outcome::Unknown { .. } => counters.unknown += 1,
            }
        });

        match completion {
            Completion::Once(sender) => drop(sender.send(delivered)),
            Completion::Tagged(tag) => {
                delivered.tag = tag;
                (self.sink)(delivered);
            }
            Completion::Reported => {}
        }
    }
}

/// The outcome of a batch that will not be sent again.
fn abandoned_outcome(batch: &PendingBatch, reason: &SendError) -> Outcome {
    let error = batch.last_error.as_ref().unwrap_or(reason).clone();
    if batch.maybe_written { Outcome::Unknown { error } } else { Outcome::Failed { error } }
}

/// Finds the entry for a batch in a response. Since version 13, responses identify topics by id instead of name.
fn partition_response<'a>(response: &'a ProduceResponse, sent: &SentBatch) -> Option<&'a PartitionProduceResponse> {
    let topics = response
        .responses
        .iter()
        .filter(|topic| if topic.name.is_empty() { topic.topic_id == sent.topic_id } else { topic.name == sent.topic });
    topics.flat_map(|topic| &topic.partition_responses).find(|result| result.index == sent.partition)
}
