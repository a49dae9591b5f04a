//! The background work of nodes for the metadata, for each other, and as coordinators.

use std::sync::Arc;

use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::{
    FenceBrokerRecord, NoOpRecord, OffsetCommitValue, PartitionChangeRecord, RemoveTopicRecord, TransactionLogValue,
    WriteTxnMarkersRequest, WriteTxnMarkersResponse, transaction_log_value, write_txn_markers_request as request,
    write_txn_markers_response as response,
};
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{
    ApiKey, BrokerEpoch, Bytes, Chunks, ErrorCode, LeaderEpoch, Message, Monotonic, NodeId, Now, Offset, Timestamp,
    TopicPartition, Uuid, versioned,
};
use runtime::observation::QuorumRole;
use runtime::{CoordinatorStep, Fact, Frame, Observation, Outgoing, Route, WireMessage};

use crate::checks::background::tests::lab::{BEGINNING_MS, Lab, ORDERS, orders, with};

/// Two waits of a Fetch, the back-off, and the turn of one partition.
const FETCH_MS: u64 = 310;

const UNCOPIED: &str = "work-done/copy";
const NO_ROLE: &str = "work-done/role";

#[test]
fn a_broker_takes_each_role() {
    let mut lab = Lab::new(&[]);
    lab.change(with!(PartitionChangeRecord { leader: 2 }));
    lab.role(1, &orders(), false, 1);
    lab.breaks_after(0, NO_ROLE);

    let mut lab = Lab::new(&[]);
    lab.event(2, Observation::LogRemoved { partition: orders() });
    lab.breaks_after(0, NO_ROLE);
}

#[test]
fn a_duplicate_broker_has_the_log_whose_opening_has_made_it_the_node() {
    let mut lab = Lab::new(&[]);
    lab.event(2, Observation::ReplicaAssigned { partition: orders(), topic_id: ORDERS });
    lab.event(2, Observation::ProcessStarted);
    let [start, end] = [Offset::ZERO, Offset(10)];
    lab.event(2, Observation::LogOpened { partition: orders(), start, end, clean: true, producers: Vec::new() });
    lab.event(2, Observation::BrokerRunning { epoch: BrokerEpoch(0) });
    lab.role(2, &orders(), false, 0);
    idle(&mut lab);
    lab.wait(800);
}

#[test]
fn a_broker_removes_the_logs_that_are_not_its_own() {
    let mut lab = Lab::new(&[]);
    lab.file(2, "audit-0.0123-stray/partition.metadata", 1);
    lab.wait(800);
    lab.change(with!(PartitionChangeRecord { replicas: Some(vec![1]), isr: Some(vec![1]) }));
    lab.breaks_after(0, "work-done/unassigned-log");

    let mut lab = Lab::new(&[("log.segment.delete.delay.ms", "700")]);
    lab.file(2, "audit-0.0123-delete/partition.metadata", 1);
    lab.breaks_after(700, "work-done/replica-directory");
}

#[test]
fn a_follower_takes_records_high_watermark_and_start() {
    let mut lab = Lab::new(&[]);
    lab.appended(1, &orders(), 10);
    lab.breaks_after(FETCH_MS, UNCOPIED);

    let mut lab = Lab::new(&[]);
    lab.append(&[1], 10, BEGINNING_MS);
    lab.appended(2, &orders(), 10);
    lab.breaks_after(FETCH_MS, "work-done/follower-high-watermark");

    let mut lab = Lab::new(&[("log.retention.bytes", "1000000")]);
    lab.event(1, Observation::LogStart { partition: orders(), from: Offset::ZERO, to: Offset(3) });
    lab.breaks_after(FETCH_MS, "work-done/follower-log-start");
}

#[test]
fn a_follower_that_has_cut_its_log_needs_only_a_later_high_watermark() {
    let mut lab = Lab::new(&[]);
    lab.append(&[1], 10, BEGINNING_MS);
    lab.wait(20);
    let leader_epoch = LeaderEpoch(0);
    lab.event(2, Observation::Truncated { partition: orders(), from: Offset(12), to: Offset(11), leader_epoch });
    lab.wait(2_000);
    lab.append(&[1], 11, BEGINNING_MS);
    lab.appended(2, &orders(), 11);
    lab.breaks_after(FETCH_MS, "work-done/follower-high-watermark");
}

