//! Tests of the rules for classic groups. The group is `g`, and its leader is the member `a`.

use protocol::messages::{JoinGroupRequest, JoinGroupResponse, SyncGroupRequest, SyncGroupResponse};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{ErrorCode, GroupState, Monotonic, Now, Offset, Timestamp, TopicPartition};
use runtime::{CoordinatorStep, Fact, Observation};

use crate::checks::requests::tests::lab::{Lab, assert_exemption, assert_rule, partition, record_key, record_value};
use crate::checks::requests::tests::labels::*;

/// The coordinator writes the group's record with these members, of which the first is the leader. Each member has
/// a session timeout of 500 ms and the assignment `x`.
fn write_group(lab: &mut Lab, Generation(generation): Generation, ids: &[&str]) {
    let member = |id: &&str| {
        m!(group_metadata_value::MemberMetadata {
            member_id: (*id).into(),
            session_timeout: 500,
            rebalance_timeout: 5_000,
            assignment: "x".into(),
        })
    };
    let members = ids.iter().map(member).collect();
    let record = m!(GroupMetadataValue { generation, leader: Some(ids[0].into()), members });
    lab.append_record(OFFSETS_TOPIC, record_key(CLASSIC_GROUP_RECORD, &["g"]), Some(record_value(&record)));
}

fn load_stable_group(lab: &mut Lab) {
    load_stable_group_with(lab, &["a"]);
}

/// A new coordinator has loaded the group, which is stable in generation 3.
fn load_stable_group_with(lab: &mut Lab, members: &[&str]) {
    lab.become_leader(OFFSETS_TOPIC, LeaderEpoch(0));
    write_group(lab, Generation(3), members);
    lab.commit_log(OFFSETS_TOPIC);
    lab.emit_event(Observation::ProcessEnded { how: runtime::observation::ProcessEnd::Killed, why: String::new() });
    lab.emit_event(Observation::ProcessStarted);
    lab.become_coordinator(OFFSETS_TOPIC);
}

/// The coordinator reports that the group has entered a state.
fn enter_state(lab: &mut Lab, state: GroupState, Generation(generation): Generation) {
    lab.emit_event(Observation::GroupState {
        partition: partition(OFFSETS_TOPIC),
        group: "g".into(),
        state,
        generation,
        members: 1,
    });
}

/// A JoinGroup with the member id `member`, and a response that assigns the id `assigned` and makes that member the
/// leader.
fn join_group(
    member: &str,
    assigned: &str,
    Generation(generation_id): Generation,
) -> (JoinGroupRequest, JoinGroupResponse) {
    let protocols = vec![m!(join_group_request::JoinGroupRequestProtocol { name: "range".into() })];
    let members = vec![m!(join_group_response::JoinGroupResponseMember { member_id: assigned.into() })];
    let protocol_name = Some("range".into());
    (
        m!(JoinGroupRequest { group_id: "g".into(), member_id: member.into(), session_timeout_ms: 500, protocols }),
        m!(JoinGroupResponse {
            generation_id,
            protocol_name,
            leader: assigned.into(),
            member_id: assigned.into(),
            members
        }),
    )
}

/// The group is in PreparingRebalance in generation 3, because `a` has rejoined.
fn start_join_phase(lab: &mut Lab) {
    load_stable_group(lab);
    lab.read_request(&join_group("a", "a", Generation(4)).0);
    enter_state(lab, GroupState::PreparingRebalance, Generation(3));
}

/// The group is in CompletingRebalance in generation 4.
fn finish_join_phase(lab: &mut Lab) {
    start_join_phase(lab);
    enter_state(lab, GroupState::CompletingRebalance, Generation(4));
}

fn serve_heartbeat(lab: &mut Lab, member: &str, Generation(generation_id): Generation, error: ErrorCode) {
    let request = m!(HeartbeatRequest { group_id: "g".into(), member_id: member.into(), generation_id });
    lab.serve_at_once((request, m!(HeartbeatResponse { error_code: error.code() })));
}

