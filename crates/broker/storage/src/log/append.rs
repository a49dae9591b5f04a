//! Appends. They get their offsets at once, and the log's end moves when the disk has written them.

use std::io;

use ::log::{ActiveSegment, BadBatch, BatchSpan, Incoming, Roll, RollLimits, Walk, jitter, must_roll};
use protocol::batch::Batch;
use protocol::{Chunks, LeaderEpoch, Offset, Timestamp};
use runtime::{DiskOutput, DiskResult};
use smallvec::SmallVec;

use super::Log;
use super::state::Pending;
use crate::batches::{Stored, peek};
use crate::config::LogConfig;
use crate::error::{AppendError, DiskError};
use crate::event::{Assigned, LogEvent};
use crate::io::OpKind;
use crate::segment::{FileOp, Segment, Slot};

/// The batches of one append with their bytes. Most appends have one.
type Batches = SmallVec<[(BatchSpan, Chunks); 1]>;

/// The largest value of `segment.bytes`.
const SEGMENT_BYTES_MAX: u64 = (1 << 31) - 1;

impl Log {
    /// Appends valid batches that fit into a segment together. Each gets the next offsets and `epoch`. Only the
    /// first sixteen bytes of a batch are new; the rest is shared.
    ///
    /// `epoch` must be the latest epoch of the log, which [`Log::assign_epoch`] sets. `now` is the host's time and
    /// counts only for records without timestamps.
    pub fn append_as_leader(
        &mut self,
        epoch: LeaderEpoch,
        batches: Vec<Batch>,
        now: Timestamp,
    ) -> Result<Assigned, AppendError> {
        self.append_produced(epoch, &batches, now)
    }

    /// Like [`Log::append_as_leader`], for batches that the caller keeps.
    pub fn append_produced(
        &mut self,
        epoch: LeaderEpoch,
        batches: &[Batch],
        now: Timestamp,
    ) -> Result<Assigned, AppendError> {
        self.append_within(self.config.segment_bytes, epoch, batches, now)
    }

    /// Like [`Log::append_produced`], for batches that cannot be refused any more, such as those of the quorum's
    /// leader. If they are larger than a segment should be, they get one of their own, as they do on a follower.
    pub fn append_decided(
        &mut self,
        epoch: LeaderEpoch,
        batches: &[Batch],
        now: Timestamp,
    ) -> Result<Assigned, AppendError> {
        if instrument::planted!(quorum_append_must_fit) {
            return self.append_produced(epoch, batches, now);
        }
        self.append_within(SEGMENT_BYTES_MAX, epoch, batches, now)
    }

    fn append_within(
        &mut self,
        segment_bytes: u64,
        epoch: LeaderEpoch,
        batches: &[Batch],
        now: Timestamp,
    ) -> Result<Assigned, AppendError> {
        self.available()?;
        let latest = self.epochs.latest_epoch();
        if epoch != latest {
            return Err(AppendError::Epoch { epoch, latest });
        }
        let mut next = self.next_offset;
        let mut assigned = Batches::with_capacity(batches.len());
        for batch in batches {
            let batch = batch.assign(next, epoch);
            assert!(
                batch.header.last_offset_delta >= 0,
                "a batch for the log ends before it begins: {:?}",
                batch.header
            );
            next = batch.header.next_offset();
            assigned.push((BatchSpan::of(&batch.header).with_marker(&batch.bytes), batch.bytes));
        }
        let bytes = bytes_of(&assigned);
        if bytes > segment_bytes {
            return Err(AppendError::TooLarge { bytes, segment_bytes });
        }
        Ok(self.append(&mut assigned, now))
    }

    /// Appends batches from a leader, which keep their offsets and epochs and may be larger than a segment should be.
    /// The order and the CRCs are checked. An incomplete batch at the end is left out, and so are all batches from the
    /// first one whose epoch is above `epoch_max`, the epoch of the fetch (KAFKA-18723).
    pub fn append_as_follower(
        &mut self,
        mut records: Chunks,
        epoch_max: LeaderEpoch,
        now: Timestamp,
    ) -> Result<Assigned, AppendError> {
        self.available()?;
        let mut walk = Walk::new(self.next_offset, self.epochs.latest_epoch());
        let mut batches = Batches::new();
        while !records.is_empty() {
            let bad = |bad| AppendError::Bad { index: batches.len(), bad };
            let span = match peek(&records, records.len() as u64) {
                Ok(span) => span.expect("all the bytes that there are"),
                Err(BadBatch::Torn { .. }) => break,
                Err(error) => return Err(bad(error)),
            };
            if span.epoch > epoch_max {
                break;
            }
            if instrument::planted!(copy_needs_first_sequence) && self.lacks_predecessor(&span, &batches) {
                return Err(bad(BadBatch::Offsets { base: span.base, last: span.last, expected: walk.end }));
            }
            if let Err(error) = walk.step(&span) {
                if batches.is_empty() && matches!(error, BadBatch::Epoch { .. }) {
                    self.doubt_latest_epoch(error);
                }
                return Err(bad(error));
            }
            let batch = Stored::new(span, records.split_to(span.size as usize));
            batch.check_crc().map_err(bad)?;
            batches.push((batch.span, batch.bytes));
        }
        for (span, _) in &batches {
            if span.epoch > self.epochs.latest_epoch() && self.epochs.assign(span.epoch, span.base) {
                self.epoch_file.changed();
            }
        }
        self.write_epochs();
        Ok(self.append(&mut batches, now))
    }

