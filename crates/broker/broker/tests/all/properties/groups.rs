//! Properties of groups and their offsets.

use protocol::messages::consumer_group_describe_response::DescribedGroup;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, JoinGroupRequest,
    OffsetCommitRequest,
};
use protocol::{Bytes, ErrorCode};
use runtime::Observation;
use world::ProcessFault;

use super::rig::{Rig, Settings, TOPIC_RESOURCE, effects};
use crate::admin::cluster::TOPIC;
use crate::admin::coordinators::{commit, committed};
use crate::admin::groups::{GROUP, coordinator};

effects! {
    initial_delay: "group.initial.rebalance.delay.ms", ms_of_first_join, ["0" => ..100, "500" => 500..600];
    min_session: "group.min.session.timeout.ms", second_join,
        ["10000" => ErrorCode::None, "10001" => ErrorCode::InvalidSessionTimeout];
    max_session: "group.max.session.timeout.ms", second_join,
        ["10000" => ErrorCode::None, "9999" => ErrorCode::InvalidSessionTimeout];
    classic_size: "group.max.size", second_join, ["2" => ErrorCode::None, "1" => ErrorCode::GroupMaxSizeReached];

    protocols: "group.coordinator.rebalance.protocols", second_consumer,
        ["classic,consumer" => (ErrorCode::None, _), "classic" => (ErrorCode::UnsupportedVersion, _)];
    consumer_size: "group.consumer.max.size", second_consumer,
        ["2" => (ErrorCode::None, _), "1" => (ErrorCode::GroupMaxSizeReached, _)];
    heartbeat_interval: "group.consumer.heartbeat.interval.ms", second_consumer,
        ["6000" => (_, 6000), "9000" => (_, 9000)];
    session: "group.consumer.session.timeout.ms", ms_until_group_is_empty, ["6000" => 6000..6100, "9000" => 9000..9100];
    assignment_interval: "group.consumer.assignment.interval.ms", ms_until_second_assignment,
        ["2000" => 1900..2100, "5000" => 4900..5100];
    regex_refresh: "group.consumer.regex.refresh.interval.ms", writes_of_a_stable_group,
        ["10000" => 1.., "600000" => 0];
    assignors: "group.consumer.assignors", assigns_ranges,
        ["uniform,range" => false, "org.apache.kafka.coordinator.group.assignor.RangeAssignor,uniform" => true];
    migration: "group.consumer.migration.policy", classic_joins_consumers,
        ["upgrade" => ErrorCode::None, "DISABLED" => ErrorCode::InconsistentGroupProtocol];

    min_own_session: "group.consumer.min.session.timeout.ms", async |rig| takes(rig, "session.timeout", "30000").await,
        ["30000" => true, "30001" => false];
    max_own_session: "group.consumer.max.session.timeout.ms", async |rig| takes(rig, "session.timeout", "70000").await,
        ["70000" => true, "69999" => false];
    min_own_heartbeat: "group.consumer.min.heartbeat.interval.ms",
        async |rig| takes(rig, "heartbeat.interval", "2000").await, ["2000" => true, "2001" => false];
    max_own_heartbeat: "group.consumer.max.heartbeat.interval.ms",
        async |rig| takes(rig, "heartbeat.interval", "20000").await, ["20000" => true, "19999" => false];
    min_own_assignment: "group.consumer.min.assignment.interval.ms",
        async |rig| takes(rig, "assignment.interval", "500").await, ["500" => true, "501" => false];
    max_own_assignment: "group.consumer.max.assignment.interval.ms",
        async |rig| takes(rig, "assignment.interval", "20000").await, ["20000" => true, "19999" => false];

    commit_timeout: "offsets.commit.timeout.ms", ms_of_a_stuck_commit, ["1000" => 1000..1100, "3000" => 3000..3100];
    metadata_size: "offset.metadata.max.bytes", commit_with_metadata,
        ["100" => ErrorCode::None, "99" => ErrorCode::OffsetMetadataTooLarge];
    retention: "offsets.retention.minutes", offset_after_a_minute, ["1" => -1, "2" => 7];
    retention_checks: "offsets.retention.check.interval.ms", offset_after_a_minute, ["1000" => -1, "600000" => 7];
    load_buffer: "offsets.load.buffer.size", disk_operations_of_a_start, ["200" => 280.., "100000" => ..220];
    topic_partitions: "offsets.topic.num.partitions", offsets_topic, ["2" => ((2, _), _), "5" => ((5, _), _)];
    topic_replicas: "offsets.topic.replication.factor", offsets_topic, ["1" => ((_, 1), _), "3" => ((_, 3), _)];
    topic_segments: "offsets.topic.segment.bytes", offsets_topic,
        ["2000000" => (_, 2_000_000), "3000000" => (_, 3_000_000)];
}

