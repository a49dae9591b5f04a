//! Each checker of the quorum finds a violation that is made for it, and reports nothing where there is none.

use std::sync::Arc;

use check::Judgement;
use history::{NodeInfo, Setup};
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, Uuid};
use runtime::observation::QuorumRole;
use runtime::{Fact, Observation};

use crate::auditor::Auditor;
use crate::checker::Inspection;
use crate::event::{Stamped, StampedFact};
use crate::run_end::{HostDisk, RunEnd};

/// A quorum of the voters 1, 2 and 3 that is given event by event.
struct QuorumFixture {
    auditor: Auditor,
    run: RunEnd,
    next: u64,
}

impl QuorumFixture {
    fn new() -> Self {
        let node = |id| NodeInfo { host: Arc::from(format!("c{id}")), id: NodeId(id), broker: false, controller: true };
        let setup = Setup { nodes: (1..=3).map(node).collect(), ..Setup::default() };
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

    fn state(&mut self, node: i32, role: QuorumRole, epoch: i32, leader: i32, voted: i32) -> &mut Self {
        let leader = NodeId(leader);
        let voted = NodeId(voted);
        self.emit(node, Observation::QuorumState { role, epoch: LeaderEpoch(epoch), leader, voted })
    }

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

    /// A quorum with a leader, in which nodes 1 and 2 have offsets 0 to 4 on their disks.
    fn committed() -> Self {
        let mut fixture = Self::new();
        fixture.state(1, QuorumRole::Leader, 1, 1, -1);
        for node in [1, 2] {
            fixture.append(node, 0, 0, 1, 10).append(node, 1, 4, 1, 11).flush(node, 5);
        }
        fixture.high_watermark(1, 5);
        fixture
    }

    /// The claim of each violated checker.
    fn verdicts(&mut self) -> Vec<(&'static str, String)> {
        let judge = |finding: check::Finding| match finding.judgement {
            Judgement::Violated(violation) => Some((finding.id, violation.rule_name().to_owned())),
            _ => None,
        };
        self.auditor.finish(&self.run).into_iter().filter_map(judge).collect()
    }
}

#[test]
fn a_sound_quorum_is_accepted() {
    let mut fixture = QuorumFixture::committed();
    fixture.high_watermark(2, 5);
    // Without a snapshot every log is whole, and C-RAFT-CFG has nothing to check.
    for finding in fixture.auditor.finish(&fixture.run).into_iter().filter(|finding| finding.id != "C-RAFT-CFG") {
        let judgement = finding.judgement;
        assert!(matches!(judgement, Judgement::Held { judged } if judged > 0), "{}: {judgement:?}", finding.id);
    }
}

#[test]
fn no_events_mean_nothing_to_check() {
    let mut fixture = QuorumFixture::new();
    for finding in fixture.auditor.finish(&fixture.run) {
        assert!(matches!(finding.judgement, Judgement::NothingToJudge { .. }), "{}", finding.id);
    }
}

#[test]
fn two_leaders_of_one_epoch_are_found() {
    let mut fixture = QuorumFixture::new();
    fixture.state(1, QuorumRole::Leader, 3, 1, -1).state(2, QuorumRole::Leader, 3, 2, -1);
    assert_eq!(fixture.verdicts(), [("C-RAFT-ELECT", "one-quorum-leader/two-leaders".to_owned())]);
}

#[test]
fn changed_and_forgotten_votes_are_found() {
    let mut fixture = QuorumFixture::new();
    fixture.state(3, QuorumRole::Unattached, 3, -1, 1).state(3, QuorumRole::Unattached, 3, -1, 2);
    assert_eq!(fixture.verdicts(), [("C-RAFT-ELECT", "one-quorum-leader/two-votes".to_owned())]);
    let mut fixture = QuorumFixture::new();
    fixture.state(3, QuorumRole::Unattached, 3, -1, 1).state(3, QuorumRole::Unattached, 3, -1, -1);
    assert_eq!(fixture.verdicts(), [("C-RAFT-ELECT", "one-quorum-leader/vote-forgotten".to_owned())]);
}

#[test]
fn only_a_vote_lost_by_its_disk_may_be_forgotten() {
    let story = |path: &str| {
        let mut fixture = QuorumFixture::new();
        fixture.state(3, QuorumRole::Unattached, 3, -1, 1);
        let damage = vec![runtime::Damage { path: path.to_owned(), from: 0, to: u64::MAX, word: "fsync_lie" }];
        let disk = HostDisk { host: Arc::from("c3"), node: NodeId(3), files: Default::default(), damage };
        fixture.auditor.inspect(Inspection::BeforeStart(&disk));
        fixture.state(3, QuorumRole::Unattached, 2, -1, -1);
        fixture.verdicts()
    };
    assert_eq!(story("d/__cluster_metadata-0/quorum-state"), []);
    let back = ("C-RAFT-ELECT", "one-quorum-leader/epoch-back".to_owned());
    assert_eq!(story("d/orders-0/00000000000000000000.log"), [back]);
}

#[test]
fn a_leader_may_drop_its_own_vote() {
    let mut fixture = QuorumFixture::new();
    fixture.state(1, QuorumRole::Candidate, 3, -1, 1).state(1, QuorumRole::Leader, 3, 1, -1);
    assert_eq!(fixture.verdicts(), []);
}

#[test]
fn a_leader_may_begin_one_epoch_to_name_the_voters() {
    let is_found = |order: &str, epochs: i32| {
        let mut fixture = QuorumFixture::new();
        fixture.emit(-1, Observation::FaultBegan { label: "f".into(), what: order.into() });
        for epoch in 1..=epochs {
            for node in [2, 3] {
                fixture.state(node, QuorumRole::Follower, epoch, 1, 1).high_watermark(node, 0);
            }
            fixture.state(1, QuorumRole::Leader, epoch, 1, 1).high_watermark(1, 0);
            fixture.state(1, QuorumRole::Candidate, epoch + 1, -1, 1);
        }
        fixture.verdicts().iter().any(|(_, claim)| claim.contains("one-quorum-leader/needless-election"))
    };
    assert!(!is_found("upgrade kraft.version", 1));
    assert!(is_found("upgrade kraft.version", 2));
    assert!(is_found("upgrade metadata.version", 1));
}

#[test]
fn a_leader_that_was_killed_or_replaced_begins_another_epoch_only_if_the_voters_are_not_named() {
    let is_found = |are_named: bool, is_killed: bool| {
        let mut fixture = QuorumFixture::new();
        fixture.emit(-1, Observation::FaultBegan { label: "f".into(), what: "upgrade kraft.version".into() });
        if are_named {
            fixture.names(3, 0, &[1, 2, 3], &[]);
        }
        for epoch in [1, 3] {
            for node in [2, 3] {
                fixture.state(node, QuorumRole::Follower, epoch, 1, 1).high_watermark(node, 0);
            }
            fixture.state(1, QuorumRole::Leader, epoch, 1, 1).high_watermark(1, 0);
            fixture.state(1, QuorumRole::Candidate, epoch + 1, -1, 1);
            if is_killed {
                let how = runtime::observation::ProcessEnd::Killed;
                fixture.emit(1, Observation::ProcessEnded { how, why: String::new() });
            } else {
                fixture.state(1, QuorumRole::Follower, epoch + 1, 2, 1);
            }
        }
        fixture.verdicts().iter().any(|(_, claim)| claim.contains("one-quorum-leader/needless-election"))
    };
    for is_killed in [true, false] {
        assert!(!is_found(false, is_killed));
        assert!(is_found(true, is_killed));
    }
}

#[test]
fn a_decreasing_epoch_is_found() {
    let mut fixture = QuorumFixture::new();
    fixture.state(1, QuorumRole::Follower, 3, 2, -1).state(1, QuorumRole::Unattached, 2, -1, -1);
    assert_eq!(fixture.verdicts(), [("C-RAFT-ELECT", "one-quorum-leader/epoch-back".to_owned())]);
}

#[test]
fn an_offset_written_twice_in_an_epoch_is_found() {
    let mut fixture = QuorumFixture::new();
    fixture.append(1, 0, 0, 1, 10).append(1, 1, 1, 1, 11);
    fixture.emit(1, Observation::QuorumOpened { start: Offset(0), end: Offset(1) }).append(1, 1, 3, 1, 12);
    let claim = "quorum-logs-equal/two-batches";
    assert_eq!(fixture.verdicts(), [("C-RAFT-MATCH", claim.to_owned())]);
}

#[test]
fn a_later_epoch_may_replace_uncommitted_batches() {
    let mut fixture = QuorumFixture::committed();
    fixture.append(1, 5, 9, 1, 20);
    fixture.emit(1, Observation::QuorumTruncated { end: Offset(5) }).append(1, 5, 5, 2, 21);
    assert_eq!(fixture.verdicts(), []);
}

#[test]
fn different_committed_logs_are_found() {
    let mut fixture = QuorumFixture::committed();
    fixture.append(3, 0, 0, 1, 10).append(3, 1, 4, 2, 99).flush(3, 5).high_watermark(3, 5);
    let claims: Vec<String> = fixture.verdicts().into_iter().map(|(_, claim)| claim).collect();
    assert_eq!(claims, ["quorum-logs-equal/logs-differ"]);
}

#[test]
fn only_a_log_that_is_opened_empty_has_lost_its_batches_to_a_snapshot() {
    for (start, differs) in [(5, false), (1, true)] {
        let mut fixture = QuorumFixture::committed();
        fixture.append(3, 0, 0, 1, 10).append(3, 1, 4, 2, 99).flush(3, 5);
        fixture.emit(3, Observation::QuorumOpened { start: Offset(start), end: Offset(5) }).high_watermark(3, 5);
        assert_eq!(
            fixture.verdicts().iter().any(|(_, claim)| claim.starts_with("quorum-logs-equal/logs-differ")),
            differs
        );
    }
}

#[test]
fn a_commit_on_a_single_disk_is_found() {
    let mut fixture = QuorumFixture::new();
    fixture.append(1, 0, 0, 1, 10).append(2, 0, 0, 1, 10).flush(1, 1).high_watermark(1, 1);
    assert_eq!(fixture.verdicts(), [("C-RAFT-DUR", "quorum-durable/not-on-majority".to_owned())]);
}

#[test]
fn a_commit_lost_by_a_majority_is_found() {
    let mut fixture = QuorumFixture::committed();
    fixture.emit(2, Observation::QuorumOpened { start: Offset(0), end: Offset(1) });
    assert_eq!(fixture.verdicts(), [("C-RAFT-DUR", "quorum-durable/not-on-majority".to_owned())]);
}

#[test]
fn a_high_watermark_above_most_logs_is_found() {
    let mut fixture = QuorumFixture::committed();
    fixture.append(1, 5, 9, 1, 20).flush(1, 10).high_watermark(1, 10);
    let ids: Vec<&str> = fixture.verdicts().into_iter().map(|(id, _)| id).collect();
    assert_eq!(ids, ["C-RAFT-HW", "C-RAFT-DUR"]);
}

#[test]
fn a_high_watermark_counting_an_older_epoch_is_found() {
    let mut fixture = QuorumFixture::committed();
    for node in [1, 2] {
        fixture.append(node, 5, 5, 1, 20).flush(node, 6);
    }
    fixture.state(2, QuorumRole::Leader, 2, 2, -1).high_watermark(2, 6);
    let claim = "quorum-high-watermark/older-epoch";
    assert_eq!(fixture.verdicts(), [("C-RAFT-HW", claim.to_owned())]);
    for node in [1, 2] {
        fixture.append(node, 6, 6, 2, 21).flush(node, 7);
    }
    fixture.high_watermark(2, 7);
    assert_eq!(fixture.verdicts(), [], "with a batch of its own epoch the older one is committed too");
}

#[test]
fn a_decreasing_high_watermark_is_found() {
    let mut fixture = QuorumFixture::committed();
    fixture.high_watermark(1, 1);
    assert_eq!(fixture.verdicts(), [("C-RAFT-HW", "quorum-high-watermark/back".to_owned())]);
}

/// The bytes of a batch whose records are never read.
fn bytes(base: i64, count: i32, epoch: i32) -> (Vec<u8>, u32) {
    let mut body = vec![0, 0];
    body.extend((count - 1).to_be_bytes());
    body.extend([7; 30]);
    let crc = crc32c::crc32c(&body);
    let mut out = base.to_be_bytes().to_vec();
    out.extend((body.len() as i32 + 9).to_be_bytes());
    out.extend(epoch.to_be_bytes());
    out.push(2);
    out.extend(crc.to_be_bytes());
    out.extend(body);
    (out, crc)
}

#[test]
fn a_commit_missing_from_the_final_disks_is_found() {
    let (batch, crc) = bytes(0, 3, 1);
    let disk = |node: i32, content: &[u8]| HostDisk {
        host: Arc::from(format!("c{node}")),
        node: NodeId(node),
        files: [("d/__cluster_metadata-0/00000000000000000000.log".to_owned(), Chunks::from(content.to_vec()))].into(),
        damage: Vec::new(),
    };
    let run = |disks: Vec<HostDisk>| {
        let mut fixture = QuorumFixture::new();
        for node in [1, 2] {
            fixture.append(node, 0, 2, 1, crc).flush(node, 3);
        }
        fixture.high_watermark(1, 3);
        fixture.run.disks = disks;
        fixture.verdicts()
    };
    assert_eq!(run(vec![disk(1, &batch), disk(2, &batch), disk(3, &[])]), []);
    let torn = &batch[..batch.len() - 1];
    let claim = "quorum-durable/missing-at-end";
    assert_eq!(run(vec![disk(1, &batch), disk(2, torn), disk(3, &[])]), [("C-RAFT-DUR", claim.to_owned())]);
}

const DIRECTORY: Uuid = Uuid::from_halves(7, 7);

impl QuorumFixture {
    fn fact(&mut self, node: i32, what: Fact) -> &mut Self {
        let fact = StampedFact::new(self.next, self.next, Arc::from(format!("c{node}")), NodeId(node), what);
        self.auditor.observe_fact(fact);
        self
    }

