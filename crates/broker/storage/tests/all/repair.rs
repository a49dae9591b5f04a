//! Whichever operation finds a corrupt batch, no offset is skipped or lost, and another replica can repair the batch.

use protocol::batch::{BatchHeader, HEADER_SIZE};
use protocol::{Chunks, LeaderEpoch, Offset};
use storage::{OpenError, OpenHow, Opening, Redundancy};

use crate::support::disk::MemDisk;
use crate::support::driver::{DIR, Driver};
use crate::support::replica::{
    BASE_OFFSET_LOW_BYTE, BATCH_BYTES, END, EPOCH_LOW_BYTE, RECORD_BYTE, Replica, SourceReplica, epoch_checkpoint_path,
    segment_path,
};
use crate::support::{NOW, Random, batch};

/// The bits to flip in these batches of a segment, as byte position and bit: every bit up to the last offset delta, and
/// one bit of each further byte up to the first record.
fn header_bits(batches: std::ops::Range<usize>) -> impl Iterator<Item = (usize, u8)> {
    const LAST_OFFSET_DELTA_END: usize = 27;
    batches.flat_map(|batch| {
        let first_fields = (0..LAST_OFFSET_DELTA_END).flat_map(|byte| (0..8).map(move |bit| (byte, bit)));
        let others = (LAST_OFFSET_DELTA_END..HEADER_SIZE + 9).map(|byte| (byte, byte as u8 % 8));
        first_fields.chain(others).map(move |(byte, bit)| (batch * BATCH_BYTES + byte, bit))
    })
}

#[test]
fn a_read_detects_any_flipped_bit_and_the_repair_restores_it() {
    let source = SourceReplica::plain();
    for base in [0, 8] {
        for (byte, bit) in header_bits(0..4) {
            let case = format!("bit {bit} of byte {byte} in segment {base}");
            let mut replica = Replica::copy_of(&source, 4 * BATCH_BYTES);
            replica.flip_bit(base, byte, bit);

            replica.check_read_at_every_offset(&source, &case);
            assert_eq!(replica.driver.log.corrupt_segments(), 1, "{case}");

            replica.repair(&source);
            assert!(replica.content() == source.bytes_below(END), "{case}");
        }
    }
}

#[test]
fn truncating_a_log_with_a_corrupt_batch_loses_no_earlier_offset() {
    let source = SourceReplica::plain();
    for (byte, bit) in header_bits(0..7) {
        let case = format!("bit {bit} of byte {byte}");
        let mut replica = Replica::copy_of(&source, 1 << 20);
        replica.flip_bit(0, byte, bit);

        replica.driver.log.truncate(Offset(12));
        replica.run_until_idle();
        assert_eq!(replica.driver.log.log_end_offset(), Offset(12), "{case}");

        replica.check_read_at_every_offset(&source, &case);
        replica.repair(&source);
        assert!(replica.content() == source.bytes_below(12), "{case}");
    }
}

#[test]
fn recovery_truncates_no_committed_batch_for_a_flipped_bit() {
    let source = SourceReplica::plain();
    // A corrupt epoch in the log's last batch is skipped: no later batch contradicts it, and a follower's truncation
    // corrects it.
    let is_last_epoch = |base, byte: usize| base == 8 && (3 * BATCH_BYTES + 12..3 * BATCH_BYTES + 16).contains(&byte);
    for (base, is_clean) in [(0, true), (8, true), (0, false), (8, false)] {
        for (byte, bit) in header_bits(0..4).filter(|(byte, _)| !is_last_epoch(base, *byte)) {
            let case = format!("bit {bit} of byte {byte} in segment {base}, clean: {is_clean}");
            let mut replica = Replica::copy_of(&source, 4 * BATCH_BYTES);
            let after_crash = Opening::new(OpenHow { high_watermark: Offset(END), ..OpenHow::UNKNOWN }, Vec::new());
            let opening = if is_clean { replica.close() } else { after_crash };
            replica.flip_bit(base, byte, bit);

            replica.open(opening);
            assert_eq!(replica.driver.log.log_end_offset(), Offset(END), "{case}");

            for from in 0..END {
                drop(replica.read(from, false));
            }
            replica.repair(&source);
            assert!(replica.content() == source.bytes_below(END), "{case}");
        }
    }
}

