//! The rules of transactions. The id `t` has producer 7.

use std::ops::Range;

use protocol::messages::{EndTxnRequest, EndTxnResponse, WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{ErrorCode, LeaderEpoch, Offset, versioned};
use runtime::observation::ReplicaRole;
use runtime::{Fact, Hindrance, Observation};

use crate::checks::requests::tests::damage::reopen;
use crate::checks::requests::tests::lab::{Lab, ORDERS, TIMEOUT, batch, key, marker, partition, pick, rule, value};

const ONGOING: i8 = 1;
const PREPARE_COMMIT: i8 = 2;
const PREPARE_ABORT: i8 = 3;
const COMPLETE_COMMIT: i8 = 4;

/// Writes a state with these partitions of `orders`.
fn write(lab: &mut Lab, status: i8, epoch: i16, partitions: &[i32]) {
    write_aged(lab, status, epoch, partitions, 0..0);
}

/// The same for a transaction that has been open for these ms of the coordinator's clock.
fn write_aged(lab: &mut Lab, transaction_status: i8, producer_epoch: i16, partitions: &[i32], age: Range<i64>) {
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
    lab.record(TRANSACTIONS_TOPIC, key(0, &["t"]), Some(value(&state)));
}

/// A transaction is open in epoch 3.
fn open(lab: &mut Lab) {
    lab.coordinate(TRANSACTIONS_TOPIC);
    write(lab, ONGOING, 3, &[0]);
    lab.commit(TRANSACTIONS_TOPIC);
}

fn end(producer_epoch: i16, error: ErrorCode, next_epoch: i16) -> (EndTxnRequest, EndTxnResponse) {
    (
        m!(EndTxnRequest { transactional_id: "t".into(), producer_id: 7, producer_epoch, committed: true }),
        m!(EndTxnResponse { error_code: error.code(), producer_id: 7, producer_epoch: next_epoch }),
    )
}

/// The transaction is to be committed, in epoch 4.
fn prepare(lab: &mut Lab, is_committed: bool) {
    open(lab);
    lab.read(&end(3, ErrorCode::None, 4).0);
    write(lab, PREPARE_COMMIT, 4, &[0]);
    if is_committed {
        lab.commit(TRANSACTIONS_TOPIC);
    }
}

#[test]
fn a_producer_waits_only_for_a_change_or_for_a_transaction_that_has_not_ended() {
    for (is_committed, ms) in [(false, 2_000), (true, 1_000)] {
        rule("answered-in-time/idle-transactional-id", |lab, wrong| {
            prepare(lab, true);
            lab.receive(mark(1, ErrorCode::None));
            write(lab, COMPLETE_COMMIT, 4, &[]);
            if wrong || is_committed {
                lab.commit(TRANSACTIONS_TOPIC);
            }
            lab.call(end(4, ErrorCode::ConcurrentTransactions, -1));
            lab.wait(pick(wrong, 1_100, ms));
            lab.call(end(4, ErrorCode::ConcurrentTransactions, -1));
        });
    }
}

#[test]
fn states_follow_each_other() {
    let step = |lab: &mut Lab, status: i8, epoch: i16, partitions: &[i32]| {
        open(lab);
        write(lab, status, epoch, partitions);
    };
    rule("epoch-steps/transaction-state", |lab, wrong| step(lab, pick(wrong, COMPLETE_COMMIT, ONGOING), 3, &[0]));
    rule("epoch-steps/producer-epoch", |lab, wrong| step(lab, ONGOING, pick(wrong, 4, 3), &[0]));
    rule("epoch-steps/transaction-partitions", |lab, wrong| step(lab, ONGOING, 3, pick(wrong, &[1], &[0, 1])));
}

#[test]
fn an_id_starts_over_if_its_last_record_is_lost_and_compaction_has_removed_the_others() {
    let start_over = |lab: &mut Lab, compacted: i64, producer_id: i64| {
        prepare(lab, true);
        lab.compact_and_lose(TRANSACTIONS_TOPIC, compacted, 1);
        lab.record(TRANSACTIONS_TOPIC, key(0, &["t"]), Some(value(&m!(TransactionLogValue { producer_id }))));
    };
    let claim = "epoch-steps/transaction-state";
    rule(claim, |lab, wrong| start_over(lab, pick(wrong, 1, 2), 8));
    rule(claim, |lab, wrong| start_over(lab, 2, pick(wrong, 7, 8)));
}

#[test]
fn a_transaction_ends_by_request_or_by_its_timeout() {
    rule("stale-refused/unasked-end", |lab, wrong| {
        open(lab);
        lab.read(&end(pick(wrong, 2, 3), ErrorCode::None, 4).0);
        write(lab, PREPARE_COMMIT, 4, &[0]);
    });
    rule("valid-accepted/transaction-aborted", |lab, wrong| {
        open(lab);
        lab.wait(pick(wrong, 497, 500));
        write(lab, PREPARE_ABORT, 4, &[0]);
    });
    rule("answered-in-time/transaction-timeout", |lab, wrong| {
        open(lab);
        lab.wait(500 + TIMEOUT + pick(wrong, 51, 49));
    });
}

#[test]
fn a_transaction_keeps_its_age_on_a_leader_with_a_damaged_log() {
    for outside in [(3, 0, 197), (3, 300, 200), (4, 0, 200)] {
        rule("valid-accepted/transaction-aborted", |lab, wrong| {
            let (epoch, began_ms, rest_ms) = pick(wrong, outside, (3, 0, 200));
            open(lab);
            lab.wait(300);
            reopen(lab, TRANSACTIONS_TOPIC, "0.log");
            lab.lead(TRANSACTIONS_TOPIC, 2);
            write_aged(lab, ONGOING, epoch, &[0, 1], began_ms..300);
            lab.node = 2;
            let partition = partition(TRANSACTIONS_TOPIC);
            let base = Offset(1);
            let leader_epoch = LeaderEpoch(2);
            lab.event(Observation::Appended { partition, base, last: base, leader_epoch, crc: 0, producer: None });
            lab.lead(TRANSACTIONS_TOPIC, 3);
            lab.wait(rest_ms);
            write(lab, PREPARE_ABORT, epoch + 1, &[0, 1]);
        });
    }
}

#[test]
fn a_wrong_clock_exempts_only_an_abort_that_it_made_look_due() {
    let claim = "valid-accepted/transaction-aborted";
    let jump = |lab: &mut Lab, ms: i64| {
        lab.fact(Fact::Hindered { by: Hindrance::ClockJump, begins: true });
        lab.fact(Fact::ClockSet { before_ns: 0, after_ns: ms * 1_000_000, drift_ppm: 0 });
    };
    for outside in [(500, 0, 500), (0, -500, 500), (0, 500, 499)] {
        rule(claim, |lab, wrong| {
            let (before_ms, during_ms, age_ms) = pick(wrong, outside, (0, 500, 500));
            jump(lab, before_ms);
            lab.wait(51);
            open(lab);
            jump(lab, during_ms);
            write_aged(lab, PREPARE_ABORT, 4, &[0], 0..age_ms);
        });
    }
    // Another coordinator takes over. The clock of the first was right again, or stayed wrong.
    rule(claim, |lab, wrong| {
        lab.fact(Fact::Hindered { by: pick(wrong, Hindrance::WallClock, Hindrance::ClockJump), begins: true });
        lab.fact(Fact::Hindered { by: Hindrance::WallClock, begins: false });
        open(lab);
        let last = lab.log(TRANSACTIONS_TOPIC).end.plus(-1);
        lab.node = 2;
        lab.copy(TRANSACTIONS_TOPIC, 1, 0, last.0);
        lab.lead(TRANSACTIONS_TOPIC, 2);
        write_aged(lab, PREPARE_ABORT, 4, &[0], 0..500);
    });
    for outside in [(1_000_000, 248), (-500_000, 497)] {
        rule(claim, |lab, wrong| {
            let (drift_ppm, ms) = pick(wrong, outside, (1_000_000, 250));
            lab.drift(drift_ppm);
            open(lab);
            lab.wait(ms);
            write_aged(lab, PREPARE_ABORT, 4, &[0], 0..500);
        });
    }
}

#[test]
fn a_producer_gets_what_is_committed() {
    rule("stale-refused/not-coordinator", |lab, wrong| {
        prepare(lab, true);
        lab.role(TRANSACTIONS_TOPIC, pick(wrong, ReplicaRole::Follower, ReplicaRole::Leader), 2);
        lab.call(end(3, ErrorCode::None, 4));
    });
    rule("committed-first/transaction-response", |lab, wrong| {
        prepare(lab, !wrong);
        lab.call(end(3, ErrorCode::None, 4));
    });
    rule("stale-refused/transaction-request", |lab, wrong| {
        prepare(lab, true);
        lab.call(end(pick(wrong, 2, 3), ErrorCode::None, 4));
    });
    rule("valid-accepted/present-producer", |lab, wrong| {
        open(lab);
        lab.call(end(pick(wrong, 3, 2), ErrorCode::ProducerFenced, -1));
    });
    rule("epoch-steps/end-txn-epoch", |lab, wrong| {
        prepare(lab, true);
        lab.call(end(3, ErrorCode::None, pick(wrong, 3, 4)));
    });
}

#[test]
fn a_record_of_version_0_follows_the_id_of_the_record_before() {
    // Producer 7 has used up its epochs, and becomes 8 in a record that does not name 7.
    let repeat = |lab: &mut Lab, version: i16, producer_id: i64, epoch: i16| {
        lab.coordinate(TRANSACTIONS_TOPIC);
        write(lab, PREPARE_COMMIT, i16::MAX, &[]);
        lab.commit(TRANSACTIONS_TOPIC);
        let state = m!(TransactionLogValue { producer_id: 8, transaction_status: COMPLETE_COMMIT });
        lab.record(TRANSACTIONS_TOPIC, key(0, &["t"]), Some(versioned::write(&state, version).unwrap()));
        lab.commit(TRANSACTIONS_TOPIC);
        let (request, response) = end(epoch, ErrorCode::None, 0);
        lab.call((EndTxnRequest { producer_id, ..request }, EndTxnResponse { producer_id: 8, ..response }));
    };
    let claim = "stale-refused/transaction-request";
    rule(claim, |lab, wrong| repeat(lab, pick(wrong, 1, 0), 7, 32766));
    rule(claim, |lab, wrong| repeat(lab, 0, pick(wrong, 6, 7), 32766));
    rule(claim, |lab, wrong| repeat(lab, 0, 7, pick(wrong, 32765, 32766)));
}

#[test]
fn a_coordinator_must_know_the_previous_producer_id_if_it_wrote_the_record_or_the_record_stores_it() {
    // Producer 7 has become 8, and the coordinator of this leader epoch refuses a retried EndTxn of producer 7.
    let refuse_retry = |lab: &mut Lab, version: i16, leader_epoch: i32| {
        lab.coordinate(TRANSACTIONS_TOPIC);
        write(lab, PREPARE_COMMIT, i16::MAX, &[]);
        lab.commit(TRANSACTIONS_TOPIC);
        let previous_producer_id = if version == 0 { -1 } else { 7 };
        let state =
            m!(TransactionLogValue { producer_id: 8, previous_producer_id, transaction_status: COMPLETE_COMMIT });
        lab.record(TRANSACTIONS_TOPIC, key(0, &["t"]), Some(versioned::write(&state, version).unwrap()));
        lab.commit(TRANSACTIONS_TOPIC);
        if leader_epoch > 1 {
            lab.lead(TRANSACTIONS_TOPIC, leader_epoch);
        }
        lab.call(end(32766, ErrorCode::InvalidProducerIdMapping, -1));
    };
    let claim = "valid-accepted/present-producer";
    rule(claim, |lab, wrong| refuse_retry(lab, 0, pick(wrong, 1, 2)));
    rule(claim, |lab, wrong| refuse_retry(lab, pick(wrong, 1, 0), 2));
}

/// A marker that commits in epoch 4.
fn mark(coordinator_epoch: i32, error: ErrorCode) -> (WriteTxnMarkersRequest, WriteTxnMarkersResponse) {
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
fn a_coordinator_sends_the_committed_outcome_until_it_is_confirmed() {
    rule("committed-first/marker-sent", |lab, wrong| {
        prepare(lab, !wrong);
        lab.send(&mark(1, ErrorCode::None).0);
    });
    rule("epoch-steps/coordinator-epoch", |lab, wrong| {
        prepare(lab, true);
        lab.send(&mark(pick(wrong, 0, 1), ErrorCode::None).0);
    });
    rule("committed-first/transaction-complete", |lab, wrong| {
        prepare(lab, true);
        lab.receive(mark(1, pick(wrong, ErrorCode::RequestTimedOut, ErrorCode::None)));
        write(lab, COMPLETE_COMMIT, 4, &[]);
    });
}

#[test]
fn a_leader_takes_confirmed_transactions_and_their_markers() {
    rule("committed-first/verification", |lab, wrong| {
        lab.orders(0);
        lab.confirm(ORDERS, pick(wrong, 2, 3));
        lab.append(ORDERS, batch(3, 0, true));
    });
    rule("committed-first/marker-confirmed", |lab, wrong| {
        lab.orders(0);
        lab.append(ORDERS, marker(4, 1));
        if !wrong {
            lab.commit(ORDERS);
        }
        lab.call(mark(1, ErrorCode::None));
    });
    rule("valid-accepted/marker", |lab, wrong| {
        lab.orders(0);
        lab.append(ORDERS, marker(pick(wrong, 4, 5), 1));
        lab.call(mark(1, ErrorCode::InvalidProducerEpoch));
    });
}

#[test]
fn a_deletion_exempts_only_a_missing_marker_of_its_topic() {
    rule("committed-first/transaction-complete", |lab, wrong| {
        prepare(lab, true);
        lab.delete(pick(wrong, "other", ORDERS));
        write(lab, COMPLETE_COMMIT, 4, &[]);
    });
    rule("committed-first/transaction-complete", |lab, wrong| {
        lab.recreate(pick(wrong, 12, 11));
        prepare(lab, true);
        write(lab, COMPLETE_COMMIT, 4, &[]);
    });
    rule("committed-first/transaction-complete", |lab, wrong| {
        lab.recreate(12);
        lab.restart(pick(wrong, 12, 11));
        prepare(lab, true);
        write(lab, COMPLETE_COMMIT, 4, &[]);
    });
}
