//! Finds the file position at which the last segment must be truncated, and the largest timestamp before it.
//!
//! Only valid batches determine that position. Corrupt bytes before it stay in the log until they are repaired.

use ::log::TimeEntry;
use instrument::{Scale, inject};
use protocol::{Chunks, Offset};

use super::Log;
use super::state::truncate::{PositionSearch, TruncationGoal, TruncationStep};
use crate::batches::StoredBatch;
use crate::corruption::Redundancy;
use crate::error::DiskError;
use crate::io::OpKind;
use crate::segment::FileOp;
use crate::verify::{CorruptRange, Verified, Verifier, VerifierStep};

const SEARCH_READ_BYTES: u64 = 16 << 10;

impl Log {
    /// Whether truncating to `to` removes the batch with the largest timestamp from the last segment.
    pub(super) fn removes_largest_timestamp(&self, to: Offset) -> bool {
        self.segments.last().expect("there is a segment").time_index.uncertain_from(to).is_some()
    }

    /// Shortens the last segment at once if the tail cache knows the position, and otherwise starts reading the file.
    pub(super) fn find_truncation_position(&mut self, to: Offset) {
        if let Some((position, span)) = self.tail.position_of(to)
            && !self.removes_largest_timestamp(to)
        {
            return self.shorten_segment(position, to.min(span.base), None);
        }

        // The search begins near `to`, or earlier if it must also find the largest remaining timestamp.
        let is_after_full_disk = self.truncation().goal == TruncationGoal::DiscardFailedAppends;
        let last = self.active_segment();
        let from = last.time_index.uncertain_from(to).unwrap_or(to);
        let (position, bound) = last.position_bounds(from);
        let size = if is_after_full_disk { last.written_bytes } else { last.size };
        let verifier = Verifier::new(position..size, last.offsets());
        let search = PositionSearch {
            to,
            verifier,
            unconfirmed_index_entry: last.offset_index.last_offset_at(from),
            newest: None,
        };

        self.truncation().step = TruncationStep::FindPosition(Box::new(search));
        self.read_for_search(position, bound - position);
    }

    fn read_for_search(&mut self, at: u64, bytes: u64) {
        let id = self.active_segment().id;
        self.submit_file_op(
            id,
            FileOp::ReadAt { at, len: bytes.max(Scale::PieceBytes.limit(SEARCH_READ_BYTES)) },
            OpKind::Truncate,
        );
    }

    fn search(&mut self) -> &mut PositionSearch {
        let TruncationStep::FindPosition(search) = &mut self.truncation().step else {
            unreachable!("a step of finding")
        };
        search
    }

    /// Processes the bytes that were read. Then either reads more, or shortens the segment.
    pub(super) fn continue_position_search(&mut self, chunks: Chunks) {
        self.search().verifier.feed(chunks);
        loop {
            let search = self.search();
            let to = search.to;
            let newest = search.newest;
            let verified = match search.verifier.step() {
                VerifierStep::Found(verified) => verified,
                VerifierStep::NeedsBytes { at, .. } => return self.read_for_search(at, 0),
                // No batch reaches `to`, because compaction has removed the last offsets or their bytes are corrupt.
                VerifierStep::End => {
                    let position = search.verifier.position();
                    let last_batch_end = search.verifier.next_offset();
                    // A hole must not stay behind as a gap, so the log then ends before it.
                    let end = if self.active_segment().is_incomplete { last_batch_end } else { to };
                    return self.shorten_segment(position, end, newest);
                }
            };

            if let Some(indexed_last) = search.unconfirmed_index_entry.take()
                && !matches!(&verified, Verified::Valid(_, batch) if batch.span.last == indexed_last)
            {
                // Either the index entry or the batch is wrong. A search from the start of the segment needs neither.
                instrument::sometimes!("log_index_distrusted");
                self.active_segment().offset_index.clear();
                return self.find_truncation_position(to);
            }

            match verified {
                Verified::Valid(position, StoredBatch { span, .. }) if span.last >= to => {
                    // An emptied segment is not repaired. If it is corrupt, the gap before this batch may come from a
                    // raised base offset, so the log must not claim the offsets in that gap.
                    let base = self.active_segment().base;
                    let is_emptied_while_corrupt = position == 0 && self.corruption.segments.contains(&base);
                    let end = if is_emptied_while_corrupt { base } else { to.min(span.base) };
                    return self.shorten_segment(position, end, newest);
                }
                Verified::Valid(_, StoredBatch { span, .. }) => {
                    if newest.is_none_or(|newest| span.max_timestamp > newest.timestamp) {
                        search.newest = Some(TimeEntry { timestamp: span.max_timestamp, offset: span.last });
                    }
                    if span.end() == to {
                        let position = search.verifier.position();
                        let newest = search.newest;
                        return self.shorten_segment(position, to, newest);
                    }
                }
                Verified::Corrupt(range) => {
                    inject!(truncation_trusts_header if range.header.is_some_and(|it| it.last >= to), {
                        return self.shorten_segment(range.positions.start, to, newest);
                    });
                    self.keep_corrupt_range(&range);
                    if self.broken.is_some() {
                        return;
                    }
                }
            }
        }
    }

    /// Marks the segment for a repair, and lets the search continue. A log that is never repaired fails instead.
    fn keep_corrupt_range(&mut self, range: &CorruptRange) {
        let last = self.segments.last().expect("there is a segment");
        let error = DiskError::corrupt(last.path(&self.dir), range.positions.start, &range.flaw);
        if self.corruption.redundancy == Redundancy::Unmanaged {
            return self.mark_broken(
                "find the end in",
                error.path.to_string(),
                error.at,
                crate::error::clone_io_error(&error.source),
            );
        }
        instrument::sometimes!("log_cut_behind_corruption");
        self.mark_corrupt(last.id, &error);
    }
}
