//! C-EPOCH finds each violation, and reports no sound log.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::*;
use crate::disk::producers::Producers;
use crate::tests::{claim, orders, takes_role};

/// Events of node 1 and the time of the next one.
#[derive(Default)]
struct EpochFixture(Epochs, u64);

impl EpochFixture {
    fn emit(&mut self, what: Observation) -> &mut Self {
        self.1 += 1;
        let event = Stamped { id: self.1, at_ns: self.1, host: Arc::from("b1"), node: NodeId(1), cause: 0, what };
        self.0.observe(&event);
        self
    }

    fn append(&mut self, base: i64, last: i64, epoch: i32) -> &mut Self {
        let partition = orders();
        let base = Offset(base);
        let last = Offset(last);
        let leader_epoch = LeaderEpoch(epoch);
        self.emit(Observation::Appended { partition, base, last, leader_epoch, crc: 0, producer: None })
    }

    fn role(&mut self, role: ReplicaRole, epoch: i32, start: i64) -> &mut Self {
        self.emit(takes_role(orders(), role, LeaderEpoch(epoch), Offset(start)))
    }

    fn answered(&mut self, asked: i32, epoch: i32, end: i64) -> &mut Self {
        let asked = LeaderEpoch(asked);
        let epoch = LeaderEpoch(epoch);
        let end = Offset(end);
        self.emit(Observation::EpochEnd { partition: orders(), asked, epoch, end })
    }

    fn violated_rule(&mut self) -> Option<String> {
        claim(self.0.tally.verdict("nothing"))
    }
}

/// Offsets 0 to 4 are in epoch 1 and 5 to 9 in epoch 3. From offset 10 on this node leads epoch 5.
fn leader() -> EpochFixture {
    let mut fixture = EpochFixture::default();
    fixture.role(ReplicaRole::Follower, 3, 0).append(0, 4, 1).append(5, 9, 3).role(ReplicaRole::Leader, 5, 10);
    fixture
}

#[test]
fn rising_epochs_are_accepted() {
    let mut fixture = leader();
    fixture.append(10, 12, 5).answered(3, 3, 10).answered(2, 1, 5).answered(5, 5, 13).answered(4, 3, 10);
    assert_eq!(fixture.violated_rule(), None);
}

#[test]
fn a_batch_with_an_impossible_epoch_is_found() {
    let wrong = "epoch-cache-sound/epoch-of-batch";
    assert_eq!(leader().append(10, 10, 2).violated_rule().as_deref(), Some(wrong));
    assert_eq!(leader().append(10, 10, 6).violated_rule().as_deref(), Some(wrong));
    let mut cut = leader();
    let partition = orders();
    let from = Offset(10);
    let to = Offset(5);
    cut.emit(Observation::Truncated { partition, from, to, leader_epoch: LeaderEpoch(5) }).append(5, 6, 2);
    assert_eq!(cut.violated_rule(), None, "what was above has been cut");
}

#[test]
fn a_leader_with_a_wrong_epoch_start_is_found() {
    let wrong = "epoch-cache-sound/start-of-epoch";
    let lead = |epoch, start| {
        let mut fixture = EpochFixture::default();
        fixture.role(ReplicaRole::Follower, 3, 0).append(0, 4, 3).role(ReplicaRole::Leader, epoch, start);
        fixture.violated_rule()
    };
    assert_eq!(lead(4, 5), None);
    assert_eq!(lead(4, 4).as_deref(), Some(wrong));
    assert_eq!(lead(4, 6).as_deref(), Some(wrong));
    assert_eq!(lead(3, 5).as_deref(), Some(wrong));
}

#[test]
fn a_wrong_end_of_an_epoch_is_found() {
    let wrong = "epoch-cache-sound/end-of-epoch";
    for (asked, epoch, end) in [(3, 3, 9), (2, 2, 5), (2, 3, 10), (1, 1, 10), (5, 5, 9)] {
        assert_eq!(
            leader().answered(asked, epoch, end).violated_rule().as_deref(),
            Some(wrong),
            "{asked} {epoch} {end}"
        );
    }
    let mut unseen = leader();
    unseen.emit(Observation::LogOpened {
        partition: orders(),
        start: Offset(0),
        end: Offset(20),
        clean: false,
        producers: Vec::new(),
    });
    unseen.role(ReplicaRole::Leader, 7, 20).answered(3, 3, 9);
    assert_eq!(unseen.violated_rule(), None, "what is in the log is not known");
}

/// Batches of five records each: (base, epoch).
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

const BATCHES: [(i64, i32); 4] = [(0, 1), (5, 1), (10, 3), (15, 4)];

/// The verdict on a file with this recovery point, before a start or at the end.
fn file(text: &str, point: i64, at_end: bool) -> Option<String> {
    let mut files = BTreeMap::new();
    files.insert("orders-0/leader-epoch-checkpoint".to_owned(), Chunks::from(text.as_bytes().to_vec()));
    let points = format!("0\n2\nother-topic 0 99\norders 0 {point}\n");
    files.insert("recovery-point-offset-checkpoint".to_owned(), Chunks::from(points.into_bytes()));
    let disk = HostDisk { host: Arc::from("b1"), node: NodeId(1), files, damage: Vec::new() };
    let mut epochs = Epochs::default();
    if at_end {
        epochs.at_end(&disk, &[log(&BATCHES)]);
    } else {
        epochs.before_start(&disk, &[log(&BATCHES)]);
    }
    claim(epochs.tally.verdict("nothing"))
}

#[test]
fn a_correct_or_correctable_epoch_file_is_accepted() {
    assert_eq!(file("0\n3\n1 0\n3 10\n4 15\n", 20, true), None);
    assert_eq!(file("0\n4\n1 0\n3 10\n4 15\n6 20\n", 20, true), None, "an epoch that nothing was written in yet");
    assert_eq!(file("0\n2\n1 0\n3 10\n", 15, true), None, "the last epoch is above the recovery point");
    assert_eq!(file("0\n2\n1 0\n2 10\n", 10, true), None, "what was cut and written anew is above the recovery point");
    assert_eq!(file("0\n1\n3 10\n", 20, false), None, "without a beginning it is made anew");
    assert_eq!(file("0\n3\n1 0\n3 1", 20, false), None, "torn, it is made anew");
}

#[test]
fn an_epoch_file_beyond_correction_is_found() {
    let wrong = "epoch-cache-sound/file-differs";
    for at_end in [false, true] {
        assert_eq!(file("0\n2\n1 0\n3 10\n", 20, at_end).as_deref(), Some(wrong), "an epoch is missing");
        assert_eq!(file("0\n3\n1 0\n2 10\n4 15\n", 15, at_end).as_deref(), Some(wrong), "another epoch");
        assert_eq!(file("0\n3\n1 0\n3 5\n4 15\n", 15, at_end).as_deref(), Some(wrong), "it begins elsewhere");
        assert_eq!(file("0\n4\n1 0\n2 9\n3 10\n4 15\n", 20, at_end).as_deref(), Some(wrong), "one too many");
    }
}

#[test]
fn an_unordered_or_torn_epoch_file_is_found() {
    let wrong = "epoch-cache-sound/file-unreadable";
    for text in [
        "0\n2\n1 0\n1 10\n",
        "0\n2\n3 0\n1 10\n",
        "0\n2\n1 10\n3 10\n",
        "0\n3\n1 0\n3 10\n",
        "1\n1\n1 0\n",
        "0\n1\nx\n",
    ] {
        assert_eq!(file(text, 0, true).as_deref(), Some(wrong), "{text:?}");
    }
}
