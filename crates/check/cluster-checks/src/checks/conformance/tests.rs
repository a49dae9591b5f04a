//! Tests each exemption of C-API with an event that grants it, and with a similar event that does not.

use std::sync::Arc;

use protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use protocol::run_time::MILLISECOND;
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{ApiKey, Chunks, ErrorCode, LeaderEpoch, Message, NodeId, Offset, TopicPartition};
use runtime::observation::ReplicaRole;
use runtime::surprise::{Breach, Exchange, Excuse, Subject, Surprise};
use runtime::{DiskFaultKind, Fact, Frame, Observation, Outgoing, Route, WireMessage};

use crate::checks::conformance::ApiConformance;
use crate::event::{Stamped, StampedFact};
use crate::model::Model;
use crate::model::partition::tests::PartitionFixture;
use crate::tests::rig::CheckerRig;

fn partition() -> TopicPartition {
    TopicPartition::new("own", 0)
}

/// The check with a cluster in which node 1 has led the partition since time 0, and has committed ten records.
struct Fixture(CheckerRig<ApiConformance>);

impl Fixture {
    fn new() -> Self {
        Self::with_model(&mut Model::default())
    }

    /// Like `new`, but takes over a model that already has a history.
    fn with_model(model: &mut Model) -> Self {
        let mut fixture = Self(CheckerRig::default()).elect_leader(0, 1, 0, (10, 10));
        fixture.0.model = std::mem::take(model);
        fixture
    }

    fn event(mut self, ms: u64, node: i32, what: Observation) -> Self {
        let event = Stamped { id: 1, at_ns: ms * MILLISECOND, host: "b".into(), node: NodeId(node), cause: 0, what };
        self.0.observe(&event);
        self
    }

    fn fact(mut self, ms: u64, what: Fact) -> Self {
        let fact = StampedFact::new(1, ms * MILLISECOND, "odd-1".into(), NodeId::NONE, what);
        self.0.observe_fact(&fact);
        self
    }

    /// At `ms`, a node becomes the leader. `offsets` are its high watermark and its log end offset.
    fn elect_leader(self, ms: u64, node: i32, epoch: i32, offsets: (i64, i64)) -> Self {
        let (high_watermark, end) = offsets;
        let role = Observation::ReplicaRole {
            partition: partition(),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(epoch),
            log_end_offset: Offset(end),
            high_watermark: Offset(high_watermark),
            epoch_start: Offset(end),
        };
        self.event(ms, node, role)
    }

    /// A request that the client wrote at `written_ms` arrives at `ms`.
    fn receive_request(self, api: ApiKey, written_ms: u64, ms: u64) -> Self {
        let route = Route { from: "odd-1".into(), ..Route::default() };
        let body = Chunks::new();
        let outgoing = Outgoing::new(Frame { api, is_answer: false, bytes: 0 }, 0, 0, &body);
        self.fact(ms, Fact::MessageRead(Arc::new(WireMessage::new(&outgoing, route, written_ms * MILLISECOND))))
    }

    /// At 2 s, `node` sends a response that contradicts what the client has relied on since 1 s. The client lists one
    /// possible cause.
    fn respond_unexpectedly(self, cause: Excuse, node: i32) -> Self {
        let mut violation = Breach::new("it is wrong", String::new());
        violation.excuses = vec![cause];
        violation.since_ns = 1_000 * MILLISECOND;
        let subject = Subject {
            partitions: vec![partition()],
            producer_id: Some(7),
            transactional_id: Some("t".into()),
            group: Some("g".into()),
        };
        let exchange = Exchange::new(NodeId(node), 1_990 * MILLISECOND, 2_000 * MILLISECOND, true);
        let surprise = Surprise::new(violation, subject, vec![exchange], Default::default());
        self.fact(2_000, Fact::ResponseJudged(Some(Arc::new(surprise))))
    }

