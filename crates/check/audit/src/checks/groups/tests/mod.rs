//! The coordinator model sees exactly the events that exempt, and the checks of expiry find what is early or overdue.

mod rebalances;

use std::sync::Arc;
use std::time::Duration;

use check::Judgement;
use history::{GroupAnswer, GroupEnd, Run, Setup, Upset, UpsetBy, sample};
use protocol::batch::{AnyBatch, BatchBuilder, Codec};
use protocol::messages::describe_groups_response::DescribedGroup;
use protocol::messages::write_txn_markers_request::WritableTxnMarker;
use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupHeartbeatRequest, ConsumerGroupMemberMetadataValue,
    DeleteGroupsRequest, EndTxnRequest, GroupMetadataValue, OffsetCommitValue, OffsetDeleteRequest,
    OffsetDeleteResponse, TransactionLogValue, WriteTxnMarkersRequest,
};
use protocol::run_time::MILLISECOND;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{
    Bytes, Encoder, ErrorCode, LeaderEpoch, Message, Monotonic, NodeId, Now, Offset, Request, Timestamp,
    TopicPartition, Uuid, versioned,
};
use runtime::observation::{ProcessEnd, ReplicaRole};
use runtime::{CoordinatorStep, Damage, Fact, Frame, Observation, Outgoing, Route, WireMessage};

use crate::auditor::Auditor;
use crate::event::{Stamped, StampedFact};
use crate::run_end::{HostDisk, RunEnd};
use crate::tests::{finish, takes_role};

#[derive(PartialEq, Eq, Debug)]
enum Verdict {
    Holds { exempted: u64 },
    Violated { claim: String },
}

impl Verdict {
    fn exempted(self) -> Option<u64> {
        match self {
            Self::Holds { exempted } => Some(exempted),
            Self::Violated { .. } => None,
        }
    }
}

/// All checkers, and a coordinator on the first broker for which things expire after 100 ms. Times are in ms.
struct Scene {
    auditor: Auditor,
    partition: TopicPartition,
    next: Offset,
    /// How far the wall clock is ahead.
    ahead_ms: i64,
    is_forced: bool,
    end: RunEnd,
}

impl Scene {
    fn new(topic: &str) -> Self {
        let mut auditor = Auditor::new(&Setup { rebalance_ns: 100 * MILLISECOND, ..Setup::default() });
        auditor.retain(|check| check.id.starts_with("C-GRP-") || check.id == "C-TXN-EXP");
        let end = RunEnd { history: sample::group(Vec::new()), ..RunEnd::default() };
        let mut scene = Self {
            auditor,
            partition: TopicPartition::new(topic, 0),
            next: Offset(0),
            ahead_ms: 0,
            is_forced: false,
            end,
        };
        let lifetime = Duration::from_millis(100);
        scene.step(0, CoordinatorStep::Began { epoch: LeaderEpoch(0), lifetime, interval: lifetime / 10 });
        scene.step(0, CoordinatorStep::Serves);
        scene
    }

    fn event(&mut self, at_ms: u64, node: i32, what: Observation) {
        let host = format!("b{node}").into();
        let event = Stamped { id: at_ms, at_ns: at_ms * MILLISECOND, host, node: NodeId(node), cause: 0, what };
        self.auditor.observe(event);
    }

    fn fact(&mut self, at_ms: u64, what: Fact) {
        let fact = StampedFact::new(0, at_ms * MILLISECOND, "b1".into(), NodeId(1), what);
        let fact = StampedFact { is_forced: self.is_forced, ..fact };
        self.auditor.observe_fact(fact);
    }

    fn step(&mut self, at_ms: u64, step: CoordinatorStep) {
        let now = Now { mono: Monotonic(at_ms * MILLISECOND), wall: Timestamp(at_ms.cast_signed() + self.ahead_ms) };
        self.fact(at_ms, Fact::Coordinator { partition: self.partition.clone(), now, step });
    }

    fn write(&mut self, at_ms: u64, key: &'static [u8], value: Option<Bytes>) {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(Timestamp(0), Some(Bytes::from_static(key)), value, &[]);
        let base = self.next;
        self.next = base.plus(1);
        self.step(at_ms, CoordinatorStep::Wrote { base, epoch: LeaderEpoch(0), batch: batch.build().unwrap() });
    }

