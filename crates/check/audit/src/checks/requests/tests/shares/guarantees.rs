//! The rules of leaders and coordinators.

use std::ops::Range;
use std::time::Duration;

use protocol::batch::{Batch, ControlRecord};
use protocol::topics::SHARE_GROUPS_TOPIC as STATE;
use protocol::{ErrorCode, LeaderEpoch, Offset, Timestamp, Uuid};
use runtime::{Fact, Observation, ShareLimits, ShareStep};

use crate::checks::requests::ruling::Unknown;
use crate::checks::requests::tests::lab::{Lab, ORDERS, ORDERS_ID, TIMEOUT, batch, marker, partition, pick};
use crate::checks::requests::tests::shares::steps::{ACCEPT, RELEASE, RENEW, deletion, delivery, queue, share_fetch};

#[test]
fn what_is_done_is_not_delivered_again() {
    let claim = "share-done/delivered-again";
    queue(claim, 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.acknowledge("a", 0, ACCEPT, pick(wrong, ErrorCode::None, ErrorCode::CoordinatorNotAvailable));
        lab.wait(TIMEOUT);
        lab.acquire("b", 0..1, 2);
    });
    queue(claim, 1, |lab, wrong| {
        lab.finish(0);
        lab.load(pick(wrong, 2, 0), 1);
        lab.acquire("b", 0..1, 1);
    });
    queue(claim, 1, |lab, wrong| {
        lab.finish(0);
        lab.initialize(2, 0);
        lab.load(1, pick(wrong, 1, 2));
        lab.acquire("b", 0..1, 1);
    });
}

#[test]
fn a_lock_lasts_until_a_release_the_end_of_the_session_or_its_time() {
    let between: [fn(&mut Lab, bool); 5] = [
        |lab, wrong| {
            lab.acknowledge("a", 0, RELEASE, pick(wrong, ErrorCode::InvalidRequest, ErrorCode::RequestTimedOut));
        },
        |lab, wrong| lab.wait(pick(wrong, TIMEOUT - 2, TIMEOUT)),
        |lab, wrong| lab.acknowledge(pick(wrong, "b", "a"), 0, RELEASE, ErrorCode::RequestTimedOut),
        |lab, wrong| lab.share(ShareStep::SessionEnded { member: pick(wrong, "b", "a").into() }),
        |lab, wrong| {
            lab.wait(TIMEOUT / 2);
            lab.acknowledge("a", 0, RENEW, ErrorCode::None);
            lab.wait(pick(wrong, TIMEOUT - 2, TIMEOUT));
        },
    ];
    for play in between {
        queue("share-exclusive/locked", 1, |lab, wrong| {
            lab.acquire("a", 0..1, 1);
            play(lab, wrong);
            lab.acquire("b", 0..1, 2);
        });
    }
    queue("share-exclusive/in-transition", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.share(ShareStep::SessionEnded { member: "a".into() });
        lab.share(ShareStep::WriteBegan { offsets: Vec::from_iter(Some(Offset(0)..Offset(1))) });
        if !wrong {
            lab.share(ShareStep::WriteEnded { is_stored: true });
        }
        lab.acquire("b", 0..1, 2);
    });
    queue("share-exclusive/not-acquired", 1, |lab, wrong| {
        lab.acquire(pick(wrong, "b", "a"), 0..1, 1);
        lab.call((share_fetch(), delivery(0..1, &batch(0, 0, false))));
    });
}

#[test]
fn only_the_holder_acknowledges() {
    let claim = "share-owner/foreign";
    queue(claim, 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.acknowledge(pick(wrong, "b", "a"), 0, ACCEPT, ErrorCode::None);
    });
    // Only the first of the two is below the start offset.
    queue(claim, 3, |lab, wrong| {
        lab.finish(0);
        lab.finish(2);
        lab.acknowledge("b", pick(wrong, 2, 0), ACCEPT, ErrorCode::None);
    });
    queue("share-owner/refused", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.wait(pick(wrong, TIMEOUT - 2, TIMEOUT));
        lab.acknowledge("a", 0, ACCEPT, ErrorCode::InvalidRecordState);
    });
}

