//! Tests of the coordinator model and of the expiration checks: which events justify a tombstone, and which
//! expirations are early or overdue.

mod rebalances;

use std::sync::Arc;
use std::time::Duration;

use history::{GroupAnswer, GroupEnd, Run, Setup, Upset, UpsetBy, sample};
use history_checks::Judgement;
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
    Bytes, Encoder, ErrorCode, GroupState, LeaderEpoch, Message, Monotonic, NodeId, Now, Offset, Request, Timestamp,
    TopicPartition, Uuid, versioned,
};
use runtime::observation::{ProcessEnd, ReplicaRole};
use runtime::{CoordinatorStep, Damage, DiskFaultKind, Fact, Frame, Observation, Outgoing, Route, WireMessage};

use crate::auditor::Auditor;
use crate::event::{Stamped, StampedFact};
use crate::host_disk::HostDisk;
use crate::run_end::RunEnd;
use crate::tests::{finish_check, role_event};

/// The result of one check.
#[derive(PartialEq, Eq, Debug)]
enum Verdict {
    Holds { exempted: u64 },
    Violated { rule: String },
}

/// The check holds without any exemption.
const PASSES: Verdict = Verdict::Holds { exempted: 0 };
/// The check holds, because one item was exempted or left unchecked.
const EXEMPTED: Verdict = Verdict::Holds { exempted: 1 };

impl Verdict {
    const fn is_violation(&self) -> bool {
        matches!(self, Self::Violated { .. })
    }
}

// Kafka's numbers for the states of a transaction.
const ONGOING: i8 = 1;
const COMPLETE_COMMIT: i8 = 4;

/// The group checks, with a coordinator on node 1 whose offsets and transactional ids expire after 100 ms. The group is
/// `billing`. The first argument of each step is its time in ms.
struct Fixture {
    auditor: Auditor,
    partition: TopicPartition,
    next_offset: Offset,
    /// How far the coordinator's wall clock is ahead of the simulated time.
    wall_clock_ahead_ms: i64,
    /// Whether the next facts belong to an exchange whose response a fault injects.
    is_forced: bool,
    end: RunEnd,
}