/// Waits until the coordinator serves, and returns it.
async fn serving(rig: &Rig) -> i32 {
    let at = coordinator(rig, 1).await;
    rig.until(async || committed(rig, at).await.is_ok()).await;
    at
}

/// One node whose coordinator serves before a value is set.
async fn one(rig: &Rig, settings: Settings<'_>) {
    rig.start_nodes(1, 1, &[1], settings).await;
    serving(rig).await;
    rig.set().await;
}

/// A new member of the classic protocol joins, with a session of 10 s.
async fn join(rig: &Rig) -> ErrorCode {
    // A subscription of version 0, without topics and user data.
    let metadata = Bytes::from_static(&[0, 0, 0, 0, 0, 0, 255, 255, 255, 255]);
    let request = JoinGroupRequest {
        group_id: GROUP,
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 1_000,
        protocol_type: "consumer".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "range".into(), metadata, ..Default::default() }],
        ..Default::default()
    };
    let connection = rig.channels[0].connection().await.expect("a connection");
    // From version 4 on, a new member needs a second request with its member id.
    ErrorCode::from_code(connection.send_version(&request, 3).await.expect("a response").error_code)
}

async fn ms_of_first_join(rig: &Rig) -> u128 {
    one(rig, &[]).await;
    rig.time(join(rig)).await
}

async fn second_join(rig: &Rig) -> ErrorCode {
    one(rig, &[]).await;
    join(rig).await;
    join(rig).await
}

