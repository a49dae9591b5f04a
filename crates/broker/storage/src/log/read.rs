//! Reads, from memory at the log's end and otherwise from disk in a few steps. Records that are only sent on can stay
//! in their file: see `send`.

use ::log::BatchSpan;
use instrument::Scale;
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, Offset};
use runtime::{DiskOutput, DiskResult};

use super::Log;
use super::state::read::{FileUse, Read};
use crate::batches::{Stored, peek};
use crate::corruption::ReadRules;
use crate::error::{DiskError, LogError};
use crate::event::{LogEvent, ReadData, Reading, Ticket};
use crate::io::OpKind;
use crate::segment::{FileOp, Segment};
use crate::segment_id::SegmentId;
use crate::tail::Bounds;
use crate::verify::{Flaw, check_epoch, check_place};

/// The smallest number of bytes that is read at once.
const READ_BYTES_MIN: u64 = 16 << 10;
/// The most bytes that are read at once to find the first batch. Only a missing index leaves more to search.
const SEARCH_BYTES_MAX: u64 = 4 << 20;

enum Looked {
    /// At least this many more bytes are needed.
    More(u64),
    /// The first batch is found, and the rest can stay in the file.
    First(BatchSpan),
    Done,
    /// The index entry at which the read began does not match the batch there.
    WrongEntry,
    /// The read must begin again with [`FileUse::Copy`], which leaves out no bytes.
    NeedsCopy,
    /// The bytes at this position are corrupt.
    Corrupt(u64, Flaw),
}

impl Log {
    /// The most bytes that [`Log::read_to_send`] returns in memory, if the disk can send from files.
    pub const SENT_FROM_MEMORY_MAX: u64 = 1 << 20;

    /// Reads whole batches of one segment, beginning with the one that contains `from`. They end at or below `upper`
    /// and the log's end, and have at most `bytes` together. With `min_one` the first batch may be larger. If
    /// compaction has emptied all of them, those of the next segment follow.
    ///
    /// Recent appends are read from memory. The error is [`LogError::OutOfRange`], or that the log is broken or is
    /// being emptied.
    pub fn read(&mut self, from: Offset, upper: Offset, bytes: u64, min_one: bool) -> Result<Reading, LogError> {
        self.read_as(FileUse::No, from, upper, bytes, min_one)
    }

    /// Like [`Log::read`], for records that are only sent on. Most of them may be a part of the segment's file,
    /// and they may end before the bounds.
    pub fn read_to_send(
        &mut self,
        from: Offset,
        upper: Offset,
        bytes: u64,
        min_one: bool,
    ) -> Result<Reading, LogError> {
        let part = if self.io.part_bytes_min().is_some() { FileUse::Maybe } else { FileUse::No };
        self.read_as(part, from, upper, bytes, min_one)
    }

    /// Like [`Log::read`], for at least one batch. `None` if there is none in memory.
    pub fn read_in_memory(&self, from: Offset, upper: Offset, bytes: u64) -> Option<ReadData> {
        let upper = upper.min(self.log_end_offset).min(self.cuts.readable().ok()?);
        if self.broken.is_some() || from < self.log_start_offset || from >= upper {
            return None;
        }
        let read = self.tail.read(&Bounds { from, upper, bytes, min_one: true })?;
        (!read.records.is_empty()).then_some(read)
    }

    /// The memory that the newest batches take.
    pub fn tail_memory(&self) -> usize {
        self.tail.memory()
    }

    /// Frees that memory. Readers then get these batches from the disk.
    pub fn drop_tail(&mut self) {
        self.tail.clear();
    }

    fn read_as(
        &mut self,
        part: FileUse,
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
        let upper = upper.min(end).min(self.cuts.readable()?);
        let bounds = Bounds { from, upper, bytes, min_one };
        if from >= upper {
            return Ok(Reading::Ready(bounds.nothing()));
        }
        // No memory is reserved for more than the reader's limit, so that is better sent from the file.
        let reserved = bytes.min(Self::SENT_FROM_MEMORY_MAX);
        let in_memory_max = match self.io.part_bytes_min() {
            Some(least) if part == FileUse::Maybe => Some(least.max(reserved)),
            _ => None,
        };
        let fits = |data: &ReadData| in_memory_max.is_none_or(|max| data.records.len() as u64 <= max);
        if let Some(data) = self.tail.read(&bounds).filter(fits) {
            return Ok(Reading::Ready(data));
        }
        if part == FileUse::Maybe && bytes == 0 && !min_one {
            return Ok(Reading::Ready(bounds.nothing()));
        }
        let index = self.segments.partition_point(|segment| segment.base <= from) - 1;
        let ticket = self.ticket();
        self.start_read(ticket, part, bounds, index);
        Ok(Reading::Pending(ticket))
    }