    /// The ids of the reasons for which an unexpected response from `node` is exempted.
    fn reasons(self, cause: Excuse, node: i32) -> Vec<&'static str> {
        let fixture = self.respond_unexpectedly(cause, node);
        fixture.0.tally().exempted.keys().map(|reason| reason.id).collect()
    }

    /// Whether the check accepts an unexpected response from `node`, because the listed cause has occurred.
    fn accepts_response(self, cause: Excuse, node: i32) -> bool {
        let fixture = self.respond_unexpectedly(cause, node);
        assert_eq!(
            fixture.0.tally().first().is_none() && !super::is_about_timer(cause),
            !fixture.0.tally().exempted.is_empty()
        );
        fixture.0.tally().first().is_none()
    }
}

/// Node 1 has committed two batches, and the second is from producer 7. At `ms`, node 2 is elected with `copied` of
/// them.
fn history_with_election(partition: TopicPartition, ms: u64, copied: i64) -> PartitionFixture {
    let mut story = PartitionFixture::new(partition, true);
    story.append(&[1, 2], 0, None).append(if copied == 2 { &[1, 2] } else { &[1] }, 1, Some((7, 0))).commit(0, 2);
    story.at(ms).elect(2, 2, copied);
    story
}

#[test]
fn data_loss_that_ended_before_the_client_used_the_partition_explains_no_response() {
    let explains =
        |story: &mut PartitionFixture, cause| Fixture::with_model(&mut story.model).accepts_response(cause, 2);
    let lost_at = |ms| history_with_election(partition(), ms, 1);

    // The client has relied on the partition since 1,000 ms. A data-loss event lasts until the old leader is gone.
    assert!(explains(lost_at(1_000).kill(1), Excuse::Loss));
    assert!(!explains(lost_at(1_000).kill(1), Excuse::Expiry), "the client does not list data loss as a cause");
    assert!(!explains(lost_at(999).kill(1), Excuse::Loss), "the data-loss event had ended");
    assert!(explains(lost_at(999).at(1_000).kill(1), Excuse::Loss));
    assert!(
        explains(lost_at(999).kill(1).take_role(1, ReplicaRole::Follower, 2, 2), Excuse::Loss),
        "the old leader has not truncated its log"
    );
    assert!(!explains(&mut history_with_election(partition(), 1_500, 2), Excuse::Loss), "nothing was lost");
    assert!(
        !explains(&mut history_with_election(TopicPartition::new("own", 1), 1_500, 1), Excuse::Loss),
        "another partition lost data"
    );
}

#[test]
fn a_corrupt_segment_does_not_count_as_a_data_loss_event() {
    let path = "own-0/00000000000000000000.log".to_owned();
    let corruption = Observation::DiskFault { fault: DiskFaultKind::BitRot, path, error: false };
    assert!(!Fixture::new().event(1_500, 1, corruption).accepts_response(Excuse::Loss, 1));
}

#[test]
fn a_corrupt_segment_explains_only_responses_from_its_own_node_about_its_own_partition() {
    let accepts_response = |path: &str, node| {
        let corruption = Observation::DiskFault { fault: DiskFaultKind::BitRot, path: path.to_owned(), error: false };
        Fixture::new().event(500, node, corruption).accepts_response(Excuse::DamagedSegment, 1)
    };
    assert!(accepts_response("own-0/00000000000000000000.log", 1));
    assert!(!accepts_response("own-0/00000000000000000000.log", 2));
    assert!(!accepts_response("own-1/00000000000000000000.log", 1));
    assert!(!accepts_response("own-0/leader-epoch-checkpoint", 1));
}

#[test]
fn data_loss_that_affected_a_transactional_id_explains_later_responses_only_for_that_id() {
    for (owner, has_crossed) in [("t", true), ("another", false)] {
        let mut fixture =
            Fixture::with_model(&mut history_with_election(TopicPartition::new("other", 0), 500, 1).kill(1).model);
        fixture.0.model.coordinators.loss_impact.producer_owners.insert(7, owner.into());
        assert_eq!(fixture.accepts_response(Excuse::Loss, 1), has_crossed);
    }
}

