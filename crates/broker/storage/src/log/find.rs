//! Finds the place of a cut in the last segment: the batch with its offset, and the newest batch before.
//!
//! Only sound batches tell the place. Corrupt bytes below it stay in the log until they are repaired.

use ::log::TimeEntry;
use instrument::Scale;
use protocol::{Chunks, Offset};

use super::Log;
use super::state::cut::{CutStep, Goal, Search};
use crate::batches::Stored;
use crate::corruption::Redundancy;
use crate::error::DiskError;
use crate::io::OpKind;
use crate::segment::FileOp;
use crate::verify::{CorruptRange, Step, Verified, Verifier};

const FIND_BYTES: u64 = 16 << 10;

impl Log {
    /// Whether a cut at `to` removes the newest batch of the last segment.
    pub(super) fn forgets_newest(&self, to: Offset) -> bool {
        self.segments.last().expect("there is a segment").time.uncertain_from(to).is_some()
    }

    pub(super) fn find(&mut self, to: Offset) {
        if let Some((position, span)) = self.tail.position_of(to)
            && !self.forgets_newest(to)
        {
            return self.shorten(position, to.min(span.base), None);
        }

        // The search begins near `to`, or before it if the newest remaining batch must be found too.
        let is_after_full_disk = self.cut().goal == Goal::Repair;
        let last = self.active();
        let from = last.time.uncertain_from(to).unwrap_or(to);
        let (position, bound) = last.lookup(from);
        let size = if is_after_full_disk { last.written } else { last.size };
        let verifier = Verifier::new(position..size, last.offsets());
        let search = Search { to, verifier, entry: last.index.last_offset_at(from), newest: None };

        self.cut().step = CutStep::Find(Box::new(search));
        self.read_for_search(position, bound - position);
    }

    fn read_for_search(&mut self, at: u64, bytes: u64) {
        let id = self.active().id;
        self.on_file(id, FileOp::ReadAt { at, len: bytes.max(Scale::PieceBytes.limit(FIND_BYTES)) }, OpKind::Cut);
    }

    fn search(&mut self) -> &mut Search {
        let CutStep::Find(search) = &mut self.cut().step else { unreachable!("a step of finding") };
        search
    }

    pub(super) fn found(&mut self, chunks: Chunks) {
        self.search().verifier.feed(chunks);
        loop {
            let search = self.search();
            let to = search.to;
            let newest = search.newest;
            let verified = match search.verifier.step() {
                Step::Found(verified) => verified,
                Step::Needs { at, .. } => return self.read_for_search(at, 0),
                // Compaction has removed the offsets up to the end, or their bytes are corrupt.
                Step::End => {
                    let position = search.verifier.position();
                    return self.shorten(position, to, newest);
                }
            };

            if let Some(entry) = search.entry.take()
                && !matches!(&verified, Verified::Sound(_, batch) if batch.span.last == entry)
            {
                // Either the index or the batch is wrong. A search from the start of the segment tells which.
                instrument::sometimes!("log_index_distrusted");
                self.active().index.clear();
                return self.find(to);
            }

            match verified {
                Verified::Sound(position, Stored { span, .. }) if span.last >= to => {
                    return self.shorten(position, to.min(span.base), newest);
                }
                Verified::Sound(_, Stored { span, .. }) => {
                    if newest.is_none_or(|newest| span.max_timestamp > newest.timestamp) {
                        search.newest = Some(TimeEntry { timestamp: span.max_timestamp, offset: span.last });
                    }
                    if span.end() == to {
                        let position = search.verifier.position();
                        let newest = search.newest;
                        return self.shorten(position, to, newest);
                    }
                }
                Verified::Corrupt(range) => {
                    if instrument::planted!(truncation_trusts_header) && range.header.is_some_and(|it| it.last >= to) {
                        return self.shorten(range.positions.start, to, newest);
                    }
                    self.keep_corrupt_range(&range);
                    if self.broken.is_some() {
                        return;
                    }
                }
            }
        }
    }

    fn keep_corrupt_range(&mut self, range: &CorruptRange) {
        let last = self.segments.last().expect("there is a segment");
        let error = DiskError::corrupt(last.path(&self.dir), range.positions.start, &range.flaw);
        if self.corruption.redundancy == Redundancy::Unmanaged {
            return self.break_down(
                "find the end in",
                error.path.to_string(),
                error.at,
                crate::error::again(&error.source),
            );
        }
        instrument::sometimes!("log_cut_behind_corruption");
        self.note_corrupt(last.id, &error);
    }
}
