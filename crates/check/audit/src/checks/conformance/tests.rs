//! Each exemption with an event that gives it, and with one just outside.

use std::sync::Arc;

use protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use protocol::run_time::MILLISECOND;
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{ApiKey, Chunks, ErrorCode, LeaderEpoch, Message, NodeId, Offset, TopicPartition};
use runtime::observation::ReplicaRole;
use runtime::surprise::{Breach, Exchange, Excuse, Subject, Surprise};
use runtime::{Fact, Frame, Observation, Outgoing, Route, WireMessage};

use crate::checks::conformance::ApiConformance;
use crate::event::{Stamped, StampedFact};
use crate::model::Model;
use crate::model::partition::tests::Story;
use crate::tests::rig::Rig;

fn partition() -> TopicPartition {
    TopicPartition::new("own", 0)
}

/// b1 has led since the beginning, and has committed ten records.
struct Scene(Rig<ApiConformance>);

impl Scene {
    fn new() -> Self {
        Self::with(&mut Model::default())
    }

    /// Continues with the model of a failure timeline.
    fn with(model: &mut Model) -> Self {
        let mut scene = Self(Rig::default()).leads(0, 1, 0, (10, 10));
        scene.0.model = std::mem::take(model);
        scene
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

    fn leads(self, ms: u64, node: i32, epoch: i32, ends: (i64, i64)) -> Self {
        let (high_watermark, end) = ends;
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

    fn arrives(self, api: ApiKey, written_ms: u64, ms: u64) -> Self {
        let mut route = Route::default();
        route.from = "odd-1".into();
        let body = Chunks::new();
        let outgoing = Outgoing::new(Frame { api, is_answer: false, bytes: 0 }, 0, 0, &body);
        self.fact(ms, Fact::MessageRead(Arc::new(WireMessage::new(&outgoing, route, written_ms * MILLISECOND))))
    }

    /// This node sends an unexpected response at 2 s. The expectation rests on the time since 1 s.
    fn respond(self, exemption: Excuse, node: i32) -> Self {
        let mut violation = Breach::new("it is wrong", String::new());
        violation.excuses = vec![exemption];
        violation.since_ns = 1_000 * MILLISECOND;
        let mut subject = Subject::default();
        subject.partitions = vec![partition()];
        subject.producer_id = Some(7);
        subject.transactional_id = Some("t".into());
        subject.group = Some("g".into());
        let exchange = Exchange::new(NodeId(node), 1_990 * MILLISECOND, 2_000 * MILLISECOND, true);
        let surprise = Surprise::new(violation, subject, vec![exchange], Default::default());
        self.fact(2_000, Fact::ResponseJudged(Some(Arc::new(surprise))))
    }

    /// The ids of the reasons for which such a response is exempted.
    fn reasons(self, exemption: Excuse, node: i32) -> Vec<&'static str> {
        let scene = self.respond(exemption, node);
        scene.0.tally().excused.keys().map(|reason| reason.id).collect()
    }

    /// Whether such a response is exempted.
    fn exemptions(self, exemption: Excuse, node: i32) -> bool {
        let scene = self.respond(exemption, node);
        assert_eq!(
            scene.0.tally().first().is_none() && !super::is_of_timer(exemption),
            !scene.0.tally().excused.is_empty()
        );
        scene.0.tally().first().is_none()
    }
}

/// Node 1 has committed two batches, the second of producer 7, and node 2 is elected at this time with some of them.
fn elected(partition: TopicPartition, ms: u64, copied: i64) -> Story {
    let mut story = Story::new(partition, true);
    story.append(&[1, 2], 0, None).append(if copied == 2 { &[1, 2] } else { &[1] }, 1, Some((7, 0))).commit(0, 2);
    story.at(ms).elect(2, 2, copied);
    story
}

#[test]
fn a_loss_leaves_unchecked_what_relies_on_the_time_of_its_data_loss() {
    let exemptions = |story: &mut Story, exemption| Scene::with(&mut story.model).exemptions(exemption, 2);
    let lost = |ms| elected(partition(), ms, 1);
    assert!(exemptions(lost(1_000).kill(1), Excuse::Loss));
    assert!(!exemptions(lost(1_000).kill(1), Excuse::Expiry), "no loss explains it");
    assert!(!exemptions(lost(999).kill(1), Excuse::Loss), "the border had closed");
    assert!(exemptions(lost(999).at(1_000).kill(1), Excuse::Loss));
    assert!(exemptions(lost(999).kill(1).role(1, ReplicaRole::Follower, 2, 2), Excuse::Loss), "it has not cut its log");
    assert!(!exemptions(&mut elected(partition(), 1_500, 2), Excuse::Loss), "nothing was lost");
    assert!(!exemptions(&mut elected(TopicPartition::new("own", 1), 1_500, 1), Excuse::Loss));
}

#[test]
fn a_damaged_file_is_no_loss() {
    let path = "own-0/00000000000000000000.log".to_owned();
    let rot = Observation::DiskFault { fault: "bit_rot".to_owned(), path, error: false };
    assert!(!Scene::new().event(1_500, 1, rot).exemptions(Excuse::Loss, 1));
}

#[test]
fn a_lookup_may_be_wrong_only_at_a_node_with_a_damaged_segment_of_its_log() {
    let exemptions = |path: &str, node| {
        let rot = Observation::DiskFault { fault: "bit_rot".to_owned(), path: path.to_owned(), error: false };
        Scene::new().event(500, node, rot).exemptions(Excuse::DamagedSegment, 1)
    };
    assert!(exemptions("own-0/00000000000000000000.log", 1));
    assert!(!exemptions("own-0/00000000000000000000.log", 2));
    assert!(!exemptions("own-1/00000000000000000000.log", 1));
    assert!(!exemptions("own-0/leader-epoch-checkpoint", 1));
}

#[test]
fn a_transactional_id_that_has_crossed_stays_unchecked() {
    for (owner, has_crossed) in [("t", true), ("another", false)] {
        let mut scene = Scene::with(&mut elected(TopicPartition::new("other", 0), 500, 1).kill(1).model);
        scene.0.model.coordinators.crossings.owners.insert(7, owner.into());
        assert_eq!(scene.exemptions(Excuse::Loss, 1), has_crossed);
    }
}

#[test]
fn only_the_leader_that_responded_counts_as_former_or_new() {
    let scene = |high_watermark| Scene::new().leads(1_500, 2, 1, (high_watermark, 10));
    for exemption in [Excuse::FormerLeader, Excuse::FormerLeaderEarlier] {
        assert!(scene(10).exemptions(exemption, 1));
        assert!(!scene(10).exemptions(exemption, 2));
    }
    for exemption in [Excuse::NewLeader, Excuse::NewLeaderEarlier { sent_ns: 1_990 * MILLISECOND }] {
        assert!(scene(9).exemptions(exemption, 2));
        assert!(!scene(9).exemptions(exemption, 1));
        assert!(!scene(10).exemptions(exemption, 2));
    }
    assert!(!scene(9).exemptions(Excuse::NewLeaderEarlier { sent_ns: 1_900 * MILLISECOND }, 2));
}

#[test]
fn any_broker_may_have_asked_a_transaction_coordinator_that_was_replaced() {
    let coordinates = |scene: Scene, ms, node, epoch| {
        let role = Observation::ReplicaRole {
            partition: TopicPartition::new(TRANSACTIONS_TOPIC, 0),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(epoch),
            log_end_offset: Offset::ZERO,
            high_watermark: Offset::ZERO,
            epoch_start: Offset::ZERO,
        };
        scene.event(ms, node, role)
    };
    let scene = || coordinates(Scene::new(), 0, 2, 0);

    assert!(coordinates(scene(), 1_500, 3, 1).exemptions(Excuse::FormerCoordinatorAsked, 1));
    assert!(!scene().exemptions(Excuse::FormerCoordinatorAsked, 1));
    assert!(!scene().leads(1_500, 2, 1, (10, 10)).exemptions(Excuse::FormerCoordinatorAsked, 1));
}

// uses: state-lost-in-failover
#[test]
fn a_further_epoch_of_one_leader_is_no_failover() {
    assert_eq!(Scene::new().leads(1_500, 2, 1, (10, 10)).reasons(Excuse::Failover, 2), ["state-lost-in-failover"]);
    assert!(!Scene::new().leads(1_500, 1, 1, (10, 10)).exemptions(Excuse::Failover, 1));
    assert!(!Scene::new().leads(900, 2, 1, (10, 10)).exemptions(Excuse::Failover, 2));
}

#[test]
fn a_failover_renews_only_a_session_that_is_not_over() {
    let until = |ms: u64| Excuse::SessionRenewed {
        from_ns: 100 * MILLISECOND,
        hold_ns: 700 * MILLISECOND,
        until_ns: ms * MILLISECOND,
    };
    let moved = |ms: u64| Scene::new().leads(ms, 2, 1, (10, 10));
    assert!(moved(800).exemptions(until(1_550), 2));
    assert!(!moved(800).exemptions(until(1_551), 2));
    let slow = || {
        let mut scene = moved(800);
        scene.0.observe_fact(&StampedFact::new(1, 0, "b2".into(), NodeId(2), Fact::TimersSet { drift_ppm: -125_000 }));
        scene
    };
    assert_eq!([1_649, 1_651].map(|ms| slow().exemptions(until(ms), 2)), [true, false]);
    assert!(!moved(801).exemptions(until(1_500), 2));
    assert!(moved(800).leads(1_500, 3, 2, (10, 10)).exemptions(until(1_990), 3));
    assert!(!Scene::new().exemptions(until(800), 1));
}

#[test]
fn a_request_is_late_only_behind_a_later_one() {
    let slow = || Scene::new().arrives(ApiKey::Produce, 1_100, 1_600);
    assert!(slow().exemptions(Excuse::SlowRequest, 1));
    assert!(!slow().exemptions(Excuse::LateRequest, 1));
    assert!(slow().arrives(ApiKey::Produce, 900, 1_700).exemptions(Excuse::LateRequest, 1));
    assert!(!Scene::new().arrives(ApiKey::Produce, 1_100, 1_200).exemptions(Excuse::SlowRequest, 1));
    let forwarded = || Scene::new().arrives(ApiKey::Envelope, 1_100, 1_101);
    assert!(!forwarded().exemptions(Excuse::RepeatedForward, 1));
    assert!(forwarded().arrives(ApiKey::Envelope, 1_200, 1_201).exemptions(Excuse::RepeatedForward, 1));
}

#[test]
fn only_a_failover_after_a_leave_undoes_it() {
    for (ms, is_undone) in [(499, false), (500, true)] {
        let undone = Excuse::LeaveUndone { from_ns: 500 * MILLISECOND };
        assert_eq!(Scene::new().leads(ms, 2, 1, (10, 10)).exemptions(undone, 2), is_undone);
    }
}

#[test]
fn a_wall_clock_exempts_by_what_that_of_the_leader_has_moved_meanwhile() {
    let exemptions = |mut scene: Scene, (host, at_ms, ahead_ms, drift_ppm): (&str, u64, i64, i64), by_ms: i64| {
        let set = Fact::ClockSet { before_ns: 0, after_ns: ahead_ms * 1_000_000, drift_ppm };
        scene.0.observe_fact(&StampedFact::new(1, at_ms * MILLISECOND, host.into(), NodeId::NONE, set));
        scene.exemptions(
            Excuse::ClockMoved { from_ns: 1_000 * MILLISECOND, seen_ns: 2_000 * MILLISECOND, by_ns: by_ms * 1_000_000 },
            1,
        )
    };
    // A jump, a drift that began earlier, and a freeze.
    for (at_ms, ahead_ms, ppm, by_ms) in [(1_500, 70, 0, 70), (0, 0, 50_000, 50), (1_600, 0, -1_000_000, -400)] {
        let of = |host| (host, at_ms, ahead_ms, ppm);
        assert!(exemptions(Scene::new(), of("b1"), by_ms));
        assert!(!exemptions(Scene::new(), of("b1"), by_ms + by_ms.signum()));
        assert!(!exemptions(Scene::new(), of("b1"), -by_ms));
        assert!(!exemptions(Scene::new(), of("b2"), by_ms));
    }
    // An earlier jump counts only against the clock of another leader.
    assert!(!exemptions(Scene::new(), ("b1", 900, 70, 0), 1));
    assert!(exemptions(Scene::new().leads(1_500, 2, 1, (10, 10)), ("b2", 900, 70, 0), 70));
    // No clock counts before or after its term.
    let moved = || {
        Scene::new().event(1_500, 1, Observation::LogRemoved { partition: partition() }).leads(1_501, 2, 1, (10, 10))
    };
    assert!(!exemptions(moved(), ("b2", 900, 70, 0), -70));
    assert!(exemptions(moved(), ("b1", 1_499, 70, 0), 70));
    assert!(!exemptions(moved(), ("b1", 1_501, 70, 0), 70));
}

#[test]
fn a_session_begins_when_its_coordinator_has_loaded() {
    let is_in_time = |node: i32, loaded_ms: u64, late: Excuse| {
        let mut scene = Scene::new();
        let now = protocol::Now { mono: protocol::Monotonic(0), wall: protocol::Timestamp(0) };
        let serves = Fact::Coordinator { partition: partition(), now, step: runtime::CoordinatorStep::Serves };
        scene.0.observe_fact(&StampedFact::new(1, loaded_ms * MILLISECOND, "b".into(), NodeId(node), serves));
        scene.exemptions(late, 1)
    };
    let [from_ns, due_ns, seen_ns] = [1_000, 1_700, 2_000].map(|ms| ms * MILLISECOND);
    let session = Excuse::SlowSession { from_ns, due_ns, seen_ns };
    assert!(is_in_time(1, 1_300, session));
    assert!(!is_in_time(1, 1_299, session));
    assert!(!is_in_time(2, 1_300, session), "that node does not lead");
    assert!(!is_in_time(1, 1_300, Excuse::SlowTimer { from_ns, due_ns, seen_ns }), "other timers do not wait");
}

#[test]
fn a_timer_may_be_off_by_what_the_clock_of_a_leader_has_gained_or_lost() {
    let from_ns = 1_000 * MILLISECOND;
    let seen_ns = 2_000 * MILLISECOND;
    let early = |ms: u64| Excuse::FastTimer { from_ns, due_ns: seen_ns + ms * MILLISECOND, seen_ns };
    let late = |ms: u64| Excuse::SlowTimer { from_ns, due_ns: seen_ns - ms * MILLISECOND, seen_ns };
    let exemptions = |host: &str, drift_ppm, exemption| {
        let mut scene = Scene::new().leads(1_500, 3, 1, (10, 10));
        scene.0.observe_fact(&StampedFact::new(1, 0, host.into(), NodeId::NONE, Fact::TimersSet { drift_ppm }));
        scene.exemptions(exemption, 1)
    };
    for (drift_ppm, inside, outside) in [(100_000, early(100), early(101)), (-100_000, late(100), late(101))] {
        assert!(exemptions("b1", drift_ppm, inside));
        assert!(!exemptions("b1", drift_ppm, outside));
        assert!(!exemptions("b1", -drift_ppm, inside));
        assert!(!exemptions("b2", drift_ppm, inside));
        // It has led for half of the time.
        assert!(exemptions("b3", 2 * drift_ppm, inside));
        assert!(!exemptions("b3", 2 * drift_ppm, outside));
    }
}

#[test]
fn only_the_expiry_of_its_own_producer_counts() {
    let expired = |ms, id| {
        Scene::new().fact(ms, Fact::ProducerExpired { partition: partition(), id, last: Offset(9), next: Offset(10) })
    };
    assert!(expired(1_500, 7).exemptions(Excuse::Expiry, 1));
    assert!(!expired(1_500, 8).exemptions(Excuse::Expiry, 1));
    assert!(!expired(900, 7).exemptions(Excuse::Expiry, 1));
}

// uses: group-full
#[test]
fn a_full_group_removes_only_the_member_that_it_refuses() {
    let reasons = |ms: u64, client: &str, member: &'static str, error: ErrorCode, is_forced: bool| {
        let message = |is_answer: bool, body: Chunks| {
            let mut route = Route::default();
            route.to = client.into();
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
        let mut scene = Scene::new();
        scene.0.observe_fact(&fact);
        scene.reasons(Excuse::turned_away("a"), 1)
    };
    let full = ErrorCode::GroupMaxSizeReached;
    assert_eq!(reasons(1_000, "odd-1", "a", full, false), ["group-full"]);
    assert!(reasons(999, "odd-1", "a", full, false).is_empty());
    assert!(reasons(1_000, "odd-2", "a", full, false).is_empty());
    assert!(reasons(1_000, "odd-1", "b", full, false).is_empty());
    assert!(reasons(1_000, "odd-1", "a", ErrorCode::UnknownMemberId, false).is_empty());
    assert!(reasons(1_000, "odd-1", "a", full, true).is_empty());
}