#[test]
fn a_stale_or_lagging_leader_explains_only_the_responses_that_it_sent() {
    // Node 2 replaces node 1. Its log ends at 10, so with a high watermark of 9 it has not caught up.
    let fixture = |high_watermark| Fixture::new().elect_leader(1_500, 2, 1, (high_watermark, 10));
    for cause in [Excuse::FormerLeader, Excuse::FormerLeaderEarlier] {
        assert!(fixture(10).accepts_response(cause, 1));
        assert!(!fixture(10).accepts_response(cause, 2));
    }
    for cause in [Excuse::NewLeader, Excuse::NewLeaderEarlier { sent_ns: 1_990 * MILLISECOND }] {
        assert!(fixture(9).accepts_response(cause, 2));
        assert!(!fixture(9).accepts_response(cause, 1));
        assert!(!fixture(10).accepts_response(cause, 2));
    }
    assert!(!fixture(9).accepts_response(Excuse::NewLeaderEarlier { sent_ns: 1_900 * MILLISECOND }, 2));
}

#[test]
fn a_replaced_transaction_coordinator_explains_a_response_from_any_broker() {
    let elect_coordinator = |fixture: Fixture, ms, node, epoch| {
        let role = Observation::ReplicaRole {
            partition: TopicPartition::new(TRANSACTIONS_TOPIC, 0),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(epoch),
            log_end_offset: Offset::ZERO,
            high_watermark: Offset::ZERO,
            epoch_start: Offset::ZERO,
        };
        fixture.event(ms, node, role)
    };
    let fixture = || elect_coordinator(Fixture::new(), 0, 2, 0);

    assert!(elect_coordinator(fixture(), 1_500, 3, 1).accepts_response(Excuse::FormerCoordinatorAsked, 1));
    assert!(!fixture().accepts_response(Excuse::FormerCoordinatorAsked, 1));
    assert!(!fixture().elect_leader(1_500, 2, 1, (10, 10)).accepts_response(Excuse::FormerCoordinatorAsked, 1));
}

// uses: state-lost-in-failover
#[test]
fn the_reelection_of_the_same_leader_does_not_count_as_a_failover() {
    assert_eq!(
        Fixture::new().elect_leader(1_500, 2, 1, (10, 10)).reasons(Excuse::Failover, 2),
        ["state-lost-in-failover"]
    );
    assert!(!Fixture::new().elect_leader(1_500, 1, 1, (10, 10)).accepts_response(Excuse::Failover, 1));
    assert!(!Fixture::new().elect_leader(900, 2, 1, (10, 10)).accepts_response(Excuse::Failover, 2));
}

#[test]
fn a_failover_extends_a_session_only_if_the_session_has_not_expired() {
    // The session begins at 100 ms and has a timeout of 700 ms. A deadline includes 50 ms of slack.
    let until = |ms: u64| Excuse::SessionRenewed {
        from_ns: 100 * MILLISECOND,
        hold_ns: 700 * MILLISECOND,
        until_ns: ms * MILLISECOND,
    };
    let failed_over = |ms: u64| Fixture::new().elect_leader(ms, 2, 1, (10, 10));
    assert!(failed_over(800).accepts_response(until(1_550), 2));
    assert!(!failed_over(800).accepts_response(until(1_551), 2));

    // The new coordinator's clock is 12.5 % slow, so the timeout takes 800 ms.
    let slow = || {
        let mut fixture = failed_over(800);
        fixture.0.observe_fact(&StampedFact::new(
            1,
            0,
            "b2".into(),
            NodeId(2),
            Fact::TimersSet { drift_ppm: -125_000 },
        ));
        fixture
    };
    assert_eq!([1_649, 1_651].map(|ms| slow().accepts_response(until(ms), 2)), [true, false]);

    assert!(!failed_over(801).accepts_response(until(1_500), 2), "the session had expired before the failover");
    assert!(failed_over(800).elect_leader(1_500, 3, 2, (10, 10)).accepts_response(until(1_990), 3));
    assert!(!Fixture::new().accepts_response(until(800), 1));
}

#[test]
fn delayed_reordered_and_twice_forwarded_requests_are_distinct_causes() {
    let slow = || Fixture::new().receive_request(ApiKey::Produce, 1_100, 1_600);
    assert!(slow().accepts_response(Excuse::SlowRequest, 1));
    assert!(!slow().accepts_response(Excuse::LateRequest, 1));
    assert!(slow().receive_request(ApiKey::Produce, 900, 1_700).accepts_response(Excuse::LateRequest, 1));
    assert!(!Fixture::new().receive_request(ApiKey::Produce, 1_100, 1_200).accepts_response(Excuse::SlowRequest, 1));
    let forwarded = || Fixture::new().receive_request(ApiKey::Envelope, 1_100, 1_101);
    assert!(!forwarded().accepts_response(Excuse::RepeatedForward, 1));
    assert!(forwarded().receive_request(ApiKey::Envelope, 1_200, 1_201).accepts_response(Excuse::RepeatedForward, 1));
}