impl Fixture {
    fn new(topic: &str) -> Self {
        let mut auditor = Auditor::new(&Setup { rebalance_ns: 100 * MILLISECOND, ..Setup::default() });
        auditor.retain(|check| check.id.starts_with("C-GRP-") || check.id == "C-TXN-EXP");
        let end = RunEnd { history: sample::group(Vec::new()), ..RunEnd::default() };
        let mut fixture = Self {
            auditor,
            partition: TopicPartition::new(topic, 0),
            next_offset: Offset(0),
            wall_clock_ahead_ms: 0,
            is_forced: false,
            end,
        };
        let lifetime = Duration::from_millis(100);
        fixture
            .coordinator_step(0, CoordinatorStep::Began { epoch: LeaderEpoch(0), lifetime, interval: lifetime / 10 });
        fixture.coordinator_step(0, CoordinatorStep::Serves);
        fixture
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

    fn coordinator_step(&mut self, at_ms: u64, step: CoordinatorStep) {
        let now = Now {
            mono: Monotonic(at_ms * MILLISECOND),
            wall: Timestamp(at_ms.cast_signed() + self.wall_clock_ahead_ms),
        };
        self.fact(at_ms, Fact::Coordinator { partition: self.partition.clone(), now, step });
    }

    /// The coordinator writes a batch with one record. `None` is a tombstone.
    fn write_record(&mut self, at_ms: u64, key: &'static [u8], value: Option<Bytes>) {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(Timestamp(0), Some(Bytes::from_static(key)), value, &[]);
        let base = self.next_offset;
        self.next_offset = base.plus(1);
        self.coordinator_step(
            at_ms,
            CoordinatorStep::Wrote { base, epoch: LeaderEpoch(0), batch: batch.build().unwrap() },
        );
    }

    fn write_offset_commit(&mut self, at_ms: u64) {
        let value = OffsetCommitValue { offset: 7, commit_timestamp: at_ms.cast_signed(), ..Default::default() };
        self.write_record(at_ms, OFFSET_KEY, versioned::write(&value, 3).ok());
    }

    fn write_empty_group(&mut self, at_ms: u64) {
        let current_state_timestamp = at_ms.cast_signed();
        let value =
            GroupMetadataValue { protocol_type: "consumer".into(), current_state_timestamp, ..Default::default() };
        self.write_record(at_ms, GROUP_KEY, versioned::write(&value, 3).ok());
    }

    fn write_transaction(&mut self, at_ms: u64, transaction_status: i8) {
        let value = TransactionLogValue {
            producer_id: 7,
            transaction_status,
            transaction_last_update_timestamp_ms: at_ms.cast_signed(),
            ..Default::default()
        };
        self.write_record(at_ms, TRANSACTION_KEY, versioned::write(&value, 0).ok());
    }

    fn report_state(&mut self, at_ms: u64, state: GroupState, members: u32) {
        let partition = self.partition.clone();
        self.event(
            at_ms,
            1,
            Observation::GroupState { partition, group: "billing".into(), state, generation: 1, members },
        );
    }

    fn wire_message(&self, frame: Frame, message: &impl Message, version: i16, written_ms: u64) -> WireMessage {
        let mut body = Encoder::new();
        message.encode(&mut body, version).unwrap();
        let body = body.finish();
        let route = Route { from: self.end.history.client(0, 0).into(), to: "b1".into(), ..Route::default() };
        WireMessage::new(&Outgoing::new(frame, version, 0, &body), route, written_ms * MILLISECOND)
    }

    /// The coordinator reads a request at `read_ms` that the client wrote at `written_ms`.
    fn read_request<R: Request + Message>(&mut self, request: &R, version: i16, written_ms: u64, read_ms: u64) {
        let request =
            self.wire_message(Frame { api: R::KEY, is_answer: false, bytes: 0 }, request, version, written_ms);
        self.fact(read_ms, Fact::MessageRead(Arc::new(request)));
    }

    /// The connection of a request is closed before the response.
    fn abandon_request<R: Request + Message>(&mut self, request: &R, at_ms: u64) {
        let request = self.wire_message(Frame { api: R::KEY, is_answer: false, bytes: 0 }, request, 0, at_ms);
        self.fact(at_ms, Fact::RequestAbandoned(Arc::new(request)));
    }

    fn respond<R: Request + Message>(&mut self, request: &R, response: &R::Response, at_ms: u64) {
        let frame = |is_answer| Frame { api: R::KEY, is_answer, bytes: 0 };
        let mut response = self.wire_message(frame(true), response, 0, at_ms);
        response.request = Some(Arc::new(self.wire_message(frame(false), request, 0, at_ms)));
        self.fact(at_ms, Fact::MessageWritten(Arc::new(response)));
    }

    fn verdict(&mut self, id: &str) -> Verdict {
        let (judgement, exempted) = finish_check(&mut self.auditor, &self.end, id);
        match judgement {
            Judgement::Violated(violation) => Verdict::Violated { rule: violation.rule_name().to_owned() },
            _ => Verdict::Holds { exempted: exempted.values().sum() },
        }
    }

    fn history(&mut self) -> Run<'_> {
        self.auditor.history(&self.end)
    }
}

const OFFSET_KEY: &[u8] = b"\0\x01\0\x07billing\0\x06orders\0\0\0\0";
const GROUP_KEY: &[u8] = b"\0\x02\0\x07billing";
const TRANSACTION_KEY: &[u8] = b"\0\0\0\x01t";

