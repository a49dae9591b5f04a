//! A consumer of manually assigned partitions.
//!
//! The consumer has no background task: [`Consumer::next`] does all the work and returns one [`ConsumerEvent`] at a
//! time. Each broker has at most one request in flight. A partition is fetched again only after the caller has taken
//! all of its events, so a slow reader buffers at most one response per partition.
//!
//! A position includes the leader epoch of the preceding batch. With it the leader can detect that its log diverges
//! from what was read, which the consumer reports as [`ConsumerEvent::Truncated`] (KIP-320, KIP-595).
//!
//! Control records are skipped. With `isolation.level=read_committed`, records of aborted transactions are skipped too.

mod fetch;
mod isolation;
mod offsets;
mod position;
mod scan;
mod session;

use std::collections::VecDeque;
use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use protocol::batch::Record;
use protocol::messages::{FetchResponse, ListOffsetsResponse};
use protocol::{ApiKey, ErrorCode, LeaderEpoch, Monotonic, NodeId, Offset, Str, TopicPartition, Uuid};
use rand_chacha::ChaCha8Rng;
use runtime::{Alarm, Env, Inbox, Post, inbox};
use transport::client::RpcError;

use crate::cluster::{Cluster, ClusterError};
use crate::config::ClientConfig;
use crate::metadata::Metadata;
use crate::refresh::Refresh;
use crate::wake::Wake;
pub use position::Start;
pub(crate) use position::{EARLIEST, LATEST, MAX_TIMESTAMP};
use position::{PartitionState, Position};
use scan::Scan;
use session::FetchSession;

/// An event of a consumer.
#[derive(Clone, PartialEq, Debug)]
pub enum ConsumerEvent {
    /// Records were read, in order, from the position on.
    Records {
        /// The partition.
        partition: TopicPartition,
        /// The topic id, which tells a re-created topic from its predecessor.
        topic_id: Uuid,
        /// The records. There is at least one.
        records: Vec<Record>,
        /// The position after them.
        next: Offset,
        /// The high watermark of the same response.
        high_watermark: Offset,
    },
    /// The position was set by ListOffsets, either at the start or after an out-of-range error.
    Positioned {
        /// The partition.
        partition: TopicPartition,
        /// The new position.
        offset: Offset,
    },
    /// The leader's log diverges from what was read, so the records from `to` on are invalid. Reading continues at
    /// `to`.
    Truncated {
        /// The partition.
        partition: TopicPartition,
        /// The position before.
        from: Offset,
        /// The position now.
        to: Offset,
        /// The last epoch that the log and the consumer have in common.
        epoch: LeaderEpoch,
    },
    /// The position is outside the leader's log. Unless `auto.offset.reset` is `none`, [`ConsumerEvent::Positioned`]
    /// follows. Otherwise the consumer stops reading the partition.
    OutOfRange {
        /// The partition.
        partition: TopicPartition,
        /// The position.
        position: Offset,
    },
    /// The leader sent an invalid batch, or one with a wrong checksum. It is fetched again.
    Corrupt {
        /// The partition.
        partition: TopicPartition,
        /// The position.
        position: Offset,
        /// What is wrong.
        problem: String,
    },
    /// The leader responded with an error, which may be permanent. The consumer retries. Leader changes are not
    /// reported.
    Failed {
        /// The partition.
        partition: TopicPartition,
        /// The error code.
        error: ErrorCode,
    },
}

impl ConsumerEvent {
    /// Its records; none unless it is [`ConsumerEvent::Records`].
    pub fn records(&self) -> &[Record] {
        if let Self::Records { records, .. } = self { records } else { &[] }
    }

    /// The partition that the event is about.
    pub const fn partition(&self) -> &TopicPartition {
        match self {
            Self::Records { partition, .. }
            | Self::Positioned { partition, .. }
            | Self::Truncated { partition, .. }
            | Self::OutOfRange { partition, .. }
            | Self::Corrupt { partition, .. }
            | Self::Failed { partition, .. } => partition,
        }
    }
}

/// Counters of a consumer.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct ConsumerCounters {
    /// Records read.
    pub records: u64,
    /// Bytes of batches received.
    pub bytes: u64,
    /// Fetches sent.
    pub fetches: u64,
    /// Failed fetches, and failed partitions of other fetches.
    pub failures: u64,
    /// Requests for metadata.
    pub refreshes: u64,
}

enum Event {
    Fetched(InFlightRequest, Result<FetchResponse, RpcError>),
    Listed(InFlightRequest, Result<ListOffsetsResponse, RpcError>),
    Refreshed(Result<Arc<Metadata>, ClusterError>),
}

