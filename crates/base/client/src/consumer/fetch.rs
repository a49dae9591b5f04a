//! Fetch requests, one for each leader, and the effect of their responses on each partition.

use std::collections::BTreeMap;

use collections::StableSort;
use protocol::batch::{AnyBatch, AnyBatches, BatchError, Record};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicPartition, Uuid};
use runtime::{Address, Env};
use smallvec::SmallVec;
use transport::client::RpcError;

use super::isolation::Aborted;
use super::position::Position;
use super::{Consumer, ConsumerEvent, Event};
use crate::config::AutoOffsetReset;
use crate::decompression::charge_decompression;
use crate::metadata::{Metadata, address};
use crate::older::{self, LAST_EPOCH_FROM};

/// The epoch of a full fetch without a session (KIP-227).
const NO_SESSION: i32 = -1;
/// The version of Fetch that brought sessions.
const SESSIONS_FROM: i16 = 7;
/// How often a consumer looks for a leader with the epoch of its committed offset. A topic that was made again has
/// none.
const DOUBTS_MAX: u32 = 10;

/// What the complete batches of a response contain.
struct Read {
    records: Vec<Record>,
    position: Position,
    next: Offset,
    problem: Option<String>,
}

/// A partition as a response names it: by the name of its topic, or by the id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key<'a> {
    topic: &'a str,
    id: Uuid,
    partition: i32,
}

/// The partitions of a response, sorted. If it has one twice, the first counts.
struct Responses<'a>(SmallVec<(Key<'a>, &'a PartitionData), 4>);

