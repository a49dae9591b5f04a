//! Builds the response to a Fetch request: which partitions it contains, and how many bytes of records each one gets.

use collections::SortedMap;
use instrument::inject;
use protocol::messages::FetchResponse;
use protocol::messages::fetch_response::{
    AbortedTransaction, EpochEndOffset, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData,
};
use protocol::{Chunks, ErrorCode, NodeId, Offset};
use replication::{PartitionResponse, ResponseBudget, SessionCache};
use transport::server::{Reply, RequestContext};

use super::{FetchInProgress, FetchedPartition, error_response};
use crate::handlers::HandlerContext;
use crate::handlers::lookup::current_leader;
use crate::shard::SessionKey;

impl FetchInProgress {
    pub(super) fn build_reply(&mut self) -> Reply {
        if let Some(empty) = self.throttled_response() {
            return self.context.reply(&empty);
        }

        let response = match self.session.as_ref().map(|guard| (guard.sessions.clone(), guard.handle)) {
            None => self.build_response(None),
            Some((sessions, handle)) => sessions.cache(|cache| match cache.check(handle) {
                Ok(()) => self.build_response(Some(cache)),
                Err(error) => error_response(error, handle.id),
            }),
        };
        self.context.reply(&response)
    }

    /// Charges the response to the client's quota, and returns an empty response if the client is throttled.
    ///
    /// The empty response does not update the fetch session, so the next request gets the same data. A session that
    /// this request opened is discarded.
    fn throttled_response(&self) -> Option<FetchResponse> {
        let mut budget = ResponseBudget::new(self.max_bytes);
        let records = self.partitions.iter().map(|part| part.claim_budget(&mut budget));
        let throttle_time = self.limits.as_ref()?.charge_response(&self.broker.env, &self.context, records);

        let session_id = self.session.as_ref().filter(|guard| !guard.is_new).map_or(0, |guard| guard.handle.id);
        (!throttle_time.is_zero()).then(|| FetchResponse {
            throttle_time_ms: throttle_time.as_millis() as i32,
            session_id,
            ..Default::default()
        })
    }

    /// Builds the response. A request with a session needs the `cache`, which stays locked for all its partitions.
    fn build_response(&mut self, mut cache: Option<&mut SessionCache<SessionKey>>) -> FetchResponse {
        let is_incremental = self.session.as_ref().is_some_and(|guard| !guard.is_new);
        let mut budget = ResponseBudget::new(self.max_bytes);
        let version = self.context.api_version;
        let mut response = FetchResponse::default();
        if let Some(guard) = &mut self.session {
            guard.responded = true;
            response.session_id = guard.handle.id;
        }

        let mut endpoints = SortedMap::new();
        let mut remaining = self.partitions.len();
        for part in &mut self.partitions {
            remaining -= 1;
            let granted_bytes = part.claim_budget(&mut budget);
            let mut result = part.build_partition_data(granted_bytes, version);

            // The session records what the client is told about every partition, but only an incremental response omits
            // the unchanged ones.
            if let (Some(cache), Some(place)) = (&mut cache, part.place)
                && !cache.record_response(place, summarize_for_session(&result))
                && is_incremental
            {
                continue;
            }

            if version >= 16 {
                part.add_leader_hint(&self.broker, &self.context, &mut result, &mut endpoints);
            }

            let key = &mut part.key;
            let is_same_topic =
                |known: &&mut FetchableTopicResponse| known.topic == key.topic && known.topic_id == key.topic_id;
            if response.responses.last_mut().filter(is_same_topic).is_none() {
                // Most responses have one topic with few partitions, but an empty `Vec` would allocate room for four.
                response.responses.reserve_exact(usize::from(response.responses.is_empty()));
                response.responses.push(FetchableTopicResponse {
                    topic: std::mem::take(&mut key.topic),
                    topic_id: key.topic_id,
                    partitions: Vec::with_capacity(1 + remaining.min(2)),
                    ..Default::default()
                });
            }
            response.responses.last_mut().expect("the topic was added above").partitions.push(result);
        }

        if !endpoints.is_empty() {
            response.node_endpoints = endpoints.into_values().collect();
        }
        response
    }
}

impl FetchedPartition {
    /// Claims room in the response for this partition's records, and returns how many bytes fit.
    fn claim_budget(&self, budget: &mut ResponseBudget) -> usize {
        let records = self.read.as_ref().map(|read| &read.records).filter(|records| !records.is_empty());
        records.map_or(0, |records| budget.allocate(records.len(), first_batch_size(records), self.max_bytes))
    }

