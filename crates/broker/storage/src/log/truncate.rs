//! Truncation of a log. The same steps also empty a log, and discard the appends that failed on a full disk.
//!
//! 1. Wait for the pending appends and for the running flush.
//! 2. Delete the producer snapshots above the truncation offset.
//! 3. Remove the segments above that offset, the last one first. Each removal is durable before the next begins, so
//!    that a power failure leaves no offset gap.
//! 4. Shorten and fsync the last remaining segment.
//! 5. Write the leader epoch checkpoint, and rebuild the producer state.
//!
//! The next append is only accepted afterwards, so that old and new bytes can never mix.

use std::io;

use ::log::{AbortedTransactions, ProducerStates, TimeEntry};
use instrument::inject;
use protocol::Offset;
use runtime::{DiskOp, DiskOutput, DiskResult};

use super::Log;
use super::state::truncate::{Truncation, TruncationGoal, TruncationStep};
use crate::error::LogError;
use crate::event::{LogEvent, Ticket};
use crate::io::OpKind;
use crate::names::{COMPANION_KINDS, FileKind, FileName, Suffix};
use crate::segment::{FileOp, FileState, Segment};

impl Log {
    /// Truncates the log so that it ends at `to`, or at the base offset of the batch that contains `to`.
    /// [`LogEvent::Truncated`] follows when the truncation is durable. Leader epochs that begin at `to` or later are
    /// removed even if the log ends before `to` (KAFKA-10706). If `to` is below the first segment, the log is emptied
    /// and begins at `to`.
    ///
    /// Meanwhile appends are rejected, and reads above `to` fail with [`LogError::Truncated`].
    pub fn truncate(&mut self, to: Offset) -> Ticket {
        let ticket = self.next_ticket();
        self.request_truncation_to(to, ticket)
    }

    pub(super) fn request_truncation_to(&mut self, to: Offset, ticket: Ticket) -> Ticket {
        self.request_truncation(TruncationGoal::Truncate(to), to, ticket)
    }

    /// Empties the log, which then begins at `start`. [`LogEvent::Truncated`] follows when that is durable.
    pub fn reset(&mut self, start: Offset) -> Ticket {
        let ticket = self.next_ticket();
        self.request_truncation(TruncationGoal::Reset(start), Offset(-1), ticket)
    }

    /// Whether an operation is stalled on a full disk, and needs [`Self::retry`].
    pub const fn waits_for_room(&self) -> bool {
        self.truncations.waits_for_room
    }

    /// Retries an operation that is stalled on a full disk, and returns whether there was one. The owner must call this
    /// periodically.
    pub fn retry(&mut self) -> bool {
        self.close_idle_segments();
        let was_stalled = std::mem::take(&mut self.truncations.waits_for_room) && self.broken.is_none();
        if was_stalled {
            instrument::sometimes!("log_begins_anew_full");
            let id = self.segments.last().expect("there is a segment").id;
            self.submit_file_op(id, FileOp::Sync, OpKind::Truncate);
        }
        was_stalled
    }

    fn request_truncation(&mut self, goal: TruncationGoal, readable_end: Offset, ticket: Ticket) -> Ticket {
        assert!(
            matches!(goal, TruncationGoal::Truncate(Offset(0..)) | TruncationGoal::Reset(Offset(0..))),
            "cut at a negative offset: {goal:?}"
        );
        if let Some(error) = &self.broken {
            let error = error.clone().into();
            self.fail_request(ticket, error);
            return ticket;
        }
        if self.is_closing {
            self.fail_request(ticket, LogError::Busy("closed"));
            return ticket;
        }

        for read in self.reads.remove_above(readable_end) {
            instrument::sometimes!("log_read_superseded");
            self.fail_request(read, LogError::Truncated);
        }
        self.truncations.queued.push_back((goal, Some(ticket)));
        self.advance();
        ticket
    }

