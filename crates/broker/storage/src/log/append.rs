//! Appends. Batches get their offsets at once, and the log end offset advances when the disk has written them.

use std::io;

use ::log::{ActiveSegment, BadBatch, BatchSpan, Incoming, Roll, RollLimits, Walk, jitter, must_roll};
use instrument::inject;
use protocol::batch::Batch;
use protocol::{Chunks, LeaderEpoch, Offset, Timestamp};
use runtime::{DiskOutput, DiskResult};
use smallvec::SmallVec;

use super::Log;
use super::state::PendingAppend;
use crate::batches::{StoredBatch, peek_header};
use crate::config::LogConfig;
use crate::error::{AppendError, DiskError};
use crate::event::{Assigned, LogEvent};
use crate::io::OpKind;
use crate::segment::{FileOp, FileState, Segment};

/// The batches of one append with their bytes. Most appends have a single batch.
type Batches = SmallVec<(BatchSpan, Chunks), 1>;

/// The largest value of `segment.bytes`.
const MAX_SEGMENT_BYTES: u64 = (1 << 31) - 1;

impl Log {
    /// Appends validated batches, which together must fit into one segment. Each batch gets the next offsets and
    /// `epoch`. Only the first sixteen bytes of a batch are rewritten; the rest is shared with the request.
    ///
    /// `epoch` must be the latest epoch of the log, which [`Log::assign_epoch`] sets. `now` is the host's time, and is
    /// only used to roll segments whose records have no timestamps.
    pub fn append_as_leader(
        &mut self,
        epoch: LeaderEpoch,
        batches: Vec<Batch>,
        now: Timestamp,
    ) -> Result<Assigned, AppendError> {
        self.append_produced(epoch, &batches, now)
    }

    /// Like [`Log::append_as_leader`], but borrows the batches.
    pub fn append_produced(
        &mut self,
        epoch: LeaderEpoch,
        batches: &[Batch],
        now: Timestamp,
    ) -> Result<Assigned, AppendError> {
        self.append_with_limit(self.config.segment_bytes, epoch, batches, now)
    }

    /// Like [`Log::append_produced`], for batches that can no longer be rejected, such as those of the KRaft leader. If
    /// they exceed `segment.bytes`, they get a segment of their own, as they do on a follower.
    pub fn append_decided(
        &mut self,
        epoch: LeaderEpoch,
        batches: &[Batch],
        now: Timestamp,
    ) -> Result<Assigned, AppendError> {
        inject!(quorum_append_must_fit, return self.append_produced(epoch, batches, now));
        self.append_with_limit(MAX_SEGMENT_BYTES, epoch, batches, now)
    }

    fn append_with_limit(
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

        let bytes = total_bytes(&assigned);
        if bytes > segment_bytes {
            return Err(AppendError::TooLarge { bytes, segment_bytes });
        }
        Ok(self.append(&mut assigned, now))
    }

