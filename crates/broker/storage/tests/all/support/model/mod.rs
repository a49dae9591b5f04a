//! A model of a log: a list of batches, which gets the same calls and events.

mod known;
mod restart;

use std::collections::{BTreeMap, BTreeSet};

use protocol::{Chunks, LeaderEpoch, Offset, Timestamp};
use runtime::DiskOp;
use storage::{AppendError, Descriptors, LogConfig, LogError, LogEvent, Newest, OpenHow, Ticket};

use super::disk::{MemDisk, sent};
use super::driver::Driver;
use super::oracle::{ParsedBatch, longest_prefix};
use super::{NOW, Random, batch, producers, transactions};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requested {
    Append { base: i64 },
    Flush { end: i64 },
    Truncate { to: i64 },
    Reset { start: i64 },
    Epoch(i32),
    Close,
}

pub struct Model {
    pub driver: Driver,
    config: LogConfig,
    /// Whether most batches belong to transactions or end one.
    transactional: bool,
    /// Whether the open files of the log are limited.
    has_few_files: bool,
    /// The assigned batches. The log has reported those below `completed` as written.
    batches: Vec<ParsedBatch>,
    /// Batches whose append has failed, until the log reports its repair.
    ghosts: Vec<ParsedBatch>,
    /// The base of the first segment.
    first: i64,
    /// Segments that were removed at the start. A crash may restore the last ones.
    trimmed: Vec<ParsedBatch>,
    /// All batches that were removed at the start, oldest first. Their producers are still known.
    forgotten: Vec<ParsedBatch>,
    /// Whether a crash happened while segments were being removed, or while the log was being emptied. The log may then
    /// begin with a segment that has no snapshot, because there was no space for it or because it was removed first.
    /// Producers that have written only below are then unknown.
    blurred: bool,
    /// The start of the log.
    start: i64,
    completed: i64,
    /// The log has reported everything below as durable.
    synced: i64,
    epoch: i32,
    asked: BTreeMap<Ticket, Requested>,
    /// The recovery point in the checkpoint file, or either of two during a write.
    checkpoint: (i64, Option<i64>),
    pub crashes: u64,
    pub failures: u64,
}

impl Model {
    pub fn new(random: &mut Random) -> Self {
        let config = LogConfig {
            segment_bytes: *random.pick(&[700, 1500, 4000]),
            index_interval_bytes: *random.pick(&[0, 100, 500]),
            segment_index_bytes: *random.pick(&[24, 4096]),
            segment_ms: *random.pick(&[60, 100_000]),
            segment_jitter_ms: *random.pick(&[0, 30]),
            flush_messages: *random.pick(&[None, None, Some(1), Some(7)]),
            tail_bytes: *random.pick(&[0, 300, 1 << 20]),
            ..LogConfig::default()
        };
        let disk = MemDisk::default();
        let driver = Driver::open(&disk, random, &config, OpenHow::UNKNOWN);
        disk.set_short(*random.pick(&[None, None, Some(2), Some(5)]));
        Self {
            driver,
            config,
            transactional: false,
            has_few_files: false,
            batches: Vec::new(),
            ghosts: Vec::new(),
            first: 0,
            trimmed: Vec::new(),
            forgotten: Vec::new(),
            blurred: false,
            start: 0,
            completed: 0,
            synced: 0,
            epoch: -1,
            asked: BTreeMap::new(),
            checkpoint: (0, None),
            crashes: 0,
            failures: 0,
        }
    }

    /// A log of transactions.
    pub fn transactional(random: &mut Random) -> Self {
        Self { transactional: true, ..Self::new(random) }
    }

    /// A log of transactions that can borrow one descriptor for segments and one for small files.
    pub fn with_few_files(random: &mut Random) -> Self {
        let mut model = Self { has_few_files: true, ..Self::transactional(random) };
        model.driver.log.limit_files(&Descriptors::new(1, 1));
        model
    }

    fn end(&self) -> i64 {
        self.batches.last().map_or(self.first, |last| last.last + 1)
    }

