//! Both checkers find each violation, and accept what Kafka allows.

use std::collections::BTreeMap;

use history::{PartitionRead, SendOutcome, Value};
use protocol::batch::ControlRecord;
use protocol::messages::EndTxnMarker;
use protocol::run_time::SECOND;
use protocol::{LeaderEpoch, Timestamp};
use runtime::observation::ReplicaRole;

use super::*;
use crate::tests::rig::Rig;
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
        assert_eq!(run(&sends, &[1, 2]).violated_rule(id), None, "{id}");
        assert_eq!(run(&sends, &[0, 1, 2]).violated_rule(id), None, "{id}: nothing need be compacted");
    }
    for left in [&[0, 1][..], &[0, 2], &[]] {
        let claim = run(&sends, left).violated_rule("C-CMP-KEY");
        assert_eq!(claim.as_deref(), Some("compaction-keeps-last/last-record-gone"), "{left:?}");
    }
    assert_eq!(run(&sends, &[2]).violated_rule("C-ACK").as_deref(), Some("acked-durable/gone"), "no other has key 2");
}

#[test]
fn an_unacknowledged_record_must_be_there_to_replace_another() {
    let story = |left: &[i64]| {
        let mut fixture = run(&[(1, 0, false, 1), (1, 1, false, 2)], left);
        fixture.run.history.sends.change(1, |send| send.outcome = SendOutcome::Unknown(7));
        fixture.violated_rule("C-CMP-KEY")
    };
    assert_eq!(story(&[1]), None);
    assert_eq!(story(&[]).as_deref(), Some("compaction-keeps-last/last-record-gone"));
}

#[test]
fn tombstones_stay_for_their_time() {
    let story = |at, left: &[i64]| {
        run(&[(1, 0, false, 1), (1, 1, true, at), (2, 2, false, 3)], left).violated_rule("C-CMP-TOMB")
    };
    assert_eq!(story(55, &[1, 2]), None);
    assert_eq!(story(55, &[2]).as_deref(), Some("tombstones/gone-early"));
    assert_eq!(story(20, &[2]), None, "its time is over");
    assert_eq!(story(20, &[0, 2]).as_deref(), Some("tombstones/old-value-back"));
}

#[test]
fn a_replica_may_miss_a_tombstone_that_is_gone() {
    // Node 3 leads first, and fetches the tombstone's offset later. The final read has the old value.
    let story = |at: u64, last_leader: i32| {
        let mut fixture = run(&[(1, 0, false, 1), (1, 1, true, 20), (2, 2, false, 3)], &[0, 2]);
        fixture.commit(3, 1, &[1, 2, 3]);
        fixture.commit(1, 2, &[1, 2]);
        fixture.next = at * SECOND;
        let base = Offset(1);
        let last = Offset(2);
        let leader_epoch = LeaderEpoch(1);
        fixture
            .emit(3, Observation::Appended { partition: orders(), base, last, leader_epoch, crc: 7, producer: None });
        fixture.commit(last_leader, 3, &[1, 2, 3]);
        fixture.violated_rule("C-CMP-TOMB")
    };
    assert_eq!(story(31, 3), None);
    assert_eq!(story(25, 3).as_deref(), Some("tombstones/old-value-back"));
    assert_eq!(story(31, 2).as_deref(), Some("tombstones/old-value-back"), "nobody has read from node 3 since");
}

#[test]
fn only_committed_records_are_compacted() {
    let story = |end: i64| {
        let mut fixture = StreamFixture::compacted(10_000);
        fixture.high_watermark(1, ReplicaRole::Leader, 1, 5, &[1, 2]);
        fixture.emit(2, Observation::LogCleaned { partition: orders(), end: Offset(end) });
        fixture.violated_rule("C-CMP-KEY")
    };
    assert_eq!(story(5), None);
    assert_eq!(story(6).as_deref(), Some("compaction-keeps-last/above-high-watermark"));
}

fn memory() -> Rig<Compaction> {
    let mut rig = Rig::default();
    rig.model.setup = StreamFixture::compacted(10_000).run.setup;
    rig
}

fn of_node(node: i32, what: Observation) -> Stamped {
    Stamped { id: 1, at_ns: 1, host: format!("b{node}").into(), node: NodeId(node), cause: 0, what }
}

fn of_superseded(what: Observation) -> Stamped {
    Stamped { node: NodeId::NONE, ..of_node(1, what) }
}

