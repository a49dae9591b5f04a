//! Tests that C-DISK reports each violation, and accepts correct disks.

use std::ops::Range;
use std::sync::Arc;

use protocol::{Chunks, LeaderEpoch};
use runtime::observation::ProducerBatch;
use runtime::{Damage, DiskFaultKind, Observation};

use super::*;
use crate::host_disk::HostDisk;
use crate::tests::rig::CheckerRig;
use crate::tests::violated_rule_or_reason;

/// The position of the only payload byte in a batch from [`batch`], directly after the header.
const PAYLOAD: usize = 61;

/// Builds a 62-byte batch with these offsets and this leader epoch. Its payload is the single byte `value`, which makes
/// otherwise equal batches differ.
fn batch(offsets: Range<i64>, epoch: i32, value: u8) -> Vec<u8> {
    let base = offsets.start;
    let records = (offsets.end - base) as i32;
    let mut body = vec![0, 0];
    body.extend((records - 1).to_be_bytes());
    body.resize(40, 0);
    // The batch has no producer.
    body[22..36].fill(0xff);
    body.push(value);
    let mut out = base.to_be_bytes().to_vec();
    out.extend((body.len() as i32 + 9).to_be_bytes());
    out.extend(epoch.to_be_bytes());
    out.push(2);
    out.extend(crc32c::crc32c(&body).to_be_bytes());
    out.extend(body);
    out
}

/// Recomputes the CRC of a batch whose header was changed.
fn update_crc(batch: &mut [u8]) {
    let crc = crc32c::crc32c(&batch[21..]);
    batch[17..21].copy_from_slice(&crc.to_be_bytes());
}

/// The disk of `node`, with these files in the directory of the partition t-0.
fn disk(node: i32, files: &[(&str, Vec<u8>)]) -> HostDisk {
    let files = files.iter().map(|(name, bytes)| (format!("t-0/{name}"), Chunks::from(bytes.clone())));
    HostDisk { host: Arc::from(format!("b{node}")), node: NodeId(node), files: files.collect(), damage: Vec::new() }
}

const SEGMENT: &str = "00000000000000000000.log";

fn emit(checker: &mut CheckerRig<RecoverySound>, what: Observation) {
    checker.observe(&Stamped { id: 1, at_ns: 1, host: Arc::from("b1"), node: NodeId(1), cause: 0, what });
}

fn test_partition() -> TopicPartition {
    TopicPartition::new("t", 0)
}

/// A broker flushes its log up to `flushed_to`, may begin a truncation, and restarts with `segment` on its disk. It
/// then opens the log with the end offset `recovered_to`.
struct Restart<'a> {
    segment: &'a [u8],
    flushed_to: i64,
    truncating_to: Option<i64>,
    recovered_to: i64,
}

impl Restart<'_> {
    fn violated_rule(&self) -> Option<String> {
        let mut checker = CheckerRig::<RecoverySound>::default();
        emit(&mut checker, Observation::LogFlushed { partition: test_partition(), end: Offset(self.flushed_to) });
        if let Some(to) = self.truncating_to {
            emit(&mut checker, Observation::Truncating { partition: test_partition(), to: Offset(to) });
        }
        checker.before_start(&disk(1, &[(SEGMENT, self.segment.to_vec())]));
        open_log(checker, self.recovered_to)
    }
}

/// The broker opens the log with the end offset `end`. Returns the violated rule, or why nothing was checked.
fn open_log(mut checker: CheckerRig<RecoverySound>, end: i64) -> Option<String> {
    let partition = test_partition();
    let start = Offset(0);
    let end = Offset(end);
    let producers = Vec::new();
    emit(&mut checker, Observation::LogOpened { partition, start, end, clean: false, producers: Some(producers) });
    violated_rule_or_reason(checker.finish(&RunEnd::default()))
}

const EXEMPTED: Option<&str> = Some("every item was exempt");