    /// Appends batches that were fetched from the leader. They keep their offsets and epochs, and may exceed
    /// `segment.bytes`. Their order and CRCs are checked. An incomplete batch at the end is ignored, and so are all
    /// batches from the first one whose epoch is above `epoch_max`, the leader epoch of the fetch (KAFKA-18723).
    pub fn append_as_follower(
        &mut self,
        mut records: Chunks,
        epoch_max: LeaderEpoch,
        now: Timestamp,
    ) -> Result<Assigned, AppendError> {
        self.available()?;

        // All batches are validated before the log is changed.
        let mut walk = Walk::new(self.next_offset, self.epochs.latest_epoch());
        let mut batches = Batches::new();
        while !records.is_empty() {
            let bad = |bad| AppendError::Bad { index: batches.len(), bad };
            let span = match peek_header(&records, records.len() as u64) {
                Ok(span) => span.expect("all the bytes that there are"),
                Err(BadBatch::Torn { .. }) => break,
                Err(error) => return Err(bad(error)),
            };
            if span.epoch > epoch_max {
                break;
            }
            inject!(copy_needs_first_sequence, {
                if let Some(producer) = span.producer {
                    let mut earlier = batches.iter().filter_map(|(span, _)| span.producer);
                    let is_known = self.producers.get(producer.id).is_some() || earlier.any(|it| it.id == producer.id);
                    if producer.base_sequence > 0 && !is_known {
                        return Err(bad(BadBatch::Offsets { base: span.base, last: span.last, expected: walk.end }));
                    }
                }
            });
            if let Err(error) = walk.step(&span) {
                if batches.is_empty() && matches!(error, BadBatch::Epoch { .. }) {
                    self.mark_latest_epoch_corrupt(error);
                }
                return Err(bad(error));
            }
            let batch = StoredBatch::new(span, records.split_to(span.size as usize));
            batch.check_crc().map_err(bad)?;
            batches.push((batch.span, batch.bytes));
        }

        // A follower learns the start offset of each leader epoch from the batches.
        for (span, _) in &batches {
            if span.epoch > self.epochs.latest_epoch() && self.epochs.assign(span.epoch, span.base) {
                self.epoch_checkpoint.mark_changed();
            }
        }
        self.write_epoch_checkpoint();
        Ok(self.append(&mut batches, now))
    }

    /// Adds batches with final offsets to the active segment in memory, and queues their write.
    fn append(&mut self, batches: &mut [(BatchSpan, Chunks)], now: Timestamp) -> Assigned {
        let base = self.next_offset;
        let (Some((first, _)), Some((last, _))) = (batches.first(), batches.last()) else {
            return Assigned { ticket: None, base, end: base };
        };
        let end = last.end();

        let newest = batches.iter().map(|(span, _)| span.max_timestamp).max().unwrap_or(Timestamp::NONE);
        let incoming = Incoming { bytes: total_bytes(batches), last: last.last, newest };
        if self.must_roll(&incoming, now) {
            // A compacted log may have an offset gap that exceeds the 2^31 offsets that a segment can span. The new
            // segment then begins after the gap.
            let exceeds_segment_range = last.last.0 - base.0 > i64::from(i32::MAX);
            self.roll(if exceeds_segment_range { first.base } else { base }, now);
        }

        let ticket = self.next_ticket();
        let interval = self.config.index_interval_bytes;
        let segment = self.segments.last_mut().expect("there is always a segment");
        let id = segment.id;
        let start_position = segment.size;
        segment.created_at.get_or_insert(now);
        segment.modified_at = Some(now);
        // A truncation may have made a closed segment active again, and its index files are now outdated.
        segment.are_indexes_saved = false;

        // The indexes, the tail cache and the producer state include the batches before they are written.
        let mut spans = Vec::with_capacity(batches.len());
        let mut data = Chunks::new();
        for (span, batch) in batches {
            let span = *span;
            let batch = std::mem::take(batch);
            segment.index_batch(&span, segment.size, interval);
            self.tail.push(span, id, segment.size, batch.clone());
            segment.size += u64::from(span.size);
            if let Some(aborted) = self.producers.take(&span) {
                self.aborted.push(aborted);
            }
            data.append(batch);
            spans.push(span);
        }
        let end_position = segment.size;
        segment.end = end;
        self.next_offset = end;

        let unflushed_records = (end.0 - self.flushes.requested_offset().0) as u64;
        let needs_flush = self.config.flush_messages.is_some_and(|max| unflushed_records >= max);
        self.pending_appends.push_back(PendingAppend {
            ticket,
            segment: id,
            base,
            end,
            start_position,
            end_position,
            batches: spans,
            data,
            is_written: false,
            needs_flush,
        });
        self.submit_appends();
        if needs_flush {
            self.request_flush(None);
        }
        Assigned { ticket: Some(ticket), base, end }
    }

