//! Tests that a corrupt file exempts only the effects of reading the corrupt bytes, and only while they are on disk.

use std::sync::Arc;
use std::time::Duration;

use protocol::{Bytes, Chunks, LeaderEpoch, NodeId, Offset};
use runtime::observation::{ProcessEnd, ReplicaRole};
use runtime::{Damage, DiskFaultKind, Fact, Observation};

use crate::checks::requests::tests::fetch::{Fetch, batches_at};
use crate::checks::requests::tests::lab::{Lab, ORDERS, assert_exemption, assert_rule, batch, partition};
use crate::checks::requests::tests::labels::*;
use crate::checks::requests::tests::partitions::produce_exchange;
use crate::checks::requests::tests::sessions::{create_session, incremental_fetch, serve_follower};
use crate::event::Stamped;
use crate::host_disk::HostDisk;

/// A fault corrupts the segment of `log` that has the offsets from `base` up to `next`.
pub fn corrupt_segment(lab: &mut Lab, log: &str, [base, next]: [i64; 2]) {
    lab.emit_fact(Fact::FileDamaged { path: format!("{log}/{base}.log"), next: Some(format!("{log}/{next}.log")) });
}

#[test]
fn a_corrupt_segment_exempts_a_fetch_session_only_for_omitting_the_records_of_that_segment() {
    let own = "orders-0";
    for violating_case in [
        // The corrupt segment belongs to another partition.
        ("orders-1", [2, 3], false),
        // The responses also omit a new high watermark.
        (own, [2, 3], true),
        // The corrupt segment lies before or after the omitted record.
        (own, [0, 2], false),
        (own, [3, 4], false),
    ] {
        assert_exemption("fetch-sessions/news-left-out", "corrupt-file-read", |lab, violate| {
            let (log, segment, commits) = if violate { violating_case } else { (own, [2, 3], false) };
            create_session(lab);
            lab.append(ORDERS, batch(ProducerEpoch(0), Sequence(2)));
            corrupt_segment(lab, log, segment);
            if commits {
                lab.commit_log(ORDERS);
            }
            for epoch in 1..=2 {
                serve_follower(lab, incremental_fetch(SessionId(5), SessionEpoch(epoch)), NOT_THROTTLED, 0);
            }
        });
    }
}

#[test]
fn a_corrupt_segment_exempts_an_empty_fetch_only_at_an_offset_in_that_segment() {
    assert_exemption(EMPTY_FETCH, CORRUPT_FILE_READ, |lab, violate| {
        lab.lead_orders(Batches(2));
        corrupt_segment(lab, "orders-0", [0, if violate { 1 } else { 2 }]);
        Fetch::new(|requested, _| requested.fetch_offset = 1).serve(lab);
    });
}

#[test]
fn a_corrupt_segment_does_not_exempt_a_fetch_that_returns_the_wrong_batches() {
    for (rule, offsets) in [
        ("responses-match-state/first-batch", &[0][..]),
        ("responses-match-state/fetch-size", &[1; 20]),
        ("responses-match-state/beyond-last-stable", &[1, 2]),
    ] {
        assert_rule(rule, |lab, violate| {
            lab.lead_orders(Batches(2));
            corrupt_segment(lab, "orders-0", [0, 2]);
            let mut fetch = Fetch::new(|requested, data| {
                requested.fetch_offset = 1;
                data.records = batches_at(if violate { offsets } else { &[1] });
            });
            fetch.request.isolation_level = 1;
            fetch.serve(lab);
        });
    }
}

#[test]
fn the_offset_range_of_a_corrupt_segment_grows_with_compaction_and_truncation() {
    let rule = "responses-match-state/empty-fetch";
    let exemption_id = "corrupt-file-read";

    // Compaction may merge the corrupt segment with the segments before it.
    assert_exemption(rule, exemption_id, |lab, violate| {
        lab.lead_orders(Batches(2));
        corrupt_segment(lab, "orders-0", [2, 3]);
        lab.emit_event(Observation::LogCleaned {
            partition: partition(ORDERS),
            end: Offset(if violate { 1 } else { 2 }),
        });
        Fetch::new(|requested, _| requested.fetch_offset = 0).serve(lab);
    });

    // After a truncation to its end, the corrupt segment is the active one again, and receives the next records.
    assert_exemption(rule, exemption_id, |lab, violate| {
        lab.become_leader(ORDERS, LeaderEpoch(1));
        corrupt_segment(lab, "orders-0", [0, 1]);
        lab.append(ORDERS, batch(ProducerEpoch(0), Sequence(0)));
        if !violate {
            truncate(lab, TruncateTo(1));
        }
        lab.append(ORDERS, batch(ProducerEpoch(0), Sequence(1)));
        lab.commit_log(ORDERS);
        Fetch::new(|requested, _| requested.fetch_offset = 1).serve(lab);
    });
}

fn truncate(lab: &mut Lab, TruncateTo(to): TruncateTo) {
    let partition = partition(ORDERS);
    lab.emit_event(Observation::Truncated { partition, from: Offset(9), to: Offset(to), leader_epoch: LeaderEpoch(1) });
}