#[test]
fn an_acknowledgement_with_an_unknown_outcome_is_counted() {
    queue("share-owner/foreign", 1, |lab, wrong| {
        lab.acknowledge("b", 0, ACCEPT, pick(wrong, ErrorCode::None, ErrorCode::RequestTimedOut));
        assert_eq!(lab.reasons().contains(&Unknown::Outcome.into()), !wrong);
    });
}

#[test]
fn counts_rise_by_one_to_the_limit() {
    queue("share-count/limit", 1, |lab, wrong| {
        for count in 1..=pick(wrong, 4, 3) {
            lab.acquire("a", 0..1, count);
            lab.wait(TIMEOUT);
        }
    });
    queue("share-count/step", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.wait(TIMEOUT);
        lab.acquire("a", 0..1, pick(wrong, 1, 2));
    });
    queue("share-count/invented", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.load(2, 1);
        lab.acquire("a", 0..1, pick(wrong, 3, 2));
    });
    queue("share-count/forgotten", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.acknowledge("a", 0, RELEASE, pick(wrong, ErrorCode::None, ErrorCode::NotLeaderOrFollower));
        lab.load(2, 1);
        lab.acquire("a", 0..1, 1);
    });
}

#[test]
fn every_record_gets_its_turn() {
    let claim = "share-complete/passed-over";
    queue(claim, 1, |lab, wrong| lab.idle(pick(wrong, 1_800, 1_400)));
    queue(claim, 1, |lab, wrong| {
        lab.acquire("b", 0..1, 1);
        lab.idle(TIMEOUT + pick(wrong, 1_600, 1_400));
    });
    queue(claim, 1, |lab, wrong| {
        lab.acquire("b", 0..1, 1);
        lab.share(ShareStep::WriteBegan { offsets: Vec::new() });
        if wrong {
            lab.share(ShareStep::WriteEnded { is_stored: false });
        }
        lab.idle(3_000);
    });
    // A write holds up only records that are delivered.
    queue(claim, 2, |lab, wrong| {
        lab.acquire("b", pick(wrong, 1..2, 0..2), 1);
        lab.share(ShareStep::WriteBegan { offsets: Vec::new() });
        lab.idle(3_000);
    });
    queue(claim, 0, |lab, wrong| {
        lab.produce(pick(wrong, batch(0, 0, false), marker(0, 0)));
        lab.commit(ORDERS);
        lab.idle(3_000);
    });
    queue("share-complete/session-end", 2, |lab, wrong| {
        lab.acquire("a", 0..2, 1);
        lab.share(ShareStep::SessionEnded { member: "a".into() });
        lab.share(ShareStep::WriteBegan { offsets: Vec::from_iter(Some(Offset(0)..Offset(pick(wrong, 1, 2)))) });
        lab.share(ShareStep::WriteEnded { is_stored: true });
        lab.wait(300);
    });
    queue("share-complete/finished-early", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.wait(TIMEOUT);
        lab.acknowledge("a", 0, ACCEPT, pick(wrong, ErrorCode::InvalidRecordState, ErrorCode::RequestTimedOut));
        lab.update(0, 0, &[0]);
    });
    queue("share-complete/lag", 1, |lab, wrong| {
        use protocol::messages::describe_share_group_offsets_response::*;
        if wrong {
            lab.finish(0);
        }
        let partitions = vec![DescribeShareGroupOffsetsResponsePartition { lag: 1, ..Default::default() }];
        let topics =
            vec![DescribeShareGroupOffsetsResponseTopic { topic_id: ORDERS_ID, partitions, ..Default::default() }];
        let groups =
            vec![DescribeShareGroupOffsetsResponseGroup { group_id: "queue".into(), topics, ..Default::default() }];
        lab.call((m!(DescribeShareGroupOffsetsRequest {}), m!(DescribeShareGroupOffsetsResponse { groups })));
    });
}

