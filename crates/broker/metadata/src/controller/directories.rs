//! The log directories of brokers: which one has a replica, which have failed, and which are cordoned (KIP-858).

use protocol::messages::assign_replicas_to_dirs_response::{DirectoryData, PartitionData, TopicData};
use protocol::messages::broker_registration_change_record::BrokerRegistrationChangeRecord;
use protocol::messages::{AssignReplicasToDirsRequest, AssignReplicasToDirsResponse, BrokerHeartbeatRequest};
use protocol::{ErrorCode, NodeId, TopicIdPartition, Uuid};

use super::Work;
use crate::directory::{LOST, is_missing};

impl Work<'_> {
    pub(super) fn assign_directories(&mut self, request: &AssignReplicasToDirsRequest) -> AssignReplicasToDirsResponse {
        let node = NodeId(request.broker_id);
        let mut response = AssignReplicasToDirsResponse::default();
        if !self.state.version().has_directories() {
            response.error_code = ErrorCode::UnsupportedVersion.code();
            return response;
        }
        if self.state.brokers.get(&node).is_none_or(|broker| broker.epoch.0 != request.broker_epoch) {
            response.error_code = ErrorCode::StaleBrokerEpoch.code();
            return response;
        }
        for directory in &request.directories {
            let mut topics = Vec::new();
            for topic in &directory.topics {
                let topic_id = topic.topic_id;
                let mut partitions = Vec::new();
                for partition in &topic.partitions {
                    let partition_index = partition.partition_index;
                    let id = TopicIdPartition { topic_id, partition: partition_index };
                    let error_code = self.assign_directory(node, id, directory.id).code();
                    partitions.push(PartitionData { partition_index, error_code, ..Default::default() });
                }
                topics.push(TopicData { topic_id, partitions, ..Default::default() });
            }
            response.directories.push(DirectoryData { id: directory.id, topics, ..Default::default() });
        }
        response
    }

    /// Notes the directory of a replica. In an offline one it leaves the ISR; in an online one it may lead.
    pub(super) fn assign_directory(&mut self, node: NodeId, id: TopicIdPartition, directory: Uuid) -> ErrorCode {
        if !self.state.topics.contains_key(&id.topic_id) {
            return ErrorCode::UnknownTopicId;
        }
        let Some(partition) = self.state.partitions.get(&id) else { return ErrorCode::UnknownTopicOrPartition };
        let Some(index) = partition.replicas.iter().position(|replica| *replica == node) else {
            return ErrorCode::NotLeaderOrFollower;
        };
        let broker = self.state.brokers.get(&node).expect("a registered broker");
        let is_offline = directory == LOST || is_missing(directory) || broker.lacks(directory);
        let acceptable = |replica| {
            if replica == node { broker.is_active() && !is_offline } else { self.state.can_lead(replica, partition) }
        };
        let mut change = self.change_of(id, partition, &acceptable);
        change.assignment.replicas[index] = (node, directory);
        if is_missing(directory) {
            change.unclean = node;
        } else if is_offline && !broker.reports_directories() {
            // Of such a broker, an id that it has not registered would pass for that of a replaced disk.
            change.assignment.replicas[index] = (node, LOST);
        }
        if is_offline {
            change.target_isr.retain(|member| *member != node);
        }
        if let Some(record) = change.build() {
            self.push(record.into());
        }
        ErrorCode::None
    }

    /// Takes what a heartbeat of a registered broker says about its directories.
    pub(super) fn directories_reported(&mut self, request: &BrokerHeartbeatRequest) {
        let node = NodeId(request.broker_id);
        let broker = self.state.brokers.get(&node).expect("a registered broker");
        let mut change = BrokerRegistrationChangeRecord {
            broker_id: request.broker_id,
            broker_epoch: request.broker_epoch,
            ..Default::default()
        };
        if broker.log_dirs.iter().any(|directory| request.offline_log_dirs.contains(directory)) {
            change.log_dirs.clone_from(&broker.log_dirs);
            change.log_dirs.retain(|directory| !request.offline_log_dirs.contains(directory));
        }
        if let Some(cordoned) = &request.cordoned_log_dirs
            && self.state.version().has_cordoned_directories()
        {
            let is_same =
                |known: &Vec<Uuid>| known.len() == cordoned.len() && known.iter().all(|it| cordoned.contains(it));
            if !broker.cordoned.as_ref().is_some_and(is_same) {
                change.cordoned_log_dirs = Some(cordoned.clone());
            }
        }
        if !change.log_dirs.is_empty() || change.cordoned_log_dirs.is_some() {
            self.push(change.into());
            self.take_out_offline_replicas(node);
        }
    }

    /// Takes the replicas in the directories that a broker no longer has out of their ISRs.
    pub(super) fn take_out_offline_replicas(&mut self, node: NodeId) {
        let broker = self.state.brokers.get(&node).expect("a registered broker");
        let mut offline = Vec::new();
        for (id, partition) in self.state.partitions.iter() {
            if let Some(directory) = partition.directory_of(node)
                && broker.lacks(directory)
            {
                offline.push((*id, directory));
            }
        }
        for (id, directory) in offline {
            self.assign_directory(node, id, directory);
        }
    }
}
