//! Tests the background work for roles, replication, the metadata log, the controller and the coordinators.

use std::sync::Arc;

use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::{
    BrokerRegistrationChangeRecord, FenceBrokerRecord, NoOpRecord, OffsetCommitValue, PartitionChangeRecord,
    RemoveTopicRecord, TransactionLogValue, WriteTxnMarkersRequest, WriteTxnMarkersResponse, transaction_log_value,
    write_txn_markers_request as request, write_txn_markers_response as response,
};
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{
    ApiKey, BrokerEpoch, Bytes, Chunks, ErrorCode, LeaderEpoch, Message, Monotonic, NodeId, Now, Offset, Timestamp,
    TopicPartition, Uuid, versioned,
};
use runtime::observation::QuorumRole;
use runtime::{CoordinatorStep, Fact, Frame, Observation, Outgoing, Route, WireMessage};

use crate::checks::background::tests::lab::{Lab, ORDERS, START_TIME_MS, orders, with};

/// The time that a follower has for catching up: two Fetch waits of 100 ms, a back-off of 100 ms, and 10 ms for its one
/// partition.
const FETCH_CYCLE_MS: u64 = 310;

/// `request.timeout.ms` in the fixture, and the longest reconnect back-off.
const REQUEST_TIMEOUT_MS: u64 = 600;
const RECONNECT_MS: u64 = 1_200;

/// Two values of `transaction_status` in `__transaction_state`.
const PREPARE_COMMIT: i8 = 2;
const COMPLETE_COMMIT: i8 = 4;

const COPY_RULE: &str = "work-done/copy";
const ROLE_RULE: &str = "work-done/role";

#[test]
fn a_broker_that_does_not_take_its_assigned_role_is_a_violation() {
    // b2 is elected, but stays a follower.
    let mut lab = Lab::new(&[]);
    lab.change_partition(with!(PartitionChangeRecord { leader: 2 }));
    lab.take_role(1, &orders(), false, 1);
    lab.assert_violation_after(0, ROLE_RULE);

    // b2 removes a log that is still assigned to it.
    let mut lab = Lab::new(&[]);
    lab.emit_event(2, Observation::LogRemoved { partition: orders() });
    lab.assert_violation_after(0, ROLE_RULE);
}

#[test]
fn a_log_that_a_duplicate_broker_opens_while_taking_over_counts_as_open() {
    let mut lab = Lab::new(&[]);
    lab.emit_event(2, Observation::ReplicaAssigned { partition: orders(), topic_id: ORDERS });
    lab.emit_event(2, Observation::ProcessStarted);
    let [start, end] = [Offset::ZERO, Offset(10)];
    lab.emit_event(
        2,
        Observation::LogOpened { partition: orders(), start, end, clean: true, producers: Some(Vec::new()) },
    );
    lab.emit_event(2, Observation::BrokerRunning { epoch: BrokerEpoch(0) });
    lab.take_role(2, &orders(), false, 0);
    commit_no_op(&mut lab);
    lab.wait_without_violation(800);
}

#[test]
fn unassigned_logs_and_deleted_directories_must_be_removed_but_stray_directories_may_stay() {
    let mut lab = Lab::new(&[]);
    lab.write_file(2, "audit-0.0123-stray/partition.metadata", 1);
    lab.wait_without_violation(800);
    lab.change_partition(with!(PartitionChangeRecord { replicas: Some(vec![1]), isr: Some(vec![1]) }));
    lab.assert_violation_after(0, "work-done/unassigned-log");

    let mut lab = Lab::new(&[("log.segment.delete.delay.ms", "700")]);
    lab.write_file(2, "audit-0.0123-delete/partition.metadata", 1);
    lab.assert_violation_after(700, "work-done/replica-directory");
}

#[test]
fn a_follower_must_catch_up_with_the_leaders_log_end_high_watermark_and_log_start() {
    let mut lab = Lab::new(&[]);
    lab.report_append(1, &orders(), 10);
    lab.assert_violation_after(FETCH_CYCLE_MS, COPY_RULE);

    let mut lab = Lab::new(&[]);
    lab.append(&[1], 10, START_TIME_MS);
    lab.report_append(2, &orders(), 10);
    lab.assert_violation_after(FETCH_CYCLE_MS, "work-done/follower-high-watermark");

    let mut lab = Lab::new(&[("log.retention.bytes", "1000000")]);
    lab.emit_event(1, Observation::LogStart { partition: orders(), from: Offset::ZERO, to: Offset(3) });
    lab.assert_violation_after(FETCH_CYCLE_MS, "work-done/follower-log-start");
}

