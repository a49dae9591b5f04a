//! Tests of the rules for consumer groups (KIP-848) and committed offsets. The group is `g`.

use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use protocol::topics::OFFSETS_TOPIC;

use crate::checks::requests::tests::lab::{
    Lab, ORDERS, ORDERS_ID, TIMEOUT_MS, assert_exemption, assert_rule, commit_marker, one_record, record_key,
    record_value,
};
use crate::checks::requests::tests::labels::*;

/// Writes the records of the group epoch and of the target assignment epoch.
fn write_epochs(lab: &mut Lab, GroupEpoch(epoch): GroupEpoch) {
    lab.append_record(
        OFFSETS_TOPIC,
        record_key(GROUP_EPOCH_RECORD, &["g"]),
        Some(record_value(&m!(ConsumerGroupMetadataValue { epoch }))),
    );
    let target = m!(ConsumerGroupTargetAssignmentMetadataValue { assignment_epoch: epoch });
    lab.append_record(OFFSETS_TOPIC, record_key(TARGET_EPOCH_RECORD, &["g"]), Some(record_value(&target)));
}

fn subscribe(lab: &mut Lab, member: &str, topic: &str) {
    let record = m!(ConsumerGroupMemberMetadataValue {
        subscribed_topic_names: vec![topic.into()],
        rebalance_timeout_ms: 500,
        classic_member_metadata: None
    });
    lab.append_record(OFFSETS_TOPIC, record_key(SUBSCRIPTION_RECORD, &["g", member]), Some(record_value(&record)));
}

/// Writes a member's subscription to `orders`, and its target assignment.
fn write_target(lab: &mut Lab, member: &str, partitions: &[i32]) {
    subscribe(lab, member, ORDERS);
    let topic = m!(consumer_group_target_assignment_member_value::TopicPartition {
        topic_id: ORDERS_ID,
        partitions: partitions.to_vec()
    });
    let record = m!(ConsumerGroupTargetAssignmentMemberValue { topic_partitions: vec![topic] });
    lab.append_record(OFFSETS_TOPIC, record_key(TARGET_ASSIGNMENT_RECORD, &["g", member]), Some(record_value(&record)));
}

/// Writes a member's current assignment. The member has owned each of its partitions since epoch 4.
fn write_assignment(
    lab: &mut Lab,
    member: &str,
    MemberEpoch(member_epoch): MemberEpoch,
    assigned: &[i32],
    revoking: &[i32],
) {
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
    lab.append_record(
        OFFSETS_TOPIC,
        record_key(CURRENT_ASSIGNMENT_RECORD, &["g", member]),
        Some(record_value(&record)),
    );
}

/// Creates the group in epoch 6, with the member `a` that owns partition 0 in member epoch 5. The records are at the
/// offsets 0 to 3.
fn create_group(lab: &mut Lab) {
    lab.become_coordinator(OFFSETS_TOPIC);
    write_epochs(lab, GroupEpoch(6));
    subscribe(lab, "a", ORDERS);
    write_assignment(lab, "a", MemberEpoch(5), &[0], &[]);
    lab.commit_log(OFFSETS_TOPIC);
}

/// A heartbeat of member `a` with the member epoch `epoch`, and a response that returns the epoch `assigned`.
fn heartbeat(
    MemberEpoch(epoch): MemberEpoch,
    error: ErrorCode,
    MemberEpoch(assigned): MemberEpoch,
) -> (ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse) {
    (
        m!(ConsumerGroupHeartbeatRequest { group_id: "g".into(), member_id: "a".into(), member_epoch: epoch }),
        m!(ConsumerGroupHeartbeatResponse { error_code: error.code(), member_epoch: assigned }),
    )
}

/// Like [`assert_rule`], for steps that begin with the group of [`create_group`].
#[track_caller]
fn assert_group_rule(rule: &str, play: impl Fn(&mut Lab, bool)) {
    assert_rule(rule, |lab, violate| {
        create_group(lab);
        play(lab, violate);
    });
}

#[test]
fn the_group_epoch_must_rise_by_one_with_each_record() {
    assert_group_rule("epoch-steps/group-epoch", |lab, violate| {
        write_epochs(lab, GroupEpoch(if violate { 6 } else { 7 }))
    });
}

