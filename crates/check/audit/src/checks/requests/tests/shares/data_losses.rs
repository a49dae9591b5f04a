//! What a data-loss event exempts, and the nearest violation that it does not.

use check::lost::GROUP_CROSSED;
use protocol::Offset;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC as STATE};
use runtime::Observation;

use crate::checks::requests::tests::lab::{Lab, ORDERS, batch, key, marker, partition, pick, value};
use crate::checks::requests::tests::shares::steps::{ACCEPT, RELEASE, deletion, queue};

#[test]
fn a_data_loss_in_the_state_topic_exempts_only_what_it_has_lost() {
    let claim = "share-done/delivered-again";
    queue(claim, 2, |lab, wrong| {
        for offset in [0, 1] {
            lab.settle(offset, 1, ACCEPT);
        }
        lab.lose(STATE, 2);
        lab.load(2, 1);
        lab.acquire("b", pick(wrong, 0..2, 1..2), 1);
    });
    queue(claim, 1, |lab, wrong| {
        lab.read_state(2, &[]);
        lab.update(2, 0, &[]);
        lab.lose(STATE, 1);
        lab.finish(0);
        lab.load(pick(wrong, 3, 2), 1);
        lab.acquire("b", 0..1, 1);
    });
    queue(claim, 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 0, &[0]);
        lab.snapshot(1, 0, &[0]);
        lab.commit(STATE);
        if !wrong {
            lab.event(Observation::LogStart { partition: partition(STATE), from: Offset(0), to: Offset(2) });
        }
        lab.lose(STATE, 2);
        lab.load(2, 1);
        lab.acquire("b", 0..1, 1);
    });
    queue("share-count/forgotten", 2, |lab, wrong| {
        for offset in [0, 1] {
            lab.settle(offset, 1, RELEASE);
        }
        lab.lose(STATE, 2);
        lab.load(2, 1);
        lab.acquire("b", pick(wrong, 0..1, 1..2), 1);
    });
}

#[test]
fn a_data_loss_in_the_partition_exempts_only_its_offsets_and_the_transactions_of_its_markers() {
    let claim = "share-complete/finished-early";
    queue(claim, 2, |lab, wrong| {
        lab.lose(ORDERS, 1);
        lab.update(0, 0, &[pick(wrong, 0, 1)]);
    });
    queue(claim, 0, |lab, wrong| {
        for sequence in [0, 1] {
            lab.confirm(ORDERS, 0);
            lab.produce(batch(0, sequence, true));
            lab.produce(marker(0, 0));
        }
        lab.lose(ORDERS, 3);
        lab.update(0, 0, &[pick(wrong, 0, 2)]);
    });
}

fn write_epoch(lab: &mut Lab, group: &str, epoch: i32) {
    lab.record(OFFSETS_TOPIC, key(11, &[group]), Some(value(&m!(ShareGroupMetadataValue { epoch }))));
}

#[test]
fn a_data_loss_in_the_log_of_the_group_exempts_only_a_state_epoch_that_is_used_again() {
    queue("share-start/fell", 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 1, &[]);
        lab.coordinate(OFFSETS_TOPIC);
        write_epoch(lab, "queue", 1);
        lab.lose(OFFSETS_TOPIC, 0);
        if wrong { lab.snapshot(1, 0, &[]) } else { lab.initialize(1, 0) }
    });
}

#[test]
fn a_state_epoch_may_be_used_again_only_if_the_group_has_lost_its_own_epoch() {
    queue("share-start/fell", 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 1, &[]);
        lab.coordinate(OFFSETS_TOPIC);
        write_epoch(lab, "queue", 1);
        write_epoch(lab, "queue", 2);
        write_epoch(lab, "other", 1);
        lab.lose(OFFSETS_TOPIC, pick(wrong, 1, 0));
        lab.initialize(1, 0);
    });
}

#[test]
fn a_lost_write_does_not_exempt_what_is_confirmed_later() {
    for state_epoch in [1, 2] {
        queue("share-done/delivered-again", 1, |lab, wrong| {
            lab.settle(0, 1, ACCEPT);
            lab.lose(STATE, 1);
            lab.wait(1);
            lab.initialize(state_epoch, 0);
            lab.load(2, state_epoch);
            if wrong {
                lab.finish(0);
            }
            lab.load(3, state_epoch);
            lab.acquire("b", 0..1, 1);
        });
    }
}

#[test]
fn a_lost_tombstone_exempts_until_the_next_initialization() {
    queue("share-complete/finished-early", 1, |lab, wrong| {
        lab.read(&deletion());
        lab.store(0, None);
        lab.lose(STATE, 1);
        if wrong {
            lab.initialize(2, 0);
        }
        lab.update(0, 0, &[0]);
    });
}

#[test]
fn each_lost_record_is_counted_and_does_not_hide_the_one_behind_it() {
    queue("share-start/passed", 3, |lab, wrong| {
        lab.lose(ORDERS, 0);
        lab.update(0, pick(wrong, 4, 3), &[]);
        assert_eq!(lab.set_aside(GROUP_CROSSED), 3);
    });
}

#[test]
fn a_lost_write_does_not_exempt_what_was_confirmed_before() {
    queue("share-count/forgotten", 1, |lab, wrong| {
        lab.settle(0, 1, RELEASE);
        lab.settle(0, 2, RELEASE);
        lab.lose(STATE, 2);
        lab.load(2, 1);
        lab.acquire("b", 0..1, pick(wrong, 1, 2));
    });
}

#[test]
fn a_lost_fence_exempts_only_what_is_confirmed_after_it_and_without_another_fence() {
    let fence = |lab: &mut Lab, epoch| {
        lab.read_state(epoch, &[]);
        lab.update(epoch, 0, &[]);
    };
    let claim = "share-done/delivered-again";
    queue(claim, 2, |lab, wrong| {
        lab.finish(0);
        fence(lab, 2);
        lab.lose(STATE, 1);
        lab.finish(1);
        lab.load(2, 1);
        lab.acquire("b", pick(wrong, 0..1, 1..2), 1);
    });
    queue(claim, 1, |lab, wrong| {
        fence(lab, 2);
        fence(lab, 3);
        lab.lose(STATE, pick(wrong, 2, 1));
        lab.finish(0);
        lab.load(3, 1);
        lab.acquire("b", 0..1, 1);
    });
}
