//! The producer's background task, which sends batches to leaders and enforces timeouts. The module `responses` handles
//! the Produce responses.

use std::cmp::Reverse;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::{SortedMap, StableSort};
use instrument::{Timer, TimerKind};
use protocol::batch::Codec;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{ProduceRequest, ProduceResponse};
use protocol::{Monotonic, NodeId, Now, Str, Uuid};
use rand_chacha::ChaCha8Rng;
use runtime::{Alarm, Inbox, Post, Work};
use tokio::sync::oneshot;
use transport::client::RpcError;

use super::accumulator::{Accumulator, with};
use super::identity::{self, ProducerIdState};
use super::outcome::{Delivered, Outcome, SendError};
use super::partition::{PendingBatch, SendRules};
use super::waits::ResponseTimes;
use crate::cluster::{Cluster, ClusterError};
use crate::config::Acks;
use crate::metadata::Metadata;
use crate::refresh::Refresh;
use crate::wake::Wake;

pub(super) const DELIVERY_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "delivery.timeout.ms", "the producer's delivery timeout");

/// What wakes the sender.
pub(super) enum Event {
    /// There are new records, or the last handle was dropped.
    Wake,
    /// The caller waits until every record so far has an outcome.
    Flush(oneshot::Sender<()>),
    /// The Produce request with this id has finished.
    Produced(u64, Result<ProduceResult, RpcError>),
    /// A Metadata request has finished.
    Metadata(Result<Arc<Metadata>, ClusterError>),
    /// An InitProducerId request has finished.
    ProducerId(Result<i64, ClusterError>),
}

/// The result of a Produce request that did not fail in transport.
pub(super) enum ProduceResult {
    /// The leader responded.
    Response(ProduceResponse),
    /// With acks=0: the request was written to the connection that was opened at this time.
    WrittenToSocket(Monotonic),
}

pub(super) struct InFlightRequest {
    pub(super) node: NodeId,
    pub(super) batches: Vec<SentBatch>,
    pub(super) since: Monotonic,
}

/// A batch in a Produce request.
pub(super) struct SentBatch {
    /// The index of the batch's partition in `Accumulator::partitions`.
    pub(super) slot: usize,
    pub(super) topic: Str,
    pub(super) topic_id: Uuid,
    pub(super) partition: i32,
    /// Whether all older batches of the partition were complete when this one was sent. If so, a sequence error is
    /// final, because no retry of an older batch can close the gap.
    pub(super) was_oldest: bool,
    pub(super) batch: PendingBatch,
}

/// The batches for the next Produce request to one node.
struct NodeBatches {
    node: NodeId,
    batches: Vec<SentBatch>,
    bytes: usize,
}

/// Why a batch is sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SendReason {
    /// The batch is full, or has waited for `linger.ms`.
    Due,
    /// The batch still lingers, and is sent only if a request goes to its leader anyway.
    Piggyback,
}

/// The result of one pass over the active partitions.
struct ScanResult {
    /// Batches that have expired or cannot be retried.
    abandoned: Vec<PendingBatch>,
    /// Whether another pass may find more batches that are due.
    has_more: bool,
    /// When the next timer expires.
    wake_at: Wake,
}

pub(super) struct Sender {
    pub(super) cluster: Cluster,
    pub(super) shared: Arc<Mutex<Accumulator>>,
    events: Post<Event>,
    inbox: Inbox<Event>,
    pub(super) sink: Box<dyn FnMut(Delivered) + Send>,
    pub(super) random: ChaCha8Rng,
    pub(super) in_flight: SortedMap<u64, InFlightRequest>,
    next_request: u64,
    /// The number of requests in flight to each node.
    pub(super) in_flight_per_node: SortedMap<NodeId, usize>,
    /// The end of each node's latest quota throttle. No request is built before then: it would lack the partitions that
    /// become due during the throttle, so those would always be served last.
    pub(super) throttled_until: SortedMap<NodeId, Wake>,
    response_times: SortedMap<NodeId, ResponseTimes>,
    flushes: Vec<oneshot::Sender<()>>,
    pub(super) refresh: Refresh,
    pub(super) producer_id: ProducerIdState,
    rules: SendRules,
    /// The slot at which the next pass starts. It rotates, so that every partition is first in turn.
    cursor: usize,
    /// The batches that the current pass has collected, sorted by node. Empty between passes.
    collected: Vec<NodeBatches>,
    /// A reusable buffer for the slots that a pass visits.
    slots: Vec<usize>,
}