#[test]
fn a_member_epoch_must_not_exceed_the_target_assignment_epoch() {
    assert_group_rule("epoch-steps/member-epoch", |lab, violate| {
        write_assignment(lab, "a", MemberEpoch(if violate { 7 } else { 6 }), &[0], &[]);
    });
}

#[test]
fn a_subscription_must_not_change_without_a_new_group_epoch() {
    assert_group_rule("epoch-steps/subscription-change", |lab, violate| {
        subscribe(lab, "a", if violate { "other" } else { ORDERS });
    });
}

#[test]
fn a_heartbeat_with_a_stale_member_epoch_must_be_rejected() {
    assert_group_rule("stale-refused/heartbeat-epoch", |lab, violate| {
        lab.serve_at_once(heartbeat(MemberEpoch(if violate { 4 } else { 5 }), ErrorCode::None, MemberEpoch(5)));
    });
}

#[test]
fn a_heartbeat_with_the_current_member_epoch_must_not_be_fenced() {
    assert_group_rule("valid-accepted/member-epoch", |lab, violate| {
        lab.serve_at_once(heartbeat(
            MemberEpoch(if violate { 5 } else { 4 }),
            ErrorCode::FencedMemberEpoch,
            MemberEpoch(0),
        ));
    });
}

#[test]
fn a_heartbeat_must_not_return_an_uncommitted_member_epoch() {
    assert_group_rule("committed-first/consumer-assignment", |lab, violate| {
        write_assignment(lab, "a", MemberEpoch(6), &[0], &[]);
        lab.serve_at_once(heartbeat(MemberEpoch(5), ErrorCode::None, MemberEpoch(if violate { 6 } else { 5 })));
    });
}

#[test]
fn a_member_may_be_fenced_while_the_record_of_a_timed_out_heartbeat_is_not_written() {
    assert_group_rule("valid-accepted/member-epoch", |lab, violate| {
        lab.wait_ms(1);
        lab.serve_at_once(heartbeat(MemberEpoch(5), ErrorCode::CoordinatorNotAvailable, MemberEpoch(0)));
        lab.wait_ms(1);
        if violate {
            write_assignment(lab, "a", MemberEpoch(5), &[0], &[]);
        }
        lab.serve_at_once(heartbeat(MemberEpoch(5), ErrorCode::FencedMemberEpoch, MemberEpoch(0)));
    });
}

#[test]
fn a_target_assignment_must_be_disjoint_and_balanced() {
    let target = |lab: &mut Lab, of_b: &[i32]| {
        write_target(lab, "a", &[0]);
        write_target(lab, "b", of_b);
        write_epochs(lab, GroupEpoch(7));
    };
    assert_group_rule("responses-match-state/target-two-owners", |lab, violate| {
        target(lab, &[if violate { 0 } else { 1 }])
    });
    assert_group_rule("responses-match-state/target-unbalanced", |lab, violate| {
        target(lab, if violate { &[1, 2, 3] } else { &[1, 2] });
    });
}

#[test]
fn a_partition_must_not_be_assigned_while_another_member_owns_it() {
    assert_group_rule("committed-first/partition-still-owned", |lab, violate| {
        subscribe(lab, "b", ORDERS);
        write_assignment(lab, "b", MemberEpoch(6), &[if violate { 0 } else { 1 }], &[]);
    });
}

#[test]
fn a_member_must_be_assigned_only_topics_that_it_subscribes_to() {
    assert_group_rule("responses-match-state/unsubscribed-topic", |lab, violate| {
        subscribe(lab, "b", if violate { "audit" } else { ORDERS });
        write_assignment(lab, "b", MemberEpoch(6), &[1], &[]);
    });
}

#[test]
fn a_partition_may_be_released_only_after_its_owner_has_reported_the_revocation() {
    assert_group_rule("committed-first/revocation", |lab, violate| {
        let topic_partitions = if violate { None } else { Some(Vec::new()) };
        lab.read_request(&ConsumerGroupHeartbeatRequest {
            topic_partitions,
            ..heartbeat(MemberEpoch(5), ErrorCode::None, MemberEpoch(6)).0
        });
        write_assignment(lab, "a", MemberEpoch(6), &[], &[]);
    });
}