#[test]
fn recovery_must_keep_exactly_the_valid_prefix_and_all_flushed_data() {
    let two_batches = [batch(0..3, 1, 7), batch(3..5, 1, 8)].concat();
    let intact = Restart { segment: &two_batches, flushed_to: 5, truncating_to: None, recovered_to: 5 };
    assert_eq!(intact.violated_rule(), None);
    for recovered_to in [3, 6] {
        let rule = Restart { flushed_to: 0, recovered_to, ..intact }.violated_rule();
        assert_eq!(rule.as_deref(), Some("recovery-sound/longest-prefix"));
    }

    // The second batch lacks its last byte.
    let torn = Restart { segment: &two_batches[..two_batches.len() - 1], recovered_to: 3, ..intact };
    assert_eq!(Restart { flushed_to: 3, ..torn }.violated_rule(), None);
    assert_eq!(torn.violated_rule().as_deref(), Some("recovery-sound/fsynced-bytes"));
    assert_eq!(Restart { truncating_to: Some(3), ..torn }.violated_rule(), None, "the batch may have been truncated");
}

#[test]
fn a_metadata_log_that_ends_below_its_snapshot_may_be_recovered_at_the_snapshot() {
    // The log on disk ends at offset 5.
    let violated_rule = |snapshot_end: i64, recovered_to: i64| {
        let snapshot = format!("{snapshot_end:020}-0000000001.checkpoint");
        let files = [(SEGMENT, batch(0..5, 1, 7)), (&snapshot, Vec::new())];
        let files = files.map(|(name, bytes)| (format!("__cluster_metadata-0/{name}"), Chunks::from(bytes)));
        let mut checker = CheckerRig::<RecoverySound>::default();
        checker.before_start(&HostDisk { files: files.into_iter().collect(), ..disk(1, &[]) });

        emit(&mut checker, Observation::QuorumOpened { start: Offset(0), end: Offset(recovered_to) });
        violated_rule_or_reason(checker.finish(&RunEnd::default()))
    };

    assert_eq!(violated_rule(15, 15), None);
    assert_eq!(violated_rule(15, 5), None);
    for (snapshot_end, recovered_to) in [(15, 14), (15, 16), (3, 3)] {
        assert_eq!(violated_rule(snapshot_end, recovered_to).as_deref(), Some("recovery-sound/longest-prefix"));
    }
}

#[test]
fn recovering_less_than_was_flushed_is_exempt_only_after_a_truncation_into_a_compacted_gap() {
    // The log is flushed up to offset 6, but its last batch ends at offset 3.
    let violated_rule = |cleaned: i64, truncated_to: i64| {
        let mut checker = CheckerRig::<RecoverySound>::default();
        emit(&mut checker, Observation::LogFlushed { partition: test_partition(), end: Offset(6) });
        emit(&mut checker, Observation::LogCleaned { partition: test_partition(), end: Offset(cleaned) });
        emit(&mut checker, Observation::Truncating { partition: test_partition(), to: Offset(truncated_to) });
        checker.before_start(&disk(1, &[(SEGMENT, batch(0..3, 1, 7))]));
        open_log(checker, 3)
    };
    assert_eq!(violated_rule(6, 5).as_deref(), EXEMPTED);
    for (cleaned, truncated_to) in [(4, 5), (6, 7)] {
        assert_eq!(violated_rule(cleaned, truncated_to).as_deref(), Some("recovery-sound/fsynced-bytes"));
    }
}

/// A broker restarts with the segment `bytes`, in which a fault has corrupted the byte at position `from`, and opens
/// the log with the end offset `end`. Returns the violated rule, or why nothing was checked.
fn recover_corrupt_log(bytes: Vec<u8>, from: u64, end: i64) -> Option<String> {
    let mut checker = CheckerRig::<RecoverySound>::default();
    let mut disk = disk(1, &[(SEGMENT, bytes)]);
    let path = format!("t-0/{SEGMENT}");
    disk.damage.push(Damage { path, from, to: from + 1, fault: DiskFaultKind::BitRot });
    checker.before_start(&disk);
    open_log(checker, end)
}

