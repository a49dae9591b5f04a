//! Tests of the rules for share-partition leaders and share coordinators.

use std::ops::Range;
use std::time::Duration;

use protocol::batch::{Batch, ControlRecord};
use protocol::topics::SHARE_GROUPS_TOPIC as STATE_TOPIC;
use protocol::{ErrorCode, LeaderEpoch, Offset, Timestamp, Uuid};
use runtime::{Fact, Observation, ShareLimits, ShareStep};

use crate::checks::requests::tests::lab::{
    Lab, ORDERS, ORDERS_ID, TIMEOUT_MS, batch, commit_marker, partition, transactional_batch,
};
use crate::checks::requests::tests::labels::*;
use crate::checks::requests::tests::shares::steps::{
    ACCEPT, RELEASE, RENEW, assert_share_rule, delete_state_request, share_fetch_request, share_fetch_response,
};
use crate::protocol_rule::skip::Unknown;

#[test]
fn a_record_must_not_be_delivered_again_after_a_successful_acknowledgement() {
    let rule = "share-done/delivered-again";

    // An acknowledgement that failed does not count.
    assert_share_rule(rule, Batches(1), |lab, violate| {
        lab.acquire("a", 0..1, DeliveryCount(1));
        lab.acknowledge(
            "a",
            Offset(0),
            ACCEPT,
            if violate { ErrorCode::None } else { ErrorCode::CoordinatorNotAvailable },
        );
        lab.wait_ms(TIMEOUT_MS);
        lab.acquire("b", 0..1, DeliveryCount(2));
    });

    // A later leader must know the acknowledgement. A stale leader of an earlier epoch need not.
    assert_share_rule(rule, Batches(1), |lab, violate| {
        lab.acquire_and_accept(Offset(0));
        lab.load_share_partition(LeaderEpoch(if violate { 2 } else { 0 }), StateEpoch(1));
        lab.acquire("b", 0..1, DeliveryCount(1));
    });

    // A reset of the offsets starts a new state epoch, in which the record may be delivered again.
    assert_share_rule(rule, Batches(1), |lab, violate| {
        lab.acquire_and_accept(Offset(0));
        lab.initialize_state(StateEpoch(2), StartOffset(0));
        lab.load_share_partition(LeaderEpoch(1), StateEpoch(if violate { 1 } else { 2 }));
        lab.acquire("b", 0..1, DeliveryCount(1));
    });
}

#[test]
fn a_locked_record_may_be_acquired_again_only_after_a_release_a_lock_timeout_or_the_end_of_the_session() {
    let between: [fn(&mut Lab, bool); 5] = [
        // A release that timed out may have taken effect, but a rejected one has not.
        |lab, violate| {
            lab.acknowledge(
                "a",
                Offset(0),
                RELEASE,
                if violate { ErrorCode::InvalidRequest } else { ErrorCode::RequestTimedOut },
            );
        },
        |lab, violate| lab.wait_ms(if violate { TIMEOUT_MS - 2 } else { TIMEOUT_MS }),
        // Only the member that holds the lock can release it, or end it with its session.
        |lab, violate| lab.acknowledge(if violate { "b" } else { "a" }, Offset(0), RELEASE, ErrorCode::RequestTimedOut),
        |lab, violate| {
            lab.emit_share_step(ShareStep::SessionEnded { member: (if violate { "b" } else { "a" }).into() })
        },
        // A renewal restarts the lock timeout.
        |lab, violate| {
            lab.wait_ms(TIMEOUT_MS / 2);
            lab.acknowledge("a", Offset(0), RENEW, ErrorCode::None);
            lab.wait_ms(if violate { TIMEOUT_MS - 2 } else { TIMEOUT_MS });
        },
    ];
    for play in between {
        assert_share_rule("share-exclusive/locked", Batches(1), |lab, violate| {
            lab.acquire("a", 0..1, DeliveryCount(1));
            play(lab, violate);
            lab.acquire("b", 0..1, DeliveryCount(2));
        });
    }
}

#[test]
fn a_record_must_not_be_acquired_while_its_new_state_is_being_written() {
    assert_share_rule("share-exclusive/in-transition", Batches(1), |lab, violate| {
        lab.acquire("a", 0..1, DeliveryCount(1));
        lab.emit_share_step(ShareStep::SessionEnded { member: "a".into() });
        lab.emit_share_step(ShareStep::WriteBegan { offsets: Vec::from_iter(Some(Offset(0)..Offset(1))) });
        if !violate {
            lab.emit_share_step(ShareStep::WriteEnded { is_stored: true });
        }
        lab.acquire("b", 0..1, DeliveryCount(2));
    });
}

