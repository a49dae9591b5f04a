//! Properties of share groups and share coordinators.

use protocol::ErrorCode;
use protocol::messages::share_fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{ShareFetchRequest, ShareFetchResponse};
use protocol::topics::SHARE_GROUPS_TOPIC;

use super::groups::own_value;
use super::rig::{Rig, Settings, effects};
use crate::admin::groups::GROUP;
use crate::admin::share_groups::{alter, describe, heartbeat, serving, share_coordinator, write};

effects! {
    level: "wavetank.share.version", second_member,
        ["1" => (ErrorCode::None, _), "0" => (ErrorCode::UnsupportedVersion, _)];
    size: "group.share.max.size", second_member,
        ["2" => (ErrorCode::None, _), "1" => (ErrorCode::GroupMaxSizeReached, _)];
    heartbeat_interval: "group.share.heartbeat.interval.ms", second_member, ["6000" => (_, 6000), "9000" => (_, 9000)];
    session: "group.share.session.timeout.ms", members_after_7_seconds, ["6000" => 0, "8000" => 1];
    assignment_interval: "group.share.assignment.interval.ms", is_assigned_after_a_second,
        ["900" => true, "1100" => false];

    lock: "group.share.record.lock.duration.ms", deliveries_in_4_seconds, ["1000" => 4, "2000" => 2];
    deliveries: "group.share.delivery.count.limit", deliveries_in_4_seconds, ["2" => 2, "3" => 3];
    window: "group.share.partition.max.record.locks", acquired_of_110, ["100" => 100, "105" => 105];
    sessions: "group.share.max.share.sessions", second_session,
        ["2" => ErrorCode::None, "1" => ErrorCode::ShareSessionLimitReached];

    min_own_session: "group.share.min.session.timeout.ms",
        async |rig| takes(rig, "session.timeout.ms", "30000").await, ["30000" => true, "30001" => false];
    max_own_session: "group.share.max.session.timeout.ms",
        async |rig| takes(rig, "session.timeout.ms", "70000").await, ["70000" => true, "69999" => false];
    min_own_heartbeat: "group.share.min.heartbeat.interval.ms",
        async |rig| takes(rig, "heartbeat.interval.ms", "2000").await, ["2000" => true, "2001" => false];
    max_own_heartbeat: "group.share.max.heartbeat.interval.ms",
        async |rig| takes(rig, "heartbeat.interval.ms", "20000").await, ["20000" => true, "19999" => false];
    min_own_assignment: "group.share.min.assignment.interval.ms",
        async |rig| takes(rig, "assignment.interval.ms", "500").await, ["500" => true, "501" => false];
    max_own_assignment: "group.share.max.assignment.interval.ms",
        async |rig| takes(rig, "assignment.interval.ms", "20000").await, ["20000" => true, "19999" => false];
    min_own_lock: "group.share.min.record.lock.duration.ms",
        async |rig| takes(rig, "record.lock.duration.ms", "2000").await, ["2000" => true, "2001" => false];
    max_own_lock: "group.share.max.record.lock.duration.ms",
        async |rig| takes(rig, "record.lock.duration.ms", "70000").await, ["70000" => true, "69999" => false];
    min_own_deliveries: "group.share.min.delivery.count.limit",
        async |rig| takes(rig, "delivery.count.limit", "3").await, ["3" => true, "4" => false];
    max_own_deliveries: "group.share.max.delivery.count.limit",
        async |rig| takes(rig, "delivery.count.limit", "20").await, ["20" => true, "19" => false];
    min_own_window: "group.share.min.partition.max.record.locks",
        async |rig| takes(rig, "partition.max.record.locks", "200").await, ["200" => true, "201" => false];
    max_own_window: "group.share.max.partition.max.record.locks",
        async |rig| takes(rig, "partition.max.record.locks", "5000").await, ["5000" => true, "4999" => false];

    write_timeout: "share.coordinator.write.timeout.ms", ms_of_a_stuck_write,
        ["1000" => 1000..1100, "2000" => 2000..2100];
    snapshots: "share.coordinator.snapshot.update.records.per.snapshot", log_start, ["2" => 3, "3" => 4];
    pruning: "share.coordinator.state.topic.prune.interval.ms", log_start, ["500" => 3, "60000" => 0];
    renewal: "share.coordinator.cold.partition.snapshot.interval.ms", log_start, ["500" => 5, "60000" => 3];
    topic_partitions: "share.coordinator.state.topic.num.partitions", state_topic,
        ["2" => ((2, _), ..), "5" => ((5, _), ..)];
    topic_replicas: "share.coordinator.state.topic.replication.factor", state_topic,
        ["2" => ((_, 2), ..), "3" => ((_, 3), ..)];
    topic_min_isr: "share.coordinator.state.topic.min.isr", state_topic, ["1" => (_, 1, _), "2" => (_, 2, _)];
    topic_segments: "share.coordinator.state.topic.segment.bytes", state_topic,
        ["2000000" => (.., 2_000_000), "3000000" => (.., 3_000_000)];
}