/// A SyncGroup in which the leader `a` assigns `assignment` to itself, and the response with that assignment.
fn sync_group(
    Generation(generation_id): Generation,
    assignment: &'static str,
) -> (SyncGroupRequest, SyncGroupResponse) {
    let own =
        m!(sync_group_request::SyncGroupRequestAssignment { member_id: "a".into(), assignment: assignment.into() });
    (
        m!(SyncGroupRequest { group_id: "g".into(), member_id: "a".into(), generation_id, assignments: vec![own] }),
        m!(SyncGroupResponse { assignment: assignment.into() }),
    )
}

#[test]
fn a_heartbeat_must_be_accepted_only_from_a_member_of_the_current_generation() {
    let heartbeat = |lab: &mut Lab, member: &str, generation: i32, error: ErrorCode| {
        load_stable_group(lab);
        serve_heartbeat(lab, member, Generation(generation), error);
    };
    assert_rule("stale-refused/generation", |lab, violate| {
        heartbeat(lab, "a", if violate { 2 } else { 3 }, ErrorCode::None)
    });
    assert_rule("stale-refused/no-member", |lab, violate| {
        heartbeat(lab, if violate { "b" } else { "a" }, 3, ErrorCode::None)
    });
    let rule = "valid-accepted/present-generation";
    assert_rule(rule, |lab, violate| heartbeat(lab, "a", if violate { 3 } else { 2 }, ErrorCode::IllegalGeneration));
}

#[test]
fn a_heartbeat_must_return_rebalance_in_progress_exactly_during_a_rebalance() {
    let heartbeat = |lab: &mut Lab, rebalances: bool, error: ErrorCode| {
        if rebalances {
            start_join_phase(lab)
        } else {
            load_stable_group(lab)
        }
        serve_heartbeat(lab, "a", Generation(3), error);
    };
    assert_rule("responses-match-state/heartbeat-in-rebalance", |lab, violate| {
        heartbeat(lab, violate, ErrorCode::None)
    });
    assert_rule("valid-accepted/needless-rejoin", |lab, violate| {
        heartbeat(lab, !violate, ErrorCode::RebalanceInProgress)
    });
}

/// Member `a` of a stable group sends one heartbeat, and then nothing for `ms`.
fn stay_silent_ms(lab: &mut Lab, ms: u64) {
    load_stable_group(lab);
    lab.wait_ms(300);
    serve_heartbeat(lab, "a", Generation(3), ErrorCode::None);
    lab.wait_ms(ms);
}

#[test]
fn a_repeated_join_group_does_not_change_the_rebalance_timeout_of_the_member() {
    let lasting =
        |rebalance_timeout_ms| JoinGroupRequest { rebalance_timeout_ms, ..join_group("a", "a", Generation(4)).0 };
    let rebalance = |lab: &mut Lab| {
        enter_state(lab, GroupState::PreparingRebalance, Generation(3));
        enter_state(lab, GroupState::CompletingRebalance, Generation(4));
    };

    // The first JoinGroup has a rebalance timeout of 200 ms, which counts whether or not that request was answered.
    for (is_answered, second_ms) in [(true, 100), (true, 400), (false, 100), (false, 400)] {
        assert_rule("valid-accepted/classic-member-removed", |lab, violate| {
            load_stable_group(lab);
            if is_answered {
                lab.serve(&lasting(200), rebalance, &join_group("a", "a", Generation(4)).1);
            } else {
                lab.read_request(&lasting(200));
                rebalance(lab);
            }
            lab.serve_at_once((lasting(second_ms), join_group("a", "a", Generation(4)).1));
            lab.wait_ms(if violate { 198 } else { 200 });
            serve_heartbeat(lab, "a", Generation(4), ErrorCode::UnknownMemberId);
        });
    }
}