    fn commit(&mut self, at_ms: u64) {
        let value = OffsetCommitValue { offset: 7, commit_timestamp: at_ms.cast_signed(), ..Default::default() };
        self.write(at_ms, OFFSET, versioned::write(&value, 3).ok());
    }

    fn empty_group(&mut self, at_ms: u64) {
        let current_state_timestamp = at_ms.cast_signed();
        let value =
            GroupMetadataValue { protocol_type: "consumer".into(), current_state_timestamp, ..Default::default() };
        self.write(at_ms, GROUP, versioned::write(&value, 3).ok());
    }

    fn transaction(&mut self, at_ms: u64, transaction_status: i8) {
        let value = TransactionLogValue {
            producer_id: 7,
            transaction_status,
            transaction_last_update_timestamp_ms: at_ms.cast_signed(),
            ..Default::default()
        };
        self.write(at_ms, ID, versioned::write(&value, 0).ok());
    }

    fn state(&mut self, at_ms: u64, state: &'static str, members: u32) {
        let partition = self.partition.clone();
        self.event(
            at_ms,
            1,
            Observation::GroupState { partition, group: "billing".into(), state, generation: 1, members },
        );
    }

    fn wire(&self, frame: Frame, message: &impl Message, version: i16, written_ms: u64) -> WireMessage {
        let mut body = Encoder::new();
        message.encode(&mut body, version).unwrap();
        let body = body.finish();
        let mut route = Route::default();
        route.from = self.end.history.client(0, 0).into();
        route.to = "b1".into();
        WireMessage::new(&Outgoing::new(frame, version, 0, &body), route, written_ms * MILLISECOND)
    }

    fn arrives<R: Request + Message>(&mut self, request: &R, version: i16, written_ms: u64, read_ms: u64) {
        let request = self.wire(Frame { api: R::KEY, is_answer: false, bytes: 0 }, request, version, written_ms);
        self.fact(read_ms, Fact::MessageRead(Arc::new(request)));
    }

    fn abandons<R: Request + Message>(&mut self, request: &R, at_ms: u64) {
        let request = self.wire(Frame { api: R::KEY, is_answer: false, bytes: 0 }, request, 0, at_ms);
        self.fact(at_ms, Fact::RequestAbandoned(Arc::new(request)));
    }

    fn answers<R: Request + Message>(&mut self, request: &R, response: &R::Response, at_ms: u64) {
        let frame = |is_answer| Frame { api: R::KEY, is_answer, bytes: 0 };
        let mut response = self.wire(frame(true), response, 0, at_ms);
        response.request = Some(Arc::new(self.wire(frame(false), request, 0, at_ms)));
        self.fact(at_ms, Fact::MessageWritten(Arc::new(response)));
    }

    /// The number of exempted items, or the claim of a violation.
    fn judge(&mut self, id: &str) -> Verdict {
        let (judgement, exempted) = finish(&mut self.auditor, &self.end, id);
        match judgement {
            Judgement::Violated(violation) => Verdict::Violated { claim: violation.rule_name().to_owned() },
            _ => Verdict::Holds { exempted: exempted.values().sum() },
        }
    }

    fn history(&mut self) -> Run<'_> {
        self.auditor.history(&self.end)
    }
}

const OFFSET: &[u8] = b"\0\x01\0\x07billing\0\x06orders\0\0\0\0";
const GROUP: &[u8] = b"\0\x02\0\x07billing";
const ID: &[u8] = b"\0\0\0\x01t";

#[test]
fn an_offset_expires_when_its_group_was_empty_for_the_retention_by_that_clock() {
    let judge = |at_ms, before: &dyn Fn(&mut Scene)| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.commit(10);
        scene.empty_group(50);
        before(&mut scene);
        scene.write(at_ms, OFFSET, None);
        let expiries = scene.history().group_facts["billing"].expired.len();
        scene.judge("C-GRP-EXP").exempted().map(|_| expiries)
    };
    assert_eq!((judge(150, &|_| {}), judge(149, &|_| {})), (Some(1), None));
    assert_eq!((judge(60, &|it| it.ahead_ms = 90), judge(60, &|it| it.ahead_ms = 89)), (Some(1), None));
    assert_eq!(judge(150, &|it| it.state(140, "PreparingRebalance", 1)), None);
    let delete = |group: &str| DeleteGroupsRequest { groups_names: vec![group.into()], ..Default::default() };
    assert_eq!(judge(60, &|it| it.arrives(&delete("billing"), 2, 55, 56)), Some(1));
    assert_eq!(judge(60, &|it| it.arrives(&delete("other"), 2, 55, 56)), None);
    let deleted = |topic: &str| CoordinatorStep::TopicsDeleted(vec![(Uuid([1; 16]), topic.into())]);
    assert_eq!(
        (judge(60, &|it| it.step(55, deleted("orders"))), judge(60, &|it| it.step(55, deleted("audit")))),
        (Some(0), None)
    );
}