impl Sender {
    pub(super) fn new(
        cluster: Cluster,
        shared: Arc<Mutex<Accumulator>>,
        events: Post<Event>,
        inbox: Inbox<Event>,
        sink: Box<dyn FnMut(Delivered) + Send>,
    ) -> Self {
        let config = cluster.config();
        let random = cluster.env().rng(&format!("producer {}", config.client_id));
        let rules = SendRules {
            idempotent: config.is_idempotent(),
            single_in_flight: config.max_in_flight_requests_per_connection == 1,
            retries_one_at_a_time: false,
            linger: config.linger,
        };
        Self {
            cluster,
            shared,
            events,
            inbox,
            sink,
            random,
            in_flight: SortedMap::new(),
            next_request: 0,
            in_flight_per_node: SortedMap::new(),
            throttled_until: SortedMap::new(),
            response_times: SortedMap::new(),
            flushes: Vec::new(),
            refresh: Refresh::default(),
            producer_id: ProducerIdState::default(),
            rules,
            cursor: 0,
            collected: Vec::new(),
            slots: Vec::new(),
        }
    }

    pub(super) async fn run(mut self) {
        let mut alarm = Alarm::new(self.cluster.env());
        let mut wake_at = Wake::NEVER;
        loop {
            let first = alarm.timeout_at(wake_at.at, self.inbox.recv()).await;
            if first.is_err() {
                wake_at.report(self.now());
            }

            let mut next = first.ok().flatten();
            while let Some(event) = next {
                self.handle_event(event);
                next = self.inbox.try_recv();
            }

            if !with(&self.shared, |accumulator| accumulator.open) {
                self.close();
                return;
            }

            wake_at = self.send_ready_batches();
            if with(&self.shared, |accumulator| accumulator.pending) == 0 {
                for flush in self.flushes.drain(..) {
                    // An error means that the caller has stopped waiting.
                    let _gone = flush.send(());
                }
            }
        }
    }

