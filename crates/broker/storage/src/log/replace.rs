//! Swaps a compacted or repaired segment in for the segments that it was made from.
//!
//! In memory the swap is immediate. On disk, files are renamed in steps. The directory is fsynced between steps
//! wherever a power failure could otherwise mix old and new segments:
//!
//! 1. The new files are renamed from `.cleaned` or `.repaired` to `.swap`. Before this step, recovery deletes the new
//!    files. After it, recovery completes the swap.
//! 2. The old files are renamed to `.deleted`, beginning with the log file whose name the new segment takes. As long as
//!    that file exists, all old files do, so recovery can still discard a corrupt `.swap` file.
//! 3. The `.swap` suffix is removed from the new files.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;

use protocol::Offset;
use runtime::{DiskOp, DiskResult};

use super::Log;
use super::state::replace::{Replacement, ReplacementStep};
use crate::error::LogError;
use crate::event::{LogEvent, Ticket};
use crate::io::OpKind;
use crate::names::{COMPANION_KINDS, FileKind, FileName, Suffix};
use crate::rewrite::{CleanedSegment, Staging};
use crate::segment::{FileState, Segment, SharedPath};

impl Log {
    /// Swaps a compacted or repaired segment in for the segments that it was made from. [`LogEvent::Replaced`] follows
    /// when the swap is durable. If the log was truncated meanwhile, or some of those segments are gone, the request
    /// fails without changing the log, and the owner must delete the [new files](CleanedSegment::files).
    pub fn replace(&mut self, cleaned: Box<CleanedSegment>) -> Ticket {
        let ticket = self.next_ticket();
        match &self.broken {
            Some(error) => {
                let error = error.clone().into();
                self.fail_request(ticket, error);
            }
            None => {
                self.replacements.queued.push_back((cleaned, ticket));
                self.advance();
            }
        }
        ticket
    }

    pub(super) fn staging(&self, suffix: Suffix) -> Staging {
        let index_interval = self.config.index_interval_bytes;
        Staging {
            dir: SharedPath::clone(&self.dir),
            suffix,
            truncation_count: self.truncations.completed_count,
            index_interval,
        }
    }

    /// Starts the next queued replacement, if no other operation is changing the log's files.
    pub(super) fn advance_replacements(&mut self) {
        self.replaced_segments.retain(|segment| self.reads.is_reading(segment.id));
        let must_wait = self.flushes.is_running() || self.truncations.is_requested() || self.trims.is_running();
        if self.replacements.queued.is_empty() || self.replacements.is_running() || must_wait {
            return;
        }

        let (cleaned, ticket) = self.replacements.queued.pop_front().expect("there is one");
        match self.find_sources(&cleaned) {
            _ if self.is_closing => self.fail_request(ticket, LogError::Busy("closed")),
            None => {
                instrument::sometimes!("cleaned_segment_outrun");
                self.fail_request(ticket, LogError::Truncated);
            }
            Some(sources) if self.segments[sources.clone()].iter().any(is_opening) => {
                // A file must not be renamed while an open operation for its old name is pending.
                self.replacements.queued.push_front((cleaned, ticket));
            }
            Some(sources) => self.start_replacement(*cleaned, ticket, sources),
        }
    }

    /// The indexes of the segments that `cleaned` was made from; `None` if those segments have changed since.
    fn find_sources(&self, cleaned: &CleanedSegment) -> Option<Range<usize>> {
        let first = self.segments.iter().position(|segment| segment.id == cleaned.sources[0])?;
        let sources = first..first + cleaned.sources.len();
        let found = self.segments.get(sources.clone())?.iter().map(|segment| segment.id);
        let is_unchanged = cleaned.staging.truncation_count == self.truncations.completed_count
            && found.eq(cleaned.sources.iter().copied());
        (is_unchanged && sources.end < self.segments.len()).then_some(sources)
    }