#[test]
fn a_member_must_not_be_evicted_before_its_session_timeout() {
    assert_rule("valid-accepted/classic-member-removed", |lab, violate| {
        stay_silent_ms(lab, if violate { 498 } else { 500 });
        serve_heartbeat(lab, "a", Generation(3), ErrorCode::UnknownMemberId);
    });
    assert_rule("valid-accepted/needless-rebalance", |lab, violate| {
        stay_silent_ms(lab, if violate { 498 } else { 500 });
        enter_state(lab, GroupState::PreparingRebalance, Generation(3));
    });
}

#[test]
fn a_silent_member_must_be_evicted_within_50_ms_of_its_session_timeout() {
    assert_rule("answered-in-time/classic-session", |lab, violate| {
        stay_silent_ms(lab, if violate { 551 } else { 549 })
    });
}

#[test]
fn a_group_must_rebalance_when_a_member_leaves() {
    assert_rule("responses-match-state/member-left", |lab, violate| {
        load_stable_group(lab);
        let members = vec![m!(leave_group_request::MemberIdentity { member_id: "a".into() })];
        let request = m!(LeaveGroupRequest { group_id: "g".into(), members });
        let members = vec![m!(leave_group_response::MemberResponse { member_id: "a".into() })];
        let rebalance = |lab: &mut Lab| {
            if !violate {
                enter_state(lab, GroupState::PreparingRebalance, Generation(3));
            }
        };
        lab.serve(&request, rebalance, &m!(LeaveGroupResponse { members }));
    });
}

#[test]
fn a_restarted_static_member_must_get_a_new_member_id_and_the_old_id_must_not_lead() {
    let returns = |lab: &mut Lab, assigned: &str, leader: &str| {
        let (request, response) = join_group("", assigned, Generation(3));
        let request = JoinGroupRequest { group_instance_id: Some("i".into()), ..request };
        lab.serve_at_once((request, JoinGroupResponse { leader: leader.into(), ..response }));
    };
    assert_rule("epoch-steps/member-id", |lab, violate| {
        returns(lab, "a", "x");
        returns(lab, if violate { "a" } else { "b" }, "x");
    });

    // Before version 9 (KIP-814), the response may still name the old member id as the leader.
    for right_version in [8, 9] {
        assert_rule("responses-match-state/former-id-leads", |lab, violate| {
            returns(lab, "a", "a");
            lab.version = Some(if violate { 9 } else { right_version });
            returns(lab, "b", if violate || right_version == 8 { "a" } else { "b" });
        });
    }
}

#[test]
fn an_oversized_coordinator_write_exempts_unknown_server_error_only_for_the_same_request() {
    assert_exemption("valid-accepted/unknown-error", "coordinator-write-too-large", |lab, violate| {
        let refuse = |lab: &mut Lab| {
            let now = Now { mono: Monotonic::default(), wall: Timestamp(0) };
            lab.emit_fact(Fact::Coordinator {
                partition: partition(OFFSETS_TOPIC),
                now,
                step: CoordinatorStep::TooLarge,
            });
        };
        let request = join_group("", "", Generation(0)).0;
        let response = m!(JoinGroupResponse { error_code: ErrorCode::UnknownServerError.code() });
        lab.serve(&request, refuse, &response);
        if violate {
            lab.serve_at_once((request, response));
        }
    });
}

#[test]
fn the_generation_must_rise_when_a_join_phase_ends() {
    assert_rule("epoch-steps/generation", |lab, violate| {
        start_join_phase(lab);
        enter_state(lab, GroupState::CompletingRebalance, Generation(if violate { 3 } else { 4 }));
    });
}

#[test]
fn the_generation_in_the_groups_record_must_not_decrease() {
    assert_rule("epoch-steps/recorded-generation", |lab, violate| {
        load_stable_group(lab);
        write_group(lab, Generation(if violate { 2 } else { 3 }), &["a"]);
    });
}

