//! Both checkers find each breach, and accept what Kafka allows.

use history::{PartitionRead, SendOutcome, Value};
use protocol::LeaderEpoch;
use protocol::run_time::SECOND;
use runtime::observation::ReplicaRole;

use super::*;
use crate::tests::{StreamFixture, orders};

/// A run of 60 s in a topic that keeps tombstones for 10 s. The sends are (key, offset, whether it is a tombstone, time
/// in seconds), and `left` are the offsets that the final read-back finds.
fn run(sends: &[(u64, i64, bool, u64)], left: &[i64]) -> StreamFixture {
    let mut fixture = StreamFixture::compacted(10_000);
    fixture.run.ended_ns = 60 * SECOND;
    fixture.run.history.loads[0].idempotent = true;
    for (id, (key, offset, is_tombstone, at)) in (0..).zip(sends) {
        fixture.acknowledged(id, *offset);
        fixture.run.history.sends.change(id as usize, |send| {
            send.key = Some(*key);
            send.is_tombstone = *is_tombstone;
            send.sent_ns = at * SECOND;
        });
    }
    let send_at = |offset: &i64| sends.iter().position(|(_, at, ..)| at == offset).expect("a send") as u64;
    let records = left.iter().map(|offset| (Offset(*offset), Value::Of(send_at(offset)))).collect();
    let read = PartitionRead { records, ..PartitionRead::new(Offset::ZERO, Offset(100)) };
    fixture.run.read_back.partitions.insert(orders(), read);
    fixture
}

#[test]
fn the_last_record_of_each_key_stays() {
    let sends = [(1, 0, false, 1), (2, 1, false, 1), (1, 2, false, 2)];
    for id in ["C-CMP-KEY", "C-ACK", "C-CONT"] {
        assert_eq!(run(&sends, &[1, 2]).claim(id), None, "{id}");
        assert_eq!(run(&sends, &[0, 1, 2]).claim(id), None, "{id}: nothing need be compacted");
    }
    for left in [&[0, 1][..], &[0, 2], &[]] {
        let claim = run(&sends, left).claim("C-CMP-KEY");
        assert_eq!(claim.as_deref(), Some("the last record of a key is gone"), "{left:?}");
    }
    assert_eq!(
        run(&sends, &[2]).claim("C-ACK").as_deref(),
        Some("an acknowledged record is gone"),
        "no other has key 2"
    );
}

#[test]
fn an_unacknowledged_record_must_be_there_to_replace_another() {
    let story = |left: &[i64]| {
        let mut fixture = run(&[(1, 0, false, 1), (1, 1, false, 2)], left);
        fixture.run.history.sends.change(1, |send| send.outcome = SendOutcome::Unknown(7));
        fixture.claim("C-CMP-KEY")
    };
    assert_eq!(story(&[1]), None);
    assert_eq!(story(&[]).as_deref(), Some("the last record of a key is gone"));
}

#[test]
fn tombstones_stay_for_their_time() {
    let story =
        |at, left: &[i64]| run(&[(1, 0, false, 1), (1, 1, true, at), (2, 2, false, 3)], left).claim("C-CMP-TOMB");
    assert_eq!(story(55, &[1, 2]), None);
    assert_eq!(story(55, &[2]).as_deref(), Some("a tombstone is gone before its time"));
    assert_eq!(story(20, &[2]), None, "its time is over");
    assert_eq!(story(20, &[0, 2]).as_deref(), Some("a deleted key has its old value again"));
}

#[test]
fn a_replica_may_miss_a_tombstone_that_is_gone() {
    let story = |at: u64| {
        let mut fixture = run(&[(1, 0, false, 1), (1, 1, true, 20), (2, 2, false, 3)], &[0, 2]);
        fixture.next = at * SECOND;
        let base = Offset(1);
        let last = Offset(2);
        let leader_epoch = LeaderEpoch(1);
        fixture
            .emit(3, Observation::Appended { partition: orders(), base, last, leader_epoch, crc: 7, producer: None });
        fixture.claim("C-CMP-TOMB")
    };
    assert_eq!(story(25).as_deref(), Some("a deleted key has its old value again"));
    assert_eq!(story(31), None);
}

#[test]
fn only_committed_records_are_compacted() {
    let story = |end: i64| {
        let mut fixture = StreamFixture::compacted(10_000);
        fixture.high_watermark(1, ReplicaRole::Leader, 1, 5, &[1, 2]);
        fixture.emit(2, Observation::LogCleaned { partition: orders(), end: Offset(end) });
        fixture.claim("C-CMP-KEY")
    };
    assert_eq!(story(5), None);
    assert_eq!(story(6).as_deref(), Some("a log was compacted above the high watermark"));
}

#[test]
fn a_marker_is_a_late_copy_only_on_the_replica_that_got_it_behind_a_cleaning() {
    let is_late = |cleaned: i64, judged_node: i32| {
        let mut memory = Memory { setup: StreamFixture::compacted(10_000).run.setup, ..Memory::default() };
        let mut emit = |node: i32, what: Observation| {
            memory.observe(&Stamped { id: 1, at_ns: 1, host: "b".into(), node: NodeId(node), cause: 0, what });
        };
        emit(1, Observation::LogCleaned { partition: orders(), end: Offset(cleaned) });
        let at = Offset(5);
        let leader_epoch = LeaderEpoch(1);
        emit(
            2,
            Observation::Appended { partition: orders(), base: at, last: at, leader_epoch, crc: 7, producer: None },
        );
        let disk = HostDisk { host: "b".into(), node: NodeId(judged_node), files: BTreeMap::new(), damage: Vec::new() };
        memory.is_late_copy(&disk, &orders(), at)
    };
    assert!(is_late(6, 2));
    assert!(!is_late(5, 2), "no cleaning had passed it");
    assert!(!is_late(6, 3), "another replica has copied it");
}
