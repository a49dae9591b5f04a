//! Reassignments (KIP-455): a partition moves to other replicas while it serves clients.
//!
//! At first the partition has the replicas of both sets. The reassignment ends with any later change of the partition,
//! once all added replicas are in sync and the ISR has a member that stays. If the number of replicas falls, all
//! remaining replicas must be in sync. Then the others leave, and the leader epoch rises.

use protocol::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition,
};
use protocol::messages::alter_partition_reassignments_response::{
    AlterPartitionReassignmentsResponse, ReassignablePartitionResponse, ReassignableTopicResponse,
};
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use protocol::messages::list_partition_reassignments_response::{
    ListPartitionReassignmentsResponse, OngoingPartitionReassignment, OngoingTopicReassignment,
};
use protocol::{ErrorCode, NodeId, Str, TopicIdPartition};

use super::elections::{Election, PartitionChange};
use super::room::Room;
use super::topics::ApiError;
use super::{BATCH_RECORDS_MAX, Work};
use crate::partition::ids;

impl Work<'_> {
    pub(super) fn alter_partition_reassignments(
        &mut self,
        request: &AlterPartitionReassignmentsRequest,
    ) -> AlterPartitionReassignmentsResponse {
        let allow = request.allow_replication_factor_change;
        let mut room = self.room();
        let mut response = AlterPartitionReassignmentsResponse {
            allow_replication_factor_change: allow,
            error_message: None,
            ..Default::default()
        };
        for topic in &request.topics {
            let mut result = ReassignableTopicResponse { name: topic.name.clone(), ..Default::default() };
            for requested in &topic.partitions {
                let outcome = self.reassign(&topic.name, requested, allow, &mut room);
                let (code, why) = outcome.map_or_else(|(code, why)| (code, Some(why)), |()| (ErrorCode::None, None));
                result.partitions.push(ReassignablePartitionResponse {
                    partition_index: requested.partition_index,
                    error_code: code.code(),
                    error_message: why.map(Str::from),
                    ..Default::default()
                });
            }
            response.responses.push(result);
        }
        response
    }

    /// Begins or cancels the reassignment of one partition.
    fn reassign(
        &mut self,
        topic: &Str,
        requested: &ReassignablePartition,
        allow_factor: bool,
        room: &mut Room,
    ) -> Result<(), ApiError> {
        let unknown = || {
            let why = format!("there is no partition {} of a topic '{topic}'", requested.partition_index);
            (ErrorCode::UnknownTopicOrPartition, why)
        };
        let topic_id = *self.state.ids.get(topic).ok_or_else(unknown)?;
        let id = TopicIdPartition { topic_id, partition: requested.partition_index };
        let partition = self.state.partitions.get(&id).cloned().ok_or_else(unknown)?;
        let acceptable = |node| self.state.can_lead(node, &partition);
        let change = self.change_of(id, &partition, &acceptable);
        let change = match &requested.replicas {
            Some(target) => self.begin(change, target.iter().copied().map(NodeId).collect(), allow_factor)?,
            None => call_off(change)?,
        };
        let assigned = change.assignment.replicas.iter().map(|(id, _)| id);
        room.take(assigned.filter(|id| !partition.replicas.contains(id)))?;
        if let Some(record) = change.build() {
            if self.active.batch.len() == BATCH_RECORDS_MAX {
                return Err((ErrorCode::PolicyViolation, "too many reassignments in one request".to_owned()));
            }
            self.push(record.into());
        }
        Ok(())
    }

    fn begin<'a>(
        &self,
        change: PartitionChange<'a>,
        target: Vec<NodeId>,
        allow_factor: bool,
    ) -> Result<PartitionChange<'a>, ApiError> {
        self.check_replicas(change.id.partition, &target, target.len())?;
        let now = &change.assignment;
        let factor = now.replicas.len() - now.removing.len();
        if !allow_factor && target.len() != factor {
            let why = format!("the partition has {factor} replicas, and {} were asked for", target.len());
            return Err((ErrorCode::InvalidReplicationFactor, why));
        }
        let directory = |id: NodeId| {
            let present = now.replicas.iter().find(|(replica, _)| *replica == id);
            present.copied().unwrap_or_else(|| (id, self.default_directory(id)))
        };
        let assignment = now.towards(target.into_iter().map(directory).collect());
        Ok(PartitionChange { assignment, election: Election::Online, ..change })
    }

    pub(super) fn list_partition_reassignments(
        &self,
        request: &ListPartitionReassignmentsRequest,
    ) -> ListPartitionReassignmentsResponse {
        let mut topics: Vec<OngoingTopicReassignment> = Vec::new();
        let wanted = |name: &Str, partition: i32| {
            request.topics.as_ref().is_none_or(|topics| {
                topics.iter().any(|topic| topic.name == *name && topic.partition_indexes.contains(&partition))
            })
        };
        for (id, partition) in self.state.partitions.iter() {
            if partition.adding.is_empty() && partition.removing.is_empty() {
                continue;
            }
            let name = self.state.topics.get(&id.topic_id).expect("a partition has a topic");
            if !wanted(name, id.partition) {
                continue;
            }
            let mut ongoing = OngoingPartitionReassignment {
                partition_index: id.partition,
                replicas: ids(&partition.replicas),
                adding_replicas: ids(&partition.adding),
                removing_replicas: ids(&partition.removing),
                ..Default::default()
            };
            ongoing.adding_replicas.sort_unstable();
            ongoing.removing_replicas.sort_unstable();
            match topics.last_mut().filter(|topic| topic.name == *name) {
                Some(topic) => topic.partitions.push(ongoing),
                None => topics.push(OngoingTopicReassignment {
                    name: name.clone(),
                    partitions: vec![ongoing],
                    ..Default::default()
                }),
            }
        }
        ListPartitionReassignmentsResponse { topics, ..Default::default() }
    }
}

/// Returns to the replicas before the reassignment.
fn call_off(change: PartitionChange<'_>) -> Result<PartitionChange<'_>, ApiError> {
    let now = &change.assignment;
    if !now.is_moving() {
        return Err((ErrorCode::NoReassignmentInProgress, "the partition keeps its replicas".to_owned()));
    }
    let stays = |id: &NodeId| !now.adding.contains(id);
    let assignment = now.only(stays);
    let isr = change.target_isr.iter().copied().filter(stays).collect::<Vec<_>>();
    // No former replica is in sync, so an added one may have the only copy of committed records. That is also true
    // of a partition without a leader, whose ISR is empty if it has eligible leader replicas.
    if isr.is_empty() {
        let has_candidate = assignment.replicas.iter().any(|(id, _)| (change.acceptable)(*id));
        if change.election != Election::Unclean || !has_candidate {
            let why = "no former replica is in sync, and an unclean election is not allowed or has no candidate";
            return Err((ErrorCode::InvalidReplicaAssignment, why.to_owned()));
        }
    }
    Ok(PartitionChange { assignment, target_isr: isr, ..change })
}
