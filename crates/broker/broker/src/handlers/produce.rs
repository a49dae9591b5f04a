//! Produce: the connection's task validates the batches, the shards append them, and one response acknowledges all of
//! them.
//!
//! A batch that is slow to validate, because it is large or decompresses to a large size, is validated on another
//! thread. Its request then reaches the shards later. To preserve the order of writes, the following requests of the
//! same connection wait behind it.
//!
//! The sequence numbers of idempotent producers are checked by the shards, whose logs have the producer state. A
//! release without transactions refuses transactional batches.

use std::pin::pin;
use std::time::Duration;

use collections::SortedMap;
use futures_util::future::{Either, select};
use instrument::Scale;
use protocol::batch::{Batch, Invalid, QuickCheck, Rules, TimestampType, single, validate, validate_if_quick};
use protocol::messages::produce_response::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse, TopicProduceResponse,
};
use protocol::messages::{ProduceRequest, ProduceResponse};
use protocol::{Chunks, ErrorCode, NodeId, Offset, Str, Timestamp, TopicPartition, Uuid};
use replication::{DelayedProduce, ProduceOutcome};
use runtime::{Alarm, Inbox, Observation, Turn, inbox};
use smallvec::SmallVec;
use tokio::sync::oneshot;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::lookup::{ResolvedPartition, current_leader, find_partition};
use super::metadata::INTERNAL_TOPICS;
use super::scatter::ShardRequests;
use super::transactions::to_verify;
use super::{HandlerContext, decode_request};
use crate::shard::requests::produce::{Produce, ProducePart, ProduceReply, charge_recompression, charge_validation};
use crate::shard::requests::verification::Transactional;
use crate::shard::{ShardMessage, rules};

/// How long the connection's task validates the batches of one request before it leaves the rest to another task.
const MAX_INLINE_VALIDATION_TIME: Duration = Duration::from_millis(5);

/// The maximum number of record errors in a response. Beyond it, each invalid batch still reports one.
const MAX_RECORD_ERRORS: usize = 1_000;

/// By how many bytes the batches of one request may grow when they are recompressed with their topics' codecs. The
/// batch that crosses this limit is the last one to be accepted.
const MAX_RECOMPRESSION_GROWTH_BYTES: usize = 32 << 20;

pub fn call(broker: &HandlerContext, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
    let Some(request) = decode_request::<ProduceRequest>(context, frame) else { return ServiceResponse::CLOSE };
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let bytes = frame.whole().len();

    let mut producing = ProduceInProgress::new(broker.clone(), context.clone(), request.acks, bytes);
    let mut requests = ShardRequests::new(&broker.shards);
    producing.validate_batches(request, &mut requests);

    if !producing.slow_batches.is_empty() || broker.shards.produce_order().has_waiting(context) {
        return continue_in_order(producing, requests, timeout, bytes);
    }

    let inbox = producing.send_to_shards(requests);
    if producing.sent_indexes.is_empty() {
        return producing.build_reply().into();
    }
    ServiceResponse::later(async move {
        producing.await_acknowledgements(timeout, inbox).await;
        producing.build_reply()
    })
}

/// Continues a request in a task of its own, once the earlier requests of its connection have reached the shards.
/// `bytes` is the size of the request.
fn continue_in_order(
    mut producing: ProduceInProgress,
    mut requests: ShardRequests<ProducePart>,
    timeout: Duration,
    bytes: usize,
) -> ServiceResponse {
    let env = producing.broker.env.clone();
    let mut place = producing.broker.shards.produce_order().line_up(&producing.context);
    // With acks=0 the producer may close its connection right after sending, and the append must still happen.
    let is_detached = producing.acks == 0 && place.detach(bytes);

    let work = async move {
        place.wait().await;

        let env = producing.broker.env.clone();
        let mut turn = Turn::begin(&env);
        for SlowBatch { index, batch, rules } in std::mem::take(&mut producing.slow_batches) {
            turn.proceed(&env).await;
            let validated = match validate_if_quick(&batch, &rules) {
                QuickCheck::Done(validated) => validated,
                QuickCheck::TooSlow => env.compute(move || validate(&batch, &rules)).await,
            };
            if let Err(Invalid { error: ErrorCode::MessageTooLarge, message, .. }) = &validated {
                tracing::info!(peer = %producing.context.peer, "batch refused: {message}");
                // Include the message in the response, because no topic property explains this limit to the producer.
                producing.partitions[index].invalid = validated.clone().err();
            }
            producing.record_validation(index, validated, &mut requests);
        }

        // Once the batches are with the shards, the next request of the connection may proceed.
        let inbox = producing.send_to_shards(requests);
        drop(place);
        producing.await_acknowledgements(timeout, inbox).await;
        producing.build_reply()
    };

    // Unless the request is detached, its task stops when the connection stops waiting for the response.
    let (mut sender, reply) = oneshot::channel();
    env.spawn_detached("produce", async move {
        let reply = if is_detached {
            work.await
        } else {
            let closed = pin!(sender.closed());
            let work = pin!(work);
            let Either::Right((reply, _)) = select(closed, work).await else { return };
            reply
        };
        drop(sender.send(reply));
    });
    ServiceResponse::later(async move { reply.await.unwrap_or(Reply::Close) })
}

