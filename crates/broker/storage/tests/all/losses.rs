//! Recovery and repairs lose no record that some disk has, and bring no deleted key back.

use std::collections::{BTreeMap, BTreeSet};

use protocol::batch::{BatchBuilder, Batches, Codec};
use protocol::{Chunks, LeaderEpoch, Offset, Timestamp};
use storage::{Leniency, MergedSource, OpenHow, Opening, RepairError, SourceTrust};

use crate::support::driver::{DIR, Driver};
use crate::support::replica::{
    BASE_OFFSET_LOW_BYTE, BATCH_BYTES, BUG_VARIABLE, END, EPOCH_LOW_BYTE, RECORD_BYTE, Replica, SourceReplica,
    epoch_checkpoint_path, segment_path,
};
use crate::support::{NOW, Random};

fn after_crash() -> Opening {
    Opening::new(OpenHow::UNKNOWN, Vec::new())
}

/// A log with one batch for each record. A record without a value is a tombstone.
fn log_of(records: &[(i64, &str, Option<Vec<u8>>)]) -> SourceReplica {
    let batches = records.iter().map(|(offset, key, value)| {
        let mut builder = BatchBuilder::new(Codec::None).at(Offset(*offset), LeaderEpoch(2));
        builder.append(NOW, Some(key.as_bytes().to_vec().into()), value.clone().map(Into::into), &[]);
        (offset + 1, builder.build().expect("a batch").bytes.to_vec())
    });
    SourceReplica { batches: batches.collect(), fails_at: None }
}

/// The offsets of the batches that have records.
fn offsets_in(content: Vec<u8>) -> Vec<i64> {
    let headers = Batches::new(Chunks::from(content)).map(|batch| batch.expect("a batch").header);
    headers.filter(|header| header.count > 0).map(|header| header.base_offset.0).collect()
}

#[test]
fn zeros_in_a_record_do_not_make_a_flipped_bit_a_torn_write() {
    let source = log_of(&[0, 1, 2].map(|offset| (offset, "key", Some(vec![0; 1500]))));
    let batch_bytes = source.batches[0].1.len();
    for byte in (batch_bytes..2 * batch_bytes).step_by(7) {
        let mut replica = Replica::copy_of(&source, 1 << 20);
        replica.reboot();
        replica.flip_bit(0, byte, (byte % 8) as u8);

        replica.open(after_crash());

        assert_eq!(replica.driver.log.log_end_offset(), Offset(3), "byte {byte}");
    }
}

#[test]
fn a_zeroed_sector_is_a_torn_write_only_after_a_reboot() {
    let source = log_of(&[0, 1, 2].map(|offset| (offset, "key", Some(vec![1; 1500]))));
    for (has_rebooted, end, corrupt_segments) in [(false, 3, 1), (true, 1, 0)] {
        let mut replica = Replica::copy_of(&source, 1 << 20);
        if has_rebooted {
            replica.reboot();
        }
        let disk = replica.driver.disk.clone();
        let mut bytes = disk.read_file(&segment_path(0)).unwrap();
        bytes[2048..2560].fill(0);
        disk.overwrite_in_place(&segment_path(0), &bytes);

        replica.open(after_crash());

        let log = &replica.driver.log;
        assert_eq!((log.log_end_offset(), log.corrupt_segments()), (Offset(end), corrupt_segments));
    }
}

#[test]
fn a_failed_fsync_may_lose_writes_without_a_reboot() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 1 << 20);
    let disk = replica.driver.disk.clone();
    let has_boot_file = || disk.file_names().iter().any(|name| name.contains("boot-"));
    assert!(has_boot_file());

    disk.fail_sync_after(0);
    replica.close();

    assert!(!has_boot_file());
}