    /// Queues a truncation to the last completed append. After appends have failed for lack of space, the segments,
    /// index entries and leader epochs in memory may be ahead of the files.
    pub(super) fn discard_failed_appends(&mut self) {
        if !self.truncations.queued.iter().any(|requested| requested.0 == TruncationGoal::DiscardFailedAppends) {
            self.truncations.queued.push_front((TruncationGoal::DiscardFailedAppends, None));
        }
    }

    /// Continues a truncation that waits for the leader epoch checkpoint, or starts the next truncation.
    pub(super) fn advance_truncations(&mut self) {
        loop {
            if let Some(truncation) = &self.truncations.current {
                // The truncation also continues if the checkpoint could not be written for lack of space. Recovery
                // removes stale entries from it.
                let has_write_ended =
                    |version| self.epoch_checkpoint.is_saved(version) || !self.epoch_checkpoint.is_writing();
                match truncation.step {
                    TruncationStep::WriteEpochs(version) if has_write_ended(version) => self.truncate_producer_state(),
                    TruncationStep::ClearEpochs(version) if has_write_ended(version) => self.remove_last_segment(),
                    _ => return,
                }
                continue;
            }

            // A file that is being created for a failed append must exist before it can be removed.
            let is_opening = self.segments.iter().any(|segment| matches!(segment.file_state, FileState::Opening(_)));
            let is_writing = !self.pending_appends.is_empty() || self.is_append_in_flight || self.flushes.is_running();
            let is_renaming = self.trims.is_running() || self.replacements.is_running();
            if is_opening || is_writing || is_renaming || self.broken.is_some() {
                return;
            }

            let Some((goal, ticket)) = self.truncations.queued.pop_front() else { return };
            let goal = match goal {
                TruncationGoal::Truncate(to) if to < self.segments[0].base => TruncationGoal::Reset(to),
                goal => goal,
            };
            self.truncations.current =
                Some(Truncation { goal, ticket, from: self.log_end_offset, step: TruncationStep::RenameSegment });
            self.remove_snapshots();
        }
    }

    /// The running truncation.
    pub(super) fn truncation(&mut self) -> &mut Truncation {
        self.truncations.current.as_mut().expect("a cut under way")
    }

    /// Deletes the producer snapshots above the truncation offset, and then continues with the segments.
    fn remove_snapshots(&mut self) {
        let mut keep = match self.truncation().goal {
            TruncationGoal::Truncate(to) => to,
            TruncationGoal::DiscardFailedAppends => self.log_end_offset,
            TruncationGoal::Reset(_) => Offset::NONE,
        };
        inject!(snapshots_survive_truncation if keep != Offset::NONE, keep = keep.max(self.log_end_offset));
        let obsolete = self.producer_snapshots.truncate(keep);
        if obsolete.is_empty() {
            return self.truncate_last_segment();
        }
        self.truncation().step = TruncationStep::RemoveSnapshots(obsolete.len());
        for at in obsolete {
            let path = FileName::new(at, FileKind::Snapshot).path(&self.dir);
            self.io.submit(DiskOp::Remove { path }, OpKind::Truncate);
        }
    }

    /// Updates the producer state to match the truncated log. This is the last step of a truncation.
    fn truncate_producer_state(&mut self) {
        let goal = self.truncation().goal;
        match goal {
            // The producer state was already reverted when the appends failed.
            TruncationGoal::DiscardFailedAppends => {}
            TruncationGoal::Reset(_) => {
                self.producers = ProducerStates::new();
                self.aborted = AbortedTransactions::new();
                self.corruption.undecided_offsets = None;
            }
            TruncationGoal::Truncate(_) if self.producers.end() <= self.log_end_offset => {}
            TruncationGoal::Truncate(_) => {
                inject!(truncate_keeps_state, return self.finish_truncation());
                return self.rebuild_producers();
            }
        }
        self.finish_truncation();
    }

