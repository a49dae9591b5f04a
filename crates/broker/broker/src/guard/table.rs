//! The right that each API needs.

use protocol::ApiKey;
use security::acl::Operation;
use transport::server::ServiceResponse;

use super::call::{Call, Guarded};
use super::{administration, groups, records, share_groups, transactions};

/// Whose listener a request has come to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    Broker,
    Controller,
}

pub(super) enum Needs {
    Nothing,
    OnCluster(Operation),
    /// This function names the operations and the resources.
    Guard(fn(&Call<'_>) -> Guarded),
    /// An operation on each topic, which the handler checks: a session, a page or a list has topics that the request
    /// does not name.
    InHandler,
    /// What the controller needs, to which the request is forwarded.
    AtController,
}

pub(super) fn needs(api: ApiKey, role: Role) -> Option<Needs> {
    use ApiKey::*;
    use Needs::*;
    let at_broker = role == Role::Broker;
    Some(match api {
        ApiVersions | SaslHandshake | SaslAuthenticate => Nothing,
        Fetch | ShareFetch | ShareAcknowledge | Metadata | DescribeTopicPartitions if at_broker => InHandler,
        CreateTopics | DeleteTopics | CreatePartitions if at_broker => AtController,

        Produce => Guard(records::produce),
        ListOffsets => Guard(records::list_offsets),
        OffsetForLeaderEpoch => Guard(records::epoch_ends),
        DeleteRecords => Guard(records::delete),
        DescribeProducers => Guard(records::producers),

        FindCoordinator => Guard(groups::find_coordinator),
        JoinGroup | SyncGroup | Heartbeat | LeaveGroup => Guard(groups::classic),
        ConsumerGroupHeartbeat => Guard(groups::heartbeat),
        OffsetCommit => Guard(groups::commit),
        OffsetFetch => Guard(groups::fetch_offsets),
        OffsetDelete => Guard(groups::delete_offsets),
        DescribeGroups => Guard(groups::describe),
        ConsumerGroupDescribe => Guard(groups::describe_consumers),
        ListGroups => Guard(groups::list),
        DeleteGroups => Guard(groups::delete),

        ShareGroupHeartbeat => Guard(share_groups::heartbeat),
        ShareGroupDescribe => Guard(share_groups::describe),
        DescribeShareGroupOffsets => Guard(share_groups::describe_offsets),
        AlterShareGroupOffsets => Guard(share_groups::alter_offsets),
        DeleteShareGroupOffsets => Guard(share_groups::delete_offsets),
        InitializeShareGroupState
        | ReadShareGroupState
        | WriteShareGroupState
        | DeleteShareGroupState
        | ReadShareGroupStateSummary => OnCluster(Operation::ClusterAction),

        InitProducerId => Guard(transactions::init),
        AddPartitionsToTxn => Guard(transactions::add_partitions),
        AddOffsetsToTxn => Guard(transactions::add_offsets),
        TxnOffsetCommit => Guard(transactions::commit),
        EndTxn => Guard(transactions::end),
        WriteTxnMarkers => Guard(transactions::markers),
        DescribeTransactions => Guard(transactions::describe),
        ListTransactions => Guard(transactions::list),

        CreateTopics => Guard(administration::create_topics),
        DeleteTopics => Guard(administration::delete_topics),
        CreatePartitions => Guard(administration::create_partitions),
        DescribeConfigs => Guard(administration::describe_configs),
        AlterConfigs => Guard(administration::replace_configs),
        IncrementalAlterConfigs => Guard(administration::change_configs),
        DescribeCluster if at_broker => Guard(administration::describe_cluster),
        DescribeCluster => Guard(administration::describe_controllers),

        DescribeAcls | DescribeLogDirs | DescribeQuorum | ListPartitionReassignments | DescribeUserScramCredentials => {
            OnCluster(Operation::Describe)
        }
        CreateAcls
        | DeleteAcls
        | AlterUserScramCredentials
        | ElectLeaders
        | AlterPartitionReassignments
        | AlterReplicaLogDirs
        | UpdateFeatures
        | UnregisterBroker
        | AddRaftVoter
        | RemoveRaftVoter => OnCluster(Operation::Alter),
        DescribeClientQuotas | ListConfigResources => OnCluster(Operation::DescribeConfigs),
        AlterClientQuotas => OnCluster(Operation::AlterConfigs),
        Fetch
        | FetchSnapshot
        | Vote
        | BeginQuorumEpoch
        | EndQuorumEpoch
        | UpdateRaftVoter
        | AlterPartition
        | BrokerRegistration
        | BrokerHeartbeat
        | ControllerRegistration
        | AllocateProducerIds
        | AssignReplicasToDirs
        | Envelope => OnCluster(Operation::ClusterAction),
        _ => return None,
    })
}

/// Serves as much of a request as its sender may do. An API that declares no right is for super users only.
pub fn guarded(call: &Call<'_>, role: Role) -> ServiceResponse {
    if !call.rights.are_restricted() {
        return call.pass();
    }
    let guarded = match needs(call.context.api_key, role) {
        None => Ok(ServiceResponse::CLOSE),
        Some(Needs::Nothing | Needs::InHandler | Needs::AtController) => Ok(call.pass()),
        Some(Needs::OnCluster(operation)) => call.rights.need_on_cluster(operation).map(|()| call.pass()),
        Some(Needs::Guard(guard)) => guard(call),
    };
    guarded.unwrap_or_else(|code| call.refuse(code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_served_api_declares_its_right() {
        let release = config::release::Release::current();
        for (apis, role) in [(release.broker_apis, Role::Broker), (release.controller_apis, Role::Controller)] {
            let undeclared: Vec<_> = apis.iter().filter(|api| needs(api.key, role).is_none()).collect();
            assert!(undeclared.is_empty(), "{role:?}: {undeclared:?}");
        }
    }
}
