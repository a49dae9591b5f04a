//! How far each share group has come during the run.

use std::ops::Range;

use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

/// A group is known by the index of its first load, and a partition by its index in the history.
#[derive(Debug, Default)]
pub(super) struct QueueState {
    /// By load.
    pub group_of: SortedMap<u16, u16>,
    /// By group and partition.
    partitions: SortedMap<(u16, u32), Progress>,
    /// By partition: the last high watermark that a client was given.
    pub ends: SortedMap<u32, Offset>,
    /// By group: the last report of its coordinator.
    pub reports: SortedMap<u16, LagReport>,
}

#[derive(Debug)]
pub(super) struct LagReport {
    pub asked_at: Time,
    pub lags: SortedMap<TopicPartition, i64>,
}

/// That of one group in one partition.
#[derive(Debug)]
pub(super) struct Progress {
    /// Nothing below it is still to be done.
    start: Offset,
    /// The offsets from there on that a member has finished.
    finished: SortedSet<Offset>,
    /// The other offsets from there on of which a producer knows.
    waiting: SortedSet<Offset>,
}

impl QueueState {
    pub fn progress(&self, load: u16, partition: u32) -> Option<&Progress> {
        self.partitions.get(&(*self.group_of.get(&load)?, partition))
    }

    pub fn progress_mut(&mut self, load: u16, partition: u32) -> &mut Progress {
        self.partitions.entry((self.group_of[&load], partition)).or_insert(Progress::NONE)
    }

    /// A record has been acknowledged, or committed. `reads` tells whether a load reads its topic.
    pub fn add_record(&mut self, partition: u32, offset: Offset, reads: impl Fn(u16) -> bool) {
        for (_, group) in self.group_of.iter().filter(|(load, _)| reads(**load)) {
            let progress = self.partitions.entry((*group, partition)).or_insert(Progress::NONE);
            if offset >= progress.start && !progress.finished.contains(&offset) {
                progress.waiting.insert(offset);
            }
        }
    }
}

impl Progress {
    const NONE: Self = Self { start: Offset::ZERO, finished: SortedSet::new(), waiting: SortedSet::new() };

    pub fn finish(&mut self, offset: Offset) {
        if offset >= self.start {
            self.finished.insert(offset);
            self.waiting.remove(&offset);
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
        self.finished.remove_below(&start);
        self.waiting.remove_below(&start);
        true
    }

    /// How many acknowledged records at these offsets are still to be done.
    pub(crate) fn waiting_in(&self, offsets: Range<Offset>) -> u64 {
        let before = self.waiting.range(..offsets.start.min(offsets.end)).count();
        (self.waiting.len() - before - self.waiting.range(offsets.end..).count()) as u64
    }

    /// How many of these offsets may still have to be done. Markers and aborted records are among them.
    pub(crate) fn open_in(&self, offsets: Range<Offset>) -> u64 {
        let from = offsets.start.max(self.start).min(offsets.end);
        (offsets.end.0 - from.0).cast_unsigned() - self.finished.range(from..offsets.end).count() as u64
    }
}
