//! The rules of consumer groups (KIP-848) and of offsets. The group is `g`.

use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use protocol::topics::OFFSETS_TOPIC;

use crate::checks::requests::tests::lab::{
    Lab, ORDERS, ORDERS_ID, TIMEOUT, exempted, key, marker, one_record, pick, rule, value,
};

fn epochs(lab: &mut Lab, epoch: i32) {
    lab.record(OFFSETS_TOPIC, key(3, &["g"]), Some(value(&m!(ConsumerGroupMetadataValue { epoch }))));
    let target = m!(ConsumerGroupTargetAssignmentMetadataValue { assignment_epoch: epoch });
    lab.record(OFFSETS_TOPIC, key(6, &["g"]), Some(value(&target)));
}

fn subscribe(lab: &mut Lab, member: &str, topic: &str) {
    let record = m!(ConsumerGroupMemberMetadataValue {
        subscribed_topic_names: vec![topic.into()],
        rebalance_timeout_ms: 500,
        classic_member_metadata: None
    });
    lab.record(OFFSETS_TOPIC, key(5, &["g", member]), Some(value(&record)));
}

fn aim(lab: &mut Lab, member: &str, partitions: &[i32]) {
    subscribe(lab, member, ORDERS);
    let topic = m!(consumer_group_target_assignment_member_value::TopicPartition {
        topic_id: ORDERS_ID,
        partitions: partitions.to_vec()
    });
    let record = m!(ConsumerGroupTargetAssignmentMemberValue { topic_partitions: vec![topic] });
    lab.record(OFFSETS_TOPIC, key(7, &["g", member]), Some(value(&record)));
}

/// The member has had its partitions since epoch 4.
fn assign(lab: &mut Lab, member: &str, member_epoch: i32, assigned: &[i32], revoking: &[i32]) {
    let topics = |partitions: &[i32]| {
        vec![m!(consumer_group_current_member_assignment_value::TopicPartitions {
            topic_id: ORDERS_ID,
            partitions: partitions.to_vec(),
            assignment_epochs: Some(vec![4; partitions.len()]),
        })]
    };
    let record = m!(ConsumerGroupCurrentMemberAssignmentValue {
        member_epoch,
        assigned_partitions: topics(assigned),
        partitions_pending_revocation: topics(revoking),
    });
    lab.record(OFFSETS_TOPIC, key(8, &["g", member]), Some(value(&record)));
}

/// The group is in epoch 6, and its member `a` has partition 0 in epoch 5.
fn form(lab: &mut Lab) {
    lab.coordinate(OFFSETS_TOPIC);
    epochs(lab, 6);
    subscribe(lab, "a", ORDERS);
    assign(lab, "a", 5, &[0], &[]);
    lab.commit(OFFSETS_TOPIC);
}

fn beat(epoch: i32, error: ErrorCode, given: i32) -> (ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse) {
    (
        m!(ConsumerGroupHeartbeatRequest { group_id: "g".into(), member_id: "a".into(), member_epoch: epoch }),
        m!(ConsumerGroupHeartbeatResponse { error_code: error.code(), member_epoch: given }),
    )
}

/// A rule of a group that has formed.
#[track_caller]
fn group_rule(claim: &str, play: impl Fn(&mut Lab, bool)) {
    rule(claim, |lab, wrong| {
        form(lab);
        play(lab, wrong);
    });
}