#[test]
fn recovery_truncates_at_a_zeroed_sector_instead_of_marking_it_for_repair() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 1 << 20);
    replica.reboot();
    let mut bytes = SourceReplica::plain().bytes_below(END);
    bytes[3 * BATCH_BYTES..512].fill(0);
    replica.driver.disk.overwrite_in_place(&segment_path(0), &bytes);

    replica.open(Opening::new(OpenHow::UNKNOWN, Vec::new()));

    assert_eq!((replica.driver.log.log_end_offset(), replica.driver.log.corrupt_segments()), (Offset(6), 0));
}

#[test]
fn a_segment_is_still_marked_corrupt_after_a_restart() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 4 * BATCH_BYTES);
    replica.flip_bit(0, RECORD_BYTE, 0);
    replica.read(0, false).expect_err("the batch is corrupt");

    let opening = replica.close();
    replica.open(opening);

    assert_eq!(replica.driver.log.corrupt_segments(), 1);
}

#[test]
fn a_missing_or_shortened_segment_fails_reads_until_it_is_repaired() {
    let source = SourceReplica::plain();
    for base in [0, 4] {
        for kept_batches in [None, Some(0), Some(1)] {
            let mut replica = Replica::copy_of(&source, 2 * BATCH_BYTES);
            let opening = replica.close();
            replica.shorten_segment(base, kept_batches.map(|batches| batches * BATCH_BYTES));

            replica.open(opening);
            replica.read(base + 2, false).expect_err("the offset is missing");
            assert_eq!(replica.driver.log.expired(Offset(END), NOW), None, "retention keeps what is being repaired");
            replica.repair(&source);
            assert!(replica.content() == source.bytes_below(END), "{kept_batches:?} batches of segment {base}");
        }
    }
}

#[test]
fn a_segment_that_is_deleted_under_an_open_log_is_repaired() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 2 * BATCH_BYTES);
    let opening = replica.close();
    replica.open(opening);
    replica.shorten_segment(4, None);

    replica.read(4, false).expect_err("the file is missing");
    replica.repair(&source);

    assert!(replica.content() == source.bytes_below(END));
}

#[test]
fn a_corrupted_higher_log_start_checkpoint_deletes_no_records() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 2 * BATCH_BYTES);
    replica.driver.log.raise_log_start(Offset(2));
    replica.close();

    let how = OpenHow { clean: true, recovery_point: Offset(END), log_start: Offset(10), ..OpenHow::UNKNOWN };
    replica.open(Opening::new(how, Vec::new()));

    assert_eq!(replica.driver.log.log_start_offset(), Offset(2));
}

#[test]
fn a_corrupted_higher_log_start_checkpoint_deletes_no_records_on_the_only_replica() {
    let source = SourceReplica::plain();
    for raised_to in [10, END + 20] {
        let mut replica = Replica::copy_of(&source, source.bytes_below(END).len());
        replica.driver.log.raise_log_start(Offset(2));
        replica.close();

        let how =
            OpenHow { clean: true, recovery_point: Offset(END), log_start: Offset(raised_to), ..OpenHow::UNKNOWN };
        let mut opening = Opening::new(how, Vec::new());
        opening.redundancy = Redundancy::OnlyReplica;
        let disk = replica.driver.disk.clone();
        let driver = Driver::open_partition(&disk, &mut replica.random, &replica.config, &opening).expect("it opens");

        assert_eq!((driver.log.log_start_offset(), driver.log.log_end_offset()), (Offset(2), Offset(END)));
    }
}

/// Opens a copy of the plain log after a crash, once for a flipped bit in each byte of its fourth and fifth batch.
fn open_with_each_flipped_byte(opening: &Opening, check: impl Fn(usize, &[u8], &MemDisk, Result<Driver, OpenError>)) {
    let source = SourceReplica::plain();
    for byte in 3 * BATCH_BYTES..5 * BATCH_BYTES {
        let mut replica = Replica::copy_of(&source, 1 << 20);
        replica.close();
        replica.flip_bit(0, byte, (byte % 7) as u8);

        let disk = replica.driver.disk.clone();
        let corrupt = disk.read_file(&segment_path(0)).expect("the segment exists");
        check(byte, &corrupt, &disk, Driver::open_partition(&disk, &mut replica.random, &replica.config, opening));
    }
}