#[test]
fn a_share_fetch_must_return_only_records_that_the_member_has_acquired() {
    assert_share_rule("share-exclusive/not-acquired", Batches(1), |lab, violate| {
        lab.acquire(if violate { "b" } else { "a" }, 0..1, DeliveryCount(1));
        lab.serve_at_once((share_fetch_request(), share_fetch_response(0..1, &batch(ProducerEpoch(0), Sequence(0)))));
    });
}

#[test]
fn only_the_member_that_holds_the_lock_may_acknowledge_a_record() {
    let rule = "share-owner/foreign";
    assert_share_rule(rule, Batches(1), |lab, violate| {
        lab.acquire("a", 0..1, DeliveryCount(1));
        lab.acknowledge(if violate { "b" } else { "a" }, Offset(0), ACCEPT, ErrorCode::None);
    });

    // Offset 0 is below the start offset, where acknowledgements are ignored. Offset 2 is not.
    assert_share_rule(rule, Batches(3), |lab, violate| {
        lab.acquire_and_accept(Offset(0));
        lab.acquire_and_accept(Offset(2));
        lab.acknowledge("b", Offset(if violate { 2 } else { 0 }), ACCEPT, ErrorCode::None);
    });
}

#[test]
fn an_acknowledgement_from_the_lock_holder_must_not_be_rejected_before_the_lock_expires() {
    assert_share_rule("share-owner/refused", Batches(1), |lab, violate| {
        lab.acquire("a", 0..1, DeliveryCount(1));
        lab.wait_ms(if violate { TIMEOUT_MS - 2 } else { TIMEOUT_MS });
        lab.acknowledge("a", Offset(0), ACCEPT, ErrorCode::InvalidRecordState);
    });
}

#[test]
fn an_acknowledgement_that_timed_out_is_counted_as_unchecked() {
    assert_share_rule("share-owner/foreign", Batches(1), |lab, violate| {
        lab.acknowledge("b", Offset(0), ACCEPT, if violate { ErrorCode::None } else { ErrorCode::RequestTimedOut });
        assert_eq!(lab.reasons().contains(&Unknown::RequestOutcome.into()), !violate);
    });
}

#[test]
fn a_record_must_not_be_delivered_more_often_than_the_delivery_count_limit() {
    assert_share_rule("share-count/limit", Batches(1), |lab, violate| {
        for count in 1..=(if violate { 4 } else { 3 }) {
            lab.acquire("a", 0..1, DeliveryCount(count));
            lab.wait_ms(TIMEOUT_MS);
        }
    });
}

#[test]
fn the_delivery_count_must_rise_by_one_with_each_delivery() {
    assert_share_rule("share-count/step", Batches(1), |lab, violate| {
        lab.acquire("a", 0..1, DeliveryCount(1));
        lab.wait_ms(TIMEOUT_MS);
        lab.acquire("a", 0..1, DeliveryCount(if violate { 1 } else { 2 }));
    });
}

#[test]
fn a_new_leader_must_not_skip_a_delivery_count() {
    assert_share_rule("share-count/invented", Batches(1), |lab, violate| {
        lab.acquire("a", 0..1, DeliveryCount(1));
        lab.load_share_partition(LeaderEpoch(2), StateEpoch(1));
        lab.acquire("a", 0..1, DeliveryCount(if violate { 3 } else { 2 }));
    });
}

#[test]
fn a_new_leader_must_keep_the_delivery_count_of_a_confirmed_release() {
    assert_share_rule("share-count/forgotten", Batches(1), |lab, violate| {
        lab.acquire("a", 0..1, DeliveryCount(1));
        lab.acknowledge(
            "a",
            Offset(0),
            RELEASE,
            if violate { ErrorCode::None } else { ErrorCode::NotLeaderOrFollower },
        );
        lab.load_share_partition(LeaderEpoch(2), StateEpoch(1));
        lab.acquire("a", 0..1, DeliveryCount(1));
    });
}

