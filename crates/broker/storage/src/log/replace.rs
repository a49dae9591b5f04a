//! Puts a cleaned or repaired segment in the place of those that it was made of.
//!
//! In memory this happens at once. On the disk the names change in steps, each durable before the next one where a
//! power loss could otherwise mix old and new segments:
//!
//! 1. The new files are complete, and their names change from `.cleaned` or `.repaired` to `.swap`. From now on a start
//!    finishes the replacement; before, it removes them.
//! 2. The old files get the mark `.deleted`, first the log that the new one replaces by name. While that one exists, no
//!    other is gone, so a damaged `.swap` can still be left out.
//! 3. The new files lose their mark.

use std::io;
use std::ops::Range;

use protocol::Offset;
use runtime::{DiskOp, DiskResult};

use super::Log;
use super::state::replace::{Replacement, Step};
use crate::error::LogError;
use crate::event::{LogEvent, Ticket};
use crate::io::OpKind;
use crate::names::{BESIDE, FileName, Kind, Mark};
use crate::rewrite::{CleanedSegment, Staging};
use crate::segment::{Dir, Segment, Slot};

impl Log {
    /// Puts a cleaned segment in the place of those that it was made of. [`LogEvent::Replaced`] follows when that is
    /// durable. If the log was cut, or if some of these segments are gone, the request fails, nothing changes, and the
    /// owner must [remove](CleanedSegment::files) the files.
    pub fn replace(&mut self, cleaned: Box<CleanedSegment>) -> Ticket {
        let ticket = self.ticket();
        match &self.broken {
            Some(error) => {
                let error = error.clone().into();
                self.fail(ticket, error);
            }
            None => {
                self.replacements.queued.push_back((cleaned, ticket));
                self.progress();
            }
        }
        ticket
    }

    pub(super) fn staging(&self, mark: Mark) -> Staging {
        let index_interval = self.config.index_interval_bytes;
        Staging { dir: Dir::clone(&self.dir), mark, cuts: self.cuts.done, index_interval }
    }

    pub(super) fn progress_replacements(&mut self) {
        self.retired.retain(|segment| self.reads.any_of(segment.id));
        let waits = self.flushes.is_running() || self.cuts.any() || self.trims.is_running();
        if self.replacements.queued.is_empty() || self.replacements.is_running() || waits {
            return;
        }
        let (cleaned, ticket) = self.replacements.queued.pop_front().expect("there is one");
        match self.place_of(&cleaned) {
            _ if self.closing => self.fail(ticket, LogError::Busy("closed")),
            None => {
                instrument::sometimes!("cleaned_segment_outrun");
                self.fail(ticket, LogError::Truncated);
            }
            Some(place) if self.segments[place.clone()].iter().any(is_opening) => {
                // Their names must not change before they are open.
                self.replacements.queued.push_front((cleaned, ticket));
            }
            Some(place) => self.start_replacement(*cleaned, ticket, place),
        }
    }

    /// Where the segments are that a cleaned one was made of; `None` if they are not the same any more.
    fn place_of(&self, cleaned: &CleanedSegment) -> Option<Range<usize>> {
        let first = self.segments.iter().position(|segment| segment.id == cleaned.sources[0])?;
        let place = first..first + cleaned.sources.len();
        let found = self.segments.get(place.clone())?.iter().map(|segment| segment.id);
        let same = cleaned.staging.cuts == self.cuts.done && found.eq(cleaned.sources.iter().copied());
        (same && place.end < self.segments.len()).then_some(place)
    }

    fn start_replacement(&mut self, cleaned: CleanedSegment, ticket: Ticket, place: Range<usize>) {
        instrument::sometimes!("log_segments_replaced");
        let CleanedSegment { mut segment, aborted, kinds, staging, .. } = cleaned;
        segment.id = self.segment_id();
        if let Slot::Open(file) = &segment.slot {
            self.io.adopt(file);
        }
        segment.after = self.segments[place.start].after;
        let base = segment.base;
        let end = segment.end;
        let old: Vec<Segment> = self.segments.splice(place, [segment]).collect();
        self.tail.forget_below(end);
        self.aborted.replace(base..end, aborted);
        for merged in &old[1..] {
            instrument::sometimes!("log_segments_joined");
            self.snapshots.trim(merged.base);
        }
        let bases: Vec<Offset> = old.iter().map(|segment| segment.base).collect();
        self.retired.extend(old.into_iter().filter(|segment| self.reads.any_of(segment.id)));

        let mut files = Vec::new();
        let dir = self.dir.to_string();
        let rename = |kind, from, to| {
            let name = FileName::new(base, kind);
            DiskOp::Rename { from: name.marked(from).path(&dir), to: name.marked(to).path(&dir) }
        };
        let beside = |from, to| kinds.iter().map(|kind| rename(*kind, from, to)).collect::<Vec<_>>();
        let sync = || vec![DiskOp::SyncDir { path: dir.clone() }];
        let mut delete = |name: FileName| {
            let to = name.marked(Mark::Deleted).path(&dir);
            files.push(to.clone());
            DiskOp::Rename { from: name.path(&dir), to }
        };
        let first = delete(FileName::new(base, Kind::Log));
        let mut others = Vec::new();
        for old in &bases {
            // The snapshot of the producers at the first one stays, because the new segment begins there, too.
            let kinds = BESIDE.into_iter().filter(|kind| *old != base || *kind != Kind::Snapshot);
            let kinds = kinds.chain((*old != base).then_some(Kind::Log));
            others.extend(kinds.map(|kind| delete(FileName::new(*old, kind))));
        }
        let steps = [
            (beside(staging.mark, Mark::Swap), false),
            (vec![rename(Kind::Log, staging.mark, Mark::Swap)], false),
            (sync(), false),
            (vec![first], false),
            (sync(), false),
            // Not every segment has all kinds of files.
            (others, true),
            (sync(), false),
            (beside(Mark::Swap, Mark::None), false),
            (vec![rename(Kind::Log, Mark::Swap, Mark::None)], false),
            (sync(), false),
        ];
        let steps = steps.into_iter().map(|(ops, may_lack)| Step { ops, may_lack }).collect();
        self.replacements.current = Some(Replacement { ticket, steps, may_lack: false, left: 0, files, bases });
        self.next_replacement_step();
    }

    fn next_replacement_step(&mut self) {
        let current = self.replacements.current.as_mut().expect("a replacement under way");
        if let Some(Step { ops, may_lack }) = current.steps.pop_front() {
            current.left = ops.len();
            current.may_lack = may_lack;
            for op in ops {
                self.io.submit(op, OpKind::Replace);
            }
            return;
        }
        let Replacement { ticket, files, bases, .. } = self.replacements.current.take().expect("it has just ended");
        for base in bases {
            self.forget_corrupt(base);
        }
        self.events.push_back(LogEvent::Trimmed { files });
        self.events.push_back(LogEvent::Replaced { ticket });
    }

    pub(super) fn replace_completed(&mut self, result: DiskResult) {
        let current = self.replacements.current.as_mut().expect("a replacement under way");
        match result {
            Err(error) if !(current.may_lack && error.kind() == io::ErrorKind::NotFound) => {
                self.break_down("change the names in", self.dir.to_string(), None, error);
            }
            _ => {
                current.left -= 1;
                if current.left == 0 {
                    self.next_replacement_step();
                }
            }
        }
    }
}

fn is_opening(segment: &Segment) -> bool {
    matches!(segment.slot, Slot::Opening(_) | Slot::Held(_))
}
