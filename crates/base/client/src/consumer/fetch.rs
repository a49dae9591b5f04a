//! Sends Fetch requests, one per broker, and applies their responses to each partition.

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

use super::isolation::AbortedTransactions;
use super::position::Position;
use super::{Consumer, ConsumerEvent, Event};
use crate::config::AutoOffsetReset;
use crate::decompression::charge_decompression;
use crate::metadata::{Metadata, address};
use crate::older::{self, FETCH_LAST_EPOCH_MIN_VERSION};

/// The epoch of a full fetch without a session (KIP-227).
const NO_SESSION_EPOCH: i32 = -1;
const FETCH_SESSION_MIN_VERSION: i16 = 7;
/// How often a consumer retries to find a leader whose epoch is at least that of its committed offset. The limit is
/// needed because a re-created topic may have no such leader.
const MAX_STALE_LEADER_RETRIES: u32 = 10;

/// The records in the complete batches of one partition's response, and the position after them.
struct DecodedRecords {
    records: Vec<Record>,
    position: Position,
    next: Offset,
    problem: Option<String>,
}

/// Identifies a partition in a response. Either the topic name or the topic id is set.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key<'a> {
    topic: &'a str,
    id: Uuid,
    partition: i32,
}

/// The partitions of a response, sorted for lookup. If a partition appears twice, the first entry is used.
struct PartitionResponses<'a>(SmallVec<(Key<'a>, &'a PartitionData), 4>);