    /// Removes the last segment if it lies entirely above the truncation offset, and otherwise shortens it.
    fn truncate_last_segment(&mut self) {
        let last = self.segments.last().expect("there is a segment");
        let base = last.base;
        let end = last.end;
        let lacks_file = last.lacks_file;
        let is_incomplete = last.is_incomplete;
        let must_remove = match self.truncation().goal {
            TruncationGoal::Truncate(to) => base > to,
            TruncationGoal::DiscardFailedAppends => base > self.log_end_offset,
            TruncationGoal::Reset(_) => true,
        };

        // If the log becomes empty, its leader epochs are cleared before the only segment is removed.
        if must_remove && self.segments.len() == 1 {
            if self.epochs.clear() {
                self.epoch_checkpoint.mark_changed();
            }
            self.truncation().step = TruncationStep::ClearEpochs(self.epoch_checkpoint.version());
            return self.write_epoch_checkpoint();
        }
        if must_remove {
            return self.remove_last_segment();
        }

        let goal = self.truncation().goal;
        match goal {
            TruncationGoal::DiscardFailedAppends if lacks_file => {
                self.on_segment_shortened(0, end.min(self.log_end_offset), None)
            }
            TruncationGoal::DiscardFailedAppends
                if self.log_end_offset > base && self.removes_largest_timestamp(self.log_end_offset) =>
            {
                self.find_truncation_position(self.log_end_offset);
            }
            TruncationGoal::DiscardFailedAppends => {
                let written_bytes = self.active_segment().written_bytes;
                self.shorten_segment(written_bytes, self.log_end_offset, None);
            }
            TruncationGoal::Truncate(to) if to >= end && !is_incomplete => self.truncate_epochs(to),
            TruncationGoal::Truncate(to) if to <= base => self.shorten_segment(0, base, None),
            TruncationGoal::Truncate(to) => self.find_truncation_position(to),
            TruncationGoal::Reset(_) => unreachable!("every segment is dropped"),
        }
    }

    fn remove_last_segment(&mut self) {
        let last = self.segments.last().expect("there is a segment");
        if last.lacks_file && matches!(last.file_state, FileState::Closed) {
            return self.on_last_segment_removed();
        }
        let log = FileName::new(last.base, FileKind::Log);
        let from = log.path(&self.dir);
        let to = match self.reserve_backup(0, log.base) {
            Some(backup) => backup.path(&self.dir),
            None => log.with_suffix(Suffix::Deleted).path(&self.dir),
        };
        self.truncation().step = TruncationStep::RenameSegment;
        self.io.submit(DiskOp::Rename { from, to }, OpKind::Truncate);
    }

    /// Shortens the last segment's file to `position` and fsyncs it. The log then ends at the offset `end`.
    pub(super) fn shorten_segment_file(&mut self, position: u64, end: Offset, newest: Option<TimeEntry>) {
        self.truncation().step = TruncationStep::ShortenSegment { ops_left: 2, position, end, newest };
        let id = self.segments.last().expect("there is a segment").id;
        self.submit_file_op(id, FileOp::SetLen(position), OpKind::Truncate);
        self.submit_file_op(id, FileOp::Sync, OpKind::Truncate);
    }

    /// Updates the state in memory after the last segment's file was shortened.
    fn on_segment_shortened(&mut self, position: u64, end: Offset, newest: Option<TimeEntry>) {
        let segment = self.active_segment();
        segment.size = position;
        segment.written_bytes = position;
        segment.is_incomplete = false;
        segment.end = end;
        segment.offset_index.truncate(position);
        segment.time_index.truncate(end);
        restore_largest_timestamp(segment, newest);
        segment.are_indexes_saved = false;
        if position == 0 {
            segment.first_batch_timestamp = None;
            let base = segment.base;
            self.unmark_corrupt(base);
        }

        // An epoch that begins exactly at `end` survives failed appends, because this replica may still be its leader.
        let keeps_epoch_at_end = self.truncation().goal == TruncationGoal::DiscardFailedAppends;
        let first_removed = if keeps_epoch_at_end { end.plus(1) } else { end };
        self.set_log_end(end);
        self.truncate_epochs(first_removed);
    }