#[test]
fn an_offset_may_be_removed_only_after_the_retention_time_or_with_its_group_or_topic() {
    // The group is empty from 50 ms on, and the offset's tombstone is written at `at_ms`. Returns `None` for a
    // violation, and otherwise how many expirations the history shows.
    let remove_at = |at_ms, before: &dyn Fn(&mut Fixture)| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_offset_commit(10);
        fixture.write_empty_group(50);
        before(&mut fixture);
        fixture.write_record(at_ms, OFFSET_KEY, None);
        let expirations = fixture.history().group_facts["billing"].expired.len();
        (!fixture.verdict("C-GRP-EXP").is_violation()).then_some(expirations)
    };
    assert_eq!(remove_at(150, &|_| {}), Some(1));
    assert_eq!(remove_at(149, &|_| {}), None);

    // The retention time is measured by the coordinator's wall clock.
    assert_eq!(remove_at(60, &|it| it.wall_clock_ahead_ms = 90), Some(1));
    assert_eq!(remove_at(60, &|it| it.wall_clock_ahead_ms = 89), None);

    assert_eq!(
        remove_at(150, &|it| it.report_state(140, GroupState::PreparingRebalance, 1)),
        None,
        "the group is no longer empty"
    );

    let delete = |group: &str| DeleteGroupsRequest { groups_names: vec![group.into()], ..Default::default() };
    assert_eq!(remove_at(60, &|it| it.read_request(&delete("billing"), 2, 55, 56)), Some(1));
    assert_eq!(remove_at(60, &|it| it.read_request(&delete("other"), 2, 55, 56)), None);

    let deleted = |topic: &str| CoordinatorStep::TopicsDeleted(vec![(Uuid([1; 16]), topic.into())]);
    assert_eq!(remove_at(60, &|it| it.coordinator_step(55, deleted("orders"))), Some(0));
    assert_eq!(remove_at(60, &|it| it.coordinator_step(55, deleted("audit"))), None);
}

// reaches: expiry_during_deletion_request
#[test]
fn an_offset_that_is_due_counts_as_expired_even_while_an_offset_delete_is_unanswered() {
    let remove_at = |at_ms| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_offset_commit(10);
        fixture.write_empty_group(50);
        let request = OffsetDeleteRequest { group_id: "billing".into(), ..Default::default() };
        fixture.read_request(&request, 0, 140, 140);
        fixture.write_record(at_ms, OFFSET_KEY, None);
        fixture.abandon_request(&request, 160);

        let removals = fixture.history().group_facts["billing"].expired.len();
        assert_eq!(removals, 1, "the offset must not count as lost");
        fixture.verdict("C-GRP-EXP")
    };

    assert_eq!(remove_at(150), PASSES);
    assert_eq!(remove_at(149), EXEMPTED, "only the deletion explains an earlier tombstone");
}

#[test]
fn an_offset_delete_that_timed_out_exempts_one_later_batch_of_tombstones_in_the_same_epoch() {
    let delete_early = |fixture: &mut Fixture| {
        fixture.write_offset_commit(30);
        fixture.write_record(30, OFFSET_KEY, None);
    };
    let verdict_for = |error: ErrorCode, meanwhile: &dyn Fn(&mut Fixture), afterwards: &dyn Fn(&mut Fixture)| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_empty_group(10);
        let request = OffsetDeleteRequest { group_id: "billing".into(), ..Default::default() };
        fixture.read_request(&request, 0, 20, 20);
        meanwhile(&mut fixture);
        fixture.respond(&request, &OffsetDeleteResponse { error_code: error.code(), ..Default::default() }, 30);
        afterwards(&mut fixture);
        delete_early(&mut fixture);
        fixture.verdict("C-GRP-EXP")
    };
    let timeout = ErrorCode::CoordinatorNotAvailable;
    assert_eq!(verdict_for(timeout, &|_| {}, &|_| {}), EXEMPTED);
    assert!(verdict_for(ErrorCode::NonEmptyGroup, &|_| {}, &|_| {}).is_violation());
    assert!(
        verdict_for(timeout, &delete_early, &|_| {}).is_violation(),
        "the tombstones were written before the response"
    );
    assert!(verdict_for(timeout, &|_| {}, &delete_early).is_violation(), "the tombstones are written twice");
    let lifetime = Duration::from_millis(100);
    let next = CoordinatorStep::Began { epoch: LeaderEpoch(1), lifetime, interval: lifetime };
    assert!(
        verdict_for(timeout, &|_| {}, &|fixture| fixture.coordinator_step(30, next.clone())).is_violation(),
        "another epoch has begun"
    );
}