#[test]
fn recovery_of_a_corrupt_log_must_keep_the_batches_before_the_corruption() {
    let batches = [batch(0..3, 1, 7), batch(3..5, 1, 8), batch(5..6, 1, 9)];
    let second_batch_at = batches[0].len() as u64;
    let rule = "recovery-sound/longest-prefix";

    // Corrupt the second batch's base offset, which no CRC covers. It now reads 259, but the third batch shows that it
    // was 3.
    let mut corrupt = batches.concat();
    corrupt[batches[0].len() + 6] ^= 1;
    let read = reader::logs(&disk(1, &[(SEGMENT, corrupt.clone())]).files, &Setup::default());
    assert_eq!(read[0].end, Offset(6));
    for end in [3, 6, 261] {
        assert_eq!(
            recover_corrupt_log(corrupt.clone(), second_batch_at + 6, end).as_deref(),
            EXEMPTED,
            "{end}: the broker may stop at the corruption or read past it"
        );
    }
    assert_eq!(
        recover_corrupt_log(corrupt, second_batch_at + 6, 2).as_deref(),
        Some(rule),
        "the first batch must stay"
    );

    // Corrupt the second batch's payload.
    let mut corrupt = batches.concat();
    corrupt[batches[0].len() + PAYLOAD] ^= 1;
    let position = second_batch_at + PAYLOAD as u64;
    assert_eq!(recover_corrupt_log(corrupt.clone(), position, 3).as_deref(), EXEMPTED);
    assert_eq!(recover_corrupt_log(corrupt, position, 0).as_deref(), Some(rule));
}

#[test]
fn a_broker_may_truncate_a_corrupt_batch_and_crash_before_reporting_the_truncation() {
    let mut checker = CheckerRig::<RecoverySound>::default();
    emit(&mut checker, Observation::LogFlushed { partition: test_partition(), end: Offset(5) });
    let [first, second] = [batch(0..3, 1, 7), batch(3..5, 1, 8)];
    let from = (first.len() + PAYLOAD) as u64;
    let path = format!("t-0/{SEGMENT}");
    let mut corrupt = disk(1, &[(SEGMENT, [first.clone(), second].concat())]);
    corrupt.damage.push(Damage { path, from, to: from + 1, fault: DiskFaultKind::BitRot });
    checker.before_start(&corrupt);
    checker.before_start(&disk(1, &[(SEGMENT, first)]));
    assert_eq!(open_log(checker, 3), None);
}

#[test]
fn a_log_may_be_recovered_empty_only_if_its_partition_metadata_is_corrupt() {
    let violated_rule = |file: &str, end: i64| {
        let mut checker = CheckerRig::<RecoverySound>::default();
        let mut disk = disk(1, &[(SEGMENT, batch(0..3, 1, 7)), (file, vec![0; 9])]);
        disk.damage.push(Damage { path: format!("t-0/{file}"), from: 4, to: 5, fault: DiskFaultKind::BitRot });
        checker.before_start(&disk);
        open_log(checker, end)
    };
    assert_eq!(violated_rule("partition.metadata", 0).as_deref(), EXEMPTED);
    assert_eq!(violated_rule("leader-epoch-checkpoint", 3).as_deref(), EXEMPTED);
    let rule = "recovery-sound/longest-prefix";
    assert_eq!(
        violated_rule("leader-epoch-checkpoint", 0).as_deref(),
        Some(rule),
        "this file is rebuilt from the batches"
    );
}

#[test]
fn a_log_that_is_corrupted_while_the_broker_opens_it_is_exempt() {
    let violated_rule = |path: &str| {
        let mut checker = CheckerRig::<RecoverySound>::default();
        checker.before_start(&disk(1, &[(SEGMENT, [batch(0..3, 1, 7), batch(3..5, 1, 8)].concat())]));
        let fault = DiskFaultKind::MisdirectedWrite;
        let path = path.to_owned();
        emit(&mut checker, Observation::DiskFault { fault, path, error: false });
        open_log(checker, 3)
    };
    assert_eq!(violated_rule("t-0/00000000000000000000.log").as_deref(), EXEMPTED);
    assert_eq!(violated_rule("recovery-point-offset-checkpoint").as_deref(), EXEMPTED);
    let rule = "recovery-sound/longest-prefix";
    assert_eq!(violated_rule("t-1/00000000000000000000.log").as_deref(), Some(rule), "the file belongs to another log");
    assert_eq!(
        violated_rule("replication-offset-checkpoint").as_deref(),
        Some(rule),
        "recovery does not use this file"
    );
}