#[test]
fn an_only_replica_keeps_the_batches_after_a_corrupt_one() {
    let mut opening = Opening::new(OpenHow::UNKNOWN, Vec::new());
    opening.redundancy = Redundancy::OnlyReplica;

    open_with_each_flipped_byte(&opening, |byte, _, _, opened| {
        assert_eq!(opened.expect("it opens").log.log_end_offset(), Offset(END), "byte {byte}");
    });
}

#[test]
fn a_log_that_refuses_corruption_opens_whole_or_stays_unchanged() {
    let mut opening = Opening::new(OpenHow { epoch_max: LeaderEpoch(3), ..OpenHow::UNKNOWN }, Vec::new());
    opening.is_never_compacted = true;
    opening.refuses_corruption = true;

    open_with_each_flipped_byte(&opening, |byte, corrupt, disk, opened| match opened {
        Ok(driver) => assert_eq!(driver.log.log_end_offset(), Offset(END), "byte {byte}"),
        Err(error) => {
            assert!(matches!(error, OpenError::Corrupt { .. }), "byte {byte}: {error}");
            assert_eq!(disk.read_file(&segment_path(0)).as_deref(), Some(corrupt), "byte {byte}");
        }
    });
}

#[test]
fn a_repair_restores_the_aborted_transactions_of_missing_batches() {
    let source = SourceReplica::transactional();
    for kept_bytes in [None, Some(source.bytes_below(1).len())] {
        let mut replica = Replica::copy_of(&source, source.bytes_below(4).len());
        let opening = replica.close();
        replica.shorten_segment(0, kept_bytes);

        replica.open(opening);
        assert_eq!(replica.driver.log.undecided_offsets(), Some(Offset(0)..Offset(4)));
        replica.repair(&source);

        assert_eq!((replica.aborted(), replica.driver.log.undecided_offsets()), (vec![(0, 1)], None));
    }
}

/// One wrong base offset can make the next wrong one look right.
#[test]
fn a_repair_restores_any_two_neighbouring_base_offsets() {
    let source = SourceReplica::plain();
    for first in 0..3 {
        for (bit, next_bit) in (0..8).flat_map(|bit| (0..8).map(move |next_bit| (bit, next_bit))) {
            let mut replica = Replica::copy_of(&source, 4 * BATCH_BYTES);
            let opening = replica.close();
            replica.flip_bit(0, first * BATCH_BYTES + BASE_OFFSET_LOW_BYTE, bit);
            replica.flip_bit(0, (first + 1) * BATCH_BYTES + BASE_OFFSET_LOW_BYTE, next_bit);

            replica.open(opening);
            for from in 0..END {
                drop(replica.read(from, false));
            }
            replica.repair(&source);

            assert!(replica.content() == source.bytes_below(END), "bits {bit} and {next_bit} from batch {first}");
        }
    }
}

#[test]
fn a_repair_also_restores_a_base_offset_that_was_shifted_within_a_compaction_gap() {
    let source = SourceReplica::plain().without_batches_ending_at(&[2]);
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.flip_bit(0, BASE_OFFSET_LOW_BYTE, 1);
    replica.flip_bit(0, 3 * BATCH_BYTES, 0);
    replica.read(8, false).expect_err("the batch is corrupt");

    replica.repair_segment(&source, Some(Offset(8))).expect("a repair");

    assert!(replica.content() == source.bytes_below(END));
}

#[test]
fn a_compacted_log_that_recovery_truncated_after_a_too_high_base_offset_is_repaired() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.config.compacted = true;
    replica.flip_bit(0, 2 * BATCH_BYTES + BASE_OFFSET_LOW_BYTE, 6);
    replica.flip_bit(0, 3 * BATCH_BYTES + 5, 0);
    replica.open(Opening::new(OpenHow::UNKNOWN, Vec::new()));

    replica.driver.log.truncate(Offset(END));
    replica.run_until_idle();
    replica.repair_segment(&source, Some(Offset::ZERO)).expect("a repair");
    replica.reopen();

    assert!(replica.content() == source.bytes_below(END));
}