#[test]
fn the_start_offset_passes_only_what_is_finished() {
    queue("share-start/fell", 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 1, &[]);
        lab.initialize(pick(wrong, 1, 2), 0);
    });
    queue("share-start/passed", 2, |lab, wrong| {
        lab.finish(0);
        for count in 1..=pick(wrong, 2, 3) {
            lab.acquire("a", 1..2, count);
            lab.wait(TIMEOUT);
        }
        lab.update(0, 2, &[]);
    });
    queue("share-start/reset", 1, |lab, wrong| {
        use protocol::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic as Asked;
        use protocol::messages::alter_share_group_offsets_response::AlterShareGroupOffsetsResponseTopic as Altered;
        let topics = vec![Asked { partitions: vec![Default::default()], ..Default::default() }];
        let responses =
            vec![Altered { topic_id: ORDERS_ID, partitions: vec![Default::default()], ..Default::default() }];
        lab.serve(
            &m!(AlterShareGroupOffsetsRequest { group_id: "queue".into(), topics }),
            |lab| lab.initialize(pick(wrong, 1, 2), 0),
            &m!(AlterShareGroupOffsetsResponse { responses }),
        );
    });
}

#[test]
fn a_batch_whose_append_was_never_reported_is_compared_with_what_the_leader_wrote() {
    queue("share-true/other-batch", 1, |lab, wrong| {
        let written = batch(0, 1, false);
        lab.fact(Fact::BatchWritten {
            partition: partition(ORDERS),
            leader_epoch: LeaderEpoch(1),
            base: Offset(1),
            batch: written.clone(),
        });

        // The fsync fails, but recovery finds the batch.
        lab.event(Observation::LogOpened {
            partition: partition(ORDERS),
            start: Offset::ZERO,
            end: Offset(2),
            clean: false,
            producers: Vec::new(),
        });
        lab.lead(ORDERS, 2);
        lab.commit(ORDERS);
        lab.load(2, 1);

        lab.deliver(1..2, &pick(wrong, batch(0, 2, false), written));
    });
}

#[test]
fn what_is_delivered_is_committed_and_within_the_window() {
    let first = batch(0, 0, false);
    queue("share-true/uncommitted", 0, |lab, wrong| {
        lab.produce(first.clone());
        if !wrong {
            lab.commit(ORDERS);
        }
        lab.deliver(0..1, &first);
    });
    queue("share-true/other-batch", 2, |lab, wrong| {
        lab.deliver(pick(wrong, 1..2, 0..1), &first);
    });
    queue("share-true/absent", 2, |lab, wrong| {
        lab.deliver(0..pick(wrong, 2, 1), &first);
    });
    let transact = |lab: &mut Lab, end: Option<Batch>| {
        lab.confirm(ORDERS, 0);
        for batch in [batch(0, 0, true)].into_iter().chain(end) {
            lab.produce(batch);
        }
        lab.commit(ORDERS);
        lab.deliver(0..1, &batch(0, 0, true));
    };
    queue("share-true/unstable", 0, |lab, wrong| {
        transact(lab, pick(wrong, None, Some(marker(0, 0))));
    });
    queue("share-true/unstable", 0, |lab, wrong| {
        lab.confirm(ORDERS, 0);
        lab.produce(batch(0, 0, true));
        lab.commit(ORDERS);
        // The marker need not be committed: a log that was opened does not wait for that.
        if !wrong {
            lab.produce(marker(0, 0));
        }
        lab.deliver(0..1, &batch(0, 0, true));
    });
    queue("share-true/aborted", 0, |lab, wrong| {
        let abort = ControlRecord::Abort(Default::default()).marker_batch(7, 0, Timestamp(0)).unwrap();
        transact(lab, Some(pick(wrong, abort, marker(0, 0))));
    });
    queue("share-window/exceeded", 6, |lab, wrong| {
        lab.finish(0);
        lab.acquire("a", 1..pick(wrong, 6, 5), 1);
    });
}