#[test]
fn after_a_truncation_a_follower_must_still_learn_the_high_watermark() {
    let mut lab = Lab::new(&[]);
    lab.append(&[1], 10, START_TIME_MS);
    lab.wait_without_violation(20);
    let leader_epoch = LeaderEpoch(0);
    lab.emit_event(2, Observation::Truncated { partition: orders(), from: Offset(12), to: Offset(11), leader_epoch });
    lab.assert_violation_after(FETCH_CYCLE_MS, "work-done/follower-high-watermark");
}

#[test]
fn a_follower_may_stay_behind_a_leader_whose_log_ends_in_a_compacted_gap() {
    let leader_truncated_to_12 = |compacted_below| {
        let mut lab = Lab::new(&[("log.cleanup.policy", "compact")]);
        lab.report_append(1, &orders(), 14);
        lab.emit_event(1, Observation::LogCleaned { partition: orders(), end: Offset(compacted_below) });
        let leader_epoch = LeaderEpoch(0);
        lab.emit_event(
            1,
            Observation::Truncated { partition: orders(), from: Offset(15), to: Offset(12), leader_epoch },
        );
        lab
    };

    // The truncation was above the compacted offsets, so there is no gap.
    leader_truncated_to_12(11).assert_violation_after(FETCH_CYCLE_MS, COPY_RULE);
    // The leader has a segment with records that the follower lacks.
    let mut lab = leader_truncated_to_12(12);
    lab.write_segment(10, 70);
    lab.assert_violation_after(FETCH_CYCLE_MS, COPY_RULE);

    // The gap exempts the follower until the leader appends again.
    let mut lab = leader_truncated_to_12(12);
    lab.wait_without_violation(3_000);
    lab.report_append(1, &orders(), 12);
    lab.assert_violation_after(FETCH_CYCLE_MS, COPY_RULE);
}

#[test]
fn a_follower_gets_time_to_reconnect_after_a_network_fault() {
    let mut lab = Lab::new(&[]);
    lab.report_append(1, &orders(), 10);
    lab.is_link_down = true;
    lab.wait_without_violation(3_000);
    lab.is_link_down = false;
    lab.assert_violation_after(REQUEST_TIMEOUT_MS + RECONNECT_MS + FETCH_CYCLE_MS, COPY_RULE);
}

#[test]
fn a_throttled_follower_is_not_checked() {
    let mut lab = Lab::new(&[]);
    lab.configure_topic("follower.replication.throttled.replicas", "*");
    lab.report_append(1, &orders(), 10);
    lab.wait_without_violation(1_200);
    assert_eq!(lab.checker.tally().exempted.values().sum::<u64>(), 1);
}

#[test]
fn a_leader_must_commit_a_fully_replicated_batch_unless_the_isr_is_below_its_minimum() {
    let rule = "work-done/commit";
    let with_uncommitted_batch = |properties: &[(&str, &str)], isr: &[i32]| {
        let mut lab = Lab::new(properties);
        lab.report_isr(&orders(), isr);
        lab.report_append(1, &orders(), 10);
        lab.report_append(2, &orders(), 10);
        lab
    };
    with_uncommitted_batch(&[], &[1, 2]).assert_violation_after(FETCH_CYCLE_MS, rule);

    // The leader may wait 1.5 times the lag time for a replica outside the ISR.
    with_uncommitted_batch(&[("replica.lag.time.max.ms", "800")], &[1]).assert_violation_after(800 + 400, rule);
    with_uncommitted_batch(&[("replica.lag.time.max.ms", "800"), ("min.insync.replicas", "2")], &[1])
        .wait_without_violation(2_000);
}

#[test]
fn a_node_that_does_not_apply_committed_metadata_is_a_violation() {
    let mut lab = Lab::new(&[]);
    lab.emit_event(2, Observation::QuorumHighWatermark { offset: Offset(lab.metadata_end) });
    lab.wait_without_violation(800);
    lab.emit_event(2, Observation::QuorumHighWatermark { offset: Offset(lab.metadata_end + 1) });
    lab.assert_violation_after(0, "work-done/metadata-applied");
}

/// Commits an empty metadata change, which shows the checks that the controller is still making decisions.
fn commit_no_op(lab: &mut Lab) {
    lab.commit_metadata([NoOpRecord::default().into()]);
}

#[test]
fn a_metadata_snapshot_must_be_written_after_the_byte_threshold_or_the_interval() {
    let rule = "work-done/metadata-snapshot";
    let mut lab = Lab::new(&[("metadata.log.max.record.bytes.between.snapshots", "1000")]);
    lab.configure_topic("a", &"x".repeat(1_000));
    for node in [1, 2] {
        lab.emit_event(node, Observation::QuorumSnapshot { end: Offset(5), epoch: LeaderEpoch(1) });
    }
    lab.configure_topic("a", &"x".repeat(900));
    lab.wait_without_violation(800);
    lab.configure_topic("a", &"x".repeat(100));
    lab.assert_violation_after(0, rule);

    let mut lab = Lab::new(&[("metadata.log.max.snapshot.interval.ms", "500")]);
    lab.wait_without_violation(800);
    commit_no_op(&mut lab);
    lab.assert_violation_after(0, rule);
}

