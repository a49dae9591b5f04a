//! Tests that C-CMP-KEY and C-CMP-TOMB report each violation, and accept what Kafka allows.

use std::collections::BTreeMap;

use history::{PartitionRead, SendOutcome, Value};
use protocol::batch::ControlRecord;
use protocol::messages::EndTxnMarker;
use protocol::run_time::SECOND;
use protocol::{LeaderEpoch, Timestamp};
use runtime::observation::ReplicaRole;

use super::*;
use crate::tests::rig::CheckerRig;
use crate::tests::{StreamFixture, orders};

/// An acknowledged send to the compacted topic.
#[derive(Clone, Copy)]
struct Sent {
    key: u64,
    offset: i64,
    is_tombstone: bool,
    at_second: u64,
}

/// Key 1 gets a value at offset 0, which the other sends replace or delete.
const FIRST_VALUE: Sent = Sent { key: 1, offset: 0, is_tombstone: false, at_second: 1 };

/// Key 1 gets a value at offset 0 and a tombstone at offset 1. Key 2 gets a value at offset 2.
fn sends_with_tombstone_at(at_second: u64) -> [Sent; 3] {
    let tombstone = Sent { key: 1, offset: 1, is_tombstone: true, at_second };
    [FIRST_VALUE, tombstone, Sent { key: 2, offset: 2, is_tombstone: false, at_second: 3 }]
}

/// A run of 60 s on a topic with a `delete.retention.ms` of 10 s. `left` has the offsets that the final read-back
/// finds.
fn run(sends: &[Sent], left: &[i64]) -> StreamFixture {
    let mut fixture = StreamFixture::compacted(10_000);
    fixture.run.ended_ns = 60 * SECOND;
    fixture.run.history.loads[0].idempotent = true;
    for (id, Sent { key, offset, is_tombstone, at_second }) in (0..).zip(sends) {
        fixture.add_acknowledged_send(id, *offset);
        fixture.run.history.sends.change(id as usize, |send| {
            send.key = Some(*key);
            send.is_tombstone = *is_tombstone;
            send.sent_ns = at_second * SECOND;
        });
    }
    let send_at = |offset: &i64| sends.iter().position(|sent| sent.offset == *offset).expect("a send") as u64;
    let records = left.iter().map(|offset| (Offset(*offset), Value::Of(send_at(offset)))).collect();
    let read = PartitionRead { records, ..PartitionRead::new(Offset::ZERO, Offset(100)) };
    fixture.run.read_back.partitions.insert(orders(), read);
    fixture
}

#[test]
fn compaction_may_remove_a_replaced_record_but_not_the_last_record_of_a_key() {
    let other_key = Sent { key: 2, offset: 1, ..FIRST_VALUE };
    let replacement = Sent { offset: 2, at_second: 2, ..FIRST_VALUE };
    let sends = [FIRST_VALUE, other_key, replacement];
    for id in ["C-CMP-KEY", "C-ACK", "C-CONT"] {
        assert_eq!(run(&sends, &[1, 2]).violated_rule(id), None, "{id}");
        assert_eq!(run(&sends, &[0, 1, 2]).violated_rule(id), None, "{id}: nothing need be compacted");
    }
    for left in [&[0, 1][..], &[0, 2], &[]] {
        let rule = run(&sends, left).violated_rule("C-CMP-KEY");
        assert_eq!(rule.as_deref(), Some("compaction-keeps-last/last-record-gone"), "{left:?}");
    }
    assert_eq!(
        run(&sends, &[2]).violated_rule("C-ACK").as_deref(),
        Some("acked-durable/gone"),
        "the only record of key 2 is gone"
    );
}

#[test]
fn an_unacknowledged_send_replaces_an_older_record_only_if_it_is_in_the_log() {
    let violated_rule = |left: &[i64]| {
        let mut fixture = run(&[FIRST_VALUE, Sent { offset: 1, at_second: 2, ..FIRST_VALUE }], left);
        fixture.run.history.sends.change(1, |send| send.outcome = SendOutcome::Unknown(7));
        fixture.violated_rule("C-CMP-KEY")
    };
    assert_eq!(violated_rule(&[1]), None);
    assert_eq!(violated_rule(&[]).as_deref(), Some("compaction-keeps-last/last-record-gone"));
}

#[test]
fn removing_a_tombstone_early_or_before_the_old_value_is_a_violation() {
    let violated_rule =
        |sent_at_second, left: &[i64]| run(&sends_with_tombstone_at(sent_at_second), left).violated_rule("C-CMP-TOMB");
    assert_eq!(violated_rule(55, &[1, 2]), None);
    assert_eq!(violated_rule(55, &[2]).as_deref(), Some("tombstones/gone-early"));
    assert_eq!(violated_rule(20, &[2]), None, "the tombstone has expired");
    assert_eq!(violated_rule(20, &[0, 2]).as_deref(), Some("tombstones/old-value-back"));
}

#[test]
fn compacting_above_the_high_watermark_is_a_violation() {
    // The high watermark is 5, and a cleaner pass ends at `end`.
    let violated_rule = |end: i64| {
        let mut fixture = StreamFixture::compacted(10_000);
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 5, &[1, 2]);
        fixture.emit(2, Observation::LogCleaned { partition: orders(), end: Offset(end) });
        fixture.violated_rule("C-CMP-KEY")
    };
    assert_eq!(violated_rule(5), None);
    assert_eq!(violated_rule(6).as_deref(), Some("compaction-keeps-last/above-high-watermark"));
}