#[test]
fn a_consumer_must_not_be_evicted_before_its_session_timeout() {
    assert_group_rule("valid-accepted/consumer-member-removed", |lab, violate| {
        lab.wait_ms(300);
        lab.serve_at_once(heartbeat(MemberEpoch(5), ErrorCode::None, MemberEpoch(5)));
        lab.wait_ms(if violate { TIMEOUT_MS - 2 } else { TIMEOUT_MS });
        lab.append_record(OFFSETS_TOPIC, record_key(CURRENT_ASSIGNMENT_RECORD, &["g", "a"]), None);
    });
}

#[test]
fn a_silent_consumer_must_be_evicted_within_50_ms_of_its_session_timeout() {
    assert_group_rule("answered-in-time/consumer-session", |lab, violate| {
        lab.wait_ms(TIMEOUT_MS + (if violate { 51 } else { 49 }));
    });
}

#[test]
fn a_consumer_that_does_not_revoke_must_be_evicted_within_50_ms_of_its_rebalance_timeout() {
    assert_group_rule("answered-in-time/revocation", |lab, violate| {
        write_assignment(lab, "a", MemberEpoch(5), &[], &[0]);
        lab.wait_ms(if violate { 551 } else { 549 });
    });
}

/// Writes and commits the record of a committed offset for partition 0.
fn write_offset(lab: &mut Lab, offset: Offset, in_transaction: bool) {
    append_offset(lab, offset, in_transaction);
    lab.commit_log(OFFSETS_TOPIC);
}

fn append_offset(lab: &mut Lab, Offset(offset): Offset, in_transaction: bool) {
    let mut builder = BatchBuilder::new(Codec::None);
    if in_transaction {
        lab.confirm_transaction(OFFSETS_TOPIC, ProducerEpoch(0));
        builder = builder.producer(7, 0, 0).transactional();
    }
    let key = [record_key(OFFSET_COMMIT_RECORD, &["g", ORDERS]), vec![0; 4]].concat();
    lab.append(
        OFFSETS_TOPIC,
        one_record(builder, Some(key.into()), Some(record_value(&m!(OffsetCommitValue { offset })))),
    );
}

/// Member `a` commits offset 10 for partition 0, and gets `error`.
fn serve_offset_commit(lab: &mut Lab, MemberEpoch(epoch): MemberEpoch, error: ErrorCode) {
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
    lab.serve_at_once((request, m!(OffsetCommitResponse { topics })));
}

#[test]
fn an_offset_commit_may_be_acknowledged_only_when_its_record_is_committed() {
    assert_group_rule("committed-first/offset-commit", |lab, violate| {
        write_offset(lab, Offset(if violate { 9 } else { 10 }), NOT_IN_TRANSACTION);
        serve_offset_commit(lab, MemberEpoch(5), ErrorCode::None);
    });
}

#[test]
fn an_offset_commit_with_an_epoch_from_before_the_partition_was_assigned_must_be_rejected() {
    assert_group_rule("stale-refused/commit-epoch", |lab, violate| {
        write_offset(lab, Offset(10), NOT_IN_TRANSACTION);
        serve_offset_commit(lab, MemberEpoch(if violate { 3 } else { 4 }), ErrorCode::None);
    });
}

#[test]
fn an_offset_commit_from_the_partitions_owner_may_be_rejected_only_if_the_topic_was_deleted() {
    assert_group_rule("valid-accepted/commit-of-owner", |lab, violate| {
        serve_offset_commit(lab, MemberEpoch(if violate { 4 } else { 3 }), ErrorCode::StaleMemberEpoch);
    });
    assert_group_rule("valid-accepted/commit-of-owner", |lab, violate| {
        if !violate {
            lab.delete_topic(ORDERS);
        }
        serve_offset_commit(lab, MemberEpoch(4), ErrorCode::StaleMemberEpoch);
    });
}

// uses: compacted-key-lost
#[test]
fn the_group_epoch_may_decrease_only_if_its_records_were_lost_to_compaction_and_truncation() {
    assert_exemption("epoch-steps/group-epoch", "compacted-key-lost", |lab, violate| {
        let write = |lab: &mut Lab, epoch| {
            lab.append_record(
                OFFSETS_TOPIC,
                record_key(GROUP_EPOCH_RECORD, &["g"]),
                Some(record_value(&m!(ConsumerGroupMetadataValue { epoch }))),
            );
        };
        lab.become_coordinator(OFFSETS_TOPIC);
        for epoch in [5, 6] {
            write(lab, epoch);
        }
        lab.compact_then_truncate(OFFSETS_TOPIC, CompactBelow(if violate { 1 } else { 2 }), TruncateTo(1));
        write(lab, 2);
    });
}

