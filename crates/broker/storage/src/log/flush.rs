//! Flushes. One flush runs at a time, and serves all waiting requests (group commit).
//!
//! A flush covers all offsets that were assigned when it began. It fsyncs the segments with these offsets, and writes
//! the indexes of closed segments and the producer snapshots. It then waits until the leader epoch checkpoint is
//! durable, and finally fsyncs the directory.

use std::io;

use collections::SortedMap;
use instrument::inject;
use protocol::{Chunks, Offset};
use runtime::{DiskOp, DiskOutput, DiskResult, OpenFile, OpenMode};

use super::Log;
use super::state::PendingAppend;
use super::state::flush::{Flush, FlushRequest};
use crate::checksums::SegmentChecksums;
use crate::error::{DiskError, NoRoomToSpare};
use crate::event::{LogEvent, Ticket};
use crate::io::OpKind;
use crate::names::{FileKind, FileName};
use crate::segment::{BATCH_INDEX_KINDS, FileOp, FileState, Segment};
use crate::segment_id::SegmentId;

impl Log {
    /// Makes all appends so far durable. [`LogEvent::Flushed`] follows. Requests that arrive during a flush share the
    /// next flush.
    pub fn flush(&mut self) -> Ticket {
        let ticket = self.next_ticket();
        match &self.broken {
            Some(error) => {
                let error = error.clone().into();
                self.fail_request(ticket, error);
            }
            None => self.request_flush(Some(ticket)),
        }
        ticket
    }

    /// Flushes the log, writes the indexes, and rejects all further requests. [`LogEvent::Closed`] follows.
    pub fn close(&mut self) -> Ticket {
        let ticket = self.next_ticket();
        match self.available() {
            Err(error) => self.fail_request(ticket, error),
            Ok(()) => {
                self.is_closing = true;
                self.flushes.close_ticket = Some(ticket);
                self.request_flush(None);
            }
        }
        ticket
    }

    /// The checksums of the index files that are durable, for [`Log::open_partition`].
    pub fn index_checksums(&self) -> Vec<SegmentChecksums> {
        let saved = self.segments.iter().filter(|segment| segment.are_indexes_saved && segment.size > 0);
        saved
            .map(|segment| SegmentChecksums { base: segment.base.0, size: segment.size, crc: segment.index_crcs })
            .collect()
    }

    pub(super) fn request_flush(&mut self, ticket: Option<Ticket>) {
        self.flushes.requested_offset = self.next_offset;
        self.request_flush_below(self.next_offset, ticket);
    }

    /// Requests that all offsets below `target` become durable. The request joins the running flush if that suffices.
    pub(super) fn request_flush_below(&mut self, target: Offset, ticket: Option<Ticket>) {
        let request = FlushRequest { target, ticket };
        match &mut self.flushes.current {
            Some(flush)
                // A close writes more files than an ordinary flush, so it cannot join the running one.
                if flush.target >= request.target
                    && self.flushes.close_ticket.is_none()
                    && !flush.is_outdated
                    && !flush.has_reached_dir_sync
                    && flush.epoch_version == self.epoch_checkpoint.version() =>
            {
                flush.requests.push(request);
            }
            _ => self.flushes.queued.push(request),
        }
        self.advance_flushes();
    }

    /// Moves the running flush to its next step, and starts the next flush when it has ended.
    pub(super) fn advance_flushes(&mut self) {
        loop {
            if self.broken.is_some() {
                return;
            }
            let Some(flush) = &mut self.flushes.current else {
                // A flush holds a list of segments, so segments are only removed or replaced between two flushes.
                self.advance_replacements();
                self.advance_trims();
                if !self.should_start_flush() {
                    return;
                }
                self.start_flush();
                continue;
            };
            if flush.ops_in_flight > 0 {
                return;
            }
            if flush.error.is_none() {
                // The leader epoch checkpoint must be durable first, and the directory is fsynced last.
                if !self.epoch_checkpoint.is_saved(flush.epoch_version) {
                    return self.write_epoch_checkpoint();
                }
                if !flush.has_reached_dir_sync {
                    flush.has_reached_dir_sync = true;
                    let segments = &self.segments;
                    let is_name_durable = |id: &SegmentId| {
                        segments.iter().find(|segment| segment.id == *id).is_none_or(|segment| segment.is_name_durable)
                    };
                    let has_new_files = flush.close_ticket.is_some() || !flush.segments.iter().all(is_name_durable);
                    if has_new_files {
                        inject!(segment_name_not_synced, continue);
                        flush.ops_in_flight = 1;
                        self.io.submit(DiskOp::SyncDir { path: self.dir.to_string() }, OpKind::SyncDirectory);
                        return;
                    }
                }
            }
            self.finish_flush();
        }
    }

