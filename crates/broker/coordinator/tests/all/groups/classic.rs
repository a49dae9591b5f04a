//! Classic groups.

use std::time::Duration;

use coordinator::{Config, Request, Response, Token};
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::{HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, SyncGroupRequest, SyncGroupResponse};
use protocol::{Bytes, ErrorCode, GroupState, Str};

use crate::groups::host::{Host, caller, commit, commit_errors};

const SECOND: Duration = Duration::from_secs(1);

pub fn join_request(member: &Str, instance: Option<&str>) -> JoinGroupRequest {
    let protocol = JoinGroupRequestProtocol {
        name: "range".into(),
        metadata: Bytes::from_static(b"\0\0\0\0\0\x01\0\x02t0\xff\xff\xff\xff"),
        ..Default::default()
    };
    JoinGroupRequest {
        group_id: "g".into(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 60_000,
        member_id: member.clone(),
        group_instance_id: instance.map(Str::from),
        protocol_type: "consumer".into(),
        protocols: vec![protocol],
        ..Default::default()
    }
}

impl Host {
    pub fn join(&mut self, member: &Str, instance: Option<&str>) -> Token {
        self.send(Request::Join(caller(9), join_request(member, instance)))
    }

    pub fn joined(&mut self, token: Token) -> JoinGroupResponse {
        match self.response(token) {
            Response::Join(response) => response,
            other => panic!("no response to a join: {other:?}"),
        }
    }

    pub fn sync(&mut self, member: &Str, generation: i32, parts: &[(&Str, &'static str)]) -> Token {
        let assignments = parts.iter().map(|(id, part)| SyncGroupRequestAssignment {
            member_id: (*id).clone(),
            assignment: Bytes::from_static(part.as_bytes()),
            ..Default::default()
        });
        self.send(Request::Sync(SyncGroupRequest {
            group_id: "g".into(),
            member_id: member.clone(),
            generation_id: generation,
            assignments: assignments.collect(),
            ..Default::default()
        }))
    }

    /// The only member, which leads, hands in its own assignment.
    pub fn sync_with(&mut self, member: &Str, generation: i32, assignment: Bytes) -> Token {
        self.sync_all(member, generation, [member], &assignment)
    }

    /// The leader gives the same assignment to each of these members.
    pub fn sync_all<const N: usize>(&mut self, member: &Str, generation: i32, to: [&Str; N], same: &Bytes) -> Token {
        let part = |id: &Str| SyncGroupRequestAssignment {
            member_id: id.clone(),
            assignment: same.clone(),
            ..Default::default()
        };
        self.send(Request::Sync(SyncGroupRequest {
            group_id: "g".into(),
            member_id: member.clone(),
            generation_id: generation,
            assignments: to.map(part).into(),
            ..Default::default()
        }))
    }

    pub fn synced(&mut self, token: Token) -> SyncGroupResponse {
        match self.response(token) {
            Response::Sync(response) => response,
            other => panic!("no response to a sync: {other:?}"),
        }
    }

    pub fn beat(&mut self, member: &Str, generation: i32) -> ErrorCode {
        let group_id = "g".into();
        let member_id = member.clone();
        let request = HeartbeatRequest { group_id, member_id, generation_id: generation, ..Default::default() };
        match self.call(Request::Heartbeat(request)) {
            Response::Heartbeat(response) => ErrorCode::from_code(response.error_code),
            other => panic!("no response to a heartbeat: {other:?}"),
        }
    }

    /// A new member gets its id, and its join waits.
    pub fn arrive(&mut self) -> (Str, Token) {
        let token = self.join(&Str::EMPTY, None);
        let response = self.joined(token);
        assert_eq!(response.error_code, ErrorCode::MemberIdRequired.code());
        let join = self.join(&response.member_id, None);
        (response.member_id, join)
    }

    /// A stable group of two members.
    pub fn pair(&mut self) -> Pair {
        let (a, join_a) = self.arrive();
        let (b, join_b) = self.arrive();
        self.pass(7 * SECOND);
        let answer_a = self.joined(join_a);
        let answer_b = self.joined(join_b);
        assert_eq!((answer_a.members.len(), answer_b.members.len()), (2, 0), "only the leader hears of all");
        assert_eq!(answer_a.leader, a);
        let generation = answer_a.generation_id;
        let waits = self.sync(&b, generation, &[]);
        assert!(self.is_waiting(waits), "the leader has not assigned yet");
        let leads = self.sync(&a, generation, &[(&a, "for a"), (&b, "for b")]);
        assert_eq!(self.synced(leads).assignment, "for a");
        assert_eq!(self.synced(waits).assignment, "for b");
        Pair { leader: a, follower: b, generation }
    }
}

/// The two members of a group, and its generation.
pub struct Pair {
    pub leader: Str,
    pub follower: Str,
    pub generation: i32,
}

pub fn state(host: &mut Host) -> String {
    match host.call(Request::Describe("g".into())) {
        Response::Describe(group) => group.group_state.to_string(),
        other => panic!("no description: {other:?}"),
    }
}

#[test]
fn two_members_get_the_assignment_of_their_leader() {
    let mut host = Host::new(Config::default());
    let Pair { leader: a, follower: b, generation } = host.pair();
    assert_eq!(generation, 1);
    assert_eq!((host.beat(&a, 1), host.beat(&b, 1), host.beat(&b, 2)), {
        (ErrorCode::None, ErrorCode::None, ErrorCode::IllegalGeneration)
    });
    assert_eq!(state(&mut host), "Stable");
    let states: Vec<_> = host.changes.iter().map(|change| change.state).collect();
    assert_eq!(states, [GroupState::PreparingRebalance, GroupState::CompletingRebalance, GroupState::Stable]);
}

#[test]
fn the_first_rebalance_waits_for_more_members() {
    let mut host = Host::new(Config::default());
    let (_, first) = host.arrive();
    host.pass(2 * SECOND);
    let (_, second) = host.arrive();
    host.pass(2 * SECOND);
    assert!(host.is_waiting(first), "a second member came, so the time begins anew");
    host.pass(3 * SECOND);
    assert_eq!(host.joined(first).members.len(), 2);
    assert_eq!(host.joined(second).error_code, 0);
}

#[test]
fn a_new_member_makes_the_others_join_again() {
    let mut host = Host::new(Config::default());
    let Pair { leader: a, follower: b, generation } = host.pair();
    let (_, join_c) = host.arrive();
    assert_eq!(host.beat(&a, generation), ErrorCode::RebalanceInProgress);
    // The last commit before joining again is accepted.
    assert_eq!(commit_errors(host.call(commit("g", &b, generation, 0, 5))), [0]);
    let join_a = host.join(&a, None);
    let join_b = host.join(&b, None);
    let generations = [join_a, join_b, join_c].map(|token| host.joined(token).generation_id);
    assert_eq!(generations, [generation + 1; 3]);
    assert_eq!(commit_errors(host.call(commit("g", &b, generation, 0, 6))), [ErrorCode::IllegalGeneration.code()]);
    assert_eq!(
        commit_errors(host.call(commit("g", &b, generation + 1, 0, 6))),
        [ErrorCode::RebalanceInProgress.code()]
    );
}

#[test]
fn a_silent_member_is_removed_when_its_session_ends() {
    let mut host = Host::new(Config::default());
    let Pair { leader: a, follower: b, generation } = host.pair();
    for _ in 0..3 {
        host.pass(4 * SECOND);
        host.beat(&a, generation);
    }
    assert_eq!(host.beat(&b, generation), ErrorCode::UnknownMemberId);
    assert_eq!(host.beat(&a, generation), ErrorCode::RebalanceInProgress);
    let join = host.join(&a, None);
    assert_eq!(host.joined(join).members.len(), 1);
}

#[test]
fn a_member_that_does_not_join_again_is_left_behind() {
    let mut host = Host::new(Config::default());
    let Pair { leader: a, follower: b, generation } = host.pair();
    let (_, join_c) = host.arrive();
    let join_a = host.join(&a, None);
    for _ in 0..14 {
        host.pass(5 * SECOND);
        host.beat(&b, generation);
    }
    assert_eq!(host.joined(join_a).members.len(), 2);
    assert_eq!(host.joined(join_c).generation_id, generation + 1);
    assert_eq!(host.beat(&b, generation), ErrorCode::UnknownMemberId);
}

#[test]
fn a_member_that_does_not_sync_is_removed() {
    let mut host = Host::new(Config::default());
    let (a, join_a) = host.arrive();
    let (b, join_b) = host.arrive();
    host.pass(7 * SECOND);
    let generation = host.joined(join_a).generation_id;
    host.joined(join_b);
    let sync = host.sync(&a, generation, &[(&a, "all")]);
    host.synced(sync);
    for _ in 0..13 {
        host.pass(5 * SECOND);
        host.beat(&a, generation);
        host.beat(&b, generation);
    }
    assert_eq!(host.beat(&b, generation), ErrorCode::UnknownMemberId);
    assert_eq!(host.beat(&a, generation), ErrorCode::RebalanceInProgress);
}

#[test]
fn the_last_member_leaves_an_empty_group() {
    let mut host = Host::new(Config::default());
    let Pair { leader: a, follower: b, generation } = host.pair();
    let leave = |member: &Str| MemberIdentity { member_id: member.clone(), ..Default::default() };
    let request = Request::Leave { group: "g".into(), members: vec![leave(&a), leave(&b), leave(&"x".into())] };
    let Response::Leave(Ok(left)) = host.call(request) else { panic!("no list of members") };
    let errors: Vec<_> = left.iter().map(|member| member.error_code).collect();
    assert_eq!(errors, [0, 0, ErrorCode::UnknownMemberId.code()]);
    assert_eq!(state(&mut host), "Empty");
    assert_eq!(host.changes.last().map(|change| change.generation), Some(generation + 1));
    // Administrators may set its offsets now.
    assert_eq!(commit_errors(host.call(commit("g", "", -1, 0, 9))), [0]);
}

#[test]
fn a_static_member_returns_without_a_rebalance() {
    let mut host = Host::new(Config::default());
    let join = host.join(&Str::EMPTY, Some("one"));
    host.pass(4 * SECOND);
    let first = host.joined(join);
    let sync = host.sync(&first.member_id, 1, &[(&first.member_id, "all")]);
    host.synced(sync);
    let again = host.join(&Str::EMPTY, Some("one"));
    let second = host.joined(again);
    assert_ne!(second.member_id, first.member_id);
    assert_eq!((second.generation_id, second.skip_assignment, second.members.len()), (1, true, 1));
    assert_eq!(state(&mut host), "Stable");
    let sync = host.sync(&second.member_id, 1, &[]);
    assert_eq!(host.synced(sync).assignment, "all");
    let old = Request::Heartbeat(HeartbeatRequest {
        group_id: "g".into(),
        generation_id: 1,
        member_id: first.member_id,
        group_instance_id: Some("one".into()),
        ..Default::default()
    });
    let Response::Heartbeat(response) = host.call(old) else { panic!("no response to a heartbeat") };
    assert_eq!(response.error_code, ErrorCode::FencedInstanceId.code());
    // The new id is in the log.
    host.fail_over();
    assert_eq!(host.beat(&second.member_id, 1), ErrorCode::None);
}

#[test]
fn a_returning_static_member_does_not_inherit_the_deadline_for_its_sync() {
    let mut host = Host::new(Config::default());
    let joins = ["one", "two"].map(|instance| host.join(&Str::EMPTY, Some(instance)));
    host.pass(7 * SECOND);
    let [one, two] = joins.map(|join| host.joined(join));
    assert_eq!(one.leader, one.member_id);
    let sync = host.sync(&one.member_id, 1, &[(&two.member_id, "all")]);
    host.synced(sync);

    // The second member never syncs, and returns shortly before the rebalance timeout of 60 s ends.
    for _ in 0..11 {
        host.pass(5 * SECOND);
        assert_eq!([&one, &two].map(|it| host.beat(&it.member_id, 1)), [ErrorCode::None; 2]);
    }
    let again = host.join(&Str::EMPTY, Some("two"));
    let returned = host.joined(again);
    host.pass(6 * SECOND);

    let sync = host.sync(&returned.member_id, 1, &[]);
    assert_eq!(host.synced(sync).assignment, "all");
}

#[test]
fn a_group_survives_its_coordinator() {
    let mut host = Host::new(Config::default());
    let Pair { leader: a, follower: b, generation } = host.pair();
    host.fail_over();
    assert_eq!((host.beat(&a, generation), host.beat(&b, generation)), (ErrorCode::None, ErrorCode::None));
    let sync = host.sync(&b, generation, &[]);
    assert_eq!(host.synced(sync).assignment, "for b");
    // A member that died with the coordinator is removed after a full session.
    host.pass(9 * SECOND);
    host.beat(&a, generation);
    host.pass(2 * SECOND);
    assert_eq!(host.beat(&b, generation), ErrorCode::UnknownMemberId);
}

#[test]
fn only_a_coordinator_like_kafkas_lets_heartbeats_wait_for_commits() {
    let waits = |mut host: Host| {
        let (a, join) = host.arrive();
        host.pass(4 * SECOND);
        host.joined(join);
        host.commits = false;
        host.sync(&a, 1, &[(&a, "all")]);
        let request = HeartbeatRequest { group_id: "g".into(), member_id: a, generation_id: 1, ..Default::default() };
        let beat = host.send(Request::Heartbeat(request));
        host.is_waiting(beat)
    };
    let mut host = Host::new(Config::default());
    host.machine = host.machine.like_kafka();
    assert!(waits(host) && !waits(Host::new(Config::default())));
}

#[test]
fn members_hear_of_an_assignment_only_when_it_is_committed() {
    let mut host = Host::new(Config::default());
    let (a, join) = host.arrive();
    host.pass(4 * SECOND);
    host.joined(join);
    host.commits = false;
    let sync = host.sync(&a, 1, &[(&a, "all")]);
    assert!(host.is_waiting(sync));
    host.pass(6 * SECOND);
    assert_eq!(host.synced(sync).error_code, ErrorCode::CoordinatorNotAvailable.code());
    host.commit();
    let again = host.sync(&a, 1, &[]);
    assert_eq!(host.synced(again).assignment, "all");
}

#[test]
fn a_join_is_refused_for_its_reason() {
    let mut host = Host::new(Config::default());
    let refused = |host: &mut Host, change: &dyn Fn(&mut JoinGroupRequest)| {
        let mut request = join_request(&Str::EMPTY, None);
        change(&mut request);
        let token = host.send(Request::Join(caller(9), request));
        ErrorCode::from_code(host.joined(token).error_code)
    };
    assert_eq!(refused(&mut host, &|it| it.group_id = "".into()), ErrorCode::InvalidGroupId);
    assert_eq!(refused(&mut host, &|it| it.session_timeout_ms = 5_999), ErrorCode::InvalidSessionTimeout);
    assert_eq!(refused(&mut host, &|it| it.session_timeout_ms = -1), ErrorCode::InvalidSessionTimeout);
    assert_eq!(refused(&mut host, &|it| it.member_id = "x".into()), ErrorCode::UnknownMemberId);
    assert_eq!(refused(&mut host, &|it| it.protocols.clear()), ErrorCode::InconsistentGroupProtocol);
    host.pair();
    assert_eq!(refused(&mut host, &|it| it.protocol_type = "connect".into()), ErrorCode::InconsistentGroupProtocol);
    assert_eq!(refused(&mut host, &|it| it.protocols[0].name = "sticky".into()), ErrorCode::InconsistentGroupProtocol);
}

#[test]
fn a_full_group_takes_no_further_member() {
    let mut config = Config::default();
    config.classic.size_max = 2;
    let mut host = Host::new(config);
    host.pair();
    let token = host.join(&Str::EMPTY, None);
    assert_eq!(host.joined(token).error_code, ErrorCode::GroupMaxSizeReached.code());
}

#[test]
fn a_static_member_that_had_to_give_up_a_partition_returns_with_a_rebalance() {
    let mut request = join_request(&Str::EMPTY, Some("one"));
    request.protocols[0].name = "cooperative-sticky".into();
    // Version 1: it subscribes to t0 and owns t0/0.
    request.protocols[0].metadata =
        Bytes::from_static(b"\0\x01\0\0\0\x01\0\x02t0\0\0\0\0\0\0\0\x01\0\x02t0\0\0\0\x01\0\0\0\0");
    for (assignment, generation) in [("\0\0\0\0\0\x01\0\x02t0\0\0\0\x01\0\0\0\0\0\0\0\0", 1), ("", 2)] {
        let mut host = Host::new(Config::default());
        let join = host.send(Request::Join(caller(9), request.clone()));
        host.pass(4 * SECOND);
        let id = host.joined(join).member_id;
        let sync = host.sync(&id, 1, &[(&id, assignment)]);
        host.synced(sync);
        let again = host.send(Request::Join(caller(9), request.clone()));
        assert_eq!(host.joined(again).generation_id, generation);
    }
}
