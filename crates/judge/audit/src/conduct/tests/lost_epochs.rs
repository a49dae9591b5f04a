//! A refusal is excused only by the loss of the very epoch that the partition keeps.

use std::time::Duration;

use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::TransactionLogValue;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Bytes, LeaderEpoch, Monotonic, Now, Offset, Timestamp, TopicPartition, versioned};
use runtime::observation::{ProducerBatch, ReplicaRole};
use runtime::surprise::Excuse;
use runtime::{CoordinatorStep, Fact, Observation};

use super::{MILLISECOND, Scene, partition};

const BEHIND: Excuse = Excuse::EpochBehind { partition: Some(0), producer: (7, 4) };
const REUSED: Excuse = Excuse::EpochReused { partition: Some(0), producer: (7, 5) };

/// The producers and epochs of the states that b1 commits to the log of transactions.
const STATES: [(i64, i16); 4] = [(7, 4), (7, 5), (7, 5), (8, 5)];

/// A partition gets a batch in epoch 5 of producer 7. At 900 ms b2 becomes the coordinator.
struct Case {
    partition: TopicPartition,
    batch_ms: u64,
    base_sequence: i32,
    /// How many of `STATES` b2 has.
    copied: i64,
    /// The epochs of producer 7 that b2 gives out.
    given: &'static [i16],
}

fn usual() -> Case {
    Case { partition: partition(), batch_ms: 800, base_sequence: 0, copied: 0, given: &[4, 5] }
}

fn log() -> TopicPartition {
    TopicPartition::new(TRANSACTIONS_TOPIC, 0)
}

fn appended(partition: TopicPartition, base: i64, producer: Option<ProducerBatch>) -> Observation {
    let base = Offset(base);
    Observation::Appended { partition, base, last: base, leader_epoch: LeaderEpoch(0), crc: 0, producer }
}

impl Scene {
    fn marks(self, ms: u64, base: i64, id: i64) -> Self {
        self.event(ms, 1, appended(partition(), base, Some(ProducerBatch { id, epoch: 6, base_sequence: -1 })))
    }

    fn coordinates(self, ms: u64, step: CoordinatorStep) -> Self {
        let now = Now { mono: Monotonic(ms * MILLISECOND), wall: Timestamp(0) };
        self.fact(ms, Fact::Coordinator { partition: log(), now, step })
    }

    fn writes(self, ms: u64, base: i64, epoch: i32, (producer_id, producer_epoch): (i64, i16)) -> Self {
        let state = TransactionLogValue { producer_id, producer_epoch, ..Default::default() };
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(Timestamp(0), Some(Bytes::from_static(b"\0\0\0\x01t")), versioned::write(&state, 0).ok(), &[]);
        let base = Offset(base);
        let epoch = LeaderEpoch(epoch);
        self.coordinates(ms, CoordinatorStep::Wrote { base, epoch, batch: batch.build().unwrap() })
    }
}

impl Case {
    fn scene(self) -> Scene {
        let lifetime = Duration::from_secs(60);
        let began = CoordinatorStep::Began { epoch: LeaderEpoch(0), lifetime, interval: lifetime };
        let mut scene = Scene::new().leads_in(log(), 0, 1, 0, (0, 0)).coordinates(0, began);
        for (base, state) in (0..).zip(STATES) {
            scene = scene.writes(100, base, 0, state).event(100, 1, appended(log(), base, None));
            if base < self.copied {
                scene = scene.event(100, 2, appended(log(), base, None));
            }
        }
        let committed = Observation::HighWatermark {
            partition: log(),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(0),
            from: Offset(0),
            to: Offset(4),
            maximal_isr: Vec::new(),
            committed_isr: Vec::new(),
            min_isr: 1,
        };
        let batch = ProducerBatch { id: 7, epoch: 5, base_sequence: self.base_sequence };
        scene = scene.event(100, 1, committed).event(self.batch_ms, 1, appended(self.partition, 10, Some(batch)));
        scene = scene.leads_in(log(), 900, 2, 1, (self.copied, self.copied));
        (self.copied..).zip(self.given).fold(scene, |scene, (base, epoch)| scene.writes(910, base, 1, (7, *epoch)))
    }

    fn excuses(self, excuse: Excuse) -> bool {
        self.scene().excuses(excuse, 1)
    }
}