    fn should_start_flush(&self) -> bool {
        let submitted_end = self.submitted_end();
        let has_request = self.flushes.queued.iter().any(|request| request.target <= submitted_end);

        // A truncation goes first, unless it waits for pending appends, which may themselves need the flush.
        let truncation_awaits_appends = !self.truncations.is_running() && !self.pending_appends.is_empty();
        let waits_for_truncation = self.truncations.is_requested() && !truncation_awaits_appends;
        let waits_for_replacement = self.flushes.close_ticket.is_some() && self.replacements.is_running();
        has_request && !waits_for_truncation && !waits_for_replacement
    }

    fn start_flush(&mut self) {
        // A segment whose file cannot be created yet is left to the next flush.
        let awaiting = self.segments.iter().find(|segment| matches!(segment.file_state, FileState::AwaitingFlush(_)));
        let target = awaiting.map_or(self.next_offset, |segment| segment.log_end_at_roll).min(self.submitted_end());
        let close_ticket = if target == self.next_offset { self.flushes.close_ticket.take() } else { None };
        if close_ticket.is_some() {
            self.producer_snapshots.capture_on_close(self.next_offset, &self.producers);
        }

        let mut flush = Flush {
            target,
            close_ticket,
            requests: std::mem::take(&mut self.flushes.queued),
            segments: Vec::new(),
            indexes: SortedMap::new(),
            snapshots: SortedMap::new(),
            ops_in_flight: 0,
            epoch_version: self.epoch_checkpoint.version(),
            has_reached_dir_sync: false,
            is_outdated: false,
            error: None,
        };
        self.select_files_to_flush(&mut flush);
        self.submit_flush_ops(&mut flush);
        self.flushes.current = Some(flush);
    }

    /// Lists the segments that `flush` must fsync, and the index files that it must write.
    fn select_files_to_flush(&mut self, flush: &mut Flush) {
        let active_id = self.active_segment().id;
        for segment in &mut self.segments {
            let is_closed = segment.id != active_id || flush.close_ticket.is_some();
            let needs_indexes = is_closed && !segment.are_indexes_saved;
            let is_dirty = segment.end > self.recovery_point || !segment.is_name_durable;
            // An empty segment needs no file, unless all other segments are about to be removed.
            let needs_file = !segment.lacks_file || segment.base < flush.target || self.trims.is_requested();
            let is_awaiting = matches!(segment.file_state, FileState::AwaitingFlush(_));
            if is_awaiting || !needs_file || !(needs_indexes || is_dirty) {
                continue;
            }

            flush.segments.push(segment.id);
            if needs_indexes {
                segment.time_index.finish();
                flush.indexes.extend(BATCH_INDEX_KINDS.map(|kind| ((segment.id, kind), None)));
                if segment.has_txn_index || self.aborted.print(segment.offsets()).is_some() {
                    segment.has_txn_index = true;
                    flush.indexes.insert((segment.id, FileKind::TxnIndex), None);
                }
            }
        }
    }

    fn submit_flush_ops(&mut self, flush: &mut Flush) {
        for id in flush.segments.clone() {
            flush.ops_in_flight += 1;
            self.submit_file_op(id, FileOp::Sync, OpKind::SyncSegment(id));
        }

        for (id, kind) in flush.indexes.keys().copied() {
            flush.ops_in_flight += 1;
            let dir = self.dir.clone();
            let path = self.segment_mut(id).expect("just listed").index_path(kind, &dir);
            self.io.submit(DiskOp::Open { path, mode: OpenMode::Truncate }, OpKind::WriteIndex(id, kind));
        }

        flush.snapshots = self.producer_snapshots.take_for_flush(flush.target);
        flush.ops_in_flight += flush.snapshots.len();
        for at in flush.snapshots.keys() {
            let path = FileName::new(*at, FileKind::Snapshot).path(&self.dir);
            self.io.submit(DiskOp::Open { path, mode: OpenMode::Truncate }, OpKind::WriteSnapshot(*at));
        }
    }

