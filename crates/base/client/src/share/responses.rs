//! Handles ShareFetch and ShareAcknowledge responses.

use std::time::Duration;

use protocol::messages::share_fetch_response::{NodeEndpoint, PartitionData};
use protocol::messages::{ShareAcknowledgeResponse, ShareFetchResponse};
use protocol::{ErrorCode, LeaderEpoch, NodeId, TopicPartition};
use transport::client::RpcError;

use super::acknowledgements::{Acknowledge, Acknowledgements};
use super::acquired::{self, Acquired};
use super::session::{PartitionAcknowledgements, PartitionId};
use super::{ShareConsumer, ShareEvent};
use crate::metadata::address;

impl ShareConsumer {
    pub(super) fn on_fetched(&mut self, node: NodeId, result: Result<ShareFetchResponse, RpcError>) {
        if node == self.last_fetched {
            self.is_fetching = false;
        }

        let response = match result {
            Ok(response) if response.error_code == 0 => response,
            Ok(response) => return self.on_failure(node, ErrorCode::from_code(response.error_code)),
            Err(_) => return self.on_failure(node, ErrorCode::NetworkException),
        };

        let mut sent = self.on_success(node);
        if let Ok(ms @ 1..) = u64::try_from(response.acquisition_lock_timeout_ms) {
            self.lock_duration = Some(Duration::from_millis(ms));
        }

        for topic in response.responses {
            for data in topic.partitions {
                let partition = PartitionId { topic_id: topic.topic_id, index: data.partition_index };
                self.on_acknowledgement_result(&mut sent, partition, data.acknowledge_error_code);
                if data.error_code == 0 {
                    self.on_records(node, partition, data);
                } else if !self.learn_leader(partition, &data, &response.node_endpoints) {
                    self.back_off(partition);
                }
            }
        }

        // Acknowledgements that the response does not mention have failed.
        self.report_all_failed(&sent, ErrorCode::InvalidRecordState);
    }

    pub(super) fn on_acknowledged(&mut self, node: NodeId, result: Result<ShareAcknowledgeResponse, RpcError>) {
        let response = match result {
            Ok(response) if response.error_code == 0 => response,
            Ok(response) => return self.on_failure(node, ErrorCode::from_code(response.error_code)),
            Err(_) => return self.on_failure(node, ErrorCode::NetworkException),
        };

        let mut sent = self.on_success(node);
        for topic in response.responses {
            for data in topic.partitions {
                let partition = PartitionId { topic_id: topic.topic_id, index: data.partition_index };
                self.on_acknowledgement_result(&mut sent, partition, data.error_code);
            }
        }
        self.report_all_failed(&sent, ErrorCode::InvalidRecordState);
    }

    /// Finishes a successful request, and returns the acknowledgements that it carried.
    fn on_success(&mut self, node: NodeId) -> PartitionAcknowledgements {
        let session = self.sessions.entry(node).or_default();
        session.attempts.succeeded();
        session.in_flight.take().unwrap_or_default()
    }

    fn on_failure(&mut self, node: NodeId, error: ErrorCode) {
        let now = self.now();
        let session = self.sessions.entry(node).or_default();
        session.reset();
        session.attempts.failed(now, self.cluster.config().backoff(), &mut self.random);
        let sent = session.in_flight.take().unwrap_or_default();
        self.refresh.wanted = true;
        self.report_all_failed(&sent, error);
    }

    fn on_acknowledgement_result(&mut self, sent: &mut PartitionAcknowledgements, partition: PartitionId, code: i16) {
        let error = ErrorCode::from_code(code);
        if let Some(sent) = sent.remove(&partition)
            && !error.is_ok()
        {
            self.refresh.wanted |= error.is_invalid_metadata();
            self.report_failed_acknowledgements(partition, &sent, error);
        }
    }

    fn report_all_failed(&mut self, all: &PartitionAcknowledgements, error: ErrorCode) {
        for (partition, sent) in all {
            self.report_failed_acknowledgements(*partition, sent, error);
        }
    }

    pub(super) fn report_failed_acknowledgements(
        &mut self,
        partition: PartitionId,
        failed: &Acknowledgements,
        error: ErrorCode,
    ) {
        let records = failed.records();
        if let Some(partition) = self.name_of(partition)
            && records > 0
        {
            self.events.push(ShareEvent::NotAcknowledged { partition, records, error });
        }
    }

    fn on_records(&mut self, node: NodeId, id: PartitionId, mut data: PartitionData) {
        let arrived = self.now();
        let partition = self.name_of(id);
        let check_crcs = self.cluster.config().check_crcs;
        let bytes = data.records.unwrap_or_default();
        let found = acquired::find(self.cluster.env(), bytes, &mut data.acquired_records, check_crcs);
        let session = self.sessions.entry(node).or_default();
        let (Some(partition), Ok(found)) = (partition, found) else {
            // Release records that are corrupt or of an unknown topic. Another leader may have an intact copy.
            for offset in acquired::offsets(&data.acquired_records) {
                session.due.entry(id).or_default().add(offset, Acknowledge::Release);
            }
            return self.back_off(id);
        };

        // If there are no records for the application, report the gaps without waiting for its next commit.
        let gap_queue = if found.batches.is_empty() { &mut session.due } else { &mut session.uncommitted };
        for offset in found.gaps {
            gap_queue.entry(id).or_default().add(offset, Acknowledge::Gap);
        }

        for records in found.batches {
            let partition = partition.clone();
            self.buffered.push_back(Acquired { partition, topic_id: id.topic_id, records, arrived, node });
        }
        if let Some(attempts) = self.assigned.get_mut(&id) {
            attempts.succeeded();
        }
    }

    /// Stores the leader that an error response names. Returns whether it is newer than the known one.
    fn learn_leader(&self, partition: PartitionId, data: &PartitionData, endpoints: &[NodeEndpoint]) -> bool {
        let leader = NodeId(data.current_leader.leader_id);
        let epoch = LeaderEpoch(data.current_leader.leader_epoch);
        let endpoint = endpoints.iter().find(|it| it.node_id == leader.0).map(|it| address(&it.host, it.port));
        let Some(named) = self.name_of(partition) else { return false };
        self.cluster.learn_leader(&named.topic, named.partition, leader, epoch, endpoint)
    }

    /// Leaves a partition out of the fetches until its back-off ends, and schedules a metadata refresh.
    fn back_off(&mut self, partition: PartitionId) {
        let now = self.now();
        self.refresh.wanted = true;
        if let Some(attempts) = self.assigned.get_mut(&partition) {
            attempts.failed(now, self.cluster.config().backoff(), &mut self.random);
        }
    }

    fn name_of(&self, partition: PartitionId) -> Option<TopicPartition> {
        Some(TopicPartition::new(self.cluster.metadata().topic_of(partition.topic_id)?.clone(), partition.index))
    }
}