    fn start_replacement(&mut self, cleaned: CleanedSegment, ticket: Ticket, sources: Range<usize>) {
        instrument::sometimes!("log_segments_replaced");
        let CleanedSegment { mut segment, aborted, index_kinds, staging, is_corrupt, .. } = cleaned;
        segment.id = self.next_segment_id();
        if let FileState::Open(file) = &segment.file_state {
            self.io.adopt(file);
        }
        segment.log_end_at_roll = self.segments[sources.start].log_end_at_roll;

        let base = segment.base;
        let end = segment.end;
        let old: Vec<Segment> = self.segments.splice(sources, [segment]).collect();
        self.tail.evict_below(end);
        self.aborted.replace(base..end, aborted);
        for merged in &old[1..] {
            instrument::sometimes!("log_segments_joined");
            self.producer_snapshots.forget(merged.base);
        }
        let old_bases: Vec<Offset> = old.iter().map(|segment| segment.base).collect();
        self.replaced_segments.extend(old.into_iter().filter(|segment| self.reads.is_reading(segment.id)));

        let (steps, deleted_files) = plan_renames(&staging, &index_kinds, &old_bases);
        let sound_bases = if is_corrupt { Vec::new() } else { old_bases };
        self.replacements.current =
            Some(Replacement { ticket, steps, allows_missing_files: false, ops_left: 0, deleted_files, sound_bases });
        self.next_replacement_step();
    }

    fn next_replacement_step(&mut self) {
        let current = self.replacements.current.as_mut().expect("a replacement under way");
        if let Some(ReplacementStep { ops, allows_missing_files }) = current.steps.pop_front() {
            current.ops_left = ops.len();
            current.allows_missing_files = allows_missing_files;
            for op in ops {
                self.io.submit(op, OpKind::Replace);
            }
            return;
        }
        let Replacement { ticket, deleted_files, sound_bases, .. } =
            self.replacements.current.take().expect("it has just ended");
        for base in sound_bases {
            self.unmark_corrupt(base);
        }
        self.events.push_back(LogEvent::Trimmed { files: deleted_files });
        self.events.push_back(LogEvent::Replaced { ticket });
    }

    pub(super) fn on_replacement_op_completed(&mut self, result: DiskResult) {
        let current = self.replacements.current.as_mut().expect("a replacement under way");
        match result {
            Err(error) if !(current.allows_missing_files && error.kind() == io::ErrorKind::NotFound) => {
                self.mark_broken("change the names in", self.dir.to_string(), None, error);
            }
            _ => {
                current.ops_left -= 1;
                if current.ops_left == 0 {
                    self.next_replacement_step();
                }
            }
        }
    }
}

/// The disk operations that replace the segments `old_bases` by a new segment with the first of these base offsets.
/// Also returns the `.deleted` paths of the old files.
fn plan_renames(
    staging: &Staging,
    index_kinds: &[FileKind],
    old_bases: &[Offset],
) -> (VecDeque<ReplacementStep>, Vec<String>) {
    let base = old_bases[0];
    let dir = &*staging.dir;
    let rename = |kind, from, to| {
        let name = FileName::new(base, kind);
        DiskOp::Rename { from: name.with_suffix(from).path(dir), to: name.with_suffix(to).path(dir) }
    };
    let step = |ops| ReplacementStep { ops, allows_missing_files: false };
    let rename_indexes = |from, to| step(index_kinds.iter().map(|kind| rename(*kind, from, to)).collect());
    let rename_log = |from, to| step(vec![rename(FileKind::Log, from, to)]);
    let sync_dir = || step(vec![DiskOp::SyncDir { path: dir.to_owned() }]);

    let mut deleted_files = Vec::new();
    let mut delete = |name: FileName| {
        let to = name.with_suffix(Suffix::Deleted).path(dir);
        deleted_files.push(to.clone());
        DiskOp::Rename { from: name.path(dir), to }
    };
    let delete_first_log = delete(FileName::new(base, FileKind::Log));
    let mut delete_others = Vec::new();
    for &old_base in old_bases {
        // The first segment's producer snapshot stays, because the new segment has the same base offset.
        let kinds = COMPANION_KINDS.into_iter().filter(|kind| old_base != base || *kind != FileKind::Snapshot);
        let kinds = kinds.chain((old_base != base).then_some(FileKind::Log));
        delete_others.extend(kinds.map(|kind| delete(FileName::new(old_base, kind))));
    }

    let steps = [
        rename_indexes(staging.suffix, Suffix::Swap),
        rename_log(staging.suffix, Suffix::Swap),
        sync_dir(),
        step(vec![delete_first_log]),
        sync_dir(),
        // Not every segment has all kinds of files.
        ReplacementStep { ops: delete_others, allows_missing_files: true },
        sync_dir(),
        rename_indexes(Suffix::Swap, Suffix::None),
        rename_log(Suffix::Swap, Suffix::None),
        sync_dir(),
    ];
    (steps.into(), deleted_files)
}

fn is_opening(segment: &Segment) -> bool {
    matches!(segment.file_state, FileState::Opening(_) | FileState::AwaitingFlush(_))
}
