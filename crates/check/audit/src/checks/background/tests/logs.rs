//! The background work of a broker on its logs and files, and how any work item is counted.

use std::time::Duration;

use check::ReasonKind;
use protocol::batch::{BatchBuilder, Codec};
use protocol::{LeaderEpoch, Offset, Timestamp, TopicPartition};
use runtime::observation::{ProcessEnd, ProducerBatch};
use runtime::{Fact, Hindrance, Observation};

use crate::checks::background::tests::lab::{BEGINNING_MS, Lab, batch, orders};
use crate::model::node::process::Stage;

const MARKED: &str = "orders-0/00000000000000000000.log.deleted";
const UNUSED: &str = "work-done/unused-file";
const RETAINED: &str = "work-done/retention";
const UNFLUSHED: &str = "work-done/flush";
const UNROLLED: &str = "work-done/roll";
const DIRTY: &str = "work-done/compaction";
const BEHIND: &str = "work-done/checkpoint";

fn with_marked_file() -> Lab {
    let mut lab = Lab::new(&[("log.segment.delete.delay.ms", "1000")]);
    lab.file(1, MARKED, 5);
    lab
}

#[test]
fn a_pending_work_that_is_paid_in_time_is_checked_once() {
    let mut lab = with_marked_file();
    lab.wait(1_400);
    let checked = lab.checker.backlog.borrow().tally.judged;
    lab.remove(1, MARKED);
    lab.wait(20);
    assert_eq!(lab.checker.backlog.borrow().tally.judged, checked + 1);
    // Another file of that name has its own time.
    lab.file(1, MARKED, 5);
    lab.breaks_after(1_000, UNUSED);
}

#[test]
fn a_pause_delays_a_pending_work_by_its_length() {
    let mut lab = with_marked_file();
    lab.wait(400);
    lab.fact(1, Fact::Hindered { by: Hindrance::Standstill, begins: true });
    lab.wait(3_000);
    lab.fact(1, Fact::Hindered { by: Hindrance::Standstill, begins: false });
    lab.breaks_after(600, UNUSED);
}

#[test]
fn a_process_that_stops_needs_only_its_end() {
    let mut lab = Lab::new(&[("log.segment.delete.delay.ms", "1000"), ("broker.session.timeout.ms", "1000")]);
    lab.file(1, MARKED, 5);
    lab.has_closed_listener = true;
    lab.breaks_after(8_000, "work-done/stop");
}

fn count(lab: &Lab, kind: ReasonKind) -> u64 {
    lab.checker.tally().excused.iter().filter(|(reason, _)| reason.kind == kind).map(|(_, items)| items).sum()
}

#[test]
fn a_pending_work_that_ends_unpaid_is_not_checked() {
    for (is_paused, unchecked) in [(false, 0), (true, 1)] {
        let mut lab = with_marked_file();
        lab.wait(400);
        if is_paused {
            lab.fact(1, Fact::Hindered { by: Hindrance::Standstill, begins: true });
            lab.wait(2_000);
        }
        let checked = lab.checker.backlog.borrow().tally.judged;
        lab.event(1, Observation::BrokerStopped);
        lab.wait(20);
        assert_eq!(lab.checker.backlog.borrow().tally.judged, checked);
        assert_eq!(count(&lab, ReasonKind::Unchecked), unchecked);
        assert!(count(&lab, ReasonKind::ByDesign) > 0);
    }
}

#[test]
fn a_pending_work_that_is_open_at_the_end_is_counted() {
    let mut lab = with_marked_file();
    lab.fact(1, Fact::Hindered { by: Hindrance::FullDisk, begins: true });
    lab.wait(2_000);
    assert_eq!(count(&lab, ReasonKind::Unchecked), 0);
    lab.checker.backlog.get_mut().close_all();
    assert_eq!(count(&lab, ReasonKind::Unchecked), 1);
}

#[test]
fn a_file_may_stay_only_if_the_disk_has_failed_at_its_time() {
    let fail = |lab: &mut Lab, path: &str| {
        lab.event(1, Observation::DiskFault { fault: "write_error".to_owned(), path: path.to_owned(), error: true });
    };
    let mut lab = with_marked_file();
    fail(&mut lab, "audit-0/00000000000000000000.log");
    lab.breaks_after(2_000, UNUSED);

    let mut lab = with_marked_file();
    fail(&mut lab, MARKED);
    lab.wait(3_000);
    assert_eq!(count(&lab, ReasonKind::Exemption), 1);

    let mut lab = Lab::new(&[("log.segment.delete.delay.ms", "1000")]);
    fail(&mut lab, MARKED);
    lab.wait(1_000);
    lab.file(1, MARKED, 5);
    lab.breaks_after(1_000, UNUSED);
}