    fn cut_requested(&self) -> bool {
        self.asked.values().any(|requested| matches!(requested, Requested::Truncate { .. } | Requested::Reset { .. }))
    }

    /// Performs a random action of the owner or the disk.
    pub fn act(&mut self, random: &mut Random) {
        match random.below(100) {
            0..30 => self.append(random),
            30..36 => self.flush(),
            36..39 => self.truncate(random),
            39..40 => self.reset(random),
            40..42 => self.assign_epoch(),
            42..46 => self.checkpoint(random),
            46..48 => self.driver.disk.set_space(random.chance(3).then(|| random.below(500))),
            48..51 => self.read(random),
            51..53 => self.seek(random),
            53..54 => self.trim(random),
            54..55 => self.driver.settle(random),
            55..80 => {
                self.driver.disk.step(random);
            }
            _ => {
                self.driver.deliver();
            }
        }
        self.events();
    }

    fn append(&mut self, random: &mut Random) {
        let batches = 1 + random.below(3);
        let sized = |random: &mut Random| (1 + random.below(4) as usize, random.below(90) as usize, random.next());
        let leader = self.driver.log.epochs().latest_epoch().0 == self.epoch && self.epoch >= 0 && random.chance(2);
        let mut seen = Vec::new();
        let mut records = Chunks::new();
        let mut list = Vec::new();
        let mut base = self.end();
        let mut epoch = self.epoch.max(0);
        for _ in 0..batches {
            epoch += i32::from(!leader && random.chance(8));
            let (count, bytes, seed) = sized(random);
            let make = if self.transactional { transactions::batch } else { batch };
            let batch = make(base, epoch, count, bytes, seed);
            let last = batch.header.last_offset().0;
            seen.push(ParsedBatch { base, last, epoch, bytes: batch.bytes.to_vec() });
            records.append(batch.bytes.clone());
            // Clients number their batches from 0, in an epoch of their own.
            list.push(batch.assign(Offset(0), LeaderEpoch(-1)));
            base = last + 1;
        }
        let result = if leader {
            self.driver.log.append_as_leader(LeaderEpoch(epoch), list, NOW)
        } else {
            self.driver.log.append_as_follower(records, LeaderEpoch(epoch), NOW)
        };
        match result {
            Ok(assigned) => {
                assert_eq!((assigned.base.0, assigned.end.0), (self.end(), base));
                self.asked.insert(assigned.ticket.expect("batches were given"), Requested::Append { base: self.end() });
                self.batches.extend(seen);
                self.epoch = epoch;
            }
            Err(AppendError::TooLarge { bytes, .. }) => assert!(bytes > self.config.segment_bytes),
            Err(AppendError::Log(LogError::Busy(_))) => assert!(self.cut_requested() || !self.ghosts.is_empty()),
            Err(other) => panic!("append: {other}"),
        }
    }

    fn flush(&mut self) {
        let ticket = self.driver.log.flush();
        self.asked.insert(ticket, Requested::Flush { end: self.end() });
    }

    fn truncate(&mut self, random: &mut Random) {
        let to = (self.end() + 1 - random.below(20) as i64).max(self.start);
        let ticket = self.driver.log.truncate(Offset(to));
        self.asked.insert(ticket, Requested::Truncate { to });
    }

    fn reset(&mut self, random: &mut Random) {
        let start = (self.end() + random.below(20) as i64 - 9).max(0);
        let ticket = self.driver.log.reset(Offset(start));
        self.asked.insert(ticket, Requested::Reset { start });
    }

    /// Raises the log's start and removes the segments below.
    fn trim(&mut self, random: &mut Random) {
        if self.cut_requested() || !self.ghosts.is_empty() {
            return;
        }
        let to = self.start + random.below((self.completed - self.start + 1) as u64) as i64;
        self.driver.log.raise_log_start(Offset(to));
        self.start = self.driver.log.log_start_offset().0;
        assert_eq!(self.start, to);
        self.driver.log.trim(NOW);
        self.first_segment_moved();
    }

