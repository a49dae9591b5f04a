//! Tests of the rule that a share group has consumed all its records at the end of a run.

use history::{PartitionRead, QueueDrain, Stuck, StuckClass, Upset, UpsetBy, Value};
use protocol::topics::SHARE_GROUPS_TOPIC as STATE_TOPIC;
use protocol::{ErrorCode, NodeId, Offset, TopicPartition};
use runtime::{Damage, DiskFaultKind};

use crate::checks::requests::tests::lab::{Lab, ORDERS, commit_marker, partition, transactional_batch};
use crate::checks::requests::tests::labels::*;
use crate::checks::requests::tests::shares::steps::{ACCEPT, RELEASE, assert_share_rule};
use crate::host_disk::HostDisk;
use crate::reasons::TOPIC_DELETED;
use crate::run_end::RunEnd;

const NOT_DRAINED: &str = "share-complete/not-drained";

/// The end of a run in which each partition of `orders` has one record, and the group reports these lags. A lag of -1
/// is not reported.
fn run_end_with_lags(lags: &[i64]) -> RunEnd {
    let mut run = RunEnd { history: history::sample::history(), ..RunEnd::default() };
    run.history.queues.groups.insert(1, "queue".to_owned());
    let mut drain =
        QueueDrain { group: "queue".to_owned(), is_empty: lags.iter().all(|lag| *lag == 0), ..QueueDrain::default() };
    for (index, lag) in (0..).zip(lags) {
        let mut read = PartitionRead::new(Offset(0), Offset(1));
        read.records.push((Offset(0), Value::Of(0)));
        run.read_back.partitions.insert(TopicPartition::new(ORDERS, index), read);
        drain.lags.insert(TopicPartition::new(ORDERS, index), *lag);
    }
    run.history.queues.drains.push(drain);
    run
}

fn finish_with_lags(lab: &mut Lab, lags: &[i64]) {
    lab.dispatcher.checker.check_drains(&lab.dispatcher.model, &run_end_with_lags(lags));
}

fn open_transaction(lab: &mut Lab) {
    lab.confirm_transaction(ORDERS, ProducerEpoch(0));
    lab.append_to_orders(transactional_batch(ProducerEpoch(0), Sequence(0)));
    lab.commit_log(ORDERS);
}

#[test]
fn a_share_group_must_have_no_lag_at_the_end_of_a_run() {
    assert_share_rule(NOT_DRAINED, Batches(1), |lab, violate| {
        lab.acquire_and_accept(Offset(0));
        finish_with_lags(lab, &[if violate { 1 } else { 0 }]);
    });
}

#[test]
fn a_record_that_was_only_released_must_not_be_left_over_at_the_end_of_a_run() {
    assert_share_rule("share-complete/left-over", Batches(1), |lab, violate| {
        lab.acquire("a", 0..1, DeliveryCount(1));
        lab.acknowledge("a", Offset(0), if violate { RELEASE } else { ACCEPT }, ErrorCode::None);
        finish_with_lags(lab, &[0]);
    });
}

#[test]
fn losing_the_initial_snapshot_exempts_the_lag_of_its_partition_until_the_next_initialization() {
    assert_share_rule(NOT_DRAINED, Batches(1), |lab, violate| {
        lab.acquire_and_accept(Offset(0));
        lab.write_update(LeaderEpoch(0), StartOffset(0), &[0]);
        lab.lose_records_from(STATE_TOPIC, Offset(if violate { 1 } else { 0 }));
        finish_with_lags(lab, &[1]);
    });
    assert_share_rule(NOT_DRAINED, Batches(1), |lab, violate| {
        lab.lose_records_from(STATE_TOPIC, Offset(0));
        finish_with_lags(lab, &[1, if violate { 1 } else { 0 }]);
    });
    assert_share_rule(NOT_DRAINED, Batches(1), |lab, violate| {
        lab.lose_records_from(STATE_TOPIC, Offset(0));
        if violate {
            lab.initialize_state(StateEpoch(2), StartOffset(0));
        }
        finish_with_lags(lab, &[1]);
    });
}