/// Kills the node's process, and starts a new one that opens the log of `topic` with the log end offset `end`. The disk
/// has `files`, and the first `damaged` of them have a corrupt byte at `position`.
fn restart_with_files(
    lab: &mut Lab,
    files: &[(&str, Chunks)],
    damaged: usize,
    position: u64,
    (topic, end): (&str, i64),
) {
    lab.emit_event(Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() });
    let rot =
        |path: &str| Damage { path: path.to_owned(), from: position, to: position + 1, fault: DiskFaultKind::BitRot };
    lab.dispatcher.model.before_start(&HostDisk {
        host: "b1".into(),
        node: NodeId(1),
        files: files.iter().map(|(path, content)| ((*path).to_owned(), content.clone())).collect(),
        damage: files[..damaged].iter().map(|(path, _)| rot(path)).collect(),
    });
    lab.emit_event(Observation::ProcessStarted);
    let partition = partition(topic);
    let end = Offset(end);
    lab.emit_event(Observation::LogOpened {
        partition,
        start: Offset::ZERO,
        end,
        clean: false,
        producers: Some(Vec::new()),
    });
}

/// Restarts the node with one corrupt file in the log of a topic. Recovery loses no batch.
pub fn restart_with_corrupt_file(lab: &mut Lab, topic: &str, file: &str) {
    let end = lab.log(topic).end.0;
    restart_with_files(lab, &[(&format!("{topic}-0/{file}"), Chunks::new())], 1, 0, (topic, end));
}

const EMPTY_FETCH: &str = "responses-match-state/empty-fetch";
const CORRUPT_FILE_READ: &str = "corrupt-file-read";

fn serve_empty_fetch(lab: &mut Lab) {
    Fetch::new(|requested, _| requested.fetch_offset = 0).serve(lab);
}

#[test]
fn a_corrupt_segment_exempts_nothing_once_the_corrupt_bytes_are_gone() {
    // A truncation to offset 0 removes the corrupt bytes.
    assert_exemption(EMPTY_FETCH, CORRUPT_FILE_READ, |lab, violate| {
        lab.lead_orders(Batches(1));
        corrupt_segment(lab, "orders-0", [0, 9]);
        truncate(lab, TruncateTo(if violate { 0 } else { 1 }));
        for epoch in 0..(if violate { 2 } else { 1 }) {
            lab.append(ORDERS, batch(ProducerEpoch(1 + epoch), Sequence(0)));
        }
        lab.commit_log(ORDERS);
        serve_empty_fetch(lab);
    });

    // The violations: after a restart the file is no longer corrupt, or recovery has truncated the corrupt batch.
    let segment = || [("orders-0/0.log", batches_at(&[0, 1, 2]).unwrap())];
    let size = batch(ProducerEpoch(0), Sequence(0)).bytes.len() as u64;
    for violating_case in [(0, size), (1, 2 * size)] {
        assert_exemption(EMPTY_FETCH, CORRUPT_FILE_READ, |lab, violate| {
            let (damaged, position) = if violate { violating_case } else { (1, 2 * size - 1) };
            lab.lead_orders(Batches(2));
            corrupt_segment(lab, "orders-0", [0, 9]);
            restart_with_files(lab, &segment(), damaged, position, (ORDERS, 2));
            lab.become_leader(ORDERS, LeaderEpoch(2));
            serve_empty_fetch(lab);
        });
    }
}

#[test]
fn a_corrupt_index_exempts_an_empty_fetch_only_if_it_was_corrupt_when_the_log_was_opened() {
    assert_exemption(EMPTY_FETCH, CORRUPT_FILE_READ, |lab, violate| {
        lab.lead_orders(Batches(2));
        restart_with_corrupt_file(lab, ORDERS, if violate { "0.snapshot" } else { "0.index" });
        lab.become_leader(ORDERS, LeaderEpoch(2));
        lab.emit_fact(Fact::FileDamaged { path: "orders-0/0.index".into(), next: None });
        serve_empty_fetch(lab);
    });
}

#[test]
fn a_leader_with_a_corrupt_log_must_still_commit_before_it_acknowledges() {
    for file in ["0.log", "0.index", "leader-epoch-checkpoint"] {
        assert_rule("committed-first/ack-before-commit", |lab, violate| {
            lab.become_leader(ORDERS, LeaderEpoch(1));
            lab.append(ORDERS, batch(ProducerEpoch(0), Sequence(0)));
            restart_with_corrupt_file(lab, ORDERS, file);
            lab.become_leader(ORDERS, LeaderEpoch(2));
            if !violate {
                lab.commit_log(ORDERS);
            }
            lab.serve_at_once(produce_exchange(Acks(-1), ProducerEpoch(0), protocol::ErrorCode::None));
        });
    }
}

#[test]
fn a_missed_divergence_is_unchecked_only_if_the_replica_loaded_a_corrupt_leader_epoch_checkpoint() {
    assert_exemption("responses-match-state/divergence-missed", "state-from-corrupt-file", |lab, violate| {
        lab.lead_orders(Batches(2));
        restart_with_corrupt_file(lab, ORDERS, if violate { "0.index" } else { "leader-epoch-checkpoint" });
        lab.emit_fact(Fact::FileDamaged { path: "orders-0/leader-epoch-checkpoint".into(), next: None });
        lab.become_leader(ORDERS, LeaderEpoch(3));
        Fetch::new(|requested, _| requested.last_fetched_epoch = 2).serve(lab);
    });
}

