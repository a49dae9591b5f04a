//! Tests the background work of a broker on its logs and files, and how work items are counted.

use std::time::Duration;

use history_checks::ReasonKind;
use protocol::batch::{BatchBuilder, Codec};
use protocol::{LeaderEpoch, Offset, Timestamp, TopicPartition};
use runtime::observation::{ProcessEnd, ProducerBatch};
use runtime::{DiskFaultKind, Fact, Hindrance, Observation};

use crate::checks::background::tests::lab::{Lab, START_TIME_MS, batch, orders};
use crate::model::node::process::ProcessStage;

const DELETED_SEGMENT: &str = "orders-0/00000000000000000000.log.deleted";
const UNUSED_FILE_RULE: &str = "work-done/unused-file";
const RETENTION_RULE: &str = "work-done/retention";
const FLUSH_RULE: &str = "work-done/flush";
const ROLL_RULE: &str = "work-done/roll";
const COMPACTION_RULE: &str = "work-done/compaction";
const CHECKPOINT_RULE: &str = "work-done/checkpoint";

/// b1 has a segment that is marked for deletion, and must remove the file within 1 s.
fn with_deleted_segment() -> Lab {
    let mut lab = Lab::new(&[("log.segment.delete.delay.ms", "1000")]);
    lab.write_file(1, DELETED_SEGMENT, 5);
    lab
}

#[test]
fn work_that_is_finished_in_time_counts_as_one_checked_item() {
    let mut lab = with_deleted_segment();
    lab.wait_without_violation(1_400);
    let checked = lab.checker.backlog.borrow().tally.checked;
    lab.remove_file(1, DELETED_SEGMENT);
    lab.wait_without_violation(20);
    assert_eq!(lab.checker.backlog.borrow().tally.checked, checked + 1);

    // A new file with the same name gets a new deadline.
    lab.write_file(1, DELETED_SEGMENT, 5);
    lab.assert_violation_after(1_000, UNUSED_FILE_RULE);
}

#[test]
fn a_process_pause_extends_the_deadline_by_its_length() {
    let mut lab = with_deleted_segment();
    lab.wait_without_violation(400);
    lab.emit_fact(1, Fact::Hindered { by: Hindrance::Standstill, begins: true });
    lab.wait_without_violation(3_000);
    lab.emit_fact(1, Fact::Hindered { by: Hindrance::Standstill, begins: false });
    lab.assert_violation_after(600, UNUSED_FILE_RULE);
}

#[test]
fn a_process_that_is_shutting_down_has_no_deadline_except_for_its_exit() {
    let mut lab = Lab::new(&[("log.segment.delete.delay.ms", "1000"), ("broker.session.timeout.ms", "1000")]);
    lab.write_file(1, DELETED_SEGMENT, 5);
    lab.has_closed_listener = true;
    lab.assert_violation_after(8_000, "work-done/stop");
}

fn count_exemptions(lab: &Lab, kind: ReasonKind) -> u64 {
    lab.checker.tally().exempted.iter().filter(|(reason, _)| reason.kind == kind).map(|(_, items)| items).sum()
}

#[test]
fn work_that_is_pending_when_the_broker_stops_is_exempted_and_not_checked() {
    for (is_paused, unchecked) in [(false, 0), (true, 1)] {
        let mut lab = with_deleted_segment();
        lab.wait_without_violation(400);
        if is_paused {
            lab.emit_fact(1, Fact::Hindered { by: Hindrance::Standstill, begins: true });
            lab.wait_without_violation(2_000);
        }
        let checked = lab.checker.backlog.borrow().tally.checked;
        lab.emit_event(1, Observation::BrokerStopped);
        lab.wait_without_violation(20);
        assert_eq!(lab.checker.backlog.borrow().tally.checked, checked);
        assert_eq!(count_exemptions(&lab, ReasonKind::Unchecked), unchecked);
        assert!(count_exemptions(&lab, ReasonKind::ByDesign) > 0);
    }
}

#[test]
fn work_that_a_fault_delays_until_the_end_of_the_run_counts_as_unchecked() {
    let mut lab = with_deleted_segment();
    lab.emit_fact(1, Fact::Hindered { by: Hindrance::FullDisk, begins: true });
    lab.wait_without_violation(2_000);
    assert_eq!(count_exemptions(&lab, ReasonKind::Unchecked), 0);
    lab.checker.backlog.get_mut().close_all();
    assert_eq!(count_exemptions(&lab, ReasonKind::Unchecked), 1);
}