#[test]
fn a_truncation_can_keep_the_removed_batches_in_backups() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 3 * BATCH_BYTES);
    replica.reopen();
    let disk = replica.driver.disk.clone();
    disk.set_short_write_interval(Some(2));
    let to = source.batches[0].0;

    replica.driver.log.truncate_with_backup(Offset(to));
    replica.run_until_idle();
    disk.lose_power(&mut replica.random);
    replica.open(after_crash());

    let mut content = replica.content();
    assert!(content == source.bytes_below(to));
    for backup in BTreeSet::from_iter(disk.file_names().into_iter().filter(|name| name.contains("cut-"))) {
        content.extend(disk.read_file(&backup).unwrap());
    }
    assert!(content == source.bytes_below(END));
}

#[test]
fn a_truncation_does_not_turn_batches_with_raised_base_offsets_into_a_gap() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 2 * BATCH_BYTES);
    replica.flip_bit(12, BASE_OFFSET_LOW_BYTE, 5);
    replica.flip_bit(12, BATCH_BYTES + BASE_OFFSET_LOW_BYTE, 6);
    replica.driver.disk.write_durably(&format!("{DIR}/corrupt-{:020}", 12), &[]);
    replica.config.compacted = true;
    replica.open(after_crash());

    replica.driver.log.truncate(Offset(END));
    replica.run_until_idle();

    assert_eq!(replica.driver.log.log_end_offset(), Offset(12));
}

#[test]
fn an_uncommitted_last_batch_is_fetched_again_if_the_epoch_checkpoint_contradicts_it() {
    let mut replica = Replica::copy_of(&log_of(&[(0, "key", None)]), 1 << 20);
    replica.close();
    replica.driver.disk.write_durably(&epoch_checkpoint_path(), b"0\n1\n3 0\n");

    replica.open(after_crash());

    assert_eq!(replica.driver.log.unconfirmed_from(), Some(Offset::ZERO));
}

/// A leader that believed the batch would make its followers truncate, and copy the wrong epoch.
#[test]
fn a_corrupt_epoch_between_two_valid_ones_does_not_enter_the_checkpoint_after_a_crash() {
    let mut source = SourceReplica::plain();
    for (_, batch) in &mut source.batches[4..] {
        batch[EPOCH_LOW_BYTE] = 4;
    }
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.close();
    let checkpoint = replica.driver.disk.read_file(&epoch_checkpoint_path());
    replica.flip_bit(0, 3 * BATCH_BYTES + EPOCH_LOW_BYTE, 0);

    replica.open(after_crash());
    assert_eq!(replica.driver.disk.read_file(&epoch_checkpoint_path()), checkpoint);

    replica.repair(&source);
    assert!(replica.content() == source.bytes_below(END));
}

#[test]
fn a_full_disk_does_not_prevent_a_truncation_with_backups() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.driver.disk.set_free_space(Some(0));
    let to = source.batches[0].0;

    replica.driver.log.truncate_with_backup(Offset(to));
    replica.run_until_idle();

    assert!(replica.content() == source.bytes_below(to));
}

#[test]
fn a_committed_batch_is_repaired_although_a_later_corrupt_one_is_not_committed() {
    let source = SourceReplica::plain();
    for uncommitted in [5, 7] {
        let mut replica = Replica::copy_of(&source, 1 << 20);
        replica.flip_bit(0, RECORD_BYTE, 0);
        replica.flip_bit(0, uncommitted * BATCH_BYTES + RECORD_BYTE, 0);
        replica.read(0, false).expect_err("the first batch is corrupt");
        let committed = source.batches[uncommitted - 1].0;
        replica.committed = Some(Offset(committed));

        replica.repair_segment(&source, None).expect("the first batch is committed");

        replica.read(0, false).expect("the first batch is repaired");
        replica.read(committed, false).expect_err("the later batch is still corrupt");
        assert!(matches!(replica.repair_segment(&source, None), Err(RepairError::Uncommitted(_))));
        replica.committed = None;
        replica.repair(&source);
        assert!(replica.content() == source.bytes_below(END));
    }
}