struct InFlightRequest {
    id: u64,
    node: NodeId,
    partitions: Vec<TopicPartition>,
}

/// Reads assigned partitions.
pub struct Consumer {
    cluster: Cluster,
    events: Post<Event>,
    inbox: Inbox<Event>,
    alarm: Alarm,
    partitions: SortedMap<TopicPartition, PartitionState>,
    /// Nodes with a request in flight.
    busy_nodes: SortedSet<NodeId>,
    /// See [`Consumer::like_java`].
    is_like_java: bool,
    /// See [`Consumer::with_fetch_version`].
    fetch_version: i16,
    sessions: SortedMap<NodeId, FetchSession>,
    next_request: u64,
    /// A reusable buffer that groups partitions by `(has a position, node)`. Each group becomes one request: Fetch if
    /// it has a position, and otherwise ListOffsets.
    request_buffer: Vec<((bool, NodeId), Vec<TopicPartition>)>,
    scan: Option<Scan>,
    ready: VecDeque<ConsumerEvent>,
    /// `max.poll.records`: the maximum number of records per event.
    pub(crate) max_poll_records: usize,
    /// If set, buffered events are not returned to the caller.
    pub(crate) is_stopped: bool,
    refresh: Refresh,
    random: ChaCha8Rng,
    counters: ConsumerCounters,
}

impl std::fmt::Debug for Consumer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Consumer({})", self.cluster.config().client_id)
    }
}

impl Consumer {
    /// Makes a consumer of these partitions. It does nothing before [`Consumer::next`] is called.
    pub fn new(env: &Env, config: ClientConfig, partitions: impl IntoIterator<Item = (TopicPartition, Start)>) -> Self {
        // The inbox has no bound, because each leader has at most one request in flight.
        let (events, inbox) = inbox(usize::MAX);
        let random = env.rng(&format!("consumer {}", config.client_id));
        let partitions =
            partitions.into_iter().map(|(partition, start)| (partition, PartitionState::new(start))).collect();
        Self {
            cluster: Cluster::new(env, config),
            events,
            inbox,
            alarm: Alarm::new(env),
            partitions,
            busy_nodes: SortedSet::new(),
            is_like_java: false,
            fetch_version: ApiKey::Fetch.max_version(),
            sessions: SortedMap::new(),
            next_request: 0,
            request_buffer: Vec::new(),
            scan: None,
            ready: VecDeque::new(),
            max_poll_records: usize::MAX,
            is_stopped: false,
            refresh: Refresh::wanted(),
            random,
            counters: ConsumerCounters::default(),
        }
    }

    /// Enables Java-compatible mode: the consumer uses a fetch session with each broker (KIP-227), and fetches from a
    /// broker again only after all records of its last response have been taken.
    #[must_use]
    pub const fn like_java(mut self, is_like_java: bool) -> Self {
        self.is_like_java = is_like_java;
        self
    }

    /// Sets the highest Fetch version to use. Below version 12 the consumer cannot detect log divergence, and below 13
    /// it cannot tell a re-created topic from its predecessor.
    #[must_use]
    pub fn with_fetch_version(mut self, version: Option<i16>) -> Self {
        self.fetch_version = version.unwrap_or(self.fetch_version);
        self.cluster.limit_version(ApiKey::Fetch, self.fetch_version);
        self
    }

    /// Waits for the next event. The call is cancel-safe: no event is lost if the future is dropped.
    pub async fn next(&mut self) -> ConsumerEvent {
        loop {
            while let Some(event) = self.inbox.try_recv() {
                self.handle_event(event);
            }
            let event = self.take_if(|_| true);
            let wake_at = self.send_requests();
            match event {
                Some(event) => return event,
                None => match self.alarm.timeout_at(wake_at.at, self.inbox.recv()).await {
                    Ok(Some(event)) => self.handle_event(event),
                    Ok(None) => {}
                    Err(_) => wake_at.report(self.now()),
                },
            }
        }
    }

    /// Takes the next buffered event if it has between 1 and `max_records` records.
    pub(crate) fn try_next_records(&mut self, max_records: usize) -> Option<ConsumerEvent> {
        let event = self.take_if(|it| (1..=max_records).contains(&it.records().len()))?;
        self.send_requests();
        Some(event)
    }

    fn take_if(&mut self, is_wanted: impl FnOnce(&ConsumerEvent) -> bool) -> Option<ConsumerEvent> {
        self.ready.front().filter(|event| !self.is_stopped && is_wanted(event))?;
        let event = self.ready.pop_front()?;
        if let Some(state) = self.partitions.get_mut(event.partition()) {
            state.buffered_events -= 1;
            if state.buffered_events == 0
                && let Some(scan) = &mut self.scan
                && !scan.on_partition_drained(event.partition(), state, &self.busy_nodes, self.cluster.env().mono())
            {
                self.scan = None;
            }
        }
        Some(event)
    }