    /// Submits the waiting appends of one segment as a single write, unless a write is already in flight.
    fn submit_appends(&mut self) {
        if self.is_append_in_flight {
            return;
        }
        // Below the checkpointed recovery point, recovery treats a batch as corrupt if the leader epoch checkpoint
        // lacks its epoch. After a truncation, new batches are appended below that point, so their epoch must be stored
        // first.
        if self.is_checkpoint_ahead() && self.epoch_checkpoint.is_writing() {
            return;
        }

        let mut waiting = self.pending_appends.range_mut(self.submitted_appends..).peekable();
        let Some(id) = waiting.peek().map(|first| first.segment) else { return };
        let mut data = Chunks::new();
        while let Some(pending) = waiting.next_if(|pending| pending.segment == id) {
            data.append(std::mem::take(&mut pending.data));
            self.submitted_appends += 1;
        }
        self.is_append_in_flight = true;
        self.submit_file_op(id, FileOp::Append(data), OpKind::Append);

        // If the segment's file cannot be created before a flush, request that flush again: an earlier request may have
        // failed together with an earlier append.
        let awaiting =
            self.segments.iter().rev().find(|it| it.id == id && matches!(it.file_state, FileState::AwaitingFlush(_)));
        if let Some(target) = awaiting.map(|segment| segment.log_end_at_roll) {
            self.request_flush_below(target, None);
        }
    }

    /// The offset after the last submitted append. A flush that begins now covers all offsets below it.
    pub(super) fn submitted_end(&self) -> Offset {
        self.pending_appends.get(self.submitted_appends).map_or(self.next_offset, |waiting| waiting.base)
    }

    fn must_roll(&mut self, incoming: &Incoming, now: Timestamp) -> bool {
        let LogConfig { segment_bytes, segment_ms, segment_jitter_ms, segment_index_bytes, .. } = self.config;
        let active = self.segments.last_mut().expect("there is always a segment");
        let jitter_ms = jitter(&self.dir, active.base, segment_jitter_ms, segment_ms);
        let limits = RollLimits { segment_bytes, segment_ms: segment_ms - jitter_ms };
        let active = ActiveSegment {
            base: active.base,
            size: active.size,
            first: active.first_timestamp(),
            begun: *active.created_at.get_or_insert(now),
            index_full: active.offset_index.is_full(segment_index_bytes)
                || active.time_index.is_full(segment_index_bytes),
        };
        let reason = must_roll(limits, &active, incoming, now);
        if reason == Some(Roll::Time) {
            instrument::sometimes!("log_rolled_by_time");
        }
        reason.is_some()
    }

    /// Begins a new segment at `base`, which is the log's next offset or higher. The previous segment is flushed in the
    /// background.
    pub(super) fn roll(&mut self, base: Offset, now: Timestamp) {
        instrument::sometimes!("log_rolled");
        self.active_segment().time_index.finish();
        self.active_segment().end = base;

        let id = self.next_segment_id();
        let mut segment = Segment::new(id, base);
        segment.log_end_at_roll = self.next_offset;
        self.producer_snapshots.capture(base, &self.producers);
        segment.created_at = Some(now);

        // In two cases, recovery could not tell whether the previous segment has lost its end in a crash: if it is
        // below the checkpointed recovery point, and if an offset gap follows it anyway. The new file is then created
        // only after the previous segment is durable.
        if self.is_checkpoint_ahead() || segment.begins_after_gap() {
            instrument::sometimes!("log_roll_waits_for_flush");
            segment.file_state = FileState::AwaitingFlush(Vec::new());
        }
        self.segments.push(segment);
        self.request_flush(None);
    }