#[test]
fn a_segment_that_is_restored_from_before_its_compaction_needs_a_repair() {
    let source = SourceReplica::plain();
    let compacted = SourceReplica::plain().without_batches_ending_at(&[source.batches[0].0]);
    let mut replica = Replica::copy_of(&compacted, 2 * BATCH_BYTES);
    replica.config.compacted = true;
    let mut opening = replica.close();
    opening.cleaned = Some(Offset(END));
    replica.open(opening.clone());
    assert_eq!(replica.driver.log.corrupt_segments(), 0);

    replica.close();
    replica.driver.disk.write_durably(&segment_path(0), &source.bytes_below(source.batches[2].0));
    replica.open(opening);

    assert_eq!(replica.driver.log.corrupt_segments(), 1);
}

#[test]
fn an_only_replica_does_not_assign_the_offsets_of_a_corrupt_last_batch_again() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 1 << 20);
    replica.flip_bit(0, 7 * BATCH_BYTES + RECORD_BYTE, 0);

    replica.open_alone(after_crash());

    assert_eq!(replica.driver.log.log_end_offset(), Offset(END));
}

#[test]
fn a_first_segment_that_is_lost_in_a_crash_does_not_raise_the_log_start_offset() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 2 * BATCH_BYTES);
    replica.shorten_segment(0, None);

    replica.open(after_crash());

    assert_eq!(replica.driver.log.log_start_offset(), Offset::ZERO);
    replica.read(0, false).expect_err("the offset is missing");
    replica.repair(&source);
    assert!(replica.content() == source.bytes_below(END));
}

#[test]
fn a_raised_base_offset_at_the_end_of_a_compacted_log_is_fetched_again() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 1 << 20);
    replica.config.compacted = true;
    replica.flip_bit(0, 7 * BATCH_BYTES + BASE_OFFSET_LOW_BYTE, 5);

    replica.open(after_crash());

    assert_eq!(replica.driver.log.unconfirmed_from(), Some(Offset(END - 2)));
}

#[test]
fn a_raised_base_offset_after_a_corrupt_batch_does_not_lengthen_the_log() {
    for has_crashed in [false, true] {
        let mut replica = Replica::copy_of(&SourceReplica::plain(), 1 << 20);
        let opening = if has_crashed { after_crash() } else { replica.close() };
        replica.flip_bit(0, 6 * BATCH_BYTES + BASE_OFFSET_LOW_BYTE - 5, 4);
        replica.flip_bit(0, 7 * BATCH_BYTES + BASE_OFFSET_LOW_BYTE, 7);

        replica.open(opening);

        let log = &replica.driver.log;
        assert!(log.unconfirmed_from().unwrap_or(log.log_end_offset()) <= Offset(END), "crashed: {has_crashed}");
    }
}

#[test]
fn a_lowered_base_offset_after_a_corrupt_batch_does_not_move_records() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.config.compacted = true;
    replica.config.index_interval_bytes = 1;
    // The batch at offset 4 moves to 0, and the batch at offset 6 takes its place.
    replica.flip_bit(0, 2 * BATCH_BYTES + BASE_OFFSET_LOW_BYTE, 2);
    replica.flip_bit(0, 3 * BATCH_BYTES + BASE_OFFSET_LOW_BYTE, 1);

    replica.open(after_crash());

    replica.read(4, false).expect_err("the batch at offset 4 is corrupt");
    replica.repair(&source);
    assert!(replica.content() == source.bytes_below(END));
}

#[test]
fn a_lost_first_segment_is_repaired_if_the_log_starts_within_a_batch() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 2 * BATCH_BYTES);
    replica.driver.log.raise_log_start(Offset(3));
    let opening = replica.close();
    replica.shorten_segment(0, None);

    replica.open(opening);
    replica.repair(&source);

    assert_eq!(offsets_in(replica.content()), [2, 4, 6, 8, 10, 12, 14]);
}