#[test]
fn the_group_epoch_may_decrease_only_if_the_new_leaders_own_log_was_affected_by_the_compaction() {
    #[derive(Clone, Copy)]
    enum Step {
        /// The node compacts its log below this offset.
        Compacts(i64),
        /// The node follows in a leader epoch, truncates its log to an offset, and replicates the batch at an offset.
        Copies(i32, i64, i64),
        /// The node becomes the leader in this epoch.
        Leads(i32),
    }
    use Step::{Compacts, Copies, Leads};

    // Node 1 writes the group's epoch at the offsets 0 and 2. In the end, node 2 leads without the second record. Each
    // step has the node that takes it.
    let check = |violating_case: &[(i32, Step)], valid_case: &[(i32, Step)]| {
        assert_rule("epoch-steps/group-epoch", |lab, violate| {
            let write = |lab: &mut Lab, group: &str, epoch| {
                lab.append_record(
                    OFFSETS_TOPIC,
                    record_key(GROUP_EPOCH_RECORD, &[group]),
                    Some(record_value(&m!(ConsumerGroupMetadataValue { epoch }))),
                );
            };
            lab.become_coordinator(OFFSETS_TOPIC);
            for (group, epoch) in [("g", 5), ("h", 5), ("g", 6)] {
                write(lab, group, epoch);
            }
            for &(node, step) in if violate { violating_case } else { valid_case } {
                lab.node = node;
                match step {
                    Compacts(end) => lab.compact(OFFSETS_TOPIC, CompactBelow(end)),
                    Copies(epoch, truncate_to, offset) => lab.truncate_and_replicate(
                        OFFSETS_TOPIC,
                        LeaderEpoch(epoch),
                        TruncateTo(truncate_to),
                        Offset(offset),
                    ),
                    Leads(epoch) => lab.become_leader(OFFSETS_TOPIC, LeaderEpoch(epoch)),
                }
            }
            lab.node = 2;
            lab.become_leader(OFFSETS_TOPIC, LeaderEpoch(3));
            write(lab, "g", 2);
        });
    };
    let compacts = (1, Compacts(3));
    let copies = (2, Copies(1, 0, 1));

    // Node 2 has the first record if it replicated that record before node 1 compacted.
    check(&[copies, compacts], &[compacts, copies]);
    check(&[(2, Copies(1, 0, 0)), compacts, (2, Copies(1, 1, 1))], &[compacts, copies]);

    // Node 2 compacts its own log. That removes the first record only if node 2 has the second one by then.
    let own = (2, Compacts(1));
    check(&[copies, compacts, own], &[(2, Copies(1, 0, 2)), compacts, own, (2, Copies(1, 1, 1))]);

    // Node 2 replicates everything again from node 3, so it matters when node 3 replicated.
    let third = (3, Copies(1, 0, 1));
    let leads = (3, Leads(2));
    let again = (2, Copies(2, 0, 1));
    check(&[third, compacts, copies, leads, again], &[copies, compacts, third, leads, again]);
}

/// Continues after [`create_group`]. Member `a` gets a target assignment, and must revoke partition 1. Then its
/// assignment is written again at offset 7 and its subscription at offset 8, and a truncation removes both records.
///
/// So compaction below 7 loses nothing, below 8 loses the assignment, and below 9 loses the subscription too.
fn lose_member_records(lab: &mut Lab, compacted: CompactBelow) {
    write_target(lab, "a", &[0]);
    write_assignment(lab, "a", MemberEpoch(5), &[0], &[1]);
    lab.commit_log(OFFSETS_TOPIC);
    write_assignment(lab, "a", MemberEpoch(5), &[0], &[1]);
    subscribe(lab, "a", ORDERS);
    lab.compact_then_truncate(OFFSETS_TOPIC, compacted, TruncateTo(7));
}