#[test]
fn an_available_record_must_be_delivered_in_time_to_a_member_that_keeps_fetching() {
    let rule = "share-complete/passed-over";
    assert_share_rule(rule, Batches(1), |lab, violate| lab.fetch_nothing_for_ms(if violate { 1_800 } else { 1_400 }));

    // A locked record becomes available when its lock expires.
    assert_share_rule(rule, Batches(1), |lab, violate| {
        lab.acquire("b", 0..1, DeliveryCount(1));
        lab.fetch_nothing_for_ms(TIMEOUT_MS + (if violate { 1_600 } else { 1_400 }));
    });

    // The deadline does not run while a state write is in progress.
    assert_share_rule(rule, Batches(1), |lab, violate| {
        lab.acquire("b", 0..1, DeliveryCount(1));
        lab.emit_share_step(ShareStep::WriteBegan { offsets: Vec::new() });
        if violate {
            lab.emit_share_step(ShareStep::WriteEnded { is_stored: false });
        }
        lab.fetch_nothing_for_ms(3_000);
    });

    // Such a write holds up only the records that have been delivered before.
    assert_share_rule(rule, Batches(2), |lab, violate| {
        lab.acquire("b", if violate { 1..2 } else { 0..2 }, DeliveryCount(1));
        lab.emit_share_step(ShareStep::WriteBegan { offsets: Vec::new() });
        lab.fetch_nothing_for_ms(3_000);
    });

    // A transaction marker is never delivered.
    assert_share_rule(rule, Batches(0), |lab, violate| {
        lab.append_to_orders(if violate {
            batch(ProducerEpoch(0), Sequence(0))
        } else {
            commit_marker(ProducerEpoch(0), CoordinatorEpoch(0))
        });
        lab.commit_log(ORDERS);
        lab.fetch_nothing_for_ms(3_000);
    });
}

#[test]
fn the_end_of_a_share_session_must_release_all_records_of_the_member() {
    assert_share_rule("share-complete/session-end", Batches(2), |lab, violate| {
        lab.acquire("a", 0..2, DeliveryCount(1));
        lab.emit_share_step(ShareStep::SessionEnded { member: "a".into() });
        lab.emit_share_step(ShareStep::WriteBegan {
            offsets: Vec::from_iter(Some(Offset(0)..Offset(if violate { 1 } else { 2 }))),
        });
        lab.emit_share_step(ShareStep::WriteEnded { is_stored: true });
        lab.wait_ms(300);
    });
}

#[test]
fn a_record_must_not_be_stored_as_acknowledged_if_its_acknowledgement_was_rejected() {
    assert_share_rule("share-complete/finished-early", Batches(1), |lab, violate| {
        lab.acquire("a", 0..1, DeliveryCount(1));
        lab.wait_ms(TIMEOUT_MS);
        lab.acknowledge(
            "a",
            Offset(0),
            ACCEPT,
            if violate { ErrorCode::InvalidRecordState } else { ErrorCode::RequestTimedOut },
        );
        lab.write_update(LeaderEpoch(0), StartOffset(0), &[0]);
    });
}

#[test]
fn the_reported_lag_must_not_count_an_acknowledged_record() {
    assert_share_rule("share-complete/lag", Batches(1), |lab, violate| {
        use protocol::messages::describe_share_group_offsets_response::*;
        if violate {
            lab.acquire_and_accept(Offset(0));
        }
        let partitions = vec![DescribeShareGroupOffsetsResponsePartition { lag: 1, ..Default::default() }];
        let topics =
            vec![DescribeShareGroupOffsetsResponseTopic { topic_id: ORDERS_ID, partitions, ..Default::default() }];
        let groups =
            vec![DescribeShareGroupOffsetsResponseGroup { group_id: "queue".into(), topics, ..Default::default() }];
        lab.serve_at_once((m!(DescribeShareGroupOffsetsRequest {}), m!(DescribeShareGroupOffsetsResponse { groups })));
    });
}

#[test]
fn the_start_offset_may_decrease_only_in_a_new_state_epoch() {
    assert_share_rule("share-start/fell", Batches(1), |lab, violate| {
        lab.acquire_and_accept(Offset(0));
        lab.write_update(LeaderEpoch(0), StartOffset(1), &[]);
        lab.initialize_state(StateEpoch(if violate { 1 } else { 2 }), StartOffset(0));
    });
}

