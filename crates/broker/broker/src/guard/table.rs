//! The permission that each API requires.

use protocol::ApiKey;
use security::acl::Operation;
use transport::server::ServiceResponse;

use super::call::{Call, GuardResult};
use super::{administration, groups, records, share_groups, transactions};

/// The kind of listener on which a request arrived.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    Broker,
    Controller,
}

/// How the requests of one API are authorized.
pub(super) enum Requirement {
    /// Every client may send the request.
    Nothing,
    /// The request requires this operation on the cluster resource.
    OnCluster(Operation),
    /// The permissions depend on the contents of the request, and this function checks them.
    Guard(fn(&Call<'_>) -> GuardResult),
    /// The handler checks each topic itself, because a fetch session, a page or a listing can contain topics that the
    /// request does not name.
    InHandler,
    /// The broker forwards the request, and the controller authorizes it.
    AtController,
}

/// Returns how an API is authorized on this kind of listener, or `None` if the table has no entry for it.
pub(super) fn requirement_of(api: ApiKey, role: Role) -> Option<Requirement> {
    use ApiKey::*;
    use Requirement::*;
    let at_broker = role == Role::Broker;
    Some(match api {
        ApiVersions | SaslHandshake | SaslAuthenticate => Nothing,
        Fetch | ShareFetch | ShareAcknowledge | Metadata | DescribeTopicPartitions if at_broker => InHandler,
        CreateTopics | DeleteTopics | CreatePartitions if at_broker => AtController,

        Produce => Guard(records::authorize_produce),
        ListOffsets => Guard(records::authorize_list_offsets),
        OffsetForLeaderEpoch => Guard(records::authorize_offset_for_leader_epoch),
        DeleteRecords => Guard(records::authorize_delete_records),
        DescribeProducers => Guard(records::authorize_describe_producers),

        FindCoordinator => Guard(groups::authorize_find_coordinator),
        JoinGroup | SyncGroup | Heartbeat | LeaveGroup => Guard(groups::authorize_classic_member),
        ConsumerGroupHeartbeat => Guard(groups::authorize_heartbeat),
        OffsetCommit => Guard(groups::authorize_offset_commit),
        OffsetFetch => Guard(groups::authorize_offset_fetch),
        OffsetDelete => Guard(groups::authorize_offset_delete),
        DescribeGroups => Guard(groups::authorize_describe_groups),
        ConsumerGroupDescribe => Guard(groups::authorize_consumer_group_describe),
        ListGroups => Guard(groups::filter_listed_groups),
        DeleteGroups => Guard(groups::authorize_delete_groups),

        ShareGroupHeartbeat => Guard(share_groups::authorize_heartbeat),
        ShareGroupDescribe => Guard(share_groups::authorize_describe_groups),
        DescribeShareGroupOffsets => Guard(share_groups::authorize_describe_offsets),
        AlterShareGroupOffsets => Guard(share_groups::authorize_alter_offsets),
        DeleteShareGroupOffsets => Guard(share_groups::authorize_delete_offsets),
        InitializeShareGroupState
        | ReadShareGroupState
        | WriteShareGroupState
        | DeleteShareGroupState
        | ReadShareGroupStateSummary => OnCluster(Operation::ClusterAction),

        InitProducerId => Guard(transactions::authorize_init_producer_id),
        AddPartitionsToTxn => Guard(transactions::authorize_add_partitions),
        AddOffsetsToTxn => Guard(transactions::authorize_add_offsets),
        TxnOffsetCommit => Guard(transactions::authorize_offset_commit),
        EndTxn => Guard(transactions::authorize_end_txn),
        WriteTxnMarkers => Guard(transactions::authorize_write_markers),
        DescribeTransactions => Guard(transactions::authorize_describe_transactions),
        ListTransactions => Guard(transactions::filter_listed_transactions),

        CreateTopics => Guard(administration::authorize_create_topics),
        DeleteTopics => Guard(administration::authorize_delete_topics),
        CreatePartitions => Guard(administration::authorize_create_partitions),
        DescribeConfigs => Guard(administration::authorize_describe_configs),
        AlterConfigs => Guard(administration::authorize_alter_configs),
        IncrementalAlterConfigs => Guard(administration::authorize_incremental_alter_configs),
        DescribeCluster if at_broker => Guard(administration::filter_cluster_operations),
        DescribeCluster => Guard(administration::authorize_describe_controllers),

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

/// Serves those parts of a request that its sender is authorized for. An API without an entry in the table is open to
/// super users only; for anyone else the connection is closed.
pub(crate) fn authorize_and_handle(call: &Call<'_>, role: Role) -> ServiceResponse {
    if !call.permissions.are_restricted() {
        return call.run_handler();
    }

    let result = match requirement_of(call.context.api_key, role) {
        None => Ok(ServiceResponse::CLOSE),
        Some(Requirement::Nothing | Requirement::InHandler | Requirement::AtController) => Ok(call.run_handler()),
        Some(Requirement::OnCluster(operation)) => {
            call.permissions.authorize_on_cluster(operation).map(|()| call.run_handler())
        }
        Some(Requirement::Guard(guard)) => guard(call),
    };
    result.unwrap_or_else(|code| call.refuse(code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_served_api_has_an_authorization_requirement() {
        let release = config::release::Release::current();
        for (apis, role) in [(release.broker_apis, Role::Broker), (release.controller_apis, Role::Controller)] {
            let undeclared: Vec<_> = apis.iter().filter(|api| requirement_of(api.key, role).is_none()).collect();
            assert!(undeclared.is_empty(), "{role:?}: {undeclared:?}");
        }
    }
}