#[test]
fn the_generation_may_restart_once_if_the_groups_records_were_lost_to_compaction_and_truncation() {
    // The group has records at the offsets 0 and 1. Compaction below 2 removes the first, and truncation to 1 the
    // second.
    let lose = |lab: &mut Lab, compacted: i64, truncate_to: i64| {
        load_stable_group(lab);
        write_group(lab, Generation(3), &["a"]);
        lab.compact_then_truncate(OFFSETS_TOPIC, CompactBelow(compacted), TruncateTo(truncate_to));
    };
    let back = "epoch-steps/recorded-generation";
    let step = "epoch-steps/generation";

    // With either of these pairs of offsets, one of the records survives.
    for (compacted, truncate_to) in [(1, 1), (2, 2)] {
        assert_rule(back, |lab, violate| {
            lose(lab, if violate { compacted } else { 2 }, if violate { truncate_to } else { 1 });
            write_group(lab, Generation(0), &["a"]);
        });
        assert_rule(step, |lab, violate| {
            lose(lab, if violate { compacted } else { 2 }, if violate { truncate_to } else { 1 });
            enter_state(lab, GroupState::PreparingRebalance, Generation(0));
        });
    }

    // After the restart, the generation must not decrease again.
    assert_rule(back, |lab, violate| {
        lose(lab, 2, 1);
        write_group(lab, Generation(1), &["a"]);
        write_group(lab, Generation(if violate { 0 } else { 1 }), &["a"]);
    });
}

// uses: sync-group-timed-out
#[test]
fn the_assignment_of_a_timed_out_sync_group_may_be_written_only_as_the_awaited_leader_epoch_starts() {
    const TIMED_OUT: ErrorCode = ErrorCode::CoordinatorNotAvailable;
    for violating_case in [
        // The node has not applied the new leader epoch yet.
        (11, TIMED_OUT, "x", 2, 49),
        // The request did not time out.
        (12, ErrorCode::RebalanceInProgress, "x", 2, 49),
        // The request had another assignment than the record.
        (12, TIMED_OUT, "y", 2, 49),
        // The replica has not started the new leader epoch.
        (12, TIMED_OUT, "x", 1, 0),
        // The replica has started two leader epochs.
        (12, TIMED_OUT, "x", 3, 49),
        // The record is written more than 50 ms after the epoch started.
        (12, TIMED_OUT, "x", 2, 51),
    ] {
        assert_exemption("responses-match-state/assignment", "sync-group-timed-out", |lab, violate| {
            let (applied_up_to, error, assignment, last_epoch, ms) =
                if violate { violating_case } else { (12, TIMED_OUT, "x", 2, 49) };
            finish_join_phase(lab);
            lab.commit_election(
                (OFFSETS_TOPIC, protocol::Uuid::from_halves(9, 9)),
                LeaderEpoch(2),
                AppliedUpTo(applied_up_to),
            );
            lab.serve_at_once((
                sync_group(Generation(4), assignment).0,
                m!(SyncGroupResponse { error_code: error.code() }),
            ));
            for epoch in 2..=last_epoch {
                lab.become_leader(OFFSETS_TOPIC, LeaderEpoch(epoch));
            }
            lab.wait_ms(ms);
            write_group(lab, Generation(4), &["a"]);
        });
    }
}

