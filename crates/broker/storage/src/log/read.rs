//! Reads. The newest batches come from the tail cache, and older ones from disk in a few steps. Records that are only
//! forwarded to a client can be sent directly from their file: see `send`.

use ::log::BatchSpan;
use instrument::{Scale, inject};
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, Offset};
use runtime::{DiskOutput, DiskResult};

use super::Log;
use super::state::read::{DiskRead, ReadMode};
use crate::batches::{StoredBatch, peek_header};
use crate::corruption::ReadRules;
use crate::error::{DiskError, LogError};
use crate::event::{LogEvent, ReadData, Reading, Ticket};
use crate::io::OpKind;
use crate::segment::{FileOp, Segment};
use crate::segment_id::SegmentId;
use crate::tail::ReadBounds;
use crate::verify::{Flaw, check_epoch, check_offsets};

/// The smallest number of bytes that is read at once.
const MIN_READ_BYTES: u64 = 16 << 10;
/// The most bytes that are read at once to find the first batch. Only a missing index requires a longer search.
const MAX_SEARCH_BYTES: u64 = 4 << 20;

/// What a read must do next, after it has processed the bytes that it has so far.
enum ParseOutcome {
    /// At least this many more bytes are needed.
    NeedsBytes(u64),
    /// The first wanted batch has this header, and the records can be sent from the file.
    SendFromFile(BatchSpan),
    /// The result is complete.
    Done,
    /// The index entry at which the read began does not match the batch there.
    WrongIndexEntry,
    /// The read must restart with [`ReadMode::Copy`], which reads all bytes of every batch.
    NeedsCopy,
    /// The bytes at this position are corrupt.
    Corrupt(u64, Flaw),
}

impl Log {
    /// The most bytes that [`Log::read_to_send`] returns in memory, if the disk can send from files.
    pub const SENT_FROM_MEMORY_MAX: u64 = 1 << 20;

    /// Reads whole batches of one segment, beginning with the batch that contains the offset `from`. The batches end at
    /// or below both `upper` and the log end offset, and have at most `bytes` bytes in total. With `min_one`, the first
    /// batch is returned even if it is larger. If compaction has emptied all these batches, the read continues in the
    /// next segment.
    ///
    /// Recent appends are read from memory. The call fails if `from` is [out of range](LogError::OutOfRange), if the
    /// log is broken, or if it is being emptied.
    pub fn read(&mut self, from: Offset, upper: Offset, bytes: u64, min_one: bool) -> Result<Reading, LogError> {
        self.read_with_mode(ReadMode::Bytes, from, upper, bytes, min_one)
    }

    /// Like [`Log::read`], for records that are only forwarded to a client. The result may refer to a range of the
    /// segment file instead of holding the bytes, and may contain fewer batches than the limits allow.
    pub fn read_to_send(
        &mut self,
        from: Offset,
        upper: Offset,
        bytes: u64,
        min_one: bool,
    ) -> Result<Reading, LogError> {
        let mode = if self.io.part_bytes_min().is_some() { ReadMode::PreferFile } else { ReadMode::Bytes };
        self.read_with_mode(mode, from, upper, bytes, min_one)
    }

    /// Like [`Log::read`] with `min_one`, but never uses the disk. `None` if the first batch is not in the tail cache.
    pub fn read_in_memory(&self, from: Offset, upper: Offset, bytes: u64) -> Option<ReadData> {
        let upper = upper.min(self.log_end_offset).min(self.truncations.readable_end().ok()?);
        if self.broken.is_some() || from < self.log_start_offset || from >= upper {
            return None;
        }
        let read = self.tail.read(&ReadBounds { from, upper, bytes, min_one: true })?;
        (!read.records.is_empty()).then_some(read)
    }

    /// The memory in bytes that the tail cache uses for the newest batches.
    pub fn tail_memory(&self) -> usize {
        self.tail.memory()
    }

    /// Empties the tail cache. Its batches are then read from disk.
    pub fn drop_tail(&mut self) {
        self.tail.clear();
    }