    /// Lookups by time give the same results as a scan of all batches.
    fn seek(&self, random: &mut Random) {
        if self.cut_requested() || !self.ghosts.is_empty() {
            return;
        }
        let time = NOW.0 - 510 + random.below(1020) as i64;
        let first = self.batches.iter().find(|batch| batch.last >= self.start && batch.newest() >= time);
        match (self.driver.log.seek(Timestamp(time), Offset(self.start)), first) {
            (Some(from), Some(first)) => {
                assert!((self.start..=first.last).contains(&from.0), "{time}: {from}, {first:?}")
            }
            (None, Some(first)) => panic!("{first:?} is not older than {time}"),
            // The record may lie below the log's start, in the same segment.
            (_, None) => {}
        }
        let newest = self.batches.iter().map(ParsedBatch::newest).max().filter(|newest| *newest >= 0);
        let expected = newest.and_then(|newest| self.batches.iter().find(|batch| batch.newest() == newest));
        match self.driver.log.newest() {
            Newest::Nowhere => assert_eq!(expected, None),
            Newest::Hidden => assert!(self.start > self.first),
            Newest::At { timestamp, offset } => {
                let expected = expected.expect("a batch with a timestamp");
                assert_eq!((timestamp.0, offset.0), (expected.newest(), expected.last));
            }
        }
    }

    /// Handles the removal of segments below the log's start.
    fn first_segment_moved(&mut self) {
        if self.cut_requested() || !self.ghosts.is_empty() {
            return;
        }
        let first = self.driver.log.first_segment().0;
        assert!(first <= self.start.max(self.first), "segments above the start {} went: {first}", self.start);
        if first > self.first {
            let gone = self.batches.partition_point(|batch| batch.base < first);
            let gone: Vec<_> = self.batches.drain(..gone).collect();
            self.forgotten.extend(gone.iter().cloned());
            self.trimmed.extend(gone);
            self.first = first;
        }
    }

    fn assign_epoch(&mut self) {
        if self.cut_requested() || self.driver.log.available().is_err() {
            return;
        }
        self.epoch += 1;
        let ticket = self.driver.log.assign_epoch(LeaderEpoch(self.epoch));
        self.asked.insert(ticket, Requested::Epoch(self.epoch));
    }

    fn checkpoint(&mut self, random: &mut Random) {
        match self.checkpoint.1.take() {
            Some(point) => {
                self.checkpoint.0 = point;
                self.driver.log.recovery_point_checkpointed(Offset(point));
            }
            None => {
                let point = self.driver.log.recovery_point_to_checkpoint().0;
                self.checkpoint.1 = Some(point);
                if random.chance(3) {
                    self.checkpoint(random);
                }
            }
        }
    }