    /// Node 1 names these voters, and the record is durable on the nodes `on`.
    fn names(&mut self, epoch: i32, base: i64, ids: &[i32], on: &[i32]) -> &mut Self {
        let voters = || ids.iter().map(|id| (NodeId(*id), DIRECTORY)).collect();
        self.fact(1, Fact::VotersAdopted { directory: DIRECTORY, voters: voters() });
        self.fact(1, Fact::VotersWritten { epoch: LeaderEpoch(epoch), base: Offset(base), voters: voters() });
        for node in on {
            self.append(*node, base, base, epoch, 10).flush(*node, base + 1);
        }
        self
    }
}

/// What is found in a failure timeline that begins with three committed voters.
fn claims_after(story: impl Fn(&mut QuorumFixture) -> &mut QuorumFixture) -> Vec<String> {
    let mut fixture = QuorumFixture::new();
    fixture.state(1, QuorumRole::Leader, 1, 1, -1).names(1, 0, &[1, 2, 3], &[1, 2, 3]).high_watermark(1, 1);
    story(&mut fixture).verdicts().into_iter().map(|(_, claim)| claim).collect()
}

#[test]
fn a_majority_is_one_of_the_voters_in_force() {
    assert!(claims_after(|it| it.names(1, 1, &[1, 2], &[1, 2]).high_watermark(1, 2)).is_empty());
    assert_eq!(claims_after(|it| it.names(1, 1, &[1, 2], &[1, 3]).high_watermark(1, 2)).len(), 2);
    let replaced = || Fact::VotersAdopted { directory: Uuid::from_halves(8, 8), voters: [].into() };
    assert_eq!(claims_after(|it| it.fact(2, replaced()).names(1, 1, &[1, 2], &[1, 2]).high_watermark(1, 2)).len(), 2);
}

#[test]
fn voters_that_change_too_fast_are_found() {
    assert_eq!(claims_after(|it| it.names(1, 1, &[1], &[1])), ["one-quorum-leader/two-changes"]);
    assert_eq!(
        claims_after(|it| it.names(1, 1, &[1, 2], &[1]).names(1, 2, &[1], &[1])),
        ["one-quorum-leader/overlapping-changes"]
    );
    assert_eq!(claims_after(|it| it.names(2, 1, &[1, 2], &[1])), ["one-quorum-leader/other-voters"]);
}

#[test]
fn a_change_is_confirmed_only_after_its_commit() {
    let confirmed = || Fact::VoterChangeConfirmed { node: NodeId(3), directory: DIRECTORY, is_added: false };
    assert!(claims_after(|it| it.names(1, 1, &[1, 2], &[1, 2]).high_watermark(1, 2).fact(-1, confirmed())).is_empty());
    assert_eq!(
        claims_after(|it| it.names(1, 1, &[1, 2], &[1, 2]).fact(-1, confirmed())),
        ["one-quorum-leader/change-not-committed"]
    );
}
