//! The producer's task. It sends batches to leaders and watches the time; `responses` handles the responses.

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
use super::identity::{self, Identity};
use super::outcome::{Delivered, Outcome, SendError};
use super::partition::{PendingBatch, SendRules};
use super::waits::ResponseTimes;
use crate::cluster::{Cluster, ClusterError};
use crate::config::Acks;
use crate::metadata::Metadata;
use crate::refresh::Refresh;
use crate::wake::Wake;

pub(super) const DELIVERY: Timer =
    Timer::of(TimerKind::Timeout, "delivery.timeout.ms", "the producer's delivery timeout");

/// What wakes the sender.
pub(super) enum Event {
    /// There are new records, or the last handle was dropped.
    Wake,
    /// The caller waits until every record so far has an outcome.
    Flush(oneshot::Sender<()>),
    /// A request has an outcome.
    Produced(u64, Result<Produced, RpcError>),
    /// A request for metadata has an outcome.
    Refreshed(Result<Arc<Metadata>, ClusterError>),
    /// A request for a producer id has an outcome.
    Identified(Result<i64, ClusterError>),
}

/// The successful outcome of a request.
pub(super) enum Produced {
    /// The leader responded.
    Response(ProduceResponse),
    /// With acks=0: the connection that was opened at this time has the request.
    Handed(Monotonic),
}

/// A request without an outcome.
pub(super) struct InFlight {
    pub(super) node: NodeId,
    pub(super) batches: Vec<Sent>,
    pub(super) since: Monotonic,
}

/// A batch in a request.
pub(super) struct Sent {
    pub(super) slot: usize,
    pub(super) topic: Str,
    pub(super) topic_id: Uuid,
    pub(super) partition: i32,
    /// Whether every older batch had an outcome when this one was sent. Then the leader's response about its number is
    /// final.
    pub(super) oldest: bool,
    pub(super) batch: PendingBatch,
}

/// Batches chosen for one node.
struct Load {
    node: NodeId,
    batches: Vec<Sent>,
    bytes: usize,
}

/// Why a batch is sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Boarding {
    /// It is full, or has waited for `linger.ms`.
    Due,
    /// Only if other batches go to its leader anyway.
    Along,
}

/// The result of one look at all partitions.
struct Look {
    /// Batches that will not be sent any more.
    ended: Vec<PendingBatch>,
    /// Whether more batches may be due after these.
    more: bool,
    /// When to look again if nothing happens before.
    again: Wake,
}

