//! Cuts of a log: truncation, a new beginning, and the repair after a full disk.
//!
//! A cut first waits for the appends and the flush under way. Then the segments above it are removed, the last one
//! first and each durably before the next, so that a power loss leaves no gap. Then the last segment is cut and
//! fsynced, and the leader epochs are written. Only after that the next append is taken, so that old and new bytes can
//! never mix.

use std::io;

use ::log::{AbortedTransactions, ProducerStates, TimeEntry};
use protocol::Offset;
use runtime::{DiskOp, DiskOutput, DiskResult};

use super::Log;
use super::state::cut::{Cut, CutStep, Goal};
use crate::error::LogError;
use crate::event::{LogEvent, Ticket};
use crate::io::OpKind;
use crate::names::{BESIDE, FileName, Kind, Mark};
use crate::segment::{FileOp, Segment, Slot};

impl Log {
    /// Cuts the log so that it ends at `to`, or at the base of the batch that contains `to`. [`LogEvent::Truncated`]
    /// follows when the cut is durable. Leader epochs that begin at `to` or later are removed even if the log ends
    /// before (KAFKA-10706). Meanwhile appends are refused, and reads above `to` fail with [`LogError::Truncated`]. If
    /// `to` lies below the first segment, the log is emptied and begins there.
    pub fn truncate(&mut self, to: Offset) -> Ticket {
        self.request_cut(Goal::Truncate(to), to)
    }

    /// Empties the log, which then begins at `start`. [`LogEvent::Truncated`] follows when that is durable.
    pub fn reset(&mut self, start: Offset) -> Ticket {
        self.request_cut(Goal::Reset(start), Offset(-1))
    }

    /// Whether [`Self::retry`] has something to repeat.
    pub const fn waits_for_room(&self) -> bool {
        self.cuts.waits_for_room
    }

    /// Repeats an operation that waits for space on the disk, and returns whether there was one. The owner must call
    /// this from time to time.
    pub fn retry(&mut self) -> bool {
        self.close_files();
        let waits = std::mem::take(&mut self.cuts.waits_for_room) && self.broken.is_none();
        if waits {
            instrument::sometimes!("log_begins_anew_full");
            let id = self.segments.last().expect("there is a segment").id;
            self.on_file(id, FileOp::Sync, OpKind::Cut);
        }
        waits
    }

    fn request_cut(&mut self, goal: Goal, readable: Offset) -> Ticket {
        assert!(
            matches!(goal, Goal::Truncate(Offset(0..)) | Goal::Reset(Offset(0..))),
            "cut at a negative offset: {goal:?}"
        );
        let ticket = self.ticket();
        if let Some(error) = &self.broken {
            let error = error.clone().into();
            self.fail(ticket, error);
            return ticket;
        }
        if self.closing {
            self.fail(ticket, LogError::Busy("closed"));
            return ticket;
        }
        for read in self.reads.above(readable) {
            instrument::sometimes!("log_read_superseded");
            self.fail(read, LogError::Truncated);
        }
        self.cuts.queued.push_back((goal, Some(ticket)));
        self.progress();
        ticket
    }

    /// Repairs the log after an append failed for lack of space: segments, index entries and epochs may be ahead of the
    /// files.
    pub(super) fn repair(&mut self) {
        if !self.cuts.queued.iter().any(|requested| requested.0 == Goal::Repair) {
            self.cuts.queued.push_front((Goal::Repair, None));
        }
    }

    pub(super) fn progress_cuts(&mut self) {
        loop {
            if let Some(cut) = &self.cuts.current {
                // If the disk has no space for the file of epochs, the cut continues. Stale entries are found when the
                // log is opened.
                let written = |version| self.epoch_file.is_saved(version) || !self.epoch_file.is_writing();
                match cut.step {
                    CutStep::Epochs(version) if written(version) => self.cut_producers(),
                    CutStep::Forget(version) if written(version) => self.drop_last(),
                    _ => return,
                }
                continue;
            }
            // A file that is being created for a failed append must exist before it can be removed.
            let opening = self.segments.iter().any(|segment| matches!(segment.slot, Slot::Opening(_)));
            let busy = !self.pending.is_empty() || self.appending || self.flushes.is_running() || opening;
            let busy = busy || self.trims.is_running() || self.replacements.is_running();
            if busy || self.broken.is_some() {
                return;
            }
            let Some((goal, ticket)) = self.cuts.queued.pop_front() else { return };
            let goal = match goal {
                Goal::Truncate(to) if to < self.segments[0].base => Goal::Reset(to),
                goal => goal,
            };
            self.cuts.current = Some(Cut { goal, ticket, from: self.log_end_offset, step: CutStep::Rename });
            self.cut_snapshots();
        }
    }

    pub(super) fn cut(&mut self) -> &mut Cut {
        self.cuts.current.as_mut().expect("a cut under way")
    }

