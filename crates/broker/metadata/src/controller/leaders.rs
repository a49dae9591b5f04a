//! ElectLeaders (KIP-460): a client asks for elections of preferred or unclean leaders.

use protocol::messages::elect_leaders_request::ElectLeadersRequest;
use protocol::messages::elect_leaders_response::{ElectLeadersResponse, PartitionResult, ReplicaElectionResult};
use protocol::{ErrorCode, Str, TopicIdPartition, Uuid};

use super::elections::{Election, PartitionChange};
use super::request::RefuseRequest;
use super::{BATCH_RECORDS_MAX, Work};
use crate::directory::UNASSIGNED;

impl Work<'_> {
    pub(super) fn elect_leaders(&mut self, request: &ElectLeadersRequest) -> ElectLeadersResponse {
        let election = match request.election_type {
            0 => Election::Preferred,
            1 => Election::Unclean,
            _ => return request.refused(ErrorCode::InvalidRequest),
        };
        // If the request is for all partitions, the response lists only those that needed an election.
        let (requested, all): (Vec<(Str, Vec<i32>)>, bool) = match &request.topic_partitions {
            Some(topics) => (topics.iter().map(|it| (it.topic.clone(), it.partitions.clone())).collect(), false),
            None => {
                let partitions = |id| self.state.partitions_of(id).into_iter().map(|it| it.partition).collect();
                (self.state.ids.iter().map(|(name, id)| (name.clone(), partitions(*id))).collect(), true)
            }
        };
        let mut response = ElectLeadersResponse::default();
        for (topic, partitions) in requested {
            let id = self.state.ids.get(&topic).copied();
            let mut result = ReplicaElectionResult { topic, ..Default::default() };
            for partition_id in partitions {
                let outcome = self.elect_leader(id, partition_id, election);
                if all && matches!(outcome, Err((ErrorCode::ElectionNotNeeded, _))) {
                    continue;
                }
                let (code, why) = outcome.map_or_else(|(code, why)| (code, Some(why)), |()| (ErrorCode::None, None));
                result.partition_result.push(PartitionResult {
                    partition_id,
                    error_code: code.code(),
                    error_message: why.map(Str::from_static),
                    ..Default::default()
                });
            }
            response.replica_election_results.push(result);
        }
        response
    }

    fn elect_leader(
        &mut self,
        topic_id: Option<Uuid>,
        partition: i32,
        election: Election,
    ) -> Result<(), (ErrorCode, &'static str)> {
        let id = topic_id.map(|topic_id| TopicIdPartition { topic_id, partition });
        let Some((id, partition)) = id.and_then(|id| Some((id, self.state.partitions.get(&id)?))) else {
            return Err((ErrorCode::UnknownTopicOrPartition, "no such partition"));
        };
        let (is_good, failure) = match election {
            Election::Preferred => (
                partition.leader == partition.preferred_leader(),
                (
                    ErrorCode::PreferredLeaderNotAvailable,
                    "the preferred replica cannot lead: it is not in sync and active",
                ),
            ),
            _ => (
                !partition.leader.is_none(),
                (ErrorCode::EligibleLeadersNotAvailable, "no replica of the partition is active"),
            ),
        };
        if is_good {
            return Err((ErrorCode::ElectionNotNeeded, "the partition has the leader that is wanted"));
        }

        // Only this request accepts the loss of all copies; `unclean.leader.election.enable` does not.
        let empty = if election == Election::Unclean { self.choose_empty_leader(partition) } else { None };
        let acceptable =
            |node| self.state.can_lead(node, partition) || empty.is_some_and(|it| partition.replicas[it] == node);
        let mut change = PartitionChange { election, ..self.change_of(id, partition, &acceptable) };
        if let Some(index) = empty {
            change.assignment.replicas[index].1 = UNASSIGNED;
        }

        let record = change.build().ok_or(failure)?;
        if self.active.batch.len() == BATCH_RECORDS_MAX {
            return Err((ErrorCode::PolicyViolation, "too many elections in one request"));
        }
        self.push(record.into());
        Ok(())
    }
}