fn cleaned(end: i64) -> Observation {
    Observation::LogCleaned { partition: orders(), end: Offset(end) }
}

/// A role with the high watermark 6.
fn role(role: ReplicaRole) -> Observation {
    let end = Offset(6);
    Observation::ReplicaRole {
        partition: orders(),
        role,
        leader_epoch: LeaderEpoch(1),
        log_end_offset: end,
        high_watermark: end,
        epoch_start: end,
    }
}

const MARKER: Offset = Offset(5);

/// Node 2 copies the marker.
fn copy(memory: &mut Rig<Compaction>) {
    let leader_epoch = LeaderEpoch(1);
    let appended =
        Observation::Appended { partition: orders(), base: MARKER, last: MARKER, leader_epoch, crc: 7, producer: None };
    memory.observe(&of_node(2, appended));
}

fn empty_disk(node: i32) -> HostDisk {
    HostDisk { host: format!("b{node}").into(), node: NodeId(node), files: BTreeMap::new(), damage: Vec::new() }
}

#[test]
fn a_marker_is_a_late_copy_only_on_the_replica_that_got_it_behind_a_cleaning() {
    let is_late = |end: i64, checked_node: i32| {
        let mut memory = memory();
        memory.observe(&of_node(1, cleaned(end)));
        copy(&mut memory);
        memory.is_late_copy(&empty_disk(checked_node), &orders(), MARKER)
    };
    assert!(is_late(6, 2));
    assert!(!is_late(5, 2), "no cleaning had passed it");
    assert!(!is_late(6, 3), "another replica has copied it");
}

#[test]
fn a_late_copy_ends_with_its_disk() {
    let is_late = |node: i32, host: &str| {
        let mut memory = memory();
        memory.observe(&of_node(2, Observation::ProcessStarted));
        memory.observe(&of_node(1, cleaned(6)));
        copy(&mut memory);
        memory.observe(&Stamped { host: host.into(), ..of_node(node, Observation::DiskReplaced) });
        memory.is_late_copy(&empty_disk(2), &orders(), MARKER)
    };
    assert!(!is_late(2, "b2"));
    assert!(is_late(3, "b3"));
    assert!(is_late(2, "b2-twin"), "a twin has a copy of the disk");
}

#[test]
fn the_cleaning_of_a_superseded_process_explains_a_copy_only_once_it_leads() {
    let is_late = |before: ReplicaRole, after: ReplicaRole| {
        let mut memory = memory();
        memory.observe(&of_node(1, role(before)));
        memory.observe_superseded(&of_superseded(cleaned(6)));
        memory.observe_superseded(&of_superseded(role(after)));
        copy(&mut memory);
        memory.is_late_copy(&empty_disk(2), &orders(), MARKER)
    };
    assert!(is_late(ReplicaRole::Leader, ReplicaRole::Follower));
    assert!(is_late(ReplicaRole::Follower, ReplicaRole::Leader));
    assert!(!is_late(ReplicaRole::Follower, ReplicaRole::Follower));
}

#[test]
fn a_superseded_process_compacts_only_what_it_has_committed() {
    let holds = |clean: &dyn Fn(&mut Rig<Compaction>)| {
        let mut memory = memory();
        memory.observe_superseded(&of_superseded(role(ReplicaRole::Leader)));
        clean(&mut memory);
        memory.keeps_last.first().is_none()
    };
    assert!(holds(&|memory| memory.observe_superseded(&of_superseded(cleaned(6)))));
    assert!(!holds(&|memory| memory.observe_superseded(&of_superseded(cleaned(7)))));
    assert!(!holds(&|memory| memory.observe(&of_node(2, cleaned(6)))), "no node has that high watermark");
}

#[test]
fn a_sound_marker_is_no_checked_tombstone() {
    let marker = ControlRecord::Commit(EndTxnMarker::default()).marker_batch(7, 0, Timestamp(0)).unwrap();
    let mut disk = empty_disk(1);
    disk.files.insert("orders-0/00000000000000000000.log".to_owned(), marker.bytes);
    disk.files.insert(CLEANED.to_owned(), b"0\n1\norders 0 1\n".to_vec().into());
    let mut memory = memory();
    memory.before_start(&disk);
    assert_eq!(memory.keeps_last.judged, 1, "the log was read");
    assert_eq!(memory.tombstones.judged, 0);
}
