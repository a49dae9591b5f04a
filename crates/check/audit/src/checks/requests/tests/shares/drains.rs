//! The end of a run.

use history::{PartitionRead, QueueDrain, Stuck, StuckClass, Upset, UpsetBy, Value};
use protocol::topics::SHARE_GROUPS_TOPIC as STATE;
use protocol::{ErrorCode, NodeId, Offset, TopicPartition};
use runtime::Damage;

use crate::checks::requests::tests::lab::{Lab, ORDERS, batch, marker, partition, pick};
use crate::checks::requests::tests::shares::steps::{ACCEPT, RELEASE, queue};
use crate::reasons::DELETED;
use crate::run_end::{HostDisk, RunEnd};

const LAGS: &str = "share-complete/not-drained";

/// The partitions of `orders` have a record each, and these lags.
fn with_lags(lags: &[i64]) -> RunEnd {
    let mut run = RunEnd { history: history::sample::history(), ..RunEnd::default() };
    run.history.queues.groups.insert(1, "queue".to_owned());
    let mut drain = QueueDrain::default();
    drain.group = "queue".to_owned();
    drain.is_empty = lags.iter().all(|lag| *lag == 0);
    for (index, lag) in (0..).zip(lags) {
        let mut read = PartitionRead::new(Offset(0), Offset(1));
        read.records.push((Offset(0), Value::Of(0)));
        run.read_back.partitions.insert(TopicPartition::new(ORDERS, index), read);
        drain.lags.insert(TopicPartition::new(ORDERS, index), *lag);
    }
    run.history.queues.drains.push(drain);
    run
}

fn drain(lab: &mut Lab, lags: &[i64]) {
    lab.dispatcher.checker.check_drains(&lab.dispatcher.model, &with_lags(lags));
}

fn open_transaction(lab: &mut Lab) {
    lab.confirm(ORDERS, 0);
    lab.produce(batch(0, 0, true));
    lab.commit(ORDERS);
}

#[test]
fn a_drain_leaves_nothing() {
    queue(LAGS, 1, |lab, wrong| {
        lab.finish(0);
        drain(lab, &[pick(wrong, 1, 0)]);
    });
    queue("share-complete/left-over", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.acknowledge("a", 0, pick(wrong, RELEASE, ACCEPT), ErrorCode::None);
        drain(lab, &[0]);
    });
}

#[test]
fn a_lost_first_snapshot_exempts_its_partition_until_the_next_one() {
    queue(LAGS, 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 0, &[0]);
        lab.lose(STATE, pick(wrong, 1, 0));
        drain(lab, &[1]);
    });
    queue(LAGS, 1, |lab, wrong| {
        lab.lose(STATE, 0);
        drain(lab, &[1, pick(wrong, 1, 0)]);
    });
    queue(LAGS, 1, |lab, wrong| {
        lab.lose(STATE, 0);
        if wrong {
            lab.initialize(2, 0);
        }
        drain(lab, &[1]);
    });
}

#[test]
fn lost_records_exempt_a_group_that_is_beyond_the_end_of_the_log() {
    queue(LAGS, 2, |lab, wrong| {
        lab.finish(0);
        lab.finish(1);
        lab.update(0, pick(wrong, 1, 2), &[]);
        lab.lose(ORDERS, 1);
        drain(lab, &[-1]);
    });
}

#[test]
fn an_open_transaction_exempts_a_lag_only_if_a_data_loss_has_taken_its_marker_or_its_state() {
    queue(LAGS, 0, |lab, wrong| {
        open_transaction(lab);
        lab.produce(pick(wrong, batch(0, 1, true), marker(0, 0)));
        lab.lose(ORDERS, 1);
        drain(lab, &[1]);
    });
    for other in [(8, 0), (7, 1)] {
        queue(LAGS, 0, |lab, wrong| {
            open_transaction(lab);
            let mut run = with_lags(&[1]);
            run.crashes.log_facts.upsets.push(Upset::new(pick(wrong, other, (7, 0)), 0, UpsetBy::Loss));
            lab.dispatcher.checker.check_drains(&lab.dispatcher.model, &run);
        });
    }
}

fn drain_without(lab: &mut Lab, stuck: TopicPartition, lags: &[i64]) {
    let mut run = with_lags(lags);
    let class = StuckClass::NoEligibleLeader;
    run.stuck.push(Stuck { in_core: false, partition: Some(stuck), class, allowed: true, why: String::new() });
    lab.dispatcher.checker.check_drains(&lab.dispatcher.model, &run);
}

#[test]
fn a_partition_without_a_leader_exempts_its_own_lag_and_those_that_are_not_reported() {
    queue(LAGS, 1, |lab, wrong| drain_without(lab, partition(ORDERS), &[1, pick(wrong, 1, -1)]));
    queue(LAGS, 1, |lab, wrong| drain_without(lab, partition(pick(wrong, "other", STATE)), &[-1, -1]));
}

#[test]
fn only_damage_at_the_leader_of_a_needed_log_exempts_a_lag() {
    for other in [(2, ORDERS), (1, "other")] {
        queue(LAGS, 1, |lab, wrong| {
            let (node, topic) = pick(wrong, other, (1, ORDERS));
            let damage = vec![Damage { path: format!("{topic}-0/{:020}.log", 0), from: 0, to: 1, word: "bit_rot" }];
            let mut run = with_lags(&[1]);
            run.disks.push(HostDisk { host: format!("b{node}").into(), node: NodeId(node), files: [].into(), damage });
            lab.dispatcher.checker.check_drains(&lab.dispatcher.model, &run);
        });
    }
}

#[test]
fn a_topic_without_a_share_partition_needs_its_own_exemption() {
    queue(LAGS, 1, |lab, wrong| {
        lab.lose(STATE, 0);
        let mut run = with_lags(&[1]);
        let read = run.read_back.partitions[&partition(ORDERS)].clone();
        run.read_back.partitions.insert(partition("audit"), read);
        run.history.loads[0].topic = "audit".to_owned();
        run.history.queues.groups.insert(0, pick(wrong, "queue", "other").to_owned());
        lab.dispatcher.checker.check_drains(&lab.dispatcher.model, &run);
    });
}

#[test]
fn a_share_partition_of_a_deleted_topic_is_counted() {
    queue("share-complete/left-over", 1, |lab, wrong| {
        lab.delete(pick(wrong, "other", ORDERS));
        drain(lab, &[0]);
        assert_eq!(lab.set_aside(DELETED), pick(wrong, 0, 1));
    });
}
