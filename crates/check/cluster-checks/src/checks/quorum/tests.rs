//! Tests the quorum checks with hand-written sequences of events.

use std::sync::Arc;

use history::{NodeInfo, Setup};
use history_checks::Judgement;
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, Uuid};
use runtime::observation::QuorumRole;
use runtime::{DiskFaultKind, Fact, Observation};

use crate::auditor::Auditor;
use crate::checker::Inspection;
use crate::event::{Stamped, StampedFact};
use crate::host_disk::HostDisk;
use crate::run_end::RunEnd;

/// The value for "no leader" and "no vote".
const NONE: i32 = -1;

/// A quorum with the voters 1, 2 and 3, whose events a test gives to the auditor one by one.
struct QuorumFixture {
    auditor: Auditor,
    run: RunEnd,
    next: u64,
}

impl QuorumFixture {
    fn new() -> Self {
        Self::with_voters(3)
    }

    fn with_voters(voters: i32) -> Self {
        let node = |id| NodeInfo { host: Arc::from(format!("c{id}")), id: NodeId(id), broker: false, controller: true };
        let setup = Setup { nodes: (1..=voters).map(node).collect(), ..Setup::default() };
        let mut auditor = Auditor::new(&setup);
        auditor.retain(|check| check.id.starts_with("C-RAFT-"));
        Self { auditor, run: RunEnd { setup, ..RunEnd::default() }, next: 1 }
    }

    fn emit(&mut self, node: i32, what: Observation) -> &mut Self {
        let id = self.next;
        self.next += 1;
        let event = Stamped { id, at_ns: id, host: Arc::from(format!("c{node}")), node: NodeId(node), cause: 0, what };
        self.auditor.observe(event);
        self
    }

    /// The node reports its role, its epoch, the leader that it knows, and the candidate for which it has voted.
    fn report_state(&mut self, node: i32, role: QuorumRole, epoch: i32, leader: i32, voted: i32) -> &mut Self {
        let leader = NodeId(leader);
        let voted = NodeId(voted);
        self.emit(node, Observation::QuorumState { role, epoch: LeaderEpoch(epoch), leader, voted })
    }

    /// The node appends a batch with the offsets `base` to `last`. The `crc` stands for the batch's content.
    fn append(&mut self, node: i32, base: i64, last: i64, epoch: i32, crc: u32) -> &mut Self {
        let base = Offset(base);
        let last = Offset(last);
        self.emit(node, Observation::QuorumAppended { base, last, epoch: LeaderEpoch(epoch), crc })
    }

    fn flush(&mut self, node: i32, end: i64) -> &mut Self {
        self.emit(node, Observation::QuorumFlushed { end: Offset(end) })
    }

    fn high_watermark(&mut self, node: i32, offset: i64) -> &mut Self {
        self.emit(node, Observation::QuorumHighWatermark { offset: Offset(offset) })
    }

    /// Node 1 leads epoch 1, and has committed the offsets 0 to 4, which nodes 1 and 2 have flushed.
    fn with_committed_batches() -> Self {
        let mut fixture = Self::new();
        fixture.report_state(1, QuorumRole::Leader, 1, 1, NONE);
        for node in [1, 2] {
            fixture.append(node, 0, 0, 1, 10).append(node, 1, 4, 1, 11).flush(node, 5);
        }
        fixture.high_watermark(1, 5);
        fixture
    }

    /// Ends the run, and returns the id and the violated rule of each check that failed.
    fn violations(&mut self) -> Vec<(&'static str, String)> {
        let to_violation = |finding: history_checks::Finding| match finding.judgement {
            Judgement::Violated(violation) => Some((finding.id, violation.rule_name().to_owned())),
            _ => None,
        };
        self.auditor.finish(&self.run).into_iter().filter_map(to_violation).collect()
    }
}

#[test]
fn a_commit_that_a_majority_has_flushed_violates_nothing() {
    let mut fixture = QuorumFixture::with_committed_batches();
    fixture.high_watermark(2, 5);
    // No log was trimmed, so C-RAFT-CFG has nothing to check.
    for finding in fixture.auditor.finish(&fixture.run).into_iter().filter(|finding| finding.id != "C-RAFT-CFG") {
        let judgement = finding.judgement;
        assert!(matches!(judgement, Judgement::Held { judged } if judged > 0), "{}: {judgement:?}", finding.id);
    }
}