#[test]
fn an_undeleted_file_is_exempted_only_by_a_disk_error_in_its_directory_while_it_was_pending() {
    let fail_write = |lab: &mut Lab, path: &str| {
        lab.emit_event(
            1,
            Observation::DiskFault { fault: DiskFaultKind::WriteError, path: path.to_owned(), error: true },
        );
    };
    let mut lab = with_deleted_segment();
    fail_write(&mut lab, "audit-0/00000000000000000000.log");
    lab.assert_violation_after(2_000, UNUSED_FILE_RULE);

    let mut lab = with_deleted_segment();
    fail_write(&mut lab, DELETED_SEGMENT);
    lab.wait_without_violation(3_000);
    assert_eq!(count_exemptions(&lab, ReasonKind::Exemption), 1);

    let mut lab = Lab::new(&[("log.segment.delete.delay.ms", "1000")]);
    fail_write(&mut lab, DELETED_SEGMENT);
    lab.wait_without_violation(1_000);
    lab.write_file(1, DELETED_SEGMENT, 5);
    lab.assert_violation_after(1_000, UNUSED_FILE_RULE);
}

#[test]
fn a_truncation_does_not_make_a_failed_deletion_due_again() {
    let mut lab = with_deleted_segment();
    lab.emit_event(
        1,
        Observation::DiskFault { fault: DiskFaultKind::WriteError, path: DELETED_SEGMENT.to_owned(), error: true },
    );
    lab.wait_without_violation(3_000);

    let end = Offset(10);
    lab.emit_event(1, Observation::Truncating { partition: orders(), to: end });
    lab.emit_event(1, Observation::Truncated { partition: orders(), from: end, to: end, leader_epoch: LeaderEpoch(0) });
    lab.wait_without_violation(3_000);
    assert_eq!(count_exemptions(&lab, ReasonKind::Exemption), 1);
}

#[test]
fn a_file_deletion_may_take_the_old_delay_after_the_delay_was_lowered() {
    let mut lab = with_deleted_segment();
    lab.configure_topic("file.delete.delay.ms", "2000");
    lab.configure_topic("file.delete.delay.ms", "0");
    lab.assert_violation_after(2_000, UNUSED_FILE_RULE);
}

#[test]
fn an_orphaned_index_and_a_leftover_cleaned_file_must_be_deleted() {
    let mut lab = Lab::new(&[]);
    lab.write_file(1, "orders-0/00000000000000000000.index", 8);
    lab.wait_without_violation(1_000);
    lab.write_file(1, "orders-0/00000000000000000020.timeindex", 8);
    lab.assert_violation_after(0, UNUSED_FILE_RULE);

    let mut lab = Lab::new(&[]);
    lab.write_file(1, "orders-0/00000000000000000000.log.cleaned", 8);
    lab.assert_violation_after(0, "work-done/cleaning-files");
}

/// b1 has a closed segment of 100 bytes with the offsets 0 to 9, and an active one of 50 bytes with 10 to 19.
fn with_two_segments(properties: &[(&str, &str)]) -> Lab {
    let mut lab = Lab::new(&[properties, &[("log.retention.check.interval.ms", "400")]].concat());
    lab.write_segment(10, 50);
    lab.append(&[1, 2], 19, lab.wall_ms());
    lab
}

#[test]
fn a_segment_must_be_deleted_only_if_retention_bytes_remain_without_it() {
    let mut lab = with_two_segments(&[]);
    lab.configure_topic("retention.bytes", "51");
    lab.wait_without_violation(1_200);
    lab.configure_topic("retention.bytes", "50");
    lab.assert_violation_after(400, RETENTION_RULE);
}

#[test]
fn a_segment_must_be_deleted_after_retention_ms_unless_the_topic_is_compacted() {
    // The records are 1,400 ms old when the fixture is ready, and retention runs every 400 ms.
    let mut lab = with_two_segments(&[("log.retention.ms", "3000")]);
    lab.assert_violation_after(3_100 - 1_400 + 400, RETENTION_RULE);

    let mut lab = with_two_segments(&[("log.retention.ms", "3000"), ("log.cleanup.policy", "compact")]);
    lab.wait_without_violation(3_000);
}