    /// The offset of the next fetch. `None` if it is not known yet, or if the partition is not assigned.
    pub fn position(&self, partition: &TopicPartition) -> Option<Offset> {
        self.partitions.get(partition)?.offset()
    }

    /// The high watermark of the last response.
    pub fn high_watermark(&self, partition: &TopicPartition) -> Option<Offset> {
        Some(self.partitions.get(partition)?.high_watermark).filter(|offset| !offset.is_none())
    }

    /// Moves the position of a partition, and assigns the partition if necessary. Buffered and in-flight records are
    /// dropped.
    pub fn seek(&mut self, partition: &TopicPartition, start: Start) {
        self.unassign(partition);
        self.scan = None;
        self.partitions.insert(partition.clone(), PartitionState::new(start));
        self.refresh.wanted = true;
    }

    /// Reads a partition from a committed offset. If the leader's log diverges from the committed leader epoch, the
    /// consumer reports [`ConsumerEvent::Truncated`].
    pub(crate) fn resume(&mut self, partition: &TopicPartition, offset: Offset, epoch: LeaderEpoch) {
        self.seek(partition, Start::At(offset));
        if let Some(state) = self.partitions.get_mut(partition) {
            state.position = Position::At { offset, epoch };
        }
    }

    /// The position after the last fetched record of a partition, with the leader epoch of the preceding batch.
    pub(crate) fn position_and_epoch(&self, partition: &TopicPartition) -> Option<(Offset, LeaderEpoch)> {
        match self.partitions.get(partition)?.position {
            Position::At { offset, epoch } => Some((offset, epoch)),
            _ => None,
        }
    }

    /// Stops reading a partition.
    pub fn unassign(&mut self, partition: &TopicPartition) {
        let Some(state) = self.partitions.remove(partition) else { return };
        if state.buffered_events > 0 {
            self.ready.retain(|event| event.partition() != partition);
        }

        // Discard the cached scan if this partition may have contributed to it.
        let is_in_scan = state.buffered_events > 0 || state.not_before.at > self.now();
        self.scan.take_if(|scan| is_in_scan || scan.lacks_leader);
    }

    /// The counters so far.
    pub fn counters(&self) -> ConsumerCounters {
        self.counters
    }

