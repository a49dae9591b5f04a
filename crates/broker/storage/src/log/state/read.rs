//! [`Reads`]: the reads from disk that are under way.

use std::ops::Range;

use ::log::BatchSpan;
use collections::SortedMap;
use protocol::batch::Checksum;
use protocol::{Chunks, Offset};

use crate::batches::Stored;
use crate::event::{ReadData, Ticket};
use crate::segment_id::SegmentId;
use crate::tail::Bounds;
use crate::verify::Flaw;

/// A read from disk.
#[derive(Debug)]
pub(crate) struct Read {
    pub bounds: Bounds,
    pub segment: SegmentId,
    /// The position of the next bytes.
    pub position: u64,
    /// Bytes that were read but not processed. They begin with a batch.
    pub rest: Chunks,
    pub data: ReadData,
    /// The last offset of the first batch according to the index, until the batches have confirmed it.
    pub entry: Option<Offset>,
    /// Whether an earlier attempt of this read has found a wrong index entry.
    pub has_met_wrong_entry: bool,
    /// The last batch below the requested offset. It may lack some of its bytes.
    pub skipped: Option<Stored>,
    /// The position of a batch that is served with a corrected epoch, and what was wrong.
    pub corrected: Option<(u64, Flaw)>,
    /// The offset after the last batch that was skipped or taken.
    pub behind: Option<Offset>,
    /// Whether a batch of `data` has records.
    pub has_records: bool,
    pub part: FileUse,
    /// The positions of the batches that will be sent from the file. `data` has their first bytes and their offsets.
    pub found: Range<u64>,
    /// The batch whose bytes are passing by.
    pub checking: Option<PassingBatch>,
}

#[derive(Debug)]
pub(crate) struct PassingBatch {
    pub span: BatchSpan,
    /// The position of its end.
    pub ends: u64,
    pub checksum: Checksum,
}

/// Whether the records can stay in their file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FileUse {
    /// No, the bytes are needed.
    No,
    /// No, it is not worth its cost or not possible. The records are only sent on, so fewer will do.
    Copy,
    /// Yes, if it is worth its cost.
    Maybe,
    /// Yes, up to this position at most. Their checksums are being checked.
    Checking(u64),
}

#[derive(Debug, Default)]
pub(crate) struct Reads(pub SortedMap<Ticket, Read>);

impl Reads {
    pub(crate) fn clear(&mut self) -> Vec<Ticket> {
        std::mem::take(&mut self.0).into_keys().collect()
    }

    /// Removes and returns the reads that may have seen bytes at or above `end`.
    pub(crate) fn above(&mut self, end: Offset) -> Vec<Ticket> {
        self.take(|read| read.bounds.upper > end)
    }

    /// Whether a segment is being read.
    pub(crate) fn any_of(&self, segment: SegmentId) -> bool {
        self.0.values().any(|read| read.segment == segment)
    }

    /// Removes and returns the reads of a segment.
    pub(crate) fn of(&mut self, segment: SegmentId) -> Vec<Ticket> {
        self.take(|read| read.segment == segment)
    }

    pub(crate) fn take(&mut self, which: impl Fn(&Read) -> bool) -> Vec<Ticket> {
        let taken: Vec<_> = self.0.iter().filter(|(_, read)| which(read)).map(|(ticket, _)| *ticket).collect();
        for ticket in taken.iter() {
            self.0.remove(ticket);
        }
        taken
    }
}