    /// A read returns what was appended.
    fn read(&mut self, random: &mut Random) {
        self.events();
        if self.cut_requested() || !self.ghosts.is_empty() {
            return;
        }
        let log_end = self.driver.log.log_end_offset().0;
        let from = self.start + random.below((log_end - self.start + 2) as u64) as i64;
        let upper = from + random.below(30) as i64;
        let (reported, expected) = transactions::overlapping(&self.driver.log, from..upper);
        assert_eq!(reported, expected, "aborted transactions for {from}..{upper}");
        let bytes = random.below(800);
        let min_one = random.chance(2);
        let outcome = self.driver.read(random, Offset(from), Offset(upper), bytes, min_one);
        let data = match outcome {
            Err(LogError::OutOfRange { .. }) => return assert!(from > log_end),
            Err(error) => panic!("read: {error}"),
            Ok(data) => data,
        };
        let mut expected = Vec::new();
        let mut start = from;
        let mut end = from;
        for batch in self.batches.iter().filter(|batch| batch.last >= from && batch.last < upper.min(log_end)) {
            let crosses = end > from && self.driver.log.segment_bases().any(|base| base.0 == batch.base);
            let fits = expected.len() + batch.bytes.len() <= bytes as usize || (expected.is_empty() && min_one);
            if crosses || !fits {
                break;
            }
            if expected.is_empty() {
                start = batch.base;
            }
            end = batch.last + 1;
            expected.extend_from_slice(&batch.bytes);
        }
        assert_eq!(
            (data.start.0, data.end.0),
            (start, end),
            "read {from}..{upper} of {bytes} bytes, min_one {min_one}"
        );
        assert_eq!(data.records.to_vec(), expected);

        // A read for sending may end at an earlier batch, but not before the first one. More may have been written
        // meanwhile.
        let upper = upper.min(log_end);
        let reading = self.driver.log.read_to_send(Offset(from), Offset(upper), bytes, min_one).expect("as above");
        let data = self.driver.finish(random, reading).expect("as above");
        let given = sent(data.records);
        assert!(expected.starts_with(&given), "read {from}..{upper} of {bytes} bytes to send, min_one {min_one}");
        assert_eq!((data.start.0, given.is_empty()), (start, expected.is_empty()));
        let whole = self.batches.iter().filter(|batch| batch.base >= start && batch.last < data.end.0);
        assert_eq!(whole.map(|batch| batch.bytes.len()).sum::<usize>(), given.len());
    }

    fn events(&mut self) {
        self.first_segment_moved();
        for event in self.driver.take_events() {
            match event {
                LogEvent::Appended { ticket, base, end, batches } => {
                    assert_eq!(self.asked.remove(&ticket), Some(Requested::Append { base: base.0 }));
                    assert_eq!(base.0, self.completed, "appends complete in order");
                    assert_eq!(batches.last().map(|last| last.end()), Some(end));
                    self.completed = end.0;
                    if self.config.flush_messages == Some(1) {
                        assert!(
                            self.synced >= end.0,
                            "flush.messages=1: {end} completed, durable below {}",
                            self.synced
                        );
                    }
                }
                LogEvent::Flushed { tickets, end } => {
                    for ticket in tickets {
                        let Some(Requested::Flush { end: requested }) = self.asked.remove(&ticket) else {
                            panic!("a flush that nobody asked for")
                        };
                        assert!(end.0 >= requested, "flushed below {end}, asked for {requested}");
                    }
                    self.synced = self.synced.max(end.0);
                }
                LogEvent::Truncated { ticket, end, .. } => self.truncated(ticket, end.0),
                LogEvent::EpochStored { ticket, epoch, .. } => {
                    assert_eq!(self.asked.remove(&ticket), Some(Requested::Epoch(epoch.0)));
                }
                LogEvent::Failed { ticket, error } => self.failed(ticket, &error),
                LogEvent::Closed { ticket } => assert_eq!(self.asked.remove(&ticket), Some(Requested::Close)),
                LogEvent::Read { .. } => panic!("a read that nobody waits for"),
                LogEvent::Trimmed { files } => {
                    // The log may be removing more segments by now.
                    let last = files.iter().filter_map(|file| base_of(file)).max();
                    let names = self.driver.disk.names();
                    let next = names.iter().filter_map(|name| base_of(name)).filter(|base| Some(*base) > last).min();
                    self.trimmed.retain(|batch| next.is_some_and(|next| batch.base >= next));
                    for file in files {
                        assert!(file.ends_with(".deleted") || file.contains("/cut-"), "{file}");
                        self.driver.disk.disk().submit(DiskOp::Remove { path: file }, drop);
                    }
                }
                LogEvent::Replaced { .. } => panic!("nobody asked for a replacement"),
                LogEvent::Broken { error } => panic!("the log broke: {error}"),
            }
        }
        // Segments may have been removed just before the cut that ended now.
        self.first_segment_moved();
        // A cut that has ended may have delayed this check above.
        if !self.cut_requested() && self.ghosts.is_empty() {
            self.first_segment_moved();
        }
        if self.asked.is_empty() && self.ghosts.is_empty() {
            assert_eq!(self.driver.log.next_offset().0, self.end());
        }
        if !self.cut_requested() {
            // This also holds while a failed append is still to be cut off.
            self.producers_are_known();
            self.transactions_are_known();
        }
        self.below_the_recovery_point_all_is_durable();
    }