#[test]
fn an_unanswered_offset_delete_exempts_only_one_batch_of_tombstones() {
    let verdict_for = |is_abandoned: bool, batches: usize| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_empty_group(10);
        let request = OffsetDeleteRequest { group_id: "billing".into(), ..Default::default() };
        fixture.read_request(&request, 0, 20, 20);
        if is_abandoned {
            fixture.abandon_request(&request, 25);
        }
        for _ in 0..batches {
            fixture.write_offset_commit(30);
            fixture.write_record(30, OFFSET_KEY, None);
        }
        fixture.verdict("C-GRP-EXP")
    };
    for is_abandoned in [false, true] {
        assert_eq!(verdict_for(is_abandoned, 1), EXEMPTED);
        assert!(verdict_for(is_abandoned, 2).is_violation());
    }
}

#[test]
fn an_abandoned_offset_delete_exempts_a_tombstone_after_its_response_only_if_it_timed_out() {
    let verdict_for = |error: ErrorCode| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_offset_commit(10);
        let request = OffsetDeleteRequest { group_id: "billing".into(), ..Default::default() };
        fixture.read_request(&request, 0, 20, 20);
        fixture.abandon_request(&request, 25);
        fixture.respond(&request, &OffsetDeleteResponse { error_code: error.code(), ..Default::default() }, 26);
        fixture.write_record(30, OFFSET_KEY, None);
        fixture.verdict("C-GRP-EXP")
    };
    assert_eq!(verdict_for(ErrorCode::CoordinatorNotAvailable), EXEMPTED);
    assert!(verdict_for(ErrorCode::NonEmptyGroup).is_violation());
    assert!(verdict_for(ErrorCode::None).is_violation());
}

#[test]
fn the_tombstones_of_an_offset_delete_are_unchecked_unless_the_request_is_answered() {
    let request = OffsetDeleteRequest { group_id: "billing".into(), ..Default::default() };
    let verdict_for = |afterwards: &dyn Fn(&mut Fixture)| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_offset_commit(10);
        fixture.read_request(&request, 0, 20, 20);
        fixture.write_record(30, OFFSET_KEY, None);
        afterwards(&mut fixture);
        fixture.verdict("C-GRP-EXP")
    };
    let killed = Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() };
    assert_eq!(verdict_for(&|fixture| fixture.respond(&request, &OffsetDeleteResponse::default(), 40)), PASSES);
    assert_eq!(verdict_for(&|fixture| fixture.abandon_request(&request, 40)), EXEMPTED);
    assert_eq!(verdict_for(&|fixture| fixture.event(40, 1, killed.clone())), EXEMPTED);
}

#[test]
fn a_group_has_had_two_coordinators_if_a_later_one_loads_a_group_record_that_the_previous_one_lacked() {
    // Node 2 leads from 10 ms with a log that ends at `start`. At 20 ms node 1 leads again, and then loads the record
    // with `key` at offset 0. Returns the interval in which the group's state is in doubt.
    let doubtful_interval = |start: i64, key: &'static [u8]| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_offset_commit(1);
        let role = role_event(fixture.partition.clone(), ReplicaRole::Leader, LeaderEpoch(1), Offset(start));
        fixture.event(10, 2, role);
        let lifetime = Duration::from_millis(100);
        fixture.coordinator_step(20, CoordinatorStep::Began { epoch: LeaderEpoch(2), lifetime, interval: lifetime });
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(Timestamp(0), Some(Bytes::from_static(key)), None, &[]);
        let mut batch = batch.build().unwrap();
        batch.header.leader_epoch = LeaderEpoch(0);
        // The interval ends when the new coordinator starts, however long its loading takes.
        fixture.coordinator_step(30, CoordinatorStep::Read(vec![AnyBatch::Now(batch)]));
        fixture.history().group_facts["billing"].two_coordinators.first().cloned()
    };
    assert_eq!(doubtful_interval(0, GROUP_KEY), Some(10 * MILLISECOND..20 * MILLISECOND));
    assert_eq!(doubtful_interval(1, GROUP_KEY), None, "node 2 had the record");
    assert_eq!(doubtful_interval(0, b"\0\x02\0\x05other"), None, "the record is of another group");
    assert_eq!(doubtful_interval(0, OFFSET_KEY), None, "an offset removes no member");
}

