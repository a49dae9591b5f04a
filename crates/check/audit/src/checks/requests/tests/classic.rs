//! The rules of classic groups. The group `g` has the static member `a`, which leads.

use protocol::messages::{JoinGroupRequest, JoinGroupResponse, SyncGroupRequest, SyncGroupResponse};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{ErrorCode, Monotonic, Now, Offset, Timestamp, TopicPartition};
use runtime::{CoordinatorStep, Fact, Observation};

use crate::checks::requests::tests::lab::{Lab, exempted, key, partition, pick, rule, value};

/// The first member leads.
fn write(lab: &mut Lab, generation: i32, ids: &[&str]) {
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
    lab.record(OFFSETS_TOPIC, key(2, &["g"]), Some(value(&record)));
}

fn load(lab: &mut Lab) {
    load_with(lab, &["a"]);
}

/// A new coordinator has loaded the group, which is stable in generation 3.
fn load_with(lab: &mut Lab, members: &[&str]) {
    lab.lead(OFFSETS_TOPIC, 0);
    write(lab, 3, members);
    lab.commit(OFFSETS_TOPIC);
    lab.event(Observation::ProcessEnded { how: runtime::observation::ProcessEnd::Killed, why: String::new() });
    lab.event(Observation::ProcessStarted);
    lab.coordinate(OFFSETS_TOPIC);
}

fn enter(lab: &mut Lab, state: &'static str, generation: i32) {
    lab.event(Observation::GroupState {
        partition: partition(OFFSETS_TOPIC),
        group: "g".into(),
        state,
        generation,
        members: 1,
    });
}

/// `member` joins, and is told that it is `given` and leads.
fn join(member: &str, given: &str, generation_id: i32) -> (JoinGroupRequest, JoinGroupResponse) {
    let protocols = vec![m!(join_group_request::JoinGroupRequestProtocol { name: "range".into() })];
    let members = vec![m!(join_group_response::JoinGroupResponseMember { member_id: given.into() })];
    let protocol_name = Some("range".into());
    (
        m!(JoinGroupRequest { group_id: "g".into(), member_id: member.into(), session_timeout_ms: 500, protocols }),
        m!(JoinGroupResponse { generation_id, protocol_name, leader: given.into(), member_id: given.into(), members }),
    )
}

fn prepare(lab: &mut Lab) {
    load(lab);
    lab.read(&join("a", "a", 4).0);
    enter(lab, "PreparingRebalance", 3);
}

fn complete(lab: &mut Lab) {
    prepare(lab);
    enter(lab, "CompletingRebalance", 4);
}

fn beat(lab: &mut Lab, member: &str, generation_id: i32, error: ErrorCode) {
    let request = m!(HeartbeatRequest { group_id: "g".into(), member_id: member.into(), generation_id });
    lab.call((request, m!(HeartbeatResponse { error_code: error.code() })));
}

fn sync(generation_id: i32, assignment: &'static str) -> (SyncGroupRequest, SyncGroupResponse) {
    let own =
        m!(sync_group_request::SyncGroupRequestAssignment { member_id: "a".into(), assignment: assignment.into() });
    (
        m!(SyncGroupRequest { group_id: "g".into(), member_id: "a".into(), generation_id, assignments: vec![own] }),
        m!(SyncGroupResponse { assignment: assignment.into() }),
    )
}

#[test]
fn members_of_the_present_generation_are_accepted_and_no_others() {
    let heartbeat = |lab: &mut Lab, member: &str, generation: i32, error: ErrorCode| {
        load(lab);
        beat(lab, member, generation, error);
    };
    rule("stale-refused/generation", |lab, wrong| heartbeat(lab, "a", pick(wrong, 2, 3), ErrorCode::None));
    rule("stale-refused/no-member", |lab, wrong| heartbeat(lab, pick(wrong, "b", "a"), 3, ErrorCode::None));
    let claim = "valid-accepted/present-generation";
    rule(claim, |lab, wrong| heartbeat(lab, "a", pick(wrong, 3, 2), ErrorCode::IllegalGeneration));
}

#[test]
fn heartbeats_tell_of_a_rebalance() {
    let heartbeat = |lab: &mut Lab, rebalances: bool, error: ErrorCode| {
        if rebalances {
            prepare(lab)
        } else {
            load(lab)
        }
        beat(lab, "a", 3, error);
    };
    rule("responses-match-state/heartbeat-in-rebalance", |lab, wrong| heartbeat(lab, wrong, ErrorCode::None));
    rule("valid-accepted/needless-rejoin", |lab, wrong| heartbeat(lab, !wrong, ErrorCode::RebalanceInProgress));
}