    fn set_log_end(&mut self, end: Offset) {
        self.tail.truncate(end);
        self.aborted.truncate(end);
        self.log_end_offset = end;
        self.next_offset = end;
        self.recovery_point = self.recovery_point.min(end);
        self.log_start_offset = self.log_start_offset.min(end);
        self.flushes.truncate(end);
    }

    /// Removes the leader epochs that begin at the offset `from` or later, and writes the checkpoint.
    fn truncate_epochs(&mut self, from: Offset) {
        let last_led_epoch = self.epoch_checkpoint.last_led_epoch();
        let latest = self.epochs.latest();
        let mut changed = self.epochs.truncate_from_end(from);
        if let (TruncationGoal::DiscardFailedAppends, Some(latest)) = (self.truncation().goal, latest)
            && changed
            && last_led_epoch == Some(latest.epoch)
        {
            // This replica is the leader in the removed epoch, although none of its appends has succeeded. The epoch
            // stays, and begins at the new log end offset.
            changed |= self.epochs.assign(latest.epoch, self.log_end_offset);
        }

        if changed {
            self.epoch_checkpoint.mark_changed();
        }
        self.truncation().step = TruncationStep::WriteEpochs(self.epoch_checkpoint.version());
        self.write_epoch_checkpoint();
    }

    /// Continues the truncation after the files of the last segment have been deleted.
    fn on_last_segment_removed(&mut self) {
        let removed = self.segments.pop().expect("there is a segment");
        self.unmark_corrupt(removed.base);
        let goal = self.truncation().goal;
        match goal {
            TruncationGoal::Reset(start) if self.segments.is_empty() => {
                // The log is now empty, so create its new first segment.
                let id = self.next_segment_id();
                let mut segment = Segment::new(id, start);
                segment.file_state = FileState::Opening(vec![(FileOp::Sync, OpKind::Truncate)]);
                let op = segment.open_op(&self.dir);
                self.segments.push(segment);
                self.truncation().step = TruncationStep::CreateSegment;
                self.io.submit(op, OpKind::OpenSegment(id));
            }
            _ => {
                self.set_log_end(self.log_end_offset.min(removed.base));
                self.truncate_last_segment();
            }
        }
    }

    pub(super) fn on_truncation_op_completed(&mut self, result: DiskResult) {
        match (result, &self.truncation().step) {
            (result, TruncationStep::BackUpTail(_)) => self.continue_tail_backup(result),
            (Ok(output), _) => self.continue_truncation(output),
            (Err(error), TruncationStep::RenameSegment | TruncationStep::RemoveSnapshots(_))
                if error.kind() == io::ErrorKind::NotFound =>
            {
                self.continue_truncation(DiskOutput::Done);
            }
            // The segment is already durably renamed, and recovery deletes its leftover files.
            (Err(_), TruncationStep::RemoveSegmentFiles(_)) => self.continue_truncation(DiskOutput::Done),
            (Err(error), TruncationStep::CreateSegment) if error.kind() == io::ErrorKind::StorageFull => {
                self.truncations.waits_for_room = true;
            }
            (Err(error), TruncationStep::RebuildProducers(_)) => self.on_rebuild_error(error),
            (Err(error), _) => self.fail_truncation(error),
        }
    }

    /// Takes the log out of service, with an error that names the current step of the truncation.
    fn fail_truncation(&mut self, error: io::Error) {
        let dir = self.dir.to_string();
        let segment_path = self.segments.last().expect("there is a segment").path(&dir);
        let (what, path, position) = match &self.truncation().step {
            TruncationStep::RemoveSnapshots(_) => ("remove a snapshot in", dir, None),
            TruncationStep::RenameSegment => ("rename", segment_path, None),
            TruncationStep::FindPosition(search) => ("read", segment_path, Some(search.verifier.position())),
            TruncationStep::ShortenSegment { position, .. } => ("cut", segment_path, Some(*position)),
            TruncationStep::CreateSegment => ("create", segment_path, None),
            _ => ("sync the names in", dir, None),
        };
        self.mark_broken(what, path, position, error);
    }