#[test]
fn a_delete_groups_request_with_an_injected_response_does_not_justify_a_tombstone() {
    let verdict_for = |is_forced| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_offset_commit(10);
        fixture.is_forced = is_forced;
        fixture.read_request(
            &DeleteGroupsRequest { groups_names: vec!["billing".into()], ..Default::default() },
            2,
            20,
            20,
        );
        fixture.is_forced = false;
        fixture.write_record(30, OFFSET_KEY, None);
        fixture.verdict("C-GRP-EXP")
    };
    assert!(verdict_for(true).is_violation());
    assert_eq!(verdict_for(false), EXEMPTED);
}

#[test]
fn the_failure_timeline_marks_an_early_tombstone_as_the_first_wrong_step() {
    let first_wrong_step = |at_ms| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_offset_commit(10);
        fixture.write_empty_group(50);
        fixture.write_record(at_ms, OFFSET_KEY, None);
        let (judgement, _) = finish_check(&mut fixture.auditor, &fixture.end, "C-GRP-EXP");
        let Judgement::Violated(violation) = judgement else { return None };
        let line = violation.story.iter().find(|line| Some(line.id) == violation.first_wrong).expect("a step");
        Some(line.text.clone())
    };
    assert_eq!(first_wrong_step(150), None);
    assert_eq!(
        first_wrong_step(149).unwrap(),
        "writes the tombstone of a committed offset, but expiration was due 1 ms later by the coordinator's clock"
    );
}

#[test]
fn a_group_may_expire_only_if_it_has_no_committed_offsets() {
    // If the log refuses the offset's record, the group has no offset.
    let verdict_for = |is_refused: bool| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_empty_group(0);
        fixture.write_offset_commit(1);
        if is_refused {
            fixture.coordinator_step(2, CoordinatorStep::Refused(Offset(1)));
        }
        fixture.write_record(3, GROUP_KEY, None);
        (fixture.verdict("C-GRP-EXP"), fixture.history().group_facts["billing"].removed.len())
    };
    assert_eq!(verdict_for(true), (PASSES, 1));
    assert_eq!(verdict_for(false), (Verdict::Violated { rule: "offsets-expire/early".to_owned() }, 0));
}

#[test]
fn a_group_may_expire_after_a_superseded_broker_process_has_reported_it_empty() {
    let verdict_for = |state| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_empty_group(0);
        fixture.report_state(1, GroupState::PreparingRebalance, 1);
        let partition = fixture.partition.clone();
        let what = Observation::GroupState { partition, group: "billing".into(), state, generation: 1, members: 0 };
        let event = Stamped { id: 2, at_ns: 2 * MILLISECOND, host: "b1".into(), node: NodeId::NONE, cause: 0, what };
        fixture.auditor.observe_superseded(event);
        fixture.write_record(3, GROUP_KEY, None);
        fixture.verdict("C-GRP-EXP")
    };
    assert_eq!(verdict_for(GroupState::Empty), PASSES);
    assert!(verdict_for(GroupState::CompletingRebalance).is_violation());
}

#[test]
fn an_overdue_offset_is_a_violation_unless_the_wall_clock_keeps_being_set_back() {
    let verdict_for = |until_ms, is_set_back: bool| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.write_offset_commit(0);
        for at_ms in (10..=until_ms).step_by(5) {
            fixture.wall_clock_ahead_ms = if is_set_back && at_ms % 10 == 5 { -1_000 } else { 0 };
            fixture.coordinator_step(at_ms, CoordinatorStep::Woke);
        }
        fixture.verdict("C-GRP-EXP")
    };
    assert_eq!(verdict_for(135, false), PASSES);
    assert_eq!(verdict_for(140, false), Verdict::Violated { rule: "offsets-expire/late".to_owned() });
    assert_eq!(verdict_for(200, true), PASSES);
}