fn fall_silent(lab: &mut Lab, ms: u64) {
    load(lab);
    lab.wait(300);
    beat(lab, "a", 3, ErrorCode::None);
    lab.wait(ms);
}

#[test]
fn a_repeated_join_does_not_change_the_timeouts() {
    let lasting = |rebalance_timeout_ms| JoinGroupRequest { rebalance_timeout_ms, ..join("a", "a", 4).0 };
    let rebalance = |lab: &mut Lab| {
        enter(lab, "PreparingRebalance", 3);
        enter(lab, "CompletingRebalance", 4);
    };
    for (is_answered, second_ms) in [(true, 100), (true, 400), (false, 100), (false, 400)] {
        rule("valid-accepted/classic-member-removed", |lab, wrong| {
            load(lab);
            if is_answered {
                lab.serve(&lasting(200), rebalance, &join("a", "a", 4).1);
            } else {
                lab.read(&lasting(200));
                rebalance(lab);
            }
            lab.call((lasting(second_ms), join("a", "a", 4).1));
            lab.wait(pick(wrong, 198, 200));
            beat(lab, "a", 4, ErrorCode::UnknownMemberId);
        });
    }
}

#[test]
fn a_member_stays_for_its_session() {
    rule("valid-accepted/classic-member-removed", |lab, wrong| {
        fall_silent(lab, pick(wrong, 498, 500));
        beat(lab, "a", 3, ErrorCode::UnknownMemberId);
    });
    rule("valid-accepted/needless-rebalance", |lab, wrong| {
        fall_silent(lab, pick(wrong, 498, 500));
        enter(lab, "PreparingRebalance", 3);
    });
    rule("answered-in-time/classic-session", |lab, wrong| fall_silent(lab, pick(wrong, 551, 549)));
    rule("responses-match-state/member-left", |lab, wrong| {
        load(lab);
        let members = vec![m!(leave_group_request::MemberIdentity { member_id: "a".into() })];
        let request = m!(LeaveGroupRequest { group_id: "g".into(), members });
        let members = vec![m!(leave_group_response::MemberResponse { member_id: "a".into() })];
        let rebalance = |lab: &mut Lab| {
            if !wrong {
                enter(lab, "PreparingRebalance", 3);
            }
        };
        lab.serve(&request, rebalance, &m!(LeaveGroupResponse { members }));
    });
}

#[test]
fn a_static_member_that_returns_has_a_new_id() {
    let returns = |lab: &mut Lab, given: &str, leader: &str| {
        let (request, response) = join("", given, 3);
        let request = JoinGroupRequest { group_instance_id: Some("i".into()), ..request };
        lab.call((request, JoinGroupResponse { leader: leader.into(), ..response }));
    };
    rule("epoch-steps/member-id", |lab, wrong| {
        returns(lab, "a", "x");
        returns(lab, pick(wrong, "a", "b"), "x");
    });
    for right_version in [8, 9] {
        rule("responses-match-state/former-id-leads", |lab, wrong| {
            returns(lab, "a", "a");
            lab.version = Some(pick(wrong, 9, right_version));
            returns(lab, "b", pick(wrong || right_version == 8, "a", "b"));
        });
    }
}

#[test]
fn a_change_that_is_too_large_explains_only_its_own_error() {
    exempted("valid-accepted/unknown-error", "coordinator-write-too-large", |lab, wrong| {
        let refuse = |lab: &mut Lab| {
            let now = Now { mono: Monotonic::default(), wall: Timestamp(0) };
            lab.fact(Fact::Coordinator { partition: partition(OFFSETS_TOPIC), now, step: CoordinatorStep::TooLarge });
        };
        let request = join("", "", 0).0;
        let response = m!(JoinGroupResponse { error_code: ErrorCode::UnknownServerError.code() });
        lab.serve(&request, refuse, &response);
        if wrong {
            lab.call((request, response));
        }
    });
}

#[test]
fn generations_rise_by_one() {
    rule("epoch-steps/generation", |lab, wrong| {
        prepare(lab);
        enter(lab, "CompletingRebalance", pick(wrong, 3, 4));
    });
    rule("epoch-steps/recorded-generation", |lab, wrong| {
        load(lab);
        write(lab, pick(wrong, 2, 3), &["a"]);
    });
}