#[test]
fn the_start_offset_may_pass_an_unacknowledged_record_only_at_the_delivery_count_limit() {
    assert_share_rule("share-start/passed", Batches(2), |lab, violate| {
        lab.acquire_and_accept(Offset(0));
        for count in 1..=(if violate { 2 } else { 3 }) {
            lab.acquire("a", 1..2, DeliveryCount(count));
            lab.wait_ms(TIMEOUT_MS);
        }
        lab.write_update(LeaderEpoch(0), StartOffset(2), &[]);
    });
}

#[test]
fn altering_the_offsets_of_a_share_group_must_start_a_new_state_epoch() {
    assert_share_rule("share-start/reset", Batches(1), |lab, violate| {
        use protocol::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic as Asked;
        use protocol::messages::alter_share_group_offsets_response::AlterShareGroupOffsetsResponseTopic as Altered;
        let topics = vec![Asked { partitions: vec![Default::default()], ..Default::default() }];
        let responses =
            vec![Altered { topic_id: ORDERS_ID, partitions: vec![Default::default()], ..Default::default() }];
        lab.serve(
            &m!(AlterShareGroupOffsetsRequest { group_id: "queue".into(), topics }),
            |lab| lab.initialize_state(StateEpoch(if violate { 1 } else { 2 }), StartOffset(0)),
            &m!(AlterShareGroupOffsetsResponse { responses }),
        );
    });
}

#[test]
fn a_batch_whose_append_was_never_reported_is_compared_with_what_the_leader_wrote() {
    assert_share_rule("share-true/other-batch", Batches(1), |lab, violate| {
        let written = batch(ProducerEpoch(0), Sequence(1));
        lab.emit_fact(Fact::BatchWritten {
            partition: partition(ORDERS),
            leader_epoch: LeaderEpoch(1),
            base: Offset(1),
            batch: written.clone(),
        });

        // The fsync fails, but recovery finds the batch.
        lab.emit_event(Observation::LogOpened {
            partition: partition(ORDERS),
            start: Offset::ZERO,
            end: Offset(2),
            clean: false,
            producers: Some(Vec::new()),
        });
        lab.become_leader(ORDERS, LeaderEpoch(2));
        lab.commit_log(ORDERS);
        lab.load_share_partition(LeaderEpoch(2), StateEpoch(1));

        lab.deliver(1..2, &(if violate { batch(ProducerEpoch(0), Sequence(2)) } else { written }));
    });
}

#[test]
fn a_share_fetch_must_not_deliver_uncommitted_records() {
    let first = batch(ProducerEpoch(0), Sequence(0));
    assert_share_rule("share-true/uncommitted", Batches(0), |lab, violate| {
        lab.append_to_orders(first.clone());
        if !violate {
            lab.commit_log(ORDERS);
        }
        lab.deliver(0..1, &first);
    });
}

#[test]
fn a_share_fetch_must_contain_the_batches_of_all_acquired_offsets() {
    let first = batch(ProducerEpoch(0), Sequence(0));
    assert_share_rule("share-true/other-batch", Batches(2), |lab, violate| {
        lab.deliver(if violate { 1..2 } else { 0..1 }, &first);
    });
    assert_share_rule("share-true/absent", Batches(2), |lab, violate| {
        lab.deliver(0..(if violate { 2 } else { 1 }), &first);
    });
}

#[test]
fn a_read_committed_share_group_must_not_deliver_records_of_open_or_aborted_transactions() {
    let transact = |lab: &mut Lab, end: Option<Batch>| {
        lab.confirm_transaction(ORDERS, ProducerEpoch(0));
        for batch in [transactional_batch(ProducerEpoch(0), Sequence(0))].into_iter().chain(end) {
            lab.append_to_orders(batch);
        }
        lab.commit_log(ORDERS);
        lab.deliver(0..1, &transactional_batch(ProducerEpoch(0), Sequence(0)));
    };
    assert_share_rule("share-true/unstable", Batches(0), |lab, violate| {
        transact(lab, if violate { None } else { Some(commit_marker(ProducerEpoch(0), CoordinatorEpoch(0))) });
    });
    assert_share_rule("share-true/unstable", Batches(0), |lab, violate| {
        lab.confirm_transaction(ORDERS, ProducerEpoch(0));
        lab.append_to_orders(transactional_batch(ProducerEpoch(0), Sequence(0)));
        lab.commit_log(ORDERS);
        // The marker need not be committed: after a log is opened, the last stable offset does not wait for that.
        if !violate {
            lab.append_to_orders(commit_marker(ProducerEpoch(0), CoordinatorEpoch(0)));
        }
        lab.deliver(0..1, &transactional_batch(ProducerEpoch(0), Sequence(0)));
    });
    assert_share_rule("share-true/aborted", Batches(0), |lab, violate| {
        let abort = ControlRecord::Abort(Default::default()).marker_batch(7, 0, Timestamp(0)).unwrap();
        transact(lab, Some(if violate { abort } else { commit_marker(ProducerEpoch(0), CoordinatorEpoch(0)) }));
    });
}