/// A produce request that is being processed.
struct ProduceInProgress {
    broker: HandlerContext,
    context: RequestContext,
    acks: i16,
    partitions: SmallVec<ProducedPartition, 1>,
    /// For each batch that is sent to a shard, the index of its partition in `partitions`.
    sent_indexes: SmallVec<usize, 4>,
    /// The transaction that the partitions must verify with the coordinator before they append.
    transaction: Option<Transactional>,
    /// The batches that take too long to validate on the connection's task.
    slow_batches: Vec<SlowBatch>,
    /// How many more record errors the response may list.
    record_errors_left: usize,
    /// How many more bytes of validated batches the request may hold. Once it is 0, further batches fail with
    /// REQUEST_TIMED_OUT, so that the producer sends them again.
    bytes_left: usize,
}

struct ProducedPartition {
    /// The topic and the partition as the request names them.
    topic: Str,
    topic_id: Uuid,
    partition: i32,
    /// The partition in the metadata, if it exists.
    resolved: Option<ResolvedPartition>,
    outcome: ProduceOutcome,
    /// The latest reply of the partition's shard.
    reply: Option<ProduceReply>,
    /// The time of the append, if the topic has the timestamp type LogAppendTime.
    appended_at: Timestamp,
    /// The validation failure whose message and record errors go into the response.
    invalid: Option<Invalid>,
}

impl ProduceInProgress {
    fn new(broker: HandlerContext, context: RequestContext, acks: i16, bytes: usize) -> Self {
        Self {
            broker,
            context,
            acks,
            partitions: SmallVec::new(),
            sent_indexes: SmallVec::new(),
            transaction: None,
            slow_batches: Vec::new(),
            record_errors_left: MAX_RECORD_ERRORS,
            bytes_left: bytes + MAX_RECOMPRESSION_GROWTH_BYTES,
        }
    }

