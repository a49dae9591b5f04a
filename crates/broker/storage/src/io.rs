//! [`Io`]: submits the disk operations of one log, and remembers the purpose of each until it completes.

use std::sync::Arc;

use collections::SortedMap;
use protocol::{FilePart, Offset};
use runtime::{Disk, DiskOp, DiskOutput, DiskResult, OpenFile};

use crate::boot::boot_file_path;
use crate::descriptors::{DescriptorAccount, Descriptors};
use crate::event::{Ticket, Token};
use crate::names::FileKind;
use crate::segment_id::SegmentId;

/// Inactive segments are closed after each operation once this many quarters of the descriptor pool are in demand.
const CLOSE_SEGMENTS_AT_QUARTERS: usize = 1;
/// Records are no longer sent directly from files once this many quarters of the descriptor pool are in demand.
const STOP_SENDFILE_AT_QUARTERS: usize = 2;

/// The purpose of a disk operation, which determines how the log handles its completion.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OpKind {
    /// Opens or creates a segment's log file.
    OpenSegment(SegmentId),
    /// Writes appended batches.
    Append,
    /// Reads bytes for the read request with this ticket.
    Read(Ticket),
    /// Fsyncs a segment's log file during a flush.
    SyncSegment(SegmentId),
    /// Opens, writes or fsyncs an index file during a flush.
    WriteIndex(SegmentId, FileKind),
    /// Opens, writes or fsyncs a producer snapshot during a flush.
    WriteSnapshot(Offset),
    /// Deletes an index or a producer snapshot that the closing flush had no space to write.
    RemoveSkippedFile,
    /// Fsyncs the partition directory at the end of a flush.
    SyncDirectory,
    /// A step of writing the leader epoch checkpoint.
    WriteEpochs,
    /// A step of the running truncation.
    Truncate,
    /// A step of removing the segments below the log start offset.
    Trim,
    /// A step of swapping in a compacted or repaired segment.
    Replace,
    /// A step of creating or deleting a small file because of corruption. No request waits for it.
    MarkerFile,
}

/// The callback that delivers the result of a disk operation to the log's owner.
pub(crate) type Completions = Arc<dyn Fn(Token, DiskResult) + Send + Sync>;

/// The disk of one log, with the operations in flight and the log's share of file descriptors.
pub(crate) struct Io {
    disk: Disk,
    completions: Completions,
    next_token: u64,
    in_flight: SortedMap<Token, Submitted>,
    segments: DescriptorAccount,
    small_files: DescriptorAccount,
}

/// A disk operation in flight.
struct Submitted {
    kind: OpKind,
    /// The segment whose open file the operation uses.
    segment: Option<SegmentId>,
    opens_file: bool,
}

impl Io {
    /// Removes the [boot file](crate::boot) of the log in `dir`. Nothing waits for that, because the log has failed.
    pub(crate) fn remove_boot_file(&self, dir: &str) {
        if let Some(path) = boot_file_path(&self.disk, dir) {
            self.disk.submit(DiskOp::Remove { path }, drop);
        }
    }

    pub(crate) fn new(disk: Disk, completions: Completions) -> Self {
        let (segments, small_files) = Descriptors::new(usize::MAX, usize::MAX).accounts();
        Self { disk, completions, next_token: 0, in_flight: SortedMap::new(), segments, small_files }
    }

    /// Switches to the shared pools in `descriptors`. Files that are already open must then be [adopted](Self::adopt).
    pub(crate) fn limit_files(&mut self, descriptors: &Descriptors) {
        assert!(self.is_idle(), "the files of a log are limited while it uses its disk");
        (self.segments, self.small_files) = descriptors.accounts();
    }

    /// Counts a segment file that was not opened through [`Self::submit`].
    pub(crate) fn adopt(&mut self, file: &OpenFile) {
        self.segments.adopt(file);
    }

    /// Submits an operation. An operation that opens a file may first wait for a free descriptor.
    pub(crate) fn submit(&mut self, op: DiskOp, kind: OpKind) {
        let opens_file = matches!(op, DiskOp::Open { .. });
        let done = self.register(Submitted { kind, segment: None, opens_file });
        if opens_file {
            let disk = self.disk.clone();
            self.account(kind).open(move || disk.submit(op, done));
        } else {
            self.disk.submit(op, done);
        }
    }

    /// Submits an operation on the open file of a segment.
    pub(crate) fn submit_on(&mut self, segment: SegmentId, op: DiskOp, kind: OpKind) {
        let done = self.register(Submitted { kind, segment: Some(segment), opens_file: false });
        self.disk.submit(op, done);
    }

    /// Records an operation as in flight, and returns the callback for its result.
    fn register(&mut self, submitted: Submitted) -> impl FnOnce(DiskResult) + Send + use<> {
        let token = Token(self.next_token);
        self.next_token += 1;
        self.in_flight.insert(token, submitted);
        let completions = Arc::clone(&self.completions);
        move |result| completions(token, result)
    }

    const fn account(&mut self, kind: OpKind) -> &mut DescriptorAccount {
        match kind {
            OpKind::OpenSegment(_) => &mut self.segments,
            _ => &mut self.small_files,
        }
    }

    /// Whether an operation on the open file of this segment is in flight.
    pub(crate) fn is_segment_in_use(&self, segment: SegmentId) -> bool {
        self.in_flight.values().any(|submitted| submitted.segment == Some(segment))
    }

    /// Whether descriptors are so scarce that inactive segments must be closed between their operations.
    pub(crate) fn must_close_segments(&self) -> bool {
        self.segments.is_contended(CLOSE_SEGMENTS_AT_QUARTERS)
    }

    /// Returns the descriptors of closed files to their pools.
    pub(crate) fn release_closed_files(&mut self) {
        self.segments.release_closed_files();
        self.small_files.release_closed_files();
    }

    /// See [`runtime::RawDisk::shares_pieces`].
    pub(crate) fn shares_pieces(&self) -> bool {
        self.disk.0.shares_pieces()
    }

    /// The smallest size for which sending directly from a file pays off; `None` if the disk does not support that.
    pub(crate) fn part_bytes_min(&self) -> Option<u64> {
        self.disk.0.part_bytes_min()
    }

    /// A range of a file that a connection can send directly (`sendfile`); `None` if that is not possible now. The
    /// range keeps its file open until the client has read it, so slow clients get at most half of the shared
    /// descriptors.
    pub(crate) fn part(&self, file: &OpenFile, at: u64, len: u64) -> Option<FilePart> {
        if self.segments.is_contended(STOP_SENDFILE_AT_QUARTERS) {
            return None;
        }
        self.disk.0.part(file, at, usize::try_from(len).ok()?)
    }

    /// Removes a completed operation from those in flight, and returns its purpose.
    pub(crate) fn complete(&mut self, token: Token, result: &DiskResult) -> OpKind {
        let submitted = self.in_flight.remove(&token).expect("a completion comes once, for an operation of this log");
        if submitted.opens_file {
            self.account(submitted.kind).finish_open(match result {
                Ok(DiskOutput::Opened(file)) => Some(file),
                _ => None,
            });
        }
        submitted.kind
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }
}