#[test]
fn a_follower_need_not_reach_the_end_of_a_log_that_was_cut_among_compacted_offsets() {
    let cut = |cleaned| {
        let mut lab = Lab::new(&[("log.cleanup.policy", "compact")]);
        lab.appended(1, &orders(), 14);
        lab.event(1, Observation::LogCleaned { partition: orders(), end: Offset(cleaned) });
        let leader_epoch = LeaderEpoch(0);
        lab.event(1, Observation::Truncated { partition: orders(), from: Offset(15), to: Offset(12), leader_epoch });
        lab
    };
    cut(11).breaks_after(FETCH_MS, UNCOPIED);
    let mut lab = cut(12);
    lab.segment(10, 70);
    lab.breaks_after(FETCH_MS, UNCOPIED);
    let mut lab = cut(12);
    lab.wait(3_000);
    lab.appended(1, &orders(), 12);
    lab.breaks_after(FETCH_MS, UNCOPIED);
}

#[test]
fn a_follower_has_time_to_connect_again_after_a_fault_of_its_link() {
    let mut lab = Lab::new(&[]);
    lab.appended(1, &orders(), 10);
    lab.is_cut = true;
    lab.wait(3_000);
    lab.is_cut = false;
    lab.breaks_after(600 + 1_200 + FETCH_MS, UNCOPIED);
}

#[test]
fn a_throttled_follower_is_not_checked() {
    let mut lab = Lab::new(&[]);
    lab.configure("follower.replication.throttled.replicas", "*");
    lab.appended(1, &orders(), 10);
    lab.wait(1_200);
    assert_eq!(lab.checker.tally().excused.values().sum::<u64>(), 1);
}

#[test]
fn a_leader_commits_what_enough_replicas_in_sync_have() {
    let claim = "work-done/commit";
    let uncommitted = |properties: &[(&str, &str)], isr: &[i32]| {
        let mut lab = Lab::new(properties);
        lab.isr(&orders(), isr);
        lab.appended(1, &orders(), 10);
        lab.appended(2, &orders(), 10);
        lab
    };
    uncommitted(&[], &[1, 2]).breaks_after(FETCH_MS, claim);
    uncommitted(&[("replica.lag.time.max.ms", "800")], &[1]).breaks_after(800 + 400, claim);
    uncommitted(&[("replica.lag.time.max.ms", "800"), ("min.insync.replicas", "2")], &[1]).wait(2_000);
}

#[test]
fn a_node_applies_the_committed_metadata() {
    let mut lab = Lab::new(&[]);
    lab.event(2, Observation::QuorumHighWatermark { offset: Offset(lab.metadata_end) });
    lab.wait(800);
    lab.event(2, Observation::QuorumHighWatermark { offset: Offset(lab.metadata_end + 1) });
    lab.breaks_after(0, "work-done/metadata-applied");
}

fn idle(lab: &mut Lab) {
    lab.commit([NoOpRecord::default().into()]);
}

#[test]
fn a_snapshot_is_due_by_bytes_and_by_time_when_a_batch_is_applied() {
    let claim = "work-done/metadata-snapshot";
    let mut lab = Lab::new(&[("metadata.log.max.record.bytes.between.snapshots", "1000")]);
    lab.configure("a", &"x".repeat(1_000));
    for node in [1, 2] {
        lab.event(node, Observation::QuorumSnapshot { end: Offset(5), epoch: LeaderEpoch(1) });
    }
    lab.configure("a", &"x".repeat(900));
    lab.wait(800);
    lab.configure("a", &"x".repeat(100));
    lab.breaks_after(0, claim);

    let mut lab = Lab::new(&[("metadata.log.max.snapshot.interval.ms", "500")]);
    lab.wait(800);
    idle(&mut lab);
    lab.breaks_after(0, claim);
}