    fn start_read(&mut self, ticket: Ticket, part: FileUse, mut bounds: Bounds, index: usize) {
        if part == FileUse::Copy {
            bounds.bytes = bounds.bytes.min(Self::SENT_FROM_MEMORY_MAX);
        }
        let segment = &self.segments[index];
        let (position, bound) = segment.lookup(bounds.from);
        let read = Read {
            bounds,
            segment: segment.id,
            position,
            rest: Chunks::new(),
            data: bounds.nothing(),
            entry: segment.index.last_offset_at(bounds.from),
            has_met_wrong_entry: false,
            skipped: None,
            corrected: None,
            behind: None,
            has_records: false,
            part,
            found: 0..0,
            checking: None,
        };
        self.reads.0.insert(ticket, read);
        let search = bound - position;
        self.read_more(
            ticket,
            match part {
                FileUse::No => search
                    .min(SEARCH_BYTES_MAX)
                    .saturating_add(bounds.bytes)
                    .max(Scale::PieceBytes.limit(READ_BYTES_MIN)),
                _ => search.clamp(HEADER_SIZE as u64, Scale::PieceBytes.limit(READ_BYTES_MIN)),
            },
        );
    }

    pub(super) fn read_more(&mut self, ticket: Ticket, bytes: u64) {
        let read = &self.reads.0[&ticket];
        let id = read.segment;
        let at = read.position;
        let len = self.segment(id).map_or(0, |segment| bytes.min(segment.size - at));
        self.on_file(id, FileOp::ReadAt { at, len }, OpKind::Read(ticket));
    }

    pub(super) fn read_completed(&mut self, ticket: Ticket, result: DiskResult) {
        let Some(read) = self.reads.0.get_mut(&ticket) else { return };
        let id = read.segment;
        let at = read.position;
        let chunks = match result {
            Ok(DiskOutput::Read(chunks)) => chunks,
            Ok(other) => unreachable!("a disk completed ReadAt with {other:?}"),
            Err(error) => {
                instrument::sometimes!("log_read_failed");
                return self.read_failed(ticket, |path| DiskError::new("read", path, Some(at), error));
            }
        };
        let exhausted = chunks.is_empty();
        read.position += chunks.len() as u64;
        read.rest.append(chunks);
        if let FileUse::Checking(to) = read.part {
            return self.check_until(ticket, to, exhausted);
        }

        let segment = segment_of_read(&self.segments, &self.retired, id);
        let looked = look(read, segment, self.corruption.read_rules(&self.epochs));
        let is_file_short = read.position < segment.written && read.data.records.is_empty();
        let at = read.position;
        if let Some((position, flaw)) = read.corrected.take() {
            self.note_corrupt(id, &DiskError::corrupt(segment.path(&self.dir), position, &flaw));
        }

        match looked {
            Looked::More(bytes) if !exhausted => {
                self.read_more(ticket, bytes.max(Scale::PieceBytes.limit(READ_BYTES_MIN)))
            }
            Looked::More(_) if is_file_short => self.read_corrupt(ticket, at, Flaw::Incomplete),
            Looked::More(_) => self.read_exhausted(ticket),
            Looked::First(first) => self.find_part(ticket, &first),
            Looked::Done => {
                let read = self.reads.0.remove(&ticket).expect("looked at above");
                self.read_done(ticket, read);
            }
            Looked::WrongEntry => self.distrust(ticket),
            Looked::NeedsCopy => {
                let read = self.reads.0.remove(&ticket).expect("looked at above");
                self.read_again(ticket, FileUse::Copy, read.bounds);
            }
            Looked::Corrupt(at, flaw) => self.read_corrupt(ticket, at, flaw),
        }
    }

    /// Handles the end of a segment. If compaction removed its last batches, the read continues in the next segment, or
    /// there is nothing up to its bound.
    fn read_exhausted(&mut self, ticket: Ticket) {
        let read = self.reads.0.remove(&ticket).expect("a read under way");
        let index = self.segments.iter().position(|segment| segment.id == read.segment);
        if index.is_none() && read.data.records.is_empty() {
            return self.read_again(ticket, read.part, read.bounds);
        }
        let is_at_end = index.is_some_and(|index| {
            let segment = &self.segments[index];
            read.rest.is_empty() && read.position >= segment.written && !segment.is_incomplete
        });
        let next = index.map(|index| index + 1).filter(|next| *next < self.segments.len());
        match next {
            Some(next) if read.data.records.is_empty() && self.segments[next].base < read.bounds.upper => {
                self.start_read(ticket, read.part, read.bounds, next);
            }
            // librdkafka takes a response with nothing but emptied batches for a sign that its fetch is too small, and
            // reports an error after ten of them.
            Some(next) if !read.has_records && is_at_end && self.segments[next].base < read.bounds.upper => {
                let segment = self.segments[next].id;
                let bytes = read.bounds.bytes.max(Scale::PieceBytes.limit(READ_BYTES_MIN));
                self.reads.0.insert(ticket, Read { segment, position: 0, entry: None, ..read });
                self.read_more(ticket, bytes);
            }
            _ if read.data.records.is_empty() && read.rest.is_empty() => {
                self.events.push_back(LogEvent::Read { ticket, data: read.bounds.passed() });
            }
            _ => self.read_done(ticket, read),
        }
    }

