//! The disk operations of one log that are under way, and the purpose of each.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::{FilePart, Offset};
use runtime::{Disk, DiskOp, DiskResult, OpenFile};

use crate::event::{Ticket, Token};
use crate::names::Kind;
use crate::segment::SegmentId;

/// The purpose of an operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OpKind {
    /// A segment's file was opened.
    Opened(SegmentId),
    /// The append under way.
    Appended,
    /// A read of bytes for a request.
    Read(Ticket),
    /// A sync of a segment, for the flush under way.
    Synced(SegmentId),
    /// A step of writing an index file, for the flush under way.
    Index(SegmentId, Kind),
    /// A step of writing a snapshot of the producers, for the flush under way.
    Snapshot(Offset),
    /// A sync of the directory, for the flush under way.
    Named,
    /// A step of writing the leader epochs.
    Epochs,
    /// A step of the cut under way.
    Cut,
    /// A step of removing segments below the log's start.
    Trim,
    /// A step of replacing segments by a cleaned one.
    Replace,
}

pub(crate) type Completions = Arc<dyn Fn(Token, DiskResult) + Send + Sync>;

pub(crate) struct Io {
    disk: Disk,
    completions: Completions,
    next: u64,
    waiting: BTreeMap<Token, OpKind>,
}

impl Io {
    pub(crate) fn new(disk: Disk, completions: Completions) -> Self {
        Self { disk, completions, next: 0, waiting: BTreeMap::new() }
    }

    pub(crate) fn submit(&mut self, op: DiskOp, what: OpKind) {
        let token = Token(self.next);
        self.next += 1;
        self.waiting.insert(token, what);
        let completions = Arc::clone(&self.completions);
        self.disk.submit(op, move |result| completions(token, result));
    }

    /// See [`runtime::RawDisk::shares_pieces`].
    pub(crate) fn shares_pieces(&self) -> bool {
        self.disk.0.shares_pieces()
    }

    /// The smallest [`Io::part`] that is worth its cost; `None` if the disk has none.
    pub(crate) fn part_bytes_min(&self) -> Option<u64> {
        self.disk.0.part_bytes_min()
    }

    /// Bytes that a stream can send directly from their file, if the disk supports that now.
    pub(crate) fn part(&self, file: &OpenFile, at: u64, len: u64) -> Option<FilePart> {
        self.disk.0.part(file, at, usize::try_from(len).ok()?)
    }

    pub(crate) fn take(&mut self, token: Token) -> OpKind {
        self.waiting.remove(&token).expect("a completion comes once, for an operation of this log")
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.is_empty()
    }
}
