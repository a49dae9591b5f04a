//! [`Tail`]: the newest batches of a log in memory, so that readers at its end need no disk.

use std::collections::VecDeque;

use log::BatchSpan;
use protocol::{Chunks, Offset};

use crate::event::ReadData;
use crate::segment::SegmentId;

#[derive(Debug)]
struct TailBatch {
    span: BatchSpan,
    segment: SegmentId,
    position: u64,
    /// Shared with the frame that the batch arrived in and, in the simulated world, with the page cache.
    data: Chunks,
}

/// A limited number of bytes of consecutive batches, up to the last assigned one.
#[derive(Debug)]
pub(crate) struct Tail {
    batches: VecDeque<TailBatch>,
    /// Invariant: the sum of the batches' sizes.
    bytes: usize,
    bytes_max: usize,
}

/// The bounds of a read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    pub from: Offset,
    /// Only batches that end at or below this offset are read.
    pub upper: Offset,
    pub bytes: u64,
    /// Whether the first batch may be larger than `bytes`.
    pub min_one: bool,
}

impl Bounds {
    pub(crate) const fn nothing(&self) -> ReadData {
        ReadData { records: Chunks::new(), start: self.from, end: self.from }
    }

    /// The result if compaction removed everything from the offset up to the bound.
    pub(crate) const fn passed(&self) -> ReadData {
        ReadData { records: Chunks::new(), start: self.upper, end: self.upper }
    }

    /// Whether a batch fits after `taken` bytes of others.
    pub(crate) fn takes(&self, span: &BatchSpan, taken: u64) -> bool {
        span.end() <= self.upper && (taken + u64::from(span.size) <= self.bytes || (taken == 0 && self.min_one))
    }
}

impl Tail {
    pub(crate) const fn new(bytes_max: usize) -> Self {
        Self { batches: VecDeque::new(), bytes: 0, bytes_max }
    }

    pub(crate) fn push(&mut self, span: BatchSpan, segment: SegmentId, position: u64, data: Chunks) {
        self.bytes += data.len();
        self.batches.push_back(TailBatch { span, segment, position, data });
        while self.bytes > self.bytes_max && self.batches.len() > 1 {
            let oldest = self.batches.pop_front().expect("more than one");
            self.bytes -= oldest.data.len();
        }
    }

    /// Removes the batches above `end`, because the log now ends there.
    pub(crate) fn truncate(&mut self, end: Offset) {
        while self.batches.back().is_some_and(|newest| newest.span.end() > end) {
            self.bytes -= self.batches.pop_back().map_or(0, |newest| newest.data.len());
        }
    }

    /// Removes the batches below `start`, whose segments have been cleaned: their positions are others now.
    pub(crate) fn forget_below(&mut self, start: Offset) {
        while self.batches.front().is_some_and(|oldest| oldest.span.base < start) {
            self.bytes -= self.batches.pop_front().map_or(0, |oldest| oldest.data.len());
        }
    }

    /// The index of the batch that contains `offset`, or of the first one after it; `None` if the batch may lie before
    /// the tail.
    fn find(&self, offset: Offset) -> Option<usize> {
        let first = self.batches.front()?;
        // Most readers are at the last batch or behind it.
        let behind = self.batches.iter().rev().take(2).position(|batch| batch.span.last < offset);
        (first.span.base <= offset).then(|| match behind {
            Some(behind) => self.batches.len() - behind,
            None => self.batches.partition_point(|batch| batch.span.last < offset),
        })
    }

    /// Reads batches; `None` if they must be read from disk.
    pub(crate) fn read(&self, bounds: &Bounds) -> Option<ReadData> {
        let mut data = bounds.nothing();
        let first = self.find(bounds.from)?;
        let segment = self.batches.get(first)?.segment;
        for batch in self.batches.range(first..) {
            if data.records.is_empty() && batch.span.base >= bounds.upper {
                return Some(bounds.passed());
            }
            if batch.segment != segment || !bounds.takes(&batch.span, data.records.len() as u64) {
                break;
            }
            if data.records.is_empty() {
                data.start = batch.span.base;
            }
            data.end = batch.span.end();
            data.records.append(batch.data.clone());
        }
        Some(data)
    }

    /// The position and the facts of the batch that contains `offset`, or of the first one after it.
    pub(crate) fn position_of(&self, offset: Offset) -> Option<(u64, BatchSpan)> {
        self.batches.get(self.find(offset)?).map(|batch| (batch.position, batch.span))
    }
}
