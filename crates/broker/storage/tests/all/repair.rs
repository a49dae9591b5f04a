//! Whichever operation finds a corrupt batch, no offset is skipped or lost, and another replica can repair the batch.

use std::sync::Arc;

use protocol::batch::{BatchBuilder, BatchHeader, Codec, ControlRecord, HEADER_SIZE};
use protocol::{Chunks, LeaderEpoch, Offset};
use storage::{
    Copied, Fetching, LogConfig, LogError, LogEvent, OpenError, OpenHow, Opening, Redundancy, Repair, RepairError,
    RepairHow, RepairSource, SourceError,
};

use crate::support::disk::{MemDisk, sent_bytes};
use crate::support::driver::{DIR, Driver};
use crate::support::{NOW, Random, batch};

/// A fake replica to repair from. A fetch returns up to two batches.
#[derive(Clone, Default)]
struct SourceReplica {
    /// Each batch with its end offset.
    batches: Vec<(i64, Vec<u8>)>,
    /// The end offset of a batch that is corrupt on this replica, so that fetches stop before it or fail.
    fails_at: Option<i64>,
}

impl RepairSource for SourceReplica {
    fn fetch(&self, from: Offset) -> Fetching<'_> {
        let mut bytes = Vec::new();
        for (end, batch) in self.batches.iter().filter(|(end, _)| *end > from.0).take(2) {
            if Some(*end) == self.fails_at {
                break;
            }
            bytes.extend(batch);
        }
        let error: SourceError = Arc::new(std::io::Error::other("CORRUPT_MESSAGE"));
        let response = if bytes.is_empty() { Err(error) } else { Ok(Chunks::from(bytes)) };
        Box::pin(async move { response })
    }
}

impl SourceReplica {
    /// Eight batches of two records: four in leader epoch 2, and four in epoch 3. All have 128 bytes, so that a flipped
    /// bit in a length can point exactly to another header.
    fn plain() -> Self {
        let batches = (0..8).map(|number| {
            let mut builder = BatchBuilder::new(Codec::None).at(Offset(2 * number), LeaderEpoch(2 + number as i32 / 4));
            for bytes in [26, 27] {
                builder.append(NOW, None, Some(vec![b'a' + number as u8; bytes].into()), &[]);
            }
            (2 * number + 2, builder.build().expect("a batch").bytes.to_vec())
        });
        let source = Self { batches: batches.collect(), fails_at: None };
        assert_eq!(source.batches[0].1.len(), BATCH_BYTES);
        source
    }

    /// Producer 7 aborts a transaction at the offsets 0 and 1, and commits one at 2 and 3. Two plain records follow.
    fn transactional() -> Self {
        let mut batches = Vec::new();
        for (number, outcome) in [ControlRecord::Abort(Default::default()), ControlRecord::Commit(Default::default())]
            .into_iter()
            .enumerate()
        {
            let mut records = BatchBuilder::new(Codec::None).producer(7, 0, number as i32).transactional();
            records.append(NOW, None, Some(vec![1; 30].into()), &[]);
            batches.push(records.build().expect("a batch"));
            batches.push(outcome.marker_batch(7, 0, NOW).expect("a marker"));
        }
        batches.extend([4, 5].map(|base| batch(base, 0, 1, 30, 29)));
        let assigned =
            (0..).zip(batches).map(|(base, it)| (base + 1, it.assign(Offset(base), LeaderEpoch(2)).bytes.to_vec()));
        Self { batches: assigned.collect(), fails_at: None }
    }

    fn bytes_below(&self, end: i64) -> Vec<u8> {
        self.batches.iter().filter(|(batch_end, _)| *batch_end <= end).flat_map(|(_, bytes)| bytes.clone()).collect()
    }

    fn without_batches_ending_at(mut self, ends: &[i64]) -> Self {
        self.batches.retain(|(end, _)| !ends.contains(end));
        self
    }
}

const BATCH_BYTES: usize = 128;
/// The log end offset of [`SourceReplica::plain`].
const END: i64 = 16;
/// The position of the least significant byte of a batch's base offset.
const BASE_OFFSET_LOW_BYTE: usize = 7;
/// The position of a byte within a batch's records.
const RECORD_BYTE: usize = 100;
/// The position of the least significant byte of a batch's leader epoch.
const EPOCH_LOW_BYTE: usize = 15;

/// The replica under test, whose log gets corrupted.
struct Replica {
    driver: Driver,
    random: Random,
    config: LogConfig,
}

fn segment_path(base: i64) -> String {
    format!("{DIR}/{base:020}.log")
}

fn epoch_checkpoint_path() -> String {
    format!("{DIR}/leader-epoch-checkpoint")
}

impl Replica {
    /// A follower that has replicated all batches of `source`, into segments of `segment_bytes` bytes.
    fn copy_of(source: &SourceReplica, segment_bytes: usize) -> Self {
        let config = LogConfig {
            segment_bytes: segment_bytes as u64,
            index_interval_bytes: 200,
            tail_bytes: 0,
            ..LogConfig::default()
        };
        let mut random = Random::new(1);
        let opening = Opening::new(OpenHow::UNKNOWN, Vec::new());
        let driver = open(&MemDisk::default(), &mut random, &config, opening);

        let mut replica = Self { driver, random, config };
        for (_, bytes) in &source.batches {
            replica.driver.log.append_as_follower(bytes.clone().into(), LeaderEpoch(9), NOW).expect("a sound batch");
            replica.run_until_idle();
        }
        replica.driver.log.drop_tail();
        replica
    }

