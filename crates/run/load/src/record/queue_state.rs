//! How far each share group has come during the run.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

/// A group is known by the index of its first load, and a partition by its index in the history.
#[derive(Debug, Default)]
pub(super) struct QueueState {
    /// By load.
    pub group_of: BTreeMap<u16, u16>,
    /// By group and partition.
    partitions: BTreeMap<(u16, u32), Progress>,
    /// By partition: the last high watermark that a client was given.
    pub ends: BTreeMap<u32, Offset>,
    /// By group: the last report of its coordinator.
    pub reports: BTreeMap<u16, LagReport>,
}

#[derive(Debug)]
pub(super) struct LagReport {
    pub asked_at: Time,
    pub lags: BTreeMap<TopicPartition, i64>,
}

/// That of one group in one partition.
#[derive(Debug)]
pub(super) struct Progress {
    /// Nothing below it is still to be done.
    start: Offset,
    /// The offsets from there on that a member has finished.
    finished: BTreeSet<Offset>,
}

impl QueueState {
    pub fn progress(&self, load: u16, partition: u32) -> Option<&Progress> {
        self.partitions.get(&(*self.group_of.get(&load)?, partition))
    }

    pub fn progress_mut(&mut self, load: u16, partition: u32) -> &mut Progress {
        let none = Progress { start: Offset::ZERO, finished: BTreeSet::new() };
        self.partitions.entry((self.group_of[&load], partition)).or_insert(none)
    }
}

impl Progress {
    pub fn finish(&mut self, offset: Offset) {
        if offset >= self.start {
            self.finished.insert(offset);
        }
        while self.finished.remove(&self.start) {
            self.start = self.start.plus(1);
        }
    }

    /// Returns whether the start was lower.
    pub fn raise(&mut self, start: Offset) -> bool {
        if start <= self.start {
            return false;
        }
        self.start = start;
        self.finished = self.finished.split_off(&start);
        true
    }

    /// How many of these offsets are still to be done.
    pub fn open_in(&self, offsets: Range<Offset>) -> u64 {
        let from = offsets.start.max(self.start).min(offsets.end);
        (offsets.end.0 - from.0).cast_unsigned() - self.finished.range(from..offsets.end).count() as u64
    }
}