#[test]
fn retention_is_not_due_while_it_is_suspended_for_the_end_of_the_run() {
    let mut lab = with_two_segments(&[("log.retention.bytes", "50")]);
    lab.are_logs_held = true;
    lab.wait_without_violation(1_200);
}

#[test]
fn overdue_retention_is_exempted_only_by_corruption_in_a_file_that_the_log_reads() {
    let mut lab = with_two_segments(&[("log.retention.bytes", "50")]);
    lab.disks[0].damaged.push("orders-0/00000000000000000000.log".to_owned());
    lab.wait_without_violation(1_200);
    assert_eq!(count_exemptions(&lab, ReasonKind::Unchecked), 1);

    for unneeded_file in ["audit-0/00000000000000000000.log", "orders-0/00000000000000000000.timeindex"] {
        let mut lab = with_two_segments(&[("log.retention.bytes", "50")]);
        lab.disks[0].damaged.push(unneeded_file.to_owned());
        lab.assert_violation_after(400, RETENTION_RULE);
    }
}

#[test]
fn a_corrupt_index_counts_as_damage_only_after_the_process_has_ended() {
    let mut lab = Lab::new(&[]);
    lab.disks[0].damaged.push("orders-0/00000000000000000000.timeindex".to_owned());
    lab.wait_without_violation(20);
    assert!(!lab.checker.model.hosts["b1"].is_damaged("orders-0"));
    lab.emit_event(1, Observation::ProcessEnded { how: ProcessEnd::PowerLost, why: String::new() });
    assert!(lab.checker.model.hosts["b1"].is_damaged("orders-0"));
}

#[test]
fn a_segment_must_be_deleted_once_the_log_start_reaches_its_end() {
    let mut lab = with_two_segments(&[("log.retention.bytes", "1000000")]);
    let raise_log_start = |lab: &mut Lab, to| {
        for node in [1, 2] {
            lab.emit_event(node, Observation::LogStart { partition: orders(), from: Offset::ZERO, to: Offset(to) });
        }
    };
    raise_log_start(&mut lab, 9);
    lab.wait_without_violation(1_200);
    raise_log_start(&mut lab, 10);
    lab.assert_violation_after(400, "work-done/segment-below-start");
}

/// Both brokers append and commit the records up to the offset `last`, but do not flush them.
fn append_unflushed(lab: &mut Lab, last: i64) {
    for node in [1, 2] {
        lab.report_append(node, &orders(), last);
        lab.report_high_watermark(node, &orders(), last + 1);
    }
}

#[test]
fn a_log_must_be_flushed_after_flush_ms_after_flush_messages_and_after_a_roll() {
    let mut lab = Lab::new(&[("log.flush.interval.ms", "60000")]);
    append_unflushed(&mut lab, 10);
    lab.wait_without_violation(1_200);
    lab.configure_topic("flush.ms", "300");
    lab.assert_violation_after(300, FLUSH_RULE);

    let mut lab = Lab::new(&[("log.flush.interval.messages", "3")]);
    append_unflushed(&mut lab, 11);
    lab.wait_without_violation(800);
    append_unflushed(&mut lab, 12);
    lab.assert_violation_after(0, FLUSH_RULE);

    let mut lab = Lab::new(&[]);
    append_unflushed(&mut lab, 11);
    lab.write_segment(11, 10);
    lab.assert_violation_after(0, FLUSH_RULE);
}

#[test]
fn a_rolled_segment_may_stay_unflushed_only_after_a_write_error_in_its_directory() {
    let roll_with_write_error = |path: &str| {
        let mut lab = Lab::new(&[]);
        append_unflushed(&mut lab, 11);
        lab.write_segment(11, 10);
        lab.emit_event(
            1,
            Observation::DiskFault { fault: DiskFaultKind::WriteError, path: path.to_owned(), error: true },
        );
        lab
    };
    let mut lab = roll_with_write_error("orders-0/00000000000000000000.index");
    lab.wait_without_violation(2_500);
    assert_eq!(count_exemptions(&lab, ReasonKind::Exemption), 1);
    roll_with_write_error("audit-0/00000000000000000000.index").assert_violation_after(1_000, FLUSH_RULE);
    roll_with_write_error("audit-0").assert_violation_after(1_000, FLUSH_RULE);
}