#[test]
fn a_group_may_begin_again_once_if_compaction_had_passed_its_lost_record() {
    let lose = |lab: &mut Lab, compacted: i64, cut: i64| {
        load(lab);
        write(lab, 3, &["a"]);
        lab.compact_and_lose(OFFSETS_TOPIC, compacted, cut);
    };
    let back = "epoch-steps/recorded-generation";
    let step = "epoch-steps/generation";
    for (compacted, cut) in [(1, 1), (2, 2)] {
        rule(back, |lab, wrong| {
            lose(lab, pick(wrong, compacted, 2), pick(wrong, cut, 1));
            write(lab, 0, &["a"]);
        });
        rule(step, |lab, wrong| {
            lose(lab, pick(wrong, compacted, 2), pick(wrong, cut, 1));
            enter(lab, "PreparingRebalance", 0);
        });
    }
    rule(back, |lab, wrong| {
        lose(lab, 2, 1);
        write(lab, 1, &["a"]);
        write(lab, pick(wrong, 0, 1), &["a"]);
    });
}

// uses: sync-group-timed-out
#[test]
fn the_record_of_an_assignment_that_timed_out_comes_only_with_the_epoch_that_it_waited_for() {
    const TIMED_OUT: ErrorCode = ErrorCode::CoordinatorNotAvailable;
    for outside in [
        (11, TIMED_OUT, "x", 2, 49),
        (12, ErrorCode::RebalanceInProgress, "x", 2, 49),
        (12, TIMED_OUT, "y", 2, 49),
        (12, TIMED_OUT, "x", 1, 0),
        (12, TIMED_OUT, "x", 3, 49),
        (12, TIMED_OUT, "x", 2, 51),
    ] {
        exempted("responses-match-state/assignment", "sync-group-timed-out", |lab, wrong| {
            let (image, error, assignment, last_epoch, ms) = pick(wrong, outside, (12, TIMED_OUT, "x", 2, 49));
            complete(lab);
            lab.elect((OFFSETS_TOPIC, protocol::Uuid::from_halves(9, 9)), 2, image);
            lab.call((sync(4, assignment).0, m!(SyncGroupResponse { error_code: error.code() })));
            for epoch in 2..=last_epoch {
                lab.lead(OFFSETS_TOPIC, epoch);
            }
            lab.wait(ms);
            write(lab, 4, &["a"]);
        });
    }
}

// uses: static-member-upgrades-group
#[test]
fn an_upgrade_may_make_a_group_stable_in_the_next_epoch() {
    const OWN: Option<&str> = Some("i");
    const LEFT: Option<&str> = Some("k");
    let others = [None, Some("j"), LEFT].map(|instance| (0, instance, 6, 1));
    for outside in [(0, OWN, 7, 1), (4, OWN, 6, 1), (0, OWN, 6, 2)].into_iter().chain(others) {
        exempted("epoch-steps/generation", "static-member-upgrades-group", |lab, wrong| {
            let (member_epoch, instance, generation, members) = pick(wrong, outside, (0, OWN, 6, 1));
            let instance_id = instance.map(Into::into);
            load(lab);
            for (generation, id, instance) in [(4, "a", LEFT), (5, "b", OWN)] {
                let (request, response) = join(id, id, generation);
                let rebalance = |lab: &mut Lab| {
                    enter(lab, "PreparingRebalance", generation - 1);
                    enter(lab, "CompletingRebalance", generation);
                };
                let group_instance_id = instance.map(Into::into);
                lab.serve(&JoinGroupRequest { group_instance_id, ..request }, rebalance, &response);
            }
            lab.read(&m!(ConsumerGroupHeartbeatRequest { group_id: "g".into(), member_epoch, instance_id }));
            let partition = partition(OFFSETS_TOPIC);
            lab.event(Observation::GroupState { partition, group: "g".into(), state: "Stable", generation, members });
        });
    }
}

// reaches: group_upgraded_before_join_response
#[test]
fn an_upgrade_may_replace_a_static_member_that_waits_for_its_join_response() {
    exempted("epoch-steps/generation", "static-member-upgrades-group", |lab, wrong| {
        load(lab);
        lab.read(&JoinGroupRequest { group_instance_id: Some("i".into()), ..join("a", "a", 4).0 });
        enter(lab, "PreparingRebalance", 3);
        enter(lab, "CompletingRebalance", 4);

        let instance_id = Some(pick(wrong, "j", "i").into());
        lab.read(&m!(ConsumerGroupHeartbeatRequest { group_id: "g".into(), member_epoch: 0, instance_id }));
        enter(lab, "Stable", 5);
    });
}