/// Checks these disks at the end of a run. Returns the violated rule, or why nothing was checked.
fn check_final(disks: Vec<HostDisk>) -> Option<String> {
    violated_rule_or_reason(CheckerRig::<RecoverySound>::default().finish(&RunEnd { disks, ..RunEnd::default() }))
}

#[test]
fn differing_replicas_and_trailing_bytes_at_the_end_of_a_run_are_violations() {
    let a = batch(0..3, 1, 7);
    let b = batch(3..5, 1, 8);
    let c = batch(5..6, 2, 9);
    let all = [a.clone(), b.clone(), c.clone()].concat();
    assert_eq!(check_final(Vec::new()).as_deref(), Some("no disk was read"));
    let behind = [a.clone(), b].concat();
    assert_eq!(check_final(vec![disk(1, &[(SEGMENT, all.clone())]), disk(2, &[(SEGMENT, behind)])]), None);

    let other = [a.clone(), batch(3..5, 1, 80), c.clone()].concat();
    let differ = "recovery-sound/replicas-differ";
    assert_eq!(
        check_final(vec![disk(1, &[(SEGMENT, all.clone())]), disk(2, &[(SEGMENT, other)])]).as_deref(),
        Some(differ)
    );
    let d = batch(6..7, 2, 10);
    let gap = [a.clone(), c, d.clone()].concat();
    let all = [all, d].concat();
    assert_eq!(
        check_final(vec![disk(1, &[(SEGMENT, gap)]), disk(2, &[(SEGMENT, all.clone())])]).as_deref(),
        Some(differ)
    );

    // A batch with a lower epoch than the batch before it is not part of the valid log.
    let tail = [a, batch(3..12, 0, 1)].concat();
    let stray = "recovery-sound/trailing-bytes";
    assert_eq!(check_final(vec![disk(1, &[(SEGMENT, tail)])]).as_deref(), Some(stray), "an epoch below the one before");

    let mut zeros = all;
    zeros.extend([0; 9]);
    assert_eq!(check_final(vec![disk(1, &[(SEGMENT, zeros)])]).as_deref(), Some(stray));
}

#[test]
fn a_corrupt_log_is_compared_with_an_intact_replica_up_to_the_corruption() {
    // The replicas differ in their first batch. On node 2, `file` is corrupt at the position of `damaged_batch`.
    let violated_rule = |file: &str, damaged_batch: u64| {
        let log = |value| [batch(0..3, 1, value), batch(3..5, 1, 8), batch(5..6, 1, 9)].concat();
        let mut other = disk(2, &[(SEGMENT, log(70))]);
        let from = damaged_batch * batch(0..1, 1, 0).len() as u64;
        other.damage.push(Damage { path: format!("t-0/{file}"), from, to: from + 1, fault: DiskFaultKind::BitRot });
        check_final(vec![disk(1, &[(SEGMENT, log(7))]), other])
    };
    let differ = Some("recovery-sound/replicas-differ");
    assert_eq!(violated_rule(SEGMENT, 2).as_deref(), differ);
    assert_eq!(violated_rule("00000000000000000000.index", 0).as_deref(), differ);
    assert_eq!(violated_rule(SEGMENT, 0), None);
}

#[test]
fn a_corrupt_log_counts_as_checked_only_if_an_intact_replica_shares_a_batch() {
    // Node 1 has an empty log, node 2 has the segment `sound`, and node 3 has a corrupt index. Returns the number of
    // checked logs, or `None` after a violation.
    let checked_logs = |sound: Vec<u8>, cleaned: i64| {
        let mut damaged = disk(3, &[(SEGMENT, batch(0..3, 1, 7))]);
        let path = "t-0/00000000000000000000.index".to_owned();
        damaged.damage.push(Damage { path, from: 0, to: 1, fault: DiskFaultKind::BitRot });
        let disks = vec![disk(1, &[(SEGMENT, Vec::new())]), disk(2, &[(SEGMENT, sound)]), damaged];
        let mut checker = CheckerRig::<RecoverySound>::default();
        checker.cleaned.insert(test_partition(), Offset(cleaned));
        let judgement = checker.finish(&RunEnd { disks, ..RunEnd::default() });
        assert_eq!(checker.tally().exempted[&DAMAGED], 1);
        if violated_rule_or_reason(judgement).is_some() { None } else { Some(checker.tally.checked) }
    };
    assert_eq!(checked_logs(batch(0..3, 1, 7), 0), Some(3));
    assert_eq!(checked_logs(batch(0..3, 2, 7), 0), Some(2), "the batch has another epoch");
    assert_eq!(checked_logs(batch(0..3, 1, 7), 3), Some(2), "compacted batches are not compared");
    assert_eq!(checked_logs(batch(0..3, 1, 70), 0), None);
}