#[test]
fn committed_segments_behind_one_that_is_lost_in_a_crash_are_kept() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 2 * BATCH_BYTES);
    replica.shorten_segment(4, None);

    replica.open(Opening::new(OpenHow { high_watermark: Offset(END), ..OpenHow::UNKNOWN }, Vec::new()));

    assert_eq!((replica.driver.log.log_end_offset(), replica.driver.log.corrupt_segments()), (Offset(END), 1));
}

#[test]
fn an_only_replica_does_not_assign_the_offsets_of_a_lost_last_segment_again() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 2 * BATCH_BYTES);
    let opening = replica.close();
    replica.shorten_segment(12, None);

    replica.open_alone(opening);

    assert_eq!(replica.driver.log.log_end_offset(), Offset(END));
    replica.read(12, false).expect_err("the offset is missing");
}

#[test]
fn a_log_that_must_reach_an_offset_is_not_truncated_below_it() {
    for kept_bytes in [None, Some(0), Some(BATCH_BYTES), Some(BATCH_BYTES + 30)] {
        for base in [4, 12] {
            let mut replica = Replica::copy_of(&SourceReplica::plain(), 2 * BATCH_BYTES);
            replica.shorten_segment(base, kept_bytes);
            let mut opening = after_crash();
            opening.refuses_corruption = true;
            opening.required_end = Offset(END);

            let disk = replica.driver.disk.clone();
            let opened = Driver::open_partition(&disk, &mut replica.random, &replica.config, &opening);

            assert!(opened.is_err(), "{kept_bytes:?} bytes of segment {base}");
            assert!(!disk.file_names().iter().any(|name| name.contains("cut-")));
        }
    }
}

#[test]
fn an_abort_marker_that_is_given_up_is_written_again() {
    let source = SourceReplica::transactional();
    let mut replica = Replica::copy_of(&source, source.bytes_below(4).len());
    let opening = replica.close();
    replica.flip_bit(0, source.bytes_below(2).len() - 3, 0);
    replica.driver.disk.write_durably(&format!("{DIR}/give-up-{:020}", 0), b"");

    replica.open_alone(opening);

    let mut copy = Replica::copy_of(&SourceReplica::default(), 1 << 20);
    copy.driver.log.append_as_follower(replica.content().into(), LeaderEpoch(9), NOW).expect("sound batches");
    copy.run_until_idle();
    assert_eq!(copy.aborted(), [(0, 1)]);
}

/// A replica that has lost the segment with the offsets 4 to 7.
fn replica_with_hole() -> (Replica, Opening) {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 2 * BATCH_BYTES);
    let opening = replica.close();
    replica.shorten_segment(4, None);
    (replica, opening)
}

#[test]
fn no_read_passes_a_hole() {
    for is_alone in [false, true] {
        let (mut replica, opening) = replica_with_hole();
        if is_alone {
            replica.open_alone(opening);
        } else {
            replica.open(opening);
        }

        replica.driver.log.set_repair_overdue(true);

        for (from, from_file) in (4..8).flat_map(|from| [(from, false), (from, true)]) {
            replica.read(from, from_file).expect_err("the offset is missing");
        }
        assert_eq!(offsets_in(replica.read(0, false).expect("the first segment is whole").1), [0, 2]);
    }
}

#[test]
fn a_source_with_the_same_hole_repairs_it_only_if_no_replica_has_the_records() {
    let source = SourceReplica::plain().without_batches_ending_at(&[6, 8]);
    let (mut replica, opening) = replica_with_hole();
    replica.open(opening);

    let refusal = replica.repair_segment(&source, None).expect_err("another replica may have the records");
    assert!(matches!(refusal, RepairError::Lacks(_)), "{refusal}");

    let trust = SourceTrust { is_in_sync: true, leniency: Leniency::MissingOffsets };
    replica.repair_segment_with(&source, None, trust).expect("a repair");
    replica.reopen();
    assert_eq!(offsets_in(replica.content()), [0, 2, 8, 10, 12, 14]);
}