#[test]
fn a_run_without_events_has_nothing_to_check() {
    let mut fixture = QuorumFixture::new();
    for finding in fixture.auditor.finish(&fixture.run) {
        assert!(matches!(finding.judgement, Judgement::NothingToJudge { .. }), "{}", finding.id);
    }
}

#[test]
fn two_leaders_in_one_epoch_are_a_violation() {
    let mut fixture = QuorumFixture::new();
    fixture.report_state(1, QuorumRole::Leader, 3, 1, NONE).report_state(2, QuorumRole::Leader, 3, 2, NONE);
    assert_eq!(fixture.violations(), [("C-RAFT-ELECT", "one-quorum-leader/two-leaders".to_owned())]);
}

#[test]
fn changing_or_forgetting_a_vote_within_an_epoch_is_a_violation() {
    let mut fixture = QuorumFixture::new();
    fixture.report_state(3, QuorumRole::Unattached, 3, NONE, 1).report_state(3, QuorumRole::Unattached, 3, NONE, 2);
    assert_eq!(fixture.violations(), [("C-RAFT-ELECT", "one-quorum-leader/two-votes".to_owned())]);

    let mut fixture = QuorumFixture::new();
    fixture.report_state(3, QuorumRole::Unattached, 3, NONE, 1).report_state(3, QuorumRole::Unattached, 3, NONE, NONE);
    assert_eq!(fixture.violations(), [("C-RAFT-ELECT", "one-quorum-leader/vote-forgotten".to_owned())]);
}

#[test]
fn a_voter_may_forget_its_epoch_only_if_its_quorum_state_file_was_damaged() {
    let violations_after_damage_to = |path: &str| {
        let mut fixture = QuorumFixture::new();
        fixture.report_state(3, QuorumRole::Unattached, 3, NONE, 1);
        let damage =
            vec![runtime::Damage { path: path.to_owned(), from: 0, to: u64::MAX, fault: DiskFaultKind::SyncLie }];
        let disk = HostDisk { host: Arc::from("c3"), node: NodeId(3), files: Default::default(), damage };
        fixture.auditor.inspect(Inspection::BeforeStart(&disk));
        fixture.report_state(3, QuorumRole::Unattached, 2, NONE, NONE);
        fixture.violations()
    };
    assert_eq!(violations_after_damage_to("d/__cluster_metadata-0/quorum-state"), []);
    let epoch_decreased = ("C-RAFT-ELECT", "one-quorum-leader/epoch-back".to_owned());
    assert_eq!(violations_after_damage_to("d/orders-0/00000000000000000000.log"), [epoch_decreased]);
}

#[test]
fn a_leader_may_drop_its_own_vote() {
    let mut fixture = QuorumFixture::new();
    fixture.report_state(1, QuorumRole::Candidate, 3, NONE, 1).report_state(1, QuorumRole::Leader, 3, 1, NONE);
    assert_eq!(fixture.violations(), []);
}

#[test]
fn a_leader_may_start_one_new_epoch_to_upgrade_kraft_version() {
    let is_violation = |fault: &str, epochs: i32| {
        let mut fixture = QuorumFixture::new();
        fixture.emit(-1, Observation::FaultBegan { label: "f".into(), what: fault.into() });
        for epoch in 1..=epochs {
            for node in [2, 3] {
                fixture.report_state(node, QuorumRole::Follower, epoch, 1, 1).high_watermark(node, 0);
            }
            fixture.report_state(1, QuorumRole::Leader, epoch, 1, 1).high_watermark(1, 0);
            fixture.report_state(1, QuorumRole::Candidate, epoch + 1, NONE, 1);
        }
        fixture.violations().iter().any(|(_, rule)| rule.contains("one-quorum-leader/needless-election"))
    };
    assert!(!is_violation("upgrade kraft.version", 1));
    assert!(is_violation("upgrade kraft.version", 2));
    assert!(is_violation("upgrade metadata.version", 1));
}