#[test]
fn a_segment_that_grows_beyond_segment_bytes_or_segment_ms_is_a_violation() {
    let mut lab = Lab::new(&[("log.segment.bytes", "150")]);
    lab.write_segment(0, 150);
    lab.wait_without_violation(800);
    lab.write_segment(0, 151);
    lab.assert_violation_after(0, ROLL_RULE);

    // A segment's first batch may be larger than the limit.
    Lab::new(&[("log.segment.bytes", "50")]).wait_without_violation(800);

    let mut lab = Lab::new(&[("log.roll.ms", "1000")]);
    lab.append(&[1, 2], 10, START_TIME_MS + 1_000);
    lab.wait_without_violation(800);
    lab.append(&[1, 2], 11, START_TIME_MS + 1_200);
    lab.assert_violation_after(0, ROLL_RULE);
}

#[test]
fn timestamps_written_by_a_leader_of_another_epoch_do_not_make_a_roll_due() {
    let mut lab = Lab::new(&[("log.roll.ms", "1000")]);
    let batch = batch(BatchBuilder::new(Codec::None), START_TIME_MS + 5_000);
    lab.emit_fact(2, Fact::BatchWritten { partition: orders(), leader_epoch: LeaderEpoch(1), base: Offset(10), batch });
    append_unflushed(&mut lab, 10);
    lab.wait_without_violation(800);
}

const COMPACTED: &[(&str, &str)] = &[("log.cleanup.policy", "compact"), ("log.cleaner.backoff.ms", "300")];

#[test]
fn a_log_above_its_dirty_ratio_must_be_compacted() {
    let mut lab = with_two_segments(COMPACTED);
    lab.disks[0].checkpoints.insert("cleaner-offset-checkpoint".to_owned(), "orders 0 10".to_owned());
    lab.write_segment(10, 100);
    lab.write_segment(20, 0);
    lab.wait_without_violation(1_200);
    lab.write_segment(10, 101);
    lab.assert_violation_after(300, COMPACTION_RULE);
}

#[test]
fn after_a_full_disk_the_cleaner_checkpoint_may_wait_for_the_high_watermark_checkpoint() {
    for (was_full, due_ms) in [(false, 300), (true, 1_300)] {
        let mut lab = with_two_segments(COMPACTED);
        lab.properties.insert("replica.high.watermark.checkpoint.interval.ms".to_owned(), "1000".to_owned());
        for disk in &mut lab.disks {
            disk.checkpoints.insert("replication-offset-checkpoint".to_owned(), "orders 0 20".to_owned());
        }

        lab.emit_event(1, Observation::LogCleaned { partition: orders(), end: Offset(10) });
        lab.checker.model.hosts.get_mut("b1").unwrap().has_had_full_disk = was_full;
        lab.assert_violation_after(due_ms, COMPACTION_RULE);
    }
}

fn compact_another_log(lab: &mut Lab) {
    lab.emit_event(1, Observation::LogCleaned { partition: TopicPartition::new("audit", 0), end: Offset(1) });
}

#[test]
fn the_compaction_deadline_restarts_when_the_cleaner_gives_up_on_another_log() {
    let mut lab = with_two_segments(COMPACTED);
    lab.wait_without_violation(700);
    let partition = TopicPartition::new("audit", 0);
    lab.emit_fact(1, Fact::CleanerGaveUp { partition, after: Duration::ZERO, error: String::new() });
    lab.assert_violation_after(300, COMPACTION_RULE);
}

// uses: cleaner-busy
#[test]
fn compaction_is_postponed_only_while_the_cleaner_is_busy_with_other_logs() {
    let mut lab = with_two_segments(&[("log.cleanup.policy", "compact"), ("log.cleaner.backoff.ms", "1000")]);
    lab.wait_without_violation(1_400);
    compact_another_log(&mut lab);
    lab.wait_without_violation(300);
    assert!(lab.checker.tally().exempted.keys().any(|reason| reason.id == "cleaner-busy"));
    lab.wait_without_violation(600);
    compact_another_log(&mut lab);
    lab.assert_violation_after(100, COMPACTION_RULE);
}

#[test]
fn the_compaction_deadline_does_not_move_earlier_when_the_log_shrinks() {
    let mut lab = with_two_segments(COMPACTED);
    // Compacting this many bytes may take 1.2 s.
    lab.write_segment(10, 2_000_000);
    lab.wait_without_violation(1_000);
    lab.write_segment(10, 50);
    lab.assert_violation_after(500, COMPACTION_RULE);
}