    /// Removes the snapshots of the producers above the cut, then continues.
    fn cut_snapshots(&mut self) {
        let keep = match self.cut().goal {
            Goal::Truncate(to) => to,
            Goal::Repair => self.log_end_offset,
            Goal::Reset(_) => Offset::NONE,
        };
        let gone = self.snapshots.cut(keep);
        if gone.is_empty() {
            return self.cut_next();
        }
        self.cut().step = CutStep::Disown(gone.len());
        for at in gone {
            let path = FileName::new(at, Kind::Snapshot).path(&self.dir);
            self.io.submit(DiskOp::Remove { path }, OpKind::Cut);
        }
    }

    /// Adapts the producers to the log that was cut.
    fn cut_producers(&mut self) {
        let goal = self.cut().goal;
        match goal {
            // The producers were restored when the append failed.
            Goal::Repair => {}
            Goal::Reset(_) => {
                self.producers = ProducerStates::new();
                self.aborted = AbortedTransactions::new();
                self.corruption.undecided = None;
            }
            Goal::Truncate(_) if self.producers.end() <= self.log_end_offset => {}
            Goal::Truncate(_) if instrument::planted!(truncate_keeps_state) => {}
            Goal::Truncate(_) => return self.rebuild_producers(),
        }
        self.finish_cut();
    }

    /// Removes the last segment if it lies above the cut, otherwise cuts it.
    fn cut_next(&mut self) {
        let last = self.segments.last().expect("there is a segment");
        let base = last.base;
        let end = last.end;
        let absent = last.new;
        let drop = match self.cut().goal {
            Goal::Truncate(to) => base > to,
            Goal::Repair => base > self.log_end_offset,
            Goal::Reset(_) => true,
        };
        if drop && self.segments.len() == 1 {
            if self.epochs.clear() {
                self.epoch_file.changed();
            }
            self.cut().step = CutStep::Forget(self.epoch_file.version());
            return self.write_epochs();
        }
        if drop {
            return self.drop_last();
        }
        let goal = self.cut().goal;
        match goal {
            Goal::Repair if absent => self.shortened(0, end.min(self.log_end_offset), None),
            Goal::Repair if self.log_end_offset > base && self.forgets_newest(self.log_end_offset) => {
                self.find(self.log_end_offset);
            }
            Goal::Repair => self.shorten(last_written(&self.segments), self.log_end_offset, None),
            Goal::Truncate(to) if to >= end => self.write_cut_epochs(to),
            Goal::Truncate(to) if to <= base => self.shorten(0, base, None),
            Goal::Truncate(to) => self.find(to),
            Goal::Reset(_) => unreachable!("every segment is dropped"),
        }
    }

    fn drop_last(&mut self) {
        let last = self.segments.last().expect("there is a segment");
        if last.new && matches!(last.slot, Slot::Closed) {
            return self.segment_gone();
        }
        let log = FileName::new(last.base, Kind::Log);
        let from = log.path(&self.dir);
        let to = log.marked(Mark::Deleted).path(&self.dir);
        self.cut().step = CutStep::Rename;
        self.io.submit(DiskOp::Rename { from, to }, OpKind::Cut);
    }

    pub(super) fn shorten(&mut self, position: u64, end: Offset, newest: Option<TimeEntry>) {
        self.cut().step = CutStep::Shorten { left: 2, position, end, newest };
        let id = self.segments.last().expect("there is a segment").id;
        self.on_file(id, FileOp::SetLen(position), OpKind::Cut);
        self.on_file(id, FileOp::Sync, OpKind::Cut);
    }

    fn shortened(&mut self, position: u64, end: Offset, newest: Option<TimeEntry>) {
        let segment = self.active();
        segment.size = position;
        segment.written = position;
        segment.is_incomplete = false;
        segment.end = end;
        segment.index.truncate(position);
        segment.time.truncate(end);
        if let Some(newest) = newest
            && !instrument::planted!(newest_from_index_after_cut)
        {
            segment.time.note(newest.offset, newest.timestamp, false);
        }
        if position == 0 {
            segment.first = None;
        }
        segment.index_saved = false;
        if position == 0 {
            let base = segment.base;
            self.forget_corrupt(base);
        }
        let epochs = if self.cut().goal == Goal::Repair { end.plus(1) } else { end };
        self.ends_at(end);
        self.write_cut_epochs(epochs);
    }

    fn ends_at(&mut self, end: Offset) {
        self.tail.truncate(end);
        self.aborted.truncate(end);
        self.log_end_offset = end;
        self.next_offset = end;
        self.recovery_point = self.recovery_point.min(end);
        self.log_start_offset = self.log_start_offset.min(end);
        self.flushes.cut(end);
    }

    /// Removes the leader epochs that begin at `from` or later.
    fn write_cut_epochs(&mut self, from: Offset) {
        let led = self.epoch_file.led();
        let before = self.epochs.latest();
        let mut changed = self.epochs.truncate_from_end(from);
        if let (Goal::Repair, Some(before)) = (self.cut().goal, before)
            && changed
            && led == Some(before.epoch)
        {
            // This replica leads in this epoch, but none of its appends in it has succeeded.
            changed |= self.epochs.assign(before.epoch, self.log_end_offset);
        }
        self.cut_epochs_changed(changed);
    }