#[test]
fn a_coordinator_may_ignore_an_assignment_only_if_it_was_lost_to_compaction_and_truncation() {
    let check = |rule: &str, play: fn(&mut Lab)| {
        assert_group_rule(rule, |lab, violate| {
            lose_member_records(lab, CompactBelow(if violate { 7 } else { 8 }));
            play(lab);
        });
    };
    check("answered-in-time/revocation", |lab| lab.wait_ms(551));
    check("valid-accepted/member-epoch", |lab| {
        lab.serve_at_once(heartbeat(MemberEpoch(5), ErrorCode::FencedMemberEpoch, MemberEpoch(0)));
    });
    check("valid-accepted/commit-of-owner", |lab| {
        serve_offset_commit(lab, MemberEpoch(5), ErrorCode::StaleMemberEpoch);
    });
    check("valid-accepted/offset-fetch-epoch", |lab| {
        serve_offset_fetch(lab, MemberEpoch(5), Offset(-1), [ErrorCode::StaleMemberEpoch, ErrorCode::None]);
    });
    check("committed-first/partition-still-owned", |lab| {
        subscribe(lab, "b", ORDERS);
        write_assignment(lab, "b", MemberEpoch(6), &[0], &[]);
    });
}

#[test]
fn a_member_whose_records_are_both_lost_need_not_be_evicted_unless_the_coordinator_shows_that_it_knows_it() {
    let proofs_of_knowledge: [fn(&mut Lab); 3] = [
        |lab| subscribe(lab, "a", ORDERS),
        |lab| write_assignment(lab, "a", MemberEpoch(5), &[0], &[1]),
        |lab| lab.serve_at_once(heartbeat(MemberEpoch(5), ErrorCode::None, MemberEpoch(5))),
    ];
    for proof in proofs_of_knowledge {
        assert_group_rule("answered-in-time/consumer-session", |lab, violate| {
            lose_member_records(lab, CompactBelow(9));
            if violate {
                proof(lab);
            }
            lab.wait_ms(TIMEOUT_MS + 51);
        });
    }
}

#[test]
fn a_target_assignment_may_ignore_a_lost_member_but_must_be_valid_for_the_others() {
    // `first` is the target of `b`. `second` is a valid target for `c` once `a` is lost, and `bad` is invalid even
    // then.
    let check = |rule: &str, first: &[i32], second: &[i32], bad: &[i32]| {
        for (compacted, other) in [(8, second), (9, bad)] {
            assert_group_rule(rule, |lab, violate| {
                lose_member_records(lab, CompactBelow(if violate { compacted } else { 9 }));
                write_target(lab, "b", first);
                write_target(lab, "c", if violate { other } else { second });
                write_epochs(lab, GroupEpoch(7));
            });
        }
    };
    check("responses-match-state/target-two-owners", &[0], &[1], &[0]);
    check("responses-match-state/target-unbalanced", &[1, 2, 3], &[4, 5], &[4]);
}

#[test]
fn only_the_first_epoch_of_an_upgraded_classic_group_may_have_any_value() {
    assert_rule("epoch-steps/group-epoch", |lab, violate| {
        lab.become_coordinator(OFFSETS_TOPIC);
        let epoch = |epoch| {
            (record_key(GROUP_EPOCH_RECORD, &["g"]), Some(record_value(&m!(ConsumerGroupMetadataValue { epoch }))))
        };
        let member = (
            record_key(SUBSCRIPTION_RECORD, &["g", "a"]),
            Some(record_value(&m!(ConsumerGroupMemberMetadataValue { rebalance_timeout_ms: 500 }))),
        );
        let mut batch = BatchBuilder::new(Codec::None);
        for (key, value) in
            [(record_key(CLASSIC_GROUP_RECORD, &["g"]), None), member, epoch(7), epoch(if violate { 9 } else { 8 })]
        {
            batch.append(protocol::Timestamp(0), Some(key.into()), value, &[]);
        }
        lab.append(OFFSETS_TOPIC, batch.build().unwrap());
    });
}

#[test]
fn a_new_consumer_group_is_checked_before_it_has_a_group_epoch_record() {
    assert_rule("stale-refused/commit-epoch", |lab, violate| {
        lab.become_coordinator(OFFSETS_TOPIC);
        subscribe(lab, "a", ORDERS);
        write_assignment(lab, "a", MemberEpoch(1), &[], &[]);
        write_offset(lab, Offset(10), NOT_IN_TRANSACTION);
        serve_offset_commit(lab, MemberEpoch(if violate { 2 } else { 1 }), ErrorCode::None);
    });
}

/// Member `a` fetches the stable offset of partition 0. `errors` are the group's error and the partition's error.
fn serve_offset_fetch(
    lab: &mut Lab,
    MemberEpoch(member_epoch): MemberEpoch,
    Offset(committed_offset): Offset,
    errors: [ErrorCode; 2],
) {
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
    lab.serve_at_once((request, m!(OffsetFetchResponse { groups: vec![result] })));
}