#[test]
fn the_compaction_deadline_includes_throttling_for_a_log_that_was_truncated_meanwhile() {
    let mut lab = with_two_segments(COMPACTED);
    // Compacting this many bytes may take 1.2 s.
    lab.write_segment(10, 2_000_000);
    lab.wait_without_violation(20);
    lab.emit_event(1, Observation::Truncating { partition: orders(), to: Offset(20) });
    lab.write_segment(10, 50);
    lab.assert_violation_after(1_200 + 300, COMPACTION_RULE);
}

#[test]
fn a_log_that_a_busy_cleaner_never_compacts_is_a_violation_after_three_postponements() {
    let mut lab = with_two_segments(COMPACTED);
    lab.assert_violation_after_repeating(3 * 840 + 300, COMPACTION_RULE, compact_another_log);
}

#[test]
fn compaction_may_wait_indefinitely_while_the_cleaner_works_on_a_dirtier_log() {
    let violated_rule = |dirty_bytes_of_other| {
        let mut lab = with_two_segments(COMPACTED);
        lab.write_segment(10, 200);
        lab.write_segment(20, 0);

        let other = TopicPartition::new("audit", 0);
        lab.create_topic(&other, protocol::Uuid([2; 16]));
        for node in [1, 2] {
            lab.report_append(node, &other, 99);
            lab.report_high_watermark(node, &other, 100);
            lab.emit_event(node, Observation::LogFlushed { partition: other.clone(), end: Offset(100) });
        }
        lab.write_file(1, &format!("audit-0/{:020}.log", 100), 0);

        for cleaned in 1..60 {
            let checkpoint = format!("orders 0 10\naudit 0 {cleaned}");
            lab.disks[0].checkpoints.insert("cleaner-offset-checkpoint".to_owned(), checkpoint);
            let segment = format!("audit-0/{cleaned:020}.log");
            lab.write_file(1, &segment, dirty_bytes_of_other);
            lab.advance_time(100, &compact_another_log);
            lab.remove_file(1, &segment);
        }
        lab.violated_rule()
    };
    assert_eq!(violated_rule(201), None);
    assert_eq!(violated_rule(200).as_deref(), Some(COMPACTION_RULE));
}

#[test]
fn a_superseded_process_counts_as_one_unchecked_item() {
    let mut lab = with_deleted_segment();
    lab.checker.model.hosts.get_mut("b1").unwrap().process.as_mut().unwrap().stage = ProcessStage::Superseded;
    lab.wait_without_violation(2_000);
    assert_eq!(count_exemptions(&lab, ReasonKind::Unchecked), 1);
}

#[test]
fn compaction_is_not_due_during_an_open_transaction_or_the_minimum_compaction_lag() {
    let mut lab = Lab::new(COMPACTED);
    let transactional_batch = || BatchBuilder::new(Codec::None).producer(7, 0, 0).transactional();
    lab.begin_append(10, batch(transactional_batch(), START_TIME_MS));
    lab.write_segment(11, 50);
    lab.append(&[1, 2], 11, START_TIME_MS);
    lab.wait_without_violation(1_200);
    lab.begin_append(12, batch(transactional_batch().control(), START_TIME_MS));
    lab.append(&[1, 2], 13, START_TIME_MS);
    lab.assert_violation_after(300, COMPACTION_RULE);

    let mut lab = with_two_segments(&[COMPACTED, &[("log.cleaner.min.compaction.lag.ms", "3000")]].concat());
    lab.assert_violation_after(3_100 - 1_400 + 300, COMPACTION_RULE);
}

