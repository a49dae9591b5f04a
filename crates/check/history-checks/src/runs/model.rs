//! What the load generator produced and consumed, stored as ranges of records.

use std::ops::Range;

use history::{MissingPremise, Retention};
use protocol::TopicPartition;

/// The producer number for a record that no producer of the load generator created.
pub const FOREIGN: u32 = u32::MAX;

/// The minimum time between two retention samples of a log.
const MIN_SAMPLE_INTERVAL_NS: u64 = 100_000_000;

/// [`Log::thin_marks`] drops retention samples when a log has more than this number.
const MAX_SAMPLES: usize = 512;

/// A range of records from one producer, with consecutive sequence numbers at consecutive offsets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordRange {
    /// The offset of the first record.
    pub(super) offset: u64,
    pub(super) count: u64,
    /// An index into [`Observed::writers`], or [`FOREIGN`].
    pub(super) writer: u32,
    /// The sequence number of the first record.
    pub(super) sequence: u64,
}

impl RecordRange {
    pub const fn new(offset: u64, count: u64, writer: u32, sequence: u64) -> Self {
        Self { offset, count, writer, sequence }
    }

    pub const fn writer(&self) -> u32 {
        self.writer
    }

    pub const fn count(&self) -> u64 {
        self.count
    }

    /// How many records of this range are below `offset`.
    pub fn count_below(&self, offset: u64) -> u64 {
        offset.saturating_sub(self.offset).min(self.count)
    }

    /// The offset after the last record.
    pub(super) const fn end(&self) -> u64 {
        self.offset + self.count
    }

    pub(super) const fn sequences(&self) -> Range<u64> {
        self.sequence..self.sequence + self.count
    }

    /// The part of this range at these offsets.
    pub(super) const fn part(&self, offsets: Range<u64>) -> Self {
        Self::new(
            offsets.start,
            offsets.end - offsets.start,
            self.writer,
            self.sequence + (offsets.start - self.offset),
        )
    }

    /// Appends this range to a list. If it continues the last range of the list, the two are merged.
    pub fn append_to(self, runs: &mut Vec<Self>) {
        match runs.last_mut() {
            Some(last) if last.end() == self.offset && last.is_aligned_with(&self) => last.count += self.count,
            _ => runs.push(self),
        }
    }

    /// Whether both ranges map offsets to the same records, so that they agree wherever they overlap.
    pub(super) const fn is_aligned_with(&self, other: &Self) -> bool {
        self.writer == other.writer
            && self.sequence.wrapping_sub(self.offset) == other.sequence.wrapping_sub(other.offset)
    }
}

/// What one producer sent to one partition. Its records have consecutive sequence numbers, starting at 0.
#[derive(Clone, Debug, Default)]
pub struct Writer {
    /// The name of the producer in reports.
    pub name: String,
    /// The partition, as an index into [`Observed::logs`].
    pub log: usize,
    /// Whether the producer uses acks=all.
    pub is_durable: bool,
    pub is_idempotent: bool,
    /// Whether the producer has at most one request in flight.
    pub is_one_by_one: bool,
    /// How many records the producer has created.
    pub sent: u64,
    /// The records that were acknowledged with an offset, in the order of the acknowledgements.
    pub acked: Vec<RecordRange>,
    /// The sequence numbers of the sends that definitely failed.
    pub failed: Vec<Range<u64>>,
    /// The sequence numbers of the sends that were retried, or whose number of attempts is unknown.
    pub repeated: Vec<Range<u64>>,
}

/// The age and the byte position of one record. To decide whether retention allowed a deletion, these values are used
/// for all records up to the next sample.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RetentionSample {
    pub offset: u64,
    pub created_ns: u64,
    pub bytes_before: u64,
}