#[test]
fn the_loss_must_take_the_record_that_gave_out_the_kept_epoch() {
    for excuse in [BEHIND, REUSED] {
        let excused = [0, 1, 2, 3, 4].map(|copied| Case { copied, ..usual() }.excuses(excuse));
        assert_eq!(excused, [true, true, false, false, false]);
    }
}

#[test]
fn the_refused_epoch_must_be_given_out_after_the_loss() {
    let excused = |given| [BEHIND, REUSED].map(|excuse| Case { given, ..usual() }.excuses(excuse));
    assert_eq!([excused(&[4]), excused(&[5])], [[true, false], [false, true]]);
}

#[test]
fn the_partition_must_still_have_the_batch_from_before_the_loss() {
    for excuse in [BEHIND, REUSED] {
        assert!(!Case { batch_ms: 901, ..usual() }.excuses(excuse));
        assert!(usual().scene().leads(950, 2, 1, (10, 11)).excuses(excuse, 2));
        assert!(!usual().scene().leads(950, 2, 1, (10, 10)).excuses(excuse, 2));
    }
}

#[test]
fn the_batch_must_conflict_with_the_refused_one() {
    for (partition, producer) in [(Some(0), (7, 5)), (Some(0), (8, 4)), (Some(1), (7, 4))] {
        assert!(!usual().excuses(Excuse::EpochBehind { partition, producer }));
    }
    assert!(!usual().excuses(Excuse::EpochReused { partition: Some(0), producer: (7, 4) }));
    // A marker fences, but uses no sequence number.
    assert_eq!([BEHIND, REUSED].map(|excuse| Case { base_sequence: -1, ..usual() }.excuses(excuse)), [true, false]);
}

#[test]
fn refused_offsets_need_the_batch_in_the_partition_of_their_group() {
    let of_offsets = Excuse::EpochBehind { partition: None, producer: (7, 4) };
    let case = || Case { partition: TopicPartition::new(OFFSETS_TOPIC, 0), ..usual() };
    assert!(case().excuses(of_offsets));
    assert!(!Case { copied: 2, ..case() }.excuses(of_offsets));
    assert!(!case().excuses(BEHIND));
    assert!(!usual().excuses(of_offsets));
}

#[test]
fn a_repetition_has_the_offset_of_the_kept_batch() {
    let at = |offset| Excuse::EpochRepeated { partition: 0, producer: (7, 5), offset };
    assert_eq!([9, 10, 11].map(|offset| usual().excuses(at(offset))), [false, true, false]);
    assert!(!Case { copied: 2, ..usual() }.excuses(at(10)));
}

#[test]
fn the_lost_epoch_must_be_open_in_each_partition() {
    let open = |partitions| Excuse::EpochOpen { partitions, producer: (7, 5) };
    let excused = [[true, false], [true, true], [false, false]].map(|it| usual().excuses(open(it)));
    assert_eq!(excused, [true, false, false]);
    let excuse = open([true, false]);
    assert!(!Case { copied: 2, ..usual() }.excuses(excuse));
    let marked = |base, id| usual().scene().marks(920, base, id);
    assert!(!marked(11, 7).excuses(excuse, 1));
    assert!(marked(9, 7).excuses(excuse, 1));
    assert!(marked(11, 8).excuses(excuse, 1));
    assert!(marked(11, 7).leads(950, 2, 1, (10, 11)).excuses(excuse, 2));
}

#[test]
fn a_lost_marker_must_be_a_committed_one_behind_the_kept_batch() {
    let lost = |epoch| Excuse::MarkerLost { partition: 0, producer: (7, epoch) };
    let batch = || appended(partition(), 10, Some(ProducerBatch { id: 7, epoch: 5, base_sequence: 0 }));
    let scene = |id, committed, end| {
        let marked = Scene::new().event(100, 1, batch()).marks(200, 11, id);
        marked.leads(300, 1, 0, (committed, 12)).leads(400, 2, 1, (end, end))
    };
    assert_eq!([10, 11, 12].map(|end| scene(7, 12, end).excuses(lost(5), 2)), [false, true, false]);
    assert!(!scene(7, 12, 11).excuses(lost(4), 2));
    assert!(!scene(7, 11, 11).excuses(lost(5), 2));
    assert!(!scene(8, 12, 11).excuses(lost(5), 2));
    assert!(!scene(7, 12, 11).marks(500, 11, 7).excuses(lost(5), 2));
    assert!(!scene(7, 12, 10).event(500, 2, batch()).excuses(lost(5), 2));
}
