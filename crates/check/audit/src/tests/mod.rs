//! Each checker finds a violation that is made for it, and reports nothing where there is none.

pub(crate) mod rig;

use std::sync::Arc;

use check::{Judgement, NAMES, Reason};
use collections::SortedMap;
use history::sample::{self};
use history::{Keep, Latest, Loss, SendOutcome, Setup};
use protocol::{LeaderEpoch, NodeId, Offset, PartitionEpoch, TopicPartition};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ProducerBatch, ReplicaRole};

use crate::auditor::Auditor;
use crate::event::Stamped;
use crate::run_end::RunEnd;

pub(super) use history::sample::orders;

/// A replica takes a role in an epoch that begins at the `end` of its log. Its high watermark is 0.
pub(super) fn takes_role(partition: TopicPartition, role: ReplicaRole, epoch: LeaderEpoch, end: Offset) -> Observation {
    Observation::ReplicaRole {
        partition,
        role,
        leader_epoch: epoch,
        log_end_offset: end,
        high_watermark: Offset::ZERO,
        epoch_start: end,
    }
}

/// The name of the violated rule, or why nothing was checked. `None` if the check held.
pub(super) fn claim(judgement: Judgement) -> Option<String> {
    match judgement {
        Judgement::Violated(violation) => Some(violation.rule_name().to_owned()),
        Judgement::Held { .. } => None,
        Judgement::NothingToJudge { why } => Some(why),
    }
}

/// A run that is given event by event.
pub(super) struct StreamFixture {
    pub(super) auditor: Auditor,
    pub(super) run: RunEnd,
    /// The time and the number of the next event.
    pub(super) next: u64,
}

impl StreamFixture {
    pub(super) fn new(keep: Keep) -> Self {
        Self::with(Setup { keep, ..Setup::default() })
    }

    /// A run with a compacted topic, which keeps tombstones for this time.
    pub(super) fn compacted(tombstones_ms: u64) -> Self {
        Self::with(Setup { compacted: [("orders".to_owned(), tombstones_ms)].into(), ..Setup::default() })
    }

    fn with(setup: Setup) -> Self {
        Self::allowing(setup, false)
    }

    /// A run whose topic allows unclean elections, or not.
    pub(super) fn allowing(setup: Setup, is_unclean: bool) -> Self {
        let setup = Setup { topics: vec![sample::topic()], ..setup };
        let run = RunEnd { setup: setup.clone(), history: sample::history(), ended_ns: 100, ..RunEnd::default() };
        Self {
            auditor: Auditor::with(
                &setup,
                is_unclean.then(|| "orders".to_owned()).into_iter().collect(),
                SortedMap::new(),
                crate::Policy::default(),
            ),
            run,
            next: 1,
        }
    }

    pub(super) fn emit(&mut self, node: i32, what: Observation) {
        let id = self.next;
        self.next += 1;
        let event = Stamped { id, at_ns: id, host: Arc::from(format!("b{node}")), node: NodeId(node), cause: 0, what };
        self.observe(&event);
    }

    fn observe(&mut self, event: &Stamped) {
        self.run.crashes.observe(event);
        self.auditor.observe(event.clone());
    }

    /// Adds an event at the time of the last one.
    pub(super) fn at_the_same_instant(&mut self, node: i32, what: Observation) {
        let id = self.next;
        let at_ns = self.next - 1;
        self.next += 1;
        let event = Stamped { id, at_ns, host: Arc::from(format!("b{node}")), node: NodeId(node), cause: 0, what };
        self.observe(&event);
    }

    pub(super) fn role(&mut self, node: i32, role: ReplicaRole, epoch: i32, end: i64) {
        self.emit(node, takes_role(orders(), role, LeaderEpoch(epoch), Offset(end)));
    }

    pub(super) fn append(&mut self, node: i32, offset: i64, epoch: i32, crc: u32) {
        let base = Offset(offset);
        let last = Offset(offset);
        let leader_epoch = LeaderEpoch(epoch);
        self.emit(node, Observation::Appended { partition: orders(), base, last, leader_epoch, crc, producer: None });
    }

    /// An idempotent producer's batch of one record is appended.
    pub(super) fn append_of(&mut self, node: i32, offset: i64, batch: ProducerBatch) {
        let base = Offset(offset);
        let last = Offset(offset);
        let leader_epoch = LeaderEpoch(1);
        let producer = Some(batch);
        self.emit(node, Observation::Appended { partition: orders(), base, last, leader_epoch, crc: 7, producer });
    }

    pub(super) fn high_watermark(&mut self, node: i32, role: ReplicaRole, epoch: i32, to: i64, isr: &[i32]) {
        let isr: Vec<NodeId> = isr.iter().copied().map(NodeId).collect();
        self.emit(
            node,
            Observation::HighWatermark {
                partition: orders(),
                role,
                leader_epoch: LeaderEpoch(epoch),
                from: Offset(0),
                to: Offset(to),
                maximal_isr: isr.clone(),
                committed_isr: isr,
                min_isr: 2,
            },
        );
    }