impl<'a> PartitionResponses<'a> {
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
    pub(super) fn send_fetch(&mut self, node: NodeId, partitions: Vec<TopicPartition>, metadata: &Metadata) {
        let Some(channel) = self.cluster.channel(node) else {
            self.refresh.wanted = true;
            return;
        };

        let config = self.cluster.config();
        let mut request = FetchRequest {
            max_wait_ms: config.fetch_max_wait.as_millis() as i32,
            min_bytes: config.fetch_min_bytes,
            max_bytes: config.fetch_max_bytes,
            session_epoch: NO_SESSION_EPOCH,
            isolation_level: config.isolation_level.code(),
            rack_id: config.client_rack.clone(),
            topics: Vec::with_capacity(1),
            ..FetchRequest::default()
        };

        let partition_max_bytes = config.max_partition_fetch_bytes;
        for partition in &partitions {
            let Some(state) = self.partitions.get(partition) else { continue };
            let Position::At { offset, epoch } = state.position else { continue };

            // Only the leader can detect divergence, because a follower may simply be behind.
            let checks_divergence = state.read_replica.is_none() && self.fetch_version >= FETCH_LAST_EPOCH_MIN_VERSION;
            let epoch = if checks_divergence { epoch } else { LeaderEpoch::NONE };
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
                    let mut topic_partitions = Vec::with_capacity(partitions.len().min(8));
                    topic_partitions.push(requested);
                    request.topics.push(FetchTopic {
                        topic: partition.topic.clone(),
                        topic_id: metadata.topics.get(partition.topic.as_str()).map_or(Uuid::ZERO, |topic| topic.id),
                        partitions: topic_partitions,
                        ..FetchTopic::default()
                    });
                }
            }
        }

        if self.is_like_java && self.fetch_version >= FETCH_SESSION_MIN_VERSION {
            self.sessions.entry(node).or_default().make_incremental(&mut request);
        }

        let requested = self.register_request(node, partitions);
        self.counters.fetches += 1;
        let events = self.events.clone();
        channel.submit_translated(request, older::FETCH, move |result| events.post(Event::Fetched(requested, result)));
    }

    pub(super) fn on_fetch_response(
        &mut self,
        requested: Vec<TopicPartition>,
        result: Result<FetchResponse, RpcError>,
        is_incremental: bool,
    ) {
        let response = match result {
            Ok(response) if response.error_code == 0 => response,
            // The fetch session has failed. Send a full fetch next, without a back-off.
            Ok(_) if is_incremental => return,
            _ => return self.back_off_and_refresh(&requested),
        };

        let endpoints: BTreeMap<NodeId, Address> =
            response.node_endpoints.iter().map(|node| (NodeId(node.node_id), address(&node.host, node.port))).collect();
        let metadata = self.cluster.metadata();
        let responses = PartitionResponses::new(&response);

        for partition in requested {
            let id = metadata.topics.get(partition.topic.as_str()).map_or(Uuid::ZERO, |topic| topic.id);

            // Since version 13, responses identify topics by id instead of name.
            let by_id = Key { topic: "", id, partition: partition.partition };
            let by_name = || Key { topic: partition.topic.as_str(), id: Uuid::ZERO, partition: partition.partition };
            match responses.get(by_id).or_else(|| responses.get(by_name())) {
                Some(outcome) => self.on_partition_response(partition, id, outcome, &endpoints),
                None if is_incremental => {}
                None => {
                    self.refresh.wanted = true;
                    self.back_off(&partition);
                }
            }
        }
    }

    fn on_partition_response(
        &mut self,
        partition: TopicPartition,
        topic_id: Uuid,
        response: &PartitionData,
        endpoints: &BTreeMap<NodeId, Address>,
    ) {
        let Some(state) = self.partitions.get_mut(&partition) else { return };
        let Position::At { offset: from, epoch } = state.position else { return };
        let error = ErrorCode::from_code(response.error_code);
        if !error.is_ok() {
            if state.read_replica.is_some() {
                return self.back_off(&partition);
            }

            // After resuming from a committed offset, stale metadata may lead to a former leader that lacks the offset.
            // Refresh the metadata instead of resetting the position (KIP-320).
            let known = self.cluster.metadata().leader(&partition.topic, partition.partition);
            let is_resumed = state.high_watermark.is_none() && state.failures < MAX_STALE_LEADER_RETRIES;
            if error == ErrorCode::OffsetOutOfRange && is_resumed && known.is_none_or(|(_, known)| known < epoch) {
                instrument::sometimes!("consumer_resumed_at_former_leader");
                return self.back_off_and_refresh(&[partition]);
            }

            let leader = NodeId(response.current_leader.leader_id);
            let leader_epoch = LeaderEpoch(response.current_leader.leader_epoch);
            let endpoint = endpoints.get(&leader).cloned();
            if self.cluster.learn_leader(&partition.topic, partition.partition, leader, leader_epoch, endpoint) {
                return;
            }
            return self.on_partition_error(partition, error, from);
        }

        state.failures = 0;

        // The leader may redirect the consumer to a follower (KIP-392).
        if response.preferred_read_replica >= 0 {
            instrument::sometimes!("consumer_sent_to_follower");
            let node = NodeId(response.preferred_read_replica);
            let config = self.cluster.config();
            if self.cluster.metadata().brokers.contains_key(&node) {
                state.read_replica = Some((node, self.cluster.env().mono() + config.metadata_max_age));
            } else {
                self.back_off_and_refresh(&[partition]);
            }
            return;
        }

        state.high_watermark = Offset(response.high_watermark);

        // If the leader's log diverges from what was read, go back to the last offset that both share.
        let diverging = &response.diverging_epoch;
        if diverging.end_offset >= 0 {
            let to = Offset(diverging.end_offset).min(from);
            let epoch = LeaderEpoch(diverging.epoch);
            state.position = Position::At { offset: to, epoch };
            return self.emit(ConsumerEvent::Truncated { partition, from, to, epoch });
        }

        let Some(bytes) = response.records.as_ref().filter(|bytes| !bytes.is_empty()).cloned() else { return };
        self.counters.bytes += bytes.len() as u64;
        let aborted = AbortedTransactions::new(response.aborted_transactions.as_deref().unwrap_or_default());
        let decoded = decode_batches(self.cluster.env(), bytes, from, epoch, aborted, self.cluster.config().check_crcs);
        if let Some(state) = self.partitions.get_mut(&partition) {
            state.position = decoded.position;
        }

        if !decoded.records.is_empty() {
            self.counters.records += decoded.records.len() as u64;
            let high_watermark = Offset(response.high_watermark);
            let mut remaining = decoded.records.into_iter();
            let event = |records, next| ConsumerEvent::Records {
                partition: partition.clone(),
                topic_id,
                records,
                next,
                high_watermark,
            };
            while let Some(next) = remaining.as_slice().get(self.max_poll_records).map(|record| record.offset) {
                self.emit(event(remaining.by_ref().take(self.max_poll_records).collect(), next));
            }
            self.emit(event(remaining.collect(), decoded.next));
        }

        if let Some(problem) = decoded.problem {
            self.back_off(&partition);
            self.emit(ConsumerEvent::Corrupt { partition, position: decoded.next, problem });
        }
    }

    /// Handles a partition's error code in a Fetch or ListOffsets response.
    pub(super) fn on_partition_error(&mut self, partition: TopicPartition, error: ErrorCode, position: Offset) {
        use ErrorCode as E;
        instrument::sometimes!("consumer_refused");
        self.back_off(&partition);
        match error {
            E::OffsetOutOfRange => {
                instrument::sometimes!("consumer_out_of_range");
                let next = match self.cluster.config().auto_offset_reset {
                    AutoOffsetReset::Earliest => Position::Earliest,
                    AutoOffsetReset::Latest => Position::Latest,
                    AutoOffsetReset::None => Position::Stopped,
                };
                if let Some(state) = self.partitions.get_mut(&partition) {
                    state.position = next;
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
            // The broker's metadata is behind the consumer's and will catch up, so a retry is enough.
            E::UnknownLeaderEpoch => {}
            error => {
                self.refresh.wanted |= error.is_invalid_metadata();
                self.emit(ConsumerEvent::Failed { partition, error });
            }
        }
    }
}

/// Decodes the complete batches of a response, starting at offset `from`. A partial batch at the end is ignored.
fn decode_batches(
    env: &Env,
    bytes: protocol::Chunks,
    from: Offset,
    epoch: LeaderEpoch,
    mut aborted: AbortedTransactions,
    check_crcs: bool,
) -> DecodedRecords {
    let response_size = bytes.len();
    let mut out = DecodedRecords {
        records: Vec::new(),
        position: Position::At { offset: from, epoch },
        next: from,
        problem: None,
    };

    let mut batches = AnyBatches::new(bytes);
    for batch in &mut batches {
        if let Err(error) = batch.and_then(|batch| decode_batch(env, &batch, &mut aborted, check_crcs, &mut out)) {
            out.problem = Some(error.to_string());
            return out;
        }
    }

    if response_size > 0 && batches.position() == 0 {
        out.problem = Some("the response contains no complete record batch".into());
    }
    out
}

fn decode_batch(
    env: &Env,
    batch: &AnyBatch,
    aborted: &mut AbortedTransactions,
    check_crcs: bool,
    out: &mut DecodedRecords,
) -> Result<(), BatchError> {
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
    if !aborted.is_aborted(batch) && !header.is_control() {
        let before = out.records.len();
        for record in batch.records()? {
            match record {
                Ok(record) if record.offset >= out.next => out.records.push(record),
                Ok(_) => {}
                Err(error) => {
                    // Return either all records of a batch or none.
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