    fn finish_flush(&mut self) {
        let flush = self.flushes.current.take().expect("a flush under way");
        if let Some(error) = flush.error.clone() {
            return self.finish_failed_flush(flush, &error);
        }
        // The fsyncs did not cover all bytes, so the requests wait for another flush.
        if flush.is_outdated {
            self.flushes.queued.splice(..0, flush.requests);
            self.flushes.close_ticket = self.flushes.close_ticket.take().or(flush.close_ticket);
            return;
        }

        for segment in &mut self.segments {
            if flush.segments.contains(&segment.id) {
                segment.is_name_durable = true;
                segment.are_indexes_saved |= flush.indexes.contains_key(&(segment.id, FileKind::Index));
            }
        }

        // The recovery point can only pass appends that have been written.
        let last_written = self.pending_appends.iter().take_while(|pending| pending.is_written).last();
        let written_end = last_written.map_or(self.log_end_offset, |pending| pending.end);
        self.recovery_point = self.recovery_point.max(flush.target.min(written_end));
        self.create_awaiting_segments();

        let (done, later): (Vec<_>, Vec<_>) =
            flush.requests.into_iter().partition(|request| request.target <= flush.target);
        self.flushes.queued.extend(later);
        let tickets = done.iter().filter_map(|request| request.ticket).collect();
        self.events.push_back(LogEvent::Flushed { tickets, end: self.recovery_point });
        self.advance_appends();
        if let Some(ticket) = flush.close_ticket {
            self.events.push_back(LogEvent::Closed { ticket });
        }
    }

    /// Fails everything that has waited for a flush for which the disk had no space.
    fn finish_failed_flush(&mut self, flush: Flush, error: &DiskError) {
        self.producer_snapshots.put_back(flush.snapshots);

        // Appends that wait for this flush, directly or because their segment does, would otherwise never complete.
        let is_awaiting = |segment: &&Segment| matches!(segment.file_state, FileState::AwaitingFlush(_));
        let awaiting_ids: Vec<_> = self.segments.iter().filter(is_awaiting).map(|segment| segment.id).collect();
        let waits_for_flush = |pending: &PendingAppend| pending.needs_flush || awaiting_ids.contains(&pending.segment);
        if let Some(first) = self.pending_appends.iter().position(waits_for_flush) {
            self.fail_appends_from(first, error);
        }

        // A close that waited for this flush fails with it, unless another flush follows.
        let is_last_flush = self.flushes.queued.is_empty();
        let close_ticket = match flush.close_ticket {
            None if is_last_flush => self.flushes.close_ticket.take(),
            close_ticket => close_ticket,
        };
        for ticket in flush.requests.iter().filter_map(|request| request.ticket).chain(close_ticket) {
            self.fail_request(ticket, error.clone().into());
        }
        self.is_closing &= close_ticket.is_none();
    }

    /// Creates the files of the segments that no longer need to wait for earlier segments to be durable.
    fn create_awaiting_segments(&mut self) {
        let recovery_point = self.recovery_point;
        let dir = self.dir.clone();
        let is_checkpoint_ahead = self.is_checkpoint_ahead();
        for segment in &mut self.segments {
            let may_create =
                segment.log_end_at_roll <= recovery_point || !is_checkpoint_ahead && !segment.begins_after_gap();
            if let FileState::AwaitingFlush(waiting) = &mut segment.file_state
                && may_create
            {
                if waiting.is_empty() {
                    // All appends to this segment have failed, so its file is not needed yet.
                    segment.file_state = FileState::Closed;
                    continue;
                }
                segment.file_state = FileState::Opening(std::mem::take(waiting));
                self.io.submit(segment.open_op(&dir), OpKind::OpenSegment(segment.id));
            }
        }
    }

    /// Makes the running flush repeat, because the remainder of a short write was submitted after its fsyncs.
    pub(super) fn mark_flush_outdated(&mut self) {
        if let Some(flush) = &mut self.flushes.current {
            flush.is_outdated = true;
        }
    }

    pub(super) fn running_flush(&mut self) -> &mut Flush {
        self.flushes.current.as_mut().expect("a step of a flush under way")
    }

