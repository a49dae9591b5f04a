//! Tests that C-EPOCH reports each violation, and accepts correct logs.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::*;
use crate::disk::producers::Producers;
use crate::tests::{orders, role_event, violated_rule_or_reason};

/// Feeds events of node 1 to the checker.
#[derive(Default)]
struct EpochFixture {
    checker: Epochs,
    /// The id and time of the last event.
    clock: u64,
}

impl EpochFixture {
    fn emit(&mut self, what: Observation) -> &mut Self {
        self.clock += 1;
        let event =
            Stamped { id: self.clock, at_ns: self.clock, host: Arc::from("b1"), node: NodeId(1), cause: 0, what };
        self.checker.observe(&event, false);
        self
    }

    /// The replica appends a batch with these offsets and this leader epoch.
    fn append(&mut self, offsets: RangeInclusive<i64>, epoch: i32) -> &mut Self {
        let partition = orders();
        let base = Offset(*offsets.start());
        let last = Offset(*offsets.end());
        let leader_epoch = LeaderEpoch(epoch);
        self.emit(Observation::Appended { partition, base, last, leader_epoch, crc: 0, producer: None })
    }

    /// The replica takes a role in a leader epoch, which starts at the offset `start`.
    fn role(&mut self, role: ReplicaRole, epoch: i32, start: i64) -> &mut Self {
        self.emit(role_event(orders(), role, LeaderEpoch(epoch), Offset(start)))
    }

    /// The leader is asked for the end of the epoch `asked`, and responds that `epoch` ends at the offset `end`.
    fn report_epoch_end(&mut self, asked: i32, epoch: i32, end: i64) -> &mut Self {
        let asked = LeaderEpoch(asked);
        let epoch = LeaderEpoch(epoch);
        let end = Offset(end);
        self.emit(Observation::EpochEnd { partition: orders(), asked, epoch, end })
    }

    fn violated_rule(&mut self) -> Option<String> {
        violated_rule_or_reason(self.checker.tally.take_judgement("nothing"))
    }
}

/// A log with offsets 0 to 4 in epoch 1 and offsets 5 to 9 in epoch 3. The node leads epoch 5, which starts at offset
/// 10.
fn leader() -> EpochFixture {
    let mut fixture = EpochFixture::default();
    fixture.role(ReplicaRole::Follower, 3, 0).append(0..=4, 1).append(5..=9, 3).role(ReplicaRole::Leader, 5, 10);
    fixture
}

#[test]
fn rising_epochs_and_correct_epoch_end_offsets_are_accepted() {
    let mut fixture = leader();
    fixture.append(10..=12, 5);
    for (asked, epoch, end) in [(3, 3, 10), (2, 1, 5), (5, 5, 13), (4, 3, 10)] {
        fixture.report_epoch_end(asked, epoch, end);
    }
    assert_eq!(fixture.violated_rule(), None);
}

#[test]
fn a_batch_epoch_below_the_previous_batch_or_above_the_leader_epoch_is_a_violation() {
    let expected_rule = "epoch-cache-sound/epoch-of-batch";
    assert_eq!(leader().append(10..=10, 2).violated_rule().as_deref(), Some(expected_rule));
    assert_eq!(leader().append(10..=10, 6).violated_rule().as_deref(), Some(expected_rule));

    let mut truncated = leader();
    let partition = orders();
    let from = Offset(10);
    let to = Offset(5);
    truncated.emit(Observation::Truncated { partition, from, to, leader_epoch: LeaderEpoch(5) }).append(5..=6, 2);
    assert_eq!(truncated.violated_rule(), None, "the batches of the higher epoch were truncated");
}

#[test]
fn a_new_leader_epoch_must_be_the_highest_and_start_at_the_log_end_offset() {
    let expected_rule = "epoch-cache-sound/start-of-epoch";
    // The log ends at offset 5 in epoch 3. The replica then becomes the leader of `epoch`, starting at `start`.
    let become_leader = |epoch, start| {
        let mut fixture = EpochFixture::default();
        fixture.role(ReplicaRole::Follower, 3, 0).append(0..=4, 3).role(ReplicaRole::Leader, epoch, start);
        fixture.violated_rule()
    };
    assert_eq!(become_leader(4, 5), None);
    assert_eq!(become_leader(4, 4).as_deref(), Some(expected_rule));
    assert_eq!(become_leader(4, 6).as_deref(), Some(expected_rule));
    assert_eq!(become_leader(3, 5).as_deref(), Some(expected_rule));
}

#[test]
fn reporting_a_wrong_end_offset_for_an_epoch_is_a_violation() {
    let expected_rule = "epoch-cache-sound/end-of-epoch";
    for (asked, epoch, end) in [(3, 3, 9), (2, 2, 5), (2, 3, 10), (1, 1, 10), (5, 5, 9)] {
        assert_eq!(
            leader().report_epoch_end(asked, epoch, end).violated_rule().as_deref(),
            Some(expected_rule),
            "{asked} {epoch} {end}"
        );
    }

    let mut unseen = leader();
    unseen.emit(Observation::LogOpened {
        partition: orders(),
        start: Offset(0),
        end: Offset(20),
        clean: false,
        producers: Some(Vec::new()),
    });
    unseen.role(ReplicaRole::Leader, 7, 20).report_epoch_end(3, 3, 9);
    assert_eq!(unseen.violated_rule(), None, "the log has batches whose epochs are not known");
}

