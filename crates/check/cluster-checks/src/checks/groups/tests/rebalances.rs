//! Tests of how long a rebalance phase may last.

use collections::{SortedMap, SortedSet};
use protocol::ErrorCode;
use protocol::messages::group_metadata_value::MemberMetadata;
use protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use runtime::Hindrance;

use super::*;
use crate::{Limits, Policy};

/// Asserts that the phase which `play` begins at 1,000 ms may last for `limit_ms` plus 50 ms of slack, and no longer.
#[track_caller]
fn assert_phase_limit(limit_ms: u64, play: impl Fn(&mut Fixture)) {
    let verdict_for = |ms: u64| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        play(&mut fixture);
        fixture.report_state(1_050 + ms, GroupState::Stable, 1);
        fixture.verdict("C-GRP-LIVE")
    };
    assert_eq!(verdict_for(limit_ms), PASSES);
    assert!(verdict_for(limit_ms + 1).is_violation());
}

fn message(body: &impl Message, request: Option<&Arc<WireMessage>>) -> Arc<WireMessage> {
    let body = body.to_chunks(5).unwrap();
    let frame = Frame { api: JoinGroupRequest::KEY, is_answer: request.is_some(), bytes: 0 };
    let mut message = WireMessage::new(&Outgoing::new(frame, 5, 0, &body), Route::default(), 0);
    message.request = request.cloned();
    Arc::new(message)
}

/// The coordinator reads a JoinGroup with a session timeout of 200 ms.
fn read_join_group(
    fixture: &mut Fixture,
    at_ms: u64,
    instance: Option<&'static str>,
    rebalance_timeout_ms: i32,
) -> Arc<WireMessage> {
    let request = JoinGroupRequest {
        group_id: "billing".into(),
        group_instance_id: instance.map(Into::into),
        session_timeout_ms: 200,
        rebalance_timeout_ms,
        ..Default::default()
    };
    let request = message(&request, None);
    fixture.fact(at_ms, Fact::MessageRead(Arc::clone(&request)));
    request
}

fn respond_to_join_group(fixture: &mut Fixture, at_ms: u64, request: &Arc<WireMessage>, error: ErrorCode) {
    let response = JoinGroupResponse { error_code: error.code(), ..Default::default() };
    fixture.fact(at_ms, Fact::MessageWritten(message(&response, Some(request))));
}

/// The coordinator writes the group's record, with one member whose session timeout is 200 ms.
fn write_group_record(fixture: &mut Fixture, instance: Option<&'static str>, rebalance_timeout: i32) {
    let group_instance_id = instance.map(Into::into);
    let member = MemberMetadata { group_instance_id, session_timeout: 200, rebalance_timeout, ..Default::default() };
    let value = GroupMetadataValue { members: vec![member], ..Default::default() };
    fixture.write_record(50, GROUP_KEY, versioned::write(&value, 3).ok());
}

/// A client with a rebalance timeout of 150 ms begins a join phase.
fn start_join_phase(fixture: &mut Fixture) {
    read_join_group(fixture, 1_000, None, 150);
    fixture.report_state(1_000, GroupState::PreparingRebalance, 1);
}

#[test]
fn a_rebalance_phase_may_last_for_the_longest_rebalance_timeout_plus_the_session_timeout_of_current_members() {
    assert_phase_limit(350, start_join_phase);
    assert_phase_limit(600, |fixture| {
        write_group_record(fixture, None, 400);
        start_join_phase(fixture);
    });

    // A member of the last generation counts even without a record, unless the group has become empty since.
    for (is_gone, limit_ms) in [(false, 600), (true, 350)] {
        assert_phase_limit(limit_ms, |fixture| {
            let request = read_join_group(fixture, 800, None, 400);
            fixture.report_state(800, GroupState::PreparingRebalance, 1);
            fixture.report_state(900, GroupState::CompletingRebalance, 1);
            respond_to_join_group(fixture, 900, &request, ErrorCode::None);
            if is_gone {
                fixture.report_state(950, GroupState::Empty, 0);
            }
            start_join_phase(fixture);
        });
    }

    // Neither a member that has not rejoined nor a client that was rejected counts.
    assert_phase_limit(350, |fixture| {
        write_group_record(fixture, None, 400);
        start_join_phase(fixture);
        fixture.report_state(1_000, GroupState::CompletingRebalance, 1);
    });
    assert_phase_limit(350, |fixture| {
        start_join_phase(fixture);
        let request = read_join_group(fixture, 1_010, None, 400);
        respond_to_join_group(fixture, 1_010, &request, ErrorCode::InconsistentGroupProtocol);
    });
}

#[test]
fn the_timeouts_of_an_external_client_count_even_if_they_exceed_those_of_all_workloads() {
    assert_phase_limit(345_000, |fixture| {
        let member = MemberMetadata { session_timeout: 45_000, rebalance_timeout: 300_000, ..Default::default() };
        let value = GroupMetadataValue { members: vec![member], ..Default::default() };
        fixture.write_record(50, GROUP_KEY, versioned::write(&value, 3).ok());
        start_join_phase(fixture);
    });
}

#[test]
fn a_join_phase_may_last_two_rebalance_timeouts_only_while_a_static_member_has_not_rejoined() {
    for (returns_ms, limit_ms) in [(1_149, 350), (1_150, 500)] {
        assert_phase_limit(limit_ms, |fixture| {
            write_group_record(fixture, Some("a"), 150);
            start_join_phase(fixture);
            read_join_group(fixture, returns_ms, Some("a"), 150);
        });
    }
    assert_phase_limit(350, |fixture| {
        write_group_record(fixture, Some("a"), 150);
        start_join_phase(fixture);
        fixture.report_state(1_000, GroupState::CompletingRebalance, 2);
    });
}

#[test]
fn only_an_empty_group_may_wait_for_the_initial_rebalance_delay() {
    for (has_members, limit_ms) in [(false, 900), (true, 350)] {
        assert_phase_limit(limit_ms, |fixture| {
            let limits = SortedMap::from([(NodeId(1), Limits::new(|_| 900, true))]);
            fixture.auditor = crate::Auditor::with(&Setup::default(), SortedSet::new(), limits, Policy::default());
            let lifetime = Duration::from_secs(100);
            fixture.coordinator_step(0, CoordinatorStep::Began { epoch: LeaderEpoch(0), lifetime, interval: lifetime });
            if has_members {
                write_group_record(fixture, None, 150);
            }
            start_join_phase(fixture);
        });
    }
}

#[test]
fn a_fault_extends_a_rebalance_only_by_the_time_for_which_it_paused_the_coordinator() {
    assert_phase_limit(350, |fixture| {
        fixture.event(1, 1, Observation::FaultBegan { label: String::new(), what: String::new() });
        start_join_phase(fixture);
    });
    assert_phase_limit(450, |fixture| {
        start_join_phase(fixture);
        fixture.fact(1_100, Fact::Hindered { by: Hindrance::Standstill, begins: true });
        fixture.fact(1_200, Fact::Hindered { by: Hindrance::Standstill, begins: false });
    });
}