    fn run_until_idle(&mut self) {
        self.driver.run_until_idle(&mut self.random);
    }

    /// Flips one bit of the byte at the position `byte` in the segment with the base offset `base`.
    fn flip_bit(&self, base: i64, byte: usize, bit: u8) {
        let mut bytes = self.driver.disk.read_file(&segment_path(base)).expect("the segment exists");
        bytes[byte] ^= 1 << bit;
        self.driver.disk.overwrite_in_place(&segment_path(base), &bytes);
    }

    /// Shortens a segment's file to `kept_bytes`, or deletes the file if that is `None`.
    fn shorten_segment(&mut self, base: i64, kept_bytes: Option<usize>) {
        let disk = self.driver.disk.clone();
        match kept_bytes {
            None => disk.block_on(&mut self.random, disk.disk().remove(&segment_path(base))).expect("it exists"),
            Some(bytes) => disk
                .write_durably(&segment_path(base), &disk.read_file(&segment_path(base)).expect("it exists")[..bytes]),
        }
    }

    fn close(&mut self) -> Opening {
        self.driver.log.close();
        self.run_until_idle();
        self.driver.log.reopening(true, self.driver.log.log_end_offset())
    }

    fn open(&mut self, opening: Opening) {
        self.driver = open(&self.driver.disk.clone(), &mut self.random, &self.config, opening);
    }

    fn read(&mut self, from: i64, from_file: bool) -> Result<(Offset, Vec<u8>), LogError> {
        let from = Offset(from);
        let upper = Offset(i64::MAX);
        let log = &mut self.driver.log;
        let reading =
            if from_file { log.read_to_send(from, upper, 400, true) } else { log.read(from, upper, 400, true) };
        let data = self.driver.finish_read(&mut self.random, reading?)?;
        Ok((data.start, sent_bytes(data.records)))
    }

    fn content(&mut self) -> Vec<u8> {
        let start = self.driver.log.log_start_offset();
        self.driver.read_all(&mut self.random, start, 1 << 20)
    }

    /// Makes one attempt to repair one segment, in the same steps as a broker.
    fn repair_segment(
        &mut self,
        source: &SourceReplica,
        compacted_below: Option<Offset>,
    ) -> Result<Copied, RepairError> {
        let how = RepairHow { committed: self.driver.log.log_end_offset(), compacted_below, can_reopen: true };
        let plan = (0..4).find_map(|_| {
            self.run_until_idle();
            self.driver.log.plan_repair(0, how, NOW)
        });
        let disk = self.driver.disk.clone();
        let mut repair =
            disk.block_on(&mut self.random, Repair::survey(disk.disk(), plan.expect("a corrupt segment")))?;

        let copied = disk.block_on(&mut self.random, repair.copy_from(source));
        if let Ok(copied) = &copied {
            self.driver.log.expect_copy(copied);
            while let Some(new) = disk.block_on(&mut self.random, repair.next_segment())? {
                let ticket = self.driver.log.replace(new);
                assert!(matches!(self.driver.wait_for(&mut self.random, ticket), LogEvent::Replaced { .. }));
            }
        }
        disk.block_on(&mut self.random, repair.abandon());
        copied
    }

    /// Repairs all corrupt segments, reopens the log if necessary, and checks that no trace of the corruption is left.
    fn repair(&mut self, source: &SourceReplica) {
        for _ in 0..self.driver.log.corrupt_segments() {
            self.repair_segment(source, None).expect("the source is sound");
        }
        if self.driver.log.must_reopen() {
            let opening = self.close();
            self.open(opening);
        }

        assert_eq!((self.driver.log.corrupt_segments(), self.driver.log.must_reopen()), (0, false));
        self.run_until_idle();
        let is_left_over = |name: &String| ["corrupt-", "rebuild-", ".repaired"].iter().any(|it| name.contains(it));
        assert_eq!(self.driver.disk.file_names().into_iter().find(is_left_over), None);
    }

    /// Reads at every offset. Each read must either report corruption, or return the source's bytes for that offset.
    fn check_read_at_every_offset(&mut self, source: &SourceReplica, case: &str) {
        let whole = source.bytes_below(END);
        for from_file in [false, true] {
            for from in 0..self.driver.log.log_end_offset().0 {
                match self.read(from, from_file) {
                    Ok((start, bytes)) => {
                        assert_eq!(start.0, from / 2 * 2, "{case}: a read at {from}");
                        let rest = &whole[from as usize / 2 * BATCH_BYTES..];
                        assert!(!bytes.is_empty() && rest.starts_with(&bytes), "{case}: a read at {from}");
                    }
                    Err(error) => {
                        assert!(matches!(&error, LogError::Disk(error) if error.is_damage()), "{case}: {error}")
                    }
                }
            }
        }
    }

    fn aborted(&self) -> Vec<(i64, i64)> {
        self.driver.log.aborted().iter().map(|aborted| (aborted.first.0, aborted.last.0)).collect()
    }
}

fn open(disk: &MemDisk, random: &mut Random, config: &LogConfig, mut opening: Opening) -> Driver {
    opening.redundancy = Redundancy::OtherReplicas;
    Driver::open_partition(disk, random, config, &opening).expect("the log opens")
}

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