// uses: static-member-upgrades-group
#[test]
fn a_static_member_that_upgrades_the_group_to_kip_848_may_skip_to_stable_in_the_next_epoch() {
    const OWN: Option<&str> = Some("i");
    const LEFT: Option<&str> = Some("k");
    for violating_case in [
        // The group skips an epoch.
        (0, OWN, 7, 1),
        // The heartbeat is not a join, because its member epoch is not 0.
        (4, OWN, 6, 1),
        // The group has another member.
        (0, OWN, 6, 2),
        // The heartbeat has no instance id, an unknown one, or that of a member of an earlier generation.
        (0, None, 6, 1),
        (0, Some("j"), 6, 1),
        (0, LEFT, 6, 1),
    ] {
        assert_exemption("epoch-steps/generation", "static-member-upgrades-group", |lab, violate| {
            let (member_epoch, instance, generation, members) = if violate { violating_case } else { (0, OWN, 6, 1) };
            let instance_id = instance.map(Into::into);
            load_stable_group(lab);
            for (generation, id, instance) in [(4, "a", LEFT), (5, "b", OWN)] {
                let (request, response) = join_group(id, id, Generation(generation));
                let rebalance = |lab: &mut Lab| {
                    enter_state(lab, GroupState::PreparingRebalance, Generation(generation - 1));
                    enter_state(lab, GroupState::CompletingRebalance, Generation(generation));
                };
                let group_instance_id = instance.map(Into::into);
                lab.serve(&JoinGroupRequest { group_instance_id, ..request }, rebalance, &response);
            }
            lab.read_request(&m!(ConsumerGroupHeartbeatRequest { group_id: "g".into(), member_epoch, instance_id }));
            let partition = partition(OFFSETS_TOPIC);
            lab.emit_event(Observation::GroupState {
                partition,
                group: "g".into(),
                state: GroupState::Stable,
                generation,
                members,
            });
        });
    }
}

// reaches: group_upgraded_before_join_response
#[test]
fn an_upgrade_may_replace_a_static_member_that_waits_for_its_join_response() {
    assert_exemption("epoch-steps/generation", "static-member-upgrades-group", |lab, violate| {
        load_stable_group(lab);
        lab.read_request(&JoinGroupRequest {
            group_instance_id: Some("i".into()),
            ..join_group("a", "a", Generation(4)).0
        });
        enter_state(lab, GroupState::PreparingRebalance, Generation(3));
        enter_state(lab, GroupState::CompletingRebalance, Generation(4));

        let instance_id = Some((if violate { "j" } else { "i" }).into());
        lab.read_request(&m!(ConsumerGroupHeartbeatRequest { group_id: "g".into(), member_epoch: 0, instance_id }));
        enter_state(lab, GroupState::Stable, Generation(5));
    });
}

// reaches: group_recreated_before_tombstone
#[test]
fn an_empty_group_may_restart_at_generation_zero_before_its_tombstone_is_written() {
    assert_rule("epoch-steps/generation", |lab, violate| {
        start_join_phase(lab);
        enter_state(lab, GroupState::Empty, Generation(4));
        enter_state(lab, GroupState::PreparingRebalance, Generation(if violate { 1 } else { 0 }));
    });
}

#[test]
fn the_generation_may_revert_once_after_an_append_to_the_groups_partition_has_failed() {
    // A failure in another partition exempts nothing, and the transition after the revert is checked again.
    for violating_case in [(1, 4), (0, 3)] {
        assert_exemption("epoch-steps/generation", "group-phase-unknown", |lab, violate| {
            let (failed_partition, next_generation) = if violate { violating_case } else { (0, 4) };
            finish_join_phase(lab);
            lab.emit_fact(Fact::Coordinator {
                partition: TopicPartition::new(OFFSETS_TOPIC, failed_partition),
                now: Now { mono: Monotonic::default(), wall: Timestamp(0) },
                step: CoordinatorStep::Refused(Offset(1)),
            });
            enter_state(lab, GroupState::PreparingRebalance, Generation(3));
            enter_state(lab, GroupState::Empty, Generation(next_generation));
        });
    }
}

