//! Share groups and their share coordinators on whole nodes.

use protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use protocol::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
};
use protocol::messages::share_group_describe_response::DescribedGroup;
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::write_share_group_state_request::{PartitionData, StateBatch, WriteStateData};
use protocol::messages::{self as m, read_share_group_state_summary_request as summary};
use protocol::{ErrorCode, Uuid};
use world::{ProcessFault, World};

use super::cluster::{Cluster, TOPIC, config};
use super::coordinators::{commit, committed};
use super::groups::{GROUP, coordinator};
use super::versions::Requester;

pub fn heartbeat(member: &str, member_epoch: i32) -> m::ShareGroupHeartbeatRequest {
    m::ShareGroupHeartbeatRequest {
        group_id: GROUP,
        member_id: member.into(),
        member_epoch,
        subscribed_topic_names: Some(vec![TOPIC.into()]),
        ..Default::default()
    }
}

pub fn alteration(start_offset: i64) -> m::AlterShareGroupOffsetsRequest {
    let partitions = vec![AlterShareGroupOffsetsRequestPartition { start_offset, ..Default::default() }];
    let topics =
        vec![AlterShareGroupOffsetsRequestTopic { topic_name: TOPIC.into(), partitions, ..Default::default() }];
    m::AlterShareGroupOffsetsRequest { group_id: GROUP, topics, ..Default::default() }
}

pub fn deletion() -> m::DeleteShareGroupOffsetsRequest {
    let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: TOPIC.into(), ..Default::default() }];
    m::DeleteShareGroupOffsetsRequest { group_id: GROUP, topics, ..Default::default() }
}

pub fn offsets() -> m::DescribeShareGroupOffsetsRequest {
    let topic =
        DescribeShareGroupOffsetsRequestTopic { topic_name: TOPIC.into(), partitions: vec![0], ..Default::default() };
    let group =
        DescribeShareGroupOffsetsRequestGroup { group_id: GROUP, topics: Some(vec![topic]), ..Default::default() };
    m::DescribeShareGroupOffsetsRequest { groups: vec![group], ..Default::default() }
}

/// A write for the first state epoch, which counts one completed record.
pub fn write(topic_id: Uuid, start_offset: i64) -> m::WriteShareGroupStateRequest {
    let part = PartitionData { state_epoch: 2, start_offset, delivery_complete_count: 1, ..Default::default() };
    let topics = vec![WriteStateData { topic_id, partitions: vec![part], ..Default::default() }];
    m::WriteShareGroupStateRequest { group_id: GROUP, topics, ..Default::default() }
}

pub async fn describe(cluster: &Cluster, at: i32) -> DescribedGroup {
    cluster
        .ask(at, &m::ShareGroupDescribeRequest { group_ids: vec![GROUP], ..Default::default() })
        .await
        .groups
        .remove(0)
}

pub async fn alter(cluster: &Cluster, at: i32, start_offset: i64) {
    let response = cluster.ask(at, &alteration(start_offset)).await;
    assert!(response.error_code == 0 && response.responses[0].partitions[0].error_code == 0, "{response:?}");
}

pub async fn share_coordinator(cluster: &Cluster, topic_id: Uuid) -> i32 {
    let coordinator_keys = vec![format!("{GROUP}:{topic_id}:0").into()];
    let request = m::FindCoordinatorRequest { key_type: 2, coordinator_keys, ..Default::default() };
    cluster.ask(1, &request).await.coordinators[0].node_id
}

/// The start offset and the lag.
async fn position(cluster: &Cluster, at: i32) -> Result<(i64, i64), i16> {
    let found = cluster.ask(at, &offsets()).await.groups.remove(0).topics.remove(0).partitions.remove(0);
    if found.error_code == 0 { Ok((found.start_offset, found.lag)) } else { Err(found.error_code) }
}

/// Sends every request about share groups. Another group has the usual name.
pub async fn ask(requester: &mut Requester<'_>) {
    requester.each(&[1, 2, 3], |_| heartbeat("a", 0)).await;
    requester.each(&[1, 2, 3], |_| m::ShareGroupDescribeRequest { group_ids: vec![GROUP], ..Default::default() }).await;
    requester.each(&[1, 2, 3], |_| alteration(0)).await;
    requester.each(&[1, 2, 3], |_| deletion()).await;
    requester.each(&[1], |_| write(Uuid::ZERO, 0)).await;
    requester.each(&[1], |_| m::DescribeShareGroupOffsetsRequest::default()).await;
    requester.each(&[1], |_| m::InitializeShareGroupStateRequest::default()).await;
    requester.each(&[1], |_| m::ReadShareGroupStateRequest::default()).await;
    requester.each(&[1], |_| m::DeleteShareGroupStateRequest::default()).await;
    requester.each(&[1], |_| m::ReadShareGroupStateSummaryRequest::default()).await;
    requester.each(&[1], |_| m::ShareFetchRequest::default()).await;
    requester.each(&[1], |_| m::ShareAcknowledgeRequest::default()).await;
}

/// Three nodes with small internal topics. `body` gets the topic and the group's coordinator.
fn run(release: broker::Release, body: impl AsyncFnOnce(&mut Cluster, Uuid, i32)) {
    let mut configs = Vec::from_iter((1..=3).map(config));
    for config in &mut configs {
        config.numbers.offsets_topic_num_partitions = 1;
        config.given.insert("share.coordinator.state.topic.num.partitions".into(), "2".into());
    }
    World::run(1, |world| async move {
        let mut cluster = Cluster::launch(world, release, configs);
        cluster.until_all_serve().await;
        let topic_id = cluster.create(&[1, 2, 3]).await;
        let at = serving(&cluster).await;
        body(&mut cluster, topic_id, at).await;
    });
}