    /// The connections and the metadata of this consumer.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    fn now(&self) -> Monotonic {
        self.cluster.env().mono()
    }

    fn emit(&mut self, event: ConsumerEvent) {
        if let Some(state) = self.partitions.get_mut(event.partition()) {
            state.buffered_events += 1;
            self.ready.push_back(event);
        }
    }

    fn handle_event(&mut self, event: Event) {
        self.scan = None;
        match event {
            Event::Fetched(request, result) => {
                let session = self.sessions.get_mut(&request.node);
                let is_incremental = session.is_some_and(|session| session.on_response(result.as_ref().ok()));
                let partitions = self.finish_request(request);
                self.on_fetch_response(partitions, result, is_incremental);
            }
            Event::Listed(request, result) => {
                let partitions = self.finish_request(request);
                self.on_list_offsets_response(partitions, result);
            }
            Event::Refreshed(result) => {
                let mut failed = result.is_err();
                self.refresh.wanted |= failed;
                if let Ok(metadata) = result {
                    failed = self.partitions.keys().any(|it| metadata.leader(&it.topic, it.partition).is_none());
                }
                let now = self.now();
                let backoff = self.cluster.config().backoff();
                self.refresh.done(failed, now, backoff, &mut self.random);
            }
        }
    }

    /// Sends every request that can be sent. Returns the next wake-up time.
    fn send_requests(&mut self) -> Wake {
        let now = self.now();
        let metadata = self.cluster.metadata();
        let wake_at = match &self.scan {
            Some(scan) if scan.is_valid(&metadata, now) => {
                self.refresh.wanted |= scan.lacks_leader;
                scan.wake_at
            }
            _ => self.scan_partitions(&metadata, now),
        };
        wake_at.min(self.request_metadata(now))
    }

    /// Sends every Fetch and ListOffsets request that can be sent. Returns when the first back-off ends.
    fn scan_partitions(&mut self, metadata: &Arc<Metadata>, now: Monotonic) -> Wake {
        let mut scan = Scan::new(Arc::clone(metadata));
        let mut requests = std::mem::take(&mut self.request_buffer);
        for (partition, state) in &mut self.partitions {
            // Java's consumer does not fetch from a node while any records from it are unread.
            if self.is_like_java && state.buffered_events > 0 {
                let leader = || metadata.leader(&partition.topic, partition.partition).map(|(leader, _)| leader);
                if let Some(node) = state.read_replica.map(|(node, _)| node).or_else(leader) {
                    *scan.unread.entry(node).or_default() += 1;
                }
            }

            if state.request_id.is_some() || state.buffered_events > 0 || state.position == Position::Stopped {
                continue;
            }
            if state.not_before.at > now {
                scan.wake_at = scan.wake_at.min(state.not_before);
                continue;
            }

            let Some((leader, _)) = metadata.leader(&partition.topic, partition.partition) else {
                self.refresh.wanted = true;
                scan.lacks_leader = true;
                continue;
            };

            // Return to the leader if the preferred read replica has expired or left the cluster.
            state.read_replica.take_if(|(node, until)| *until <= now || !metadata.brokers.contains_key(node));
            if let Some((_, until)) = state.read_replica {
                scan.read_replica_expiry = scan.read_replica_expiry.min(until);
            }
            let node = state.read_replica.map_or(leader, |(node, _)| node);
            if self.busy_nodes.contains(&node) {
                continue;
            }

            let key = (matches!(state.position, Position::At { .. }), node);
            let index = requests.binary_search_by_key(&key, |(key, _)| *key).unwrap_or_else(|index| {
                requests.insert(index, (key, Vec::new()));
                index
            });
            requests[index].1.push(partition.clone());
        }

        // A request to a node without a known address is not sent. Do not cache the scan then, so that it is retried.
        let mut are_all_sent = true;
        for ((has_position, node), partitions) in requests.drain(..) {
            if !has_position {
                self.send_list_offsets(node, partitions, metadata);
            } else if !self.busy_nodes.contains(&node) && !scan.unread.contains_key(&node) {
                self.send_fetch(node, partitions, metadata);
            } else {
                continue;
            }
            are_all_sent &= self.busy_nodes.contains(&node);
        }
        self.request_buffer = requests;

        let wake_at = scan.wake_at;
        self.scan = are_all_sent.then_some(scan);
        wake_at
    }

    /// Sends a Metadata request if one is due. Returns the next wake-up time.
    fn request_metadata(&mut self, now: Monotonic) -> Wake {
        let due = self.refresh.due(self.cluster.config().metadata_max_age);
        if self.partitions.is_empty() {
            return Wake::NEVER;
        }
        if due.at > now {
            return due;
        }

        self.refresh.begin();
        self.counters.refreshes += 1;
        let mut topics: Vec<Str> = self.partitions.keys().map(|partition| partition.topic.clone()).collect();
        topics.dedup();
        let cluster = self.cluster.clone();
        let events = self.events.clone();
        self.cluster.env().spawn_detached("consumer-metadata", async move {
            let result = cluster.refresh(&topics).await;
            events.post(Event::Refreshed(result));
        });
        Wake::NEVER
    }

    /// Marks a node and these partitions as having a request in flight.
    fn register_request(&mut self, node: NodeId, partitions: Vec<TopicPartition>) -> InFlightRequest {
        let id = self.next_request;
        self.next_request += 1;
        self.busy_nodes.insert(node);
        for partition in &partitions {
            if let Some(state) = self.partitions.get_mut(partition) {
                state.request_id = Some(id);
            }
        }
        InFlightRequest { id, node, partitions }
    }

    /// Clears the in-flight marks of a request. Returns its partitions, except those that were repositioned or
    /// unassigned in the meantime.
    fn finish_request(&mut self, mut request: InFlightRequest) -> Vec<TopicPartition> {
        self.busy_nodes.remove(&request.node);
        request.partitions.retain(|partition| {
            let state = self.partitions.get_mut(partition).filter(|state| state.request_id == Some(request.id));
            state.map(|state| state.request_id = None).is_some()
        });
        request.partitions
    }

    /// Delays the next request for a partition after a failure, and sends that request to the leader.
    fn back_off(&mut self, partition: &TopicPartition) {
        let now = self.now();
        let backoff = self.cluster.config().backoff();
        self.counters.failures += 1;
        if let Some(state) = self.partitions.get_mut(partition) {
            state.failures += 1;
            state.read_replica = None;
            state.not_before = backoff.wake(now, state.failures, &mut self.random);
        }
    }

    /// Backs off these partitions and schedules a metadata refresh.
    fn back_off_and_refresh(&mut self, partitions: &[TopicPartition]) {
        self.refresh.wanted = true;
        for partition in partitions {
            self.back_off(partition);
        }
    }
}