impl<'a> Responses<'a> {
    fn new(response: &'a FetchResponse) -> Self {
        let mut list = SmallVec::new();
        for topic in &response.responses {
            let id = if topic.topic.is_empty() { topic.topic_id } else { Uuid::ZERO };
            let key = |partition| Key { topic: topic.topic.as_str(), id, partition };
            list.extend(topic.partitions.iter().map(|part| (key(part.partition_index), part)));
        }
        list.stable_sort_by_key(|(key, _): &(Key<'a>, _)| *key);
        Self(list)
    }

    fn get(&self, key: Key<'_>) -> Option<&'a PartitionData> {
        let (found, part) = self.0.get(self.0.partition_point(|(known, _)| *known < key))?;
        (*found == key).then_some(*part)
    }
}

impl Consumer {
    pub(super) fn fetch(&mut self, node: NodeId, partitions: Vec<TopicPartition>, metadata: &Metadata) {
        let Some(channel) = self.cluster.channel(node) else {
            self.refresh.wanted = true;
            return;
        };
        let config = self.cluster.config();
        let mut request = FetchRequest {
            max_wait_ms: config.fetch_max_wait.as_millis() as i32,
            min_bytes: config.fetch_min_bytes,
            max_bytes: config.fetch_max_bytes,
            session_epoch: NO_SESSION,
            isolation_level: config.isolation_level.code(),
            rack_id: config.client_rack.clone(),
            topics: Vec::with_capacity(1),
            ..FetchRequest::default()
        };
        let partition_max_bytes = config.max_partition_fetch_bytes;
        for partition in &partitions {
            let Some(assigned) = self.partitions.get(partition) else { continue };
            let Position::At { offset, epoch } = assigned.position else { continue };
            // Only the leader can tell that the log diverges. A follower may just be behind.
            let may_diverge = assigned.follower.is_none() && self.fetch_version >= LAST_EPOCH_FROM;
            let epoch = if may_diverge { epoch } else { LeaderEpoch::NONE };
            let leader_epoch =
                metadata.leader(&partition.topic, partition.partition).map_or(LeaderEpoch::NONE, |(_, epoch)| epoch);
            let requested = FetchPartition {
                partition: partition.partition,
                current_leader_epoch: leader_epoch.0,
                fetch_offset: offset.0,
                last_fetched_epoch: epoch.0,
                partition_max_bytes,
                ..FetchPartition::default()
            };
            match request.topics.last_mut() {
                Some(last) if last.topic == partition.topic => last.partitions.push(requested),
                _ => {
                    let mut of_topic = Vec::with_capacity(partitions.len().min(8));
                    of_topic.push(requested);
                    request.topics.push(FetchTopic {
                        topic: partition.topic.clone(),
                        topic_id: metadata.topics.get(partition.topic.as_str()).map_or(Uuid::ZERO, |topic| topic.id),
                        partitions: of_topic,
                        ..FetchTopic::default()
                    });
                }
            }
        }
        if self.is_like_java && self.fetch_version >= SESSIONS_FROM {
            self.sessions.entry(node).or_default().shorten(&mut request);
        }
        let requested = self.began(node, partitions);
        self.counters.fetches += 1;
        let events = self.events.clone();
        channel.submit_translated(request, older::FETCH, move |result| events.post(Event::Fetched(requested, result)));
    }

    pub(super) fn fetched(
        &mut self,
        requested: Vec<TopicPartition>,
        result: Result<FetchResponse, RpcError>,
        is_incremental: bool,
    ) {
        let response = match result {
            Ok(response) if response.error_code == 0 => response,
            // The broker has ended the session, and a full fetch follows at once.
            Ok(_) if is_incremental => return,
            _ => return self.all_failed(&requested),
        };
        let endpoints: BTreeMap<NodeId, Address> =
            response.node_endpoints.iter().map(|node| (NodeId(node.node_id), address(&node.host, node.port))).collect();
        let metadata = self.cluster.metadata();
        let responses = Responses::new(&response);
        for partition in requested {
            let id = metadata.topics.get(partition.topic.as_str()).map_or(Uuid::ZERO, |topic| topic.id);
            // Since version 13, responses have the ids of topics instead of their names.
            let by_id = Key { topic: "", id, partition: partition.partition };
            let by_name = || Key { topic: partition.topic.as_str(), id: Uuid::ZERO, partition: partition.partition };
            match responses.get(by_id).or_else(|| responses.get(by_name())) {
                Some(outcome) => self.judge(partition, id, outcome, &endpoints),
                None if is_incremental => {}
                None => {
                    self.refresh.wanted = true;
                    self.rest(&partition);
                }
            }
        }
    }

    /// Acts on the response for one partition.
    fn judge(
        &mut self,
        partition: TopicPartition,
        topic_id: Uuid,
        response: &PartitionData,
        endpoints: &BTreeMap<NodeId, Address>,
    ) {
        let Some(assigned) = self.partitions.get_mut(&partition) else { return };
        let Position::At { offset: from, epoch } = assigned.position else { return };
        let error = ErrorCode::from_code(response.error_code);
        if !error.is_ok() {
            if assigned.follower.is_some() {
                return self.rest(&partition);
            }
            // A former leader lacks a committed offset of a later epoch, which is no reason for a reset (KIP-320).
            let known = self.cluster.metadata().leader(&partition.topic, partition.partition);
            let is_resumed = assigned.high_watermark.is_none() && assigned.failures < DOUBTS_MAX;
            if error == ErrorCode::OffsetOutOfRange && is_resumed && known.is_none_or(|(_, known)| known < epoch) {
                instrument::sometimes!("consumer_resumed_at_former_leader");
                return self.all_failed(&[partition]);
            }
            let leader = NodeId(response.current_leader.leader_id);
            let leader_epoch = LeaderEpoch(response.current_leader.leader_epoch);
            let endpoint = endpoints.get(&leader).cloned();
            if self.cluster.learn_leader(&partition.topic, partition.partition, leader, leader_epoch, endpoint) {
                return;
            }
            return self.refused(partition, error, from);
        }
        assigned.failures = 0;
        if response.preferred_read_replica >= 0 {
            instrument::sometimes!("consumer_sent_to_follower");
            let node = NodeId(response.preferred_read_replica);
            let config = self.cluster.config();
            if self.cluster.metadata().brokers.contains_key(&node) {
                assigned.follower = Some((node, self.cluster.env().mono() + config.metadata_max_age));
            } else {
                self.all_failed(&[partition]);
            }
            return;
        }
        assigned.high_watermark = Offset(response.high_watermark);
        let diverging = &response.diverging_epoch;
        if diverging.end_offset >= 0 {
            let to = Offset(diverging.end_offset).min(from);
            let epoch = LeaderEpoch(diverging.epoch);
            assigned.position = Position::At { offset: to, epoch };
            return self.emit(ConsumerEvent::Truncated { partition, from, to, epoch });
        }
        let Some(bytes) = response.records.as_ref().filter(|bytes| !bytes.is_empty()).cloned() else { return };
        self.counters.bytes += bytes.len() as u64;
        let aborted = Aborted::new(response.aborted_transactions.as_deref().unwrap_or_default());
        let read = read(self.cluster.env(), bytes, from, epoch, aborted, self.cluster.config().check_crcs);
        if let Some(assigned) = self.partitions.get_mut(&partition) {
            assigned.position = read.position;
        }
        if !read.records.is_empty() {
            self.counters.records += read.records.len() as u64;
            let high_watermark = Offset(response.high_watermark);
            let mut rest = read.records.into_iter();
            let event = |records, next| ConsumerEvent::Records {
                partition: partition.clone(),
                topic_id,
                records,
                next,
                high_watermark,
            };
            while let Some(next) = rest.as_slice().get(self.records_max).map(|record| record.offset) {
                self.emit(event(rest.by_ref().take(self.records_max).collect(), next));
            }
            self.emit(event(rest.collect(), read.next));
        }
        if let Some(problem) = read.problem {
            self.rest(&partition);
            self.emit(ConsumerEvent::Corrupt { partition, position: read.next, problem });
        }
    }

    /// Acts on the refusal of a leader, or of a broker that was believed to lead.
    pub(super) fn refused(&mut self, partition: TopicPartition, error: ErrorCode, position: Offset) {
        use ErrorCode as E;
        instrument::sometimes!("consumer_refused");
        self.rest(&partition);
        match error {
            E::OffsetOutOfRange => {
                instrument::sometimes!("consumer_out_of_range");
                let next = match self.cluster.config().auto_offset_reset {
                    AutoOffsetReset::Earliest => Position::Earliest,
                    AutoOffsetReset::Latest => Position::Latest,
                    AutoOffsetReset::None => Position::Nowhere,
                };
                if let Some(assigned) = self.partitions.get_mut(&partition) {
                    assigned.position = next;
                }
                self.emit(ConsumerEvent::OutOfRange { partition, position });
            }
            E::NotLeaderOrFollower
            | E::UnknownTopicOrPartition
            | E::LeaderNotAvailable
            | E::ReplicaNotAvailable
            | E::FencedLeaderEpoch
            | E::KafkaStorageError
            | E::UnknownTopicId
            | E::InconsistentTopicId
            | E::OffsetNotAvailable => self.refresh.wanted = true,
            // The broker has not learnt of this epoch yet and will do so by itself.
            E::UnknownLeaderEpoch => {}
            error => {
                self.refresh.wanted |= error.is_invalid_metadata();
                self.emit(ConsumerEvent::Failed { partition, error });
            }
        }
    }
}

/// Reads the complete batches of a response from offset `from` on. An incomplete batch at the end is ignored.
fn read(
    env: &Env,
    bytes: protocol::Chunks,
    from: Offset,
    epoch: LeaderEpoch,
    mut aborted: Aborted,
    check_crcs: bool,
) -> Read {
    let given = bytes.len();
    let mut out =
        Read { records: Vec::new(), position: Position::At { offset: from, epoch }, next: from, problem: None };
    let mut batches = AnyBatches::new(bytes);
    for batch in &mut batches {
        if let Err(error) = batch.and_then(|batch| one(env, &batch, &mut aborted, check_crcs, &mut out)) {
            out.problem = Some(error.to_string());
            return out;
        }
    }
    if given > 0 && batches.position() == 0 {
        out.problem = Some("the response contains no complete record batch".into());
    }
    out
}

fn one(env: &Env, batch: &AnyBatch, aborted: &mut Aborted, check_crcs: bool, out: &mut Read) -> Result<(), BatchError> {
    if batch.last_offset() < out.next {
        return Ok(());
    }
    let batch = match batch {
        AnyBatch::Now(batch) => batch,
        AnyBatch::Old(batch) => {
            if check_crcs {
                batch.verify_crc()?;
            }
            let from = out.next;
            out.records.extend(batch.records()?.into_iter().filter(|record| record.offset >= from));
            out.next = batch.header.last_offset.plus(1);
            out.position = Position::At { offset: out.next, epoch: LeaderEpoch::NONE };
            return Ok(());
        }
    };
    let header = &batch.header;
    if check_crcs {
        batch.verify_crc()?;
    }
    if !aborted.has(batch) && !header.is_control() {
        let before = out.records.len();
        for record in batch.records()? {
            match record {
                Ok(record) if record.offset >= out.next => out.records.push(record),
                Ok(_) => {}
                Err(error) => {
                    // A batch counts as a whole or not at all.
                    out.records.truncate(before);
                    return Err(error);
                }
            }
        }
        charge_decompression(env, batch, &out.records[before..]);
    }
    out.next = header.next_offset();
    out.position = Position::At { offset: out.next, epoch: header.leader_epoch };
    Ok(())
}