#[test]
fn a_segment_that_is_empty_on_the_source_becomes_an_empty_batch_with_the_right_epoch() {
    let source = SourceReplica::plain().without_batches_ending_at(&[6, 8]);
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 2 * BATCH_BYTES);
    replica.flip_bit(4, RECORD_BYTE, 0);
    replica.read(4, false).expect_err("the batch is corrupt");

    replica.repair_segment(&source, Some(Offset(8))).expect("a repair");

    let filler = replica.driver.disk.read_file(&segment_path(4)).expect("the segment stays");
    assert_eq!(BatchHeader::parse(&filler).expect("an empty batch").leader_epoch, LeaderEpoch(2));
}

#[test]
fn a_source_that_is_corrupt_elsewhere_in_the_segment_can_repair_it() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 1 << 20);
    replica.flip_bit(0, BATCH_BYTES + RECORD_BYTE, 0);
    replica.read(2, false).expect_err("the batch is corrupt");

    let copied =
        replica.repair_segment(&SourceReplica { fails_at: Some(6), ..SourceReplica::plain() }, None).expect("a repair");

    assert_eq!(copied.bytes, BATCH_BYTES as u64);
    assert!(replica.content() == SourceReplica::plain().bytes_below(END));
}

#[test]
fn a_repair_from_a_source_without_the_batch_fails_and_changes_nothing() {
    for source in [
        SourceReplica { fails_at: Some(4), ..SourceReplica::plain() },
        SourceReplica::plain().without_batches_ending_at(&[4]),
    ] {
        let mut replica = Replica::copy_of(&SourceReplica::plain(), 4 * BATCH_BYTES);
        replica.flip_bit(0, BATCH_BYTES + RECORD_BYTE, 0);
        replica.read(2, false).expect_err("the batch is corrupt");
        replica.run_until_idle();
        let files =
            |replica: &Replica| (replica.driver.disk.file_names(), replica.driver.disk.read_file(&segment_path(0)));
        let before = files(&replica);

        replica.repair_segment(&source, None).expect_err("the source lacks the batch");

        assert_eq!(files(&replica), before);
        assert_eq!(replica.read(4, false).expect("the next batch is sound").0, Offset(4));
    }
}

/// A leader that took its epochs from these batches would make its followers truncate their valid logs.
#[test]
fn batches_with_out_of_order_epochs_do_not_override_the_epoch_checkpoint() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 1 << 20);
    let opening = replica.close();
    let checkpoint = |replica: &Replica| replica.driver.disk.read_file(&epoch_checkpoint_path());
    let before = checkpoint(&replica);
    for batch in 0..8 {
        replica.flip_bit(0, batch * BATCH_BYTES + EPOCH_LOW_BYTE, 7 - batch as u8 % 3);
    }

    replica.open(opening);

    assert_eq!((checkpoint(&replica), replica.driver.log.corrupt_segments()), (before, 1));
}

#[test]
fn a_follower_with_a_too_high_epoch_in_its_last_batch_appends_again_after_a_repair() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source.clone().without_batches_ending_at(&[6, 8, 10, 12, 14, 16]), 1 << 20);
    replica.flip_bit(0, BATCH_BYTES + EPOCH_LOW_BYTE, 0);
    replica.open(Opening::new(OpenHow::UNKNOWN, Vec::new()));
    let next = || Chunks::from(source.batches[2].1.clone());

    replica.driver.log.append_as_follower(next(), LeaderEpoch(9), NOW).expect_err("the epoch goes back");
    replica.repair(&source);

    replica.driver.log.append_as_follower(next(), LeaderEpoch(9), NOW).expect("the log is whole");
    replica.run_until_idle();
    assert!(replica.content() == source.bytes_below(6));
}