    pub(super) fn acknowledged(&mut self, id: u64, offset: i64) {
        self.sent(id, -1, SendOutcome::Ok(Offset(offset)));
    }

    pub(super) fn sent(&mut self, id: u64, acks: i16, outcome: SendOutcome) {
        self.run.history.sends.push(sample::send(id, acks, outcome));
    }

    pub(super) fn read(&mut self, offset: i64, id: u64) {
        self.run.history.reads.push(sample::read(offset, id));
    }

    pub(super) fn read_back(&mut self, values: &[u64]) {
        self.run.read_back.partitions.insert(orders(), sample::read_back(values));
    }

    /// A leader answers a produce request.
    pub(super) fn answered(&mut self, node: i32, base: i64, last: i64, acks: i16, epoch: i32) {
        let base = Offset(base);
        let last = Offset(last);
        let leader_epoch = LeaderEpoch(epoch);
        self.emit(node, Observation::Acknowledged { partition: orders(), base, last, acks, leader_epoch });
    }

    /// A consumer gets a range that lies below the high watermark.
    pub(super) fn served(&mut self, node: i32, from: i64, to: i64, epoch: i32) {
        self.served_under(node, to, from, to, epoch);
    }

    /// A consumer gets a range while the high watermark is this one.
    pub(super) fn served_under(&mut self, node: i32, high_watermark: i64, from: i64, to: i64, epoch: i32) {
        let from = Offset(from);
        let to = Offset(to);
        let leader_epoch = LeaderEpoch(epoch);
        let high_watermark = Offset(high_watermark);
        self.emit(node, Observation::Served { partition: orders(), from, to, high_watermark, leader_epoch });
    }

    /// A client is given the end of the partition.
    pub(super) fn latest(&mut self, offset: i64, epoch: i32, asked_ns: u64, at_ns: u64) {
        let offset = Offset(offset);
        let leader_epoch = LeaderEpoch(epoch);
        self.run.history.latest.push(Latest { partition: 0, offset, leader_epoch, asked_ns, at_ns });
    }

    /// The controller commits a state of the partition at the next instant.
    pub(super) fn commit(&mut self, leader: i32, partition_epoch: i32, isr: &[i32]) {
        let what = Observation::PartitionCommitted {
            partition: orders(),
            topic_id: protocol::Uuid::ZERO,
            leader: NodeId(leader),
            leader_epoch: LeaderEpoch(leader),
            partition_epoch: PartitionEpoch(partition_epoch),
            isr: isr.iter().copied().map(NodeId).collect(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: [1, 2, 3].map(NodeId).into(),
            offset: Offset(partition_epoch.into()),
        };
        self.emit(1, what);
    }

    /// The rule that the check `id` has found violated.
    pub(super) fn violated_rule(self, id: &str) -> Option<String> {
        match self.judge(id) {
            Judgement::Violated(violation) => Some(violation.rule_name().to_owned()),
            _ => None,
        }
    }

    pub(super) fn judge(mut self, id: &str) -> Judgement {
        finish(&mut self.auditor, &self.run, id).0
    }
}

/// Finishes a run. Returns the result of one check, and its exempted items.
pub(super) fn finish(auditor: &mut Auditor, run: &RunEnd, id: &str) -> (Judgement, SortedMap<Reason, u64>) {
    let finding = auditor.finish(run).into_iter().find(|finding| finding.id == id).expect("a check with this id");
    let exempted = auditor.exempted().into_iter().filter(|it| it.slug == finding.slug);
    (finding.judgement, exempted.map(|it| (it.reason, it.items)).collect())
}

pub(super) fn violated(judgement: &Judgement) -> bool {
    matches!(judgement, Judgement::Violated(_))
}

/// A leader and two followers, with one batch that is everywhere and committed.
pub(super) fn committed(keep: Keep) -> StreamFixture {
    with_a_commit(StreamFixture::new(keep))
}

pub(super) fn with_a_commit(mut fixture: StreamFixture) -> StreamFixture {
    fixture.role(1, ReplicaRole::Leader, 1, 0);
    fixture.role(2, ReplicaRole::Follower, 1, 0);
    fixture.role(3, ReplicaRole::Follower, 1, 0);
    for node in [1, 2, 3] {
        fixture.append(node, 0, 1, 0xaa);
    }
    fixture.high_watermark(1, ReplicaRole::Leader, 1, 1, &[1, 2, 3]);
    fixture
}

#[test]
fn scenarios_may_name_every_checker() {
    let named: Vec<_> = Auditor::new(&Setup::default()).findings_so_far().iter().map(|it| (it.id, it.slug)).collect();
    for name in &named {
        assert!(NAMES.contains(name), "{name:?}");
    }
    assert_eq!(named.len(), NAMES.len());
}

#[test]
fn an_empty_run_has_nothing_to_check() {
    for (id, _) in NAMES.iter().filter(|(id, _)| *id != "C-LIVE") {
        let judgement = StreamFixture::new(Keep::Committed).judge(id);
        assert!(matches!(judgement, Judgement::NothingToJudge { .. }), "{id}: {judgement:?}");
    }
}

#[test]
fn with_elr_a_single_crash_loses_nothing() {
    let lost = |crashed: &[i32]| {
        let mut fixture = StreamFixture::new(Keep::Nothing);
        fixture.run.setup.elr = true;
        fixture.acknowledged(0, 0);
        fixture.read_back(&[]);
        for node in crashed {
            fixture.emit(*node, Observation::ProcessEnded { how: ProcessEnd::PowerLost, why: String::new() });
        }
        let node = NodeId(1);
        let partition = orders();
        fixture.run.losses.push(Loss { node, partition, from: Offset(0), to: Offset(1), at_ns: 5 });
        violated(&fixture.judge("C-ACK"))
    };
    assert!(lost(&[1]) && lost(&[1, 1]));
    assert!(!lost(&[1, 2]), "min.insync.replicas is 2");
}

#[test]
fn a_clean_run_holds_every_guarantee() {
    for id in ["C-HWSAFE", "C-LOGMATCH", "C-LEADERCOMP"] {
        let mut fixture = committed(Keep::Committed);
        fixture.high_watermark(2, ReplicaRole::Follower, 1, 1, &[]);
        fixture.role(2, ReplicaRole::Leader, 2, 1);
        let judgement = fixture.judge(id);
        assert!(matches!(judgement, Judgement::Held { .. }), "{id}: {judgement:?}");
    }
}

#[test]
fn a_high_watermark_above_a_member_breaks_c_hwsafe() {
    let mut fixture = committed(Keep::Committed);
    fixture.append(1, 1, 1, 0xbb);
    fixture.append(2, 1, 1, 0xbb);
    fixture.high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2, 3]);
    assert!(violated(&fixture.judge("C-HWSAFE")));
}