#[test]
fn a_failover_can_undo_a_leave_group_only_if_it_comes_after_the_request() {
    for (ms, is_undone) in [(499, false), (500, true)] {
        let undone = Excuse::LeaveUndone { from_ns: 500 * MILLISECOND };
        assert_eq!(Fixture::new().elect_leader(ms, 2, 1, (10, 10)).accepts_response(undone, 2), is_undone);
    }
}

#[test]
fn a_wall_clock_change_explains_only_as_much_as_the_current_leaders_clock_has_moved() {
    // A host's clock is set at `at_ms`. The response would be explained if the clock had moved `by_ms` from 1 s to 2 s.
    let accepts_response = |mut fixture: Fixture,
                            (host, at_ms, ahead_ms, drift_ppm): (&str, u64, i64, i64),
                            by_ms: i64| {
        let set = Fact::ClockSet { before_ns: 0, after_ns: ahead_ms * 1_000_000, drift_ppm };
        fixture.0.observe_fact(&StampedFact::new(1, at_ms * MILLISECOND, host.into(), NodeId::NONE, set));
        fixture.accepts_response(
            Excuse::ClockMoved { from_ns: 1_000 * MILLISECOND, seen_ns: 2_000 * MILLISECOND, by_ns: by_ms * 1_000_000 },
            1,
        )
    };
    // A jump, a drift that began earlier, and a freeze.
    for (at_ms, ahead_ms, ppm, by_ms) in [(1_500, 70, 0, 70), (0, 0, 50_000, 50), (1_600, 0, -1_000_000, -400)] {
        let of = |host| (host, at_ms, ahead_ms, ppm);
        assert!(accepts_response(Fixture::new(), of("b1"), by_ms));
        assert!(!accepts_response(Fixture::new(), of("b1"), by_ms + by_ms.signum()));
        assert!(!accepts_response(Fixture::new(), of("b1"), -by_ms));
        assert!(!accepts_response(Fixture::new(), of("b2"), by_ms));
    }
    // A jump before that interval counts only as a difference between the clocks of two successive leaders.
    assert!(!accepts_response(Fixture::new(), ("b1", 900, 70, 0), 1));
    assert!(accepts_response(Fixture::new().elect_leader(1_500, 2, 1, (10, 10)), ("b2", 900, 70, 0), 70));
    // A node's clock counts only while the node is the leader.
    let failed_over = || {
        Fixture::new().event(1_500, 1, Observation::LogRemoved { partition: partition() }).elect_leader(
            1_501,
            2,
            1,
            (10, 10),
        )
    };
    assert!(!accepts_response(failed_over(), ("b2", 900, 70, 0), -70));
    assert!(accepts_response(failed_over(), ("b1", 1_499, 70, 0), 70));
    assert!(!accepts_response(failed_over(), ("b1", 1_501, 70, 0), 70));
}

#[test]
fn a_session_timeout_starts_when_the_coordinator_has_finished_loading() {
    let is_in_time = |node: i32, loaded_ms: u64, late: Excuse| {
        let mut fixture = Fixture::new();
        let now = protocol::Now { mono: protocol::Monotonic(0), wall: protocol::Timestamp(0) };
        let serves = Fact::Coordinator { partition: partition(), now, step: runtime::CoordinatorStep::Serves };
        fixture.0.observe_fact(&StampedFact::new(1, loaded_ms * MILLISECOND, "b".into(), NodeId(node), serves));
        fixture.accepts_response(late, 1)
    };
    // The session expires 300 ms later than the client expects, so loading must have ended at 1,300 ms or later.
    let [from_ns, due_ns, seen_ns] = [1_000, 1_700, 2_000].map(|ms| ms * MILLISECOND);
    let session = Excuse::SlowSession { from_ns, due_ns, seen_ns };
    assert!(is_in_time(1, 1_300, session));
    assert!(!is_in_time(1, 1_299, session));
    assert!(!is_in_time(2, 1_300, session), "that node does not lead");
    assert!(!is_in_time(1, 1_300, Excuse::SlowTimer { from_ns, due_ns, seen_ns }), "other timers do not wait");
}