#[test]
fn a_join_phase_may_wait_only_for_members_and_for_clients_that_were_given_a_member_id() {
    let rule = "answered-in-time/join-phase";
    let asks = |session_timeout_ms| JoinGroupRequest { session_timeout_ms, ..join_group("", "", Generation(0)).0 };
    let lasts = |lab: &mut Lab, ms: u64| {
        lab.read_request(&join_group("a", "a", Generation(4)).0);
        enter_state(lab, GroupState::PreparingRebalance, Generation(3));
        lab.wait_ms(ms);
        enter_state(lab, GroupState::CompletingRebalance, Generation(4));
    };

    // The coordinator may wait for the pending member `b` until its session timeout has expired.
    for session_ms in [0_u16, 300] {
        assert_rule(rule, |lab, violate| {
            load_stable_group(lab);
            let error_code = ErrorCode::MemberIdRequired.code();
            lab.serve_at_once((asks(session_ms.into()), m!(JoinGroupResponse { error_code, member_id: "b".into() })));
            lasts(lab, u64::from(session_ms) + (if violate { 51 } else { 49 }));
        });
    }

    // A request for a member id counts even without a response, but not in version 3, which has no pending members.
    for (wrong_version, wrong_ms) in [(4, 351), (3, 349)] {
        assert_exemption(rule, "request-unanswered", |lab, violate| {
            load_stable_group(lab);
            lab.version = Some(if violate { wrong_version } else { 4 });
            lab.read_request(&asks(300));
            lasts(lab, if violate { wrong_ms } else { 349 });
        });
    }
}

#[test]
fn a_new_coordinator_may_rebalance_a_stable_group_only_if_it_exceeds_group_max_size() {
    assert_rule("valid-accepted/needless-rebalance", |lab, violate| {
        load_stable_group_with(lab, &["a", "b", "c"][..(if violate { 2 } else { 3 })]);
        enter_state(lab, GroupState::PreparingRebalance, Generation(3));
    });
}

#[test]
fn all_join_group_responses_of_a_generation_must_name_the_same_leader() {
    assert_rule("responses-match-state/join-response", |lab, violate| {
        finish_join_phase(lab);
        lab.serve_at_once(join_group("a", "a", Generation(4)));
        let member = if violate { "b" } else { "a" };
        lab.serve_at_once(join_group(member, member, Generation(4)));
    });
}

#[test]
fn a_new_member_must_not_join_after_the_join_phase_has_ended() {
    assert_rule("responses-match-state/unknown-to-leader", |lab, violate| {
        finish_join_phase(lab);
        lab.serve_at_once(join_group(if violate { "" } else { "a" }, "a", Generation(4)));
    });
}

#[test]
fn a_new_member_id_in_a_stable_group_must_be_committed_before_it_is_returned() {
    assert_rule("committed-first/static-member-id", |lab, violate| {
        load_stable_group(lab);
        let (request, response) = join_group("", "b", Generation(3));
        let replace = |lab: &mut Lab| {
            write_group(lab, Generation(3), &["b"]);
            if !violate {
                lab.commit_log(OFFSETS_TOPIC);
            }
        };
        lab.serve(&request, replace, &response);
    });
}

#[test]
fn the_groups_record_must_store_the_assignment_that_the_leader_sent() {
    assert_rule("responses-match-state/assignment", |lab, violate| {
        finish_join_phase(lab);
        lab.read_request(&sync_group(Generation(4), if violate { "y" } else { "x" }).0);
        write_group(lab, Generation(4), &["a"]);
    });
}

#[test]
fn sync_group_must_return_the_committed_assignment() {
    assert_rule("committed-first/classic-assignment", |lab, violate| {
        load_stable_group(lab);
        lab.serve_at_once(sync_group(Generation(3), if violate { "y" } else { "x" }));
    });
}

#[test]
fn a_fast_clock_justifies_an_early_eviction_only_if_it_was_fast_during_the_session() {
    let drift = |lab: &mut Lab, has_ended: bool| {
        lab.emit_fact(Fact::TimersSet { drift_ppm: 5_000 });
        if has_ended {
            lab.emit_fact(Fact::TimersSet { drift_ppm: 0 });
        }
        lab.wait_ms(1);
        stay_silent_ms(lab, 498);
    };
    assert_rule("valid-accepted/classic-member-removed", |lab, violate| {
        drift(lab, violate);
        serve_heartbeat(lab, "a", Generation(3), ErrorCode::UnknownMemberId);
    });
    assert_rule("valid-accepted/needless-rebalance", |lab, violate| {
        drift(lab, violate);
        enter_state(lab, GroupState::PreparingRebalance, Generation(3));
    });
}