#[test]
fn the_controllers_isr_counts_for_c_hwsafe() {
    let mut fixture = committed(Keep::Committed);
    let isr: Vec<NodeId> = [1, 2, 3].map(NodeId).into();
    fixture.emit(
        1,
        Observation::PartitionCommitted {
            partition: orders(),
            topic_id: protocol::Uuid::ZERO,
            leader: NodeId(1),
            leader_epoch: LeaderEpoch(1),
            partition_epoch: PartitionEpoch(1),
            isr: isr.clone(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: isr,
            offset: Offset(5),
        },
    );
    fixture.append(1, 1, 1, 0xbb);
    fixture.append(2, 1, 1, 0xbb);
    fixture.high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2]);
    assert!(violated(&fixture.judge("C-HWSAFE")));
}

#[test]
fn an_incomplete_isr_member_breaks_c_hwsafe() {
    let join = |offset| {
        let mut fixture = committed(Keep::Committed);
        for (partition_epoch, isr) in [(1, vec![1, 2]), (2, vec![1, 2, 3])] {
            if partition_epoch == 2 {
                for node in [1, 2] {
                    fixture.append(node, 1, 1, 0xbb);
                }
                fixture.high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2]);
                if offset == 2 {
                    fixture.append(3, 1, 1, 0xbb);
                }
            }
            fixture.emit(
                1,
                Observation::PartitionCommitted {
                    partition: orders(),
                    topic_id: protocol::Uuid::ZERO,
                    leader: NodeId(1),
                    leader_epoch: LeaderEpoch(1),
                    partition_epoch: PartitionEpoch(partition_epoch),
                    isr: isr.into_iter().map(NodeId).collect(),
                    elr: Vec::new(),
                    last_known_elr: Vec::new(),
                    replicas: [1, 2, 3].map(NodeId).into(),
                    offset: Offset(partition_epoch.into()),
                },
            );
        }
        fixture.violated_rule("C-HWSAFE")
    };
    assert_eq!(join(2), None);
    assert_eq!(join(1).as_deref(), Some("high-watermark-safe/incomplete-member"));
}

#[test]
fn different_bytes_at_an_offset_break_c_logmatch() {
    let mut fixture = committed(Keep::Committed);
    fixture.append(1, 1, 1, 0xbb);
    fixture.append(2, 1, 1, 0xcc);
    assert!(violated(&fixture.judge("C-LOGMATCH")));
}

