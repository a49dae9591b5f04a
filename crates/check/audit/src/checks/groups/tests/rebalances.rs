//! How long a state of a rebalance may last.

use collections::{SortedMap, SortedSet};
use protocol::ErrorCode;
use protocol::messages::group_metadata_value::MemberMetadata;
use protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use runtime::Hindrance;

use super::*;
use crate::{Limits, Policy};

/// Asserts how long the state may last that `play` begins at 1,000 ms, without the slack.
#[track_caller]
fn lasts(most_ms: u64, play: impl Fn(&mut Scene)) {
    let judge = |ms: u64| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        play(&mut scene);
        scene.state(1_050 + ms, "Stable", 1);
        scene.judge("C-GRP-LIVE").exempted()
    };
    assert_eq!([most_ms, most_ms + 1].map(judge), [Some(0), None]);
}

fn message(body: &impl Message, request: Option<&Arc<WireMessage>>) -> Arc<WireMessage> {
    let body = body.to_chunks(5).unwrap();
    let frame = Frame { api: JoinGroupRequest::KEY, is_answer: request.is_some(), bytes: 0 };
    let mut message = WireMessage::new(&Outgoing::new(frame, 5, 0, &body), Route::default(), 0);
    message.request = request.cloned();
    Arc::new(message)
}

/// A client with a session of 200 ms asks to join.
fn join(scene: &mut Scene, at_ms: u64, instance: Option<&'static str>, rebalance_timeout_ms: i32) -> Arc<WireMessage> {
    let request = JoinGroupRequest {
        group_id: "billing".into(),
        group_instance_id: instance.map(Into::into),
        session_timeout_ms: 200,
        rebalance_timeout_ms,
        ..Default::default()
    };
    let request = message(&request, None);
    scene.fact(at_ms, Fact::MessageRead(Arc::clone(&request)));
    request
}

fn answer(scene: &mut Scene, at_ms: u64, request: &Arc<WireMessage>, error: ErrorCode) {
    let response = JoinGroupResponse { error_code: error.code(), ..Default::default() };
    scene.fact(at_ms, Fact::MessageWritten(message(&response, Some(request))));
}

/// The group's record has one member, with a session of 200 ms.
fn record(scene: &mut Scene, instance: Option<&'static str>, rebalance_timeout: i32) {
    let group_instance_id = instance.map(Into::into);
    let member = MemberMetadata { group_instance_id, session_timeout: 200, rebalance_timeout, ..Default::default() };
    let value = GroupMetadataValue { members: vec![member], ..Default::default() };
    scene.write(50, GROUP, versioned::write(&value, 3).ok());
}

/// A client with a rebalance timeout of 150 ms begins a join phase.
fn prepare(scene: &mut Scene) {
    join(scene, 1_000, None, 150);
    scene.state(1_000, "PreparingRebalance", 1);
}

#[test]
fn a_group_waits_by_the_timeouts_of_its_present_members() {
    lasts(350, prepare);
    lasts(600, |scene| {
        record(scene, None, 400);
        prepare(scene);
    });
    // A member of the last generation, which may have got no record.
    for (is_gone, most_ms) in [(false, 600), (true, 350)] {
        lasts(most_ms, |scene| {
            let request = join(scene, 800, None, 400);
            scene.state(800, "PreparingRebalance", 1);
            scene.state(900, "CompletingRebalance", 1);
            answer(scene, 900, &request, ErrorCode::None);
            if is_gone {
                scene.state(950, "Empty", 0);
            }
            prepare(scene);
        });
    }
    // A member that has not joined again, and a client that was not admitted.
    lasts(350, |scene| {
        record(scene, None, 400);
        prepare(scene);
        scene.state(1_000, "CompletingRebalance", 1);
    });
    lasts(350, |scene| {
        prepare(scene);
        let request = join(scene, 1_010, None, 400);
        answer(scene, 1_010, &request, ErrorCode::InconsistentGroupProtocol);
    });
}

#[test]
fn the_timeouts_of_a_program_count_however_short_those_of_the_loads_are() {
    lasts(345_000, |scene| {
        let member = MemberMetadata { session_timeout: 45_000, rebalance_timeout: 300_000, ..Default::default() };
        let value = GroupMetadataValue { members: vec![member], ..Default::default() };
        scene.write(50, GROUP, versioned::write(&value, 3).ok());
        prepare(scene);
    });
}

#[test]
fn a_join_phase_lasts_twice_only_while_a_static_member_is_away() {
    for (returns_ms, most_ms) in [(1_149, 350), (1_150, 500)] {
        lasts(most_ms, |scene| {
            record(scene, Some("a"), 150);
            prepare(scene);
            join(scene, returns_ms, Some("a"), 150);
        });
    }
    lasts(350, |scene| {
        record(scene, Some("a"), 150);
        prepare(scene);
        scene.state(1_000, "CompletingRebalance", 2);
    });
}

#[test]
fn only_a_new_group_may_wait_for_the_initial_delay() {
    for (has_members, most_ms) in [(false, 900), (true, 350)] {
        lasts(most_ms, |scene| {
            let limits = SortedMap::from([(NodeId(1), Limits::new(|_| 900, true))]);
            scene.auditor = crate::Auditor::with(&Setup::default(), SortedSet::new(), limits, Policy::default());
            let lifetime = Duration::from_secs(100);
            scene.step(0, CoordinatorStep::Began { epoch: LeaderEpoch(0), lifetime, interval: lifetime });
            if has_members {
                record(scene, None, 150);
            }
            prepare(scene);
        });
    }
}

#[test]
fn a_fault_lengthens_a_rebalance_only_by_the_time_for_which_it_held_the_coordinator() {
    lasts(350, |scene| {
        scene.event(1, 1, Observation::FaultBegan { label: String::new(), what: String::new() });
        prepare(scene);
    });
    lasts(450, |scene| {
        prepare(scene);
        scene.fact(1_100, Fact::Hindered { by: Hindrance::Standstill, begins: true });
        scene.fact(1_200, Fact::Hindered { by: Hindrance::Standstill, begins: false });
    });
}