#[test]
fn epochs_rise_and_fence() {
    group_rule("epoch-steps/group-epoch", |lab, wrong| epochs(lab, pick(wrong, 6, 7)));
    group_rule("epoch-steps/member-epoch", |lab, wrong| {
        assign(lab, "a", pick(wrong, 7, 6), &[0], &[]);
    });
    group_rule("epoch-steps/subscription-change", |lab, wrong| {
        subscribe(lab, "a", pick(wrong, "other", ORDERS));
    });
    group_rule("stale-refused/heartbeat-epoch", |lab, wrong| {
        lab.call(beat(pick(wrong, 4, 5), ErrorCode::None, 5));
    });
    group_rule("valid-accepted/member-epoch", |lab, wrong| {
        lab.call(beat(pick(wrong, 5, 4), ErrorCode::FencedMemberEpoch, 0));
    });
    group_rule("committed-first/consumer-assignment", |lab, wrong| {
        assign(lab, "a", 6, &[0], &[]);
        lab.call(beat(5, ErrorCode::None, pick(wrong, 6, 5)));
    });
}

#[test]
fn a_member_may_be_fenced_while_the_record_of_a_timed_out_heartbeat_is_not_written() {
    group_rule("valid-accepted/member-epoch", |lab, wrong| {
        lab.wait(1);
        lab.call(beat(5, ErrorCode::CoordinatorNotAvailable, 0));
        lab.wait(1);
        if wrong {
            assign(lab, "a", 5, &[0], &[]);
        }
        lab.call(beat(5, ErrorCode::FencedMemberEpoch, 0));
    });
}

#[test]
fn a_partition_has_one_owner_that_wants_it() {
    let target = |lab: &mut Lab, of_b: &[i32]| {
        aim(lab, "a", &[0]);
        aim(lab, "b", of_b);
        epochs(lab, 7);
    };
    group_rule("responses-match-state/target-two-owners", |lab, wrong| target(lab, &[pick(wrong, 0, 1)]));
    group_rule("responses-match-state/target-unbalanced", |lab, wrong| {
        target(lab, pick(wrong, &[1, 2, 3], &[1, 2]));
    });
    group_rule("committed-first/partition-still-owned", |lab, wrong| {
        subscribe(lab, "b", ORDERS);
        assign(lab, "b", 6, &[pick(wrong, 0, 1)], &[]);
    });
    group_rule("responses-match-state/unsubscribed-topic", |lab, wrong| {
        subscribe(lab, "b", pick(wrong, "audit", ORDERS));
        assign(lab, "b", 6, &[1], &[]);
    });
    group_rule("committed-first/revocation", |lab, wrong| {
        let topic_partitions = pick(wrong, None, Some(Vec::new()));
        lab.read(&ConsumerGroupHeartbeatRequest { topic_partitions, ..beat(5, ErrorCode::None, 6).0 });
        assign(lab, "a", 6, &[], &[]);
    });
}

#[test]
fn a_member_stays_for_its_timeouts() {
    group_rule("valid-accepted/consumer-member-removed", |lab, wrong| {
        lab.wait(300);
        lab.call(beat(5, ErrorCode::None, 5));
        lab.wait(pick(wrong, TIMEOUT - 2, TIMEOUT));
        lab.record(OFFSETS_TOPIC, key(8, &["g", "a"]), None);
    });
    group_rule("answered-in-time/consumer-session", |lab, wrong| {
        lab.wait(TIMEOUT + pick(wrong, 51, 49));
    });
    group_rule("answered-in-time/revocation", |lab, wrong| {
        assign(lab, "a", 5, &[], &[0]);
        lab.wait(pick(wrong, 551, 549));
    });
}

/// Writes an offset of partition 0, perhaps in a transaction.
fn store(lab: &mut Lab, offset: i64, in_transaction: bool) {
    let mut builder = BatchBuilder::new(Codec::None);
    if in_transaction {
        lab.confirm(OFFSETS_TOPIC, 0);
        builder = builder.producer(7, 0, 0).transactional();
    }
    let key = [key(1, &["g", ORDERS]), vec![0; 4]].concat();
    lab.append(OFFSETS_TOPIC, one_record(builder, Some(key.into()), Some(value(&m!(OffsetCommitValue { offset })))));
    lab.commit(OFFSETS_TOPIC);
}