#[test]
fn a_share_partition_must_not_have_more_records_in_flight_than_its_limit() {
    assert_share_rule("share-window/exceeded", Batches(6), |lab, violate| {
        lab.acquire_and_accept(Offset(0));
        lab.acquire("a", 1..(if violate { 6 } else { 5 }), DeliveryCount(1));
    });
}

/// Offset 0 is accepted, and the share coordinator writes a ShareUpdate for it.
fn accept_and_store_first_record(lab: &mut Lab) {
    lab.acquire_and_accept(Offset(0));
    lab.write_update(LeaderEpoch(0), StartOffset(0), &[0]);
}

#[test]
fn a_share_update_must_follow_a_snapshot() {
    assert_share_rule("share-replay/no-snapshot", Batches(1), |lab, violate| {
        lab.read_request(&delete_state_request());
        lab.write_state_record(SHARE_SNAPSHOT_RECORD, None);
        if !violate {
            lab.initialize_state(StateEpoch(1), StartOffset(0));
        }
        lab.write_update(LeaderEpoch(0), StartOffset(0), &[]);
    });
}

#[test]
fn a_state_record_must_have_only_a_leader_epoch_or_state_epoch_that_a_request_gave() {
    assert_share_rule("share-replay/leader-epoch", Batches(1), |lab, violate| {
        lab.serve_read_state(LeaderEpoch(2), &[]);
        lab.write_update(LeaderEpoch(if violate { 3 } else { 2 }), StartOffset(0), &[]);
    });
    assert_share_rule("share-replay/state-epoch", Batches(1), |lab, violate| {
        lab.write_snapshot(StateEpoch(if violate { 2 } else { 1 }), StartOffset(0), &[]);
    });
}

#[test]
fn a_snapshot_must_preserve_the_stored_acknowledgements() {
    assert_share_rule("share-replay/snapshot", Batches(1), |lab, violate| {
        accept_and_store_first_record(lab);
        lab.write_snapshot(StateEpoch(1), StartOffset(if violate { 0 } else { 1 }), &[]);
    });
}

#[test]
fn the_state_topic_may_be_pruned_only_up_to_a_committed_snapshot() {
    assert_share_rule("share-replay/pruned", Batches(1), |lab, violate| {
        lab.write_snapshot(StateEpoch(1), StartOffset(0), &[]);
        if !violate {
            lab.commit_log(STATE_TOPIC);
        }
        lab.emit_event(Observation::LogStart { partition: partition(STATE_TOPIC), from: Offset(0), to: Offset(1) });
    });
}

#[test]
fn reading_the_share_state_must_return_the_committed_acknowledgements() {
    assert_share_rule("share-replay/read", Batches(1), |lab, violate| {
        accept_and_store_first_record(lab);
        lab.commit_log(STATE_TOPIC);
        lab.serve_read_state(LeaderEpoch(0), if violate { &[] } else { &[0] });
    });
}

#[test]
fn a_state_write_with_a_stale_state_epoch_must_be_rejected() {
    assert_share_rule("share-replay/unfenced", Batches(1), |lab, violate| {
        lab.serve_write_state(StateEpoch(if violate { 0 } else { 1 }), StartOffset(0), &[]);
    });
}

#[test]
fn a_state_write_may_be_acknowledged_only_when_its_content_is_committed() {
    assert_share_rule("share-replay/early", Batches(1), |lab, violate| {
        accept_and_store_first_record(lab);
        if !violate {
            lab.commit_log(STATE_TOPIC);
        }
        lab.serve_write_state(StateEpoch(1), StartOffset(0), &[0]);
    });
    assert_share_rule("share-replay/early", Batches(1), |lab, violate| {
        lab.serve_write_state(StateEpoch(1), StartOffset(if violate { 1 } else { 0 }), &[]);
    });
}