    fn read_with_mode(
        &mut self,
        mode: ReadMode,
        from: Offset,
        upper: Offset,
        bytes: u64,
        min_one: bool,
    ) -> Result<Reading, LogError> {
        if let Some(error) = &self.broken {
            return Err(error.clone().into());
        }
        let start = self.log_start_offset;
        let end = self.log_end_offset;
        if from < start || from > end {
            return Err(LogError::OutOfRange { asked: from, start, end });
        }
        let upper = upper.min(end).min(self.truncations.readable_end()?);
        let bounds = ReadBounds { from, upper, bytes, min_one };
        if from >= upper {
            return Ok(Reading::Ready(bounds.empty_result()));
        }

        // The broker reserves memory only up to the fetch's byte limit, so a larger cached result is sent from the
        // file.
        let reserved = bytes.min(Self::SENT_FROM_MEMORY_MAX);
        let in_memory_max = match self.io.part_bytes_min() {
            Some(min_file_bytes) if mode == ReadMode::PreferFile => Some(min_file_bytes.max(reserved)),
            _ => None,
        };
        let fits = |data: &ReadData| in_memory_max.is_none_or(|max| data.records.len() as u64 <= max);
        if let Some(data) = self.tail.read(&bounds).filter(fits) {
            return Ok(Reading::Ready(data));
        }
        if mode == ReadMode::PreferFile && bytes == 0 && !min_one {
            return Ok(Reading::Ready(bounds.empty_result()));
        }

        let index = self.segments.partition_point(|segment| segment.base <= from) - 1;
        let ticket = self.next_ticket();
        self.start_read(ticket, mode, bounds, index);
        Ok(Reading::Pending(ticket))
    }

    /// Begins a read from disk in the segment `self.segments[index]`.
    fn start_read(&mut self, ticket: Ticket, mode: ReadMode, mut bounds: ReadBounds, index: usize) {
        if mode == ReadMode::Copy {
            bounds.bytes = bounds.bytes.min(Self::SENT_FROM_MEMORY_MAX);
        }
        let segment = &self.segments[index];
        let (position, bound) = segment.position_bounds(bounds.from);
        let read = DiskRead {
            bounds,
            segment: segment.id,
            position,
            buffer: Chunks::new(),
            data: bounds.empty_result(),
            unconfirmed_index_entry: segment.offset_index.last_offset_at(bounds.from),
            has_met_wrong_entry: false,
            last_skipped: None,
            corrected_epoch: None,
            previous_end: None,
            has_records: false,
            mode,
            verified_range: 0..0,
            current_batch: None,
        };
        self.reads.0.insert(ticket, read);

        let search_bytes = bound - position;
        let min_bytes = Scale::PieceBytes.limit(MIN_READ_BYTES);
        let first_read_bytes = match mode {
            ReadMode::Bytes => search_bytes.min(MAX_SEARCH_BYTES).saturating_add(bounds.bytes).max(min_bytes),
            // The records may be sent from the file, so read only enough to find the first header.
            _ => search_bytes.clamp(HEADER_SIZE as u64, min_bytes),
        };
        self.read_more(ticket, first_read_bytes);
    }

    pub(super) fn read_more(&mut self, ticket: Ticket, bytes: u64) {
        let read = &self.reads.0[&ticket];
        let id = read.segment;
        let at = read.position;
        let len = self.segment_mut(id).map_or(0, |segment| bytes.min(segment.size - at));
        self.submit_file_op(id, FileOp::ReadAt { at, len }, OpKind::Read(ticket));
    }

    pub(super) fn on_read_completed(&mut self, ticket: Ticket, result: DiskResult) {
        let Some(read) = self.reads.0.get_mut(&ticket) else { return };
        let id = read.segment;
        let at = read.position;
        let chunks = match result {
            Ok(DiskOutput::Read(chunks)) => chunks,
            Ok(other) => unreachable!("a disk completed ReadAt with {other:?}"),
            Err(error) => {
                instrument::sometimes!("log_read_failed");
                return self.fail_read(ticket, |path| DiskError::new("read", path, Some(at), error));
            }
        };

        let is_end_of_file = chunks.is_empty();
        read.position += chunks.len() as u64;
        read.buffer.append(chunks);
        if let ReadMode::Verifying(to) = read.mode {
            return self.continue_verification(ticket, to, is_end_of_file);
        }

        let segment = segment_of_read(&self.segments, &self.replaced_segments, id);
        let outcome = collect_batches(read, segment, self.corruption.read_rules(&self.epochs));
        let is_file_short = read.position < segment.written_bytes && read.data.records.is_empty();
        let at = read.position;
        if let Some((position, flaw)) = read.corrected_epoch.take() {
            self.mark_corrupt(id, &DiskError::corrupt(segment.path(&self.dir), position, &flaw));
        }

        match outcome {
            ParseOutcome::NeedsBytes(bytes) if !is_end_of_file => {
                self.read_more(ticket, bytes.max(Scale::PieceBytes.limit(MIN_READ_BYTES)))
            }
            ParseOutcome::NeedsBytes(_) if is_file_short => self.fail_corrupt_read(ticket, at, Flaw::Incomplete),
            ParseOutcome::NeedsBytes(_) => self.on_segment_end(ticket),
            ParseOutcome::SendFromFile(first) => self.start_file_read(ticket, &first),
            ParseOutcome::Done => {
                let read = self.reads.0.remove(&ticket).expect("looked at above");
                self.finish_read(ticket, read);
            }
            ParseOutcome::WrongIndexEntry => self.restart_without_index_entry(ticket),
            ParseOutcome::NeedsCopy => {
                let read = self.reads.0.remove(&ticket).expect("looked at above");
                self.restart_read(ticket, ReadMode::Copy, read.bounds);
            }
            ParseOutcome::Corrupt(at, flaw) => self.fail_corrupt_read(ticket, at, flaw),
        }
    }