#[test]
fn a_truncation_does_not_make_a_failed_deletion_due_again() {
    let mut lab = with_marked_file();
    lab.event(1, Observation::DiskFault { fault: "write_error".to_owned(), path: MARKED.to_owned(), error: true });
    lab.wait(3_000);

    let end = Offset(10);
    lab.event(1, Observation::Truncating { partition: orders(), to: end });
    lab.event(1, Observation::Truncated { partition: orders(), from: end, to: end, leader_epoch: LeaderEpoch(0) });
    lab.wait(3_000);
    assert_eq!(count(&lab, ReasonKind::Exemption), 1);
}

#[test]
fn a_deletion_may_keep_a_delay_that_was_lowered_since() {
    let mut lab = with_marked_file();
    lab.configure("file.delete.delay.ms", "2000");
    lab.configure("file.delete.delay.ms", "0");
    lab.breaks_after(2_000, UNUSED);
}

#[test]
fn an_index_goes_with_its_segment_and_a_cleaning_takes_its_files() {
    let mut lab = Lab::new(&[]);
    lab.file(1, "orders-0/00000000000000000000.index", 8);
    lab.wait(1_000);
    lab.file(1, "orders-0/00000000000000000020.timeindex", 8);
    lab.breaks_after(0, UNUSED);

    let mut lab = Lab::new(&[]);
    lab.file(1, "orders-0/00000000000000000000.log.cleaned", 8);
    lab.breaks_after(0, "work-done/cleaning-files");
}

fn with_two_segments(properties: &[(&str, &str)]) -> Lab {
    let mut lab = Lab::new(&[properties, &[("log.retention.check.interval.ms", "400")]].concat());
    lab.segment(10, 50);
    lab.append(&[1, 2], 19, lab.wall_ms());
    lab
}

#[test]
fn retention_by_size_leaves_its_bytes() {
    let mut lab = with_two_segments(&[]);
    lab.configure("retention.bytes", "51");
    lab.wait(1_200);
    lab.configure("retention.bytes", "50");
    lab.breaks_after(400, RETAINED);
}

#[test]
fn retention_by_time_goes_by_the_wall_clock_and_the_policy() {
    let mut lab = with_two_segments(&[("log.retention.ms", "3000")]);
    lab.breaks_after(3_100 - 1_400 + 400, RETAINED);

    let mut lab = with_two_segments(&[("log.retention.ms", "3000"), ("log.cleanup.policy", "compact")]);
    lab.wait(3_000);
}

#[test]
fn nothing_is_due_while_the_end_of_the_run_holds_the_logs() {
    let mut lab = with_two_segments(&[("log.retention.bytes", "50")]);
    lab.are_logs_held = true;
    lab.wait(1_200);
}

#[test]
fn only_damage_that_a_log_may_read_leaves_its_pending_work_unchecked() {
    let mut lab = with_two_segments(&[("log.retention.bytes", "50")]);
    lab.disks[0].damaged.push("orders-0/00000000000000000000.log".to_owned());
    lab.wait(1_200);
    assert_eq!(count(&lab, ReasonKind::Unchecked), 1);

    for unread in ["audit-0/00000000000000000000.log", "orders-0/00000000000000000000.timeindex"] {
        let mut lab = with_two_segments(&[("log.retention.bytes", "50")]);
        lab.disks[0].damaged.push(unread.to_owned());
        lab.breaks_after(400, RETAINED);
    }
}

#[test]
fn the_next_process_reads_a_damaged_index() {
    let mut lab = Lab::new(&[]);
    lab.disks[0].damaged.push("orders-0/00000000000000000000.timeindex".to_owned());
    lab.wait(20);
    assert!(!lab.checker.model.hosts["b1"].is_damaged("orders-0"));
    lab.event(1, Observation::ProcessEnded { how: ProcessEnd::PowerLost, why: String::new() });
    assert!(lab.checker.model.hosts["b1"].is_damaged("orders-0"));
}

#[test]
fn a_segment_goes_when_the_log_starts_at_its_end() {
    let mut lab = with_two_segments(&[("log.retention.bytes", "1000000")]);
    let start = |lab: &mut Lab, to| {
        for node in [1, 2] {
            lab.event(node, Observation::LogStart { partition: orders(), from: Offset::ZERO, to: Offset(to) });
        }
    };
    start(&mut lab, 9);
    lab.wait(1_200);
    start(&mut lab, 10);
    lab.breaks_after(400, "work-done/segment-below-start");
}

