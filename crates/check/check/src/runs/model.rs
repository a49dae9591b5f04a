//! What the load generator has written and read, as runs of records.

use std::ops::Range;

use history::{MissingPremise, Retention};
use protocol::TopicPartition;

/// The writer of a value that nobody has made.
pub const FOREIGN: u32 = u32::MAX;

/// The least time between two marks of a log.
const MARK_NS: u64 = 100_000_000;

/// With more marks than this a log can be thinned.
const MARKS_MAX: usize = 512;

/// Records of one writer with consecutive sequence numbers at consecutive offsets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Run {
    pub(super) offset: u64,
    pub(super) count: u64,
    pub(super) writer: u32,
    pub(super) sequence: u64,
}

impl Run {
    pub const fn new(offset: u64, count: u64, writer: u32, sequence: u64) -> Self {
        Self { offset, count, writer, sequence }
    }

    pub const fn writer(&self) -> u32 {
        self.writer
    }

    pub const fn count(&self) -> u64 {
        self.count
    }

    /// How many of its records have a lower offset.
    pub fn count_below(&self, offset: u64) -> u64 {
        offset.saturating_sub(self.offset).min(self.count)
    }

    pub(super) const fn end(&self) -> u64 {
        self.offset + self.count
    }

    pub(super) const fn sequences(&self) -> Range<u64> {
        self.sequence..self.sequence + self.count
    }

    pub(super) const fn part(&self, offsets: Range<u64>) -> Self {
        Self::new(
            offsets.start,
            offsets.end - offsets.start,
            self.writer,
            self.sequence + (offsets.start - self.offset),
        )
    }

    /// Adds it to a list, as part of the last run if it continues that.
    pub fn append_to(self, runs: &mut Vec<Self>) {
        match runs.last_mut() {
            Some(last) if last.end() == self.offset && last.agrees_with(&self) => last.count += self.count,
            _ => runs.push(self),
        }
    }

    /// Whether both have the same record at each offset that they share.
    pub(super) const fn agrees_with(&self, other: &Self) -> bool {
        self.writer == other.writer
            && self.sequence.wrapping_sub(self.offset) == other.sequence.wrapping_sub(other.offset)
    }
}

/// One producer in one partition. Its records have the sequence numbers from 0 on.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Writer {
    /// The name of its client.
    pub name: String,
    /// The index in [`Observed::logs`].
    pub log: usize,
    /// Whether it has acks=all.
    pub is_durable: bool,
    pub is_idempotent: bool,
    /// Whether it has one request in flight.
    pub is_one_by_one: bool,
    /// How many records it has made.
    pub sent: u64,
    /// The records that were acknowledged with an offset, in the order of the acknowledgements.
    pub acked: Vec<Run>,
    /// The sequence numbers that have certainly failed.
    pub failed: Vec<Range<u64>>,
    /// Those that were sent more than once, or whose number of attempts is not known.
    pub repeated: Vec<Range<u64>>,
}

/// A record whose age and position in bytes stand for those up to the next mark.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Mark {
    pub offset: u64,
    pub made_ns: u64,
    pub bytes_before: u64,
}

/// A partition as it was read in the end.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Log {
    pub partition: TopicPartition,
    pub retention: Retention,
    /// The start of the log, and up to where it was read.
    pub read: Range<u64>,
    /// Whether that is its end.
    pub is_complete: bool,
    /// With rising offsets.
    pub runs: Vec<Run>,
    /// The offsets at which a leader epoch followed another, rising.
    pub epoch_starts: Vec<u64>,
    /// What the cluster has not shown of it.
    pub missing_premises: Vec<MissingPremise>,
    /// The highest log start that was seen.
    pub(super) seen_start: u64,
    /// The offsets below it that were not due when it passed them, rising.
    pub(super) deleted_early: Vec<Range<u64>>,
    /// Invariant: their offsets do not fall, and the first is not above `seen_start`.
    pub(super) marks: Vec<Mark>,
}

impl Log {
    /// A log that was not read.
    pub fn new(partition: TopicPartition) -> Self {
        Self {
            partition,
            retention: Retention::default(),
            read: 0..0,
            is_complete: false,
            runs: Vec::new(),
            epoch_starts: Vec::new(),
            missing_premises: Vec::new(),
            seen_start: 0,
            deleted_early: Vec::new(),
            marks: vec![Mark::default()],
        }
    }

    /// Takes a batch that lies behind all that were acknowledged before it. Those had `bytes_before`.
    pub fn note_batch(&mut self, offset: u64, made_ns: u64, bytes_before: u64) {
        if self.retention.may_act() && self.marks.last().is_some_and(|last| last.made_ns + MARK_NS <= made_ns) {
            self.marks.push(Mark { offset, made_ns, bytes_before });
        }
    }

    /// Bounds the memory of a log that is written for hours. A record may then look older than it is, by less than a
    /// hundredth of the age of the oldest one.
    pub fn thin_marks(&mut self) {
        if let [_, second, .., last] = self.marks[..]
            && self.marks.len() > MARKS_MAX
        {
            let distance_ns = (last.made_ns - second.made_ns) / (MARKS_MAX as u64 / 2);
            self.marks.dedup_by(|next, kept| next.made_ns - kept.made_ns < distance_ns);
        }
    }
}

/// What a consumer has read of a partition since it was assigned, or was told of a new position.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Reading {
    /// The name of its client.
    pub name: String,
    /// The index in [`Observed::logs`].
    pub log: usize,
    pub runs: Vec<Run>,
    /// Offsets that it had read when a later response showed them as not committed, each with the `sent` of then.
    pub(super) above_high_watermark: Vec<(Range<u64>, u64)>,
}

impl Reading {
    /// Adds the records of a Fetch response. Its high watermark checks only the earlier ones, since Kafka takes it
    /// before it reads the log. The log has got at most `sent` records so far.
    pub fn add(&mut self, runs: &[Run], high_watermark: u64, sent: u64) {
        let end = self.runs.last().map_or(0, Run::end);
        let from = high_watermark.max(self.above_high_watermark.last().map_or(0, |(last, _)| last.end));
        self.above_high_watermark.extend((from < end).then_some((from..end, sent)));
        for run in runs {
            run.append_to(&mut self.runs);
        }
    }
}

/// All that the checks on runs read.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Observed {
    /// By the number in their records.
    pub writers: Vec<Writer>,
    pub logs: Vec<Log>,
    pub readings: Vec<Reading>,
}
