//! Tests of the rules for transactions. The transactional id is `t`, and its producer id is 7.

use std::ops::Range;

use protocol::messages::{EndTxnRequest, EndTxnResponse, WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{ErrorCode, LeaderEpoch, Offset, versioned};
use runtime::observation::ReplicaRole;
use runtime::{Fact, Hindrance, Observation};

use crate::checks::requests::tests::damage::restart_with_corrupt_file;
use crate::checks::requests::tests::lab::{
    Lab, ORDERS, TIMEOUT_MS, assert_rule, commit_marker, partition, record_key, record_value, transactional_batch,
};
use crate::checks::requests::tests::labels::*;

const ONGOING: i8 = 1;
const PREPARE_COMMIT: i8 = 2;
const PREPARE_ABORT: i8 = 3;
const COMPLETE_COMMIT: i8 = 4;

/// The coordinator writes a transaction state with these partitions of `orders`, and a timeout of 500 ms.
fn write_state(lab: &mut Lab, status: i8, epoch: ProducerEpoch, partitions: &[i32]) {
    write_state_with_age(lab, status, epoch, partitions, 0..0);
}

/// Like [`write_state`]. `age` has the transaction's start time and last update time, in ms of the coordinator's wall
/// clock.
fn write_state_with_age(
    lab: &mut Lab,
    transaction_status: i8,
    ProducerEpoch(producer_epoch): ProducerEpoch,
    partitions: &[i32],
    age: Range<i64>,
) {
    let topic =
        m!(transaction_log_value::PartitionsSchema { topic: ORDERS.into(), partition_ids: partitions.to_vec() });
    let state = m!(TransactionLogValue {
        producer_id: 7,
        producer_epoch,
        transaction_status,
        transaction_timeout_ms: 500,
        transaction_last_update_timestamp_ms: age.end,
        transaction_start_timestamp_ms: age.start,
        transaction_partitions: Some(vec![topic]),
    });
    lab.append_record(TRANSACTIONS_TOPIC, record_key(TRANSACTION_RECORD, &["t"]), Some(record_value(&state)));
}

/// The node is the coordinator, and has committed an Ongoing transaction with producer epoch 3.
fn open_transaction(lab: &mut Lab) {
    lab.become_coordinator(TRANSACTIONS_TOPIC);
    write_state(lab, ONGOING, ProducerEpoch(3), &[0]);
    lab.commit_log(TRANSACTIONS_TOPIC);
}

/// An EndTxn request that commits, and a response that returns `next_epoch`.
fn end_txn(
    ProducerEpoch(producer_epoch): ProducerEpoch,
    error: ErrorCode,
    ProducerEpoch(next_epoch): ProducerEpoch,
) -> (EndTxnRequest, EndTxnResponse) {
    (
        m!(EndTxnRequest { transactional_id: "t".into(), producer_id: 7, producer_epoch, committed: true }),
        m!(EndTxnResponse { error_code: error.code(), producer_id: 7, producer_epoch: next_epoch }),
    )
}

/// After an EndTxn, the coordinator writes PrepareCommit with producer epoch 4. `is_committed` says whether the high
/// watermark passes that record.
fn prepare_commit(lab: &mut Lab, is_committed: bool) {
    open_transaction(lab);
    lab.read_request(&end_txn(ProducerEpoch(3), ErrorCode::None, ProducerEpoch(4)).0);
    write_state(lab, PREPARE_COMMIT, ProducerEpoch(4), &[0]);
    if is_committed {
        lab.commit_log(TRANSACTIONS_TOPIC);
    }
}

#[test]
fn concurrent_transactions_must_not_persist_once_the_completed_state_is_committed() {
    for (is_committed, ms) in [(false, 2_000), (true, 1_000)] {
        assert_rule("answered-in-time/idle-transactional-id", |lab, violate| {
            prepare_commit(lab, RECORD_COMMITTED);
            lab.receive_response(write_txn_markers(CoordinatorEpoch(1), ErrorCode::None));
            write_state(lab, COMPLETE_COMMIT, ProducerEpoch(4), &[]);
            if violate || is_committed {
                lab.commit_log(TRANSACTIONS_TOPIC);
            }
            lab.serve_at_once(end_txn(ProducerEpoch(4), ErrorCode::ConcurrentTransactions, ProducerEpoch(-1)));
            lab.wait_ms(if violate { 1_100 } else { ms });
            lab.serve_at_once(end_txn(ProducerEpoch(4), ErrorCode::ConcurrentTransactions, ProducerEpoch(-1)));
        });
    }
}

#[test]
fn a_transaction_record_must_be_a_valid_successor_in_state_epoch_and_partitions() {
    let step = |lab: &mut Lab, status: i8, epoch: i16, partitions: &[i32]| {
        open_transaction(lab);
        write_state(lab, status, ProducerEpoch(epoch), partitions);
    };
    assert_rule("epoch-steps/transaction-state", |lab, violate| {
        step(lab, if violate { COMPLETE_COMMIT } else { ONGOING }, 3, &[0])
    });
    assert_rule("epoch-steps/producer-epoch", |lab, violate| step(lab, ONGOING, if violate { 4 } else { 3 }, &[0]));
    assert_rule("epoch-steps/transaction-partitions", |lab, violate| {
        step(lab, ONGOING, 3, if violate { &[1] } else { &[0, 1] })
    });
}

#[test]
fn a_transactional_id_may_restart_with_a_new_producer_id_only_if_all_its_records_were_lost() {
    let start_over = |lab: &mut Lab, compacted: i64, producer_id: i64| {
        prepare_commit(lab, RECORD_COMMITTED);
        lab.compact_then_truncate(TRANSACTIONS_TOPIC, CompactBelow(compacted), TruncateTo(1));
        lab.append_record(
            TRANSACTIONS_TOPIC,
            record_key(TRANSACTION_RECORD, &["t"]),
            Some(record_value(&m!(TransactionLogValue { producer_id }))),
        );
    };
    let rule = "epoch-steps/transaction-state";
    assert_rule(rule, |lab, violate| start_over(lab, if violate { 1 } else { 2 }, 8));
    assert_rule(rule, |lab, violate| start_over(lab, 2, if violate { 7 } else { 8 }));
}

#[test]
fn a_transaction_may_be_committed_only_on_an_end_txn_with_the_current_epoch() {
    assert_rule("stale-refused/unasked-end", |lab, violate| {
        open_transaction(lab);
        lab.read_request(&end_txn(ProducerEpoch(if violate { 2 } else { 3 }), ErrorCode::None, ProducerEpoch(4)).0);
        write_state(lab, PREPARE_COMMIT, ProducerEpoch(4), &[0]);
    });
}

#[test]
fn a_transaction_must_not_be_aborted_before_its_timeout() {
    assert_rule("valid-accepted/transaction-aborted", |lab, violate| {
        open_transaction(lab);
        lab.wait_ms(if violate { 497 } else { 500 });
        write_state(lab, PREPARE_ABORT, ProducerEpoch(4), &[0]);
    });
}

#[test]
fn a_timed_out_transaction_must_be_aborted_within_one_cleanup_interval() {
    assert_rule("answered-in-time/transaction-timeout", |lab, violate| {
        open_transaction(lab);
        lab.wait_ms(500 + TIMEOUT_MS + (if violate { 51 } else { 49 }));
    });
}

#[test]
fn a_transaction_keeps_its_start_time_across_a_coordinator_with_a_corrupt_log() {
    // The violations: the abort comes 3 ms early; the record has a new start time; the record has a new producer epoch.
    for violating_case in [(3, 0, 197), (3, 300, 200), (4, 0, 200)] {
        assert_rule("valid-accepted/transaction-aborted", |lab, violate| {
            let (epoch, began_ms, rest_ms) = if violate { violating_case } else { (3, 0, 200) };
            open_transaction(lab);
            lab.wait_ms(300);
            restart_with_corrupt_file(lab, TRANSACTIONS_TOPIC, "0.log");
            lab.become_leader(TRANSACTIONS_TOPIC, LeaderEpoch(2));
            write_state_with_age(lab, ONGOING, ProducerEpoch(epoch), &[0, 1], began_ms..300);
            lab.node = 2;
            let partition = partition(TRANSACTIONS_TOPIC);
            let base = Offset(1);
            let leader_epoch = LeaderEpoch(2);
            lab.emit_event(Observation::Appended { partition, base, last: base, leader_epoch, crc: 0, producer: None });
            lab.become_leader(TRANSACTIONS_TOPIC, LeaderEpoch(3));
            lab.wait_ms(rest_ms);
            write_state(lab, PREPARE_ABORT, ProducerEpoch(epoch + 1), &[0, 1]);
        });
    }
}

#[test]
fn a_wrong_clock_exempts_an_early_abort_only_if_it_made_the_transaction_look_timed_out() {
    let rule = "valid-accepted/transaction-aborted";
    let jump = |lab: &mut Lab, ms: i64| {
        lab.emit_fact(Fact::Hindered { by: Hindrance::ClockJump, begins: true });
        lab.emit_fact(Fact::ClockSet { before_ns: 0, after_ns: ms * 1_000_000, drift_ppm: 0 });
    };

    // The violations: the clock jumped before the transaction; it jumped backwards; the record shows an age below 500
    // ms.
    for violating_case in [(500, 0, 500), (0, -500, 500), (0, 500, 499)] {
        assert_rule(rule, |lab, violate| {
            let (before_ms, during_ms, age_ms) = if violate { violating_case } else { (0, 500, 500) };
            jump(lab, before_ms);
            lab.wait_ms(51);
            open_transaction(lab);
            jump(lab, during_ms);
            write_state_with_age(lab, PREPARE_ABORT, ProducerEpoch(4), &[0], 0..age_ms);
        });
    }

    // Another coordinator takes over. The abort is exempted only if the first coordinator's clock stayed wrong.
    assert_rule(rule, |lab, violate| {
        lab.emit_fact(Fact::Hindered {
            by: if violate { Hindrance::WallClock } else { Hindrance::ClockJump },
            begins: true,
        });
        lab.emit_fact(Fact::Hindered { by: Hindrance::WallClock, begins: false });
        open_transaction(lab);
        let last = lab.log(TRANSACTIONS_TOPIC).end.plus(-1);
        lab.node = 2;
        lab.truncate_and_replicate(TRANSACTIONS_TOPIC, LeaderEpoch(1), TruncateTo(0), Offset(last.0));
        lab.become_leader(TRANSACTIONS_TOPIC, LeaderEpoch(2));
        write_state_with_age(lab, PREPARE_ABORT, ProducerEpoch(4), &[0], 0..500);
    });

    // On a clock with double speed, the timeout expires after 250 ms. A slow clock never justifies an early abort.
    for violating_case in [(1_000_000, 248), (-500_000, 497)] {
        assert_rule(rule, |lab, violate| {
            let (drift_ppm, ms) = if violate { violating_case } else { (1_000_000, 250) };
            lab.set_clock_drift_ppm(drift_ppm);
            open_transaction(lab);
            lab.wait_ms(ms);
            write_state_with_age(lab, PREPARE_ABORT, ProducerEpoch(4), &[0], 0..500);
        });
    }
}

#[test]
fn only_the_coordinator_may_accept_end_txn() {
    assert_rule("stale-refused/not-coordinator", |lab, violate| {
        prepare_commit(lab, RECORD_COMMITTED);
        lab.take_role(
            TRANSACTIONS_TOPIC,
            if violate { ReplicaRole::Follower } else { ReplicaRole::Leader },
            LeaderEpoch(2),
        );
        lab.serve_at_once(end_txn(ProducerEpoch(3), ErrorCode::None, ProducerEpoch(4)));
    });
}

#[test]
fn end_txn_may_be_acknowledged_only_when_its_record_is_committed() {
    assert_rule("committed-first/transaction-response", |lab, violate| {
        prepare_commit(lab, !violate);
        lab.serve_at_once(end_txn(ProducerEpoch(3), ErrorCode::None, ProducerEpoch(4)));
    });
}

#[test]
fn end_txn_must_be_fenced_exactly_if_its_producer_epoch_is_stale() {
    assert_rule("stale-refused/transaction-request", |lab, violate| {
        prepare_commit(lab, RECORD_COMMITTED);
        lab.serve_at_once(end_txn(ProducerEpoch(if violate { 2 } else { 3 }), ErrorCode::None, ProducerEpoch(4)));
    });
    assert_rule("valid-accepted/present-producer", |lab, violate| {
        open_transaction(lab);
        lab.serve_at_once(end_txn(
            ProducerEpoch(if violate { 3 } else { 2 }),
            ErrorCode::ProducerFenced,
            ProducerEpoch(-1),
        ));
    });
}

#[test]
fn end_txn_must_return_the_bumped_producer_epoch() {
    assert_rule("epoch-steps/end-txn-epoch", |lab, violate| {
        prepare_commit(lab, RECORD_COMMITTED);
        lab.serve_at_once(end_txn(ProducerEpoch(3), ErrorCode::None, ProducerEpoch(if violate { 3 } else { 4 })));
    });
}

#[test]
fn a_retry_with_the_previous_producer_id_is_valid_if_a_version_0_record_could_not_store_that_id() {
    // Producer 7 has exhausted its epochs, and gets the id 8 in a record that has no previous producer id.
    let repeat = |lab: &mut Lab, version: i16, producer_id: i64, epoch: i16| {
        lab.become_coordinator(TRANSACTIONS_TOPIC);
        write_state(lab, PREPARE_COMMIT, ProducerEpoch(i16::MAX), &[]);
        lab.commit_log(TRANSACTIONS_TOPIC);
        let state = m!(TransactionLogValue { producer_id: 8, transaction_status: COMPLETE_COMMIT });
        lab.append_record(
            TRANSACTIONS_TOPIC,
            record_key(TRANSACTION_RECORD, &["t"]),
            Some(versioned::write(&state, version).unwrap()),
        );
        lab.commit_log(TRANSACTIONS_TOPIC);
        let (request, response) = end_txn(ProducerEpoch(epoch), ErrorCode::None, ProducerEpoch(0));
        lab.serve_at_once((EndTxnRequest { producer_id, ..request }, EndTxnResponse { producer_id: 8, ..response }));
    };
    let rule = "stale-refused/transaction-request";
    assert_rule(rule, |lab, violate| repeat(lab, if violate { 1 } else { 0 }, 7, 32766));
    assert_rule(rule, |lab, violate| repeat(lab, 0, if violate { 6 } else { 7 }, 32766));
    assert_rule(rule, |lab, violate| repeat(lab, 0, 7, if violate { 32765 } else { 32766 }));
}

#[test]
fn a_coordinator_must_know_the_previous_producer_id_if_it_wrote_the_record_or_the_record_stores_it() {
    // Producer 7 has become 8, and the coordinator of this leader epoch refuses a retried EndTxn of producer 7.
    let refuse_retry = |lab: &mut Lab, version: i16, leader_epoch: i32| {
        lab.become_coordinator(TRANSACTIONS_TOPIC);
        write_state(lab, PREPARE_COMMIT, ProducerEpoch(i16::MAX), &[]);
        lab.commit_log(TRANSACTIONS_TOPIC);
        let previous_producer_id = if version == 0 { -1 } else { 7 };
        let state =
            m!(TransactionLogValue { producer_id: 8, previous_producer_id, transaction_status: COMPLETE_COMMIT });
        lab.append_record(
            TRANSACTIONS_TOPIC,
            record_key(TRANSACTION_RECORD, &["t"]),
            Some(versioned::write(&state, version).unwrap()),
        );
        lab.commit_log(TRANSACTIONS_TOPIC);
        if leader_epoch > 1 {
            lab.become_leader(TRANSACTIONS_TOPIC, LeaderEpoch(leader_epoch));
        }
        lab.serve_at_once(end_txn(ProducerEpoch(32766), ErrorCode::InvalidProducerIdMapping, ProducerEpoch(-1)));
    };
    let rule = "valid-accepted/present-producer";
    assert_rule(rule, |lab, violate| refuse_retry(lab, 0, if violate { 1 } else { 2 }));
    assert_rule(rule, |lab, violate| refuse_retry(lab, if violate { 1 } else { 0 }, 2));
}

/// A WriteTxnMarkers request with a commit marker for `orders` in producer epoch 4, and its response.
fn write_txn_markers(
    CoordinatorEpoch(coordinator_epoch): CoordinatorEpoch,
    error: ErrorCode,
) -> (WriteTxnMarkersRequest, WriteTxnMarkersResponse) {
    let topic =
        m!(write_txn_markers_request::WritableTxnMarkerTopic { name: ORDERS.into(), partition_indexes: vec![0] });
    let marker = m!(write_txn_markers_request::WritableTxnMarker {
        producer_id: 7,
        producer_epoch: 4,
        transaction_result: true,
        topics: vec![topic],
        coordinator_epoch,
    });
    let partitions =
        vec![m!(write_txn_markers_response::WritableTxnMarkerPartitionResult { error_code: error.code() })];
    let topics = vec![m!(write_txn_markers_response::WritableTxnMarkerTopicResult { name: ORDERS.into(), partitions })];
    let result = m!(write_txn_markers_response::WritableTxnMarkerResult { producer_id: 7, topics });
    (m!(WriteTxnMarkersRequest { markers: vec![marker] }), m!(WriteTxnMarkersResponse { markers: vec![result] }))
}

#[test]
fn a_marker_may_be_sent_only_when_the_prepare_record_is_committed() {
    assert_rule("committed-first/marker-sent", |lab, violate| {
        prepare_commit(lab, !violate);
        lab.send_request(&write_txn_markers(CoordinatorEpoch(1), ErrorCode::None).0);
    });

    // The commit counts in a later epoch of the same broker too.
    assert_rule("committed-first/marker-sent", |lab, violate| {
        prepare_commit(lab, !RECORD_COMMITTED);
        lab.become_leader(TRANSACTIONS_TOPIC, LeaderEpoch(2));
        if !violate {
            lab.commit_log(TRANSACTIONS_TOPIC);
        }
        lab.send_request(&write_txn_markers(CoordinatorEpoch(1), ErrorCode::None).0);
    });
}

#[test]
fn a_marker_must_carry_the_current_coordinator_epoch() {
    assert_rule("epoch-steps/coordinator-epoch", |lab, violate| {
        prepare_commit(lab, RECORD_COMMITTED);
        lab.send_request(&write_txn_markers(CoordinatorEpoch(if violate { 0 } else { 1 }), ErrorCode::None).0);
    });
}

#[test]
fn a_transaction_may_be_completed_only_after_its_markers_are_acknowledged() {
    assert_rule("committed-first/transaction-complete", |lab, violate| {
        prepare_commit(lab, RECORD_COMMITTED);
        lab.receive_response(write_txn_markers(
            CoordinatorEpoch(1),
            if violate { ErrorCode::RequestTimedOut } else { ErrorCode::None },
        ));
        write_state(lab, COMPLETE_COMMIT, ProducerEpoch(4), &[]);
    });
}

#[test]
fn a_transactional_batch_may_be_appended_only_after_verification_of_its_producer_epoch() {
    assert_rule("committed-first/verification", |lab, violate| {
        lab.lead_orders(Batches(0));
        lab.confirm_transaction(ORDERS, ProducerEpoch(if violate { 2 } else { 3 }));
        lab.append(ORDERS, transactional_batch(ProducerEpoch(3), Sequence(0)));
    });
}

#[test]
fn a_marker_may_be_acknowledged_only_when_it_is_committed() {
    assert_rule("committed-first/marker-confirmed", |lab, violate| {
        lab.lead_orders(Batches(0));
        lab.append(ORDERS, commit_marker(ProducerEpoch(4), CoordinatorEpoch(1)));
        if !violate {
            lab.commit_log(ORDERS);
        }
        lab.serve_at_once(write_txn_markers(CoordinatorEpoch(1), ErrorCode::None));
    });
}

#[test]
fn a_marker_with_the_current_producer_epoch_must_not_be_rejected() {
    assert_rule("valid-accepted/marker", |lab, violate| {
        lab.lead_orders(Batches(0));
        lab.append(ORDERS, commit_marker(ProducerEpoch(if violate { 4 } else { 5 }), CoordinatorEpoch(1)));
        lab.serve_at_once(write_txn_markers(CoordinatorEpoch(1), ErrorCode::InvalidProducerEpoch));
    });
}

#[test]
fn a_transaction_may_complete_without_a_marker_only_for_a_topic_that_the_coordinator_sees_as_deleted() {
    assert_rule("committed-first/transaction-complete", |lab, violate| {
        prepare_commit(lab, RECORD_COMMITTED);
        lab.delete_topic(if violate { "other" } else { ORDERS });
        write_state(lab, COMPLETE_COMMIT, ProducerEpoch(4), &[]);
    });

    // The topic is recreated at metadata offset 12. A coordinator that has applied that offset must send the marker.
    assert_rule("committed-first/transaction-complete", |lab, violate| {
        lab.recreate_orders(AppliedUpTo(if violate { 12 } else { 11 }));
        prepare_commit(lab, RECORD_COMMITTED);
        write_state(lab, COMPLETE_COMMIT, ProducerEpoch(4), &[]);
    });

    // After a restart, the offset that the new process has applied counts.
    assert_rule("committed-first/transaction-complete", |lab, violate| {
        lab.recreate_orders(AppliedUpTo(12));
        lab.restart(AppliedUpTo(if violate { 12 } else { 11 }));
        prepare_commit(lab, RECORD_COMMITTED);
        write_state(lab, COMPLETE_COMMIT, ProducerEpoch(4), &[]);
    });
}