    /// Drops the index entry at which a read began, and begins again. After a second wrong entry the index of this
    /// segment is not used any more.
    fn distrust(&mut self, ticket: Ticket) {
        instrument::sometimes!("log_index_distrusted");
        let read = self.reads.0.remove(&ticket).expect("a read under way");
        match self.segments.iter().position(|segment| segment.id == read.segment) {
            Some(index) => {
                let segment = &mut self.segments[index];
                if read.has_met_wrong_entry {
                    segment.index.clear();
                } else {
                    segment.index.remove_entry_at(read.bounds.from);
                }
                segment.index_saved = false;
                self.start_read(ticket, read.part, read.bounds, index);
                self.reads.0.get_mut(&ticket).expect("it has just begun").has_met_wrong_entry = true;
            }
            None => self.read_again(ticket, read.part, read.bounds),
        }
    }

    /// Begins a read again whose segment was replaced meanwhile.
    pub(super) fn read_again(&mut self, ticket: Ticket, part: FileUse, bounds: Bounds) {
        match self.segments.partition_point(|segment| segment.base <= bounds.from) {
            0 => {
                let asked = bounds.from;
                let start = self.log_start_offset;
                let end = self.log_end_offset;
                self.fail(ticket, LogError::OutOfRange { asked, start, end });
            }
            above => self.start_read(ticket, part, bounds, above - 1),
        }
    }

    /// Continues the read with copies of the bytes, from the first batch on.
    pub(super) fn read_bytes(&mut self, ticket: Ticket) {
        let read = self.reads.0.get_mut(&ticket).expect("a read under way");
        read.part = FileUse::Copy;
        read.bounds.bytes = read.bounds.bytes.min(Self::SENT_FROM_MEMORY_MAX);
        let bytes = read.bounds.bytes.saturating_sub(read.rest.len() as u64);
        self.read_more(ticket, bytes.max(Scale::PieceBytes.limit(READ_BYTES_MIN)));
    }

    /// Ends a read whose records are in memory.
    fn read_done(&mut self, ticket: Ticket, read: Read) {
        let Read { mut data, part, rest, .. } = read;
        // A response may wait long for its reader, and must not keep much more memory alive than it has bytes.
        let is_wasteful = (data.records.len() as u64) < READ_BYTES_MIN * 4 || rest.len() > data.records.len() / 4;
        if part == FileUse::Copy && is_wasteful && !self.io.shares_pieces() {
            data.records = data.records.to_vec().into();
        }
        self.events.push_back(LogEvent::Read { ticket, data });
    }

    /// Ends a read that has found no sound batch at the position `at`.
    pub(super) fn read_corrupt(&mut self, ticket: Ticket, at: u64, flaw: Flaw) {
        instrument::sometimes!("log_read_spoilt");
        self.read_failed(ticket, |path| DiskError::corrupt(path, at, &flaw));
    }

    /// `error` gets the path of the segment.
    fn read_failed(&mut self, ticket: Ticket, error: impl FnOnce(String) -> DiskError) {
        let read = self.reads.0.remove(&ticket).expect("a read under way");
        let error = error(segment_of_read(&self.segments, &self.retired, read.segment).path(&self.dir));
        self.note_failed_read(read.segment, &error);
        self.fail(ticket, error.into());
    }
}

/// A segment stays among the `retired` ones as long as it is read.
pub(super) fn segment_of_read<'a>(segments: &'a [Segment], retired: &'a [Segment], id: SegmentId) -> &'a Segment {
    segments.iter().rev().chain(retired).find(|segment| segment.id == id).expect("the segment of a read")
}

/// Moves whole, sound batches from the bytes that were read to the result, which ends before the first corrupt one.
/// Many clients do not check CRCs, and none can check offsets.
fn look(read: &mut Read, segment: &Segment, rules: ReadRules<'_>) -> Looked {
    loop {
        let at = read.position - read.rest.len() as u64;
        match look_at_batch(read, segment, rules) {
            Ok(Some(looked)) => return looked,
            Ok(None) => {}
            Err(flaw) if read.data.records.is_empty() || rules.doubts_earlier_batches(&flaw) => {
                return Looked::Corrupt(at, flaw);
            }
            Err(_) => return Looked::Done,
        }
    }
}

