//! Flushes. One runs at a time and serves all waiting requests (group commit).
//!
//! A flush covers all offsets that were assigned when it began. It fsyncs the segments with these offsets, writes and
//! fsyncs the indexes of the finished ones, waits until the leader epochs are on disk, and then fsyncs the directory.

use std::io;

use collections::SortedMap;
use protocol::{Chunks, Offset};
use runtime::{DiskOp, DiskOutput, DiskResult, OpenFile, OpenMode};

use super::Log;
use super::state::Pending;
use super::state::flush::{Flush, FlushRequest};
use crate::checksums::SegmentChecksums;
use crate::error::{DiskError, NoRoomToSpare};
use crate::event::{LogEvent, Ticket};
use crate::io::OpKind;
use crate::names::{FileName, Kind};
use crate::segment::{FileOp, INDEXES, Segment, Slot};
use crate::segment_id::SegmentId;

impl Log {
    /// Makes everything assigned so far durable. [`LogEvent::Flushed`] follows. Requests during a flush share the next
    /// one.
    pub fn flush(&mut self) -> Ticket {
        let ticket = self.ticket();
        match &self.broken {
            Some(error) => {
                let error = error.clone().into();
                self.fail(ticket, error);
            }
            None => self.request_flush(Some(ticket)),
        }
        ticket
    }

    /// Flushes the log, writes the indexes, and refuses all further requests. [`LogEvent::Closed`] follows.
    pub fn close(&mut self) -> Ticket {
        let ticket = self.ticket();
        match self.available() {
            Err(error) => self.fail(ticket, error),
            Ok(()) => {
                self.closing = true;
                self.flushes.seal = Some(ticket);
                self.request_flush(None);
            }
        }
        ticket
    }

    /// The checksums of the index files that are durable, for [`Log::open_partition`].
    pub fn index_checksums(&self) -> Vec<SegmentChecksums> {
        let saved = self.segments.iter().filter(|segment| segment.index_saved && segment.size > 0);
        saved.map(|segment| SegmentChecksums { base: segment.base.0, size: segment.size, crc: segment.crc }).collect()
    }

    pub(super) fn request_flush(&mut self, ticket: Option<Ticket>) {
        self.flushes.requested = self.next_offset;
        self.request_flush_below(self.next_offset, ticket);
    }

    pub(super) fn request_flush_below(&mut self, target: Offset, ticket: Option<Ticket>) {
        let requested = FlushRequest { target, ticket };
        match &mut self.flushes.current {
            Some(flush)
                // The flush that closes the log writes more than the one under way, so the request cannot join that
                // one.
                if flush.target >= requested.target
                    && self.flushes.seal.is_none()
                    && !flush.outrun
                    && !flush.naming
                    && flush.epochs == self.epoch_file.version() =>
            {
                flush.queued.push(requested);
            }
            _ => self.flushes.queued.push(requested),
        }
        self.progress_flushes();
    }

    pub(super) fn progress_flushes(&mut self) {
        loop {
            if self.broken.is_some() {
                return;
            }
            let Some(flush) = &mut self.flushes.current else {
                // A flush has a list of segments, so they are only removed or replaced between two flushes.
                self.progress_replacements();
                self.progress_trims();
                let end = self.submitted_end();
                let wanted = self.flushes.queued.iter().any(|requested| requested.target <= end);
                let allowed = !self.cuts.any() || (!self.cuts.is_running() && !self.pending.is_empty());
                let allowed = allowed && !(self.flushes.seal.is_some() && self.replacements.is_running());
                if !wanted || !allowed {
                    return;
                }
                self.start_flush();
                continue;
            };
            if flush.under_way > 0 {
                return;
            }
            if flush.failed.is_none() {
                if !self.epoch_file.is_saved(flush.epochs) {
                    return self.write_epochs();
                }
                if !flush.naming {
                    flush.naming = true;
                    let segments = &self.segments;
                    let named = |id: &SegmentId| {
                        segments.iter().find(|segment| segment.id == *id).is_none_or(|segment| segment.named)
                    };
                    let has_new_names = flush.seal.is_some() || !flush.segments.iter().all(named);
                    if has_new_names && !instrument::planted!(segment_name_not_synced) {
                        flush.under_way = 1;
                        self.io.submit(DiskOp::SyncDir { path: self.dir.to_string() }, OpKind::Named);
                        return;
                    }
                }
            }
            self.finish_flush();
        }
    }