#[test]
fn a_tombstone_needs_a_delete_request_to_the_same_coordinator_or_a_deleted_topic() {
    let rule = "share-replay/deleted";

    // One request explains one tombstone.
    assert_share_rule(rule, Batches(1), |lab, violate| {
        lab.read_request(&delete_state_request());
        for _ in 0..(if violate { 2 } else { 1 }) {
            lab.write_state_record(SHARE_SNAPSHOT_RECORD, None);
        }
    });

    // A request that timed out may still take effect, but a rejected one may not.
    assert_share_rule(rule, Batches(1), |lab, violate| {
        let error_code = (if violate { ErrorCode::InvalidRequest } else { ErrorCode::CoordinatorNotAvailable }).code();
        let partitions = vec![m!(delete_share_group_state_response::PartitionResult { error_code })];
        let result = m!(delete_share_group_state_response::DeleteStateResult { topic_id: ORDERS_ID, partitions });
        lab.serve_at_once((delete_state_request(), m!(DeleteShareGroupStateResponse { results: vec![result] })));
        lab.write_state_record(SHARE_SNAPSHOT_RECORD, None);
        assert_eq!(lab.exempted_count(Unknown::RequestOutcome.into()), if violate { 0 } else { 1 });
    });
    assert_share_rule(rule, Batches(1), |lab, violate| {
        lab.node = if violate { 2 } else { 1 };
        lab.read_request(&delete_state_request());
        lab.node = 1;
        lab.write_state_record(SHARE_SNAPSHOT_RECORD, None);
    });
    assert_share_rule(rule, Batches(1), |lab, violate| {
        lab.apply_metadata(Offset(2), m!(RemoveTopicRecord { topic_id: if violate { Uuid::ZERO } else { ORDERS_ID } }));
        lab.write_state_record(SHARE_SNAPSHOT_RECORD, None);
    });
}

// reaches: share_state_recreated_in_unknown_log
#[test]
fn a_state_that_is_recreated_in_an_unknown_log_is_not_the_deleted_state() {
    assert_share_rule("share-done/delivered-again", Batches(1), |lab, violate| {
        lab.acquire_and_accept(Offset(0));
        if !violate {
            lab.read_request(&delete_state_request());
            lab.write_state_record(SHARE_SNAPSHOT_RECORD, None);
        }
        lab.commit_log(STATE_TOPIC);

        // The next coordinator has a log of the same length, but nobody has seen where its records came from.
        let end = lab.log(STATE_TOPIC).end;
        lab.node = 2;
        let partition = partition(STATE_TOPIC);
        lab.emit_event(Observation::LogOpened {
            partition,
            start: Offset::ZERO,
            end,
            clean: false,
            producers: Some(Vec::new()),
        });
        lab.become_leader(STATE_TOPIC, LeaderEpoch(2));
        lab.initialize_state(StateEpoch(1), StartOffset(0));
        assert!(lab.exempted_count(Unknown::LogContents.into()) > 0);

        lab.node = 1;
        lab.load_share_partition(LeaderEpoch(2), StateEpoch(1));
        lab.acquire("b", 0..1, DeliveryCount(1));
    });
}

#[test]
fn a_delivery_must_use_the_lock_duration_that_the_group_is_configured_with_at_that_time() {
    // The group asks for locks of 50 ms, which the broker must raise to its minimum of 100 ms.
    let shorten = |lab: &mut Lab, offsets: Range<i64>, delivery_count, used_ms| {
        lab.configure_group(Offset(2), "share.record.lock.duration.ms", "50");
        let limits = ShareLimits::new(Duration::from_millis(used_ms), 3, 4, true);
        let offsets = Offset(offsets.start)..Offset(offsets.end);
        lab.emit_share_step(ShareStep::Acquired { member: "b".into(), offsets, delivery_count, limits });
    };
    for ignoring in [50, TIMEOUT_MS] {
        assert_share_rule("share-exclusive/properties", Batches(1), |lab, violate| {
            shorten(lab, 0..1, 1, if violate { ignoring } else { 100 });
        });
    }

    // A lock keeps the duration with which it was acquired.
    assert_share_rule("share-exclusive/locked", Batches(2), |lab, violate| {
        lab.acquire("a", 0..1, DeliveryCount(1));
        shorten(lab, 1..2, 1, 100);
        lab.wait_ms(100);
        shorten(lab, if violate { 0..1 } else { 1..2 }, 2, 100);
    });
}