/// Waits until the group's coordinator serves, and returns it.
pub async fn serving(cluster: &Cluster) -> i32 {
    cluster.until(async || committed(cluster, coordinator(cluster, 1).await).await.is_ok()).await;
    coordinator(cluster, 1).await
}

pub async fn until_assigned(cluster: &Cluster, at: i32) {
    let assignment = async || cluster.ask(at, &heartbeat("a", 0)).await.assignment;
    cluster.until(async || assignment().await.is_some_and(|it| !it.topic_partitions.is_empty())).await;
}

#[test]
fn altered_share_group_offsets_fence_earlier_writes_and_survive_a_coordinator_failover() {
    run(broker::Release::current(), async |cluster, topic_id, at| {
        for _ in 0..5 {
            cluster.produce(1, topic_id, 0, 10).await;
        }
        alter(cluster, at, 1).await;
        let keeper = share_coordinator(cluster, topic_id).await;
        cluster.ask(keeper, &write(topic_id, 3)).await;
        assert_eq!(position(cluster, at).await, Ok((3, 1)));

        // The leader never gets the response to this write, so its next write repeats the earlier count.
        let mut unanswered = write(topic_id, 3);
        let accepted = StateBatch { first_offset: 3, last_offset: 4, delivery_state: 2, ..Default::default() };
        unanswered.topics[0].partitions[0].state_batches.push(accepted);
        cluster.ask(keeper, &unanswered).await;
        cluster.ask(keeper, &write(topic_id, 3)).await;
        assert_eq!(position(cluster, at).await, Ok((3, 0)));

        let connection = cluster.channels[keeper as usize - 1].connection().await.unwrap();
        let old = connection.send_version(&offsets(), 0).await.unwrap();
        assert_eq!(old.groups[0].topics[0].partitions[0].start_offset, 3);
        let topic =
            summary::ReadStateSummaryData { topic_id, partitions: vec![Default::default()], ..Default::default() };
        let request =
            m::ReadShareGroupStateSummaryRequest { group_id: GROUP, topics: vec![topic], ..Default::default() };
        assert_eq!(connection.send_version(&request, 0).await.unwrap().results[0].partitions[0].start_offset, 3);

        alter(cluster, at, 2).await;
        let late = cluster.ask(keeper, &write(topic_id, 4)).await;
        assert_eq!(late.results[0].partitions[0].error_code, ErrorCode::FencedStateEpoch.code());
        cluster.world.apply(ProcessFault::Kill(cluster.hosts[keeper as usize - 1]));
        cluster.until(async || position(cluster, keeper % 3 + 1).await == Ok((2, 3))).await;
    });
}

#[test]
fn a_group_id_cannot_be_used_by_another_group_type_until_the_group_is_deleted() {
    run(broker::Release::current(), async |cluster, topic_id, at| {
        let delete = m::DeleteGroupsRequest { groups_names: vec![GROUP], ..Default::default() };
        let list = m::ListGroupsRequest { types_filter: vec!["Share".into()], ..Default::default() };
        until_assigned(cluster, at).await;
        assert_eq!(cluster.ask(at, &list).await.groups[0].group_state, "Stable");
        assert_eq!(cluster.ask(at, &delete).await.results[0].error_code, ErrorCode::NonEmptyGroup.code());
        cluster.ask(at, &heartbeat("a", -1)).await;
        assert_eq!(commit(cluster, at, topic_id, 7).await, ErrorCode::GroupIdNotFound);

        alter(cluster, at, 0).await;
        assert_eq!(cluster.ask(at, &deletion()).await.responses[0].error_code, 0);
        assert_eq!(position(cluster, at).await, Ok((-1, -1)));
        alter(cluster, at, 0).await;
        assert_eq!(cluster.ask(at, &delete).await.results[0].error_code, 0);
        assert_eq!(position(cluster, at).await, Ok((-1, -1)));

        assert_eq!(commit(cluster, at, topic_id, 7).await, ErrorCode::None);
        assert!(cluster.ask(at, &list).await.groups.is_empty());
        assert_eq!(cluster.ask(at, &heartbeat("a", 0)).await.error_code, ErrorCode::GroupIdNotFound.code());
    });
}

#[test]
fn share_groups_can_be_enabled_only_when_all_nodes_support_them() {
    let mut earlier = broker::Release::current();
    earlier.broker_apis.retain(|api| !api.key.name().contains("Share"));
    earlier.features.retain(|known| known.name != "share.version");
    run(earlier, async |cluster, _, _| {
        let update = FeatureUpdateKey { feature: "share.version".into(), max_version_level: 1, ..Default::default() };
        let upgrade = m::UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        cluster.release = broker::Release::current();
        for id in 1..=3 {
            assert_eq!(cluster.ask(1, &upgrade).await.error_code, ErrorCode::InvalidUpdateVersion.code());
            cluster.world.apply(ProcessFault::Kill(cluster.hosts[id as usize - 1]));
            cluster.start(id);
            cluster.metadata(id).await;
            assert_eq!(cluster.ask(id, &heartbeat("a", 0)).await.error_code, ErrorCode::UnsupportedVersion.code());
        }
        cluster.until(async || cluster.ask(1, &upgrade).await.error_code == 0).await;
        until_assigned(cluster, serving(cluster).await).await;
    });
}