#[test]
fn an_interrupted_kraft_upgrade_may_start_another_epoch_only_while_the_log_lacks_the_voter_set() {
    let is_violation = |is_voter_set_in_log: bool, is_killed: bool| {
        let mut fixture = QuorumFixture::new();
        fixture.emit(-1, Observation::FaultBegan { label: "f".into(), what: "upgrade kraft.version".into() });
        if is_voter_set_in_log {
            fixture.write_voter_set(3, 0, &[1, 2, 3], &[]);
        }
        for epoch in [1, 3] {
            for node in [2, 3] {
                fixture.report_state(node, QuorumRole::Follower, epoch, 1, 1).high_watermark(node, 0);
            }
            fixture.report_state(1, QuorumRole::Leader, epoch, 1, 1).high_watermark(1, 0);
            fixture.report_state(1, QuorumRole::Candidate, epoch + 1, NONE, 1);
            if is_killed {
                let how = runtime::observation::ProcessEnd::Killed;
                fixture.emit(1, Observation::ProcessEnded { how, why: String::new() });
            } else {
                fixture.report_state(1, QuorumRole::Follower, epoch + 1, 2, 1);
            }
        }
        fixture.violations().iter().any(|(_, rule)| rule.contains("one-quorum-leader/needless-election"))
    };
    for is_killed in [true, false] {
        assert!(!is_violation(false, is_killed));
        assert!(is_violation(true, is_killed));
    }
}

#[test]
fn a_decreasing_quorum_epoch_is_a_violation() {
    let mut fixture = QuorumFixture::new();
    fixture.report_state(1, QuorumRole::Follower, 3, 2, NONE).report_state(1, QuorumRole::Unattached, 2, NONE, NONE);
    assert_eq!(fixture.violations(), [("C-RAFT-ELECT", "one-quorum-leader/epoch-back".to_owned())]);
}

#[test]
fn two_different_batches_at_one_offset_and_epoch_are_a_violation() {
    let mut fixture = QuorumFixture::new();
    fixture.append(1, 0, 0, 1, 10).append(1, 1, 1, 1, 11);
    fixture.emit(1, Observation::QuorumOpened { start: Offset(0), end: Offset(1) }).append(1, 1, 3, 1, 12);
    let rule = "quorum-logs-equal/two-batches";
    assert_eq!(fixture.violations(), [("C-RAFT-MATCH", rule.to_owned())]);
}

#[test]
fn a_later_epoch_may_replace_uncommitted_batches() {
    let mut fixture = QuorumFixture::with_committed_batches();
    fixture.append(1, 5, 9, 1, 20);
    fixture.emit(1, Observation::QuorumTruncated { end: Offset(5) }).append(1, 5, 5, 2, 21);
    assert_eq!(fixture.violations(), []);
}

#[test]
fn two_nodes_that_commit_different_batches_at_one_offset_are_a_violation() {
    let mut fixture = QuorumFixture::with_committed_batches();
    fixture.append(3, 0, 0, 1, 10).append(3, 1, 4, 2, 99).flush(3, 5).high_watermark(3, 5);
    let rules: Vec<String> = fixture.violations().into_iter().map(|(_, rule)| rule).collect();
    assert_eq!(rules, ["quorum-logs-equal/logs-differ"]);
}

#[test]
fn diverging_batches_are_forgotten_only_if_the_log_is_reopened_empty() {
    // Node 3 reopens its log with the end offset 5. With the start offset 5, a snapshot has replaced its batches.
    for (start, is_violation) in [(5, false), (1, true)] {
        let mut fixture = QuorumFixture::with_committed_batches();
        fixture.append(3, 0, 0, 1, 10).append(3, 1, 4, 2, 99).flush(3, 5);
        fixture.emit(3, Observation::QuorumOpened { start: Offset(start), end: Offset(5) }).high_watermark(3, 5);
        assert_eq!(
            fixture.violations().iter().any(|(_, rule)| rule.starts_with("quorum-logs-equal/logs-differ")),
            is_violation
        );
    }
}

#[test]
fn committing_a_batch_that_only_one_voter_has_flushed_is_a_violation() {
    let mut fixture = QuorumFixture::new();
    fixture.append(1, 0, 0, 1, 10).append(2, 0, 0, 1, 10).flush(1, 1).high_watermark(1, 1);
    assert_eq!(fixture.violations(), [("C-RAFT-DUR", "quorum-durable/not-on-majority".to_owned())]);
}

