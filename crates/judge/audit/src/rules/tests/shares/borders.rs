//! What a border excuses, and the nearest breach that it does not.

use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC as STATE};
use protocol::{ErrorCode, Offset};
use runtime::Observation;

use crate::rules::tests::lab::{ORDERS, batch, key, marker, partition, pick, value};
use crate::rules::tests::shares::steps::{RELEASE, deletion, queue};

#[test]
fn a_border_in_the_state_topic_excuses_only_what_it_has_lost() {
    let claim = "a record was delivered again after its accept or reject was confirmed";
    queue(claim, 2, |lab, wrong| {
        for offset in [0, 1] {
            lab.finish(offset);
            lab.update(0, offset, &[offset]);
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
    queue("a delivery count is not above that of a confirmed release", 2, |lab, wrong| {
        lab.acquire("a", 0..2, 1);
        for offset in [0, 1] {
            lab.acknowledge("a", offset, RELEASE, ErrorCode::None);
            let range =
                m!(share_update_value::StateBatch { first_offset: offset, last_offset: offset, delivery_count: 1 });
            lab.store(1, Some(value(&m!(ShareUpdateValue { state_batches: vec![range] }))));
        }
        lab.lose(STATE, 2);
        lab.load(2, 1);
        lab.acquire("b", pick(wrong, 0..1, 1..2), 1);
    });
}

#[test]
fn a_border_in_the_partition_excuses_only_its_offsets_and_the_transactions_of_its_markers() {
    let claim = "a record was stored as finished without an accept, a reject or its last delivery";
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

#[test]
fn a_border_in_the_log_of_the_group_excuses_only_a_state_epoch_that_is_used_again() {
    queue("the stored start offset fell within a state epoch", 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 1, &[]);
        lab.coordinate(OFFSETS_TOPIC);
        lab.record(OFFSETS_TOPIC, key(11, &["queue"]), None);
        lab.lose(OFFSETS_TOPIC, 0);
        if wrong { lab.snapshot(1, 0, &[]) } else { lab.initialize(1, 0) }
    });
}

#[test]
fn a_state_epoch_may_be_used_again_only_if_the_group_has_lost_its_own_epoch() {
    queue("the stored start offset fell within a state epoch", 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 1, &[]);
        lab.coordinate(OFFSETS_TOPIC);
        for group in ["queue", "other"] {
            lab.record(OFFSETS_TOPIC, key(11, &[group]), None);
        }
        lab.lose(OFFSETS_TOPIC, pick(wrong, 1, 0));
        lab.initialize(1, 0);
    });
}

#[test]
fn a_lost_write_does_not_excuse_what_is_confirmed_later() {
    for state_epoch in [1, 2] {
        queue("a record was delivered again after its accept or reject was confirmed", 1, |lab, wrong| {
            lab.finish(0);
            lab.update(0, 0, &[0]);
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
fn a_lost_tombstone_excuses_until_the_next_initialization() {
    queue("a record was stored as finished without an accept, a reject or its last delivery", 1, |lab, wrong| {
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
fn a_lost_record_does_not_hide_the_one_behind_it() {
    queue("the stored start offset passed a record that is not finished", 1, |lab, wrong| {
        lab.lose(ORDERS, 0);
        lab.update(0, pick(wrong, 2, 1), &[]);
    });
}