/// Member `a` commits the offset 10 of partition 0.
fn commit(lab: &mut Lab, epoch: i32, error: ErrorCode) {
    let partitions = vec![m!(offset_commit_request::OffsetCommitRequestPartition { committed_offset: 10 })];
    let topics = vec![m!(offset_commit_request::OffsetCommitRequestTopic { topic_id: ORDERS_ID, partitions })];
    let request = m!(OffsetCommitRequest {
        group_id: "g".into(),
        member_id: "a".into(),
        generation_id_or_member_epoch: epoch,
        topics
    });
    let partitions = vec![m!(offset_commit_response::OffsetCommitResponsePartition { error_code: error.code() })];
    let topics = vec![m!(offset_commit_response::OffsetCommitResponseTopic { topic_id: ORDERS_ID, partitions })];
    lab.call((request, m!(OffsetCommitResponse { topics })));
}

#[test]
fn the_owner_of_a_partition_commits() {
    group_rule("committed-first/offset-commit", |lab, wrong| {
        store(lab, pick(wrong, 9, 10), false);
        commit(lab, 5, ErrorCode::None);
    });
    group_rule("stale-refused/commit-epoch", |lab, wrong| {
        store(lab, 10, false);
        commit(lab, pick(wrong, 3, 4), ErrorCode::None);
    });
    group_rule("valid-accepted/commit-of-owner", |lab, wrong| {
        commit(lab, pick(wrong, 4, 3), ErrorCode::StaleMemberEpoch);
    });
    group_rule("valid-accepted/commit-of-owner", |lab, wrong| {
        if !wrong {
            lab.delete(ORDERS);
        }
        commit(lab, 4, ErrorCode::StaleMemberEpoch);
    });
}

// uses: compacted-key-lost
#[test]
fn an_epoch_may_go_back_only_if_compaction_had_passed_the_lost_one() {
    exempted("epoch-steps/group-epoch", "compacted-key-lost", |lab, wrong| {
        let write = |lab: &mut Lab, epoch| {
            lab.record(OFFSETS_TOPIC, key(3, &["g"]), Some(value(&m!(ConsumerGroupMetadataValue { epoch }))));
        };
        lab.coordinate(OFFSETS_TOPIC);
        for epoch in [5, 6] {
            write(lab, epoch);
        }
        lab.compact_and_lose(OFFSETS_TOPIC, pick(wrong, 1, 2), 1);
        write(lab, 2);
    });
}

#[test]
fn only_a_compaction_that_reached_the_leader_lets_an_epoch_go_back() {
    #[derive(Clone, Copy)]
    enum Step {
        Compacts(i64),
        /// The epoch in which it follows, where it cuts its log, and the offset that it gets.
        Copies(i32, i64, i64),
        Leads(i32),
    }
    use Step::{Compacts, Copies, Leads};
    // Node 1 writes the group's epoch at the offsets 0 and 2. In the end node 2 leads without the second one.
    let check = |outside: &[(i32, Step)], inside: &[(i32, Step)]| {
        rule("epoch-steps/group-epoch", |lab, wrong| {
            let write = |lab: &mut Lab, group: &str, epoch| {
                lab.record(OFFSETS_TOPIC, key(3, &[group]), Some(value(&m!(ConsumerGroupMetadataValue { epoch }))));
            };
            lab.coordinate(OFFSETS_TOPIC);
            for (group, epoch) in [("g", 5), ("h", 5), ("g", 6)] {
                write(lab, group, epoch);
            }
            for &(node, step) in pick(wrong, outside, inside) {
                lab.node = node;
                match step {
                    Compacts(end) => lab.compact(OFFSETS_TOPIC, end),
                    Copies(epoch, cut, offset) => lab.copy(OFFSETS_TOPIC, epoch, cut, offset),
                    Leads(epoch) => lab.lead(OFFSETS_TOPIC, epoch),
                }
            }
            lab.node = 2;
            lab.lead(OFFSETS_TOPIC, 3);
            write(lab, "g", 2);
        });
    };
    let compacts = (1, Compacts(3));
    let copies = (2, Copies(1, 0, 1));
    check(&[copies, compacts], &[compacts, copies]);
    check(&[(2, Copies(1, 0, 0)), compacts, (2, Copies(1, 1, 1))], &[compacts, copies]);
    // It compacts by itself, without and with the later record.
    let own = (2, Compacts(1));
    check(&[copies, compacts, own], &[(2, Copies(1, 0, 2)), compacts, own, (2, Copies(1, 1, 1))]);
    // It copies all again from node 3.
    let third = (3, Copies(1, 0, 1));
    let leads = (3, Leads(2));
    let again = (2, Copies(2, 0, 1));
    check(&[third, compacts, copies, leads, again], &[copies, compacts, third, leads, again]);
}