#[test]
fn a_repair_corrects_a_wrong_epoch_that_is_in_both_a_batch_and_the_checkpoint() {
    let source = SourceReplica::plain();
    // The last batch contradicts the checkpoint. Either recovery or a later read discovers that.
    for is_found_by_read in [false, true] {
        let mut replica = Replica::copy_of(&source.clone().without_batches_ending_at(&[10, 12, 14, 16]), 1 << 20);
        let opening = replica.close();
        replica.flip_bit(0, 2 * BATCH_BYTES + EPOCH_LOW_BYTE, 0);
        // The checkpoint agrees with the corrupt batch that epoch 3 begins at offset 4.
        replica.driver.disk.write_durably(&epoch_checkpoint_path(), b"0\n2\n2 0\n3 4\n");
        if is_found_by_read {
            replica.flip_bit(0, 3 * BATCH_BYTES + EPOCH_LOW_BYTE, 0);
        }

        replica.open(opening);
        if is_found_by_read {
            replica.flip_bit(0, 3 * BATCH_BYTES + EPOCH_LOW_BYTE, 0);
            replica.read(6, false).expect_err("the epoch goes back");
        }
        replica.repair(&source);

        assert!(replica.content() == source.bytes_below(8), "found by a read: {is_found_by_read}");
    }
}

/// If the corrupt epoch were trusted, a follower would have to truncate a committed batch.
#[test]
fn a_too_high_epoch_in_the_last_batch_is_restored_from_the_checkpoint() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    let opening = replica.close();
    replica.flip_bit(0, 7 * BATCH_BYTES + EPOCH_LOW_BYTE, 6);

    replica.open(opening);

    assert!(replica.content() == source.bytes_below(END));
}

#[test]
fn reads_correct_a_wrong_epoch_once_the_repair_is_overdue() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.flip_bit(0, BATCH_BYTES + EPOCH_LOW_BYTE, 7);
    replica.read(2, true).expect_err("a repair is expected");

    replica.driver.log.set_repair_overdue(true);

    assert!(replica.content() == source.bytes_below(END));
    assert!(replica.read(2, true).expect("the records are intact").1.starts_with(&source.batches[1].1));
}

#[test]
fn a_repair_copies_all_closed_segments_if_the_source_is_compacted_differently() {
    let sources = [
        SourceReplica::plain().without_batches_ending_at(&[2]),
        SourceReplica::plain().without_batches_ending_at(&[6]),
    ];
    for (own_index, source_index) in [(0, 1), (1, 0)] {
        let mut replica = Replica::copy_of(&sources[own_index], 3 * BATCH_BYTES);
        // The corrupted batch is at offset 4 in one log. The other log has a gap at offset 4, and it is the batch after
        // that gap.
        replica.flip_bit(0, (1 + own_index) * BATCH_BYTES + RECORD_BYTE, 0);
        replica.read(4, false).expect_err("the batch is corrupt");

        let copied = replica.repair_segment(&sources[source_index], Some(Offset(8))).expect("a repair");

        assert!(copied.is_compacted_differently && replica.driver.log.must_reopen());
        replica.reopen();
        replica.repair(&sources[source_index]);
        assert!(replica.content() == sources[source_index].bytes_below(END));
    }
}

#[test]
fn the_outcome_of_a_transaction_is_unknown_until_its_corrupt_marker_is_repaired() {
    let source = SourceReplica::transactional();
    let mut replica = Replica::copy_of(&source, source.bytes_below(4).len());
    replica.close();
    replica.flip_bit(0, source.bytes_below(2).len() - 3, 0);
    let disk = replica.driver.disk.clone();
    for name in disk.file_names().iter().filter(|name| name.ends_with("index") || name.ends_with("snapshot")) {
        disk.block_on(&mut replica.random, disk.disk().remove(name)).expect("it exists");
    }

    // The second startup finds the indexes and snapshots that the first has built without the abort marker.
    for _ in 0..2 {
        let how = OpenHow { clean: true, recovery_point: Offset(6), ..OpenHow::UNKNOWN };
        replica.open(Opening::new(how, Vec::new()));
        assert_eq!((replica.aborted(), replica.driver.log.undecided_offsets()), (vec![], Some(Offset(0)..Offset(2))));
        replica.close();
    }

    let opening = replica.driver.log.reopening(true, Offset(6));
    replica.open(opening);
    replica.repair(&source);
    assert_eq!((replica.aborted(), replica.driver.log.undecided_offsets()), (vec![(0, 1)], None));
}

