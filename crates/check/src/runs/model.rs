//! What the load generator has written and read, as runs of records.

use std::ops::Range;

use protocol::TopicPartition;

/// The writer of a value that nobody has made.
pub const FOREIGN: u32 = u32::MAX;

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

    pub(super) const fn end(&self) -> u64 {
        self.offset + self.count
    }

    pub(super) const fn sequences(&self) -> Range<u64> {
        self.sequence..self.sequence + self.count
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
    /// The index in [`Seen::logs`].
    pub log: usize,
    /// Whether it has acks=all.
    pub is_durable: bool,
    pub is_idempotent: bool,
    /// Whether it has one request in flight.
    pub is_one_by_one: bool,
    /// How many records it has made.
    pub sent: u64,
    /// The records that were acknowledged with an offset.
    pub acked: Vec<Run>,
    /// The sequence numbers that have certainly failed.
    pub failed: Vec<Range<u64>>,
    /// Those that were sent more than once, or whose number of attempts is not known.
    pub repeated: Vec<Range<u64>>,
}

/// A partition as it was read in the end.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Log {
    pub partition: TopicPartition,
    pub has_retention: bool,
    /// The start of the log, and up to where it was read.
    pub read: Range<u64>,
    /// Whether that is its end.
    pub is_complete: bool,
    /// With rising offsets.
    pub runs: Vec<Run>,
}

impl Log {
    /// A log that was not read.
    pub const fn new(partition: TopicPartition) -> Self {
        Self { partition, has_retention: false, read: 0..0, is_complete: false, runs: Vec::new() }
    }
}

/// What a consumer has read of a partition since it was assigned, or was told of a new position.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Reading {
    /// The name of its client.
    pub name: String,
    /// The index in [`Seen::logs`].
    pub log: usize,
    pub runs: Vec<Run>,
}

/// All that the checks on runs read.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Seen {
    /// By the number in their records.
    pub writers: Vec<Writer>,
    pub logs: Vec<Log>,
    pub readings: Vec<Reading>,
}