#[test]
fn an_offset_index_entry_that_matches_no_batch_is_a_violation() {
    let first = [batch(0..3, 1, 7), batch(3..5, 1, 8)].concat();
    let with_entry = |offset: u32, position: u32| {
        let mut index = [offset.to_be_bytes(), position.to_be_bytes()].concat();
        index.extend([0; 16]);
        let files = [
            (SEGMENT, first.clone()),
            ("00000000000000000000.index", index),
            ("00000000000000000005.log", batch(5..6, 1, 9)),
        ];
        check_final(vec![disk(1, &files)])
    };
    // The second batch ends with offset 4 and starts at byte 62.
    assert_eq!(with_entry(4, 62), None);
    let wrong = "recovery-sound/index";
    assert_eq!(with_entry(4, 61).as_deref(), Some(wrong));
    assert_eq!(with_entry(3, 62).as_deref(), Some(wrong));
}

#[test]
fn the_log_reader_parses_batches_that_span_several_buffers() {
    let bytes = [batch(0..3, 1, 7), batch(3..5, 4, 8)].concat();
    let pieces: Chunks = bytes.chunks(7).map(bytes::Bytes::copy_from_slice).collect();
    let name = |dir: &str| format!("{dir}/{SEGMENT}");
    let files = [(name("d/a-b-3"), pieces), (name("t-0.0123-delete"), Chunks::new())].into();
    let logs = reader::logs(&files, &Setup::default());
    assert_eq!(logs.len(), 1);
    assert_eq!(logs[0].partition, TopicPartition::new("a-b", 3));
    assert_eq!((logs[0].end, logs[0].batches.len()), (Offset(5), 2));
    assert_eq!(logs[0].batches[1].epoch, LeaderEpoch(4));
}

#[test]
fn the_log_reader_completes_an_interrupted_compaction_as_a_restart_would() {
    // The log has three batches. A `.swap` file replaces the first two with one batch. Returns the log end offset and
    // the number of batches that the reader finds.
    let end_and_batch_count = |files: &[(&str, Vec<u8>)], compacted: bool| {
        let compacted = if compacted { [("t".to_owned(), 0)].into() } else { Default::default() };
        let logs = reader::logs(&disk(1, files).files, &Setup { compacted, ..Setup::default() });
        (logs[0].end.0, logs[0].batches.len())
    };
    let second = "00000000000000000003.log";
    let a = batch(0..3, 1, 7);
    let b = batch(3..5, 1, 8);
    let c = batch(5..6, 2, 9);
    let swap = (concat!("00000000000000000000.log", ".swap"), batch(3..5, 1, 80));
    let plain = [(SEGMENT, a.clone()), (second, [b.clone(), c.clone()].concat())];
    assert_eq!(end_and_batch_count(&plain, true), (6, 3));
    let third = ("00000000000000000005.log", c.clone());
    let under_way = [(SEGMENT, a.clone()), (second, b.clone()), third.clone(), swap.clone()];
    assert_eq!(end_and_batch_count(&under_way, true), (6, 2), "the swap covers two segments");
    let older = (concat!("00000000000000000000.log", ".cleaned"), Vec::new());
    assert_eq!(end_and_batch_count(&[under_way.to_vec(), vec![older]].concat(), true), (6, 3), "the swap is stale");

    // A follower's copy of a compacted log has an offset gap before its last batch.
    let copy = [(SEGMENT, [a, c].concat())];
    assert_eq!(end_and_batch_count(&copy, true), (6, 2));
    assert_eq!(end_and_batch_count(&copy, false), (3, 1));
}