/// After [`form`], `a` gets a target and must give up partition 1. Its assignment and its subscription are written
/// again at the offsets 7 and 8, and these are lost.
fn lose_member(lab: &mut Lab, compacted: i64) {
    aim(lab, "a", &[0]);
    assign(lab, "a", 5, &[0], &[1]);
    lab.commit(OFFSETS_TOPIC);
    assign(lab, "a", 5, &[0], &[1]);
    subscribe(lab, "a", ORDERS);
    lab.compact_and_lose(OFFSETS_TOPIC, compacted, 7);
}

#[test]
fn a_member_may_lack_its_assignment_if_compaction_had_passed_a_lost_one() {
    let check = |claim: &str, play: fn(&mut Lab)| {
        group_rule(claim, |lab, wrong| {
            lose_member(lab, pick(wrong, 7, 8));
            play(lab);
        });
    };
    check("answered-in-time/revocation", |lab| lab.wait(551));
    check("valid-accepted/member-epoch", |lab| {
        lab.call(beat(5, ErrorCode::FencedMemberEpoch, 0));
    });
    check("valid-accepted/commit-of-owner", |lab| {
        commit(lab, 5, ErrorCode::StaleMemberEpoch);
    });
    check("valid-accepted/offset-fetch-epoch", |lab| {
        fetch(lab, 5, -1, [ErrorCode::StaleMemberEpoch, ErrorCode::None]);
    });
    check("committed-first/partition-still-owned", |lab| {
        subscribe(lab, "b", ORDERS);
        assign(lab, "b", 6, &[0], &[]);
    });
}

#[test]
fn a_member_may_be_unknown_if_both_its_records_are_gone_and_no_heartbeat_was_accepted() {
    let signs: [fn(&mut Lab); 3] = [
        |lab| subscribe(lab, "a", ORDERS),
        |lab| assign(lab, "a", 5, &[0], &[1]),
        |lab| lab.call(beat(5, ErrorCode::None, 5)),
    ];
    for sign in signs {
        group_rule("answered-in-time/consumer-session", |lab, wrong| {
            lose_member(lab, 9);
            if wrong {
                sign(lab);
            }
            lab.wait(TIMEOUT + 51);
        });
    }
}

#[test]
fn a_target_may_ignore_only_the_member_that_is_gone() {
    let check = |claim: &str, first: &[i32], second: &[i32], bad: &[i32]| {
        for (compacted, other) in [(8, second), (9, bad)] {
            group_rule(claim, |lab, wrong| {
                lose_member(lab, pick(wrong, compacted, 9));
                aim(lab, "b", first);
                aim(lab, "c", pick(wrong, other, second));
                epochs(lab, 7);
            });
        }
    };
    check("responses-match-state/target-two-owners", &[0], &[1], &[0]);
    check("responses-match-state/target-unbalanced", &[1, 2, 3], &[4, 5], &[4]);
}