    /// This does not hold during a cut that the log has not reported yet.
    fn below_the_recovery_point_all_is_durable(&self) {
        if self.cut_requested() || !self.ghosts.is_empty() {
            return;
        }
        let log = &self.driver.log;
        let point = log.recovery_point().0;
        let mut bases: Vec<i64> = log.segment_bases().map(|base| base.0).collect();
        bases.push(i64::MAX);
        for pair in bases.windows(2).filter(|pair| pair[0] < point) {
            let path = format!("{}/{:020}.log", super::driver::DIR, pair[0]);
            let durable = self.driver.disk.durable(&path).unwrap_or_default();
            let end = pair[1].min(point);
            let expected: Vec<u8> = (self.batches.iter())
                .filter(|batch| batch.base >= pair[0] && batch.last < end)
                .map(|batch| &batch.bytes[..])
                .collect::<Vec<_>>()
                .concat();
            assert!(durable.starts_with(&expected), "{path} is not durable below {end}, the recovery point is {point}");
        }
    }

    fn failed(&mut self, ticket: Ticket, error: &LogError) {
        self.failures += 1;
        let full = matches!(error, LogError::Disk(error) if error.is_full());
        match self.asked.remove(&ticket).expect("a ticket comes once") {
            Requested::Append { base } => {
                assert!(full, "{error}");
                let kept = self.batches.partition_point(|batch| batch.base < base);
                let gone = self.batches.split_off(kept);
                self.ghosts.splice(0..0, gone);
                self.flushes_end_at(base);
            }
            Requested::Flush { .. } | Requested::Epoch(_) | Requested::Close => {
                assert!(full || matches!(error, LogError::Busy(_)), "{error}");
            }
            Requested::Truncate { .. } | Requested::Reset { .. } => panic!("a cut failed: {error}"),
        }
    }

    fn truncated(&mut self, ticket: Option<Ticket>, end: i64) {
        let expected = match ticket.map(|ticket| self.asked.remove(&ticket).expect("a ticket comes once")) {
            None => self.completed,
            Some(Requested::Truncate { to }) if to < self.first => self.begin_at(to),
            Some(Requested::Truncate { to }) => {
                assert!(self.ghosts.is_empty(), "the log is put in order first");
                assert_eq!(self.completed, self.end(), "appends complete before a cut");
                let held = self.batches.iter().find(|batch| (batch.base..=batch.last).contains(&to));
                held.map_or_else(|| to.min(self.end()), |batch| batch.base)
            }
            Some(Requested::Reset { start }) => self.begin_at(start),
            Some(other) => panic!("{other:?} ended with a truncation"),
        };
        assert_eq!(end, expected);
        self.ghosts.clear();
        self.flushes_end_at(end);
        self.batches.truncate(self.batches.partition_point(|batch| batch.base < end));
        self.completed = end;
        self.start = self.driver.log.log_start_offset().0;
        self.synced = self.synced.min(end);
        self.epoch = self.epoch.max(self.driver.log.epochs().latest_epoch().0);
    }

    /// Batches that were removed need not be flushed.
    fn flushes_end_at(&mut self, end: i64) {
        for requested in self.asked.values_mut() {
            if let Requested::Flush { end: requested } = requested {
                *requested = end.min(*requested);
            }
        }
    }

    fn begin_at(&mut self, start: i64) -> i64 {
        self.first = start;
        self.trimmed.clear();
        self.forgotten.clear();
        self.blurred = false;
        self.batches.clear();
        self.synced = start;
        start
    }
}

/// The offset in the name of a segment's file.
fn base_of(path: &str) -> Option<i64> {
    path.rsplit('/').next()?.split('.').next()?.parse().ok()
}
