//! The disk operations of one log that are under way, and the purpose of each.

use std::sync::Arc;

use collections::SortedMap;
use protocol::{FilePart, Offset};
use runtime::{Disk, DiskOp, DiskOutput, DiskResult, OpenFile};

use crate::descriptors::{Account, Descriptors};
use crate::event::{Ticket, Token};
use crate::names::Kind;
use crate::segment_id::SegmentId;

/// The purpose of an operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OpKind {
    /// A segment's file was opened.
    Opened(SegmentId),
    /// The append under way.
    Appended,
    /// A read of bytes for a request.
    Read(Ticket),
    /// An fsync of a segment, for the flush under way.
    Synced(SegmentId),
    /// A step of writing an index file, for the flush under way.
    Index(SegmentId, Kind),
    /// A step of writing a snapshot of the producers, for the flush under way.
    Snapshot(Offset),
    /// The removal of a file that the flush under way does without.
    Omitted,
    /// An fsync of the directory, for the flush under way.
    Named,
    /// A step of writing the leader epochs.
    Epochs,
    /// A step of the cut under way.
    Cut,
    /// A step of removing segments below the log's start.
    Trim,
    /// A step of replacing segments by a cleaned one.
    Replace,
    /// A step of creating or removing a small file because of corruption. Nothing waits for it.
    Marker,
}

pub(crate) type Completions = Arc<dyn Fn(Token, DiskResult) + Send + Sync>;

pub(crate) struct Io {
    disk: Disk,
    completions: Completions,
    next: u64,
    waiting: SortedMap<Token, Submitted>,
    segments: Account,
    small_files: Account,
}

struct Submitted {
    what: OpKind,
    /// The segment whose open file the operation uses.
    uses: Option<SegmentId>,
    opens: bool,
}

impl Io {
    pub(crate) fn new(disk: Disk, completions: Completions) -> Self {
        let (segments, small_files) = Descriptors::new(usize::MAX, usize::MAX).accounts();
        Self { disk, completions, next: 0, waiting: SortedMap::new(), segments, small_files }
    }

    /// Takes further descriptors from `descriptors`. The open files must then be [adopted](Self::adopt).
    pub(crate) fn limit_files(&mut self, descriptors: &Descriptors) {
        assert!(self.is_idle(), "the files of a log are limited while it uses its disk");
        (self.segments, self.small_files) = descriptors.accounts();
    }

    /// Counts the file of a segment that was opened elsewhere.
    pub(crate) fn adopt(&mut self, file: &OpenFile) {
        self.segments.adopt(file);
    }

    /// Submits an operation. One that opens a file may first wait for a descriptor.
    pub(crate) fn submit(&mut self, op: DiskOp, what: OpKind) {
        let opens = matches!(op, DiskOp::Open { .. });
        let done = self.expect(Submitted { what, uses: None, opens });
        if opens {
            let disk = self.disk.clone();
            self.account(what).open(move || disk.submit(op, done));
        } else {
            self.disk.submit(op, done);
        }
    }

    /// Submits an operation on the open file of a segment.
    pub(crate) fn submit_on(&mut self, segment: SegmentId, op: DiskOp, what: OpKind) {
        let done = self.expect(Submitted { what, uses: Some(segment), opens: false });
        self.disk.submit(op, done);
    }

    /// Notes an operation, and returns the receiver of its result.
    fn expect(&mut self, submitted: Submitted) -> impl FnOnce(DiskResult) + Send + use<> {
        let token = Token(self.next);
        self.next += 1;
        self.waiting.insert(token, submitted);
        let completions = Arc::clone(&self.completions);
        move |result| completions(token, result)
    }

    const fn account(&mut self, what: OpKind) -> &mut Account {
        match what {
            OpKind::Opened(_) => &mut self.segments,
            _ => &mut self.small_files,
        }
    }

    /// Whether an operation on the open file of a segment is under way.
    pub(crate) fn uses(&self, segment: SegmentId) -> bool {
        self.waiting.values().any(|submitted| submitted.uses == Some(segment))
    }

    /// Whether the files of finished segments must be closed between their operations.
    pub(crate) fn must_close_segments(&self) -> bool {
        self.segments.competes(1)
    }

    /// Returns the descriptors of the files that were closed.
    pub(crate) fn give_back(&mut self) {
        self.segments.give_back();
        self.small_files.give_back();
    }

    /// See [`runtime::RawDisk::shares_pieces`].
    pub(crate) fn shares_pieces(&self) -> bool {
        self.disk.0.shares_pieces()
    }

    /// The smallest [`Io::part`] that is worth its cost; `None` if the disk has none.
    pub(crate) fn part_bytes_min(&self) -> Option<u64> {
        self.disk.0.part_bytes_min()
    }

    /// Bytes that a stream can send directly from their file, if the disk supports that now. A part keeps its file open
    /// until a client has read it, so slow clients get at most half of the shared descriptors.
    pub(crate) fn part(&self, file: &OpenFile, at: u64, len: u64) -> Option<FilePart> {
        if self.segments.competes(2) {
            return None;
        }
        self.disk.0.part(file, at, usize::try_from(len).ok()?)
    }

    pub(crate) fn take(&mut self, token: Token, result: &DiskResult) -> OpKind {
        let submitted = self.waiting.remove(&token).expect("a completion comes once, for an operation of this log");
        if submitted.opens {
            self.account(submitted.what).opened(match result {
                Ok(DiskOutput::Opened(file)) => Some(file),
                _ => None,
            });
        }
        submitted.what
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.is_empty()
    }
}