    /// Validates the batches and adds them to the requests for the shards. Slow batches are set aside in
    /// `slow_batches`.
    fn validate_batches(&mut self, request: ProduceRequest, requests: &mut ShardRequests<ProducePart>) {
        let image = self.broker.image.load();
        let by_id = self.context.api_version >= 13;
        let mut indexes = SortedMap::new();
        let mut has_transactional_batch = false;
        let has_transactional_id = request.transactional_id.is_some();
        let adds_partition = self.context.api_version >= 12;
        self.transaction = request.transactional_id.and_then(|id| to_verify(&self.broker, &image, id, adds_partition));

        // First parse all batches, because one transactional batch can fail the whole request.
        let count: usize = request.topic_data.iter().map(|topic| topic.partition_data.len()).sum();
        let mut batches = SmallVec::<_, 1>::with_capacity(count);
        self.partitions.reserve_exact(count);
        for topic in request.topic_data {
            for data in topic.partition_data {
                let found = find_partition(&image, by_id, &topic.name, topic.topic_id, data.index);
                let part = ProducedPartition {
                    topic: topic.name.clone(),
                    topic_id: topic.topic_id,
                    partition: data.index,
                    resolved: found.as_ref().ok().cloned(),
                    outcome: failed_outcome(ErrorCode::None),
                    reply: None,
                    appended_at: Timestamp::NONE,
                    invalid: None,
                };
                let batch = self.parse_batch(found.map(|_| ()), data.records);
                if let Ok(batch) = &batch {
                    has_transactional_batch |= batch.header.attributes.is_transactional();
                }

                // If the request names a partition twice, the last batch counts.
                let key = || (topic.topic_id, topic.name.clone(), data.index);
                let next = self.partitions.len();
                let index = if count == 1 { next } else { *indexes.entry(key()).or_insert(next) };
                if index == next {
                    self.partitions.push(part);
                    batches.push(batch);
                } else {
                    batches[index] = batch;
                }
            }
        }

        // Then check each batch against the rules of its topic.
        let now = self.broker.env.now().wall;
        for (index, batch) in batches.into_iter().enumerate() {
            let admitted = if has_transactional_batch && !(self.broker.transactions && has_transactional_id) {
                // Without a transactional ID or support for transactions, the partition cannot be in a transaction.
                Err(ErrorCode::TransactionalIdAuthorizationFailed)
            } else {
                let batch = batch.map_err(|invalid| invalid.error);
                batch.and_then(|batch| Ok((self.admit_batch(&image, index, &batch, now)?, batch)))
            };
            let (rules, batch) = match admitted {
                Ok(admitted) => admitted,
                Err(error) => {
                    self.partitions[index].outcome = failed_outcome(error);
                    continue;
                }
            };

            // Limit the work on the connection's task. The first batch is always tried, and the others while time
            // remains.
            let is_early = || self.broker.env.mono().since(self.context.arrival) < MAX_INLINE_VALIDATION_TIME;
            let has_time = index == 0 || index < Scale::TurnItems.limit(usize::MAX) && is_early();
            let check = if has_time { validate_if_quick(&batch, &rules) } else { QuickCheck::TooSlow };
            match check {
                QuickCheck::Done(validated) => self.record_validation(index, validated, requests),
                QuickCheck::TooSlow => self.slow_batches.push(SlowBatch { index, batch, rules }),
            }
        }
    }

    /// Records the result of a batch's validation, and adds the request for its shard unless the partition fails here.
    fn record_validation(
        &mut self,
        index: usize,
        validated: Result<Batch, Invalid>,
        requests: &mut ShardRequests<ProducePart>,
    ) {
        let part = &mut self.partitions[index];
        let batch = match validated {
            Ok(_) if self.bytes_left == 0 => {
                part.outcome = failed_outcome(ErrorCode::RequestTimedOut);
                return;
            }
            Ok(batch) => {
                self.bytes_left = self.bytes_left.saturating_sub(batch.bytes.len());
                Ok(batch)
            }
            Err(Invalid { error: error @ (ErrorCode::CorruptMessage | ErrorCode::MessageTooLarge), .. }) => {
                part.outcome = failed_outcome(error);
                return;
            }
            // The shard still gets a request, because the error response must contain the log start offset.
            Err(mut invalid) => {
                let error = invalid.error;
                invalid.records.truncate(self.record_errors_left.max(1));
                invalid.records.shrink_to_fit();
                self.record_errors_left = self.record_errors_left.saturating_sub(invalid.records.len());
                part.invalid = Some(invalid).filter(|invalid| !invalid.records.is_empty());
                Err(error)
            }
        };

        let resolved = part.resolved.as_ref().expect("unknown partitions were refused");
        if let Ok(batch) = &batch
            && batch.header.timestamp_type() == TimestampType::LogAppendTime
        {
            part.appended_at = batch.header.max_timestamp;
        }

        let transaction = match &self.transaction {
            Some(transaction) if is_transactional(&batch) => Some(transaction.clone()),
            _ => None,
        };
        let request = ProducePart { part: self.sent_indexes.len(), partition: resolved.id, batch, transaction };
        requests.add(&self.broker.shards, resolved, request);
        self.sent_indexes.push(index);
    }

    /// Sends the batches to the shards, and returns the inbox for their replies.
    fn send_to_shards(&self, requests: ShardRequests<ProducePart>) -> Inbox<ProduceReply> {
        let acks = self.acks;
        let (reply, inbox) = inbox(usize::MAX);
        requests
            .send(&self.broker.shards, |parts| ShardMessage::Produce(Produce { acks, parts, reply: reply.clone() }));
        inbox
    }

