//! The end of a run.

use history::{PartitionRead, QueueDrain, Upset, UpsetBy, Value};
use protocol::topics::SHARE_GROUPS_TOPIC as STATE;
use protocol::{ErrorCode, Offset, TopicPartition};

use crate::rules::tests::lab::{Lab, ORDERS, batch, marker, pick};
use crate::rules::tests::shares::steps::{ACCEPT, RELEASE, queue};
use crate::run_end::RunEnd;

const LAGS: &str = "the lag of a share group did not reach 0 after the faults";

/// The partitions of `orders` have a record each, and these lags.
fn with_lags(lags: &[i64]) -> RunEnd {
    let mut run = RunEnd::default();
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
    lab.dispatcher.judge_drains(&with_lags(lags));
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
    queue("a share group has no lag although a record is not finished", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.acknowledge("a", 0, pick(wrong, RELEASE, ACCEPT), ErrorCode::None);
        drain(lab, &[0]);
    });
}

#[test]
fn a_lost_first_snapshot_excuses_its_partition_until_the_next_one() {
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
fn lost_records_excuse_a_group_that_is_beyond_the_end_of_the_log() {
    queue(LAGS, 2, |lab, wrong| {
        lab.finish(0);
        lab.finish(1);
        lab.update(0, pick(wrong, 1, 2), &[]);
        lab.lose(ORDERS, 1);
        drain(lab, &[-1]);
    });
}

#[test]
fn an_open_transaction_excuses_a_lag_only_if_a_border_has_taken_its_marker_or_its_state() {
    queue(LAGS, 0, |lab, wrong| {
        open_transaction(lab);
        lab.produce(pick(wrong, batch(0, 1, true), marker(0, 0)));
        lab.lose(ORDERS, 1);
        drain(lab, &[1]);
    });
    queue(LAGS, 0, |lab, wrong| {
        open_transaction(lab);
        let mut run = with_lags(&[1]);
        run.crashes.log_facts.upsets.push(Upset::new((pick(wrong, 8, 7), 0), 0, UpsetBy::Loss));
        lab.dispatcher.judge_drains(&run);
    });
}