    fn cut_epochs_changed(&mut self, changed: bool) {
        if changed {
            self.epoch_file.changed();
        }
        self.cut().step = CutStep::Epochs(self.epoch_file.version());
        self.write_epochs();
    }

    /// The files of the last segment are removed.
    fn segment_gone(&mut self) {
        let gone = self.segments.pop().expect("there is a segment");
        self.forget_corrupt(gone.base);
        let goal = self.cut().goal;
        match goal {
            Goal::Reset(start) if self.segments.is_empty() => {
                let id = self.segment_id();
                let mut segment = Segment::new(id, start);
                segment.slot = Slot::Opening(vec![(FileOp::Sync, OpKind::Cut)]);
                let op = segment.open_op(&self.dir);
                self.segments.push(segment);
                self.cut().step = CutStep::Make;
                self.io.submit(op, OpKind::Opened(id));
            }
            _ => {
                self.ends_at(self.log_end_offset.min(gone.base));
                self.cut_next();
            }
        }
    }

    pub(super) fn cut_completed(&mut self, result: DiskResult) {
        let dir = self.dir.clone();
        let last = self.segments.last().map(|segment| (segment.path(&dir), segment.base));
        let (path, base) = last.expect("there is a segment");
        let output = match (result, &self.cut().step) {
            (Ok(output), _) => output,
            (Err(error), CutStep::Rename | CutStep::Disown(_)) if error.kind() == io::ErrorKind::NotFound => {
                DiskOutput::Done
            }
            (Err(error), CutStep::Disown(_)) => {
                return self.break_down("remove a snapshot in", dir.to_string(), None, error);
            }
            (Err(error), CutStep::Producers(_)) => return self.rebuild_failed(error),
            (Err(_), CutStep::Sweep(_)) => DiskOutput::Done,
            (Err(error), CutStep::Rename) => return self.break_down("rename", path, None, error),
            (Err(error), CutStep::Find(search)) => {
                let at = Some(search.verifier.position());
                return self.break_down("read", path, at, error);
            }
            (Err(error), CutStep::Shorten { position, .. }) => {
                let at = Some(*position);
                return self.break_down("cut", path, at, error);
            }
            (Err(error), CutStep::Make) if error.kind() == io::ErrorKind::StorageFull => {
                self.cuts.waits_for_room = true;
                return;
            }
            (Err(error), CutStep::Make) => return self.break_down("create", path, None, error),
            (Err(error), _) => return self.break_down("sync the names in", dir.to_string(), None, error),
        };
        match &mut self.cut().step {
            CutStep::Disown(left) => {
                *left -= 1;
                if *left == 0 {
                    self.cut().step = CutStep::Disowned;
                    self.io.submit(DiskOp::SyncDir { path: dir.to_string() }, OpKind::Cut);
                }
            }
            CutStep::Disowned => self.cut_next(),
            CutStep::Producers(_) => self.rebuild_goes_on(output),
            CutStep::Rename => {
                self.cut().step = CutStep::Unname;
                self.io.submit(DiskOp::SyncDir { path: dir.to_string() }, OpKind::Cut);
            }
            CutStep::Unname => {
                self.cut().step = CutStep::Sweep(1 + BESIDE.len());
                let log = FileName::new(base, Kind::Log).marked(Mark::Deleted);
                for file in std::iter::once(log).chain(BESIDE.map(|kind| FileName::new(base, kind))) {
                    self.io.submit(DiskOp::Remove { path: file.path(&dir) }, OpKind::Cut);
                }
            }
            CutStep::Sweep(left) => {
                *left -= 1;
                if *left == 0 {
                    self.segment_gone();
                }
            }
            CutStep::Find(_) => match output {
                DiskOutput::Read(chunks) => self.found(chunks),
                other => unreachable!("a disk completed ReadAt with {other:?}"),
            },
            CutStep::Shorten { left, position, end, newest } => {
                *left -= 1;
                let left = *left;
                let position = *position;
                let end = *end;
                let newest = *newest;
                if left == 0 {
                    self.shortened(position, end, newest);
                }
            }
            CutStep::Make => {
                self.cut().step = CutStep::Name;
                self.io.submit(DiskOp::SyncDir { path: dir.to_string() }, OpKind::Cut);
            }
            CutStep::Name => {
                let segment = self.active();
                segment.named = true;
                let start = segment.base;
                self.ends_at(start);
                self.log_start_offset = start;
                self.log_end_offset = start;
                self.next_offset = start;
                self.recovery_point = start;
                self.cut_producers();
            }
            CutStep::Forget(_) | CutStep::Epochs(_) => unreachable!("the leader epochs have completions of their own"),
        }
    }

    pub(super) fn finish_cut(&mut self) {
        let cut = self.cuts.current.take().expect("a cut under way");
        self.cuts.done += 1;
        instrument::sometimes!("log_cut");
        self.events.push_back(LogEvent::Truncated { ticket: cut.ticket, from: cut.from, end: self.log_end_offset });
    }
}

fn last_written(segments: &[Segment]) -> u64 {
    segments.last().expect("there is a segment").written
}