// reaches: expiry_during_deletion_request
#[test]
fn an_offset_that_is_due_expires_although_a_deletion_is_unanswered() {
    let remove_at = |at_ms| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.commit(10);
        scene.empty_group(50);
        let request = OffsetDeleteRequest { group_id: "billing".into(), ..Default::default() };
        scene.arrives(&request, 0, 140, 140);
        scene.write(at_ms, OFFSET, None);
        scene.abandons(&request, 160);

        let removals = scene.history().group_facts["billing"].expired.len();
        assert_eq!(removals, 1, "the offset must not count as lost");
        scene.judge("C-GRP-EXP")
    };

    assert_eq!(remove_at(150), Verdict::Holds { exempted: 0 });
    assert_eq!(remove_at(149), Verdict::Holds { exempted: 1 }, "only the deletion explains an earlier tombstone");
}

#[test]
fn a_deletion_that_timed_out_explains_one_later_batch_of_that_coordinator() {
    let delete_early = |scene: &mut Scene| {
        scene.commit(30);
        scene.write(30, OFFSET, None);
    };
    let judge = |error: ErrorCode, meanwhile: &dyn Fn(&mut Scene), afterwards: &dyn Fn(&mut Scene)| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.empty_group(10);
        let request = OffsetDeleteRequest { group_id: "billing".into(), ..Default::default() };
        scene.arrives(&request, 0, 20, 20);
        meanwhile(&mut scene);
        scene.answers(&request, &OffsetDeleteResponse { error_code: error.code(), ..Default::default() }, 30);
        afterwards(&mut scene);
        delete_early(&mut scene);
        scene.judge("C-GRP-EXP").exempted()
    };
    let timeout = ErrorCode::CoordinatorNotAvailable;
    assert_eq!(judge(timeout, &|_| {}, &|_| {}), Some(1));
    assert_eq!(judge(ErrorCode::NonEmptyGroup, &|_| {}, &|_| {}), None);
    assert_eq!(judge(timeout, &delete_early, &|_| {}), None, "its tombstones were written before the response");
    assert_eq!(judge(timeout, &|_| {}, &delete_early), None, "they were written after it");
    let lifetime = Duration::from_millis(100);
    let next = CoordinatorStep::Began { epoch: LeaderEpoch(1), lifetime, interval: lifetime };
    assert_eq!(judge(timeout, &|_| {}, &|scene| scene.step(30, next.clone())), None, "another epoch has begun");
}

#[test]
fn a_deletion_without_a_response_explains_one_batch() {
    let judge = |is_abandoned: bool, batches: usize| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.empty_group(10);
        let request = OffsetDeleteRequest { group_id: "billing".into(), ..Default::default() };
        scene.arrives(&request, 0, 20, 20);
        if is_abandoned {
            scene.abandons(&request, 25);
        }
        for _ in 0..batches {
            scene.commit(30);
            scene.write(30, OFFSET, None);
        }
        scene.judge("C-GRP-EXP").exempted()
    };
    assert_eq!([judge(false, 1), judge(false, 2)], [Some(1), None]);
    assert_eq!([judge(true, 1), judge(true, 2)], [Some(1), None]);
}

#[test]
fn a_deletion_that_was_given_up_explains_nothing_after_its_response() {
    let judge = |error: ErrorCode| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.commit(10);
        let request = OffsetDeleteRequest { group_id: "billing".into(), ..Default::default() };
        scene.arrives(&request, 0, 20, 20);
        scene.abandons(&request, 25);
        scene.answers(&request, &OffsetDeleteResponse { error_code: error.code(), ..Default::default() }, 26);
        scene.write(30, OFFSET, None);
        scene.judge("C-GRP-EXP").exempted()
    };
    assert_eq!(judge(ErrorCode::CoordinatorNotAvailable), Some(1));
    assert_eq!(judge(ErrorCode::NonEmptyGroup), None);
    assert_eq!(judge(ErrorCode::None), None);
}