#[test]
fn a_timer_may_be_early_or_late_by_the_drift_of_the_leaders_clock() {
    let from_ns = 1_000 * MILLISECOND;
    let seen_ns = 2_000 * MILLISECOND;
    let early = |ms: u64| Excuse::FastTimer { from_ns, due_ns: seen_ns + ms * MILLISECOND, seen_ns };
    let late = |ms: u64| Excuse::SlowTimer { from_ns, due_ns: seen_ns - ms * MILLISECOND, seen_ns };
    let accepts_response = |host: &str, drift_ppm, cause| {
        let mut fixture = Fixture::new().elect_leader(1_500, 3, 1, (10, 10));
        fixture.0.observe_fact(&StampedFact::new(1, 0, host.into(), NodeId::NONE, Fact::TimersSet { drift_ppm }));
        fixture.accepts_response(cause, 1)
    };
    for (drift_ppm, inside, outside) in [(100_000, early(100), early(101)), (-100_000, late(100), late(101))] {
        assert!(accepts_response("b1", drift_ppm, inside));
        assert!(!accepts_response("b1", drift_ppm, outside));
        assert!(!accepts_response("b1", -drift_ppm, inside));
        assert!(!accepts_response("b2", drift_ppm, inside));
        // Node 3 has led for half of the interval, so it needs twice the drift.
        assert!(accepts_response("b3", 2 * drift_ppm, inside));
        assert!(!accepts_response("b3", 2 * drift_ppm, outside));
    }
}

#[test]
fn producer_expiration_explains_a_response_only_for_the_same_producer_id() {
    let expired = |ms, id| {
        Fixture::new().fact(ms, Fact::ProducerExpired { partition: partition(), id, last: Offset(9), next: Offset(10) })
    };
    assert!(expired(1_500, 7).accepts_response(Excuse::Expiry, 1));
    assert!(!expired(1_500, 8).accepts_response(Excuse::Expiry, 1));
    assert!(!expired(900, 7).accepts_response(Excuse::Expiry, 1));
}

// uses: group-full
#[test]
fn group_max_size_reached_explains_only_the_removal_of_the_rejected_member() {
    let reasons = |ms: u64, client: &str, member: &'static str, error: ErrorCode, is_forced: bool| {
        let message = |is_answer: bool, body: Chunks| {
            let route = Route { to: client.into(), ..Route::default() };
            let frame = Frame { api: ApiKey::JoinGroup, is_answer, bytes: 0 };
            WireMessage::new(&Outgoing::new(frame, 9, 0, &body), route, ms * MILLISECOND)
        };
        let request = JoinGroupRequest { member_id: member.into(), ..Default::default() };
        let response = JoinGroupResponse { error_code: error.code(), ..Default::default() };
        let mut written = message(true, response.to_chunks(9).unwrap());
        written.request = Some(Arc::new(message(false, request.to_chunks(9).unwrap())));
        let mut fact =
            StampedFact::new(1, ms * MILLISECOND, "b1".into(), NodeId(1), Fact::MessageWritten(Arc::new(written)));
        fact.is_forced = is_forced;
        let mut fixture = Fixture::new();
        fixture.0.observe_fact(&fact);
        fixture.reasons(Excuse::turned_away("a"), 1)
    };
    let full = ErrorCode::GroupMaxSizeReached;
    assert_eq!(reasons(1_000, "odd-1", "a", full, false), ["group-full"]);
    assert!(reasons(999, "odd-1", "a", full, false).is_empty(), "the rejection came before the member joined");
    assert!(reasons(1_000, "odd-2", "a", full, false).is_empty(), "another client was rejected");
    assert!(reasons(1_000, "odd-1", "b", full, false).is_empty(), "another member was rejected");
    assert!(reasons(1_000, "odd-1", "a", ErrorCode::UnknownMemberId, false).is_empty());
    assert!(reasons(1_000, "odd-1", "a", full, true).is_empty(), "a fault injected the error");
}
