//! The snapshots of a log's producers, and the progress of their restoration after a cut.

use std::collections::VecDeque;

use ::log::{ProducerStates, Rebuild};
use collections::{SortedMap, SortedSet};
use protocol::Offset;
use runtime::OpenFile;

use crate::segment_id::SegmentId;
use crate::verify::Verifier;

/// The snapshots, by the offset in their names.
#[derive(Debug)]
pub(crate) struct Snapshots {
    /// Files that exist or may exist.
    pub files: SortedSet<Offset>,
    /// Snapshots that are not written yet.
    pub taken: SortedMap<Offset, Vec<u8>>,
}

impl Snapshots {
    pub(crate) const fn new(files: SortedSet<Offset>) -> Self {
        Self { files, taken: SortedMap::new() }
    }

    /// Takes a snapshot of the log below `at`.
    pub(crate) fn take(&mut self, at: Offset, producers: &ProducerStates) {
        self.taken.insert(at, producers.snapshot().print());
    }

    /// Takes a snapshot when the log is closed, unless the newest one is up to date.
    pub(crate) fn take_last(&mut self, at: Offset, producers: &ProducerStates) {
        let newest = self.files.last().max(self.taken.last_key_value().map(|(at, _)| at));
        if newest.copied().unwrap_or(Offset::ZERO) < at {
            self.take(at, producers);
        }
    }

    /// The snapshots that a flush of everything below `target` must write.
    pub(crate) fn take_writes(&mut self, target: Offset) -> SortedMap<Offset, (Vec<u8>, Option<OpenFile>)> {
        let later = self.taken.split_off(&target.plus(1));
        let now = std::mem::replace(&mut self.taken, later);
        self.files.extend(now.keys());
        now.into_iter().map(|(at, bytes)| (at, (bytes, None))).collect()
    }

    /// The flush has failed, so its snapshots are not written.
    pub(crate) fn not_written(&mut self, snapshots: SortedMap<Offset, (Vec<u8>, Option<OpenFile>)>) {
        self.taken.extend(snapshots.into_iter().map(|(at, (bytes, _))| (at, bytes)));
    }

    /// Whether the snapshot at `at` is written.
    pub(crate) fn has(&self, at: Offset) -> bool {
        self.files.contains(&at) && !self.taken.contains_key(&at)
    }

    /// Forgets the snapshot of a removed segment, which began at `at`.
    pub(crate) fn trim(&mut self, at: Offset) {
        self.taken.remove(&at);
        self.files.remove(&at);
    }

    /// Forgets the snapshots above `keep` and returns the files to remove.
    pub(crate) fn cut(&mut self, keep: Offset) -> SortedSet<Offset> {
        self.taken.retain(|at, _| *at <= keep);
        self.files.split_off(&keep.plus(1))
    }
}

/// The progress of the restoration.
#[derive(Debug)]
pub(crate) struct Rebuilding {
    pub stage: Stage,
    /// The segments that are not read yet.
    pub segments: VecDeque<SegmentId>,
    /// The position at which the reading of the first of them begins.
    pub start: u64,
    /// `None` until it has begun.
    pub verifier: Option<Box<Verifier>>,
}

#[derive(Debug)]
pub(crate) enum Stage {
    /// The snapshot at this offset is being opened.
    Open(Offset),
    Measure(Offset, OpenFile),
    Load(Offset),
    Read(Rebuild),
}