fn joining(member: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: GROUP,
        member_id: member.into(),
        rebalance_timeout_ms: 60_000,
        subscribed_topic_names: Some(vec![TOPIC.into()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    }
}

async fn heartbeat(rig: &Rig, joined: &ConsumerGroupHeartbeatResponse) {
    let member_id = joined.member_id.clone().expect("an id");
    let member_epoch = joined.member_epoch;
    let request = ConsumerGroupHeartbeatRequest { group_id: GROUP, member_id, member_epoch, ..Default::default() };
    assert_eq!(rig.ask(1, &request).await.error_code, 0);
}

async fn describe(rig: &Rig) -> DescribedGroup {
    rig.ask(1, &ConsumerGroupDescribeRequest { group_ids: vec![GROUP], ..Default::default() }).await.groups.remove(0)
}

/// The outcome for a second member, and the time between its heartbeats.
async fn second_consumer(rig: &Rig) -> (ErrorCode, i32) {
    one(rig, &[]).await;
    rig.ask(1, &joining("a")).await;
    let response = rig.ask(1, &joining("b")).await;
    (ErrorCode::from_code(response.error_code), response.heartbeat_interval_ms)
}

async fn ms_until_group_is_empty(rig: &Rig) -> u128 {
    one(rig, &[("group.consumer.min.session.timeout.ms", "6000")]).await;
    rig.ask(1, &joining("a")).await;
    rig.time(rig.until(async || describe(rig).await.members.is_empty())).await
}

async fn ms_until_second_assignment(rig: &Rig) -> u128 {
    one(rig, &[]).await;
    let first = rig.ask(1, &joining("a")).await.member_epoch;
    let second = rig.ask(1, &joining("b")).await;
    let is_assigned = async || {
        heartbeat(rig, &second).await;
        describe(rig).await.assignment_epoch > first
    };
    rig.time(rig.until(is_assigned)).await
}

/// The writes in 15 s for a member that subscribes by a pattern. Each refresh records its result.
async fn writes_of_a_stable_group(rig: &Rig) -> usize {
    one(rig, &[]).await;
    let subscribed_topic_names = None;
    let subscribed_topic_regex = Some("nothing.*".into());
    let request = ConsumerGroupHeartbeatRequest { subscribed_topic_names, subscribed_topic_regex, ..joining("a") };
    rig.ask(1, &request).await;
    rig.sleep(2_000).await;
    let member = rig.ask(1, &request).await;
    let later = async {
        rig.sleep(15_000).await;
        heartbeat(rig, &member).await;
        rig.sleep(500).await;
    };
    rig.events(later).await.iter().filter(|event| matches!(event.what, Observation::Appended { .. })).count()
}

async fn assigns_ranges(rig: &Rig) -> bool {
    one(rig, &[]).await;
    rig.ask(1, &joining("a")).await;
    describe(rig).await.assignor_name.as_str() == "range"
}

async fn classic_joins_consumers(rig: &Rig) -> ErrorCode {
    one(rig, &[]).await;
    rig.ask(1, &joining("a")).await;
    join(rig).await
}

/// Whether this value is accepted as a group-level configuration.
async fn takes(rig: &Rig, key: &str, value: &str) -> bool {
    const GROUP_RESOURCE: i8 = 32;
    rig.one(&[]).await;
    rig.configure(1, GROUP_RESOURCE, &GROUP, &format!("consumer.{key}.ms"), Some(value)).await == ErrorCode::None
}

/// How long an offset commit waits while a follower of the coordinator is paused.
async fn ms_of_a_stuck_commit(rig: &Rig) -> u128 {
    rig.three(&[("offsets.topic.replication.factor", "3"), ("broker.session.timeout.ms", "20000")]).await;
    let at = serving(rig).await;
    rig.world.pause(rig.host(if at == 3 { 2 } else { 3 }));
    rig.time(commit(rig, at, rig.topic_id(), 7)).await
}

async fn commit_with_metadata(rig: &Rig) -> ErrorCode {
    one(rig, &[]).await;
    let committed_metadata = Some("m".repeat(100).into());
    let partitions = vec![OffsetCommitRequestPartition { committed_metadata, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { topic_id: rig.topic_id(), partitions, ..Default::default() }];
    let response = rig.ask(1, &OffsetCommitRequest { group_id: GROUP, topics, ..Default::default() }).await;
    ErrorCode::from_code(response.topics[0].partitions[0].error_code)
}

async fn offset_after_a_minute(rig: &Rig) -> i64 {
    one(rig, &[("offsets.retention.minutes", "1"), ("offsets.retention.check.interval.ms", "1000")]).await;
    commit(rig, 1, rig.topic_id(), 7).await;
    rig.sleep(62_000).await;
    committed(rig, 1).await.expect("an offset or none")
}

/// The number of disk operations that a restarted node needs to load 200 commits.
async fn disk_operations_of_a_start(rig: &Rig) -> u64 {
    one(rig, &[]).await;
    for offset in 1..=200 {
        commit(rig, 1, rig.topic_id(), offset).await;
    }
    rig.world.apply(ProcessFault::Kill(rig.host(1)));
    let before = rig.world.counters().disk_ops;
    rig.start(1);
    rig.until(async || committed(rig, 1).await == Ok(200)).await;
    rig.world.counters().disk_ops - before
}

/// The numeric value of a topic-level configuration of an internal topic.
pub async fn own_value(rig: &Rig, topic: &str, key: &str) -> i64 {
    rig.described(1, TOPIC_RESOURCE, topic, key).await.value.expect("a value").parse().expect("a number")
}

/// The partition count, replication factor and segment size of the offsets topic.
async fn offsets_topic(rig: &Rig) -> ((usize, usize), i64) {
    rig.three(&[]).await;
    serving(rig).await;
    (rig.shape("__consumer_offsets").await, own_value(rig, "__consumer_offsets", "segment.bytes").await)
}