    /// Advances the truncation after one of its disk operations has succeeded.
    fn continue_truncation(&mut self, output: DiskOutput) {
        let dir = self.dir.clone();
        let base = self.active_segment().base;
        match &mut self.truncation().step {
            TruncationStep::RemoveSnapshots(ops_left) => {
                *ops_left -= 1;
                if *ops_left == 0 {
                    self.truncation().step = TruncationStep::SyncSnapshotRemoval;
                    self.io.submit(DiskOp::SyncDir { path: dir.to_string() }, OpKind::Truncate);
                }
            }
            TruncationStep::SyncSnapshotRemoval => self.truncate_last_segment(),
            TruncationStep::RebuildProducers(_) => self.continue_rebuild(output),
            TruncationStep::RenameSegment => {
                self.truncation().step = TruncationStep::SyncRename;
                self.io.submit(DiskOp::SyncDir { path: dir.to_string() }, OpKind::Truncate);
            }
            TruncationStep::SyncRename => {
                self.truncation().step = TruncationStep::RemoveSegmentFiles(1 + COMPANION_KINDS.len());
                let log = FileName::new(base, FileKind::Log).with_suffix(Suffix::Deleted);
                for file in std::iter::once(log).chain(COMPANION_KINDS.map(|kind| FileName::new(base, kind))) {
                    self.io.submit(DiskOp::Remove { path: file.path(&dir) }, OpKind::Truncate);
                }
            }
            TruncationStep::RemoveSegmentFiles(ops_left) => {
                *ops_left -= 1;
                if *ops_left == 0 {
                    self.on_last_segment_removed();
                }
            }
            TruncationStep::FindPosition(_) => match output {
                DiskOutput::Read(chunks) => self.continue_position_search(chunks),
                other => unreachable!("a disk completed ReadAt with {other:?}"),
            },
            TruncationStep::ShortenSegment { ops_left, position, end, newest } => {
                *ops_left -= 1;
                let ops_left = *ops_left;
                let position = *position;
                let end = *end;
                let newest = *newest;
                if ops_left == 0 {
                    self.on_segment_shortened(position, end, newest);
                }
            }
            &mut TruncationStep::SyncBackupName { position, end, newest } => {
                self.shorten_segment_file(position, end, newest);
            }
            TruncationStep::CreateSegment => {
                self.truncation().step = TruncationStep::SyncCreation;
                self.io.submit(DiskOp::SyncDir { path: dir.to_string() }, OpKind::Truncate);
            }
            TruncationStep::SyncCreation => {
                let segment = self.active_segment();
                segment.is_name_durable = true;
                let start = segment.base;
                self.set_log_end(start);
                self.log_start_offset = start;
                self.log_end_offset = start;
                self.next_offset = start;
                self.recovery_point = start;
                self.truncate_producer_state();
            }
            TruncationStep::BackUpTail(_) | TruncationStep::ClearEpochs(_) | TruncationStep::WriteEpochs(_) => {
                unreachable!("backups and leader epochs have completions of their own")
            }
        }
    }

    pub(super) fn finish_truncation(&mut self) {
        let truncation = self.truncations.current.take().expect("a cut under way");
        self.truncations.completed_count += 1;
        self.truncations.with_backup.retain(|ticket| Some(*ticket) != truncation.ticket);
        instrument::sometimes!("log_cut");
        self.events.push_back(LogEvent::Truncated {
            ticket: truncation.ticket,
            from: truncation.from,
            end: self.log_end_offset,
        });
    }
}

/// Adds the largest remaining timestamp to the time index of a truncated segment, if the search had to find it.
fn restore_largest_timestamp(segment: &mut Segment, newest: Option<TimeEntry>) {
    let Some(newest) = newest else { return };
    inject!(newest_from_index_after_cut, return);
    segment.time_index.note(newest.offset, newest.timestamp, false);
}