#[test]
fn the_oldest_metadata_snapshot_must_be_deleted_above_the_retention_bytes() {
    let mut lab = Lab::new(&[("metadata.max.retention.bytes", "100"), ("wavetank.world.upkeep.ms", "300")]);
    lab.write_file(1, "__cluster_metadata-0/00000000000000000002-0000000001.checkpoint", 50);
    lab.write_file(1, "__cluster_metadata-0/00000000000000000004-0000000001.checkpoint", 50);
    lab.wait_without_violation(1_200);
    lab.write_file(1, "__cluster_metadata-0/00000000000000000000.log", 1);
    lab.assert_violation_after(300, "work-done/metadata-retention");
}

/// b1 is the active controller. It has committed `change` for `orders/0`, and both replicas have taken their roles.
fn controller_after_change(properties: &[(&str, &str)], change: PartitionChangeRecord) -> Lab {
    let mut lab = Lab::new(properties);
    let leader = NodeId(1);
    lab.emit_event(
        1,
        Observation::QuorumState { role: QuorumRole::Leader, epoch: LeaderEpoch(1), leader, voted: leader },
    );
    for node in [1, 2] {
        lab.take_role(node, &orders(), node == change.leader, 1);
    }
    lab.change_partition(change);
    lab
}

#[test]
fn a_controller_that_can_commit_must_elect_an_available_leader() {
    let rule = "work-done/election";
    let leaderless = |properties| {
        controller_after_change(properties, with!(PartitionChangeRecord { leader: -1, isr: Some(vec![2]) }))
    };
    let mut lab = leaderless(&[]);
    lab.commit_metadata([with!(BrokerRegistrationChangeRecord { broker_id: 2, log_dirs: vec![Uuid([7; 16])] }).into()]);
    lab.assert_violation_after_repeating(0, rule, commit_no_op);

    // Without directory ids, the controller may first wait for the logs of the other replicas.
    leaderless(&[("broker.session.timeout.ms", "700")]).assert_violation_after_repeating(700, rule, commit_no_op);

    // A controller that commits nothing may have lost its quorum.
    leaderless(&[]).wait_without_violation(2_000);

    // With the only ISR member fenced, an election is due only once unclean elections are enabled.
    let fence = || with!(FenceBrokerRecord { id: 2 }).into();
    let mut lab = leaderless(&[("wavetank.world.unclean.election.ms", "400")]);
    lab.commit_metadata([fence()]);
    lab.wait_without_violation(1_200);
    commit_no_op(&mut lab);
    lab.wait_without_violation(20);
    lab.configure_topic("unclean.leader.election.enable", "true");
    lab.assert_violation_after_repeating(400, rule, commit_no_op);
}

#[test]
fn the_controller_must_elect_the_preferred_leader_once_it_is_in_sync() {
    let interval = [("leader.imbalance.check.interval.seconds", "1")];
    let mut lab = controller_after_change(&interval, with!(PartitionChangeRecord { leader: 2, isr: Some(vec![2]) }));
    lab.wait_without_violation(2_000);
    commit_no_op(&mut lab);
    lab.wait_without_violation(20);
    lab.change_partition(with!(PartitionChangeRecord { isr: Some(vec![1, 2]) }));
    lab.assert_violation_after_repeating(1_000, "work-done/preferred-leader", commit_no_op);
}

#[test]
fn the_controller_must_complete_a_reassignment_once_the_new_replicas_are_in_sync() {
    let change = with!(PartitionChangeRecord { leader: 1, isr: Some(vec![1]), adding_replicas: Some(vec![2]) });
    let mut lab = controller_after_change(&[], change);
    lab.wait_without_violation(800);
    commit_no_op(&mut lab);
    lab.wait_without_violation(20);
    lab.change_partition(with!(PartitionChangeRecord { isr: Some(vec![1, 2]) }));
    lab.assert_violation_after_repeating(0, "work-done/reassignment", commit_no_op);
}

fn coordinator_step(lab: &mut Lab, topic: &str, step: CoordinatorStep) {
    let now = Now { mono: Monotonic(0), wall: Timestamp(0) };
    lab.emit_fact(1, Fact::Coordinator { partition: TopicPartition::new(topic, 0), now, step });
}

/// The coordinator on b1 has begun to load partition 0 of this internal topic.
fn loading_coordinator(topic: &str) -> Lab {
    let mut lab = Lab::new(&[]);
    lab.create_topic(&TopicPartition::new(topic, 0), Uuid([2; 16]));
    let never = std::time::Duration::MAX;
    coordinator_step(
        &mut lab,
        topic,
        CoordinatorStep::Began { epoch: LeaderEpoch(0), lifetime: never, interval: never },
    );
    lab
}