#[test]
fn a_corrupt_marker_below_the_log_start_leaves_no_transaction_open() {
    let source = SourceReplica::transactional();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.driver.log.raise_log_start(Offset(4));
    replica.run_until_idle();
    replica.flip_bit(0, source.bytes_below(4).len() - 3, 0);
    let how = OpenHow { log_start: Offset(4), ..OpenHow::UNKNOWN };
    replica.open(Opening::new(how, Vec::new()));
    assert!(!replica.driver.log.producers().open_transactions().is_empty());

    replica.repair(&source.clone().without_batches_ending_at(&[1, 2, 3, 4]));

    assert!(replica.driver.log.producers().open_transactions().is_empty());
    assert!(replica.content() == source.without_batches_ending_at(&[1, 2, 3, 4]).bytes_below(6));
}

/// The checkpointed recovery point stays above the new batch, so recovery trusts the leader epoch checkpoint for it.
#[test]
fn a_kill_after_a_truncation_does_not_change_the_epoch_of_a_new_batch() {
    let source = SourceReplica::plain();
    let new_batch = batch(4, 7, 2, 30, 29).bytes;
    let mut expected = source.bytes_below(4);
    expected.extend(new_batch.to_vec());

    let mut kills_after_append = 0;
    for (seed, steps) in (0..8).flat_map(|seed| (0..12).map(move |steps| (seed, steps))) {
        let mut replica = Replica::copy_of(&source, 1 << 20);
        replica.random = Random::new(seed);
        replica.close();
        let checkpointed = OpenHow { recovery_point: Offset(END), ..OpenHow::UNKNOWN };
        replica.open(Opening::new(checkpointed, Vec::new()));
        replica.driver.log.truncate(Offset(4));
        replica.run_until_idle();

        replica.driver.log.append_as_follower(new_batch.clone(), LeaderEpoch(9), NOW).expect("a sound batch");
        for _ in 0..steps {
            replica.driver.disk.step(&mut replica.random);
            while replica.driver.deliver_completion() {}
        }
        replica.driver.disk.kill_process(&mut replica.random);
        replica.open(Opening::new(checkpointed, Vec::new()));

        assert_eq!(replica.driver.log.corrupt_segments(), 0, "seed {seed}, {steps} steps");
        if replica.driver.log.log_end_offset() > Offset(4) {
            kills_after_append += 1;
            assert!(replica.content() == expected, "seed {seed}, {steps} steps");
        }
    }
    assert!(kills_after_append > 0);
}

/// The epochs are still in order, so the batch looks valid. The segment is repaired because of another corrupt batch.
#[test]
fn a_repair_also_restores_a_batch_whose_epoch_was_corrupted_into_the_next_epoch() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.close();
    replica.flip_bit(0, BATCH_BYTES + RECORD_BYTE, 0);
    replica.flip_bit(0, 3 * BATCH_BYTES + EPOCH_LOW_BYTE, 0);

    replica.open(Opening::new(OpenHow { recovery_point: Offset(END), ..OpenHow::UNKNOWN }, Vec::new()));
    replica.repair(&source);

    assert!(replica.content() == source.bytes_below(END));
}

#[test]
fn a_repair_corrects_a_checkpoint_that_is_wrong_about_one_batch() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.close();
    let before = replica.driver.disk.read_file(&epoch_checkpoint_path());
    // Epoch 3 really begins at offset 8, not at offset 6.
    replica.driver.disk.write_durably(&epoch_checkpoint_path(), b"0\n2\n2 0\n3 6\n");

    replica.open(Opening::new(OpenHow { recovery_point: Offset(END), ..OpenHow::UNKNOWN }, Vec::new()));
    replica.repair(&source);

    assert!(replica.content() == source.bytes_below(END));
    assert_eq!(replica.driver.disk.read_file(&epoch_checkpoint_path()), before);
}