    /// The injected bug `copy_needs_first_sequence`: whether a batch continues a producer that neither the log nor the
    /// batches `before` it have.
    fn lacks_predecessor(&self, span: &BatchSpan, before: &Batches) -> bool {
        let Some(producer) = span.producer.filter(|producer| producer.base_sequence > 0) else { return false };
        let mut earlier = before.iter().filter_map(|(span, _)| span.producer);
        self.producers.get(producer.id).is_none() && earlier.all(|other| other.id != producer.id)
    }

    fn append(&mut self, batches: &mut [(BatchSpan, Chunks)], now: Timestamp) -> Assigned {
        let base = self.next_offset;
        let (Some((first, _)), Some((last, _))) = (batches.first(), batches.last()) else {
            return Assigned { ticket: None, base, end: base };
        };
        let end = last.end();
        let newest = batches.iter().map(|(span, _)| span.max_timestamp).max().unwrap_or(Timestamp::NONE);
        let incoming = Incoming { bytes: bytes_of(batches), last: last.last, newest };
        if self.must_roll(&incoming, now) {
            // The copy of a compacted log may have a gap that is larger than the range of a segment.
            let leaps = last.last.0 - base.0 > i64::from(i32::MAX);
            self.roll(if leaps { first.base } else { base }, now);
        }
        let ticket = self.ticket();
        let interval = self.config.index_interval_bytes;
        let segment = self.segments.last_mut().expect("there is always a segment");
        let id = segment.id;
        let from = segment.size;
        segment.begun.get_or_insert(now);
        segment.touched = Some(now);
        // A cut may have made a finished segment the last one again.
        segment.index_saved = false;
        let mut spans = Vec::with_capacity(batches.len());
        let mut data = Chunks::new();
        for (span, batch) in batches {
            let span = *span;
            let batch = std::mem::take(batch);
            segment.note(&span, segment.size, interval);
            self.tail.push(span, id, segment.size, batch.clone());
            segment.size += u64::from(span.size);
            if let Some(aborted) = self.producers.take(&span) {
                self.aborted.push(aborted);
            }
            data.append(batch);
            spans.push(span);
        }
        let to = segment.size;
        segment.end = end;
        self.next_offset = end;
        let flush = self.config.flush_messages.is_some_and(|max| (end.0 - self.flushes.requested().0) as u64 >= max);
        let written = false;
        self.pending.push_back(Pending {
            ticket,
            segment: id,
            base,
            end,
            from,
            to,
            batches: spans,
            data,
            written,
            flush,
        });
        self.submit_appends();
        if flush {
            self.request_flush(None);
        }
        Assigned { ticket: Some(ticket), base, end }
    }

    /// Submits the appends that wait for one segment, unless an append is under way.
    fn submit_appends(&mut self) {
        if self.appending {
            return;
        }
        // Below the checkpointed recovery point, recovery takes a batch for corrupt if the leader epoch checkpoint
        // lacks its epoch. After a truncation new batches lie there, so their epoch must be stored first.
        if self.is_careful() && self.epoch_file.is_writing() {
            return;
        }
        let mut waiting = self.pending.range_mut(self.submitted..).peekable();
        let Some(id) = waiting.peek().map(|first| first.segment) else { return };
        let mut data = Chunks::new();
        while let Some(pending) = waiting.next_if(|pending| pending.segment == id) {
            data.append(std::mem::take(&mut pending.data));
            self.submitted += 1;
        }
        self.appending = true;
        self.on_file(id, FileOp::Append(data), OpKind::Appended);
        // The segment waits for a flush, which may have failed together with the former append.
        let held = self.segments.iter().rev().find(|it| it.id == id && matches!(it.slot, Slot::Held(_)));
        if let Some(after) = held.map(|segment| segment.after) {
            self.request_flush_below(after, None);
        }
    }

    /// The log's end after all submitted appends. A flush that begins now covers everything below.
    pub(super) fn submitted_end(&self) -> Offset {
        self.pending.get(self.submitted).map_or(self.next_offset, |waiting| waiting.base)
    }