/// The coordinator writes a record, and both brokers commit it.
fn write_and_commit_record(lab: &mut Lab, topic: &str, offset: i64, key: &'static [u8], value: Option<&impl Message>) {
    let value = value.map(|value| versioned::write(value, 0).unwrap());
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(Timestamp(0), Some(Bytes::from_static(key)), value, &[]);
    let batch = builder.build().unwrap();
    coordinator_step(lab, topic, CoordinatorStep::Wrote { base: Offset(offset), epoch: LeaderEpoch(0), batch });
    for node in [1, 2] {
        lab.report_append(node, &TopicPartition::new(topic, 0), offset);
        lab.report_high_watermark(node, &TopicPartition::new(topic, 0), offset + 1);
    }
}

#[test]
fn a_coordinator_that_stops_reading_before_it_has_loaded_is_a_violation() {
    let mut lab = loading_coordinator(OFFSETS_TOPIC);
    lab.wait_without_violation(400);
    coordinator_step(&mut lab, OFFSETS_TOPIC, CoordinatorStep::Read(Vec::new()));
    lab.assert_violation_after(0, "work-done/coordinator-load");
}

#[test]
fn committed_offsets_of_a_deleted_topic_must_get_a_tombstone() {
    // The key of an offset commit by the group "g" for `orders/0`.
    const KEY: &[u8] = b"\0\x01\0\x01g\0\x06orders\0\0\0\0";
    let after_topic_deletion = || {
        let mut lab = loading_coordinator(OFFSETS_TOPIC);
        coordinator_step(&mut lab, OFFSETS_TOPIC, CoordinatorStep::Serves);
        write_and_commit_record(&mut lab, OFFSETS_TOPIC, 0, KEY, Some(&OffsetCommitValue::default()));
        lab.wait_without_violation(800);
        lab.commit_metadata([with!(RemoveTopicRecord { topic_id: ORDERS }).into()]);
        for node in [1, 2] {
            lab.remove_file(node, "orders-0/00000000000000000000.log");
        }
        lab
    };
    after_topic_deletion().assert_violation_after(0, "work-done/offset-of-deleted-topic");

    let mut lab = after_topic_deletion();
    write_and_commit_record(&mut lab, OFFSETS_TOPIC, 1, KEY, None::<&OffsetCommitValue>);
    lab.wait_without_violation(800);
}

/// The coordinator writes a state of the transactional id "t", whose transaction includes `orders/0`.
fn write_transaction_state(lab: &mut Lab, offset: i64, transaction_status: i8) {
    let topic = with!(transaction_log_value::PartitionsSchema { topic: "orders".into(), partition_ids: vec![0] });
    let state =
        with!(TransactionLogValue { producer_id: 7, transaction_status, transaction_partitions: Some(vec![topic]) });
    write_and_commit_record(lab, TRANSACTIONS_TOPIC, offset, b"\0\0\0\x01t", Some(&state));
}

/// A transaction coordinator that has committed a PrepareCommit record.
fn prepared_commit() -> Lab {
    let mut lab = loading_coordinator(TRANSACTIONS_TOPIC);
    coordinator_step(&mut lab, TRANSACTIONS_TOPIC, CoordinatorStep::Serves);
    write_transaction_state(&mut lab, 0, PREPARE_COMMIT);
    lab
}

/// The coordinator sends WriteTxnMarkers for `orders/0`, and gets a response with this error code.
fn send_marker(lab: &mut Lab, error: ErrorCode) {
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

    lab.emit_fact(1, Fact::MessageWritten(request));
    lab.emit_fact(1, Fact::MessageRead(Arc::new(response)));
}

#[test]
fn a_coordinator_must_resend_a_marker_that_failed() {
    let mut lab = prepared_commit();
    lab.wait_without_violation(1_000);
    send_marker(&mut lab, ErrorCode::KafkaStorageError);
    lab.assert_violation_after(RECONNECT_MS + 2 * REQUEST_TIMEOUT_MS + 100, "work-done/marker");
}

#[test]
fn a_coordinator_must_retry_a_rejected_write_of_complete_commit() {
    let mut lab = prepared_commit();
    send_marker(&mut lab, ErrorCode::None);
    write_transaction_state(&mut lab, 1, COMPLETE_COMMIT);
    lab.wait_without_violation(1_600);

    let mut lab = prepared_commit();
    send_marker(&mut lab, ErrorCode::None);
    write_transaction_state(&mut lab, 1, COMPLETE_COMMIT);
    coordinator_step(&mut lab, TRANSACTIONS_TOPIC, CoordinatorStep::Refused(Offset(1)));
    lab.assert_violation_after(100, "work-done/transaction-completion");
}
