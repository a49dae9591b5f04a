//! Snapshots of a log's producers, and the restoration of the producers after a cut.
//!
//! A snapshot is taken when a segment begins and when the log is closed. The flush that makes the batches below it
//! durable writes and fsyncs it (KAFKA-9892). After a cut the producers are restored from the newest snapshot below it
//! and from batches, beginning some way before the snapshot.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use ::log::{AbortedTransactions, ProducerSnapshot, ProducerStates, Rebuild};
use instrument::Scale;
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, Offset, Timestamp};
use runtime::{DiskOp, DiskOutput, DiskResult, OpenMode};

use super::Log;
use super::flush::next_op;
use super::history::history;
use super::state::producers::{Rebuilding, Stage};
use crate::batches::peek;
use crate::error::NoRoomToSpare;
use crate::io::OpKind;
use crate::names::{FileName, Kind};
use crate::segment::FileOp;

const READ_BYTES: u64 = 256 << 10;

impl Log {
    /// How far each producer has written, including appends under way.
    pub const fn producers(&self) -> &ProducerStates {
        &self.producers
    }

    /// The aborted transactions whose markers are in the log's files.
    pub const fn aborted(&self) -> &AbortedTransactions {
        &self.aborted
    }

    /// Forgets producers that have written nothing for `age` before `now`. Returns how many.
    pub fn expire_producers(&mut self, now: Timestamp, age: Duration) -> usize {
        self.producers.expire(now, age)
    }

    pub(super) fn snapshot_completed(&mut self, at: Offset, result: DiskResult) {
        let path = FileName::new(at, Kind::Snapshot).path(&self.dir);
        // The snapshot at the base of a segment may be all that is left of the batches below it.
        let is_inside = self.segments.last().is_some_and(|last| last.base < at && at == self.next_offset);
        let is_optional = is_inside && self.flush_step().seal.is_some();
        let (bytes, file) = self.flush_step().snapshots.get_mut(&at).expect("a step of a snapshot's write");
        match result.map(|output| next_op(file, output, || bytes.clone())) {
            Ok(Some(DiskOp::Sync { .. })) if instrument::planted!(no_fsync_producer_snapshot) => {
                *file = None;
                self.file_ended(path, Ok(()));
            }
            Ok(Some(op)) => self.io.submit(op, OpKind::Snapshot(at)),
            Err(error) if is_optional && NoRoomToSpare::is_cause_of(&error) => {
                *file = None;
                self.snapshots.files.remove(&at);
                self.omit(path);
            }
            ended => {
                *file = None;
                self.file_ended(path, ended.map(drop));
            }
        }
    }

    /// Restores the producers, because the cut removed some of their batches.
    pub(super) fn rebuild_producers(&mut self) {
        instrument::sometimes!("producers_rebuilt_after_cut");
        let end = self.log_end_offset;
        let taken = self.snapshots.taken.range(..=end).next_back();
        let file = self.snapshots.files.range(..=end).next_back().copied();
        match (taken, file) {
            (Some((at, bytes)), file) if file.is_none_or(|file| file < *at) => {
                let at = *at;
                let snapshot = ProducerSnapshot::parse(bytes).expect("printed by this log");
                self.rebuild_from(Some((at, snapshot)));
            }
            (_, Some(at)) => {
                self.rebuilding_at(Stage::Open(at));
                let path = FileName::new(at, Kind::Snapshot).path(&self.dir);
                self.io.submit(DiskOp::Open { path, mode: OpenMode::ReadOnly }, OpKind::Cut);
            }
            (_, None) => self.rebuild_from(None),
        }
    }

    fn rebuilding_at(&mut self, stage: Stage) {
        let rebuilding = Rebuilding { stage, segments: VecDeque::new(), position: 0, rest: Chunks::new() };
        self.cut().rebuild(rebuilding);
    }

    /// The snapshot is not valid: tries the next older one.
    fn rebuild_without(&mut self, at: Offset) {
        self.snapshots.files.remove(&at);
        self.rebuild_producers();
    }