#[test]
fn an_idle_transactional_id_must_expire_once_its_last_record_is_committed() {
    let verdict_for = |high_watermark| {
        let mut fixture = Fixture::new(TRANSACTIONS_TOPIC);
        fixture.write_transaction(10, COMPLETE_COMMIT);
        let role = Observation::ReplicaRole {
            partition: fixture.partition.clone(),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(0),
            log_end_offset: Offset(1),
            high_watermark: Offset(high_watermark),
            epoch_start: Offset(0),
        };
        fixture.event(10, 1, role);
        for at_ms in (20..200).step_by(5) {
            fixture.coordinator_step(at_ms, CoordinatorStep::Woke);
        }
        fixture.verdict("C-TXN-EXP")
    };
    assert!(matches!(verdict_for(0), Verdict::Holds { .. }));
    assert_eq!(verdict_for(1), Verdict::Violated { rule: "offsets-expire/late".to_owned() });
}

#[test]
fn a_transactional_id_may_expire_only_after_its_expiration_time_and_without_an_open_transaction() {
    let may_expire = |status, at_ms| {
        let mut fixture = Fixture::new(TRANSACTIONS_TOPIC);
        fixture.write_transaction(10, status);
        fixture.write_record(at_ms, TRANSACTION_KEY, None);
        !fixture.verdict("C-TXN-EXP").is_violation()
    };
    assert!(may_expire(COMPLETE_COMMIT, 110));
    assert!(!may_expire(COMPLETE_COMMIT, 109));
    assert!(!may_expire(ONGOING, 500));
}

#[test]
fn a_delayed_marker_or_end_txn_counts_as_late_only_if_the_producer_has_moved_on_since_it_was_sent() {
    let upsets = |act: &dyn Fn(&mut Fixture)| {
        let mut fixture = Fixture::new(TRANSACTIONS_TOPIC);
        // The producer commits one transaction at 20 ms, and begins the next one at 30 ms.
        for (at_ms, status) in [(10, ONGOING), (20, COMPLETE_COMMIT), (30, ONGOING)] {
            fixture.write_transaction(at_ms, status);
        }
        act(&mut fixture);
        fixture.auditor.gather_facts(&mut fixture.end);
        fixture.history().log_facts.upsets.clone()
    };
    let late = |at_ms| [Upset::new((7, 0), at_ms * MILLISECOND, UpsetBy::LateRequest)];
    let markers = vec![WritableTxnMarker { producer_id: 7, ..Default::default() }];
    let markers = WriteTxnMarkersRequest { markers, ..Default::default() };
    assert_eq!(upsets(&|it| it.read_request(&markers, 1, 29, 40)), late(30));
    assert_eq!(upsets(&|it| it.read_request(&markers, 1, 31, 400)), []);

    // An EndTxn is late if it arrives after one that was sent later. From version 5 on, the epoch fences such a
    // request.
    let end = EndTxnRequest { producer_id: 7, ..Default::default() };
    let ends = |version, written: [u64; 2]| {
        upsets(&|it| {
            for ms in written {
                it.read_request(&end, version, ms, 40);
            }
        })
    };
    assert_eq!(ends(4, [18, 15]), late(40));
    assert_eq!((ends(4, [15, 18]), ends(5, [18, 15])), (Vec::new(), Vec::new()));
}

#[test]
fn a_final_response_that_differs_from_the_log_is_a_violation_whatever_changes_after_the_request() {
    // The log on disk is empty. The response was requested at 200 ms, and has either a member or an offset.
    let verdict_for = |has_member: bool, after: &dyn Fn(&mut Fixture)| {
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        let members = Vec::from_iter(has_member.then(Default::default));
        let group = DescribedGroup { group_state: "Stable".into(), members, ..Default::default() };
        let offsets =
            Some((!has_member).then(|| (sample::orders(), (Offset(7), LeaderEpoch(0)))).into_iter().collect());
        let answer = GroupAnswer::Classic(group);
        fixture.end.groups.push(GroupEnd { name: "billing".to_owned(), asked_ns: 200 * MILLISECOND, offsets, answer });
        fixture.write_offset_commit(0);
        after(&mut fixture);
        fixture.verdict("C-GRP-FOLD")
    };
    // None of these changes exempts the response, because a real run would repeat its request.
    assert!(verdict_for(true, &|it| it.report_state(201, GroupState::Empty, 0)).is_violation());
    assert!(verdict_for(true, &|it| it.report_state(201, GroupState::Stable, 1)).is_violation());
    assert!(verdict_for(false, &|it| it.write_record(200, OFFSET_KEY, None)).is_violation());
}