/// Both brokers have the log up to `last`, and flush nothing.
fn append_unflushed(lab: &mut Lab, last: i64) {
    for node in [1, 2] {
        lab.appended(node, &orders(), last);
        lab.high_watermark(node, &orders(), last + 1);
    }
}

#[test]
fn a_log_is_flushed_by_time_by_count_and_at_a_roll() {
    let mut lab = Lab::new(&[("log.flush.interval.ms", "60000")]);
    append_unflushed(&mut lab, 10);
    lab.wait(1_200);
    lab.configure("flush.ms", "300");
    lab.breaks_after(300, UNFLUSHED);

    let mut lab = Lab::new(&[("log.flush.interval.messages", "3")]);
    append_unflushed(&mut lab, 11);
    lab.wait(800);
    append_unflushed(&mut lab, 12);
    lab.breaks_after(0, UNFLUSHED);

    let mut lab = Lab::new(&[]);
    append_unflushed(&mut lab, 11);
    lab.segment(11, 10);
    lab.breaks_after(0, UNFLUSHED);
}

#[test]
fn a_segment_stays_unflushed_after_its_roll_only_if_its_directory_has_failed() {
    let roll = |path: &str| {
        let mut lab = Lab::new(&[]);
        append_unflushed(&mut lab, 11);
        lab.segment(11, 10);
        lab.event(1, Observation::DiskFault { fault: "write_error".to_owned(), path: path.to_owned(), error: true });
        lab
    };
    let mut lab = roll("orders-0/00000000000000000000.index");
    lab.wait(2_500);
    assert_eq!(count(&lab, ReasonKind::Exemption), 1);
    roll("audit-0/00000000000000000000.index").breaks_after(1_000, UNFLUSHED);
    roll("audit-0").breaks_after(1_000, UNFLUSHED);
}

#[test]
fn a_segment_with_records_grows_only_within_its_limits() {
    let mut lab = Lab::new(&[("log.segment.bytes", "150")]);
    lab.segment(0, 150);
    lab.wait(800);
    lab.segment(0, 151);
    lab.breaks_after(0, UNROLLED);

    // Its first batch may be larger.
    Lab::new(&[("log.segment.bytes", "50")]).wait(800);

    let mut lab = Lab::new(&[("log.roll.ms", "1000")]);
    lab.append(&[1, 2], 10, BEGINNING_MS + 1_000);
    lab.wait(800);
    lab.append(&[1, 2], 11, BEGINNING_MS + 1_200);
    lab.breaks_after(0, UNROLLED);
}

#[test]
fn a_replica_is_not_held_to_the_timestamps_of_a_leader_that_it_does_not_follow() {
    let mut lab = Lab::new(&[("log.roll.ms", "1000")]);
    let batch = batch(BatchBuilder::new(Codec::None), BEGINNING_MS + 5_000);
    lab.fact(2, Fact::BatchWritten { partition: orders(), leader_epoch: LeaderEpoch(1), base: Offset(10), batch });
    append_unflushed(&mut lab, 10);
    lab.wait(800);
}

const COMPACTED: &[(&str, &str)] = &[("log.cleanup.policy", "compact"), ("log.cleaner.backoff.ms", "300")];

#[test]
fn a_log_is_compacted_above_its_dirty_ratio() {
    let mut lab = with_two_segments(COMPACTED);
    lab.disks[0].checkpoints.insert("cleaner-offset-checkpoint".to_owned(), "orders 0 10".to_owned());
    lab.segment(10, 100);
    lab.segment(20, 0);
    lab.wait(1_200);
    lab.segment(10, 101);
    lab.breaks_after(300, DIRTY);
}

#[test]
fn a_cleaner_checkpoint_that_found_the_disk_full_is_written_with_the_high_watermarks() {
    for (was_full, due_ms) in [(false, 300), (true, 1_300)] {
        let mut lab = with_two_segments(COMPACTED);
        lab.properties.insert("replica.high.watermark.checkpoint.interval.ms".to_owned(), "1000".to_owned());
        for disk in &mut lab.disks {
            disk.checkpoints.insert("replication-offset-checkpoint".to_owned(), "orders 0 20".to_owned());
        }

        lab.event(1, Observation::LogCleaned { partition: orders(), end: Offset(10) });
        lab.checker.model.hosts.get_mut("b1").unwrap().has_had_full_disk = was_full;
        lab.breaks_after(due_ms, DIRTY);
    }
}

