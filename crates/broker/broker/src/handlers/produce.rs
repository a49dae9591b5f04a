//! Produce: the task of the connection checks the batches, the shards append them, and one response acknowledges them
//! together.
//!
//! A batch that takes long to check, because it is large or expands, is checked on another thread. Its request then
//! reaches the shards later, and so do the following ones of its connection.
//!
//! The shards check the sequence numbers of idempotent producers, which their logs know. A release without transactions
//! refuses their batches.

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
use replication::{ProduceGather, ProduceOutcome};
use runtime::{Alarm, Inbox, Observation, Turn, inbox};
use smallvec::SmallVec;
use tokio::sync::oneshot;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::lookup::{Named, current_leader, find};
use super::metadata::INTERNAL;
use super::scatter::ShardRequests;
use super::transactions::to_verify;
use super::{HandlerContext, read};
use crate::shard::requests::produce::{Produce, ProducePart, ProduceReply, charge_recompression, charge_validation};
use crate::shard::requests::verification::Transactional;
use crate::shard::{ShardMessage, rules};

/// How long the task of a connection checks the batches of one request before it leaves the rest to another task.
const CHECKING_MAX: Duration = Duration::from_millis(5);

/// The most invalid records that a response lists, besides one for each batch.
const LISTED_MAX: usize = 1_000;

/// By how many bytes the batches of one request may grow when they get their topics' codecs, before the last of them.
const GROWTH_MAX: usize = 32 << 20;

pub fn call(broker: &HandlerContext, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
    let Some(request) = read::<ProduceRequest>(context, frame) else { return ServiceResponse::CLOSE };
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let bytes = frame.whole().len();
    let mut producing = Producing::new(broker.clone(), context.clone(), request.acks, bytes);
    let mut requests = ShardRequests::new(&broker.shards);
    producing.take(request, &mut requests);
    if !producing.slow.is_empty() || broker.shards.produce_order().has_waiting(context) {
        return in_order(producing, requests, timeout, bytes);
    }
    let inbox = producing.send(requests);
    if producing.sent.is_empty() {
        return producing.reply().into();
    }
    ServiceResponse::later(async move {
        producing.gather(timeout, inbox).await;
        producing.reply()
    })
}

