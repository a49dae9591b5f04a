//! What a log remembers of its operations under way: appends, cuts, flushes, reads, the removal and replacement of
//! segments, and writes of other files.

pub(crate) mod cut;
pub(crate) mod epochs;
pub(crate) mod flush;
pub(crate) mod producers;
pub(crate) mod read;
pub(crate) mod replace;
pub(crate) mod trim;

use ::log::BatchSpan;
use protocol::{Chunks, Offset};

use crate::event::Ticket;
use crate::segment_id::SegmentId;

/// An append that has not completed.
#[derive(Debug)]
pub(crate) struct Pending {
    pub ticket: Ticket,
    pub segment: SegmentId,
    /// The first offset, which was the log's next offset.
    pub base: Offset,
    /// The log's next offset after the append.
    pub end: Offset,
    /// The start and end of its bytes in the segment.
    pub from: u64,
    pub to: u64,
    pub batches: Vec<BatchSpan>,
    /// Its bytes, until they are submitted.
    pub data: Chunks,
    pub written: bool,
    /// Whether it completes only when it is durable.
    pub flush: bool,
}
