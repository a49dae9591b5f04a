//! [`Segment`]: one file of a log, with its indexes in memory.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use log::{BatchSpan, OffsetIndex, TimeIndex};
use protocol::{Chunks, Offset, Timestamp};
use runtime::{DiskOp, OpenFile, OpenMode};

use crate::checksums::Crcs;
use crate::io::OpKind;
use crate::names::{FileName, Kind};
use crate::segment_id::SegmentId;

/// An operation on a segment's file. It may have to wait until the file is open.
#[derive(Debug)]
pub(crate) enum FileOp {
    Append(Chunks),
    ReadAt { at: u64, len: u64 },
    Sync,
    SetLen(u64),
}

impl FileOp {
    pub(crate) fn on(self, file: OpenFile) -> DiskOp {
        match self {
            Self::Append(data) => DiskOp::Append { file, data },
            Self::ReadAt { at, len } => DiskOp::ReadAt { file, at, len },
            Self::Sync => DiskOp::Sync { file },
            Self::SetLen(len) => DiskOp::SetLen { file, len },
        }
    }
}

/// The file of a segment.
#[derive(Debug)]
pub(crate) enum Slot {
    /// The file is opened when it is needed.
    Closed,
    /// The file is being opened. These operations follow, in order.
    Opening(Vec<(FileOp, OpKind)>),
    /// The file can only be created when the earlier segments are durable. These operations follow, in order.
    Held(Vec<(FileOp, OpKind)>),
    Open(OpenFile),
}

#[derive(Debug)]
pub(crate) struct Segment {
    pub id: SegmentId,
    /// Invariant: the end of the segment before.
    pub base: Offset,
    /// The offset after the last assigned batch. If compaction removed batches behind it, their offsets belong to this
    /// segment too, so that the next one begins here.
    pub end: Offset,
    /// The end of the log when the segment was created: `base` or below it.
    pub after: Offset,
    /// The number of assigned bytes.
    pub size: u64,
    /// The number of bytes whose append has completed; at most `size`.
    pub written: u64,
    /// Whether offsets are missing behind its last batch that compaction does not explain.
    pub is_incomplete: bool,
    pub slot: Slot,
    /// Whether the file does not exist yet.
    pub new: bool,
    /// Whether the file's name is durable.
    pub named: bool,
    pub index: OffsetIndex,
    pub time: TimeIndex,
    /// Whether the index files are durable and up to date.
    pub index_saved: bool,
    /// The checksums of its files as they were last read or written.
    pub crc: Crcs,
    /// Whether a file of aborted transactions exists or may exist.
    pub has_aborted: bool,
    /// The largest timestamp of the first batch, if it was read and has one.
    pub first: Option<Timestamp>,
    /// When the segment was created and last written, by the host's clock. After a restart it is the first time that it
    /// was needed.
    pub begun: Option<Timestamp>,
    pub touched: Option<Timestamp>,
}

/// The index files that are made from the headers of batches.
pub(crate) const INDEXES: [Kind; 2] = [Kind::Index, Kind::TimeIndex];

impl Segment {
    pub(crate) fn new(id: SegmentId, base: Offset) -> Self {
        Self {
            id,
            base,
            end: base,
            after: base,
            size: 0,
            written: 0,
            is_incomplete: false,
            slot: Slot::Closed,
            new: true,
            named: false,
            index: OffsetIndex::new(base),
            time: TimeIndex::new(base),
            index_saved: false,
            crc: Crcs::default(),
            has_aborted: false,
            first: None,
            begun: None,
            touched: None,
        }
    }

    /// Whether the segment begins behind a gap, which the leader's log has too.
    pub(crate) fn leaps(&self) -> bool {
        self.after < self.base
    }

    /// Notes that a batch is written at `position`. `interval` is `index.interval.bytes`.
    pub(crate) fn note(&mut self, span: &BatchSpan, position: u64, interval: u32) {
        let due = self.index.note(span.last, position, span.size, interval);
        self.time.note(span.last, span.max_timestamp, due);
        if position == 0 {
            self.first = Some(span.max_timestamp);
        }
    }

    /// The time from which `segment.ms` is measured; [`Timestamp::NONE`] without timestamps. If the first batch was not
    /// read, because a cut made the segment the last one again, it is the earliest time in the index.
    pub(crate) fn first_timestamp(&self) -> Timestamp {
        let indexed = || self.time.entries().first().copied().or_else(|| self.time.largest());
        self.first.or_else(|| indexed().map(|entry| entry.timestamp)).unwrap_or(Timestamp::NONE)
    }

    /// The range of its offsets.
    pub(crate) const fn offsets(&self) -> Range<Offset> {
        self.base..self.end
    }

    pub(crate) fn path(&self, dir: &str) -> String {
        FileName::new(self.base, Kind::Log).path(dir)
    }

    pub(crate) fn index_path(&self, kind: Kind, dir: &str) -> String {
        FileName::new(self.base, kind).path(dir)
    }

    /// The content of an index file.
    pub(crate) fn print_index(&self, kind: Kind) -> Vec<u8> {
        match kind {
            Kind::Index => self.index.print(),
            Kind::TimeIndex => self.time.print(),
            other => unreachable!("{other:?} is no index of batches"),
        }
    }

    pub(crate) fn open_op(&self, dir: &str) -> DiskOp {
        DiskOp::Open { path: self.path(dir), mode: if self.new { OpenMode::CreateNew } else { OpenMode::Existing } }
    }

    /// Two positions for the search of the batch that contains `offset`. The first one begins a batch; the second one
    /// is at or behind the start of the searched batch.
    pub(crate) fn lookup(&self, offset: Offset) -> (u64, u64) {
        let (from, to) = self.index.lookup(offset);
        (from, to.unwrap_or(self.size).min(self.size))
    }
}

/// Sets the result of opening a segment's file. Returns the operations that wait for it.
pub(crate) fn opened(slot: &mut Slot, result: &io::Result<OpenFile>) -> Vec<(FileOp, OpKind)> {
    let next = result.as_ref().map_or(Slot::Closed, |file| Slot::Open(file.clone()));
    match std::mem::replace(slot, next) {
        Slot::Opening(waiting) => waiting,
        other => unreachable!("a completion for a file that was not being opened: {other:?}"),
    }
}

/// The path of a directory, shared.
pub(crate) type Dir = Arc<str>;