    /// Handles a read that has reached the end of its segment. If compaction has removed the segment's last batches,
    /// the read continues in the next segment, or returns nothing if that segment begins above the read's upper offset.
    fn on_segment_end(&mut self, ticket: Ticket) {
        let read = self.reads.0.remove(&ticket).expect("a read under way");
        let index = self.segments.iter().position(|segment| segment.id == read.segment);
        // A segment that is no longer in the log was replaced during the read.
        if index.is_none() && read.data.records.is_empty() {
            return self.restart_read(ticket, read.mode, read.bounds);
        }
        let is_at_end = index.is_some_and(|index| {
            let segment = &self.segments[index];
            read.buffer.is_empty() && read.position >= segment.written_bytes && !segment.is_incomplete
        });
        let next = index.map(|index| index + 1).filter(|next| *next < self.segments.len());
        match next {
            Some(next) if read.data.records.is_empty() && self.segments[next].base < read.bounds.upper => {
                self.start_read(ticket, read.mode, read.bounds, next);
            }
            // librdkafka interprets a response with only empty batches as a sign that its fetch size is too small, and
            // reports an error after ten such responses. So the batches of the next segment are added.
            Some(next) if !read.has_records && is_at_end && self.segments[next].base < read.bounds.upper => {
                let segment = self.segments[next].id;
                let bytes = read.bounds.bytes.max(Scale::PieceBytes.limit(MIN_READ_BYTES));
                self.reads.0.insert(ticket, DiskRead { segment, position: 0, unconfirmed_index_entry: None, ..read });
                self.read_more(ticket, bytes);
            }
            _ if read.data.records.is_empty() && read.buffer.is_empty() => {
                self.events.push_back(LogEvent::Read { ticket, data: read.bounds.result_after_gap() });
            }
            _ => self.finish_read(ticket, read),
        }
    }

    /// Drops the wrong index entry at which a read began, and restarts the read. If the same read finds a second wrong
    /// entry, the segment's whole offset index is dropped.
    fn restart_without_index_entry(&mut self, ticket: Ticket) {
        instrument::sometimes!("log_index_distrusted");
        let read = self.reads.0.remove(&ticket).expect("a read under way");
        match self.segments.iter().position(|segment| segment.id == read.segment) {
            Some(index) => {
                let segment = &mut self.segments[index];
                if read.has_met_wrong_entry {
                    segment.offset_index.clear();
                } else {
                    segment.offset_index.remove_entry_at(read.bounds.from);
                }
                segment.are_indexes_saved = false;
                self.start_read(ticket, read.mode, read.bounds, index);
                self.reads.0.get_mut(&ticket).expect("it has just begun").has_met_wrong_entry = true;
            }
            None => self.restart_read(ticket, read.mode, read.bounds),
        }
    }

    /// Restarts a read in the segment that now contains its offset, which may differ if segments were replaced.
    pub(super) fn restart_read(&mut self, ticket: Ticket, mode: ReadMode, bounds: ReadBounds) {
        match self.segments.partition_point(|segment| segment.base <= bounds.from) {
            0 => {
                let asked = bounds.from;
                let start = self.log_start_offset;
                let end = self.log_end_offset;
                self.fail_request(ticket, LogError::OutOfRange { asked, start, end });
            }
            above => self.start_read(ticket, mode, bounds, above - 1),
        }
    }