#[test]
fn a_restart_that_leaves_a_committed_batch_on_a_minority_is_a_violation() {
    let mut fixture = QuorumFixture::with_committed_batches();
    fixture.emit(2, Observation::QuorumOpened { start: Offset(0), end: Offset(1) });
    assert_eq!(fixture.violations(), [("C-RAFT-DUR", "quorum-durable/not-on-majority".to_owned())]);
}

#[test]
fn a_high_watermark_beyond_the_logs_of_a_majority_is_a_violation() {
    let mut fixture = QuorumFixture::with_committed_batches();
    fixture.append(1, 5, 9, 1, 20).flush(1, 10).high_watermark(1, 10);
    let ids: Vec<&str> = fixture.violations().into_iter().map(|(id, _)| id).collect();
    assert_eq!(ids, ["C-RAFT-HW", "C-RAFT-DUR"]);
}

#[test]
fn kafkas_only_voter_must_keep_what_it_committed_before_its_fsync() {
    for (kept_end, is_violation) in [(5, false), (0, true)] {
        let mut fixture = QuorumFixture::with_voters(1);
        fixture.auditor.look_from_outside(std::time::Duration::ZERO);
        fixture.report_state(1, QuorumRole::Leader, 1, 1, 1).append(1, 0, 4, 1, 10).high_watermark(1, 5);
        fixture.emit(1, Observation::QuorumOpened { start: Offset::ZERO, end: Offset(kept_end) });
        assert_eq!(fixture.violations().iter().any(|(id, _)| *id == "C-RAFT-DUR"), is_violation, "{kept_end}");
    }
}

#[test]
fn committing_an_older_epochs_batch_without_one_of_the_leaders_epoch_is_a_violation() {
    let mut fixture = QuorumFixture::with_committed_batches();
    for node in [1, 2] {
        fixture.append(node, 5, 5, 1, 20).flush(node, 6);
    }
    fixture.report_state(2, QuorumRole::Leader, 2, 2, NONE).high_watermark(2, 6);
    let rule = "quorum-high-watermark/older-epoch";
    assert_eq!(fixture.violations(), [("C-RAFT-HW", rule.to_owned())]);
    for node in [1, 2] {
        fixture.append(node, 6, 6, 2, 21).flush(node, 7);
    }
    fixture.high_watermark(2, 7);
    assert_eq!(fixture.violations(), [], "with a batch of its own epoch the older one is committed too");
}

#[test]
fn a_decreasing_high_watermark_on_the_leader_is_a_violation() {
    let mut fixture = QuorumFixture::with_committed_batches();
    fixture.high_watermark(1, 1);
    assert_eq!(fixture.violations(), [("C-RAFT-HW", "quorum-high-watermark/back".to_owned())]);
}

/// Encodes a batch with a valid header and arbitrary bytes for its records. Returns the batch and its checksum.
fn encode_batch(base: i64, count: i32, epoch: i32) -> (Vec<u8>, u32) {
    // The checksum covers the attributes, the last offset delta and the rest of the batch.
    let mut body = vec![0, 0];
    body.extend((count - 1).to_be_bytes());
    body.extend([7; 30]);
    let crc = crc32c::crc32c(&body);

    // Before it come the base offset, the length, the leader epoch, the magic byte and the checksum.
    let mut out = base.to_be_bytes().to_vec();
    out.extend((body.len() as i32 + 9).to_be_bytes());
    out.extend(epoch.to_be_bytes());
    out.push(2);
    out.extend(crc.to_be_bytes());
    out.extend(body);
    (out, crc)
}

#[test]
fn a_committed_batch_that_is_torn_on_the_final_disks_of_a_majority_is_a_violation() {
    let (batch, crc) = encode_batch(0, 3, 1);
    let disk = |node: i32, content: &[u8]| HostDisk {
        host: Arc::from(format!("c{node}")),
        node: NodeId(node),
        files: [("d/__cluster_metadata-0/00000000000000000000.log".to_owned(), Chunks::from(content.to_vec()))].into(),
        damage: Vec::new(),
    };
    let violations_with_disks = |disks: Vec<HostDisk>| {
        let mut fixture = QuorumFixture::new();
        for node in [1, 2] {
            fixture.append(node, 0, 2, 1, crc).flush(node, 3);
        }
        fixture.high_watermark(1, 3);
        fixture.run.disks = disks;
        fixture.violations()
    };
    assert_eq!(violations_with_disks(vec![disk(1, &batch), disk(2, &batch), disk(3, &[])]), []);
    let torn = &batch[..batch.len() - 1];
    let rule = "quorum-durable/missing-at-end";
    assert_eq!(
        violations_with_disks(vec![disk(1, &batch), disk(2, torn), disk(3, &[])]),
        [("C-RAFT-DUR", rule.to_owned())]
    );
}