#[test]
fn the_tombstones_of_a_deletion_are_unchecked_unless_it_is_answered() {
    let request = OffsetDeleteRequest { group_id: "billing".into(), ..Default::default() };
    let judge = |afterwards: &dyn Fn(&mut Scene)| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.commit(10);
        scene.arrives(&request, 0, 20, 20);
        scene.write(30, OFFSET, None);
        afterwards(&mut scene);
        scene.judge("C-GRP-EXP").exempted()
    };
    let killed = Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() };
    assert_eq!(judge(&|scene| scene.answers(&request, &OffsetDeleteResponse::default(), 40)), Some(0));
    assert_eq!(judge(&|scene| scene.abandons(&request, 40)), Some(1));
    assert_eq!(judge(&|scene| scene.event(40, 1, killed.clone())), Some(1));
}

#[test]
fn a_coordinator_is_in_doubt_if_a_later_one_has_records_that_it_lacked() {
    let doubtful = |start: i64, key: &'static [u8]| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.commit(1);
        let role = takes_role(scene.partition.clone(), ReplicaRole::Leader, LeaderEpoch(1), Offset(start));
        scene.event(10, 2, role);
        let lifetime = Duration::from_millis(100);
        scene.step(20, CoordinatorStep::Began { epoch: LeaderEpoch(2), lifetime, interval: lifetime });
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(Timestamp(0), Some(Bytes::from_static(key)), None, &[]);
        let mut batch = batch.build().unwrap();
        batch.header.leader_epoch = LeaderEpoch(0);
        // The time that the loading takes does not lengthen the doubt.
        scene.step(30, CoordinatorStep::Read(vec![AnyBatch::Now(batch)]));
        scene.history().group_facts["billing"].two_coordinators.first().cloned()
    };
    assert_eq!([doubtful(0, GROUP), doubtful(1, GROUP)], [Some(10 * MILLISECOND..20 * MILLISECOND), None]);
    assert_eq!(doubtful(0, b"\0\x02\0\x05other"), None, "the record is of another group");
    assert_eq!(doubtful(0, OFFSET), None, "an offset removes no member");
}

#[test]
fn a_request_whose_response_is_forced_deletes_nothing() {
    let judge = |is_forced| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.commit(10);
        scene.is_forced = is_forced;
        scene.arrives(&DeleteGroupsRequest { groups_names: vec!["billing".into()], ..Default::default() }, 2, 20, 20);
        scene.is_forced = false;
        scene.write(30, OFFSET, None);
        scene.judge("C-GRP-EXP").exempted()
    };
    assert_eq!([true, false].map(judge), [None, Some(1)]);
}

#[test]
fn an_early_tombstone_is_the_first_violation_of_its_failure_timeline() {
    let step = |at_ms| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.commit(10);
        scene.empty_group(50);
        scene.write(at_ms, OFFSET, None);
        let (judgement, _) = finish(&mut scene.auditor, &scene.end, "C-GRP-EXP");
        let Judgement::Violated(violation) = judgement else { return None };
        let line = violation.story.iter().find(|line| Some(line.id) == violation.first_wrong).expect("a step");
        Some(line.text.clone())
    };
    assert_eq!(step(150), None);
    assert_eq!(
        step(149).unwrap(),
        "writes the tombstone of a committed offset, but expiration was due 1 ms later by the coordinator's clock"
    );
}

#[test]
fn a_group_expires_only_without_offsets() {
    let judge = |is_refused: bool| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.empty_group(0);
        scene.commit(1);
        if is_refused {
            scene.step(2, CoordinatorStep::Refused(Offset(1)));
        }
        scene.write(3, GROUP, None);
        (scene.judge("C-GRP-EXP"), scene.history().group_facts["billing"].removed.len())
    };
    assert_eq!(judge(true), (Verdict::Holds { exempted: 0 }, 1));
    assert_eq!(judge(false), (Verdict::Violated { claim: "offsets-expire/early".to_owned() }, 0));
}