#[test]
fn a_log_is_read_past_gaps_after_a_cleaner_pass_only_if_its_topic_is_undeclared() {
    // The log has a gap from offset 3 to 5, and ends at 6.
    let end = |declared: &[&str], is_cleaned: bool| {
        let topic =
            |name: &&str| history::TopicInfo { name: (*name).to_owned(), partitions: 1, replicas: 1, min_isr: 1 };
        let mut checker = CheckerRig {
            checker: RecoverySound::new(&Setup { topics: declared.iter().map(topic).collect(), ..Setup::default() }),
            ..CheckerRig::default()
        };
        if is_cleaned {
            emit(&mut checker, Observation::LogCleaned { partition: test_partition(), end: Offset(5) });
        }
        checker.read_logs(&Model::default(), &disk(1, &[(SEGMENT, [batch(0..3, 1, 7), batch(5..6, 2, 9)].concat())]))[0]
            .end
            .0
    };
    assert_eq!([end(&[], true), end(&[], false), end(&["t"], true)], [6, 3, 3]);
}

#[test]
fn an_offset_gap_in_an_undeclared_topic_is_exempt_only_below_the_compacted_offset() {
    // The log of t-0 has three gaps; the last one ends at offset 9. Returns the violated rule and the number of exempt
    // gaps.
    let check_gaps = |partition: i32, cleaned: i64| {
        let mut checker = CheckerRig::<RecoverySound>::default();
        let partition = TopicPartition::new("t", partition);
        emit(&mut checker, Observation::LogCleaned { partition, end: Offset(cleaned) });
        let log = [batch(1..3, 1, 7), batch(5..6, 1, 8), batch(9..10, 1, 9)].concat();
        let run = RunEnd { disks: vec![disk(1, &[(SEGMENT, log)])], ..RunEnd::default() };
        (violated_rule_or_reason(checker.finish(&run)), checker.tally().exempted.get(&GAP_FROM_COMPACTION).copied())
    };
    let broken = Some("recovery-sound/gap".to_owned());
    assert_eq!(check_gaps(0, 9), (None, Some(3)));
    assert_eq!(check_gaps(0, 8), (broken.clone(), Some(2)));
    assert_eq!(check_gaps(1, 9), (broken, None), "another partition was cleaned");
}

#[test]
fn a_sequence_gap_in_an_undeclared_topic_is_accepted_only_below_the_compacted_offset() {
    // A producer has sequence number 0 at offset 4, and sequence number 2 at offset 6.
    let is_wrong = |cleaned: i64| {
        let mut producers = Producers::of(true).compacted_below(Some(Offset(cleaned)));
        for (first, offset) in [(0, Offset(4)), (2, Offset(6))] {
            producers.take(crate::disk::producers::Numbered { id: 5, epoch: 0, first }, offset, offset);
        }
        producers.wrong.is_some()
    };
    assert_eq!([6, 5].map(is_wrong), [false, true]);
}

#[test]
fn compaction_that_removes_a_producers_last_batch_is_a_violation() {
    let producer_batch = |base: i64, first: i32| {
        let mut bytes = batch(base..base + 1, 1, 7);
        // The producer id, producer epoch and base sequence are adjacent in the header.
        let producer = [&5i64.to_be_bytes()[..], &0i16.to_be_bytes(), &first.to_be_bytes()].concat();
        bytes[43..57].copy_from_slice(&producer);
        update_crc(&mut bytes);
        bytes
    };
    // The producer writes offsets 0 and 1. `left` is the segment at the end of the run.
    let violated_rule = |left: Vec<u8>, truncated_to: Option<i64>| {
        let topics = vec![history::TopicInfo { name: "t".to_owned(), partitions: 1, replicas: 1, min_isr: 1 }];
        let setup = Setup { topics, compacted: [("t".to_owned(), 0)].into(), ..Setup::default() };
        let mut checker = CheckerRig { checker: RecoverySound::new(&setup), ..CheckerRig::default() };
        for at in 0..2 {
            let offset = Offset(at);
            let leader_epoch = LeaderEpoch(1);
            let producer = ProducerBatch { id: 5, epoch: 0, base_sequence: at as i32 };
            let partition = test_partition();
            let base = offset;
            let last = offset;
            let producer = Some(producer);
            emit(&mut checker, Observation::Appended { partition, base, last, leader_epoch, crc: 7, producer });
        }
        if let Some(to) = truncated_to {
            emit(&mut checker, Observation::Truncating { partition: test_partition(), to: Offset(to) });
        }
        violated_rule_or_reason(
            checker.finish(&RunEnd { disks: vec![disk(1, &[(SEGMENT, left)])], ..RunEnd::default() }),
        )
    };
    let gone = Some("recovery-sound/last-batch-of-producer");
    assert_eq!(violated_rule([producer_batch(1, 1), batch(2..3, 1, 9)].concat(), None), None);
    assert_eq!(violated_rule([producer_batch(0, 0), batch(2..3, 1, 9)].concat(), None).as_deref(), gone);
    assert_eq!(
        violated_rule([producer_batch(0, 0), batch(2..3, 1, 9)].concat(), Some(1)),
        None,
        "offset 1 was truncated"
    );
}

