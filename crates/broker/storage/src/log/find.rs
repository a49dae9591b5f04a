//! Finds the place of a cut in the last segment: the batch with its offset, and the newest batch before.

use std::io;

use ::log::{BadBatch, TimeEntry};
use instrument::Scale;
use protocol::{Chunks, Offset};

use super::Log;
use super::cut::last_written;
use super::state::cut::{CutStep, Goal};
use crate::batches::peek;
use crate::io::OpKind;
use crate::segment::FileOp;
use crate::segment_id::SegmentId;

const FIND_BYTES: u64 = 16 << 10;

impl Log {
    /// Whether a cut at `to` removes the newest batch of the last segment.
    pub(super) fn forgets_newest(&self, to: Offset) -> bool {
        self.segments.last().expect("there is a segment").time.uncertain_from(to).is_some()
    }

    /// Where the search for a cut at `to` begins: near `to`, or before it if the newest remaining batch must be found
    /// too.
    fn find_from(&self, to: Offset) -> SearchStart {
        let last = self.segments.last().expect("there is a segment");
        let from = last.time.uncertain_from(to).unwrap_or(to);
        let (position, bound) = last.lookup(from);
        SearchStart { from, position, bound }
    }

    pub(super) fn find(&mut self, id: SegmentId, to: Offset) {
        if let Some((position, span)) = self.tail.position_of(to)
            && !self.forgets_newest(to)
        {
            return self.shorten(position, to.min(span.base), None);
        }
        let SearchStart { position, bound, .. } = self.find_from(to);
        self.cut().step = CutStep::Find { position, rest: Chunks::new(), newest: None };
        self.on_file(
            id,
            FileOp::ReadAt { at: position, len: (bound - position).max(Scale::PieceBytes.limit(FIND_BYTES)) },
            OpKind::Cut,
        );
    }

    pub(super) fn found(&mut self, chunks: Chunks) {
        let (to, limit) = match self.cut().goal {
            Goal::Truncate(to) => (to, u64::MAX),
            Goal::Repair => (self.log_end_offset, last_written(&self.segments)),
            Goal::Reset(_) => unreachable!("an emptied log has no batch to find"),
        };
        // A repair knows where its log ends, and reads only to find the newest timestamp. It must not remove records,
        // whatever a corrupt header says.
        let is_repair = self.cut().goal == Goal::Repair;
        let CutStep::Find { position, rest, newest } = &mut self.cut().step else { unreachable!("a step of finding") };
        let mut position = *position;
        let mut rest = std::mem::take(rest);
        let mut newest = *newest;
        let SearchStart { from, position: indexed, .. } = self.find_from(to);
        let exhausted = chunks.is_empty();
        rest.append(chunks);
        let size = self.segments.last().expect("there is a segment").size;
        while position < limit.min(size) {
            let span = match peek(&rest, size - position) {
                Ok(Some(span)) => Ok(span),
                Ok(None) => break,
                Err(bad) => Err(bad),
            };
            match span {
                Ok(span) if span.base > from && position == indexed && position > 0 => {
                    let bad = BadBatch::Offsets { base: span.base, last: span.last, expected: from };
                    return self.not_found(position, bad);
                }
                Ok(span) if span.last >= to && !is_repair => return self.shorten(position, to.min(span.base), newest),
                Ok(span) if u64::from(span.size) <= rest.len() as u64 => {
                    rest.advance(span.size as usize);
                    position += u64::from(span.size);
                    if span.last < to && newest.is_none_or(|newest| span.max_timestamp > newest.timestamp) {
                        newest = Some(TimeEntry { timestamp: span.max_timestamp, offset: span.last });
                    }
                }
                Ok(_) => break,
                Err(bad) => return self.not_found(position, bad),
            }
        }
        if exhausted || position >= limit {
            // Compaction removed the offsets up to the end.
            return self.shorten(if is_repair { limit } else { position }, to, newest);
        }
        let at = position + rest.len() as u64;
        self.cut().step = CutStep::Find { position, rest, newest };
        let id = self.segments.last().expect("there is a segment").id;
        self.on_file(id, FileOp::ReadAt { at, len: Scale::PieceBytes.limit(FIND_BYTES) }, OpKind::Cut);
    }

    /// There is no batch at an expected position: the index is wrong, or the segment is damaged.
    fn not_found(&mut self, position: u64, bad: BadBatch) {
        let last = self.active();
        let id = last.id;
        if last.index.last().is_some() {
            instrument::sometimes!("log_index_distrusted");
            last.index.clear();
            self.cut().step = CutStep::Find { position: 0, rest: Chunks::new(), newest: None };
            return self.on_file(id, FileOp::ReadAt { at: 0, len: Scale::PieceBytes.limit(FIND_BYTES) }, OpKind::Cut);
        }
        let error = io::Error::new(io::ErrorKind::InvalidData, bad.to_string());
        let path = self.segments.last().expect("there is a segment").path(&self.dir);
        self.break_down("find the end in", path, Some(position), error);
    }
}

/// Where the search for a cut begins.
struct SearchStart {
    from: Offset,
    /// The start of a batch at or before `from`.
    position: u64,
    /// A position at or behind the start of the batch that contains `from`.
    bound: u64,
}