    fn must_roll(&mut self, incoming: &Incoming, now: Timestamp) -> bool {
        let LogConfig { segment_bytes, segment_ms, segment_jitter_ms, segment_index_bytes, .. } = self.config;
        let active = self.segments.last_mut().expect("there is always a segment");
        let early = jitter(&self.dir, active.base, segment_jitter_ms, segment_ms);
        let limits = RollLimits { segment_bytes, segment_ms: segment_ms - early };
        let active = ActiveSegment {
            base: active.base,
            size: active.size,
            first: active.first_timestamp(),
            begun: *active.begun.get_or_insert(now),
            index_full: active.index.is_full(segment_index_bytes) || active.time.is_full(segment_index_bytes),
        };
        must_roll(limits, &active, incoming, now)
            .inspect(|why| {
                if *why == Roll::Time {
                    instrument::sometimes!("log_rolled_by_time");
                }
            })
            .is_some()
    }

    /// Begins a new segment at `base`, which is the next offset or above it. The former segment is flushed in the
    /// background.
    pub(super) fn roll(&mut self, base: Offset, now: Timestamp) {
        instrument::sometimes!("log_rolled");
        self.active().time.finish();
        self.active().end = base;
        let id = self.segment_id();
        let mut segment = Segment::new(id, base);
        segment.after = self.next_offset;
        self.snapshots.take(base, &self.producers);
        segment.begun = Some(now);
        // Behind a gap a reader could not tell whether the former segment has lost its end.
        if self.is_careful() || segment.leaps() {
            instrument::sometimes!("log_roll_waits_for_flush");
            segment.slot = Slot::Held(Vec::new());
        }
        self.segments.push(segment);
        self.request_flush(None);
    }

    pub(super) fn append_completed(&mut self, result: DiskResult) {
        self.appending = false;
        let written = self.pending.iter().take_while(|pending| pending.written).count();
        let range = written..self.submitted;
        if range.is_empty() {
            // The append has failed already, together with the flush before it. The following cut removes its bytes.
            return match result {
                Err(error) if error.kind() != io::ErrorKind::StorageFull => {
                    self.break_down("append in", self.dir.to_string(), None, error);
                }
                _ => {}
            };
        }
        let from = self.pending[range.start].from;
        let to = self.pending[range.end - 1].to;
        let error = match result {
            // The write begins later than `from` if an earlier write was partial. It ends behind `to` if a flush has
            // failed meanwhile together with the last of the submitted appends; the following cut removes their bytes.
            Ok(DiskOutput::Written { at, len } | DiskOutput::Short { at, len, .. }) if at >= from && at + len >= to => {
                for pending in self.pending.range_mut(range) {
                    pending.written = true;
                }
                return;
            }
            Ok(DiskOutput::Short { at, len, rest }) if at + len + rest.len() as u64 >= to && at >= from => {
                instrument::sometimes!("log_short_write");
                self.flush_outrun();
                let id = self.pending[range.start].segment;
                self.appending = true;
                self.on_file(id, FileOp::Append(rest), OpKind::Appended);
                return;
            }
            Ok(output) => io::Error::other(format!("asked to write {from} to {to}, the disk says {output:?}")),
            Err(error) => error,
        };
        let id = self.pending[range.start].segment;
        let segment = self.segments.iter().find(|segment| segment.id == id);
        let path = segment.expect("the segment of a pending append").path(&self.dir);
        if error.kind() == io::ErrorKind::StorageFull {
            self.append_failed(range.start, &DiskError::new("append to", path, Some(from), error));
        } else {
            self.break_down("append to", path, Some(from), error);
        }
    }

    /// The pending appends from `index` on have failed for lack of space. The log is repaired before the next append.
    pub(super) fn append_failed(&mut self, index: usize, error: &DiskError) {
        if index >= self.pending.len() {
            return;
        }
        instrument::sometimes!("log_full");
        if !instrument::planted!(state_before_append) {
            self.producers.undo_from(self.pending[index].base);
        }
        self.aborted.truncate(self.pending[index].base);
        for pending in self.pending.split_off(index) {
            self.fail(pending.ticket, error.clone().into());
        }
        self.submitted = self.submitted.min(index);
        let pending = &self.pending;
        for segment in &mut self.segments {
            // The segment waits for a flush so that its file can be created, but no append needs it any more.
            if let Slot::Held(waiting) = &mut segment.slot
                && pending.iter().all(|pending| pending.segment != segment.id)
                && waiting.extract_if(.., |(_, what)| *what == OpKind::Appended).count() > 0
            {
                self.appending = false;
            }
        }
        self.repair();
    }

    pub(super) fn progress_appends(&mut self) {
        while let Some(first) = self.pending.front() {
            if !first.written || (first.flush && self.recovery_point < first.end) {
                break;
            }
            let first = self.pending.pop_front().expect("there is a first");
            self.submitted -= 1;
            self.log_end_offset = first.end;
            self.producers.completed(first.end);
            if let Some(segment) = self.segment(first.segment) {
                segment.written = first.to;
            }
            let Pending { ticket, base, end, batches, .. } = first;
            self.events.push_back(LogEvent::Appended { ticket, base, end, batches });
        }
        self.submit_appends();
    }
}

fn bytes_of(batches: &[(BatchSpan, Chunks)]) -> u64 {
    batches.iter().map(|(span, _)| u64::from(span.size)).sum()
}