#[test]
fn only_the_first_epoch_of_a_converted_group_is_free() {
    rule("epoch-steps/group-epoch", |lab, wrong| {
        lab.coordinate(OFFSETS_TOPIC);
        let epoch = |epoch| (key(3, &["g"]), Some(value(&m!(ConsumerGroupMetadataValue { epoch }))));
        let member =
            (key(5, &["g", "a"]), Some(value(&m!(ConsumerGroupMemberMetadataValue { rebalance_timeout_ms: 500 }))));
        let mut batch = BatchBuilder::new(Codec::None);
        for (key, value) in [(key(2, &["g"]), None), member, epoch(7), epoch(pick(wrong, 9, 8))] {
            batch.append(protocol::Timestamp(0), Some(key.into()), value, &[]);
        }
        lab.append(OFFSETS_TOPIC, batch.build().unwrap());
    });
}

#[test]
fn a_group_without_a_record_of_its_epoch_is_a_consumer_group() {
    rule("stale-refused/commit-epoch", |lab, wrong| {
        lab.coordinate(OFFSETS_TOPIC);
        subscribe(lab, "a", ORDERS);
        assign(lab, "a", 1, &[], &[]);
        store(lab, 10, false);
        commit(lab, pick(wrong, 2, 1), ErrorCode::None);
    });
}

/// Member `a` asks for the stable offset of partition 0. `errors` are those of the group and of the partition.
fn fetch(lab: &mut Lab, member_epoch: i32, committed_offset: i64, errors: [ErrorCode; 2]) {
    let group = m!(offset_fetch_request::OffsetFetchRequestGroup {
        group_id: "g".into(),
        member_id: Some("a".into()),
        member_epoch
    });
    let partitions = vec![m!(offset_fetch_response::OffsetFetchResponsePartitions {
        committed_offset,
        error_code: errors[1].code()
    })];
    let topics = vec![m!(offset_fetch_response::OffsetFetchResponseTopics { topic_id: ORDERS_ID, partitions })];
    let result = m!(offset_fetch_response::OffsetFetchResponseGroup {
        group_id: "g".into(),
        topics,
        error_code: errors[0].code()
    });
    let request = m!(OffsetFetchRequest { groups: vec![group], require_stable: true });
    lab.call((request, m!(OffsetFetchResponse { groups: vec![result] })));
}

#[test]
fn a_member_fetches_the_offset_that_is_committed_and_stable() {
    const OK: ErrorCode = ErrorCode::None;
    let transact = |lab: &mut Lab, has_ended: bool| {
        store(lab, 10, false);
        store(lab, 20, true);
        if has_ended {
            lab.append(OFFSETS_TOPIC, marker(0, 0));
            lab.commit(OFFSETS_TOPIC);
        }
    };
    group_rule("stale-refused/offset-fetch-epoch", |lab, wrong| {
        fetch(lab, pick(wrong, 4, 5), -1, [OK; 2]);
    });
    group_rule("valid-accepted/offset-fetch-epoch", |lab, wrong| {
        fetch(lab, pick(wrong, 5, 4), -1, [ErrorCode::StaleMemberEpoch, OK]);
    });
    group_rule("responses-match-state/fetched-offset", |lab, wrong| {
        transact(lab, true);
        fetch(lab, 5, pick(wrong, 10, 20), [OK; 2]);
    });
    group_rule("committed-first/pending-offset", |lab, wrong| {
        transact(lab, !wrong);
        fetch(lab, 5, pick(wrong, 10, 20), [OK; 2]);
    });
    group_rule("valid-accepted/offset-fetch-waits", |lab, wrong| {
        transact(lab, wrong);
        fetch(lab, 5, -1, [OK, ErrorCode::UnstableOffsetCommit]);
    });
}