#[test]
fn a_rebalance_also_ends_in_a_process_that_a_duplicate_broker_has_replaced() {
    let judge = |state| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.empty_group(0);
        scene.state(1, "PreparingRebalance", 1);
        let partition = scene.partition.clone();
        let what = Observation::GroupState { partition, group: "billing".into(), state, generation: 1, members: 0 };
        let event = Stamped { id: 2, at_ns: 2 * MILLISECOND, host: "b1".into(), node: NodeId::NONE, cause: 0, what };
        scene.auditor.observe_superseded(event);
        scene.write(3, GROUP, None);
        scene.judge("C-GRP-EXP").exempted()
    };
    assert_eq!(["Empty", "CompletingRebalance"].map(judge), [Some(0), None]);
}

#[test]
fn what_is_due_has_to_expire() {
    let judge = |until_ms, is_set_back: bool| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.commit(0);
        for at_ms in (10..=until_ms).step_by(5) {
            scene.ahead_ms = if is_set_back && at_ms % 10 == 5 { -1_000 } else { 0 };
            scene.step(at_ms, CoordinatorStep::Woke);
        }
        scene.judge("C-GRP-EXP")
    };
    assert_eq!((judge(135, false), judge(200, true)), (Verdict::Holds { exempted: 0 }, Verdict::Holds { exempted: 0 }));
    assert_eq!(judge(140, false), Verdict::Violated { claim: "offsets-expire/late".to_owned() });
}

#[test]
fn a_transactional_id_has_to_expire_once_its_last_record_is_committed() {
    let judge = |high_watermark| {
        let mut scene = Scene::new(TRANSACTIONS_TOPIC);
        scene.transaction(10, 4);
        let role = Observation::ReplicaRole {
            partition: scene.partition.clone(),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(0),
            log_end_offset: Offset(1),
            high_watermark: Offset(high_watermark),
            epoch_start: Offset(0),
        };
        scene.event(10, 1, role);
        for at_ms in (20..200).step_by(5) {
            scene.step(at_ms, CoordinatorStep::Woke);
        }
        scene.judge("C-TXN-EXP")
    };
    assert!(matches!(judge(0), Verdict::Holds { .. }));
    assert_eq!(judge(1), Verdict::Violated { claim: "offsets-expire/late".to_owned() });
}

#[test]
fn a_transactional_id_expires_only_when_it_is_idle_for_its_lifetime() {
    let holds = |status, at_ms| {
        let mut scene = Scene::new(TRANSACTIONS_TOPIC);
        scene.transaction(10, status);
        scene.write(at_ms, ID, None);
        scene.judge("C-TXN-EXP").exempted().is_some()
    };
    assert_eq!([holds(4, 110), holds(4, 109), holds(1, 500)], [true, false, false]);
}

#[test]
fn a_request_is_late_only_if_the_producer_has_gone_on() {
    let upsets = |act: &dyn Fn(&mut Scene)| {
        let mut scene = Scene::new(TRANSACTIONS_TOPIC);
        for (at_ms, status) in [(10, 1), (20, 4), (30, 1)] {
            scene.transaction(at_ms, status);
        }
        act(&mut scene);
        scene.auditor.gather_facts(&mut scene.end);
        scene.history().log_facts.upsets.clone()
    };
    let late = |at_ms| [Upset::new((7, 0), at_ms * MILLISECOND, UpsetBy::LateRequest)];
    let markers = vec![WritableTxnMarker { producer_id: 7, ..Default::default() }];
    let markers = WriteTxnMarkersRequest { markers, ..Default::default() };
    assert_eq!(upsets(&|it| it.arrives(&markers, 1, 29, 40)), late(30));
    assert_eq!(upsets(&|it| it.arrives(&markers, 1, 31, 400)), []);
    let end = EndTxnRequest { producer_id: 7, ..Default::default() };
    let ends = |version, written: [u64; 2]| {
        upsets(&|it| {
            for ms in written {
                it.arrives(&end, version, ms, 40);
            }
        })
    };
    assert_eq!(ends(4, [18, 15]), late(40));
    assert_eq!((ends(4, [15, 18]), ends(5, [18, 15])), (Vec::new(), Vec::new()));
}