/// Goes on with a request of so many bytes in a task of its own, after the earlier requests of its connection.
fn in_order(
    mut producing: Producing,
    mut requests: ShardRequests<ProducePart>,
    timeout: Duration,
    bytes: usize,
) -> ServiceResponse {
    let env = producing.broker.env.clone();
    let mut place = producing.broker.shards.produce_order().line_up(&producing.context);
    // A producer that expects no response may close its connection at once.
    let is_detached = producing.acks == 0 && place.detach(bytes);
    let work = async move {
        place.wait().await;
        let env = producing.broker.env.clone();
        let mut turn = Turn::begin(&env);
        for SlowBatch { index, batch, rules } in std::mem::take(&mut producing.slow) {
            turn.proceed(&env).await;
            let checked = match validate_if_quick(&batch, &rules) {
                QuickCheck::Done(checked) => checked,
                QuickCheck::TooSlow => env.compute(move || validate(&batch, &rules)).await,
            };
            if let Err(Invalid { error: ErrorCode::MessageTooLarge, message, .. }) = &checked {
                tracing::info!(peer = %producing.context.peer, "batch refused: {message}");
                // No property of the topic tells the producer why.
                producing.partitions[index].invalid = checked.clone().err();
            }
            producing.checked(index, checked, &mut requests);
        }
        let inbox = producing.send(requests);
        drop(place);
        producing.gather(timeout, inbox).await;
        producing.reply()
    };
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
struct Producing {
    broker: HandlerContext,
    context: RequestContext,
    acks: i16,
    partitions: SmallVec<ProducedPartition, 1>,
    /// For each request to a shard, the index of its partition in `partitions`.
    sent: SmallVec<usize, 4>,
    transaction: Option<Transactional>,
    /// The batches that take too long to check on the task of the connection.
    slow: Vec<SlowBatch>,
    /// How many more invalid records the response may list.
    listable: usize,
    /// How many more bytes the valid batches may have. Further ones are left for the producer to send again.
    room: usize,
}

struct ProducedPartition {
    /// The topic and the partition as the request names them.
    topic: Str,
    topic_id: Uuid,
    partition: i32,
    /// The topic and the partition as the metadata names them.
    known: Option<Named>,
    outcome: ProduceOutcome,
    reply: Option<ProduceReply>,
    /// The time of the append, if the topic has the timestamp type LogAppendTime.
    appended_at: Timestamp,
    invalid: Option<Invalid>,
}

impl Producing {
    fn new(broker: HandlerContext, context: RequestContext, acks: i16, bytes: usize) -> Self {
        Self {
            broker,
            context,
            acks,
            partitions: SmallVec::new(),
            sent: SmallVec::new(),
            transaction: None,
            slow: Vec::new(),
            listable: LISTED_MAX,
            room: bytes + GROWTH_MAX,
        }
    }

    /// Checks the batches, except the slow ones, and adds the valid ones to the requests for the shards.
    fn take(&mut self, request: ProduceRequest, requests: &mut ShardRequests<ProducePart>) {
        let image = self.broker.image.load();
        let by_id = self.context.api_version >= 13;
        let mut indexes = SortedMap::new();
        let mut transactional = false;
        let has_id = request.transactional_id.is_some();
        let joins = self.context.api_version >= 12;
        self.transaction = request.transactional_id.and_then(|id| to_verify(&self.broker, &image, id, joins));
        let count: usize = request.topic_data.iter().map(|topic| topic.partition_data.len()).sum();
        let mut batches = SmallVec::<_, 1>::with_capacity(count);
        self.partitions.reserve_exact(count);
        for topic in request.topic_data {
            for data in topic.partition_data {
                let found = find(&image, by_id, &topic.name, topic.topic_id, data.index);
                let part = ProducedPartition {
                    topic: topic.name.clone(),
                    topic_id: topic.topic_id,
                    partition: data.index,
                    known: found.as_ref().ok().cloned(),
                    outcome: failed(ErrorCode::None),
                    reply: None,
                    appended_at: Timestamp::NONE,
                    invalid: None,
                };
                let batch = self.batch(found.map(|_| ()), data.records);
                if let Ok(batch) = &batch {
                    transactional |= batch.header.attributes.is_transactional();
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
        let now = self.broker.env.now().wall;
        for (index, batch) in batches.into_iter().enumerate() {
            let admitted = if transactional && !(self.broker.transactions && has_id) {
                // No producer can have added the partition to a transaction.
                Err(ErrorCode::TransactionalIdAuthorizationFailed)
            } else {
                let batch = batch.map_err(|invalid| invalid.error);
                batch.and_then(|batch| Ok((self.admit(&image, index, &batch, now)?, batch)))
            };
            let (rules, batch) = match admitted {
                Ok(admitted) => admitted,
                Err(error) => {
                    self.partitions[index].outcome = failed(error);
                    continue;
                }
            };
            let is_early = || self.broker.env.mono().since(self.context.arrival) < CHECKING_MAX;
            let has_time = index == 0 || index < Scale::TurnItems.limit(usize::MAX) && is_early();
            let check = if has_time { validate_if_quick(&batch, &rules) } else { QuickCheck::TooSlow };
            match check {
                QuickCheck::Done(checked) => self.checked(index, checked, requests),
                QuickCheck::TooSlow => self.slow.push(SlowBatch { index, batch, rules }),
            }
        }
    }

    /// Takes the result of a batch's validation.
    fn checked(&mut self, index: usize, checked: Result<Batch, Invalid>, requests: &mut ShardRequests<ProducePart>) {
        let part = &mut self.partitions[index];
        let batch = match checked {
            Ok(_) if self.room == 0 => {
                part.outcome = failed(ErrorCode::RequestTimedOut);
                return;
            }
            Ok(batch) => {
                self.room = self.room.saturating_sub(batch.bytes.len());
                Ok(batch)
            }
            Err(Invalid { error: error @ (ErrorCode::CorruptMessage | ErrorCode::MessageTooLarge), .. }) => {
                part.outcome = failed(error);
                return;
            }
            // The shard responds, because the response to a batch that breaks the log's rules has the log start.
            Err(mut invalid) => {
                let error = invalid.error;
                invalid.records.truncate(self.listable.max(1));
                invalid.records.shrink_to_fit();
                self.listable = self.listable.saturating_sub(invalid.records.len());
                part.invalid = Some(invalid).filter(|invalid| !invalid.records.is_empty());
                Err(error)
            }
        };
        let named = part.known.as_ref().expect("unknown partitions were refused");
        if let Ok(batch) = &batch
            && batch.header.timestamp_type() == TimestampType::LogAppendTime
        {
            part.appended_at = batch.header.max_timestamp;
        }
        let transaction = match &self.transaction {
            Some(transaction) if is_transactional(&batch) => Some(transaction.clone()),
            _ => None,
        };
        let request = ProducePart { part: self.sent.len(), partition: named.id, batch, transaction };
        requests.add(&self.broker.shards, named, request);
        self.sent.push(index);
    }

    /// Passes the batches to the shards, which send their responses to the result.
    fn send(&self, requests: ShardRequests<ProducePart>) -> Inbox<ProduceReply> {
        let acks = self.acks;
        let (reply, inbox) = inbox(usize::MAX);
        requests
            .send(&self.broker.shards, |parts| ShardMessage::Produce(Produce { acks, parts, reply: reply.clone() }));
        inbox
    }

    /// Checks what does not depend on the topic.
    fn batch(&self, known: Result<(), ErrorCode>, records: Option<Chunks>) -> Result<Batch, Invalid> {
        let refuse = |error, message: &str| Invalid { error, message: message.to_owned(), records: Vec::new() };
        known.map_err(|error| refuse(error, "unknown"))?;
        let records = records.ok_or_else(|| refuse(ErrorCode::InvalidRecord, "no records"))?;
        let batch = single(records, self.context.api_version)?;
        if !matches!(self.acks, -1..=1) {
            return Err(refuse(ErrorCode::InvalidRequiredAcks, "acks are -1, 0 or 1"));
        }
        Ok(batch)
    }

    /// The rules for a batch, if this broker may append to its partition.
    fn admit(
        &self,
        image: &::metadata::Image,
        index: usize,
        batch: &Batch,
        now: Timestamp,
    ) -> Result<Rules, ErrorCode> {
        let Named { name, id } = self.partitions[index].known.as_ref().expect("unknown partitions were refused");
        if INTERNAL.contains(&name.as_str()) && self.context.client_id != "__admin_client" {
            return Err(ErrorCode::InvalidTopicException);
        }
        if image.partition(*id).is_none_or(|registration| registration.leader != self.broker.config.node_id) {
            let is_offline =
                image.partition(*id).is_some_and(|it| image.is_in_offline_directory(self.broker.config.node_id, it));
            // Older versions do not know that error.
            let is_storage = is_offline && self.context.api_version > 3;
            return Err(if is_storage { ErrorCode::KafkaStorageError } else { ErrorCode::NotLeaderOrFollower });
        }
        let rules = rules::batch_rules(image, &self.broker.config, name, now);
        // Kafka validates records under the lock of the log, so with its thread pools the append pays for this.
        if self.broker.env.thread_pools().is_none() {
            charge_validation(&self.broker.env, batch);
        }
        charge_recompression(&self.broker.env, batch, rules.compression);
        Ok(rules)
    }

    async fn gather(&mut self, timeout: Duration, mut inbox: Inbox<ProduceReply>) {
        let mut gather = ProduceGather::new(self.sent.len(), timeout);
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
                    let index = self.sent[reply.part];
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
                // The shards have ended because the broker stops.
                Ok(None) => {
                    for part in 0..self.sent.len() {
                        gather.finished(now, part, failed(ErrorCode::NotLeaderOrFollower));
                    }
                }
                Err(_) => gather.tick(now),
            }
        }
        for (index, outcome) in self.sent.iter().zip(gather.outcomes()) {
            self.partitions[*index].outcome = outcome;
        }
    }

    fn reply(&self) -> Reply {
        if self.acks == 0 {
            let failed = self.partitions.iter().any(|part| part.outcome.error != ErrorCode::None);
            return if failed { Reply::Close } else { Reply::NoResponse };
        }
        let image = self.broker.image.load();
        self.observe(&image);
        let version = self.context.api_version;
        let mut response = ProduceResponse { responses: Vec::with_capacity(1), ..ProduceResponse::default() };
        let mut endpoints = SortedMap::new();
        for part in &self.partitions {
            let mut result = part.response();
            if version < 11 && result.error_code == ErrorCode::TransactionAbortable.code() {
                result.error_code = ErrorCode::InvalidTxnState.code();
            }
            if part.outcome.error == ErrorCode::NotLeaderOrFollower
                && version >= 10
                && let Some(named) = &part.known
                && let Some(leader) = current_leader(&image, &self.context, named.id)
            {
                result.current_leader =
                    LeaderIdAndEpoch { leader_id: leader.id.0, leader_epoch: leader.epoch.0, ..Default::default() };
                if let Some((endpoint, rack)) = leader.endpoint {
                    endpoints.insert(leader.id, node_endpoint(leader.id, &endpoint, rack));
                }
            }
            let same = |topic: &&mut TopicProduceResponse| topic.name == part.topic && topic.topic_id == part.topic_id;
            match response.responses.last_mut().filter(same) {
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

    fn observe(&self, image: &::metadata::Image) {
        if !self.broker.env.observed() {
            return;
        }
        for part in &self.partitions {
            if let (ErrorCode::None, Some(reply), Some(named)) = (part.outcome.error, &part.reply, &part.known)
                // Observers learn nothing of a deleted topic: a new topic may already have its name.
                && image.topic(named.id.topic_id).is_some()
            {
                self.broker.env.observe(Observation::Acknowledged {
                    partition: TopicPartition::new(named.name.clone(), named.id.partition),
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
    fn response(&self) -> PartitionProduceResponse {
        let ProduceOutcome { error, base, log_start_offset } = self.outcome;
        // For a repeated batch Kafka returns the largest timestamp in the log, whatever the timestamp type of the topic
        // is.
        let repeated = self.reply.as_ref().and_then(|reply| reply.repeated);
        let appended_at = repeated.unwrap_or(self.appended_at);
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

fn failed(error: ErrorCode) -> ProduceOutcome {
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

/// A batch that is still to be checked.
struct SlowBatch {
    /// Its index in `partitions`.
    index: usize,
    batch: Batch,
    rules: Rules,
}