pub(super) struct Sender {
    pub(super) cluster: Cluster,
    pub(super) shared: Arc<Mutex<Accumulator>>,
    events: Post<Event>,
    inbox: Inbox<Event>,
    pub(super) sink: Box<dyn FnMut(Delivered) + Send>,
    pub(super) random: ChaCha8Rng,
    pub(super) in_flight: SortedMap<u64, InFlight>,
    next_request: u64,
    /// The number of requests in flight to each node.
    pub(super) busy: SortedMap<NodeId, usize>,
    /// Until when each node has last told this producer to wait. A request that was made before then would lack the
    /// partitions that become due meanwhile, and those would always come last.
    pub(super) throttled_until: SortedMap<NodeId, Wake>,
    response_times: SortedMap<NodeId, ResponseTimes>,
    flushes: Vec<oneshot::Sender<()>>,
    pub(super) refresh: Refresh,
    pub(super) identity: Identity,
    rules: SendRules,
    /// The partition at which the next look begins, so that each of them gets its turn.
    cursor: usize,
    /// What the last look has chosen, by rising node; empty between two looks.
    loads: Vec<Load>,
    /// A buffer for the partitions of one look.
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
            one_by_one: config.max_in_flight_requests_per_connection == 1,
            repeats_one_by_one: false,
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
            busy: SortedMap::new(),
            throttled_until: SortedMap::new(),
            response_times: SortedMap::new(),
            flushes: Vec::new(),
            refresh: Refresh::default(),
            identity: Identity::default(),
            rules,
            cursor: 0,
            loads: Vec::new(),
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
                self.event(event);
                next = self.inbox.try_recv();
            }
            if !with(&self.shared, |accumulator| accumulator.open) {
                self.close();
                return;
            }
            wake_at = self.drain();
            if with(&self.shared, |accumulator| accumulator.pending) == 0 {
                for flush in self.flushes.drain(..) {
                    // An error means that the caller does not wait any more.
                    let _gone = flush.send(());
                }
            }
        }
    }

    pub(super) fn now(&self) -> Monotonic {
        self.cluster.env().mono()
    }

    fn event(&mut self, event: Event) {
        match event {
            Event::Wake => {}
            Event::Flush(done) => self.flushes.push(done),
            Event::Produced(id, result) => {
                if let Some(request) = self.in_flight.get(&id)
                    && matches!(result, Ok(Produced::Response(_)))
                {
                    let time = self.now().since(request.since);
                    self.response_times.entry(request.node).or_default().record(time);
                }
                self.produced(id, result);
            }
            Event::Refreshed(result) => self.refreshed(&result),
            Event::Identified(result) => self.identified(result),
        }
    }

    /// Sends every batch that is due. Returns when to look again, which is always later than now: batches that are due
    /// by then have been sent, or wait for an event.
    fn drain(&mut self) -> Wake {
        let now = self.now();
        let is_like_java = with(&self.shared, |accumulator| accumulator.is_like_java);
        let was_throttled = !self.throttled_until.is_empty();
        self.rules.repeats_one_by_one = is_like_java || was_throttled;
        let mut again = loop {
            let Look { ended, more, again } = self.look(now);
            self.give_up_all(ended, &SendError::TimedOut);
            let mut loads = std::mem::take(&mut self.loads);
            let mut sent = false;
            for load in loads.drain(..) {
                sent |= self.send(load.node, load.batches, now);
            }
            self.loads = loads;
            let has_unblocked = self.unblock(now);
            if !(more && sent || has_unblocked) {
                break again;
            }
        };
        // Under a quota, neither the buffer nor the connection is the reason for a wait.
        let for_connection = !was_throttled && self.do_most_requests_queue();
        with(&self.shared, |accumulator| {
            let for_buffer = !was_throttled && accumulator.is_buffer_too_small();
            accumulator.waits.record(now, for_buffer, for_connection);
        });
        again = self.throttled_until.values().copied().filter(|until| until.at > now).fold(again, Wake::min);
        // The timeout of a request does not limit its wait for a quota.
        if is_like_java || was_throttled {
            again = again.min(self.expire_in_flight(now));
        }
        again = again.min(with(&self.shared, |accumulator| accumulator.blocked_until()).unwrap_or(Wake::NEVER));
        let again = again.min(self.request_metadata(now)).min(self.identify(now));
        assert!(again.at > now, "the producer would look again at once, for ever");
        again
    }

    /// Whether at least half of the requests in flight are on connections where they wait for each other.
    fn do_most_requests_queue(&self) -> bool {
        let mut queueing = 0;
        for (node, requests) in &self.busy {
            if *requests > 1 && self.response_times.get(node).is_some_and(|times| times.show_queueing()) {
                queueing += requests;
            }
        }
        queueing > 0 && 2 * queueing >= self.in_flight.len()
    }

    /// Chooses the batches that are due, at most one of each partition.
    fn look(&mut self, now: Monotonic) -> Look {
        let cluster = self.cluster.clone();
        let config = cluster.config();
        let metadata = cluster.metadata();
        let rules = self.rules;
        let mut look = Look { ended: Vec::new(), more: false, again: Wake::NEVER };
        let mut unsent = Vec::new();
        let mut slots = std::mem::take(&mut self.slots);
        let shared = Arc::clone(&self.shared);
        with(&shared, |accumulator| {
            accumulator.woken = false;
            self.refresh.wanted |= accumulator.topics_wanted();
            unsent = accumulator.expire_waiting(|since| since + config.delivery_timeout <= now);
            if let Some(oldest) = accumulator.oldest_waiting() {
                look.again = Wake::after(oldest, config.delivery_timeout, &DELIVERY);
            }
            let is_urgent = !self.flushes.is_empty() || accumulator.blocked_until().is_some();
            let mut lingering = Vec::new();
            slots.clear();
            slots.extend(&accumulator.active);
            let from = slots.partition_point(|slot| *slot < self.cursor);
            self.cursor = slots.get(from).map_or(0, |slot| slot + 1);
            slots.rotate_left(from);
            // The cursor also moves while nothing can be sent, so it alone may pass over the same partitions each time.
            let precedence = |slot: &usize| Reverse(accumulator.partitions[*slot].left_out);
            if !slots.is_sorted_by_key(precedence) {
                slots.stable_sort_by_key(precedence);
            }
            let resends_all = accumulator.limits.resends_refused_batches && accumulator.transactional.is_none();
            for slot in slots.iter().copied() {
                let queue = &mut accumulator.partitions[slot];
                let before = look.ended.len();
                look.ended.append(&mut queue.expire(now, config.delivery_timeout));
                look.ended.append(&mut queue.start_over(resends_all));
                // After a gap in a transaction, its other records are in vain.
                if accumulator.transactional.is_some() && (accumulator.failure.is_some() || look.ended.len() > before) {
                    look.ended.extend(queue.expire(Monotonic::NEVER, Duration::ZERO));
                }
                if look.ended.len() > before {
                    for batch in &look.ended[before..] {
                        accumulator.ended(batch);
                    }
                }
                let queue = &mut accumulator.partitions[slot];
                let Some(next) = queue.next() else {
                    accumulator.active.remove(&slot);
                    continue;
                };
                look.again = look.again.min(Wake::after(next.since, config.delivery_timeout, &DELIVERY));
                let due = if is_urgent { queue.not_before } else { queue.due(rules) };
                if due.at <= now {
                    look.more |= self.load(accumulator, slot, &metadata, Boarding::Due, now);
                    continue;
                }
                look.again = look.again.min(due);
                if accumulator.is_like_java && queue.not_before.at <= now {
                    lingering.push(slot);
                }
            }
            for slot in lingering {
                self.load(accumulator, slot, &metadata, Boarding::Along, now);
            }
        });
        self.slots = slots;
        for completion in unsent {
            self.refuse(completion, SendError::TimedOut);
        }
        look
    }

    /// Adds the next batch of a partition to the request for its leader, if it may be sent. Returns whether the
    /// partition may have a batch for another request.
    fn load(
        &mut self,
        accumulator: &mut Accumulator,
        slot: usize,
        metadata: &Metadata,
        why: Boarding,
        now: Monotonic,
    ) -> bool {
        let config = self.cluster.config();
        let rules = self.rules;
        let queue = &mut accumulator.partitions[slot];
        let Some((leader, _)) = metadata.leader(&queue.topic, queue.partition) else {
            self.refresh.wanted = true;
            return false;
        };
        let place = self.loads.binary_search_by_key(&leader, |load| load.node);
        let busy = self.busy.get(&leader).copied().unwrap_or(0);
        if why == Boarding::Along && place.is_err()
            || busy >= config.max_in_flight_requests_per_connection
            || self.throttled_until.get(&leader).is_some_and(|until| until.at > now)
            || !queue.may_send(leader, rules)
        {
            return false;
        }
        let id = match accumulator.transactional {
            Some((id, _)) => Some(id),
            None if rules.idempotent => self.identity.other_than(queue.numbers.spent()),
            None => None,
        };
        if rules.idempotent && id.is_none() {
            return false;
        }
        let place = place.unwrap_or_else(|place| {
            self.loads.insert(place, Load { node: leader, batches: Vec::with_capacity(1), bytes: 0 });
            place
        });
        let load = &mut self.loads[place];
        let size = queue.next().map_or(0, |next| next.size);
        if load.bytes > 0 && load.bytes + size > config.max_request_size {
            queue.left_out += 1;
            return true;
        }
        queue.left_out = 0;
        let Some(batch) = queue.take(leader, id) else { return false };
        load.bytes += size;
        load.batches.push(Sent {
            slot,
            topic: queue.topic.clone(),
            topic_id: metadata.topics.get(queue.topic.as_str()).map_or(Uuid::ZERO, |topic| topic.id),
            partition: queue.partition,
            oldest: queue.numbers.is_oldest(batch.number),
            batch,
        });
        let has_more = !queue.is_idle();
        if !has_more {
            accumulator.active.remove(&slot);
        }
        has_more
    }

    /// Lets blocked records into the buffer, and refuses those that have waited too long. Returns whether there were
    /// any.
    fn unblock(&mut self, now: Monotonic) -> bool {
        let mut refused = Vec::new();
        let any = with(&self.shared, |accumulator| {
            accumulator.blocked_until().is_some()
                && accumulator.unblock(Now { mono: now, ..self.cluster.env().now() }, &mut refused)
        });
        for (error, completion) in refused {
            self.refuse(completion, error);
        }
        any
    }

    /// Sends one request. Returns `false` if the node's address is unknown.
    fn send(&mut self, node: NodeId, mut batches: Vec<Sent>, now: Monotonic) -> bool {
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
        let mut again = 0;
        batches.stable_sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
        let mut index = 0;
        while let Some(sent) = batches.get_mut(index) {
            if let Some(builder) = sent.batch.builder.take() {
                let plain = builder.size();
                match builder.build() {
                    Ok(batch) => {
                        let codec = batch.header.codec().unwrap_or(Codec::None);
                        if codec != Codec::None {
                            cluster.env().charge_for(Work::Compress, 0, batch.bytes.len());
                            cluster.env().charge_for_codec(Work::Compress, codec, batch.bytes.len(), &|| plain);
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
            again += u64::from(sent.batch.attempts > 0);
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
            self.finish(sent, &Outcome::Failed { error: SendError::TooLarge });
        }
        if kept.is_empty() {
            return true;
        }
        let Some(channel) = self.cluster.channel(node) else {
            // The address has been forgotten in the meantime, so the batches wait for new metadata.
            self.refresh.wanted = true;
            for mut sent in kept {
                sent.batch.attempts -= 1;
                self.again(sent);
            }
            return false;
        };
        with(&self.shared, |accumulator| {
            let counters = &mut accumulator.counters;
            counters.requests += 1;
            counters.batches += kept.len() as u64 - again;
            counters.retries += again;
            counters.bytes += bytes;
        });
        let id = self.next_request;
        self.next_request += 1;
        self.in_flight.insert(id, InFlight { node, batches: kept, since: now });
        *self.busy.entry(node).or_default() += 1;
        let events = self.events.clone();
        if config.acks == Acks::None {
            // With acks=0 no response names a new leader. A broker that does not lead the partition closes the
            // connection, which is the only sign of it.
            self.refresh.wanted |= !channel.connected();
            channel.submit_unanswered(request, move |result| {
                events.post(Event::Produced(id, result.map(Produced::Handed)));
            });
        } else {
            channel.submit(request, move |result| events.post(Event::Produced(id, result.map(Produced::Response))));
        }
        true
    }

    /// Asks for metadata if it is time. Returns when to look again.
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
            events.post(Event::Refreshed(result));
        });
        Wake::NEVER
    }

    fn refreshed(&mut self, result: &Result<Arc<Metadata>, ClusterError>) {
        let now = self.cluster.env().now();
        let mut failed = false;
        let mut refused = Vec::new();
        match result {
            Ok(metadata) => with(&self.shared, |accumulator| {
                for name in accumulator.topics() {
                    let Some(topic) = metadata.topics.get(name.as_str()) else { continue };
                    failed |= !topic.error.is_ok() || topic.partitions.values().any(|it| it.leader.is_none());
                    refused.extend(accumulator.learn(&name, topic, now));
                }
            }),
            Err(_) => {
                failed = true;
                self.refresh.wanted = true;
            }
        }
        self.refresh.done(failed, now.mono, self.cluster.config().backoff(), &mut self.random);
        for (completion, error) in refused {
            self.refuse(completion, error);
        }
    }

    /// Asks for a producer id if one is wanted and it is time. Returns when to look again.
    fn identify(&mut self, now: Monotonic) -> Wake {
        let due = self.identity.due();
        if due.at > now {
            return due;
        }
        self.identity.requesting.begin();
        let cluster = self.cluster.clone();
        let events = self.events.clone();
        self.cluster.env().spawn_detached("producer-id", async move {
            events.post(Event::Identified(identity::request_id(&cluster).await));
        });
        Wake::NEVER
    }

    fn identified(&mut self, response: Result<i64, ClusterError>) {
        let now = self.now();
        let backoff = self.cluster.config().backoff();
        self.identity.requesting.done(response.is_err(), now, backoff, &mut self.random);
        if let Err(error) = self.identity.take(response) {
            // Without an id nothing can be sent. Later records will lead to a new request.
            let ended = with(&self.shared, Accumulator::take_all);
            self.give_up_all(ended, &error.into());
        }
    }

    /// Ends the producer after its last handle was dropped. Every record without an outcome gets one.
    fn close(&mut self) {
        for (_, request) in std::mem::take(&mut self.in_flight) {
            for mut sent in request.batches {
                sent.batch.maybe_written = true;
                self.give_up(sent);
            }
        }
        let (waiting, batches) =
            with(&self.shared, |accumulator| (accumulator.take_unplaced(), accumulator.take_all()));
        for completion in waiting {
            self.refuse(completion, SendError::Closed);
        }
        self.give_up_all(batches, &SendError::Closed);
    }
}