#[test]
fn a_follower_with_an_old_record_breaks_c_logmatch() {
    let mut fixture = committed(Keep::Committed);
    fixture.append(3, 1, 1, 0xdd);
    fixture.role(2, ReplicaRole::Leader, 2, 1);
    for node in [1, 2] {
        fixture.append(node, 1, 2, 0xee);
    }
    fixture.high_watermark(2, ReplicaRole::Leader, 2, 2, &[1, 2]);
    fixture.high_watermark(3, ReplicaRole::Follower, 2, 2, &[]);
    assert!(violated(&fixture.judge("C-LOGMATCH")));
}

#[test]
fn a_leader_without_a_committed_record_breaks_c_leadercomp() {
    let mut fixture = committed(Keep::Committed);
    fixture.emit(
        2,
        Observation::Truncated { partition: orders(), from: Offset(1), to: Offset(0), leader_epoch: LeaderEpoch(1) },
    );
    fixture.role(2, ReplicaRole::Leader, 2, 0);
    assert!(violated(&fixture.judge("C-LEADERCOMP")));
}

#[test]
fn a_late_full_isr_breaks_c_live() {
    // Everything is healed at time 0, and the bound is 1.
    let checked = |states: &[(i32, &[i32])]| {
        let mut fixture = StreamFixture::new(Keep::Committed);
        fixture.run.progress_bound_ns = 1;
        fixture.read_back(&[]);
        for (epoch, (leader, isr)) in states.iter().enumerate() {
            fixture.commit(*leader, epoch as i32, isr);
        }
        fixture.judge("C-LIVE")
    };
    assert!(!violated(&checked(&[(1, &[1, 2, 3]), (2, &[1, 2, 3])])));
    assert!(violated(&checked(&[(1, &[1, 2]), (2, &[1, 2, 3])])));
    // A break counts, however well the partition was before.
    assert!(violated(&checked(&[(1, &[1, 2, 3]), (2, &[2, 3]), (2, &[1, 2, 3])])));
    assert!(violated(&checked(&[(1, &[1, 2, 3]), (1, &[1, 2])])));
}

#[test]
fn an_isr_that_only_the_leader_has_reported_counts_for_c_live() {
    let checked = |reported: &[i32], heard: &[i32], partition_epoch: i32| {
        let mut fixture = StreamFixture::new(Keep::Committed);
        fixture.run.progress_bound_ns = 50;
        fixture.read_back(&[]);
        fixture.commit(1, 1, reported);
        fixture.role(1, ReplicaRole::Leader, 1, 0);
        let isr: Vec<NodeId> = heard.iter().copied().map(NodeId).collect();
        let what = Observation::Isr {
            partition: orders(),
            leader_epoch: LeaderEpoch(1),
            partition_epoch: PartitionEpoch(partition_epoch),
            committed: isr.clone(),
            maximal: isr,
        };
        fixture.emit(1, what);
        fixture.judge("C-LIVE")
    };
    assert!(!violated(&checked(&[1, 2], &[1, 2, 3], 2)));
    assert!(violated(&checked(&[1, 2], &[1, 2, 3], 1)));
    assert!(violated(&checked(&[1, 2, 3], &[1, 2], 2)));
}

#[test]
fn a_late_acknowledgement_breaks_a_kept_service() {
    let checked = |keep, outcome, done_ns, ended_ns| {
        let mut fixture = StreamFixture::new(keep);
        fixture.read_back(&[]);
        fixture.commit(1, 0, &[1, 2, 3]);
        fixture.sent(0, -1, outcome);
        fixture.run.history.sends.change(0, |send| send.done_ns = done_ns);
        fixture.run.progress_bound_ns = 1;
        fixture.run.service_bound_ns = 50;
        fixture.run.loads_ended_ns = ended_ns;
        violated(&fixture.judge("C-LIVE"))
    };
    let ok = SendOutcome::Ok(Offset(0));
    assert!(!checked(Keep::Service, ok, 51, 100));
    assert!(checked(Keep::Service, ok, 52, 100));
    assert!(checked(Keep::Service, SendOutcome::Unknown(7), 20, 100));
    assert!(checked(Keep::Service, SendOutcome::Failed(19), 20, 100));
    assert!(!checked(Keep::Service, SendOutcome::NOT_TAKEN, 20, 100), "it is a transactional load's");
    assert!(!checked(Keep::Service, ok, 52, 50), "the loads ended before");
    assert!(!checked(Keep::Committed, ok, 52, 100));
}

#[test]
fn a_partition_without_leader_after_the_bound_breaks_c_live() {
    let mut fixture = StreamFixture::new(Keep::Committed);
    fixture.read_back(&[]);
    assert!(violated(&fixture.judge("C-LIVE")));
    let mut early = StreamFixture::new(Keep::Committed);
    early.run.progress_bound_ns = 1_000;
    assert!(matches!(early.judge("C-LIVE"), Judgement::NothingToJudge { .. }));
}