    /// Parses the single batch of a partition, with the checks that do not depend on the topic's configuration.
    fn parse_batch(&self, lookup: Result<(), ErrorCode>, records: Option<Chunks>) -> Result<Batch, Invalid> {
        let refuse = |error, message: &str| Invalid { error, message: message.to_owned(), records: Vec::new() };
        lookup.map_err(|error| refuse(error, "unknown"))?;
        let records = records.ok_or_else(|| refuse(ErrorCode::InvalidRecord, "no records"))?;
        let batch = single(records, self.context.api_version)?;
        if !matches!(self.acks, -1..=1) {
            return Err(refuse(ErrorCode::InvalidRequiredAcks, "acks are -1, 0 or 1"));
        }
        Ok(batch)
    }

    /// Checks that the client may write to the partition on this broker, and returns the validation rules of the topic.
    /// In a simulation it also charges the CPU time for validation and recompression.
    fn admit_batch(
        &self,
        image: &::metadata::Image,
        index: usize,
        batch: &Batch,
        now: Timestamp,
    ) -> Result<Rules, ErrorCode> {
        let ResolvedPartition { name, id } =
            self.partitions[index].resolved.as_ref().expect("unknown partitions were refused");
        if INTERNAL_TOPICS.contains(&name.as_str()) && self.context.client_id != "__admin_client" {
            return Err(ErrorCode::InvalidTopicException);
        }

        if image.partition(*id).is_none_or(|registration| registration.leader != self.broker.config.node_id) {
            let is_offline =
                image.partition(*id).is_some_and(|it| image.is_in_offline_directory(self.broker.config.node_id, it));
            // Versions up to 3 do not know KAFKA_STORAGE_ERROR.
            let is_storage_error = is_offline && self.context.api_version > 3;
            return Err(if is_storage_error { ErrorCode::KafkaStorageError } else { ErrorCode::NotLeaderOrFollower });
        }

        let rules = rules::batch_rules(image, &self.broker.config, name, now);
        // Kafka validates records while it holds the log's lock. So when Kafka's thread pools are modelled, the append
        // is charged for the validation instead.
        if self.broker.env.thread_pools().is_none() {
            charge_validation(&self.broker.env, batch);
        }
        charge_recompression(&self.broker.env, batch, rules.compression);
        Ok(rules)
    }

    /// Waits until the shards have acknowledged every batch or the timeout has passed, and stores the outcomes.
    async fn await_acknowledgements(&mut self, timeout: Duration, mut inbox: Inbox<ProduceReply>) {
        let mut gather = DelayedProduce::new(self.sent_indexes.len(), timeout);
        let env = self.broker.env.clone();
        let mut alarm = Alarm::new(&env);

        while !gather.is_done() {
            let next = match gather.deadline() {
                None => Ok(inbox.recv().await),
                Some(at) => alarm.timeout_at(at, inbox.recv()).await,
            };
            let now = env.now();
            match next {
                Ok(Some(reply)) => {
                    let index = self.sent_indexes[reply.part];
                    match reply.error {
                        None => gather.appended(now, reply.part, reply.base, reply.log_start_offset),
                        Some(error) => {
                            let outcome =
                                ProduceOutcome { error, base: reply.base, log_start_offset: reply.log_start_offset };
                            gather.finished(now, reply.part, outcome);
                        }
                    }
                    self.partitions[index].reply = Some(reply);
                }
                // The shards have stopped because the broker is shutting down.
                Ok(None) => {
                    for part in 0..self.sent_indexes.len() {
                        gather.finished(now, part, failed_outcome(ErrorCode::NotLeaderOrFollower));
                    }
                }
                Err(_) => gather.tick(now),
            }
        }

        for (index, outcome) in self.sent_indexes.iter().zip(gather.outcomes()) {
            self.partitions[*index].outcome = outcome;
        }
    }