const SETTINGS: Settings = &[
    ("group.share.record.lock.duration.ms", "1000"),
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("share.coordinator.state.topic.prune.interval.ms", "500"),
    ("share.coordinator.snapshot.update.records.per.snapshot", "2"),
    ("broker.session.timeout.ms", "20000"),
];

/// One node whose coordinator serves before a value is set.
async fn one(rig: &Rig) {
    rig.start_nodes(1, 1, &[1], SETTINGS).await;
    serving(rig).await;
    rig.set().await;
}

/// The error code and the heartbeat interval that a second member gets.
async fn second_member(rig: &Rig) -> (ErrorCode, i32) {
    one(rig).await;
    rig.ask(1, &heartbeat("a", 0)).await;
    let response = rig.ask(1, &heartbeat("b", 0)).await;
    (ErrorCode::from_code(response.error_code), response.heartbeat_interval_ms)
}

async fn members_after_7_seconds(rig: &Rig) -> usize {
    one(rig).await;
    rig.ask(1, &heartbeat("a", 0)).await;
    rig.sleep(7_000).await;
    describe(rig, 1).await.members.len()
}

async fn is_assigned_after_a_second(rig: &Rig) -> bool {
    one(rig).await;
    rig.ask(1, &heartbeat("a", 0)).await;
    rig.sleep(1_000).await;
    !rig.ask(1, &heartbeat("b", 0)).await.assignment.expect("a member").topic_partitions.is_empty()
}

/// Whether this value is accepted as a group-level configuration.
async fn takes(rig: &Rig, key: &str, value: &str) -> bool {
    const GROUP_RESOURCE: i8 = 32;
    rig.one(&[]).await;
    rig.configure(1, GROUP_RESOURCE, &GROUP, &format!("share.{key}"), Some(value)).await == ErrorCode::None
}

/// Writes `records` records, and sets up a share group that starts at the first.
async fn queue(rig: &Rig, records: usize) {
    one(rig).await;
    alter(rig, 1, 0).await;
    for _ in 0..records {
        rig.produce(1, rig.topic_id(), 0, 1).await;
    }
}

fn fetch(rig: &Rig, member: &str, share_session_epoch: i32) -> ShareFetchRequest {
    let topic =
        FetchTopic { topic_id: rig.topic_id(), partitions: vec![FetchPartition::default()], ..Default::default() };
    ShareFetchRequest {
        group_id: Some(GROUP),
        member_id: Some(member.into()),
        share_session_epoch,
        max_wait_ms: 100,
        max_records: 500,
        batch_size: 500,
        topics: vec![topic],
        ..Default::default()
    }
}

fn acquired(response: &ShareFetchResponse) -> i64 {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.flat_map(|it| &it.acquired_records).map(|range| range.last_offset + 1 - range.first_offset).sum()
}

async fn deliveries_in_4_seconds(rig: &Rig) -> i64 {
    queue(rig, 1).await;
    let mut deliveries = 0;
    for epoch in 0..4 {
        deliveries += acquired(&rig.ask(1, &fetch(rig, "a", epoch)).await);
        rig.sleep(1_100).await;
    }
    deliveries
}

async fn acquired_of_110(rig: &Rig) -> i64 {
    queue(rig, 110).await;
    acquired(&rig.ask(1, &fetch(rig, "a", 0)).await)
}

async fn second_session(rig: &Rig) -> ErrorCode {
    queue(rig, 0).await;
    rig.ask(1, &fetch(rig, "a", 0)).await;
    ErrorCode::from_code(rig.ask(1, &fetch(rig, "b", 0)).await.error_code)
}

/// How long a state write waits while a follower of the share coordinator is paused.
async fn ms_of_a_stuck_write(rig: &Rig) -> u128 {
    rig.three(SETTINGS).await;
    alter(rig, serving(rig).await, 0).await;
    let at = share_coordinator(rig, rig.topic_id()).await;
    rig.world.pause(rig.host(if at == 3 { 2 } else { 3 }));
    rig.time(rig.ask(at, &write(rig.topic_id(), 1))).await
}

/// The log start offset of the state topic, two seconds after an initialization and four writes.
async fn log_start(rig: &Rig) -> i64 {
    queue(rig, 0).await;
    for start in 0..4 {
        rig.ask(1, &write(rig.topic_id(), start)).await;
    }
    rig.sleep(2_000).await;
    let id = rig.topic(SHARE_GROUPS_TOPIC).await.expect("the state topic").topic_id;
    rig.fetch(1, id, 5, "").await.log_start_offset
}

async fn state_topic(rig: &Rig) -> ((usize, usize), i64, i64) {
    rig.three(SETTINGS).await;
    share_coordinator(rig, rig.topic_id()).await;
    let shape = rig.shape(SHARE_GROUPS_TOPIC).await;
    let min_isr = own_value(rig, SHARE_GROUPS_TOPIC, "min.insync.replicas").await;
    (shape, min_isr, own_value(rig, SHARE_GROUPS_TOPIC, "segment.bytes").await)
}