#[test]
fn compaction_removes_the_offset_of_a_transaction_whose_marker_is_lost_later() {
    for outside in [(true, 0), (false, 1)] {
        group_rule("committed-first/pending-offset", |lab, wrong| {
            let (has_ended, compacted) = pick(wrong, outside, (true, 1));
            store(lab, 10, false);
            let offset = lab.log(OFFSETS_TOPIC).end.0;
            store(lab, 20, true);
            if has_ended {
                lab.append(OFFSETS_TOPIC, marker(0, 0));
            }
            lab.compact_and_lose(OFFSETS_TOPIC, offset + compacted, offset + 1);
            fetch(lab, 5, 10, [ErrorCode::None; 2]);
        });
    }
}

#[test]
fn a_partition_without_a_commit_has_no_offset() {
    group_rule("responses-match-state/fetched-offset", |lab, wrong| {
        fetch(lab, 5, pick(wrong, 0, -1), [ErrorCode::None; 2]);
    });
}

#[test]
fn a_deletion_exempts_only_a_missing_offset_of_its_topic() {
    let claim = "responses-match-state/fetched-offset";
    group_rule(claim, |lab, wrong| {
        store(lab, 10, false);
        lab.delete(pick(wrong, "other", ORDERS));
        fetch(lab, 5, -1, [ErrorCode::None; 2]);
    });
    group_rule(claim, |lab, wrong| {
        store(lab, 10, false);
        lab.delete(ORDERS);
        fetch(lab, 5, pick(wrong, 9, -1), [ErrorCode::None; 2]);
    });
    group_rule("committed-first/pending-offset", |lab, wrong| {
        store(lab, 20, true);
        lab.delete(pick(wrong, "other", ORDERS));
        fetch(lab, 5, -1, [ErrorCode::None; 2]);
    });
}

#[test]
fn the_epoch_of_a_member_may_go_back_only_if_its_assignment_is_gone() {
    for outside in [(7, 2), (8, 7)] {
        group_rule("epoch-steps/member-epoch", |lab, wrong| {
            let (compacted, epoch) = pick(wrong, outside, (8, 2));
            lose_member(lab, compacted);
            assign(lab, "a", epoch, &[0], &[1]);
        });
    }
}

#[test]
fn a_member_may_be_removed_at_once_only_if_one_of_its_records_is_gone() {
    group_rule("valid-accepted/consumer-member-removed", |lab, wrong| {
        lose_member(lab, pick(wrong, 7, 8));
        lab.record(OFFSETS_TOPIC, key(8, &["g", "a"]), None);
    });
}

#[test]
fn no_offset_comes_back_from_before_one_that_the_leader_had_copied_before_compaction() {
    for outside in [5, -1] {
        group_rule("responses-match-state/fetched-offset", |lab, wrong| {
            let follow = |lab: &mut Lab, from: i64, last: i64| {
                lab.node = 2;
                lab.copy(OFFSETS_TOPIC, 1, from, last);
            };
            // At the offsets 4 to 8.
            for offset in [5, 10, 20] {
                store(lab, offset, false);
            }
            subscribe(lab, "a", ORDERS);
            store(lab, 30, false);
            follow(lab, 0, 5);
            lab.node = 1;
            lab.compact(OFFSETS_TOPIC, 9);
            follow(lab, 6, 7);
            lab.lead(OFFSETS_TOPIC, 2);
            lab.commit(OFFSETS_TOPIC);
            fetch(lab, 5, pick(wrong, outside, 10), [ErrorCode::None; 2]);
        });
    }
}

#[test]
fn an_older_offset_may_come_back_only_if_compaction_had_passed_the_lost_one() {
    for outside in [(7, 10), (8, 11), (8, 30)] {
        group_rule("responses-match-state/fetched-offset", |lab, wrong| {
            let (compacted, fetched) = pick(wrong, outside, (8, 10));
            // At the offsets 4 to 7.
            for offset in [5, 10, 20, 30] {
                store(lab, offset, false);
            }
            lab.compact_and_lose(OFFSETS_TOPIC, compacted, 7);
            fetch(lab, 5, fetched, [ErrorCode::None; 2]);
        });
    }
}