    pub(super) fn now(&self) -> Monotonic {
        self.cluster.env().mono()
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Wake => {}
            Event::Flush(done) => self.flushes.push(done),
            Event::Produced(id, result) => {
                if let Some(request) = self.in_flight.get(&id)
                    && matches!(result, Ok(ProduceResult::Response(_)))
                {
                    let time = self.now().since(request.since);
                    self.response_times.entry(request.node).or_default().record(time);
                }
                self.on_produce_result(id, result);
            }
            Event::Metadata(result) => self.on_metadata(&result),
            Event::ProducerId(result) => self.on_producer_id(result),
        }
    }

    /// Sends every batch that is due, and returns the next wake-up time. That time is always in the future, because
    /// each batch that is due has either been sent or waits for an event.
    fn send_ready_batches(&mut self) -> Wake {
        let now = self.now();
        let is_like_java = with(&self.shared, |accumulator| accumulator.is_like_java);
        let was_throttled = !self.throttled_until.is_empty();
        self.rules.retries_one_at_a_time = is_like_java || was_throttled;

        // A request holds one batch per partition, so repeat while a pass makes progress.
        let mut wake_at = loop {
            let ScanResult { abandoned, has_more, wake_at } = self.collect_batches(now);
            self.abandon_all(abandoned, &SendError::TimedOut);
            let mut collected = std::mem::take(&mut self.collected);
            let mut sent = false;
            for request in collected.drain(..) {
                sent |= self.send_request(request.node, request.batches, now);
            }
            self.collected = collected;

            let has_unblocked = self.unblock_records(now);
            if !(has_more && sent || has_unblocked) {
                break wake_at;
            }
        };

        // Record what limits the producer. Once a quota has throttled it, blame neither the buffer nor the connection.
        let for_connection = !was_throttled && self.are_connections_saturated();
        with(&self.shared, |accumulator| {
            let for_buffer = !was_throttled && accumulator.is_buffer_too_small();
            accumulator.waits.record(now, for_buffer, for_connection);
        });

        wake_at = self.throttled_until.values().copied().filter(|until| until.at > now).fold(wake_at, Wake::min);

        // `request.timeout.ms` excludes the time that a request waits for a quota, so a throttled producer must also
        // expire batches in flight.
        if is_like_java || was_throttled {
            wake_at = wake_at.min(self.expire_in_flight(now));
        }

        wake_at = wake_at.min(with(&self.shared, |accumulator| accumulator.blocked_until()).unwrap_or(Wake::NEVER));
        let wake_at = wake_at.min(self.request_metadata(now)).min(self.request_producer_id(now));
        assert!(wake_at.at > now, "the producer would look again at once, for ever");
        wake_at
    }

    /// Whether at least half of the in-flight requests are on connections where requests queue behind each other.
    fn are_connections_saturated(&self) -> bool {
        let mut queueing = 0;
        for (node, requests) in &self.in_flight_per_node {
            if *requests > 1 && self.response_times.get(node).is_some_and(|times| times.show_queueing()) {
                queueing += requests;
            }
        }
        queueing > 0 && 2 * queueing >= self.in_flight.len()
    }

    /// Fills `self.collected` with the batches that are due, at most one per partition, and removes expired batches.
    fn collect_batches(&mut self, now: Monotonic) -> ScanResult {
        let cluster = self.cluster.clone();
        let config = cluster.config();
        let metadata = cluster.metadata();
        let rules = self.rules;
        let mut scan = ScanResult { abandoned: Vec::new(), has_more: false, wake_at: Wake::NEVER };
        let mut unsent = Vec::new();
        let mut slots = std::mem::take(&mut self.slots);
        let shared = Arc::clone(&self.shared);

        with(&shared, |accumulator| {
            accumulator.woken = false;
            self.refresh.wanted |= accumulator.needs_metadata();
            unsent = accumulator.expire_awaiting_metadata(|since| since + config.delivery_timeout <= now);
            if let Some(oldest) = accumulator.oldest_awaiting_metadata() {
                scan.wake_at = Wake::after(oldest, config.delivery_timeout, &DELIVERY_TIMER);
            }

            // A flush or a full buffer overrides `linger.ms`.
            let is_urgent = !self.flushes.is_empty() || accumulator.blocked_until().is_some();
            let mut lingering = Vec::new();

            // Visit the partitions round-robin.
            slots.clear();
            slots.extend(&accumulator.active);
            let from = slots.partition_point(|slot| *slot < self.cursor);
            self.cursor = slots.get(from).map_or(0, |slot| slot + 1);
            slots.rotate_left(from);

            // Partitions that did not fit into earlier requests come first. The cursor alone could starve them, because
            // it also advances while nothing can be sent.
            let precedence = |slot: &usize| Reverse(accumulator.partitions[*slot].times_skipped);
            if !slots.is_sorted_by_key(precedence) {
                slots.stable_sort_by_key(precedence);
            }

            let allow_duplicates = accumulator.limits.resends_refused_batches && accumulator.transactional.is_none();
            for slot in slots.iter().copied() {
                let queue = &mut accumulator.partitions[slot];
                let before = scan.abandoned.len();
                scan.abandoned.append(&mut queue.expire(now, config.delivery_timeout));
                scan.abandoned.append(&mut queue.reset_sequences(allow_duplicates));

                // A transaction that has lost a record must abort, so do not send its other records.
                if accumulator.transactional.is_some()
                    && (accumulator.failure.is_some() || scan.abandoned.len() > before)
                {
                    scan.abandoned.extend(queue.expire(Monotonic::NEVER, Duration::ZERO));
                }
                if scan.abandoned.len() > before {
                    for batch in &scan.abandoned[before..] {
                        accumulator.release_batch(batch);
                    }
                }

                let queue = &mut accumulator.partitions[slot];
                let Some(next) = queue.next() else {
                    accumulator.active.remove(&slot);
                    continue;
                };
                scan.wake_at = scan.wake_at.min(Wake::after(next.since, config.delivery_timeout, &DELIVERY_TIMER));
                let due = if is_urgent { queue.not_before } else { queue.due(rules) };
                if due.at <= now {
                    scan.has_more |= self.collect_next_batch(accumulator, slot, &metadata, SendReason::Due, now);
                    continue;
                }
                scan.wake_at = scan.wake_at.min(due);
                if accumulator.is_like_java && queue.not_before.at <= now {
                    lingering.push(slot);
                }
            }

            for slot in lingering {
                self.collect_next_batch(accumulator, slot, &metadata, SendReason::Piggyback, now);
            }
        });

        self.slots = slots;
        for completion in unsent {
            self.fail_record(completion, SendError::TimedOut);
        }
        scan
    }

    /// Adds the next batch of a partition to the request for its leader, if the batch may be sent. Returns whether the
    /// partition may have a batch left for another request.
    fn collect_next_batch(
        &mut self,
        accumulator: &mut Accumulator,
        slot: usize,
        metadata: &Metadata,
        reason: SendReason,
        now: Monotonic,
    ) -> bool {
        let config = self.cluster.config();
        let rules = self.rules;
        let queue = &mut accumulator.partitions[slot];
        let Some((leader, _)) = metadata.leader(&queue.topic, queue.partition) else {
            self.refresh.wanted = true;
            return false;
        };

        let index = self.collected.binary_search_by_key(&leader, |request| request.node);
        let in_flight_per_node = self.in_flight_per_node.get(&leader).copied().unwrap_or(0);
        if reason == SendReason::Piggyback && index.is_err()
            || in_flight_per_node >= config.max_in_flight_requests_per_connection
            || self.throttled_until.get(&leader).is_some_and(|until| until.at > now)
            || !queue.may_send(leader, rules)
        {
            return false;
        }

        let id = match accumulator.transactional {
            Some((id, _)) => Some(id),
            None if rules.idempotent => self.producer_id.usable_id(queue.sequences.unusable_producer_id()),
            None => None,
        };
        if rules.idempotent && id.is_none() {
            return false;
        }

        let index = index.unwrap_or_else(|index| {
            self.collected.insert(index, NodeBatches { node: leader, batches: Vec::with_capacity(1), bytes: 0 });
            index
        });
        let request = &mut self.collected[index];
        let size = queue.next().map_or(0, |next| next.size);
        if request.bytes > 0 && request.bytes + size > config.max_request_size {
            queue.times_skipped += 1;
            return true;
        }

        queue.times_skipped = 0;
        let Some(batch) = queue.take(leader, id) else { return false };
        request.bytes += size;
        request.batches.push(SentBatch {
            slot,
            topic: queue.topic.clone(),
            topic_id: metadata.topics.get(queue.topic.as_str()).map_or(Uuid::ZERO, |topic| topic.id),
            partition: queue.partition,
            was_oldest: queue.sequences.is_oldest(batch.id),
            batch,
        });

        let has_more = !queue.is_idle();
        if !has_more {
            accumulator.active.remove(&slot);
        }
        has_more
    }

    /// Moves blocked records into the buffer, and fails those that have waited for `max.block.ms`. Returns whether any
    /// record stopped being blocked.
    fn unblock_records(&mut self, now: Monotonic) -> bool {
        let mut failed_records = Vec::new();
        let any = with(&self.shared, |accumulator| {
            accumulator.blocked_until().is_some()
                && accumulator.unblock(Now { mono: now, ..self.cluster.env().now() }, &mut failed_records)
        });
        for (error, completion) in failed_records {
            self.fail_record(completion, error);
        }
        any
    }

    /// Sends one Produce request. Returns `false` if the node's address is unknown.
    fn send_request(&mut self, node: NodeId, mut batches: Vec<SentBatch>, now: Monotonic) -> bool {
        let cluster = self.cluster.clone();
        let config = cluster.config();
        let mut request = ProduceRequest {
            transactional_id: config.transactional_id.clone(),
            acks: config.acks.code(),
            timeout_ms: config.request_timeout.as_millis() as i32,
            topic_data: Vec::with_capacity(1),
            ..ProduceRequest::default()
        };

        let mut failed = Vec::new();
        let mut bytes = 0;
        let mut retried = 0;

        batches.stable_sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
        let mut index = 0;
        while let Some(sent) = batches.get_mut(index) {
            // A batch is serialized and compressed only once, on its first attempt.
            if let Some(builder) = sent.batch.builder.take() {
                let uncompressed_size = builder.size();
                match builder.build() {
                    Ok(batch) => {
                        let codec = batch.header.codec().unwrap_or(Codec::None);
                        if codec != Codec::None {
                            cluster.env().charge_for(Work::Compress, 0, batch.bytes.len());
                            cluster
                                .env()
                                .charge_for_codec(Work::Compress, codec, batch.bytes.len(), &|| uncompressed_size);
                        }
                        sent.batch.built = Some(batch);
                    }
                    Err(_) => {
                        failed.push(batches.remove(index));
                        continue;
                    }
                }
            }

            let records = sent.batch.built.as_ref().map(|batch| batch.bytes.clone()).unwrap_or_default();
            bytes += records.len() as u64;
            cluster.env().charge_for(Work::Batch, sent.batch.records() as usize, records.len());
            retried += u64::from(sent.batch.attempts > 0);
            sent.batch.attempts += 1;
            sent.batch.first_sent.get_or_insert(now);

            let data = PartitionProduceData {
                index: sent.partition,
                records: Some(records),
                ..PartitionProduceData::default()
            };
            match request.topic_data.last_mut() {
                Some(last) if last.name == sent.topic => last.partition_data.push(data),
                _ => request.topic_data.push(TopicProduceData {
                    name: sent.topic.clone(),
                    topic_id: sent.topic_id,
                    partition_data: vec![data],
                    ..TopicProduceData::default()
                }),
            }
            index += 1;
        }

        let kept = batches;
        for sent in failed {
            self.complete_batch(sent, &Outcome::Failed { error: SendError::TooLarge });
        }
        if kept.is_empty() {
            return true;
        }

        let Some(channel) = self.cluster.channel(node) else {
            // A metadata update has removed the node, so the batches wait for new metadata.
            self.refresh.wanted = true;
            for mut sent in kept {
                sent.batch.attempts -= 1;
                self.reenqueue(sent);
            }
            return false;
        };

        with(&self.shared, |accumulator| {
            let counters = &mut accumulator.counters;
            counters.requests += 1;
            counters.batches += kept.len() as u64 - retried;
            counters.retries += retried;
            counters.bytes += bytes;
        });

        let id = self.next_request;
        self.next_request += 1;
        self.in_flight.insert(id, InFlightRequest { node, batches: kept, since: now });
        *self.in_flight_per_node.entry(node).or_default() += 1;

        let events = self.events.clone();
        if config.acks == Acks::None {
            // With acks=0 there is no response that could name a new leader. The only sign of a leader change is that
            // the old leader closes the connection.
            self.refresh.wanted |= !channel.connected();
            channel.submit_unanswered(request, move |result| {
                events.post(Event::Produced(id, result.map(ProduceResult::WrittenToSocket)));
            });
        } else {
            channel
                .submit(request, move |result| events.post(Event::Produced(id, result.map(ProduceResult::Response))));
        }
        true
    }

    /// Sends a Metadata request if one is due. Returns the next wake-up time.
    fn request_metadata(&mut self, now: Monotonic) -> Wake {
        let due = self.refresh.due(self.cluster.config().metadata_max_age);
        if due.at > now {
            return due;
        }

        let topics = with(&self.shared, |accumulator| {
            let topics = accumulator.topics();
            accumulator.counters.refreshes += u64::from(!topics.is_empty());
            topics
        });
        if topics.is_empty() {
            return Wake::NEVER;
        }

        self.refresh.begin();
        let cluster = self.cluster.clone();
        let events = self.events.clone();
        self.cluster.env().spawn_detached("producer-metadata", async move {
            let result = cluster.refresh(&topics).await;
            events.post(Event::Metadata(result));
        });
        Wake::NEVER
    }

    fn on_metadata(&mut self, result: &Result<Arc<Metadata>, ClusterError>) {
        let now = self.cluster.env().now();
        let mut failed = false;
        let mut failed_records = Vec::new();
        match result {
            Ok(metadata) => with(&self.shared, |accumulator| {
                for name in accumulator.topics() {
                    let Some(topic) = metadata.topics.get(name.as_str()) else { continue };
                    failed |= !topic.error.is_ok() || topic.partitions.values().any(|it| it.leader.is_none());
                    failed_records.extend(accumulator.apply_metadata(&name, topic, now));
                }
            }),
            Err(_) => {
                failed = true;
                self.refresh.wanted = true;
            }
        }

        self.refresh.done(failed, now.mono, self.cluster.config().backoff(), &mut self.random);
        for (completion, error) in failed_records {
            self.fail_record(completion, error);
        }
    }

    /// Sends an InitProducerId request if one is due. Returns the next wake-up time.
    fn request_producer_id(&mut self, now: Monotonic) -> Wake {
        let due = self.producer_id.due();
        if due.at > now {
            return due;
        }

        self.producer_id.request_schedule.begin();
        let cluster = self.cluster.clone();
        let events = self.events.clone();
        self.cluster.env().spawn_detached("producer-id", async move {
            events.post(Event::ProducerId(identity::request_id(&cluster).await));
        });
        Wake::NEVER
    }

    fn on_producer_id(&mut self, response: Result<i64, ClusterError>) {
        let now = self.now();
        let backoff = self.cluster.config().backoff();
        self.producer_id.request_schedule.done(response.is_err(), now, backoff, &mut self.random);
        if let Err(error) = self.producer_id.on_response(response) {
            // Nothing can be sent without a producer id. The next record triggers a new request.
            let abandoned = with(&self.shared, Accumulator::take_queued_batches);
            self.abandon_all(abandoned, &error.into());
        }
    }

    /// Completes every remaining record after the last `Producer` handle was dropped.
    fn close(&mut self) {
        for (_, request) in std::mem::take(&mut self.in_flight) {
            for mut sent in request.batches {
                sent.batch.maybe_written = true;
                self.abandon(sent);
            }
        }

        let (waiting, batches) =
            with(&self.shared, |accumulator| (accumulator.take_unbatched_records(), accumulator.take_queued_batches()));
        for completion in waiting {
            self.fail_record(completion, SendError::Closed);
        }
        self.abandon_all(batches, &SendError::Closed);
    }
}