#[test]
fn a_response_must_equal_the_log_whatever_was_removed_after_it() {
    // The log is empty. The response was asked for at 200 ms, and has a member or an offset.
    let judge = |has_member: bool, after: &dyn Fn(&mut Scene)| {
        let mut scene = Scene::new(OFFSETS_TOPIC);
        let members = Vec::from_iter(has_member.then(Default::default));
        let group = DescribedGroup { group_state: "Stable".into(), members, ..Default::default() };
        let offsets =
            Some((!has_member).then(|| (sample::orders(), (Offset(7), LeaderEpoch(0)))).into_iter().collect());
        let answer = GroupAnswer::Classic(group);
        scene.end.groups.push(GroupEnd { name: "billing".to_owned(), asked_ns: 200 * MILLISECOND, offsets, answer });
        scene.commit(0);
        after(&mut scene);
        scene.judge("C-GRP-FOLD").exempted()
    };
    assert_eq!(judge(true, &|it| it.state(201, "Empty", 0)), None, "a run asks again after such a change");
    assert_eq!(judge(true, &|it| it.state(201, "Stable", 1)), None);
    assert_eq!(judge(false, &|it| it.write(200, OFFSET, None)), None, "the same holds for an offset that expires");
}

#[test]
fn a_revocation_is_missed_only_after_the_rebalance_timeout() {
    let missed = |revoking: usize, removed_ms: u64| {
        const ASSIGNMENT: &[u8] = b"\0\x08\0\x07billing\0\x01a";
        let mut scene = Scene::new(OFFSETS_TOPIC);
        scene.end.history = sample::group(vec![sample::step(1, 0, history::GroupAct::Started)]);
        let group_id = "billing".into();
        let member_id = "a".into();
        scene.arrives(&ConsumerGroupHeartbeatRequest { group_id, member_id, ..Default::default() }, 1, 9, 10);
        let member = ConsumerGroupMemberMetadataValue { rebalance_timeout_ms: 50, ..Default::default() };
        scene.write(10, b"\0\x05\0\x07billing\0\x01a", versioned::write(&member, 0).ok());
        let mut assignment = ConsumerGroupCurrentMemberAssignmentValue::default();
        assignment.partitions_pending_revocation.resize_with(revoking, Default::default);
        scene.write(20, ASSIGNMENT, versioned::write(&assignment, 0).ok());
        scene.write(removed_ms, ASSIGNMENT, None);
        scene.history().group_facts["billing"].missed_revocations.clone()
    };
    assert_eq!(missed(1, 70), [(70 * MILLISECOND, history::ClientId::new(0, 0))]);
    assert_eq!((missed(1, 68), missed(0, 70)), (vec![], vec![]));
}

#[test]
fn the_history_has_the_classic_generations_of_a_group_with_both_protocols() {
    let mut scene = Scene::new(OFFSETS_TOPIC);
    let mut upgraded = scene.end.history.loads[0].clone();
    upgraded.group.as_mut().expect("a group").is_modern = true;
    scene.end.history.loads.push(upgraded);

    scene.empty_group(10);
    scene.state(20, "CompletingRebalance", 1);
    scene.state(30, "Reconciling", 2);
    assert_eq!(scene.history().group_facts["billing"].classic_generations, [(20 * MILLISECOND, 1)]);
}

#[test]
fn only_a_damaged_segment_of_its_own_log_exempts_a_coordinator_that_loads() {
    let is_halted = |serves: bool, node: i32, path: &str| {
        let mut auditor = Auditor::new(&Setup::default());
        let lifetime = Duration::from_millis(100);
        let began = CoordinatorStep::Began { epoch: LeaderEpoch(0), lifetime, interval: lifetime };
        for step in std::iter::once(began).chain(serves.then_some(CoordinatorStep::Serves)) {
            let now = Now { mono: Monotonic(0), wall: Timestamp(0) };
            let what = Fact::Coordinator { partition: TopicPartition::new(OFFSETS_TOPIC, 0), now, step };
            auditor.observe_fact(StampedFact::new(0, 0, "b1".into(), NodeId(1), what));
        }
        let damage = vec![Damage { path: format!("{OFFSETS_TOPIC}-{path}"), from: 0, to: 1, word: "bit_rot" }];
        let disk = HostDisk { host: format!("b{node}").into(), node: NodeId(node), files: [].into(), damage };
        let end = RunEnd { disks: vec![disk], ..RunEnd::default() };
        !auditor.history(&end).halted.is_empty()
    };
    assert!(is_halted(false, 1, "0/0.log"));
    assert!(!is_halted(true, 1, "0/0.log"));
    assert!(!is_halted(false, 2, "0/0.log"));
    assert!(!is_halted(false, 1, "1/0.log"));
    assert!(!is_halted(false, 1, "0/0.index"));
}