#[test]
fn the_log_start_offset_must_be_the_maximum_of_the_checkpoint_and_the_first_segment() {
    // The only segment starts at offset 3, and the broker opens the log with the log start offset `start`.
    let opened = |checkpoint: Option<&str>, start: i64| {
        let mut checker = CheckerRig::<RecoverySound>::default();
        let mut disk = disk(1, &[("00000000000000000003.log", batch(3..5, 1, 8))]);
        if let Some(text) = checkpoint {
            let path = "log-start-offset-checkpoint".to_owned();
            disk.files.insert(path, Chunks::from(text.as_bytes().to_vec()));
        }
        checker.before_start(&disk);
        emit(
            &mut checker,
            Observation::LogOpened {
                partition: test_partition(),
                start: Offset(start),
                end: Offset(5),
                clean: true,
                producers: Some(Vec::new()),
            },
        );
        violated_rule_or_reason(checker.finish(&RunEnd::default()))
    };
    let wrong = Some("recovery-sound/log-start");
    assert_eq!(opened(None, 3), None);
    assert_eq!(opened(None, 4).as_deref(), wrong);
    assert_eq!(opened(Some("0\n2\nother 0 4\nt 0 4\n"), 4), None);
    assert_eq!(opened(Some("0\n1\nt 0 4\n"), 3).as_deref(), wrong);
    assert_eq!(opened(Some("0\n1\nt 0 1\n"), 3), None, "the segments below offset 3 are deleted");
    assert_eq!(opened(Some("0\n1\nt 1 4\n"), 3), None, "the entry is for another partition");
}

#[test]
fn a_time_index_entry_must_point_to_the_first_batch_that_reaches_its_timestamp() {
    let batch_with_timestamp = |base: i64, newest: i64| {
        let mut bytes = batch(base..base + 1, 1, 7);
        bytes[35..43].copy_from_slice(&newest.to_be_bytes());
        update_crc(&mut bytes);
        bytes
    };
    // The batches at offsets 0 to 3 have the timestamps 50, 70, 70 and 60. An entry is (timestamp, offset).
    let entries = |entries: &[(i64, u32)]| {
        let bytes = |(time, offset): &(i64, u32)| [&time.to_be_bytes()[..], &offset.to_be_bytes()].concat();
        let index: Vec<u8> = entries.iter().flat_map(bytes).collect();
        let first = [
            batch_with_timestamp(0, 50),
            batch_with_timestamp(1, 70),
            batch_with_timestamp(2, 70),
            batch_with_timestamp(3, 60),
        ]
        .concat();
        check_final(vec![disk(
            1,
            &[
                (SEGMENT, first),
                ("00000000000000000000.timeindex", index),
                ("00000000000000000004.log", batch_with_timestamp(4, 1)),
            ],
        )])
    };
    let wrong = Some("recovery-sound/index");
    assert_eq!(entries(&[]), None, "the index may not be written yet");
    assert_eq!(entries(&[(50, 0), (70, 1)]), None);
    assert_eq!(entries(&[(70, 2)]).as_deref(), wrong, "offset 1 has this timestamp first");
    assert_eq!(entries(&[(60, 3)]).as_deref(), wrong, "an earlier batch has a higher timestamp");
    assert_eq!(entries(&[(70, 1), (50, 0)]).as_deref(), wrong, "the entries are not in ascending order");
    assert_eq!(entries(&[(71, 1)]).as_deref(), wrong);
}