/// A partition, with the content that the read-back found at the end of the run.
#[derive(Clone, Debug)]
pub struct Log {
    pub partition: TopicPartition,
    pub retention: Retention,
    /// From the log start offset to the offset that the read-back reached.
    pub read: Range<u64>,
    /// Whether the read-back reached the log end offset.
    pub is_complete: bool,
    /// The records that were read back, in offset order.
    pub runs: Vec<RecordRange>,
    /// The offsets at which a new leader epoch started, in ascending order.
    pub epoch_starts: Vec<u64>,
    /// The settings of this partition that could not be confirmed, so that some items cannot be checked.
    pub missing_premises: Vec<MissingPremise>,
    /// The highest log start offset that a response has shown.
    pub(super) highest_seen_start: u64,
    /// The offsets that were deleted before retention allowed it, in ascending order.
    pub(super) deleted_early: Vec<Range<u64>>,
    /// Sorted by offset. The first sample is never above `highest_seen_start`.
    pub(super) samples: Vec<RetentionSample>,
}

impl Log {
    /// Creates a log that has not been read back yet.
    pub fn new(partition: TopicPartition) -> Self {
        Self {
            partition,
            retention: Retention::default(),
            read: 0..0,
            is_complete: false,
            runs: Vec::new(),
            epoch_starts: Vec::new(),
            missing_premises: Vec::new(),
            highest_seen_start: 0,
            deleted_early: Vec::new(),
            samples: vec![RetentionSample::default()],
        }
    }

    /// Samples an acknowledged batch for the retention check. The batch must be above all batches that were
    /// acknowledged before it, and `bytes_before` is the total size of those.
    pub fn note_batch(&mut self, offset: u64, created_ns: u64, bytes_before: u64) {
        if self.retention.may_act()
            && self.samples.last().is_some_and(|last| last.created_ns + MIN_SAMPLE_INTERVAL_NS <= created_ns)
        {
            self.samples.push(RetentionSample { offset, created_ns, bytes_before });
        }
    }

    /// Drops retention samples, to bound the memory of a log that is written for hours. A record may then look older
    /// than it is, by less than 1% of the age of the oldest record.
    pub fn thin_marks(&mut self) {
        if let [_, second, .., last] = self.samples[..]
            && self.samples.len() > MAX_SAMPLES
        {
            let distance_ns = (last.created_ns - second.created_ns) / (MAX_SAMPLES as u64 / 2);
            self.samples.dedup_by(|next, kept| next.created_ns - kept.created_ns < distance_ns);
        }
    }
}

/// What a consumer has read from one partition without interruption: since the partition was assigned, or since the
/// consumer's position was reset.
#[derive(Clone, Debug, Default)]
pub struct Reading {
    /// The name of the consumer in reports.
    pub name: String,
    /// The partition, as an index into [`Observed::logs`].
    pub log: usize,
    pub runs: Vec<RecordRange>,
    /// The offsets that the consumer had already read when a later response showed a high watermark below them. Each
    /// range is paired with the number of records that had been sent to the partition by then.
    pub(super) above_high_watermark: Vec<(Range<u64>, u64)>,
}

impl Reading {
    /// Adds the records of a Fetch response. At most `sent` records have been sent to the partition so far.
    ///
    /// The response's high watermark is compared only with the records of earlier responses, because Kafka determines
    /// the high watermark before it reads the log.
    pub fn add(&mut self, runs: &[RecordRange], high_watermark: u64, sent: u64) {
        let end = self.runs.last().map_or(0, RecordRange::end);
        let from = high_watermark.max(self.above_high_watermark.last().map_or(0, |(last, _)| last.end));
        self.above_high_watermark.extend((from < end).then_some((from..end, sent)));
        for range in runs {
            range.append_to(&mut self.runs);
        }
    }
}

/// Everything that the load generator observed, which is the input of the checks in this module.
#[derive(Clone, Debug, Default)]
pub struct Observed {
    /// Indexed by the producer number that each record contains.
    pub writers: Vec<Writer>,
    pub logs: Vec<Log>,
    pub readings: Vec<Reading>,
}