#[test]
fn a_removed_member_has_missed_a_revocation_only_if_one_was_pending_for_the_rebalance_timeout() {
    // At 20 ms, the member must revoke partitions of `revoking` topics. Its rebalance timeout is 50 ms.
    let missed_revocations = |revoking: usize, removed_ms: u64| {
        const ASSIGNMENT_KEY: &[u8] = b"\0\x08\0\x07billing\0\x01a";
        let mut fixture = Fixture::new(OFFSETS_TOPIC);
        fixture.end.history = sample::group(vec![sample::step(1, 0, history::GroupAct::Started)]);
        let group_id = "billing".into();
        let member_id = "a".into();
        fixture.read_request(&ConsumerGroupHeartbeatRequest { group_id, member_id, ..Default::default() }, 1, 9, 10);
        let member = ConsumerGroupMemberMetadataValue { rebalance_timeout_ms: 50, ..Default::default() };
        fixture.write_record(10, b"\0\x05\0\x07billing\0\x01a", versioned::write(&member, 0).ok());
        let mut assignment = ConsumerGroupCurrentMemberAssignmentValue::default();
        assignment.partitions_pending_revocation.resize_with(revoking, Default::default);
        fixture.write_record(20, ASSIGNMENT_KEY, versioned::write(&assignment, 0).ok());
        fixture.write_record(removed_ms, ASSIGNMENT_KEY, None);
        fixture.history().group_facts["billing"].missed_revocations.clone()
    };
    assert_eq!(missed_revocations(1, 70), [(70 * MILLISECOND, history::ClientId::new(0, 0))]);
    assert_eq!((missed_revocations(1, 68), missed_revocations(0, 70)), (vec![], vec![]));
}

#[test]
fn the_history_lists_only_the_classic_generations_of_a_group_that_uses_both_protocols() {
    let mut fixture = Fixture::new(OFFSETS_TOPIC);
    let mut upgraded = fixture.end.history.loads[0].clone();
    upgraded.group.as_mut().expect("a group").is_modern = true;
    fixture.end.history.loads.push(upgraded);

    fixture.write_empty_group(10);
    fixture.report_state(20, GroupState::CompletingRebalance, 1);
    fixture.report_state(30, GroupState::Reconciling, 2);
    assert_eq!(fixture.history().group_facts["billing"].classic_generations, [(20 * MILLISECOND, 1)]);
}

#[test]
fn a_coordinator_counts_as_halted_only_while_it_loads_a_corrupt_segment_of_its_own_log() {
    let is_halted = |serves: bool, node: i32, path: &str| {
        let mut auditor = Auditor::new(&Setup::default());
        let lifetime = Duration::from_millis(100);
        let began = CoordinatorStep::Began { epoch: LeaderEpoch(0), lifetime, interval: lifetime };
        for step in std::iter::once(began).chain(serves.then_some(CoordinatorStep::Serves)) {
            let now = Now { mono: Monotonic(0), wall: Timestamp(0) };
            let what = Fact::Coordinator { partition: TopicPartition::new(OFFSETS_TOPIC, 0), now, step };
            auditor.observe_fact(StampedFact::new(0, 0, "b1".into(), NodeId(1), what));
        }
        let damage =
            vec![Damage { path: format!("{OFFSETS_TOPIC}-{path}"), from: 0, to: 1, fault: DiskFaultKind::BitRot }];
        let disk = HostDisk { host: format!("b{node}").into(), node: NodeId(node), files: [].into(), damage };
        let end = RunEnd { disks: vec![disk], ..RunEnd::default() };
        !auditor.history(&end).halted.is_empty()
    };
    assert!(is_halted(false, 1, "0/0.log"));
    assert!(!is_halted(true, 1, "0/0.log"), "the coordinator has finished loading");
    assert!(!is_halted(false, 2, "0/0.log"), "the segment is on another node");
    assert!(!is_halted(false, 1, "1/0.log"), "the segment belongs to another partition");
    assert!(!is_halted(false, 1, "0/0.index"), "the corrupt file is an index");
}