/// A log on disk with batches of five records, given as (base offset, leader epoch).
fn log(batches: &[(i64, i32)]) -> ReplicaLog {
    let batch = |(base, epoch): &(i64, i32)| DiskBatch {
        newest: 0,
        base: Offset(*base),
        last: Offset(base + 4),
        epoch: LeaderEpoch(*epoch),
        crc: 0,
        size: 100,
    };
    let end = batches.last().map_or(0, |(base, _)| base + 5);
    ReplicaLog {
        partition: orders(),
        dir: "orders-0".to_owned(),
        first: Offset(0),
        end: Offset(end),
        batches: batches.iter().map(batch).collect(),
        segments: Vec::new(),
        stray: None,
        wrong_index: Vec::new(),
        compacted: false,
        swapped: Default::default(),
        producers: Producers::default(),
        wrong_snapshot: None,
    }
}

/// The log in the tests of epoch files: epoch 1 starts at offset 0, epoch 3 at 10 and epoch 4 at 15. The log ends at
/// 20.
const BATCHES: [(i64, i32); 4] = [(0, 1), (5, 1), (10, 3), (15, 4)];

/// When the checker reads the disk.
#[derive(Clone, Copy)]
enum Moment {
    BeforeStart,
    AtEnd,
}
use Moment::{AtEnd, BeforeStart};

/// Returns the rule that a `leader-epoch-checkpoint` with this text violates for the log [`BATCHES`].
fn check_file(text: &str, recovery_point: i64, moment: Moment) -> Option<String> {
    let mut files = BTreeMap::new();
    files.insert("orders-0/leader-epoch-checkpoint".to_owned(), Chunks::from(text.as_bytes().to_vec()));
    let points = format!("0\n2\nother-topic 0 99\norders 0 {recovery_point}\n");
    files.insert("recovery-point-offset-checkpoint".to_owned(), Chunks::from(points.into_bytes()));
    let disk = HostDisk { host: Arc::from("b1"), node: NodeId(1), files, damage: Vec::new() };
    let mut epochs = Epochs::default();
    match moment {
        AtEnd => epochs.at_end(&disk, &[log(&BATCHES)]),
        BeforeStart => epochs.before_start(&disk, &[log(&BATCHES)]),
    }
    violated_rule_or_reason(epochs.tally.take_judgement("nothing"))
}

#[test]
fn an_epoch_file_that_is_correct_or_that_recovery_corrects_is_accepted() {
    assert_eq!(check_file("0\n3\n1 0\n3 10\n4 15\n", 20, AtEnd), None);
    assert_eq!(check_file("0\n4\n1 0\n3 10\n4 15\n6 20\n", 20, AtEnd), None, "epoch 6 has no batch yet");
    assert_eq!(check_file("0\n2\n1 0\n3 10\n", 15, AtEnd), None, "the missing epoch is above the recovery point");
    assert_eq!(check_file("0\n2\n1 0\n2 10\n", 10, AtEnd), None, "the stale epoch is above the recovery point");
    assert_eq!(check_file("0\n1\n3 10\n", 20, BeforeStart), None, "a file without the first epoch is rebuilt");
    assert_eq!(check_file("0\n3\n1 0\n3 1", 20, BeforeStart), None, "a torn file is rebuilt");
}

#[test]
fn an_epoch_file_that_is_wrong_below_the_recovery_point_is_a_violation() {
    let expected_rule = Some("epoch-cache-sound/file-differs");
    for moment in [BeforeStart, AtEnd] {
        assert_eq!(check_file("0\n2\n1 0\n3 10\n", 20, moment).as_deref(), expected_rule, "epoch 4 is missing");
        assert_eq!(check_file("0\n3\n1 0\n2 10\n4 15\n", 15, moment).as_deref(), expected_rule, "epoch 2 instead of 3");
        assert_eq!(
            check_file("0\n3\n1 0\n3 5\n4 15\n", 15, moment).as_deref(),
            expected_rule,
            "epoch 3 starts too early"
        );
        assert_eq!(
            check_file("0\n4\n1 0\n2 9\n3 10\n4 15\n", 20, moment).as_deref(),
            expected_rule,
            "epoch 2 has no batch"
        );
    }
}

#[test]
fn an_unordered_or_malformed_epoch_file_at_the_end_of_a_run_is_a_violation() {
    let expected_rule = "epoch-cache-sound/file-unreadable";
    for text in [
        "0\n2\n1 0\n1 10\n",  // an epoch repeats
        "0\n2\n3 0\n1 10\n",  // the epochs decrease
        "0\n2\n1 10\n3 10\n", // a start offset repeats
        "0\n3\n1 0\n3 10\n",  // an entry is missing
        "1\n1\n1 0\n",        // the version is unknown
        "0\n1\nx\n",          // an entry is not two numbers
    ] {
        assert_eq!(check_file(text, 0, AtEnd).as_deref(), Some(expected_rule), "{text:?}");
    }
}