#[test]
fn an_older_snapshot_goes_when_the_metadata_take_too_much_room() {
    let mut lab = Lab::new(&[("metadata.max.retention.bytes", "100"), ("wavetank.world.upkeep.ms", "300")]);
    lab.file(1, "__cluster_metadata-0/00000000000000000002-0000000001.checkpoint", 50);
    lab.file(1, "__cluster_metadata-0/00000000000000000004-0000000001.checkpoint", 50);
    lab.wait(1_200);
    lab.file(1, "__cluster_metadata-0/00000000000000000000.log", 1);
    lab.breaks_after(300, "work-done/metadata-retention");
}

/// b1 is the controller, and has changed the leader of the partition.
fn controlled(properties: &[(&str, &str)], change: PartitionChangeRecord) -> Lab {
    let mut lab = Lab::new(properties);
    let leader = NodeId(1);
    lab.event(1, Observation::QuorumState { role: QuorumRole::Leader, epoch: LeaderEpoch(1), leader, voted: leader });
    for node in [1, 2] {
        lab.role(node, &orders(), node == change.leader, 1);
    }
    lab.change(change);
    lab
}

#[test]
fn the_controller_elects_a_leader_as_far_as_it_can_commit() {
    let claim = "work-done/election";
    let leaderless =
        |properties| controlled(properties, with!(PartitionChangeRecord { leader: -1, isr: Some(vec![2]) }));
    leaderless(&[]).breaks_after_with(0, claim, idle);
    leaderless(&[]).wait(2_000);

    let fence = || with!(FenceBrokerRecord { id: 2 }).into();
    let mut lab = leaderless(&[("wavetank.world.unclean.election.ms", "400")]);
    lab.commit([fence()]);
    lab.wait(1_200);
    idle(&mut lab);
    lab.wait(20);
    lab.configure("unclean.leader.election.enable", "true");
    lab.breaks_after_with(400, claim, idle);
}

#[test]
fn the_controller_elects_a_preferred_leader_that_is_in_sync() {
    let interval = [("leader.imbalance.check.interval.seconds", "1")];
    let mut lab = controlled(&interval, with!(PartitionChangeRecord { leader: 2, isr: Some(vec![2]) }));
    lab.wait(2_000);
    idle(&mut lab);
    lab.wait(20);
    lab.change(with!(PartitionChangeRecord { isr: Some(vec![1, 2]) }));
    lab.breaks_after_with(1_000, "work-done/preferred-leader", idle);
}

#[test]
fn the_controller_ends_a_reassignment_when_the_new_replicas_are_in_sync() {
    let change = with!(PartitionChangeRecord { leader: 1, isr: Some(vec![1]), adding_replicas: Some(vec![2]) });
    let mut lab = controlled(&[], change);
    lab.wait(800);
    idle(&mut lab);
    lab.wait(20);
    lab.change(with!(PartitionChangeRecord { isr: Some(vec![1, 2]) }));
    lab.breaks_after_with(0, "work-done/reassignment", idle);
}

fn step(lab: &mut Lab, topic: &str, step: CoordinatorStep) {
    let now = Now { mono: Monotonic(0), wall: Timestamp(0) };
    lab.fact(1, Fact::Coordinator { partition: TopicPartition::new(topic, 0), now, step });
}

/// b1 has begun to load the partition of an internal topic.
fn loading(topic: &str) -> Lab {
    let mut lab = Lab::new(&[]);
    lab.create(&TopicPartition::new(topic, 0), Uuid([2; 16]));
    let never = std::time::Duration::MAX;
    step(&mut lab, topic, CoordinatorStep::Began { epoch: LeaderEpoch(0), lifetime: never, interval: never });
    lab
}

/// The coordinator writes a record, and both brokers commit it.
fn write(lab: &mut Lab, topic: &str, offset: i64, key: &'static [u8], value: Option<&impl Message>) {
    let value = value.map(|value| versioned::write(value, 0).unwrap());
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(Timestamp(0), Some(Bytes::from_static(key)), value, &[]);
    let batch = builder.build().unwrap();
    step(lab, topic, CoordinatorStep::Wrote { base: Offset(offset), epoch: LeaderEpoch(0), batch });
    for node in [1, 2] {
        lab.appended(node, &TopicPartition::new(topic, 0), offset);
        lab.high_watermark(node, &TopicPartition::new(topic, 0), offset + 1);
    }
}