fn clean_another(lab: &mut Lab) {
    lab.event(1, Observation::LogCleaned { partition: TopicPartition::new("audit", 0), end: Offset(1) });
}

#[test]
fn a_cleaner_that_gives_up_a_log_waits_for_its_back_off() {
    let mut lab = with_two_segments(COMPACTED);
    lab.wait(700);
    let partition = TopicPartition::new("audit", 0);
    lab.fact(1, Fact::CleanerGaveUp { partition, after: Duration::ZERO, error: String::new() });
    lab.breaks_after(300, DIRTY);
}

// uses: cleaner-busy
#[test]
fn a_log_waits_only_while_the_cleaner_is_busy_with_others() {
    let mut lab = with_two_segments(&[("log.cleanup.policy", "compact"), ("log.cleaner.backoff.ms", "1000")]);
    lab.wait(1_400);
    clean_another(&mut lab);
    lab.wait(300);
    assert!(lab.checker.tally().excused.keys().any(|reason| reason.id == "cleaner-busy"));
    lab.wait(600);
    clean_another(&mut lab);
    lab.breaks_after(100, DIRTY);
}

#[test]
fn the_time_for_a_cleaning_does_not_shrink_when_bytes_go() {
    let mut lab = with_two_segments(COMPACTED);
    // These take 1.2 s.
    lab.segment(10, 2_000_000);
    lab.wait(1_000);
    lab.segment(10, 50);
    lab.breaks_after(500, DIRTY);
}

#[test]
fn a_cleaner_may_wait_for_the_bytes_of_a_log_that_was_cut() {
    let mut lab = with_two_segments(COMPACTED);
    // These take 1.2 s.
    lab.segment(10, 2_000_000);
    lab.wait(20);
    lab.event(1, Observation::Truncating { partition: orders(), to: Offset(20) });
    lab.segment(10, 50);
    lab.breaks_after(1_200 + 300, DIRTY);
}

#[test]
fn a_log_does_not_starve_behind_a_busy_cleaner() {
    let mut lab = with_two_segments(COMPACTED);
    lab.breaks_after_with(3 * 840 + 300, DIRTY, clean_another);
}

#[test]
fn a_log_waits_as_long_as_the_cleaner_works_on_a_dirtier_one() {
    let starves = |dirty_bytes_of_other| {
        let mut lab = with_two_segments(COMPACTED);
        lab.segment(10, 200);
        lab.segment(20, 0);
        let other = TopicPartition::new("audit", 0);
        lab.create(&other, protocol::Uuid([2; 16]));
        for node in [1, 2] {
            lab.appended(node, &other, 99);
            lab.high_watermark(node, &other, 100);
            lab.event(node, Observation::LogFlushed { partition: other.clone(), end: Offset(100) });
        }
        lab.file(1, &format!("audit-0/{:020}.log", 100), 0);
        for cleaned in 1..60 {
            let checkpoint = format!("orders 0 10\naudit 0 {cleaned}");
            lab.disks[0].checkpoints.insert("cleaner-offset-checkpoint".to_owned(), checkpoint);
            let segment = format!("audit-0/{cleaned:020}.log");
            lab.file(1, &segment, dirty_bytes_of_other);
            lab.pass(100, &clean_another);
            lab.remove(1, &segment);
        }
        lab.checker.tally().first().map(|it| it.rule_name().to_owned())
    };
    assert_eq!(starves(201), None);
    assert_eq!(starves(200).as_deref(), Some(DIRTY));
}

#[test]
fn a_process_that_is_not_the_node_is_counted_once() {
    let mut lab = with_marked_file();
    lab.checker.model.hosts.get_mut("b1").unwrap().process.as_mut().unwrap().stage = Stage::Superseded;
    lab.wait(2_000);
    assert_eq!(count(&lab, ReasonKind::Unchecked), 1);
}

#[test]
fn compaction_waits_for_an_open_transaction_and_for_its_least_lag() {
    let mut lab = Lab::new(COMPACTED);
    let of_transaction = || BatchBuilder::new(Codec::None).producer(7, 0, 0).transactional();
    lab.submit(10, batch(of_transaction(), BEGINNING_MS));
    lab.segment(11, 50);
    lab.append(&[1, 2], 11, BEGINNING_MS);
    lab.wait(1_200);
    lab.submit(12, batch(of_transaction().control(), BEGINNING_MS));
    lab.append(&[1, 2], 13, BEGINNING_MS);
    lab.breaks_after(300, DIRTY);

    let mut lab = with_two_segments(&[COMPACTED, &[("log.cleaner.min.compaction.lag.ms", "3000")]].concat());
    lab.breaks_after(3_100 - 1_400 + 300, DIRTY);
}