/// A leader with the corrupt checkpoint would make its followers truncate their valid logs.
#[test]
fn a_corrupt_epoch_checkpoint_is_rebuilt_even_if_one_batch_has_a_corrupt_epoch() {
    for corrupt_batch in [0, 1] {
        let mut replica = Replica::copy_of(&SourceReplica::plain(), 1 << 20);
        let opening = replica.close();
        let before = replica.driver.disk.read_file(&epoch_checkpoint_path());
        // The second epoch is really 3, not 7.
        replica.driver.disk.write_durably(&epoch_checkpoint_path(), b"0\n2\n2 0\n7 8\n");
        replica.flip_bit(0, corrupt_batch * BATCH_BYTES + EPOCH_LOW_BYTE, 6);

        replica.open(opening);

        assert_eq!(replica.driver.disk.read_file(&epoch_checkpoint_path()), before, "batch {corrupt_batch}");
    }
}

#[test]
fn recovery_truncates_nothing_if_two_consecutive_batches_have_too_high_epochs() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.flip_bit(0, BATCH_BYTES + EPOCH_LOW_BYTE, 2);
    replica.flip_bit(0, 2 * BATCH_BYTES + EPOCH_LOW_BYTE, 6);

    replica.open(Opening::new(OpenHow::UNKNOWN, Vec::new()));

    assert!(replica.content() == source.bytes_below(END));
}

#[test]
fn a_corrupt_offset_index_of_the_active_segment_is_correct_after_the_next_shutdown() {
    const FIRST_POSITION_BYTE: usize = 7;
    let path = format!("{DIR}/{:020}.index", 0);
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 1 << 20);
    let opening = replica.close();
    let intact = replica.driver.disk.read_file(&path).expect("a clean shutdown writes the index");
    let mut corrupt = intact.clone();
    corrupt[FIRST_POSITION_BYTE] ^= 1;
    replica.driver.disk.overwrite_in_place(&path, &corrupt);

    replica.open(opening);
    replica.close();

    assert_eq!(replica.driver.disk.read_file(&path), Some(intact));
}

#[test]
fn a_repair_drops_a_batch_with_a_corrupt_epoch_below_the_log_start_offset() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.driver.log.raise_log_start(Offset(4));
    replica.run_until_idle();
    replica.flip_bit(0, BATCH_BYTES + EPOCH_LOW_BYTE, 6);
    replica.flip_bit(0, 5 * BATCH_BYTES + RECORD_BYTE, 0);
    replica.read(10, false).expect_err("the batch is corrupt");

    replica.repair(&source);

    assert!(
        replica.driver.disk.read_file(&segment_path(0))
            == Some(source.without_batches_ending_at(&[2, 4]).bytes_below(END))
    );
}

/// The replica was elected after its last append, so its checkpoint cannot be older than the corrupt batch.
#[test]
fn a_too_high_epoch_before_the_last_checkpoint_entry_is_repaired_after_a_crash() {
    let source = SourceReplica::plain();
    let mut replica = Replica::copy_of(&source, 1 << 20);
    replica.driver.log.assign_epoch(LeaderEpoch(4));
    replica.run_until_idle();
    replica.flip_bit(0, 7 * BATCH_BYTES + EPOCH_LOW_BYTE, 2);

    replica.open(Opening::new(OpenHow::UNKNOWN, Vec::new()));
    replica.repair(&source);

    assert!(replica.content() == source.bytes_below(END));
}

/// This applies to the metadata log. A voter that accepted the gap would fetch from the middle of one of the leader's
/// batches.
#[test]
fn a_never_compacted_log_is_truncated_at_a_too_high_base_offset() {
    let mut replica = Replica::copy_of(&SourceReplica::plain(), 1 << 20);
    replica.flip_bit(0, BATCH_BYTES + BASE_OFFSET_LOW_BYTE, 4);
    replica.flip_bit(0, 2 * BATCH_BYTES, 2);

    let disk = replica.driver.disk.clone();
    let mut opening = Opening::new(OpenHow::UNKNOWN, Vec::new());
    opening.is_never_compacted = true;
    let driver = Driver::open_partition(&disk, &mut replica.random, &replica.config, &opening).expect("the log opens");

    assert_eq!(driver.log.log_end_offset(), Offset(2));
}
