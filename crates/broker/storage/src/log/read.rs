//! Reads, from memory at the log's end and otherwise from disk in a few steps. Records that are only sent on can stay
//! in their file: see `send`.

use std::io;
use std::ops::Range;

use ::log::{BadBatch, BatchSpan};
use instrument::Scale;
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, Offset};
use runtime::{DiskOutput, DiskResult};

use super::Log;
use super::state::read::{FileUse, Read};
use crate::batches::{Stored, peek, stated_base};
use crate::error::{DiskError, LogError};
use crate::event::{LogEvent, ReadData, Reading, Ticket};
use crate::io::OpKind;
use crate::segment::FileOp;
use crate::tail::Bounds;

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
    /// There is no batch at an expected position.
    Lost,
    /// A batch is damaged.
    Corrupt(BadBatch),
    /// The offsets of a batch contradict its segment or its neighbours.
    Misplaced(BatchSpan),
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
            from_index: position > 0,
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
                return self.read_failed(ticket, at, error);
            }
        };
        if let FileUse::Until(to) = read.part {
            return self.send_until(ticket, to, stated_base(&chunks));
        }
        let exhausted = chunks.is_empty();
        read.position += chunks.len() as u64;
        read.rest.append(chunks);
        if let FileUse::Checking(to) = read.part {
            return self.check_until(ticket, to, exhausted);
        }
        let segment = self.segments.iter_mut().chain(&mut self.retired).find(|segment| segment.id == id);
        let offsets = segment.as_ref().map_or(Offset::ZERO..Offset(i64::MAX), |segment| segment.base..segment.end);
        let mut none = 0..0;
        let (unchecked, size) = segment.map_or((&mut none, at), |segment| (&mut segment.unchecked, segment.size));
        let looked = look(read, unchecked, size, &offsets);
        let at = read.position - read.rest.len() as u64;
        match looked {
            Looked::More(bytes) if !exhausted => {
                self.read_more(ticket, bytes.max(Scale::PieceBytes.limit(READ_BYTES_MIN)))
            }
            Looked::More(_) => self.read_exhausted(ticket),
            Looked::First(first) => self.find_part(ticket, &first),
            Looked::Done => {
                let read = self.reads.0.remove(&ticket).expect("looked at above");
                self.read_done(ticket, read);
            }
            Looked::Lost if read.from_index => self.distrust(ticket),
            Looked::Lost => self.read_corrupt(ticket, at, "no batch begins here".to_owned()),
            Looked::Corrupt(bad) => self.read_corrupt(ticket, at, bad.to_string()),
            Looked::Misplaced(BatchSpan { base, last, .. }) => {
                self.read_corrupt(ticket, at, format!("offsets {base} to {last} do not belong here"));
            }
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
        let next = index.map(|index| index + 1).filter(|next| *next < self.segments.len());
        match next {
            Some(next) if read.data.records.is_empty() && self.segments[next].base < read.bounds.upper => {
                self.start_read(ticket, read.part, read.bounds, next);
            }
            // librdkafka takes a response with nothing but emptied batches for a sign that its fetch is too small, and
            // reports an error after ten of them.
            Some(next) if !read.has_records && read.rest.is_empty() && self.segments[next].base < read.bounds.upper => {
                let segment = self.segments[next].id;
                let bytes = read.bounds.bytes.max(Scale::PieceBytes.limit(READ_BYTES_MIN));
                self.reads.0.insert(ticket, Read { segment, position: 0, from_index: false, ..read });
                self.read_more(ticket, bytes);
            }
            _ if read.data.records.is_empty() && read.rest.is_empty() => {
                self.events.push_back(LogEvent::Read { ticket, data: read.bounds.passed() });
            }
            _ => self.read_done(ticket, read),
        }
    }

    /// An index entry points to a position without a batch. The index of this segment is not used any more.
    fn distrust(&mut self, ticket: Ticket) {
        instrument::sometimes!("log_index_distrusted");
        let read = self.reads.0.remove(&ticket).expect("a read under way");
        match self.segments.iter().position(|segment| segment.id == read.segment) {
            Some(index) => {
                self.segments[index].index.clear();
                self.segments[index].index_saved = false;
                self.start_read(ticket, read.part, read.bounds, index);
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

    /// Ends a read that has found no valid batch at the position `at`.
    pub(super) fn read_corrupt(&mut self, ticket: Ticket, at: u64, why: String) {
        instrument::sometimes!("log_read_spoilt");
        self.read_failed(ticket, at, io::Error::new(io::ErrorKind::InvalidData, why));
    }

    fn read_failed(&mut self, ticket: Ticket, at: u64, error: io::Error) {
        let read = self.reads.0.remove(&ticket).expect("a read under way");
        let segment = self.segments.iter().chain(&self.retired).find(|segment| segment.id == read.segment);
        let path = segment.map_or_else(|| self.dir.to_string(), |segment| segment.path(&self.dir));
        self.fail(ticket, DiskError::new("read", path, Some(at), error).into());
    }
}

/// Moves whole batches from the bytes that were read to the result. The CRCs of batches in `unchecked` are checked
/// first, because many clients do not check them. Bytes that are read in order are checked only once. `size` and
/// `offsets` are those of the segment.
fn look(read: &mut Read, unchecked: &mut Range<u64>, size: u64, offsets: &Range<Offset>) -> Looked {
    loop {
        let here = read.rest.len() as u64;
        let left = size.saturating_sub(read.position - here);
        let span = match peek(&read.rest, left) {
            Ok(Some(span)) => span,
            Ok(None) => return Looked::More(HEADER_SIZE as u64 - here),
            // This is the end of the segment.
            Err(_) if left == 0 => return Looked::More(HEADER_SIZE as u64),
            Err(_) if read.data.records.is_empty() => return Looked::Lost,
            Err(_) => return Looked::Done,
        };
        let first = read.data.records.is_empty();
        let fits = offsets.contains(&span.last) && is_in_order(read, &span, left)
            || instrument::planted!(impossible_offsets_are_gap);
        if read.from_index && read.behind.is_none() && (span.base > read.bounds.from || !fits) {
            return Looked::Lost;
        }
        if !fits {
            return if first { Looked::Misplaced(span) } else { Looked::Done };
        }
        if span.end() <= read.bounds.from {
            let missing = u64::from(span.size).saturating_sub(here);
            if missing > 0 && read.part == FileUse::No {
                return Looked::More(missing);
            }
            read.position += missing;
            read.rest.advance((u64::from(span.size) - missing) as usize);
            read.behind = Some(span.end());
            continue;
        }
        if !read.bounds.takes(&span, read.data.records.len() as u64) {
            if first && span.base >= read.bounds.upper {
                read.data = read.bounds.passed();
            }
            return Looked::Done;
        }
        if read.part == FileUse::Maybe {
            read.data.start = span.base;
            return Looked::First(span);
        }
        if u64::from(span.size) > here {
            return Looked::More(u64::from(span.size) - here);
        }
        let at = read.position - here;
        if unchecked.contains(&at) {
            let batch = Stored { span, bytes: read.rest.slice(0, span.size as usize) };
            if let Err(bad) = batch.check_crc() {
                return if first { Looked::Corrupt(bad) } else { Looked::Done };
            }
            if unchecked.start == at {
                unchecked.start += u64::from(span.size);
            }
        }
        if first {
            read.data.start = span.base;
        }
        read.data.end = span.end();
        read.behind = Some(span.end());
        read.has_records |= span.size as usize != HEADER_SIZE;
        read.data.records.append(read.rest.split_to(span.size as usize));
    }
}

/// Whether the batch with which the unprocessed bytes begin lies between its neighbours, as far as they were read. No
/// CRC covers a base offset, and a damaged one would pass for a gap of compaction. So would another log's batch after a
/// misdirected write, but the remains of an overwritten batch follow it. `left` bytes of the segment remain.
fn is_in_order(read: &Read, span: &BatchSpan, left: u64) -> bool {
    let next = span.size as usize;
    let leaps = span.base > read.behind.unwrap_or(read.bounds.from);
    if leaps && next + HEADER_SIZE <= read.rest.len() {
        let header = read.rest.slice(next, next + HEADER_SIZE);
        let is_valid = peek(&header, left - u64::from(span.size)).is_ok();
        if !is_valid || stated_base(&header).is_some_and(|base| base < span.end()) {
            return false;
        }
    }
    read.behind.is_none_or(|behind| behind <= span.base)
}