const DIRECTORY: Uuid = Uuid::from_halves(7, 7);

impl QuorumFixture {
    fn fact(&mut self, node: i32, what: Fact) -> &mut Self {
        let fact = StampedFact::new(self.next, self.next, Arc::from(format!("c{node}")), NodeId(node), what);
        self.auditor.observe_fact(fact);
        self
    }

    /// Node 1 writes the voter set `ids` at the offset `base`, and the nodes `flushed_on` append and flush the record.
    fn write_voter_set(&mut self, epoch: i32, base: i64, ids: &[i32], flushed_on: &[i32]) -> &mut Self {
        let voters = || ids.iter().map(|id| (NodeId(*id), DIRECTORY)).collect();
        self.fact(1, Fact::VotersAdopted { directory: DIRECTORY, voters: voters() });
        self.fact(1, Fact::VotersWritten { epoch: LeaderEpoch(epoch), base: Offset(base), voters: voters() });
        for node in flushed_on {
            self.append(*node, base, base, epoch, 10).flush(*node, base + 1);
        }
        self
    }
}

/// The rules that `steps` violate, after node 1 has committed the voter set {1, 2, 3} in epoch 1.
fn violated_rules_after(steps: impl Fn(&mut QuorumFixture) -> &mut QuorumFixture) -> Vec<String> {
    let mut fixture = QuorumFixture::new();
    fixture
        .report_state(1, QuorumRole::Leader, 1, 1, NONE)
        .write_voter_set(1, 0, &[1, 2, 3], &[1, 2, 3])
        .high_watermark(1, 1);
    steps(&mut fixture).violations().into_iter().map(|(_, rule)| rule).collect()
}

#[test]
fn only_members_of_the_current_voter_set_count_towards_a_majority() {
    assert!(violated_rules_after(|it| it.write_voter_set(1, 1, &[1, 2], &[1, 2]).high_watermark(1, 2)).is_empty());
    // Node 3 is no longer a voter.
    assert_eq!(violated_rules_after(|it| it.write_voter_set(1, 1, &[1, 2], &[1, 3]).high_watermark(1, 2)).len(), 2);

    // Node 2 has a new directory id, so it is not the voter that the set names.
    let replaced = || Fact::VotersAdopted { directory: Uuid::from_halves(8, 8), voters: [].into() };
    assert_eq!(
        violated_rules_after(|it| it.fact(2, replaced()).write_voter_set(1, 1, &[1, 2], &[1, 2]).high_watermark(1, 2))
            .len(),
        2
    );
}

#[test]
fn changing_two_voters_at_once_or_before_a_commit_or_at_the_start_of_an_epoch_is_a_violation() {
    assert_eq!(violated_rules_after(|it| it.write_voter_set(1, 1, &[1], &[1])), ["one-quorum-leader/two-changes"]);
    assert_eq!(
        violated_rules_after(|it| it.write_voter_set(1, 1, &[1, 2], &[1]).write_voter_set(1, 2, &[1], &[1])),
        ["one-quorum-leader/overlapping-changes"]
    );
    assert_eq!(violated_rules_after(|it| it.write_voter_set(2, 1, &[1, 2], &[1])), ["one-quorum-leader/other-voters"]);
}

#[test]
fn acknowledging_a_voter_change_before_its_commit_is_a_violation() {
    let confirmed = || Fact::VoterChangeConfirmed { node: NodeId(3), directory: DIRECTORY, is_added: false };
    assert!(
        violated_rules_after(|it| it
            .write_voter_set(1, 1, &[1, 2], &[1, 2])
            .high_watermark(1, 2)
            .fact(-1, confirmed()))
        .is_empty()
    );
    assert_eq!(
        violated_rules_after(|it| it.write_voter_set(1, 1, &[1, 2], &[1, 2]).fact(-1, confirmed())),
        ["one-quorum-leader/change-not-committed"]
    );
}