#[test]
fn producer_state_must_expire_unless_the_producer_has_an_open_transaction() {
    let with_producer = |builder: BatchBuilder| {
        let mut lab =
            Lab::new(&[("producer.id.expiration.ms", "2000"), ("producer.id.expiration.check.interval.ms", "300")]);
        lab.begin_append(9, batch(builder.producer(7, 0, 0), START_TIME_MS));
        let producer = Some(ProducerBatch { id: 7, epoch: 0, base_sequence: 0 });
        let [base, last] = [Offset(9); 2];
        lab.emit_event(
            2,
            Observation::Appended { partition: orders(), base, last, leader_epoch: LeaderEpoch(0), crc: 0, producer },
        );
        lab
    };
    with_producer(BatchBuilder::new(Codec::None))
        .assert_violation_after(2_000 - 1_400 + 300, "work-done/producer-expiry");
    with_producer(BatchBuilder::new(Codec::None).transactional()).wait_without_violation(2_000);

    // Another leader has written the transaction's marker, but this replica has other records at that offset, so its
    // transaction stays open.
    let mut lab = with_producer(BatchBuilder::new(Codec::None).transactional());
    lab.begin_append(
        9,
        batch(BatchBuilder::new(Codec::None).producer(7, 0, -1).transactional().control(), START_TIME_MS),
    );
    lab.wait_without_violation(2_000);

    // The same holds if that marker's offset is in the middle of one of the replica's batches.
    let mut lab = with_producer(BatchBuilder::new(Codec::None).transactional());
    let mut two_records = BatchBuilder::new(Codec::None);
    two_records.append(Timestamp(START_TIME_MS), None, None, &[]);
    lab.begin_append(10, batch(two_records, START_TIME_MS));
    lab.begin_append(
        11,
        batch(BatchBuilder::new(Codec::None).producer(7, 0, -1).transactional().control(), START_TIME_MS),
    );
    for node in [1, 2] {
        lab.report_append(node, &orders(), 11);
        lab.report_high_watermark(node, &orders(), 12);
    }
    lab.wait_without_violation(2_000);

    // The replica expires the producer in time.
    let mut lab = with_producer(BatchBuilder::new(Codec::None));
    lab.emit_fact(2, Fact::ProducerExpired { partition: orders(), id: 7, last: Offset(9), next: Offset(10) });
    lab.wait_without_violation(2_000);
}

#[test]
fn a_checkpoint_file_that_does_not_match_its_log_in_time_is_a_violation() {
    let with_checkpoints = || {
        let mut lab = Lab::new(&[]);
        for disk in &mut lab.disks {
            for file in ["replication-offset-checkpoint", "recovery-point-offset-checkpoint"] {
                disk.checkpoints.insert(file.to_owned(), "orders 0 10".to_owned());
            }
        }
        lab.properties.insert("replica.high.watermark.checkpoint.interval.ms".to_owned(), "300".to_owned());
        lab.properties.insert("log.flush.offset.checkpoint.interval.ms".to_owned(), "600".to_owned());
        lab.wait_without_violation(1_400);
        lab
    };
    let store_checkpoint =
        |lab: &mut Lab, file: &str, line: &str| lab.disks[1].checkpoints.insert(file.to_owned(), line.to_owned());

    // The log start offset 5 is not in the checkpoint. Removing the first segment restarts the deadline, because a
    // restart would now find the higher start 2.
    let mut lab = with_checkpoints();
    lab.write_file(2, &format!("orders-0/{:020}.log", 2), 100);
    lab.emit_event(2, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(5) });
    lab.wait_without_violation(800);
    lab.remove_file(2, &format!("orders-0/{:020}.log", 0));
    lab.assert_violation_after(600, CHECKPOINT_RULE);

    // The stored high watermark is too low.
    let mut lab = with_checkpoints();
    store_checkpoint(&mut lab, "replication-offset-checkpoint", "orders 0 9");
    lab.assert_violation_after(300, CHECKPOINT_RULE);

    // The stored high watermark is first too high, and then falls behind.
    let mut lab = with_checkpoints();
    store_checkpoint(&mut lab, "replication-offset-checkpoint", "orders 0 11");
    lab.wait_without_violation(700);
    lab.append(&[2], 11, START_TIME_MS);
    lab.disks[1].checkpoints.insert("recovery-point-offset-checkpoint".to_owned(), "orders 0 12".to_owned());
    lab.assert_violation_after(300, CHECKPOINT_RULE);

    // The stored recovery point is too low.
    let mut lab = with_checkpoints();
    store_checkpoint(&mut lab, "recovery-point-offset-checkpoint", "orders 0 9");
    lab.assert_violation_after(600, CHECKPOINT_RULE);

    // The raised log start is not stored.
    let mut lab = with_checkpoints();
    lab.emit_event(2, Observation::LogStart { partition: orders(), from: Offset::ZERO, to: Offset(3) });
    lab.assert_violation_after(600, CHECKPOINT_RULE);

    // The cleaner's checkpoint names a partition that the broker does not have.
    let mut lab = with_checkpoints();
    store_checkpoint(&mut lab, "cleaner-offset-checkpoint", "audit 0 9");
    lab.assert_violation_after(600, "work-done/checkpoint-entry");
}