#[test]
fn the_log_cleaner_may_mark_a_partition_uncleanable_only_after_corruption_or_a_disk_error() {
    let rule = "valid-accepted/cleaner-gave-up";
    let give_up = |lab: &mut Lab| {
        let after = Duration::from_millis(100);
        lab.emit_fact(Fact::CleanerGaveUp { partition: partition(ORDERS), after, error: String::new() });
    };
    assert_exemption(rule, CORRUPT_FILE_READ, |lab, violate| {
        lab.lead_orders(Batches(2));
        corrupt_segment(lab, if violate { "audit-0" } else { "orders-0" }, [0, 2]);
        give_up(lab);
    });

    // The node starts on a replaced disk that has a corrupt file. The cleaner reads no producer snapshot.
    assert_exemption(rule, CORRUPT_FILE_READ, |lab, violate| {
        lab.lead_orders(Batches(2));
        lab.emit_event(Observation::DiskReplaced);
        restart_with_corrupt_file(lab, ORDERS, if violate { "0.snapshot" } else { "leader-epoch-checkpoint" });
        give_up(lab);
    });

    // A disk error counts only if it is recent.
    assert_exemption(rule, "disk-operation-failed", |lab, violate| {
        lab.lead_orders(Batches(2));
        lab.emit_event(Observation::DiskFault {
            fault: DiskFaultKind::WriteError,
            path: "orders-0/0.log".into(),
            error: true,
        });
        lab.wait_ms(if violate { 1_101 } else { 1_099 });
        give_up(lab);
    });
}

const REPLICA_HIGH_WATERMARK: &str = "committed-first/replica-high-watermark";

/// The node becomes a follower with this high watermark.
fn follow_with_high_watermark(lab: &mut Lab, high_watermark: i64) {
    lab.emit_event(Observation::ReplicaRole {
        partition: partition(ORDERS),
        role: ReplicaRole::Follower,
        leader_epoch: LeaderEpoch(2),
        log_end_offset: Offset(4),
        high_watermark: Offset(high_watermark),
        epoch_start: Offset::ZERO,
    });
}

/// Restarts the node with a checkpoint file that has this offset for `orders`.
fn restart_with_checkpoint(lab: &mut Lab, file: &str, Offset(offset): Offset, is_damaged: bool) {
    let content = Bytes::from(format!("0\n1\norders 0 {offset}\n")).into();
    restart_with_files(lab, &[(file, content)], is_damaged.into(), 0, (ORDERS, 4));
}

#[test]
fn a_corrupt_checkpoint_exempts_only_the_offset_that_the_process_read_from_it() {
    const FILE: &str = "replication-offset-checkpoint";
    const OTHER: &str = "recovery-point-offset-checkpoint";

    // The violations: the file has another offset; the file is not corrupt; the corrupt file is another checkpoint.
    for violating_case in [(FILE, 2, true), (FILE, 3, false), (OTHER, 3, true)] {
        assert_exemption(REPLICA_HIGH_WATERMARK, CORRUPT_FILE_READ, |lab, violate| {
            let (file, offset, is_damaged) = if violate { violating_case } else { (FILE, 3, true) };
            lab.lead_orders(Batches(2));
            lab.emit_event(Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() });
            lab.emit_fact(Fact::FileDamaged { path: FILE.into(), next: None });
            restart_with_checkpoint(lab, file, Offset(offset), is_damaged);
            follow_with_high_watermark(lab, 3);
        });
    }

    // The exemption survives a second restart if the first process copied the corrupt entry into a new checkpoint.
    assert_exemption("committed-first/checkpoint", CORRUPT_FILE_READ, |lab, violate| {
        lab.lead_orders(Batches(2));
        restart_with_checkpoint(lab, OTHER, Offset(7), true);
        restart_with_checkpoint(lab, OTHER, Offset(if violate { 4 } else { 7 }), false);
        follow_with_high_watermark(lab, 2);
        lab.emit_fact(Fact::CheckpointWritten { file: OTHER, offsets: [(partition(ORDERS), Offset(7))].into() });
    });
}

#[test]
fn a_follower_may_adopt_only_a_high_watermark_that_a_superseded_leader_has_reported() {
    assert_rule(REPLICA_HIGH_WATERMARK, |lab, violate| {
        lab.lead_orders(Batches(2));
        let what = Observation::HighWatermark {
            partition: partition(ORDERS),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(1),
            from: Offset(2),
            to: Offset(3),
            maximal_isr: Vec::new(),
            committed_isr: Vec::new(),
            min_isr: 1,
        };
        let host = Arc::from("b1-twin");
        lab.dispatcher.model.observe_superseded(&Stamped { id: 1, at_ns: 0, host, node: NodeId::NONE, cause: 0, what });
        follow_with_high_watermark(lab, if violate { 4 } else { 3 });
    });
}