    fn start_flush(&mut self) {
        // A segment that waits for the earlier ones to be durable is left to the next flush.
        let held = self.segments.iter().find(|segment| matches!(segment.slot, Slot::Held(_)));
        let target = held.map_or(self.next_offset, |segment| segment.after).min(self.submitted_end());
        let seal = if target == self.next_offset { self.flushes.seal.take() } else { None };
        if seal.is_some() {
            self.snapshots.take_last(self.next_offset, &self.producers);
        }
        let last = self.segments.last().expect("there is a segment").id;
        let mut flush = Flush {
            target,
            seal,
            queued: std::mem::take(&mut self.flushes.queued),
            segments: Vec::new(),
            indexes: SortedMap::new(),
            snapshots: SortedMap::new(),
            under_way: 0,
            epochs: self.epoch_file.version(),
            naming: false,
            outrun: false,
            failed: None,
        };
        for segment in &mut self.segments {
            let finished = segment.id != last || seal.is_some();
            let index = finished && !segment.index_saved;
            let dirty = segment.end > self.recovery_point || !segment.named;
            // A segment without bytes does not need a file, unless it will be the only one left.
            let there = !segment.new || segment.base < target || self.trims.wanted();
            if matches!(segment.slot, Slot::Held(_)) || !there || !(index || dirty) {
                continue;
            }
            flush.segments.push(segment.id);
            if index {
                segment.time.finish();
                flush.indexes.extend(INDEXES.map(|kind| ((segment.id, kind), None)));
                if segment.has_aborted || self.aborted.print(segment.offsets()).is_some() {
                    segment.has_aborted = true;
                    flush.indexes.insert((segment.id, Kind::TxnIndex), None);
                }
            }
        }
        for id in flush.segments.clone() {
            flush.under_way += 1;
            self.on_file(id, FileOp::Sync, OpKind::Synced(id));
        }
        for (id, kind) in flush.indexes.keys().copied() {
            flush.under_way += 1;
            let dir = self.dir.clone();
            let path = self.segment(id).expect("just listed").index_path(kind, &dir);
            self.io.submit(DiskOp::Open { path, mode: OpenMode::Truncate }, OpKind::Index(id, kind));
        }
        flush.snapshots = self.snapshots.take_writes(target);
        flush.under_way += flush.snapshots.len();
        for at in flush.snapshots.keys() {
            let path = FileName::new(*at, Kind::Snapshot).path(&self.dir);
            self.io.submit(DiskOp::Open { path, mode: OpenMode::Truncate }, OpKind::Snapshot(*at));
        }
        self.flushes.current = Some(flush);
    }

    fn finish_flush(&mut self) {
        let flush = self.flushes.current.take().expect("a flush under way");
        if let Some(error) = flush.failed {
            self.snapshots.not_written(flush.snapshots);
            // Appends to a segment that waited for this flush would never complete.
            let held = |segment: &Segment| matches!(segment.slot, Slot::Held(_));
            let held: Vec<_> = self.segments.iter().filter(|it| held(it)).map(|segment| segment.id).collect();
            let waits = |pending: &Pending| pending.flush || held.contains(&pending.segment);
            if let Some(first) = self.pending.iter().position(waits) {
                self.append_failed(first, &error);
            }
            // A close that waited for this flush fails with it, unless another flush follows.
            let is_last = self.flushes.queued.is_empty();
            let seal = match flush.seal {
                None if is_last => self.flushes.seal.take(),
                seal => seal,
            };
            for ticket in flush.queued.iter().filter_map(|requested| requested.ticket).chain(seal) {
                self.fail(ticket, error.clone().into());
            }
            self.closing &= seal.is_none();
            return;
        }
        let target = flush.target;
        if flush.outrun {
            self.flushes.queued.splice(..0, flush.queued);
            self.flushes.seal = self.flushes.seal.take().or(flush.seal);
            return;
        }
        for segment in &mut self.segments {
            if flush.segments.contains(&segment.id) {
                segment.named = true;
                segment.index_saved |= flush.indexes.contains_key(&(segment.id, Kind::Index));
            }
        }
        let written = self.pending.iter().take_while(|pending| pending.written).last();
        let written = written.map_or(self.log_end_offset, |pending| pending.end);
        self.recovery_point = self.recovery_point.max(flush.target.min(written));
        self.release_held();
        let (done, later): (Vec<_>, Vec<_>) =
            flush.queued.into_iter().partition(|requested| requested.target <= target);
        self.flushes.queued.extend(later);
        let tickets = done.iter().filter_map(|requested| requested.ticket).collect();
        self.events.push_back(LogEvent::Flushed { tickets, end: self.recovery_point });
        self.progress_appends();
        if let Some(ticket) = flush.seal {
            self.events.push_back(LogEvent::Closed { ticket });
        }
    }