#[test]
fn an_operator_gives_up_exactly_the_unreadable_records() {
    let (mut replica, opening) = replica_with_hole();
    replica.flip_bit(0, RECORD_BYTE, 0);
    replica.open_alone(opening);
    replica.read(0, false).expect_err("the batch is corrupt");

    let ways_out: Vec<_> = replica.driver.log.ways_out().collect();
    let opening = replica.close();
    assert_eq!(ways_out, [(segment_path(0), format!("{DIR}/give-up-{:020}", 0))]);
    replica.driver.disk.write_durably(&ways_out[0].1, b"");
    replica.open_alone(opening);

    assert_eq!(offsets_in(replica.content()), [2, 8, 10, 12, 14]);
    assert_eq!((replica.driver.log.log_end_offset(), replica.driver.log.corrupt_segments()), (Offset(END), 0));
    assert_eq!(replica.driver.disk.read_file(&ways_out[0].1), None, "the permission is used once");
}

/// The key `a` has a value at offset 0 and a tombstone at offset 2. Only the second log has compacted both away.
fn logs_with_deleted_key() -> [SourceReplica; 2] {
    let value = || Some(vec![1; 60]);
    let whole = log_of(&[
        (0, "a", value()),
        (1, "b", value()),
        (2, "a", None),
        (3, "c", value()),
        (4, "d", value()),
        (5, "e", value()),
        (6, "f", value()),
    ]);
    [whole.clone(), whole.without_batches_ending_at(&[1, 3])]
}

/// The keys that a consumer of the whole log ends up with.
fn live_keys(content: Vec<u8>) -> String {
    let mut keys = BTreeMap::new();
    for batch in Batches::new(Chunks::from(content)) {
        for record in batch.expect("a batch").records().expect("records") {
            let record = record.expect("a record");
            keys.insert(record.key.expect("a key").to_vec()[0], record.value.is_some());
        }
    }
    keys.into_iter().filter(|(_, is_live)| *is_live).map(|(key, _)| char::from(key)).collect()
}

#[test]
fn a_lost_tombstone_that_the_source_has_compacted_away_brings_no_key_back() {
    let [own, source] = logs_with_deleted_key();
    let mut replica = Replica::copy_of(&own, own.bytes_below(2).len());
    let opening = replica.close();
    replica.shorten_segment(2, None);
    replica.open(opening);

    replica.repair_segment(&source, Some(Offset(4))).expect("a repair");
    replica.reopen();

    assert_eq!(live_keys(replica.content()), "bcdef");
}

#[test]
fn a_crash_during_the_copy_of_a_differently_compacted_log_brings_no_key_back() {
    let [source, own] = logs_with_deleted_key();
    for (seed, operations) in (0..3).flat_map(|seed| (0..80).map(move |operations| (seed, operations))) {
        let mut replica = Replica::copy_of(&own, own.batches[0].1.len());
        replica.random = Random::new(seed);
        replica.flip_bit(0, RECORD_BYTE, 0);
        replica.read(1, false).expect_err("the batch is corrupt");
        replica.repair_segment(&source, Some(Offset(4))).expect("a repair");
        let opening = replica.close();

        let disk = replica.driver.disk.clone();
        let swap = storage::Log::open_partition(disk.disk(), DIR, replica.config.clone(), &opening, |_, _| {});
        drop(disk.block_until(&mut replica.random, swap, operations));
        disk.lose_power(&mut replica.random);
        replica.open(Opening::new(OpenHow { recovery_point: Offset(7), ..OpenHow::UNKNOWN }, Vec::new()));

        if replica.driver.log.corrupt_segments() > 0 {
            replica.repair_segment(&source, Some(Offset(4))).expect("a repair");
            replica.reopen();
        }
        assert_eq!(live_keys(replica.content()), "bcdef", "seed {seed}, {operations} operations");
    }
}

