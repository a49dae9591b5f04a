//! The final state of a run: all partitions, read by a new consumer after everything has healed.

use std::collections::BTreeMap;

use protocol::{Offset, Timestamp, TopicPartition};

use crate::sends::Value;

/// One partition, read from its start to its end after everything has healed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionRead {
    /// The earliest offset that ListOffsets returned.
    pub start: Offset,
    /// The latest offset (the high watermark) that ListOffsets returned before the reading began.
    pub end: Offset,
    /// In the order in which they were read.
    pub records: Vec<(Offset, Value)>,
    /// The timestamps of `records`, in the same order.
    pub times: Vec<Timestamp>,
    /// The leader's responses to ListOffsets by time, right after the reading.
    pub lookups: Vec<Lookup>,
    /// Why the reading did not reach `end`. `None` if it did.
    pub incomplete: Option<String>,
}

/// A response to ListOffsets by time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Lookup {
    /// The timestamp that was asked for; `None` asks for the newest record.
    pub asked: Option<Timestamp>,
    /// [`Offset::NONE`] if there is no such record.
    pub offset: Offset,
    pub timestamp: Timestamp,
}

impl PartitionRead {
    /// Whether the reading has passed this offset and found no record there.
    pub fn lacks(&self, offset: Offset) -> bool {
        self.incomplete.is_none() && (self.start..self.end).contains(&offset) && self.at(offset).is_none()
    }

    /// A partition of which nothing has been read yet.
    pub const fn new(start: Offset, end: Offset) -> Self {
        Self { start, end, records: Vec::new(), times: Vec::new(), lookups: Vec::new(), incomplete: None }
    }

    /// What was read at an offset.
    pub fn at(&self, offset: Offset) -> Option<Value> {
        let (first, _) = self.records.first()?;
        // The index follows from the offset if there are no gaps, which is nearly always so.
        let place = usize::try_from(offset.0 - first.0).ok()?;
        match self.records.get(place) {
            Some((at, value)) if *at == offset => Some(*value),
            _ => self.records.binary_search_by_key(&offset, |(at, _)| *at).ok().map(|index| self.records[index].1),
        }
    }
}

/// The final read-back of all partitions. A partition that is not in it could not be read at all.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct ReadBack {
    pub partitions: BTreeMap<TopicPartition, PartitionRead>,
    /// The partitions of topics with transactions, read before with `read_committed`. They end at the last stable
    /// offset.
    pub committed: BTreeMap<TopicPartition, PartitionRead>,
    /// When the reading began.
    pub began_ns: Option<u64>,
}

impl ReadBack {
    /// Whether each of these partitions was read to its end.
    pub fn has_all(&self, partitions: &[TopicPartition]) -> bool {
        partitions.iter().all(|it| self.partitions.get(it).is_some_and(|read| read.incomplete.is_none()))
    }

    /// Each reading, with `read_committed` or without.
    pub fn all(&self) -> impl Iterator<Item = (&TopicPartition, &PartitionRead)> {
        self.partitions.iter().chain(&self.committed)
    }
}