// reaches: group_recreated_before_tombstone
#[test]
fn an_empty_group_may_restart_at_generation_zero_before_its_tombstone_is_written() {
    rule("epoch-steps/generation", |lab, wrong| {
        prepare(lab);
        enter(lab, "Empty", 4);
        enter(lab, "PreparingRebalance", pick(wrong, 1, 0));
    });
}

#[test]
fn a_generation_goes_back_once_when_its_log_refuses_records() {
    for outside in [(1, 4), (0, 3)] {
        exempted("epoch-steps/generation", "group-phase-unknown", |lab, wrong| {
            let (number, next) = pick(wrong, outside, (0, 4));
            complete(lab);
            lab.fact(Fact::Coordinator {
                partition: TopicPartition::new(OFFSETS_TOPIC, number),
                now: Now { mono: Monotonic::default(), wall: Timestamp(0) },
                step: CoordinatorStep::Refused(Offset(1)),
            });
            enter(lab, "PreparingRebalance", 3);
            enter(lab, "Empty", next);
        });
    }
}

#[test]
fn a_join_phase_waits_only_for_members_and_for_clients_with_an_id() {
    let claim = "answered-in-time/join-phase";
    let asks = |session_timeout_ms| JoinGroupRequest { session_timeout_ms, ..join("", "", 0).0 };
    let lasts = |lab: &mut Lab, ms: u64| {
        lab.read(&join("a", "a", 4).0);
        enter(lab, "PreparingRebalance", 3);
        lab.wait(ms);
        enter(lab, "CompletingRebalance", 4);
    };
    for session_ms in [0_u16, 300] {
        rule(claim, |lab, wrong| {
            load(lab);
            let error_code = ErrorCode::MemberIdRequired.code();
            lab.call((asks(session_ms.into()), m!(JoinGroupResponse { error_code, member_id: "b".into() })));
            lasts(lab, u64::from(session_ms) + pick(wrong, 51, 49));
        });
    }
    // With version 3 a client gets no id to wait for: it has joined.
    for (wrong_version, wrong_ms) in [(4, 351), (3, 349)] {
        exempted(claim, "request-unanswered", |lab, wrong| {
            load(lab);
            lab.version = Some(pick(wrong, wrong_version, 4));
            lab.read(&asks(300));
            lasts(lab, pick(wrong, wrong_ms, 349));
        });
    }
}

#[test]
fn a_new_coordinator_rebalances_a_group_only_if_it_is_too_large() {
    rule("valid-accepted/needless-rebalance", |lab, wrong| {
        load_with(lab, &["a", "b", "c"][..pick(wrong, 2, 3)]);
        enter(lab, "PreparingRebalance", 3);
    });
}

#[test]
fn all_members_join_one_generation() {
    rule("responses-match-state/join-response", |lab, wrong| {
        complete(lab);
        lab.call(join("a", "a", 4));
        let member = pick(wrong, "b", "a");
        lab.call(join(member, member, 4));
    });
    rule("responses-match-state/unknown-to-leader", |lab, wrong| {
        complete(lab);
        lab.call(join(pick(wrong, "", "a"), "a", 4));
    });
    rule("committed-first/static-member-id", |lab, wrong| {
        load(lab);
        let (request, response) = join("", "b", 3);
        let replace = |lab: &mut Lab| {
            write(lab, 3, &["b"]);
            if !wrong {
                lab.commit(OFFSETS_TOPIC);
            }
        };
        lab.serve(&request, replace, &response);
    });
}

#[test]
fn members_get_what_the_leader_sent_once_it_is_committed() {
    rule("responses-match-state/assignment", |lab, wrong| {
        complete(lab);
        lab.read(&sync(4, pick(wrong, "y", "x")).0);
        write(lab, 4, &["a"]);
    });
    rule("committed-first/classic-assignment", |lab, wrong| {
        load(lab);
        lab.call(sync(3, pick(wrong, "y", "x")));
    });
}

#[test]
fn a_drift_exempts_only_a_session_in_which_it_acted() {
    let drift = |lab: &mut Lab, has_ended: bool| {
        lab.fact(Fact::TimersSet { drift_ppm: 5_000 });
        if has_ended {
            lab.fact(Fact::TimersSet { drift_ppm: 0 });
        }
        lab.wait(1);
        fall_silent(lab, 498);
    };
    rule("valid-accepted/classic-member-removed", |lab, wrong| {
        drift(lab, wrong);
        beat(lab, "a", 3, ErrorCode::UnknownMemberId);
    });
    rule("valid-accepted/needless-rebalance", |lab, wrong| {
        drift(lab, wrong);
        enter(lab, "PreparingRebalance", 3);
    });
}