#[test]
fn a_coordinator_reads_on_until_it_serves() {
    let mut lab = loading(OFFSETS_TOPIC);
    lab.wait(400);
    step(&mut lab, OFFSETS_TOPIC, CoordinatorStep::Read(Vec::new()));
    lab.breaks_after(0, "work-done/coordinator-load");
}

#[test]
fn the_offsets_of_a_deleted_topic_go() {
    const KEY: &[u8] = b"\0\x01\0\x01g\0\x06orders\0\0\0\0";
    let deleted = || {
        let mut lab = loading(OFFSETS_TOPIC);
        step(&mut lab, OFFSETS_TOPIC, CoordinatorStep::Serves);
        write(&mut lab, OFFSETS_TOPIC, 0, KEY, Some(&OffsetCommitValue::default()));
        lab.wait(800);
        lab.commit([with!(RemoveTopicRecord { topic_id: ORDERS }).into()]);
        for node in [1, 2] {
            lab.remove(node, "orders-0/00000000000000000000.log");
        }
        lab
    };
    deleted().breaks_after(0, "work-done/offset-of-deleted-topic");

    let mut lab = deleted();
    write(&mut lab, OFFSETS_TOPIC, 1, KEY, None::<&OffsetCommitValue>);
    lab.wait(800);
}

fn write_state(lab: &mut Lab, offset: i64, transaction_status: i8) {
    let topic = with!(transaction_log_value::PartitionsSchema { topic: "orders".into(), partition_ids: vec![0] });
    let state =
        with!(TransactionLogValue { producer_id: 7, transaction_status, transaction_partitions: Some(vec![topic]) });
    write(lab, TRANSACTIONS_TOPIC, offset, b"\0\0\0\x01t", Some(&state));
}

fn decided() -> Lab {
    let mut lab = loading(TRANSACTIONS_TOPIC);
    step(&mut lab, TRANSACTIONS_TOPIC, CoordinatorStep::Serves);
    write_state(&mut lab, 0, 2);
    lab
}

/// The coordinator sends the marker, and gets this response.
fn mark(lab: &mut Lab, error: ErrorCode) {
    let message = |body: Chunks, is_answer| {
        let frame = Frame { api: ApiKey::WriteTxnMarkers, is_answer, bytes: 0 };
        WireMessage::new(&Outgoing::new(frame, 1, 1, &body), Route::default(), lab.now.0)
    };
    let topic = with!(request::WritableTxnMarkerTopic { name: "orders".into(), partition_indexes: vec![0] });
    let marker = with!(request::WritableTxnMarker { producer_id: 7, topics: vec![topic] });
    let request =
        Arc::new(message(with!(WriteTxnMarkersRequest { markers: vec![marker] }).to_chunks(1).unwrap(), false));
    let result = with!(response::WritableTxnMarkerPartitionResult { partition_index: 0, error_code: error.code() });
    let topic = with!(response::WritableTxnMarkerTopicResult { name: "orders".into(), partitions: vec![result] });
    let marker = with!(response::WritableTxnMarkerResult { producer_id: 7, topics: vec![topic] });
    let mut response = message(with!(WriteTxnMarkersResponse { markers: vec![marker] }).to_chunks(1).unwrap(), true);
    response.request = Some(Arc::clone(&request));
    lab.fact(1, Fact::MessageWritten(request));
    lab.fact(1, Fact::MessageRead(Arc::new(response)));
}

#[test]
fn a_marker_is_sent_until_it_is_confirmed() {
    let mut lab = decided();
    lab.wait(1_000);
    mark(&mut lab, ErrorCode::KafkaStorageError);
    lab.breaks_after(1_200 + 2 * 600 + 100, "work-done/marker");
}

#[test]
fn a_transaction_with_all_markers_is_completed_also_after_a_refusal() {
    let mut lab = decided();
    mark(&mut lab, ErrorCode::None);
    write_state(&mut lab, 1, 4);
    lab.wait(1_600);

    let mut lab = decided();
    mark(&mut lab, ErrorCode::None);
    write_state(&mut lab, 1, 4);
    step(&mut lab, TRANSACTIONS_TOPIC, CoordinatorStep::Refused(Offset(1)));
    lab.breaks_after(100, "work-done/transaction-completion");
}