    pub(super) fn on_segment_synced(&mut self, id: SegmentId, result: DiskResult) {
        self.running_flush().ops_in_flight -= 1;
        let Err(error) = result else { return };
        inject!(close_ignores_failed_sync if self.running_flush().close_ticket.is_some(), return);
        let segment = self.segment_mut(id).expect("a segment is not dropped while a flush runs");
        // If the file could not be created for lack of space, then no fsync has failed and no data is lost.
        let lacks_file = segment.lacks_file;
        let dir = self.dir.clone();
        let path = self.segment_mut(id).map_or_else(String::new, |segment| segment.path(&dir));
        if lacks_file && error.kind() == io::ErrorKind::StorageFull {
            self.fail_flush(DiskError::new("open", path, None, error));
        } else {
            self.mark_broken("sync", path, None, error);
        }
    }

    pub(super) fn on_index_op_completed(&mut self, id: SegmentId, kind: FileKind, result: DiskResult) {
        let segment = self.segments.iter_mut().find(|segment| segment.id == id);
        let segment = segment.expect("a segment is not dropped while a flush runs");
        let path = segment.index_path(kind, &self.dir);
        let flush = self.flushes.current.as_mut().expect("a step of a flush under way");
        let file = flush.indexes.get_mut(&(id, kind)).expect("a step of an index's write");
        let serialize = || {
            let bytes = match kind {
                FileKind::TxnIndex => self.aborted.print(segment.offsets()).unwrap_or_default(),
                kind => segment.serialize_index(kind),
            };
            segment.index_crcs.update(kind, &bytes);
            bytes
        };

        match result.map(|output| next_write_op(file, output, serialize)) {
            Ok(Some(op)) => self.io.submit(op, OpKind::WriteIndex(id, kind)),
            Err(error)
                if flush.close_ticket.is_some() && kind != FileKind::TxnIndex && NoRoomToSpare::is_cause_of(&error) =>
            {
                *file = None;
                self.skip_file_on_close(path);
            }
            ended => {
                // Close the file now, because another file of this flush may be waiting for its descriptor.
                *file = None;
                self.finish_flush_file(path, ended.map(drop));
            }
        }
    }

    /// Lets the log close without a file that recovery can rebuild. The existing file is stale or partial, so it is
    /// deleted. The final fsync of the directory makes the deletion durable.
    pub(super) fn skip_file_on_close(&mut self, path: String) {
        self.io.submit(DiskOp::Remove { path }, OpKind::RemoveSkippedFile);
    }

    pub(super) fn on_skipped_file_removed(&mut self, result: DiskResult) {
        let result = match result {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        };
        self.finish_flush_file(self.dir.to_string(), result);
    }

    /// Records that one file of the running flush has been written and fsynced, or has failed.
    pub(super) fn finish_flush_file(&mut self, path: String, result: io::Result<()>) {
        match result {
            Err(error) if error.kind() != io::ErrorKind::StorageFull => self.mark_broken("write", path, None, error),
            ended => {
                self.running_flush().ops_in_flight -= 1;
                if let Err(error) = ended {
                    self.fail_flush(DiskError::new("write", path, None, error));
                }
            }
        }
    }

    pub(super) fn on_directory_synced(&mut self, result: DiskResult) {
        self.running_flush().ops_in_flight -= 1;
        if let Err(error) = result {
            self.mark_broken("sync the names in", self.dir.to_string(), None, error);
        }
    }

    /// Records that the running flush has failed for lack of space. The flush ends once its operations have completed.
    pub(super) fn fail_flush(&mut self, error: DiskError) {
        if let Some(flush) = &mut self.flushes.current {
            instrument::sometimes!("log_flush_full");
            flush.error.get_or_insert(error);
        }
    }
}

/// The next operation in writing a small file, given the `output` of the previous one: open, write `bytes`, write the
/// remainder after a short write, fsync. `None` after the fsync.
pub(super) fn next_write_op(
    file: &mut Option<OpenFile>,
    output: DiskOutput,
    bytes: impl FnOnce() -> Vec<u8>,
) -> Option<DiskOp> {
    Some(match (output, file) {
        (DiskOutput::Opened(opened), file) => {
            let bytes = bytes();
            if bytes.is_empty() {
                return Some(DiskOp::Sync { file: opened });
            }
            *file = Some(opened.clone());
            DiskOp::WriteAt { file: opened, at: 0, data: Chunks::from(bytes) }
        }
        (DiskOutput::Short { at, len, rest }, Some(file)) => {
            DiskOp::WriteAt { file: file.clone(), at: at + len, data: rest }
        }
        (DiskOutput::Written { .. }, Some(file)) => DiskOp::Sync { file: file.clone() },
        _ => return None,
    })
}
