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
use protocol::{Offset, Timestamp};
use runtime::{DiskOp, DiskOutput, DiskResult, OpenMode};

use super::Log;
use super::flush::next_op;
use super::history::{history, skip_corrupt_range};
use super::state::producers::{Rebuilding, Stage};
use crate::error::{DiskError, NoRoomToSpare};
use crate::io::OpKind;
use crate::names::{FileName, Kind};
use crate::segment::FileOp;
use crate::verify::{Step, Verified, Verifier};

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
        let rebuilding = Rebuilding { stage, segments: VecDeque::new(), start: 0, verifier: None };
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
        self.cut().rebuild(Rebuilding { stage, segments, start: position, verifier: None });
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
            (Stage::Read(_), DiskOutput::Read(chunks)) => {
                rebuilding.verifier.as_mut().expect("a segment is being read").feed(chunks);
                self.rebuild_next();
            }
            (stage, output) => unreachable!("a disk completed {stage:?} with {output:?}"),
        }
    }

    /// Takes the batches that were read. Then reads the next bytes, or finishes.
    fn rebuild_next(&mut self) {
        while let Some(id) = self.cut().rebuilding().expect("the step").segments.front().copied() {
            let segment = self.segment(id).expect("segments stay during a cut");
            let size = segment.size;
            let offsets = segment.offsets();
            let base = offsets.start;
            let rebuilding = self.cut().rebuilding().expect("the step");
            let Stage::Read(rebuild) = &mut rebuilding.stage else { unreachable!("batches are read at the end") };
            let start = rebuilding.start;

            match rebuilding.verifier.get_or_insert_with(|| Box::new(Verifier::new(start..size, offsets))).step() {
                Step::Found(Verified::Sound(_, batch)) => drop(rebuild.take(&batch.span)),
                Step::Found(Verified::Corrupt(range)) => {
                    if let Some(undecided) = skip_corrupt_range(rebuild, &range) {
                        let path = FileName::new(base, Kind::Log).path(&self.dir);
                        self.note_corrupt(id, &DiskError::corrupt(path, range.positions.start, &range.flaw));
                        self.note_misread(base, undecided);
                    }
                }
                Step::Needs { at, .. } => {
                    let len = Scale::PieceBytes.limit(READ_BYTES).min(size - at);
                    return self.on_file(id, FileOp::ReadAt { at, len }, OpKind::Cut);
                }
                Step::End => {
                    rebuilding.segments.pop_front();
                    rebuilding.start = 0;
                    rebuilding.verifier = None;
                }
            }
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