/// Skips or takes the next batch, and returns `None` if it did.
fn look_at_batch(read: &mut Read, segment: &Segment, rules: ReadRules<'_>) -> Result<Option<Looked>, Flaw> {
    let here = read.rest.len() as u64;
    let at = read.position - here;
    // The header behind the last written batch may not be in the file yet.
    let left = if at < segment.written { segment.written - at } else { segment.size.saturating_sub(at) };
    let is_first = read.data.records.is_empty();
    if left == 0 {
        if segment.is_incomplete && rules.expects_repair {
            return Err(Flaw::Incomplete);
        }
        let doubt = if is_first { check_gap(read, at) } else { None };
        return Ok(doubt.or(Some(Looked::More(HEADER_SIZE as u64))));
    }

    let header = peek(&read.rest, left);
    let mut due = read.behind.unwrap_or(segment.base).max(segment.base)..segment.end;
    if let (Some(entry), None) = (read.entry, read.behind) {
        // Earlier versions of Kafka index the last offset of several batches at the position of the first.
        match header {
            Ok(Some(span)) if (segment.base..=entry).contains(&span.last) => due.start = due.start.max(span.base),
            Ok(None) => {}
            _ => return Ok(Some(Looked::WrongEntry)),
        }
    }
    let Some(span) = header? else { return Ok(Some(Looked::More(HEADER_SIZE as u64 - here))) };
    let is_taken = read.bounds.takes(&span, read.data.records.len() as u64);
    if !is_first && !is_taken {
        return Ok(Some(Looked::Done));
    }

    if instrument::planted!(impossible_offsets_are_gap) {
        due = span.base..span.end();
    }
    if let missing @ 1.. = check_place(&span, &read.rest, left, due)? {
        return Ok(Some(Looked::More(missing)));
    }
    let missing = u64::from(span.size).saturating_sub(here);
    if span.end() <= read.bounds.from {
        if missing > 0 && read.part != FileUse::Maybe {
            return Ok(Some(Looked::More(missing)));
        }
        skip_batch(read, span, missing);
        return Ok(None);
    }

    if is_first
        && span.base > read.bounds.from
        && let Some(doubt) = check_gap(read, at)
    {
        return Ok(Some(doubt));
    }
    if !is_taken {
        if span.base >= read.bounds.upper {
            read.data = read.bounds.passed();
        }
        return Ok(Some(Looked::Done));
    }
    let wrong_epoch = rules.epochs.and_then(|epochs| check_epoch(&span, epochs).err());
    if rules.expects_repair
        && let Some(flaw) = wrong_epoch
    {
        return Err(flaw);
    }
    if read.part == FileUse::Maybe {
        if wrong_epoch.is_some() {
            return Ok(Some(Looked::NeedsCopy));
        }
        read.data.start = span.base;
        return Ok(Some(Looked::First(span)));
    }
    if missing > 0 {
        return Ok(Some(Looked::More(missing)));
    }

    let mut batch = Stored { span, bytes: read.rest.split_to(span.size as usize) };
    batch.check_crc()?;
    if let Some(flaw @ Flaw::Epoch { due, .. }) = wrong_epoch {
        batch.set_epoch(due);
        read.corrected = Some((at, flaw));
    }
    take_batch(read, batch);
    Ok(None)
}

/// Skips a batch of which `missing` bytes were not read.
fn skip_batch(read: &mut Read, span: BatchSpan, missing: u64) {
    let bytes = read.rest.split_to((u64::from(span.size) - missing) as usize);
    read.position += missing;
    if read.behind.is_some() || read.entry == Some(span.last) {
        read.entry = None;
    }
    read.behind = Some(span.end());
    read.skipped = Some(Stored { span, bytes });
}

fn take_batch(read: &mut Read, Stored { span, bytes }: Stored) {
    if read.data.records.is_empty() {
        read.data.start = span.base;
    }
    read.data.end = span.end();
    read.behind = Some(span.end());
    read.has_records |= span.size as usize != HEADER_SIZE;
    read.data.records.append(bytes);
}

/// The requested offset seems to lie in a gap that compaction has left before the position `at`. A corrupt header of
/// the batch before the gap has the same effect, so that batch is verified. Returns `None` if the gap is real.
fn check_gap(read: &Read, at: u64) -> Option<Looked> {
    let skipped = read.skipped.as_ref()?;
    if read.entry.is_some() {
        return Some(Looked::WrongEntry);
    }
    if skipped.bytes.len() < skipped.span.size as usize {
        return Some(Looked::NeedsCopy);
    }
    let bad = skipped.check_crc().err()?;
    Some(Looked::Corrupt(at - u64::from(skipped.span.size), bad.into()))
}