#[test]
fn a_producer_expires_unless_its_transaction_is_open() {
    let with_producer = |builder: BatchBuilder| {
        let mut lab =
            Lab::new(&[("producer.id.expiration.ms", "2000"), ("producer.id.expiration.check.interval.ms", "300")]);
        lab.submit(9, batch(builder.producer(7, 0, 0), BEGINNING_MS));
        let producer = Some(ProducerBatch { id: 7, epoch: 0, base_sequence: 0 });
        let [base, last] = [Offset(9); 2];
        lab.event(
            2,
            Observation::Appended { partition: orders(), base, last, leader_epoch: LeaderEpoch(0), crc: 0, producer },
        );
        lab
    };
    with_producer(BatchBuilder::new(Codec::None)).breaks_after(2_000 - 1_400 + 300, "work-done/producer-expiry");
    with_producer(BatchBuilder::new(Codec::None).transactional()).wait(2_000);

    // Another leader has written the marker at an offset at which the replica has other records.
    let mut lab = with_producer(BatchBuilder::new(Codec::None).transactional());
    lab.submit(9, batch(BatchBuilder::new(Codec::None).producer(7, 0, -1).transactional().control(), BEGINNING_MS));
    lab.wait(2_000);

    // The same, within a batch of the replica.
    let mut lab = with_producer(BatchBuilder::new(Codec::None).transactional());
    let mut two_records = BatchBuilder::new(Codec::None);
    two_records.append(Timestamp(BEGINNING_MS), None, None, &[]);
    lab.submit(10, batch(two_records, BEGINNING_MS));
    lab.submit(11, batch(BatchBuilder::new(Codec::None).producer(7, 0, -1).transactional().control(), BEGINNING_MS));
    for node in [1, 2] {
        lab.appended(node, &orders(), 11);
        lab.high_watermark(node, &orders(), 12);
    }
    lab.wait(2_000);

    let mut lab = with_producer(BatchBuilder::new(Codec::None));
    lab.fact(2, Fact::ProducerExpired { partition: orders(), id: 7, last: Offset(9), next: Offset(10) });
    lab.wait(2_000);
}

#[test]
fn checkpoints_follow_their_logs() {
    let with_checkpoints = || {
        let mut lab = Lab::new(&[]);
        for disk in &mut lab.disks {
            for file in ["replication-offset-checkpoint", "recovery-point-offset-checkpoint"] {
                disk.checkpoints.insert(file.to_owned(), "orders 0 10".to_owned());
            }
        }
        lab.properties.insert("replica.high.watermark.checkpoint.interval.ms".to_owned(), "300".to_owned());
        lab.properties.insert("log.flush.offset.checkpoint.interval.ms".to_owned(), "600".to_owned());
        lab.wait(1_400);
        lab
    };
    let store =
        |lab: &mut Lab, file: &str, line: &str| lab.disks[1].checkpoints.insert(file.to_owned(), line.to_owned());

    // The removal of a segment stores a log start as well as the file does.
    let mut lab = with_checkpoints();
    lab.file(2, &format!("orders-0/{:020}.log", 2), 100);
    lab.event(2, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(5) });
    lab.wait(800);
    lab.remove(2, &format!("orders-0/{:020}.log", 0));
    lab.breaks_after(600, BEHIND);

    let mut lab = with_checkpoints();
    store(&mut lab, "replication-offset-checkpoint", "orders 0 9");
    lab.breaks_after(300, BEHIND);

    let mut lab = with_checkpoints();
    store(&mut lab, "replication-offset-checkpoint", "orders 0 11");
    lab.wait(700);
    lab.append(&[2], 11, BEGINNING_MS);
    lab.disks[1].checkpoints.insert("recovery-point-offset-checkpoint".to_owned(), "orders 0 12".to_owned());
    lab.breaks_after(300, BEHIND);

    let mut lab = with_checkpoints();
    store(&mut lab, "recovery-point-offset-checkpoint", "orders 0 9");
    lab.breaks_after(600, BEHIND);

    let mut lab = with_checkpoints();
    lab.event(2, Observation::LogStart { partition: orders(), from: Offset::ZERO, to: Offset(3) });
    lab.breaks_after(600, BEHIND);

    let mut lab = with_checkpoints();
    store(&mut lab, "cleaner-offset-checkpoint", "audit 0 9");
    lab.breaks_after(600, "work-done/checkpoint-entry");
}