#[test]
fn kafka_may_ignore_an_offset_only_if_its_commit_may_have_timed_out() {
    assert_group_rule("responses-match-state/fetched-offset", |lab, violate| {
        lab.dispatcher.model.is_outside = true;
        write_offset(lab, Offset(10), NOT_IN_TRANSACTION);
        append_offset(lab, Offset(20), NOT_IN_TRANSACTION);
        lab.wait_ms(if violate { 10 } else { 400 });
        lab.commit_log(OFFSETS_TOPIC);
        lab.wait_ms(1_000);
        serve_offset_fetch(lab, MemberEpoch(5), Offset(10), [ErrorCode::None; 2]);
    });
}

#[test]
fn offset_fetch_must_validate_the_member_epoch_and_return_the_last_stable_offset() {
    const OK: ErrorCode = ErrorCode::None;

    // Offset 10 is committed, and then offset 20 in a transaction.
    let transact = |lab: &mut Lab, has_ended: bool| {
        write_offset(lab, Offset(10), NOT_IN_TRANSACTION);
        write_offset(lab, Offset(20), IN_TRANSACTION);
        if has_ended {
            lab.append(OFFSETS_TOPIC, commit_marker(ProducerEpoch(0), CoordinatorEpoch(0)));
            lab.commit_log(OFFSETS_TOPIC);
        }
    };
    assert_group_rule("stale-refused/offset-fetch-epoch", |lab, violate| {
        serve_offset_fetch(lab, MemberEpoch(if violate { 4 } else { 5 }), Offset(-1), [OK; 2]);
    });
    assert_group_rule("valid-accepted/offset-fetch-epoch", |lab, violate| {
        serve_offset_fetch(
            lab,
            MemberEpoch(if violate { 5 } else { 4 }),
            Offset(-1),
            [ErrorCode::StaleMemberEpoch, OK],
        );
    });

    // Offset 20 counts once its transaction has committed. Until then, the response must be UNSTABLE_OFFSET_COMMIT.
    assert_group_rule("responses-match-state/fetched-offset", |lab, violate| {
        transact(lab, true);
        serve_offset_fetch(lab, MemberEpoch(5), Offset(if violate { 10 } else { 20 }), [OK; 2]);
    });
    assert_group_rule("committed-first/pending-offset", |lab, violate| {
        transact(lab, !violate);
        serve_offset_fetch(lab, MemberEpoch(5), Offset(if violate { 10 } else { 20 }), [OK; 2]);
    });
    assert_group_rule("valid-accepted/offset-fetch-waits", |lab, violate| {
        transact(lab, violate);
        serve_offset_fetch(lab, MemberEpoch(5), Offset(-1), [OK, ErrorCode::UnstableOffsetCommit]);
    });
}

#[test]
fn a_pending_transactional_offset_may_be_ignored_only_if_it_was_compacted_before_its_marker_was_lost() {
    // The offset is still pending if compaction had not reached it, or if its transaction never had a marker.
    for violating_case in [(true, 0), (false, 1)] {
        assert_group_rule("committed-first/pending-offset", |lab, violate| {
            let (has_ended, compacted) = if violate { violating_case } else { (true, 1) };
            write_offset(lab, Offset(10), NOT_IN_TRANSACTION);
            let offset = lab.log(OFFSETS_TOPIC).end.0;
            write_offset(lab, Offset(20), IN_TRANSACTION);
            if has_ended {
                lab.append(OFFSETS_TOPIC, commit_marker(ProducerEpoch(0), CoordinatorEpoch(0)));
            }
            lab.compact_then_truncate(OFFSETS_TOPIC, CompactBelow(offset + compacted), TruncateTo(offset + 1));
            serve_offset_fetch(lab, MemberEpoch(5), Offset(10), [ErrorCode::None; 2]);
        });
    }
}

#[test]
fn offset_fetch_must_return_no_offset_for_a_partition_without_a_commit() {
    assert_group_rule("responses-match-state/fetched-offset", |lab, violate| {
        serve_offset_fetch(lab, MemberEpoch(5), Offset(if violate { 0 } else { -1 }), [ErrorCode::None; 2]);
    });
}