#[test]
fn two_differently_compacted_logs_with_one_corrupt_batch_each_repair_each_other() {
    let [whole, compacted] = logs_with_deleted_key();
    let own = SourceReplica { fails_at: Some(1), ..whole.clone() };
    let other = SourceReplica { fails_at: Some(5), ..compacted };
    let mut replica = Replica::copy_of(&whole, whole.bytes_below(2).len());
    replica.flip_bit(0, RECORD_BYTE, 0);
    replica.read(0, false).expect_err("the batch is corrupt");
    replica.repair_segment(&other, Some(Offset(4))).expect_err("the other log is not whole");

    replica.repair_segment(&MergedSource([&own, &other]), Some(Offset(4))).expect("a repair");
    replica.reopen();

    assert_eq!(live_keys(replica.content()), "bcdef");
}

#[test]
fn an_index_without_a_checksum_is_rebuilt() {
    let source = SourceReplica::transactional();
    let mut replica = Replica::copy_of(&source, source.bytes_below(4).len());
    let how = replica.close().how;
    replica.driver.disk.write_durably(&format!("{DIR}/{:020}.txnindex", 0), b"");

    replica.open(Opening::new(how, Vec::new()));

    assert_eq!(replica.aborted(), [(0, 1)]);
}

/// Verifies the whole log, as the scrubber of a broker does.
fn scrub(driver: &mut Driver, random: &mut Random) {
    let much_later = Timestamp(NOW.0 + 3_600_000);
    let mut from = Offset::ZERO;
    while let Some(plan) = driver.log.plan_scrub(from, much_later) {
        let scrubbed = driver.disk.block_on(random, plan.run(driver.disk.disk()));
        driver.log.finish_scrub(&scrubbed);
        from = scrubbed.next;
    }
}

#[test]
fn the_scrubber_finds_every_corrupt_segment_without_a_reader() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 2 * BATCH_BYTES);
    replica.reopen();
    scrub(&mut replica.driver, &mut replica.random);
    assert_eq!(replica.driver.log.corrupt_segments(), 0);

    replica.flip_bit(0, RECORD_BYTE, 0);
    replica.flip_bit(8, BATCH_BYTES + BASE_OFFSET_LOW_BYTE, 6);
    replica.flip_bit(12, BATCH_BYTES + RECORD_BYTE, 0);
    scrub(&mut replica.driver, &mut replica.random);

    assert_eq!(replica.driver.log.corrupt_segments(), 3);
}

/// A process can have only one injected bug, so each test runs in a child process.
#[test]
fn the_tests_find_the_injected_bugs() {
    for (bug, test) in [
        ("padding_is_torn_write", "zeros_in_a_record"),
        ("zeros_are_torn_without_reboot", "a_zeroed_sector"),
        ("corrupt_metadata_truncated", "a_log_that_refuses_corruption"),
        ("overdue_hole_is_gap", "no_read_passes_a_hole"),
        ("empty_source_fills_hole", "a_source_with_the_same_hole"),
        ("log_start_believed_after_crash", "a_first_segment_that_is_lost"),
        ("raised_offset_is_compaction_gap", "a_raised_base_offset_at_the_end"),
        ("only_replica_cuts_at_corruption", "an_only_replica_keeps_the_batches"),
        ("damaged_length_is_torn_end", "recovery_truncates_no_committed_batch"),
        ("unchecked_index_trusted", "an_index_without_a_checksum"),
    ] {
        let mut command = std::process::Command::new(std::env::current_exe().expect("this program"));
        let output = command.arg(test).env(BUG_VARIABLE, bug).output().expect("it runs");
        assert!(String::from_utf8_lossy(&output.stdout).contains("1 failed"), "{test} passes with {bug}");
    }
}