    fn build_reply(&self) -> Reply {
        // With acks=0 there is no response, so closing the connection is the only way to report an error.
        if self.acks == 0 {
            let has_error = self.partitions.iter().any(|part| part.outcome.error != ErrorCode::None);
            return if has_error { Reply::Close } else { Reply::NoResponse };
        }

        let image = self.broker.image.load();
        self.observe(&image);

        let version = self.context.api_version;
        let mut response = ProduceResponse { responses: Vec::with_capacity(1), ..ProduceResponse::default() };
        let mut endpoints = SortedMap::new();
        for part in &self.partitions {
            let mut result = part.build_response();
            // Older clients do not know TRANSACTION_ABORTABLE.
            if version < 11 && result.error_code == ErrorCode::TransactionAbortable.code() {
                result.error_code = ErrorCode::InvalidTxnState.code();
            }

            // Tell a client that asked the wrong broker where the leader is (KIP-951).
            if part.outcome.error == ErrorCode::NotLeaderOrFollower
                && version >= 10
                && let Some(resolved) = &part.resolved
                && let Some(leader) = current_leader(&image, &self.context, resolved.id)
            {
                result.current_leader =
                    LeaderIdAndEpoch { leader_id: leader.id.0, leader_epoch: leader.epoch.0, ..Default::default() };
                if let Some((endpoint, rack)) = leader.endpoint {
                    endpoints.insert(leader.id, node_endpoint(leader.id, &endpoint, rack));
                }
            }

            let is_same_topic =
                |topic: &&mut TopicProduceResponse| topic.name == part.topic && topic.topic_id == part.topic_id;
            match response.responses.last_mut().filter(is_same_topic) {
                Some(topic) => topic.partition_responses.push(result),
                None => response.responses.push(TopicProduceResponse {
                    name: part.topic.clone(),
                    topic_id: part.topic_id,
                    partition_responses: vec![result],
                    ..Default::default()
                }),
            }
        }

        if !endpoints.is_empty() {
            response.node_endpoints = endpoints.into_values().collect();
        }
        self.context.reply(&response)
    }

    /// Reports the acknowledged batches to the simulator's checks, if any are observing this broker.
    fn observe(&self, image: &::metadata::Image) {
        if !self.broker.env.observed() {
            return;
        }

        for part in &self.partitions {
            if let (ErrorCode::None, Some(reply), Some(resolved)) = (part.outcome.error, &part.reply, &part.resolved)
                // Skip a deleted topic: observers identify topics by name, and a new topic may have the same one.
                && image.topic(resolved.id.topic_id).is_some()
            {
                self.broker.env.observe(Observation::Acknowledged {
                    partition: TopicPartition::new(resolved.name.clone(), resolved.id.partition),
                    base: reply.base,
                    last: reply.end.plus(-1),
                    acks: self.acks,
                    leader_epoch: reply.leader_epoch,
                });
            }
        }
    }
}

impl ProducedPartition {
    fn build_response(&self) -> PartitionProduceResponse {
        let ProduceOutcome { error, base, log_start_offset } = self.outcome;
        // For a duplicate batch, Kafka returns the largest timestamp of the stored batch, whatever the topic's
        // timestamp type is.
        let duplicate_timestamp = self.reply.as_ref().and_then(|reply| reply.repeated);
        let appended_at = duplicate_timestamp.unwrap_or(self.appended_at);
        let mut response = PartitionProduceResponse {
            index: self.partition,
            error_code: error.code(),
            base_offset: base.0,
            log_append_time_ms: if error == ErrorCode::None { appended_at.0 } else { -1 },
            log_start_offset: log_start_offset.0,
            ..Default::default()
        };

        if let Some(invalid) = &self.invalid
            && invalid.error == error
        {
            response.error_message = Some(invalid.message.as_str().into());
            response.record_errors = invalid
                .records
                .iter()
                .map(|(index, text)| BatchIndexAndErrorMessage {
                    batch_index: *index,
                    batch_index_error_message: Some(text.as_str().into()),
                    ..Default::default()
                })
                .collect();
        }
        response
    }
}

fn is_transactional(batch: &Result<Batch, ErrorCode>) -> bool {
    batch.as_ref().is_ok_and(|batch| batch.header.is_transactional())
}

fn failed_outcome(error: ErrorCode) -> ProduceOutcome {
    ProduceOutcome { error, base: Offset::NONE, log_start_offset: Offset::NONE }
}

fn node_endpoint(id: NodeId, endpoint: &::metadata::Endpoint, rack: Option<Str>) -> NodeEndpoint {
    NodeEndpoint {
        node_id: id.0,
        host: endpoint.host.clone(),
        port: i32::from(endpoint.port),
        rack,
        ..Default::default()
    }
}

/// A batch whose validation was deferred.
struct SlowBatch {
    /// The index of the batch's partition in [`ProduceInProgress::partitions`].
    index: usize,
    batch: Batch,
    rules: Rules,
}
