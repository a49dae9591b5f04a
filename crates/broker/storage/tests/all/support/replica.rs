//! A replica whose files a test corrupts, and a fake replica from which it is repaired.

use protocol::batch::{BatchBuilder, Codec, ControlRecord};
use protocol::{Chunks, LeaderEpoch, Offset};
use storage::{
    Copied, Fetching, Leniency, LogConfig, LogError, LogEvent, OpenHow, Opening, Redundancy, Repair, RepairError,
    RepairHow, RepairSource, SourceError, SourceTrust,
};

use super::disk::{MemDisk, sent_bytes};
use super::driver::{DIR, Driver};
use super::{NOW, Random, batch};

/// A fake replica to repair from. A fetch returns up to two batches.
#[derive(Clone, Default)]
pub struct SourceReplica {
    /// Each batch with its end offset.
    pub batches: Vec<(i64, Vec<u8>)>,
    /// The end offset of a batch that is corrupt on this replica, so that fetches stop before it or fail.
    pub fails_at: Option<i64>,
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
        let response = if bytes.is_empty() { Err(SourceError::Corrupt) } else { Ok(Chunks::from(bytes)) };
        Box::pin(async move { response })
    }
}

impl SourceReplica {
    /// Eight batches of two records: four in leader epoch 2, and four in epoch 3. All have 128 bytes, so that a flipped
    /// bit in a length can point exactly to another header.
    pub fn plain() -> Self {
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
    pub fn transactional() -> Self {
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

    pub fn bytes_below(&self, end: i64) -> Vec<u8> {
        self.batches.iter().filter(|(batch_end, _)| *batch_end <= end).flat_map(|(_, bytes)| bytes.clone()).collect()
    }

    pub fn without_batches_ending_at(mut self, ends: &[i64]) -> Self {
        self.batches.retain(|(end, _)| !ends.contains(end));
        self
    }
}

pub const BATCH_BYTES: usize = 128;
/// The log end offset of [`SourceReplica::plain`].
pub const END: i64 = 16;
/// The position of the least significant byte of a batch's base offset.
pub const BASE_OFFSET_LOW_BYTE: usize = 7;
/// The position of a byte within a batch's records.
pub const RECORD_BYTE: usize = 100;
/// The position of the least significant byte of a batch's leader epoch.
pub const EPOCH_LOW_BYTE: usize = 15;

/// The replica under test, whose log gets corrupted.
pub struct Replica {
    pub driver: Driver,
    pub random: Random,
    pub config: LogConfig,
    /// The high watermark, if it is below the log end offset.
    pub committed: Option<Offset>,
}

/// The variable by which a test asks a child process to run with an injected bug.
pub const BUG_VARIABLE: &str = "WAVETANK_TEST_BUG";

#[expect(clippy::disallowed_methods, reason = "only the parent test sets the variable")]
fn inject_requested_bug() {
    if let Ok(bug) = std::env::var(BUG_VARIABLE) {
        instrument::plant(bug.leak());
    }
}

pub fn segment_path(base: i64) -> String {
    format!("{DIR}/{base:020}.log")
}

pub fn epoch_checkpoint_path() -> String {
    format!("{DIR}/leader-epoch-checkpoint")
}

impl Replica {
    /// A follower that has replicated all batches of `source`, into segments of `segment_bytes` bytes.
    pub fn copy_of(source: &SourceReplica, segment_bytes: usize) -> Self {
        inject_requested_bug();
        let config = LogConfig {
            segment_bytes: segment_bytes as u64,
            index_interval_bytes: 200,
            tail_bytes: 0,
            ..LogConfig::default()
        };
        let mut random = Random::new(1);
        let opening = Opening::new(OpenHow::UNKNOWN, Vec::new());
        let driver = open(&MemDisk::default(), &mut random, &config, opening);

        let mut replica = Self { driver, random, config, committed: None };
        for (_, bytes) in &source.batches {
            replica.driver.log.append_as_follower(bytes.clone().into(), LeaderEpoch(9), NOW).expect("a sound batch");
            replica.run_until_idle();
        }
        replica.driver.log.drop_tail();
        replica
    }

    pub fn run_until_idle(&mut self) {
        self.driver.run_until_idle(&mut self.random);
    }

    /// Flips one bit of the byte at the position `byte` in the segment with the base offset `base`.
    pub fn flip_bit(&self, base: i64, byte: usize, bit: u8) {
        let mut bytes = self.driver.disk.read_file(&segment_path(base)).expect("the segment exists");
        bytes[byte] ^= 1 << bit;
        self.driver.disk.overwrite_in_place(&segment_path(base), &bytes);
    }

    /// Shortens a segment's file to `kept_bytes`, or deletes the file if that is `None`.
    pub fn shorten_segment(&mut self, base: i64, kept_bytes: Option<usize>) {
        let disk = self.driver.disk.clone();
        match kept_bytes {
            None => disk.block_on(&mut self.random, disk.disk().remove(&segment_path(base))).expect("it exists"),
            Some(bytes) => disk
                .write_durably(&segment_path(base), &disk.read_file(&segment_path(base)).expect("it exists")[..bytes]),
        }
    }

    pub fn close(&mut self) -> Opening {
        self.driver.log.close();
        self.run_until_idle();
        self.driver.log.reopening(true, self.driver.log.log_end_offset())
    }

    pub fn open(&mut self, opening: Opening) {
        self.driver = open(&self.driver.disk.clone(), &mut self.random, &self.config, opening);
    }

    pub fn reopen(&mut self) {
        let opening = self.close();
        self.open(opening);
    }

    /// Opens the log as that of a partition without other replicas.
    pub fn open_alone(&mut self, mut opening: Opening) {
        opening.redundancy = Redundancy::OnlyReplica;
        let disk = self.driver.disk.clone();
        self.driver = Driver::open_partition(&disk, &mut self.random, &self.config, &opening).expect("the log opens");
    }

    pub fn read(&mut self, from: i64, from_file: bool) -> Result<(Offset, Vec<u8>), LogError> {
        let from = Offset(from);
        let upper = Offset(i64::MAX);
        let log = &mut self.driver.log;
        let reading =
            if from_file { log.read_to_send(from, upper, 400, true) } else { log.read(from, upper, 400, true) };
        let data = self.driver.finish_read(&mut self.random, reading?)?;
        Ok((data.start, sent_bytes(data.records)))
    }

    pub fn content(&mut self) -> Vec<u8> {
        let start = self.driver.log.log_start_offset();
        self.driver.read_all(&mut self.random, start, 1 << 20)
    }

    /// Makes one attempt to repair one segment, in the same steps as a broker.
    pub fn repair_segment(
        &mut self,
        source: &dyn RepairSource,
        compacted_below: Option<Offset>,
    ) -> Result<Copied, RepairError> {
        self.repair_segment_with(
            source,
            compacted_below,
            SourceTrust { is_in_sync: true, leniency: Leniency::WholeSegments },
        )
    }

    pub fn repair_segment_with(
        &mut self,
        source: &dyn RepairSource,
        compacted_below: Option<Offset>,
        trust: SourceTrust,
    ) -> Result<Copied, RepairError> {
        let committed = self.committed.unwrap_or(self.driver.log.log_end_offset());
        let how = RepairHow { committed, compacted_below, can_reopen: true };
        let plan = (0..4).find_map(|_| {
            self.run_until_idle();
            self.driver.log.plan_repair(0, how, NOW)
        });
        let disk = self.driver.disk.clone();
        let mut repair =
            disk.block_on(&mut self.random, Repair::survey(disk.disk(), plan.expect("a corrupt segment")))?;

        let copied = disk.block_on(&mut self.random, repair.copy_from(source, trust));
        if let Ok(copied) = &copied {
            self.driver.log.expect_copy(copied);
            if copied.is_compacted_differently {
                assert!(self.driver.log.has_sources_of(copied));
                self.driver.log.swap_when_reopened(copied);
                return Ok(copied.clone());
            }
            while let Some(new) = disk.block_on(&mut self.random, repair.next_segment())? {
                let ticket = self.driver.log.replace(new);
                assert!(matches!(self.driver.wait_for(&mut self.random, ticket), LogEvent::Replaced { .. }));
            }
        }
        disk.block_on(&mut self.random, repair.abandon());
        copied
    }

    /// Repairs all corrupt segments, reopens the log if necessary, and checks that no trace of the corruption is left.
    pub fn repair(&mut self, source: &SourceReplica) {
        for _ in 0..self.driver.log.corrupt_segments() {
            self.repair_segment(source, None).expect("the source is sound");
        }
        if self.driver.log.must_reopen() {
            self.reopen();
        }

        assert_eq!((self.driver.log.corrupt_segments(), self.driver.log.must_reopen()), (0, false));
        self.run_until_idle();
        let is_left_over = |name: &String| ["corrupt-", "rebuild-", ".repaired"].iter().any(|it| name.contains(it));
        assert_eq!(self.driver.disk.file_names().into_iter().find(is_left_over), None);
    }

    /// Reads at every offset. Each read must either report corruption, or return the source's bytes for that offset.
    pub fn check_read_at_every_offset(&mut self, source: &SourceReplica, case: &str) {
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

    pub fn aborted(&self) -> Vec<(i64, i64)> {
        self.driver.log.aborted().iter().map(|aborted| (aborted.first.0, aborted.last.0)).collect()
    }
}

fn open(disk: &MemDisk, random: &mut Random, config: &LogConfig, mut opening: Opening) -> Driver {
    opening.redundancy = Redundancy::OtherReplicas;
    Driver::open_partition(disk, random, config, &opening).expect("the log opens")
}