#[test]
fn the_state_topic_has_what_the_coordinator_knows() {
    let store_first = |lab: &mut Lab| {
        lab.finish(0);
        lab.update(0, 0, &[0]);
    };
    queue("share-replay/no-snapshot", 1, |lab, wrong| {
        lab.read(&deletion());
        lab.store(0, None);
        if !wrong {
            lab.initialize(1, 0);
        }
        lab.update(0, 0, &[]);
    });
    queue("share-replay/leader-epoch", 1, |lab, wrong| {
        lab.read_state(2, &[]);
        lab.update(pick(wrong, 3, 2), 0, &[]);
    });
    queue("share-replay/state-epoch", 1, |lab, wrong| {
        lab.snapshot(pick(wrong, 2, 1), 0, &[]);
    });
    queue("share-replay/snapshot", 1, |lab, wrong| {
        store_first(lab);
        lab.snapshot(1, pick(wrong, 0, 1), &[]);
    });
    queue("share-replay/pruned", 1, |lab, wrong| {
        lab.snapshot(1, 0, &[]);
        if !wrong {
            lab.commit(STATE);
        }
        lab.event(Observation::LogStart { partition: partition(STATE), from: Offset(0), to: Offset(1) });
    });
    queue("share-replay/read", 1, |lab, wrong| {
        store_first(lab);
        lab.commit(STATE);
        lab.read_state(0, pick(wrong, &[], &[0]));
    });
    queue("share-replay/unfenced", 1, |lab, wrong| {
        lab.confirm_write(pick(wrong, 0, 1), 0, &[]);
    });
    queue("share-replay/early", 1, |lab, wrong| {
        store_first(lab);
        if !wrong {
            lab.commit(STATE);
        }
        lab.confirm_write(1, 0, &[0]);
    });
    queue("share-replay/early", 1, |lab, wrong| {
        lab.confirm_write(1, pick(wrong, 1, 0), &[]);
    });
    let claim = "share-replay/deleted";
    queue(claim, 1, |lab, wrong| {
        lab.read(&deletion());
        for _ in 0..pick(wrong, 2, 1) {
            lab.store(0, None);
        }
    });
    queue(claim, 1, |lab, wrong| {
        let error_code = pick(wrong, ErrorCode::InvalidRequest, ErrorCode::CoordinatorNotAvailable).code();
        let partitions = vec![m!(delete_share_group_state_response::PartitionResult { error_code })];
        let result = m!(delete_share_group_state_response::DeleteStateResult { topic_id: ORDERS_ID, partitions });
        lab.call((deletion(), m!(DeleteShareGroupStateResponse { results: vec![result] })));
        lab.store(0, None);
        assert_eq!(lab.set_aside(Unknown::Outcome.into()), pick(wrong, 0, 1));
    });
    queue(claim, 1, |lab, wrong| {
        lab.node = pick(wrong, 2, 1);
        lab.read(&deletion());
        lab.node = 1;
        lab.store(0, None);
    });
    queue(claim, 1, |lab, wrong| {
        lab.apply(2, m!(RemoveTopicRecord { topic_id: pick(wrong, Uuid::ZERO, ORDERS_ID) }));
        lab.store(0, None);
    });
}

// reaches: share_state_recreated_in_unknown_log
#[test]
fn a_state_that_is_recreated_in_an_unknown_log_is_not_the_deleted_state() {
    queue("share-done/delivered-again", 1, |lab, wrong| {
        lab.finish(0);
        if !wrong {
            lab.read(&deletion());
            lab.store(0, None);
        }
        lab.commit(STATE);

        // The next coordinator has a log of the same length, but nobody has seen where its records came from.
        let end = lab.log(STATE).end;
        lab.node = 2;
        let partition = partition(STATE);
        lab.event(Observation::LogOpened { partition, start: Offset::ZERO, end, clean: false, producers: Vec::new() });
        lab.lead(STATE, 2);
        lab.initialize(1, 0);
        assert!(lab.set_aside(Unknown::Log.into()) > 0);

        lab.node = 1;
        lab.load(2, 1);
        lab.acquire("b", 0..1, 1);
    });
}

#[test]
fn each_delivery_has_the_properties_of_its_time() {
    let shorten = |lab: &mut Lab, offsets: Range<i64>, delivery_count, used_ms| {
        lab.configure_group(2, "share.record.lock.duration.ms", "50");
        let limits = ShareLimits::new(Duration::from_millis(used_ms), 3, 4, true);
        let offsets = Offset(offsets.start)..Offset(offsets.end);
        lab.share(ShareStep::Acquired { member: "b".into(), offsets, delivery_count, limits });
    };
    for ignoring in [50, TIMEOUT] {
        queue("share-exclusive/properties", 1, |lab, wrong| {
            shorten(lab, 0..1, 1, pick(wrong, ignoring, 100));
        });
    }
    queue("share-exclusive/locked", 2, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        shorten(lab, 1..2, 1, 100);
        lab.wait(100);
        shorten(lab, pick(wrong, 0..1, 1..2), 2, 100);
    });
}