#[test]
fn lost_records_exempt_an_unreported_lag_if_the_start_offset_is_beyond_the_log_end() {
    assert_share_rule(NOT_DRAINED, Batches(2), |lab, violate| {
        lab.acquire_and_accept(Offset(0));
        lab.acquire_and_accept(Offset(1));
        lab.write_update(LeaderEpoch(0), StartOffset(if violate { 1 } else { 2 }), &[]);
        lab.lose_records_from(ORDERS, Offset(1));
        finish_with_lags(lab, &[-1]);
    });
}

#[test]
fn an_open_transaction_exempts_a_lag_only_if_its_marker_or_its_coordinator_state_was_lost() {
    assert_share_rule(NOT_DRAINED, Batches(0), |lab, violate| {
        open_transaction(lab);
        lab.append_to_orders(if violate {
            transactional_batch(ProducerEpoch(0), Sequence(1))
        } else {
            commit_marker(ProducerEpoch(0), CoordinatorEpoch(0))
        });
        lab.lose_records_from(ORDERS, Offset(1));
        finish_with_lags(lab, &[1]);
    });

    // The lost state must be that of the transaction's producer id and epoch.
    for other in [(8, 0), (7, 1)] {
        assert_share_rule(NOT_DRAINED, Batches(0), |lab, violate| {
            open_transaction(lab);
            let mut run = run_end_with_lags(&[1]);
            run.crashes.log_facts.upsets.push(Upset::new(if violate { other } else { (7, 0) }, 0, UpsetBy::Loss));
            lab.dispatcher.checker.check_drains(&lab.dispatcher.model, &run);
        });
    }
}

/// Checks the end of a run in which the partition `stuck` has no eligible leader.
fn finish_without_leader(lab: &mut Lab, stuck: TopicPartition, lags: &[i64]) {
    let mut run = run_end_with_lags(lags);
    let class = StuckClass::NoEligibleLeader;
    run.stuck.push(Stuck { in_core: false, partition: Some(stuck), class, allowed: true, why: String::new() });
    lab.dispatcher.checker.check_drains(&lab.dispatcher.model, &run);
}

#[test]
fn a_leaderless_partition_exempts_only_its_own_lag_and_lags_that_are_not_reported() {
    assert_share_rule(NOT_DRAINED, Batches(1), |lab, violate| {
        finish_without_leader(lab, partition(ORDERS), &[1, if violate { 1 } else { -1 }])
    });
    assert_share_rule(NOT_DRAINED, Batches(1), |lab, violate| {
        finish_without_leader(lab, partition(if violate { "other" } else { STATE_TOPIC }), &[-1, -1])
    });
}

#[test]
fn a_corrupt_log_exempts_a_lag_only_at_the_leader_of_a_partition_that_the_group_needs() {
    for other in [(2, ORDERS), (1, "other")] {
        assert_share_rule(NOT_DRAINED, Batches(1), |lab, violate| {
            let (node, topic) = if violate { other } else { (1, ORDERS) };
            let damage =
                vec![Damage { path: format!("{topic}-0/{:020}.log", 0), from: 0, to: 1, fault: DiskFaultKind::BitRot }];
            let mut run = run_end_with_lags(&[1]);
            run.disks.push(HostDisk { host: format!("b{node}").into(), node: NodeId(node), files: [].into(), damage });
            lab.dispatcher.checker.check_drains(&lab.dispatcher.model, &run);
        });
    }
}

#[test]
fn an_exemption_for_one_topic_does_not_cover_another_subscribed_topic_without_share_state() {
    assert_share_rule(NOT_DRAINED, Batches(1), |lab, violate| {
        lab.lose_records_from(STATE_TOPIC, Offset(0));
        let mut run = run_end_with_lags(&[1]);
        let read = run.read_back.partitions[&partition(ORDERS)].clone();
        run.read_back.partitions.insert(partition("audit"), read);
        run.history.loads[0].topic = "audit".to_owned();
        run.history.queues.groups.insert(0, (if violate { "queue" } else { "other" }).to_owned());
        lab.dispatcher.checker.check_drains(&lab.dispatcher.model, &run);
    });
}

#[test]
fn a_left_over_record_of_a_deleted_topic_is_exempted_and_counted() {
    assert_share_rule("share-complete/left-over", Batches(1), |lab, violate| {
        lab.delete_topic(if violate { "other" } else { ORDERS });
        finish_with_lags(lab, &[0]);
        assert_eq!(lab.exempted_count(TOPIC_DELETED), if violate { 0 } else { 1 });
    });
}