#[test]
fn a_topic_deletion_exempts_only_a_missing_offset_of_the_deleted_topic() {
    let rule = "responses-match-state/fetched-offset";
    assert_group_rule(rule, |lab, violate| {
        write_offset(lab, Offset(10), NOT_IN_TRANSACTION);
        lab.delete_topic(if violate { "other" } else { ORDERS });
        serve_offset_fetch(lab, MemberEpoch(5), Offset(-1), [ErrorCode::None; 2]);
    });
    assert_group_rule(rule, |lab, violate| {
        write_offset(lab, Offset(10), NOT_IN_TRANSACTION);
        lab.delete_topic(ORDERS);
        serve_offset_fetch(lab, MemberEpoch(5), Offset(if violate { 9 } else { -1 }), [ErrorCode::None; 2]);
    });
    assert_group_rule("committed-first/pending-offset", |lab, violate| {
        write_offset(lab, Offset(20), IN_TRANSACTION);
        lab.delete_topic(if violate { "other" } else { ORDERS });
        serve_offset_fetch(lab, MemberEpoch(5), Offset(-1), [ErrorCode::None; 2]);
    });
}

#[test]
fn a_member_epoch_may_decrease_only_if_the_members_assignment_record_was_lost() {
    // In the first case the record survives. In the second, the new epoch exceeds the target assignment epoch.
    for violating_case in [(7, 2), (8, 7)] {
        assert_group_rule("epoch-steps/member-epoch", |lab, violate| {
            let (compacted, epoch) = if violate { violating_case } else { (8, 2) };
            lose_member_records(lab, CompactBelow(compacted));
            write_assignment(lab, "a", MemberEpoch(epoch), &[0], &[1]);
        });
    }
}

#[test]
fn a_member_may_be_removed_before_its_timeout_only_if_one_of_its_records_was_lost() {
    assert_group_rule("valid-accepted/consumer-member-removed", |lab, violate| {
        lose_member_records(lab, CompactBelow(if violate { 7 } else { 8 }));
        lab.append_record(OFFSETS_TOPIC, record_key(CURRENT_ASSIGNMENT_RECORD, &["g", "a"]), None);
    });
}

#[test]
fn offset_fetch_must_not_revert_past_an_offset_that_the_leader_replicated_before_the_compaction() {
    // Node 2 has replicated the commit of offset 10, so neither the older offset 5 nor "no offset" is valid.
    for violating_case in [5, -1] {
        assert_group_rule("responses-match-state/fetched-offset", |lab, violate| {
            let follow = |lab: &mut Lab, from: i64, last: i64| {
                lab.node = 2;
                lab.truncate_and_replicate(OFFSETS_TOPIC, LeaderEpoch(1), TruncateTo(from), Offset(last));
            };
            // The next five records are at the log offsets 4 to 8.
            for offset in [5, 10, 20] {
                write_offset(lab, Offset(offset), NOT_IN_TRANSACTION);
            }
            subscribe(lab, "a", ORDERS);
            write_offset(lab, Offset(30), NOT_IN_TRANSACTION);
            follow(lab, 0, 5);
            lab.node = 1;
            lab.compact(OFFSETS_TOPIC, CompactBelow(9));
            follow(lab, 6, 7);
            lab.become_leader(OFFSETS_TOPIC, LeaderEpoch(2));
            lab.commit_log(OFFSETS_TOPIC);
            serve_offset_fetch(
                lab,
                MemberEpoch(5),
                Offset(if violate { violating_case } else { 10 }),
                [ErrorCode::None; 2],
            );
        });
    }
}

#[test]
fn offset_fetch_may_revert_to_an_older_offset_only_if_the_newer_ones_were_lost_to_compaction_and_truncation() {
    // The violations: the commit of offset 20 survives; offset 11 was never committed; the commit of 30 was truncated.
    for violating_case in [(7, 10), (8, 11), (8, 30)] {
        assert_group_rule("responses-match-state/fetched-offset", |lab, violate| {
            let (compacted, fetched) = if violate { violating_case } else { (8, 10) };
            // These records are at the log offsets 4 to 7.
            for offset in [5, 10, 20, 30] {
                write_offset(lab, Offset(offset), NOT_IN_TRANSACTION);
            }
            lab.compact_then_truncate(OFFSETS_TOPIC, CompactBelow(compacted), TruncateTo(7));
            serve_offset_fetch(lab, MemberEpoch(5), Offset(fetched), [ErrorCode::None; 2]);
        });
    }
}