    /// Continues a read in memory from its first batch on, because sending from the file does not pay off.
    pub(super) fn fall_back_to_copy(&mut self, ticket: Ticket) {
        let read = self.reads.0.get_mut(&ticket).expect("a read under way");
        read.mode = ReadMode::Copy;
        read.bounds.bytes = read.bounds.bytes.min(Self::SENT_FROM_MEMORY_MAX);
        let bytes = read.bounds.bytes.saturating_sub(read.buffer.len() as u64);
        self.read_more(ticket, bytes.max(Scale::PieceBytes.limit(MIN_READ_BYTES)));
    }

    /// Completes a read whose records are in memory.
    fn finish_read(&mut self, ticket: Ticket, read: DiskRead) {
        let DiskRead { mut data, mode, buffer, .. } = read;
        // A response may wait a long time for a slow client, so it must not pin read buffers much larger than its
        // records.
        let is_wasteful = (data.records.len() as u64) < MIN_READ_BYTES * 4 || buffer.len() > data.records.len() / 4;
        if mode == ReadMode::Copy && is_wasteful && !self.io.shares_pieces() {
            data.records = data.records.to_vec().into();
        }
        self.events.push_back(LogEvent::Read { ticket, data });
    }

    /// Fails a read that has found corrupt bytes at the file position `at`.
    pub(super) fn fail_corrupt_read(&mut self, ticket: Ticket, at: u64, flaw: Flaw) {
        instrument::sometimes!("log_read_spoilt");
        self.fail_read(ticket, |path| DiskError::corrupt(path, at, &flaw));
    }

    /// Fails a read. The closure `error` builds the error from the path of the segment.
    fn fail_read(&mut self, ticket: Ticket, error: impl FnOnce(String) -> DiskError) {
        let read = self.reads.0.remove(&ticket).expect("a read under way");
        let error = error(segment_of_read(&self.segments, &self.replaced_segments, read.segment).path(&self.dir));
        self.check_read_error(read.segment, &error);
        self.fail_request(ticket, error.into());
    }
}

/// The segment that a read uses. A replaced segment stays in `replaced_segments` for as long as it is read.
pub(super) fn segment_of_read<'a>(
    segments: &'a [Segment],
    replaced_segments: &'a [Segment],
    id: SegmentId,
) -> &'a Segment {
    segments.iter().rev().chain(replaced_segments).find(|segment| segment.id == id).expect("the segment of a read")
}

/// Moves whole, valid batches from the read's buffer to its result. The result ends before the first corrupt batch. The
/// broker verifies batches because many clients do not check CRCs, and no client can check offsets.
fn collect_batches(read: &mut DiskRead, segment: &Segment, rules: ReadRules<'_>) -> ParseOutcome {
    loop {
        let at = read.position - read.buffer.len() as u64;
        match process_next_batch(read, segment, rules) {
            Ok(Some(outcome)) => return outcome,
            Ok(None) => {}
            Err(flaw) if read.data.records.is_empty() || rules.invalidates_earlier_batches(&flaw) => {
                return ParseOutcome::Corrupt(at, flaw);
            }
            Err(_) => return ParseOutcome::Done,
        }
    }
}