    /// Creates the waiting segments below which everything is durable.
    fn release_held(&mut self) {
        let point = self.recovery_point;
        let dir = self.dir.clone();
        let careful = self.is_careful();
        for segment in &mut self.segments {
            let free = segment.after <= point || !careful && !segment.leaps();
            if let Slot::Held(waiting) = &mut segment.slot
                && free
            {
                if waiting.is_empty() {
                    // The appends have failed for which it was to be created.
                    segment.slot = Slot::Closed;
                    continue;
                }
                segment.slot = Slot::Opening(std::mem::take(waiting));
                self.io.submit(segment.open_op(&dir), OpKind::Opened(segment.id));
            }
        }
    }

    /// The rest of a partial write was submitted after the fsyncs, so another flush is needed.
    pub(super) fn flush_outrun(&mut self) {
        if let Some(flush) = &mut self.flushes.current {
            flush.outrun = true;
        }
    }

    pub(super) fn flush_step(&mut self) -> &mut Flush {
        self.flushes.current.as_mut().expect("a step of a flush under way")
    }

    pub(super) fn sync_completed(&mut self, id: SegmentId, result: DiskResult) {
        self.flush_step().under_way -= 1;
        let Err(error) = result else { return };
        let segment = self.segment(id).expect("a segment is not dropped while a flush runs");
        // The file could not be created for lack of space, so nothing was written to it.
        let new = segment.new;
        let dir = self.dir.clone();
        let path = self.segment(id).map_or_else(String::new, |segment| segment.path(&dir));
        if new && error.kind() == io::ErrorKind::StorageFull {
            self.flush_failed(DiskError::new("open", path, None, error));
        } else {
            self.break_down("sync", path, None, error);
        }
    }

    pub(super) fn index_completed(&mut self, id: SegmentId, kind: Kind, result: DiskResult) {
        let segment = self.segments.iter_mut().find(|segment| segment.id == id);
        let segment = segment.expect("a segment is not dropped while a flush runs");
        let path = segment.index_path(kind, &self.dir);
        let flush = self.flushes.current.as_mut().expect("a step of a flush under way");
        let file = flush.indexes.get_mut(&(id, kind)).expect("a step of an index's write");
        let print = || {
            let bytes = match kind {
                Kind::TxnIndex => self.aborted.print(segment.offsets()).unwrap_or_default(),
                kind => segment.print_index(kind),
            };
            segment.crc.note(kind, &bytes);
            bytes
        };
        match result.map(|output| next_op(file, output, print)) {
            Ok(Some(op)) => self.io.submit(op, OpKind::Index(id, kind)),
            Err(error) if flush.seal.is_some() && kind != Kind::TxnIndex && NoRoomToSpare::is_cause_of(&error) => {
                *file = None;
                self.omit(path);
            }
            ended => {
                // Another file of this flush may wait for the descriptor.
                *file = None;
                self.file_ended(path, ended.map(drop));
            }
        }
    }

    /// The log closes without a file. What exists of it is stale or partial, so it is removed. The fsync of the
    /// directory that ends the close makes that durable.
    pub(super) fn omit(&mut self, path: String) {
        self.io.submit(DiskOp::Remove { path }, OpKind::Omitted);
    }

    pub(super) fn omission_completed(&mut self, result: DiskResult) {
        let result = match result {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        };
        self.file_ended(self.dir.to_string(), result);
    }

    /// A file of the flush is written and fsynced, or has failed.
    pub(super) fn file_ended(&mut self, path: String, result: io::Result<()>) {
        match result {
            Err(error) if error.kind() != io::ErrorKind::StorageFull => self.break_down("write", path, None, error),
            ended => {
                self.flush_step().under_way -= 1;
                if let Err(error) = ended {
                    self.flush_failed(DiskError::new("write", path, None, error));
                }
            }
        }
    }

    pub(super) fn names_completed(&mut self, result: DiskResult) {
        self.flush_step().under_way -= 1;
        if let Err(error) = result {
            self.break_down("sync the names in", self.dir.to_string(), None, error);
        }
    }

    /// The flush has failed for lack of space. It ends when its operations have.
    pub(super) fn flush_failed(&mut self, error: DiskError) {
        if let Some(flush) = &mut self.flushes.current {
            instrument::sometimes!("log_flush_full");
            flush.failed.get_or_insert(error);
        }
    }
}

/// The next step of writing an opened file: its bytes, the rest after a partial write, then an fsync. `None` at the
/// end.
pub(super) fn next_op(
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
