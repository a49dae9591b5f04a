//! The removal of segments at the log's start, because of retention or because they lie below the start.
//!
//! A segment is removed only if it is durable and so is the name of the first remaining one. The oldest segment is
//! removed first. Its log is renamed durably before the next one is touched, so that a power loss leaves no gap. In
//! memory the segment is removed at once, and appends continue meanwhile.

use std::io;

use ::log::{Expiry, SegmentFacts, expired};
use protocol::{Offset, Timestamp};
use runtime::{DiskOp, DiskResult};

use super::Log;
use super::state::trim::TrimStep;
use crate::error::LogError;
use crate::event::LogEvent;
use crate::io::OpKind;
use crate::names::{BESIDE, CutName, FileName, Kind, Mark};

impl Log {
    /// Where the log should begin by its configured retention, and why; `None` if nothing is to be removed. Then call
    /// [`Log::raise_log_start`] and [`Log::trim`].
    pub fn expired(&mut self, high_watermark: Offset, now: Timestamp) -> Option<(Offset, Expiry)> {
        let expects_repair = self.corruption.read_rules(&self.epochs).expects_repair;
        let facts: Vec<_> = (self.segments.iter_mut())
            .map(|segment| {
                let touched = *segment.touched.get_or_insert(now);
                // An empty segment, which compaction may leave, has nothing to keep.
                let without = if segment.size == 0 { Timestamp(i64::MIN) } else { touched };
                let mut newest = segment.time.largest().map_or(without, |largest| largest.timestamp);
                // Only the repair will tell how old the missing batches are.
                if segment.is_incomplete && expects_repair {
                    newest = now;
                }
                SegmentFacts { end: segment.end, size: segment.size, newest }
            })
            .collect();
        expired(&facts, self.config.retention, self.log_start_offset, high_watermark, now)
    }

    /// Removes the segments below the log's start, including the last one if a new one can begin. [`LogEvent::Trimmed`]
    /// tells which files the owner must remove.
    pub fn trim(&mut self, now: Timestamp) {
        if self.broken.is_some() || self.closing || self.cuts.any() {
            return;
        }
        // Retention would have removed what was cut together with the records around it.
        let stay = self.trims.cuts.split_off(&CutName { from: self.log_start_offset, copy: 0 });
        let gone = std::mem::replace(&mut self.trims.cuts, stay);
        if !gone.is_empty() {
            let files = gone.into_iter().map(|cut| cut.path(&self.dir)).collect();
            self.events.push_back(LogEvent::Trimmed { files });
        }
        let last = self.segments.last().expect("there is a segment");
        if last.size > 0 && last.end <= self.log_start_offset {
            self.trims.wanted = true;
            self.roll(self.next_offset, now);
        }
        self.trims.wanted = self.is_below_start();
        let stays = self.segments.iter().position(|segment| segment.end > self.log_start_offset);
        let stays = &self.segments[stays.unwrap_or(self.segments.len() - 1)];
        if self.trims.wanted && !stays.named {
            self.request_flush(None);
        }
        self.progress_trims();
    }

    /// The base offset of the first segment that the next process may find. Segments leave the disk later than the
    /// memory.
    pub fn first_segment_on_disk(&self) -> Offset {
        self.trims.going.front().copied().unwrap_or(self.first_segment())
    }

    /// Whether the first segment lies below the log's start and is not the only one.
    fn is_below_start(&self) -> bool {
        self.segments[0].end <= self.log_start_offset && self.segments.len() > 1
    }

    pub(super) fn progress_trims(&mut self) {
        let waits = self.flushes.is_running() || self.cuts.any() || self.trims.is_running();
        let waits = waits || self.replacements.is_running();
        if !self.trims.wanted || waits || self.broken.is_some() {
            return;
        }
        let below = self.log_start_offset.min(self.recovery_point);
        let below = self.segments.iter().take_while(|segment| segment.end <= below).count();
        // The first remaining segment tells where the log begins, and its snapshot has the older producers. Both must
        // be on disk.
        let mut count = below.min(self.segments.len() - 1);
        while count > 0 && !(self.segments[count].named && self.snapshots.has(self.segments[count].base)) {
            count -= 1;
        }
        if count == 0 {
            return;
        }
        for segment in self.segments.drain(..count).collect::<Vec<_>>() {
            instrument::sometimes!("log_trimmed");
            self.trims.going.push_back(segment.base);
            self.snapshots.trim(segment.base);
            self.forget_corrupt(segment.base);
            for ticket in self.reads.of(segment.id) {
                instrument::sometimes!("log_read_outrun_by_retention");
                let asked = segment.base;
                let start = self.log_start_offset;
                let end = self.log_end_offset;
                self.fail(ticket, LogError::OutOfRange { asked, start, end });
            }
        }
        self.aborted.trim(self.segments[0].base);
        self.trims.wanted = self.is_below_start();
        self.trims.step = Some(TrimStep::Before);
        self.io.submit(DiskOp::SyncDir { path: self.dir.to_string() }, OpKind::Trim);
    }

    fn trim_next(&mut self) {
        let Some(base) = self.trims.going.front() else {
            let files = std::mem::take(&mut self.trims.files);
            if !files.is_empty() {
                self.events.push_back(LogEvent::Trimmed { files });
            }
            return;
        };
        let op = self.mark_deleted(FileName::new(*base, Kind::Log));
        self.trims.step = Some(TrimStep::Rename);
        self.io.submit(op, OpKind::Trim);
    }

    fn mark_deleted(&mut self, file: FileName) -> DiskOp {
        let to = file.marked(Mark::Deleted).path(&self.dir);
        self.trims.files.push(to.clone());
        DiskOp::Rename { from: file.path(&self.dir), to }
    }

    pub(super) fn trim_completed(&mut self, result: DiskResult) {
        let base = *self.trims.going.front().expect("a segment on its way");
        let step = self.trims.step.expect("a step of it");
        match (step, result) {
            (TrimStep::Rename, Err(error)) if error.kind() != io::ErrorKind::NotFound => {
                let path = FileName::new(base, Kind::Log).path(&self.dir);
                self.break_down("rename", path, None, error);
            }
            (TrimStep::Before, Ok(_)) => self.trim_next(),
            (TrimStep::Before | TrimStep::Name, Err(error)) => {
                self.break_down("sync the names in", self.dir.to_string(), None, error)
            }
            (TrimStep::Rename, _) => {
                self.trims.step = Some(TrimStep::Name);
                self.io.submit(DiskOp::SyncDir { path: self.dir.to_string() }, OpKind::Trim);
            }
            (TrimStep::Name, Ok(_)) => {
                self.trims.step = Some(TrimStep::Beside(BESIDE.len()));
                for kind in BESIDE {
                    let op = self.mark_deleted(FileName::new(base, kind));
                    self.io.submit(op, OpKind::Trim);
                }
            }
            // Remaining files have no log and are removed when the log is opened.
            (TrimStep::Beside(left), _) if left > 1 => self.trims.step = Some(TrimStep::Beside(left - 1)),
            (TrimStep::Beside(_), _) => {
                self.trims.going.pop_front();
                self.trims.step = None;
                self.trim_next();
            }
        }
    }
}