    pub(super) fn on_append_completed(&mut self, result: DiskResult) {
        self.is_append_in_flight = false;
        let first_unwritten = self.pending_appends.iter().take_while(|pending| pending.is_written).count();
        let range = first_unwritten..self.submitted_appends;
        if range.is_empty() {
            // The appends of this write have already failed together with a flush. The queued truncation removes their
            // bytes.
            return match result {
                Err(error) if error.kind() != io::ErrorKind::StorageFull => {
                    self.mark_broken("append in", self.dir.to_string(), None, error);
                }
                _ => {}
            };
        }

        let from = self.pending_appends[range.start].start_position;
        let to = self.pending_appends[range.end - 1].end_position;
        let error = match result {
            // The write begins after `from` if it is the remainder of a short write. It ends after `to` if the last
            // submitted appends have meanwhile failed together with a flush; the queued truncation removes their bytes.
            Ok(DiskOutput::Written { at, len } | DiskOutput::Short { at, len, .. }) if at >= from && at + len >= to => {
                for pending in self.pending_appends.range_mut(range) {
                    pending.is_written = true;
                }
                return;
            }
            Ok(DiskOutput::Short { at, len, rest }) if at + len + rest.len() as u64 >= to && at >= from => {
                instrument::sometimes!("log_short_write");
                self.mark_flush_outdated();
                let id = self.pending_appends[range.start].segment;
                self.is_append_in_flight = true;
                self.submit_file_op(id, FileOp::Append(rest), OpKind::Append);
                return;
            }
            Ok(output) => io::Error::other(format!("asked to write {from} to {to}, the disk says {output:?}")),
            Err(error) => error,
        };

        let id = self.pending_appends[range.start].segment;
        let segment = self.segments.iter().find(|segment| segment.id == id);
        let path = segment.expect("the segment of a pending append").path(&self.dir);
        if error.kind() == io::ErrorKind::StorageFull {
            self.fail_appends_from(range.start, &DiskError::new("append to", path, Some(from), error));
        } else {
            self.mark_broken("append to", path, Some(from), error);
        }
    }

    /// Fails the pending appends from `index` on for lack of space. A truncation discards them before the next append.
    pub(super) fn fail_appends_from(&mut self, index: usize, error: &DiskError) {
        if index >= self.pending_appends.len() {
            return;
        }
        instrument::sometimes!("log_full");
        self.undo_producer_state_from(self.pending_appends[index].base);
        for pending in self.pending_appends.split_off(index) {
            self.fail_request(pending.ticket, error.clone().into());
        }
        self.submitted_appends = self.submitted_appends.min(index);

        // A segment may be waiting for a flush before its file is created. If all its appends have failed, their queued
        // write is dropped, and no longer counts as in flight.
        let pending = &self.pending_appends;
        for segment in &mut self.segments {
            if let FileState::AwaitingFlush(waiting) = &mut segment.file_state
                && pending.iter().all(|pending| pending.segment != segment.id)
                && waiting.extract_if(.., |(_, kind)| *kind == OpKind::Append).count() > 0
            {
                self.is_append_in_flight = false;
            }
        }
        self.discard_failed_appends();
    }

    /// Reverts the producer state and the aborted transactions to what they were before the offset `base`.
    fn undo_producer_state_from(&mut self, base: Offset) {
        self.aborted.truncate(base);
        inject!(state_before_append, return);
        self.producers.undo_from(base);
    }

    /// Completes the appends that are written, and durable if required, in order. Then submits the next write.
    pub(super) fn advance_appends(&mut self) {
        while let Some(first) = self.pending_appends.front() {
            if !first.is_written || (first.needs_flush && self.recovery_point < first.end) {
                break;
            }
            let first = self.pending_appends.pop_front().expect("there is a first");
            self.submitted_appends -= 1;
            self.log_end_offset = first.end;
            self.producers.completed(first.end);
            if let Some(segment) = self.segment_mut(first.segment) {
                segment.written_bytes = first.end_position;
            }
            let PendingAppend { ticket, base, end, batches, .. } = first;
            self.events.push_back(LogEvent::Appended { ticket, base, end, batches });
        }
        self.submit_appends();
    }
}

fn total_bytes(batches: &[(BatchSpan, Chunks)]) -> u64 {
    batches.iter().map(|(span, _)| u64::from(span.size)).sum()
}
