//! [`Tail`]: the newest batches of a log in memory, so that readers at its end need no disk.

use std::collections::VecDeque;

use log::BatchSpan;
use protocol::{Chunks, Offset};

use crate::event::ReadData;
use crate::segment_id::SegmentId;

/// A smaller batch is copied, because it would keep alive the much larger buffers of the frame that it came in.
const SHARED_FROM: usize = 128 << 10;
/// What a larger one may keep alive beside its bytes: the rest of a buffer at either end.
const NEIGHBOURS: usize = 512 << 10;

#[derive(Debug)]
struct TailBatch {
    span: BatchSpan,
    segment: SegmentId,
    position: u64,
    data: Chunks,
    /// The memory that it keeps alive.
    memory: usize,
}

/// A limited number of bytes of consecutive batches, up to the last assigned one.
#[derive(Debug)]
pub(crate) struct Tail {
    batches: VecDeque<TailBatch>,
    /// Invariant: the sum of the batches' sizes.
    bytes: usize,
    bytes_max: usize,
    /// Invariant: the sum of the batches' memory.
    memory: usize,
    /// Whether the disk keeps the pieces of the batches anyway.
    is_shared: bool,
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
    pub(crate) const fn new(bytes_max: usize, is_shared: bool) -> Self {
        Self { batches: VecDeque::new(), bytes: 0, bytes_max, memory: 0, is_shared }
    }

    pub(crate) fn push(&mut self, span: BatchSpan, segment: SegmentId, position: u64, data: Chunks) {
        let (data, neighbours) = match data.len() {
            _ if self.is_shared => (data, 0),
            ..SHARED_FROM => (data.to_vec().into(), 0),
            _ => (data, NEIGHBOURS),
        };
        let memory = size_of::<TailBatch>() + data.len() + neighbours;
        self.bytes += data.len();
        self.memory += memory;
        self.batches.push_back(TailBatch { span, segment, position, data, memory });
        while self.bytes > self.bytes_max && self.batches.len() > 1 {
            self.remove(VecDeque::pop_front);
        }
    }

    /// The memory that the tail keeps alive.
    pub(crate) fn memory(&self) -> usize {
        self.memory + (self.batches.capacity() - self.batches.len()) * size_of::<TailBatch>()
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.bytes_max, self.is_shared);
    }

    /// Removes the batches above `end`, because the log now ends there.
    pub(crate) fn truncate(&mut self, end: Offset) {
        while self.batches.back().is_some_and(|newest| newest.span.end() > end) {
            self.remove(VecDeque::pop_back);
        }
    }

    /// Removes the batches below `start`, whose segments have been cleaned: their positions are others now.
    pub(crate) fn forget_below(&mut self, start: Offset) {
        while self.batches.front().is_some_and(|oldest| oldest.span.base < start) {
            self.remove(VecDeque::pop_front);
        }
    }

    fn remove(&mut self, pop: impl FnOnce(&mut VecDeque<TailBatch>) -> Option<TailBatch>) {
        let batch = pop(&mut self.batches).expect("the caller has seen it");
        self.bytes -= batch.data.len();
        self.memory -= batch.memory;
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