/// Skips the next batch or adds it to the result, and then returns `None`. Otherwise returns why the read cannot go on.
fn process_next_batch(
    read: &mut DiskRead,
    segment: &Segment,
    rules: ReadRules<'_>,
) -> Result<Option<ParseOutcome>, Flaw> {
    let buffered = read.buffer.len() as u64;
    let at = read.position - buffered;
    // Stop at the last written batch, because the header of a pending append may not be in the file yet.
    let remaining =
        if at < segment.written_bytes { segment.written_bytes - at } else { segment.size.saturating_sub(at) };
    let is_first = read.data.records.is_empty();
    if remaining == 0 {
        let mut is_at_hole = segment.is_incomplete;
        inject!(overdue_hole_is_gap, is_at_hole &= rules.expects_repair);
        if is_at_hole {
            return Err(Flaw::Incomplete);
        }
        let problem = if is_first { verify_gap(read, at) } else { None };
        return Ok(problem.or(Some(ParseOutcome::NeedsBytes(HEADER_SIZE as u64))));
    }

    // The first batch must agree with the index entry that led to it.
    let header = peek_header(&read.buffer, remaining);
    let mut expected_offsets = read.previous_end.unwrap_or(segment.base).max(segment.base)..segment.end;
    if let (Some(entry), None) = (read.unconfirmed_index_entry, read.previous_end) {
        // Earlier versions of Kafka index the last offset of several batches at the position of the first.
        match header {
            Ok(Some(span)) if (segment.base..=entry).contains(&span.last) => {
                expected_offsets.start = expected_offsets.start.max(span.base)
            }
            Ok(None) => {}
            _ => return Ok(Some(ParseOutcome::WrongIndexEntry)),
        }
    }
    let Some(span) = header? else { return Ok(Some(ParseOutcome::NeedsBytes(HEADER_SIZE as u64 - buffered))) };
    let is_wanted = read.bounds.admits(&span, read.data.records.len() as u64);
    if !is_first && !is_wanted {
        return Ok(Some(ParseOutcome::Done));
    }

    inject!(impossible_offsets_are_gap, expected_offsets = span.base..span.end());
    if let missing @ 1.. = check_offsets(&span, &read.buffer, remaining, expected_offsets)? {
        return Ok(Some(ParseOutcome::NeedsBytes(missing)));
    }

    // The offset index is sparse, so the read may have begun some batches before the requested offset.
    let missing = u64::from(span.size).saturating_sub(buffered);
    if span.end() <= read.bounds.from {
        if missing > 0 && read.mode != ReadMode::PreferFile {
            return Ok(Some(ParseOutcome::NeedsBytes(missing)));
        }
        skip_batch(read, span, missing);
        return Ok(None);
    }

    if is_first
        && span.base > read.bounds.from
        && let Some(problem) = verify_gap(read, at)
    {
        return Ok(Some(problem));
    }
    if !is_wanted {
        if span.base >= read.bounds.upper {
            read.data = read.bounds.result_after_gap();
        }
        return Ok(Some(ParseOutcome::Done));
    }

    // A wrong leader epoch fails the read if a repair is expected, and is otherwise corrected in a copy.
    let wrong_epoch = rules.epochs.and_then(|epochs| check_epoch(&span, epochs).err());
    if rules.expects_repair
        && let Some(flaw) = wrong_epoch
    {
        return Err(flaw);
    }
    if read.mode == ReadMode::PreferFile {
        if wrong_epoch.is_some() {
            return Ok(Some(ParseOutcome::NeedsCopy));
        }
        read.data.start = span.base;
        return Ok(Some(ParseOutcome::SendFromFile(span)));
    }
    if missing > 0 {
        return Ok(Some(ParseOutcome::NeedsBytes(missing)));
    }

    let mut batch = StoredBatch { span, bytes: read.buffer.split_to(span.size as usize) };
    batch.check_crc()?;
    if let Some(flaw @ Flaw::Epoch { expected, .. }) = wrong_epoch {
        batch.set_epoch(expected);
        read.corrected_epoch = Some((at, flaw));
    }
    take_batch(read, batch);
    Ok(None)
}

/// Skips a batch whose last `missing` bytes have not been read.
fn skip_batch(read: &mut DiskRead, span: BatchSpan, missing: u64) {
    let bytes = read.buffer.split_to((u64::from(span.size) - missing) as usize);
    read.position += missing;
    if read.previous_end.is_some() || read.unconfirmed_index_entry == Some(span.last) {
        read.unconfirmed_index_entry = None;
    }
    read.previous_end = Some(span.end());
    read.last_skipped = Some(StoredBatch { span, bytes });
}

fn take_batch(read: &mut DiskRead, StoredBatch { span, bytes }: StoredBatch) {
    if read.data.records.is_empty() {
        read.data.start = span.base;
    }
    read.data.end = span.end();
    read.previous_end = Some(span.end());
    read.has_records |= span.size as usize != HEADER_SIZE;
    read.data.records.append(bytes);
}

/// Checks a supposed compaction gap that contains the requested offset and ends at the file position `at`. A corrupt
/// header in the batch before the gap would look the same, so that batch is verified. Returns `None` if the gap is
/// real.
fn verify_gap(read: &DiskRead, at: u64) -> Option<ParseOutcome> {
    let skipped = read.last_skipped.as_ref()?;
    if read.unconfirmed_index_entry.is_some() {
        return Some(ParseOutcome::WrongIndexEntry);
    }
    if skipped.bytes.len() < skipped.span.size as usize {
        return Some(ParseOutcome::NeedsCopy);
    }
    let bad = skipped.check_crc().err()?;
    Some(ParseOutcome::Corrupt(at - u64::from(skipped.span.size), bad.into()))
}