    /// Adds the current leader and its address if the client asked the wrong broker or used an old epoch (KIP-951).
    fn add_leader_hint(
        &self,
        broker: &HandlerContext,
        context: &RequestContext,
        response: &mut PartitionData,
        endpoints: &mut SortedMap<NodeId, NodeEndpoint>,
    ) {
        let code = ErrorCode::from_code(response.error_code);
        if !matches!(code, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch) {
            return;
        }

        let image = broker.image.load();
        let Some(leader) = self.id.and_then(|id| current_leader(&image, context, id)) else { return };
        response.current_leader =
            LeaderIdAndEpoch { leader_id: leader.id.0, leader_epoch: leader.epoch.0, ..Default::default() };
        if let Some((endpoint, rack)) = leader.endpoint {
            let endpoint = NodeEndpoint {
                node_id: leader.id.0,
                host: endpoint.host.clone(),
                port: i32::from(endpoint.port),
                rack,
                ..Default::default()
            };
            endpoints.insert(leader.id, endpoint);
        }
    }

    /// Builds this partition's entry of the response, with at most `granted_bytes` of its records.
    fn build_partition_data(&mut self, granted_bytes: usize, version: i16) -> PartitionData {
        let error = self.read.as_ref().map_or(self.error, |read| read.error);
        let error = match error {
            // Older clients do not know KAFKA_STORAGE_ERROR.
            ErrorCode::KafkaStorageError if version <= 5 => ErrorCode::NotLeaderOrFollower,
            error => error,
        };

        let mut response = PartitionData {
            partition_index: self.key.partition,
            error_code: error.code(),
            high_watermark: -1,
            last_stable_offset: -1,
            log_start_offset: -1,
            records: Some(Chunks::new()),
            aborted_transactions: if self.id.is_some() { None } else { Some(Vec::new()) },
            ..Default::default()
        };
        if self.read.is_some() {
            // As in Kafka, the list is null if the read failed, and empty for an unknown partition.
            response.aborted_transactions = None;
        }

        if let Some(read) = &mut self.read
            && error == ErrorCode::None
        {
            response.high_watermark = read.high_watermark.0;
            response.last_stable_offset = read.last_stable_offset.0;
            response.log_start_offset = read.log_start_offset.0;
            // A response that omits the first batch because of its size does not list aborted transactions either.
            response.aborted_transactions = match &read.aborted {
                Some(aborted) if granted_bytes > 0 || read.records.is_empty() => {
                    Some(aborted.iter().map(aborted_entry).collect())
                }
                _ => None,
            };
            if let Some(diverging) = read.diverging {
                response.diverging_epoch =
                    EpochEndOffset { epoch: diverging.epoch.0, end_offset: diverging.end.0, ..Default::default() };
            }
            response.preferred_read_replica = read.preferred.0;
            response.records = Some(read.records.split_to(granted_bytes.min(read.records.len())));
        }
        response
    }
}

fn aborted_entry(aborted: &log::AbortedTransaction) -> AbortedTransaction {
    AbortedTransaction { producer_id: aborted.producer, first_offset: aborted.first.0, ..Default::default() }
}

/// Extracts the values by which a fetch session decides whether an incremental response must include the partition.
fn summarize_for_session(response: &PartitionData) -> PartitionResponse {
    let has_records = response.records.as_ref().is_some_and(|records| !records.is_empty());
    let mut is_diverging = response.diverging_epoch.epoch >= 0;
    inject!(session_omits_divergence, is_diverging = false);
    let has_data = has_records || is_diverging || response.preferred_read_replica >= 0;
    inject!(session_counts_ignored_offsets, is_diverging = false);
    PartitionResponse {
        is_error: response.error_code != 0,
        is_diverging,
        has_data,
        high_watermark: Offset(response.high_watermark),
        log_start_offset: Offset(response.log_start_offset),
    }
}

/// The size of the first batch in `records`, or the size of all records if they are too short to contain it.
fn first_batch_size(records: &Chunks) -> usize {
    // A batch starts with its base offset (8 bytes) and the length of its remainder (4 bytes).
    let mut head = [0; 12];
    if records.len() < head.len() {
        return records.len();
    }
    records.copy_to(&mut head);
    let length = i32::from_be_bytes([head[8], head[9], head[10], head[11]]);
    (12 + usize::try_from(length).unwrap_or(0)).min(records.len())
}
