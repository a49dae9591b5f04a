//! What happened to the logs of a run. It explains why a consumer never got a record.

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::Offset;

use crate::history::{History, PartitionRead, ReadBack};
use crate::topics::is_first_of_its_name;

/// An offset over time, as far as it rose.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rising(Vec<(u64, Offset)>);

impl Rising {
    /// Takes the offset at a time that is not before the last one.
    pub(crate) fn raise(&mut self, at_ns: u64, to: Offset) {
        if to > self.highest() {
            self.0.push((at_ns, to));
        }
    }

    pub(crate) fn highest(&self) -> Offset {
        self.0.last().map_or(Offset(0), |(_, offset)| *offset)
    }

    /// When it first was higher than `offset`.
    pub(crate) fn passed(&self, offset: Offset) -> Option<u64> {
        self.0.get(self.0.partition_point(|(_, reached)| *reached <= offset)).map(|(at_ns, _)| *at_ns)
    }
}

/// What was removed from the log of one partition.
#[derive(Clone, Debug, Default)]
pub(crate) struct Removed {
    /// The log start offset of its leaders.
    pub start: Rising,
    /// The end of what a replica has compacted.
    pub compacted: Rising,
    /// Offsets that a replica truncated or lost, so that other records may have got them.
    pub cut: Vec<Range<Offset>>,
    /// When its topic was deleted.
    pub deleted_ns: Option<u64>,
    /// Whether an earlier topic had the name, whose offsets consumers may have kept.
    pub is_successor: bool,
}

/// The logs of a history. Topics that had one name after each other are kept apart.
#[derive(Clone, Debug)]
pub(crate) struct Logs {
    /// By send: the index of its partition in [`History::partitions`].
    places: Vec<Option<u32>>,
    /// By send: its offset in the final read-back, or [`Offset::NONE`].
    kept: Vec<Offset>,
    /// By partition: the first offset of the final read-back.
    kept_from: Vec<Offset>,
    /// By partition.
    pub removed: Vec<Removed>,
}

impl Logs {
    /// Logs from which nothing is known to be removed. The history must have the checkers' names of topics.
    pub(crate) fn of(history: &History, back: &ReadBack) -> Self {
        let indexes: BTreeMap<_, u32> = history.partitions.iter().zip(0..).collect();
        let finals: Vec<Option<&PartitionRead>> =
            history.partitions.iter().map(|it| back.committed.get(it).or(back.partitions.get(it))).collect();
        let mut kept = vec![Offset::NONE; history.sends.len()];
        for (offset, value) in finals.iter().flatten().flat_map(|read| &read.records) {
            if let Some(send) = history.index_of(*value) {
                kept[send] = *offset;
            }
        }
        let removed = history
            .partitions
            .iter()
            .map(|partition| Removed { is_successor: !is_first_of_its_name(&partition.topic), ..Removed::default() });
        Self {
            places: history.sends.iter().map(|send| indexes.get(&send.partition).copied()).collect(),
            kept,
            kept_from: finals.iter().map(|read| read.map_or(Offset(0), |read| read.start)).collect(),
            removed: removed.collect(),
        }
    }

    /// The index of a send's partition.
    pub(crate) fn place(&self, send: usize) -> Option<u32> {
        *self.places.get(send)?
    }

    /// The offset at which the final read-back found a record.
    pub(crate) fn kept(&self, send: usize) -> Option<Offset> {
        Some(self.kept[send]).filter(|offset| *offset != Offset::NONE)
    }

    /// Whether the final read-back began before a record's offset and did not find the record.
    pub(crate) fn is_missing(&self, send: usize, place: u32, offset: Offset) -> bool {
        self.kept(send).is_none() && offset >= self.kept_from[place as usize]
    }
}
