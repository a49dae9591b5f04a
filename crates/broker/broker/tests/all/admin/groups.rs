//! Requests about groups, in every version.

use std::time::Duration;

use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, DeleteGroupsRequest, DescribeGroupsRequest,
    FindCoordinatorRequest, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, ListGroupsRequest,
    OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest, SyncGroupRequest,
};
use protocol::{Str, Uuid};

use super::cluster::{Cluster, TOPIC};
use super::versions::Requester;

pub const GROUP: Str = Str::from_static("g");

/// The group's coordinator, according to the broker `requested`. The first request creates the offsets topic.
pub async fn coordinator(cluster: &Cluster, requested: i32) -> i32 {
    loop {
        let request = FindCoordinatorRequest { coordinator_keys: vec![GROUP], ..Default::default() };
        let connection = cluster.channels[requested as usize - 1].connection().await.expect("a connection");
        let response = connection.send_version(&request, 4).await.expect("an answer");
        if response.coordinators[0].error_code == 0 {
            return response.coordinators[0].node_id;
        }
        cluster.world.sleep(Duration::from_millis(20)).await;
    }
}

/// Sends every group request to the coordinator, and to a broker that is not the coordinator.
pub async fn ask(requester: &mut Requester<'_>, topic_id: Uuid) {
    let own = coordinator(requester.cluster, 1).await;
    let brokers = &[own, own % 3 + 1];
    requester
        .each(brokers, |version| {
            let named = |it: Str| if version < 10 { it } else { Str::EMPTY };
            let partition = OffsetCommitRequestPartition {
                committed_offset: 5,
                committed_leader_epoch: if version >= 6 { 0 } else { -1 },
                committed_metadata: Some("note".into()),
                ..Default::default()
            };
            let topic = OffsetCommitRequestTopic {
                name: named(TOPIC.into()),
                topic_id: if version < 10 { Uuid::ZERO } else { topic_id },
                partitions: vec![partition],
                ..Default::default()
            };
            OffsetCommitRequest { group_id: GROUP, topics: vec![topic], ..Default::default() }
        })
        .await;
    requester
        .each(brokers, |version| {
            if version < 8 {
                let partition_indexes = vec![0, 1];
                let topic = OffsetFetchRequestTopic { name: TOPIC.into(), partition_indexes, ..Default::default() };
                return OffsetFetchRequest { group_id: GROUP, topics: Some(vec![topic]), ..Default::default() };
            }
            let topic = OffsetFetchRequestTopics {
                name: if version < 10 { TOPIC.into() } else { Str::EMPTY },
                topic_id: if version < 10 { Uuid::ZERO } else { topic_id },
                partition_indexes: vec![0, 1],
                ..Default::default()
            };
            let some = OffsetFetchRequestGroup { group_id: GROUP, topics: Some(vec![topic]), ..Default::default() };
            let all = OffsetFetchRequestGroup { group_id: GROUP, topics: None, ..Default::default() };
            OffsetFetchRequest { groups: vec![some, all], require_stable: true, ..Default::default() }
        })
        .await;
    requester
        .each(brokers, |_| {
            let protocol = JoinGroupRequestProtocol { name: "range".into(), ..Default::default() };
            JoinGroupRequest {
                group_id: GROUP,
                session_timeout_ms: 10_000,
                // An unknown member is answered at once.
                member_id: "nobody".into(),
                protocol_type: "consumer".into(),
                protocols: vec![protocol],
                ..Default::default()
            }
        })
        .await;
    let member = || Str::from_static("nobody");
    requester
        .each(brokers, |version| {
            let name = |text: &'static str| (version >= 5).then(|| Str::from_static(text));
            SyncGroupRequest {
                group_id: GROUP,
                member_id: member(),
                protocol_type: name("consumer"),
                protocol_name: name("range"),
                ..Default::default()
            }
        })
        .await;
    requester.each(brokers, |_| HeartbeatRequest { group_id: GROUP, member_id: member(), ..Default::default() }).await;
    requester
        .each(brokers, |version| {
            let identity = MemberIdentity { member_id: member(), ..Default::default() };
            LeaveGroupRequest {
                group_id: GROUP,
                member_id: if version < 3 { member() } else { Str::EMPTY },
                members: if version < 3 { Vec::new() } else { vec![identity] },
                ..Default::default()
            }
        })
        .await;
    requester
        .each(brokers, |_| ConsumerGroupHeartbeatRequest {
            group_id: "k".into(),
            member_id: "k-1".into(),
            rebalance_timeout_ms: 60_000,
            subscribed_topic_names: Some(vec![TOPIC.into()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        })
        .await;
    requester
        .each(brokers, |_| ConsumerGroupDescribeRequest {
            group_ids: vec!["k".into(), "unknown".into()],
            include_authorized_operations: true,
            ..Default::default()
        })
        .await;
    requester
        .each(brokers, |version| DescribeGroupsRequest {
            groups: vec![GROUP, "unknown".into()],
            include_authorized_operations: version >= 3,
            ..Default::default()
        })
        .await;
    requester
        .each(brokers, |version| ListGroupsRequest {
            states_filter: if version >= 4 { vec!["Empty".into()] } else { Vec::new() },
            ..Default::default()
        })
        .await;
    requester
        .each(brokers, |_| {
            let partitions = vec![OffsetDeleteRequestPartition::default()];
            let topic = OffsetDeleteRequestTopic { name: TOPIC.into(), partitions, ..Default::default() };
            OffsetDeleteRequest { group_id: GROUP, topics: vec![topic], ..Default::default() }
        })
        .await;
    requester.each(brokers, |_| DeleteGroupsRequest { groups_names: vec![GROUP], ..Default::default() }).await;
}