fn new_checker() -> CheckerRig<Compaction> {
    let mut rig = CheckerRig::default();
    rig.model.setup = StreamFixture::compacted(10_000).run.setup;
    rig
}

fn event_of_node(node: i32, what: Observation) -> Stamped {
    Stamped { id: 1, at_ns: 1, host: format!("b{node}").into(), node: NodeId(node), cause: 0, what }
}

/// An event of host b1 after another process has taken over its node id.
fn event_of_superseded(what: Observation) -> Stamped {
    Stamped { node: NodeId::NONE, ..event_of_node(1, what) }
}

fn cleaned(end: i64) -> Observation {
    Observation::LogCleaned { partition: orders(), end: Offset(end) }
}

/// The replica takes a role, with the high watermark 6.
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

/// Node 2 fetches the marker and appends it.
fn fetch_marker(checker: &mut CheckerRig<Compaction>) {
    let leader_epoch = LeaderEpoch(1);
    let appended =
        Observation::Appended { partition: orders(), base: MARKER, last: MARKER, leader_epoch, crc: 7, producer: None };
    checker.observe(&event_of_node(2, appended));
}

fn empty_disk(node: i32) -> HostDisk {
    HostDisk { host: format!("b{node}").into(), node: NodeId(node), files: BTreeMap::new(), damage: Vec::new() }
}

#[test]
fn a_marker_is_exempt_only_on_the_replica_that_fetched_it_after_compaction() {
    let is_exempt = |end: i64, checked_node: i32| {
        let mut checker = new_checker();
        checker.observe(&event_of_node(1, cleaned(end)));
        fetch_marker(&mut checker);
        checker.was_fetched_after_compaction(&empty_disk(checked_node), &orders(), MARKER)
    };
    assert!(is_exempt(6, 2));
    assert!(!is_exempt(5, 2), "the cleaner pass ended before the marker");
    assert!(!is_exempt(6, 3), "a different replica fetched the marker");
}

#[test]
fn replacing_a_replicas_disk_ends_the_exemption_of_the_markers_that_it_fetched() {
    // Node 2 fetches the marker after compaction. Then the disk of `node` on `host` is replaced.
    let is_exempt = |node: i32, host: &str| {
        let mut checker = new_checker();
        checker.observe(&event_of_node(2, Observation::ProcessStarted));
        checker.observe(&event_of_node(1, cleaned(6)));
        fetch_marker(&mut checker);
        checker.observe(&Stamped { host: host.into(), ..event_of_node(node, Observation::DiskReplaced) });
        checker.was_fetched_after_compaction(&empty_disk(2), &orders(), MARKER)
    };
    assert!(!is_exempt(2, "b2"));
    assert!(is_exempt(3, "b3"));
    assert!(is_exempt(2, "b2-twin"), "a duplicate broker has a copy of the disk");
}

#[test]
fn compaction_by_a_superseded_process_exempts_a_marker_only_if_that_process_leads() {
    let is_exempt = |before: ReplicaRole, after: ReplicaRole| {
        let mut checker = new_checker();
        checker.observe(&event_of_node(1, role(before)));
        checker.observe_superseded(&event_of_superseded(cleaned(6)));
        checker.observe_superseded(&event_of_superseded(role(after)));
        fetch_marker(&mut checker);
        checker.was_fetched_after_compaction(&empty_disk(2), &orders(), MARKER)
    };
    assert!(is_exempt(ReplicaRole::Leader, ReplicaRole::Follower));
    assert!(is_exempt(ReplicaRole::Follower, ReplicaRole::Leader));
    assert!(!is_exempt(ReplicaRole::Follower, ReplicaRole::Follower));
}

#[test]
fn a_superseded_process_may_compact_up_to_its_own_high_watermark() {
    let is_accepted = |clean: &dyn Fn(&mut CheckerRig<Compaction>)| {
        let mut checker = new_checker();
        checker.observe_superseded(&event_of_superseded(role(ReplicaRole::Leader)));
        clean(&mut checker);
        checker.keeps_last.first().is_none()
    };
    assert!(is_accepted(&|checker| checker.observe_superseded(&event_of_superseded(cleaned(6)))));
    assert!(!is_accepted(&|checker| checker.observe_superseded(&event_of_superseded(cleaned(7)))));
    assert!(!is_accepted(&|checker| checker.observe(&event_of_node(2, cleaned(6)))), "no node has that high watermark");
}

#[test]
fn a_valid_transaction_marker_does_not_count_as_a_checked_tombstone() {
    let marker = ControlRecord::Commit(EndTxnMarker::default()).marker_batch(7, 0, Timestamp(0)).unwrap();
    let mut disk = empty_disk(1);
    disk.files.insert("orders-0/00000000000000000000.log".to_owned(), marker.bytes);
    disk.files.insert(CLEANER_CHECKPOINT.to_owned(), b"0\n1\norders 0 1\n".to_vec().into());
    let mut checker = new_checker();
    checker.before_start(&disk);
    assert_eq!(checker.keeps_last.checked, 1, "the log was read");
    assert_eq!(checker.tombstones.checked, 0);
}