    fn rebuild_from(&mut self, snapshot: Option<(Offset, ProducerSnapshot)>) {
        let (first, position) = history(&self.segments, snapshot.as_ref());
        let segments = self.segments[first..].iter().map(|segment| segment.id).collect();
        let stage = Stage::Read(Rebuild::new(snapshot, self.log_end_offset));
        self.cut().rebuild(Rebuilding { stage, segments, position, rest: Chunks::new() });
        self.rebuild_next();
    }

    pub(super) fn rebuild_goes_on(&mut self, output: DiskOutput) {
        let rebuilding = self.cut().rebuilding().expect("the step");
        match (&mut rebuilding.stage, output) {
            (Stage::Open(at), DiskOutput::Opened(file)) => {
                let at = *at;
                self.rebuilding_at(Stage::Measure(at, file.clone()));
                self.io.submit(DiskOp::Len { file }, OpKind::Cut);
            }
            (Stage::Measure(at, file), DiskOutput::Len(len)) => {
                let at = *at;
                let file = file.clone();
                self.rebuilding_at(Stage::Load(at));
                self.io.submit(DiskOp::ReadAt { file, at: 0, len }, OpKind::Cut);
            }
            (Stage::Load(at), DiskOutput::Read(chunks)) => {
                let at = *at;
                match ProducerSnapshot::parse(&chunks.to_vec()) {
                    Ok(snapshot) => self.rebuild_from(Some((at, snapshot))),
                    Err(_) => self.rebuild_without(at),
                }
            }
            (Stage::Read(rebuild), DiskOutput::Read(chunks)) => {
                let exhausted = chunks.is_empty();
                rebuilding.rest.append(chunks);
                while rebuilding.rest.len() >= HEADER_SIZE {
                    let span = peek(&rebuilding.rest, u64::MAX).ok().flatten();
                    let here = rebuilding.rest.len();
                    if !exhausted
                        && let Some(span) = &span
                        && span.size as usize > here
                        && (span.is_marker() || rebuild.may_open_transaction(span))
                    {
                        // The whole batch must be read.
                        break;
                    }
                    let span = span.map(|span| span.with_marker(&rebuilding.rest));
                    let Some(span) = span.filter(|span| rebuild.take_unverified(*span, &rebuilding.rest)) else {
                        // The batch was damaged after it was written. A reader of it gets an error.
                        rebuilding.rest = Chunks::new();
                        rebuilding.position = u64::MAX;
                        break;
                    };
                    rebuilding.rest.advance((span.size as usize).min(rebuilding.rest.len()));
                    rebuilding.position += u64::from(span.size);
                }
                // Shorter batches have a format without producers.
                if exhausted {
                    rebuilding.position = u64::MAX;
                }
                self.rebuild_next();
            }
            (stage, output) => unreachable!("a disk completed {stage:?} with {output:?}"),
        }
    }

    /// Reads the next bytes, or finishes.
    fn rebuild_next(&mut self) {
        loop {
            let rebuilding = self.cut().rebuilding().expect("the step");
            let Some(id) = rebuilding.segments.front().copied() else { break };
            let position = rebuilding.position;
            let at = position.saturating_add(rebuilding.rest.len() as u64);
            let size = self.segment(id).expect("segments stay during a cut").size;
            let rebuilding = self.cut().rebuilding().expect("the step");
            if position < size {
                return self.on_file(
                    id,
                    FileOp::ReadAt { at, len: Scale::PieceBytes.limit(READ_BYTES).min(size - at) },
                    OpKind::Cut,
                );
            }
            rebuilding.segments.pop_front();
            rebuilding.position = 0;
            rebuilding.rest = Chunks::new();
        }
        let rebuilding = self.cut().rebuilding().expect("the step");
        let done = std::mem::replace(&mut rebuilding.stage, Stage::Open(Offset::NONE));
        let Stage::Read(rebuild) = done else { unreachable!("batches are read at the end") };
        self.producers = rebuild.finish();
        self.finish_cut();
    }

    pub(super) fn rebuild_failed(&mut self, error: io::Error) {
        match self.cut().rebuilding().map(|rebuilding| &rebuilding.stage) {
            Some(Stage::Open(at)) if error.kind() == io::ErrorKind::NotFound => {
                let at = *at;
                self.rebuild_without(at);
            }
            _ => self.break_down("read the producers in", self.dir.to_string(), None, error),
        }
    }
}
