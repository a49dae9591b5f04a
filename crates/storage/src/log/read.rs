//! Reads, from memory at the log's end and otherwise from disk in a few steps. Records that are only sent on can stay
//! in their file. Then only the header of the first batch and the one after the last batch are read.

use std::io;
use std::ops::Range;

use ::log::BadBatch;
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, Offset};
use runtime::{DiskOutput, DiskResult};

use super::Log;
use super::state::read::{FileUse, Read};
use crate::batches::{Stored, peek, stated_base};
use crate::error::{DiskError, LogError};
use crate::event::{LogEvent, ReadData, Reading, Ticket};
use crate::io::OpKind;
use crate::segment::{FileOp, Slot};
use crate::tail::Bounds;

/// The smallest number of bytes that is read at once.
const READ_BYTES_MIN: u64 = 16 << 10;

enum Looked {
    /// At least this many more bytes are needed.
    More(u64),
    /// The first batch is found, and the rest can stay in the file.
    First,
    Done,
    /// There is no batch at an expected position.
    Lost,
    /// A batch is damaged.
    Spoilt(BadBatch),
}

impl Log {
    /// Reads whole batches of one segment, beginning with the one that contains `from`. They end at or below `upper`
    /// and the log's end, and have at most `bytes` together. With `min_one` the first batch may be larger. If compaction
    /// has emptied all of them, those of the next segment follow.
    ///
    /// Recent appends are read from memory. The error is [`LogError::OutOfRange`], or that the log is broken or is
    /// being emptied.
    pub fn read(&mut self, from: Offset, upper: Offset, bytes: u64, min_one: bool) -> Result<Reading, LogError> {
        self.read_as(FileUse::No, from, upper, bytes, min_one)
    }

    /// Like [`Log::read`], for records that are only sent on. Most of them may be a part of the segment's file.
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
        let (start, end) = (self.log_start_offset, self.log_end_offset);
        if from < start || from > end {
            return Err(LogError::OutOfRange { asked: from, start, end });
        }
        let upper = upper.min(end).min(self.cuts.readable()?);
        let bounds = Bounds { from, upper, bytes, min_one };
        if from >= upper {
            return Ok(Reading::Ready(bounds.nothing()));
        }
        if let Some(data) = self.tail.read(&bounds) {
            return Ok(Reading::Ready(data));
        }
        let index = self.segments.partition_point(|segment| segment.base <= from) - 1;
        let ticket = self.ticket();
        self.start_read(ticket, part, bounds, index);
        Ok(Reading::Pending(ticket))
    }

    fn start_read(&mut self, ticket: Ticket, part: FileUse, bounds: Bounds, index: usize) {
        let segment = &self.segments[index];
        let (position, bound) = segment.lookup(bounds.from);
        let read = Read {
            bounds,
            segment: segment.id,
            position,
            rest: Chunks::new(),
            data: bounds.nothing(),
            from_index: position > 0,
            passed: false,
            has_records: false,
            part,
        };
        self.reads.0.insert(ticket, read);
        let search = bound - position;
        self.read_more(
            ticket,
            match part {
                FileUse::No => search.saturating_add(bounds.bytes).max(READ_BYTES_MIN),
                _ => search.clamp(HEADER_SIZE as u64, READ_BYTES_MIN),
            },
        );
    }

    fn read_more(&mut self, ticket: Ticket, bytes: u64) {
        let read = &self.reads.0[&ticket];
        let (id, at) = (read.segment, read.position);
        let len = self.segment(id).map_or(0, |segment| bytes.min(segment.size - at));
        self.on_file(id, FileOp::ReadAt { at, len }, OpKind::Read(ticket));
    }

    pub(super) fn read_completed(&mut self, ticket: Ticket, result: DiskResult) {
        let Some(read) = self.reads.0.get_mut(&ticket) else { return };
        let (id, at) = (read.segment, read.position);
        let segment = self.segments.iter_mut().chain(&mut self.retired).find(|segment| segment.id == id);
        let path = segment.as_ref().map_or_else(|| self.dir.to_string(), |segment| segment.path(&self.dir));
        let chunks = match result {
            Ok(DiskOutput::Read(chunks)) => chunks,
            Ok(other) => unreachable!("a disk answered ReadAt with {other:?}"),
            Err(error) => {
                probe::sometimes!("log_read_failed");
                self.reads.0.remove(&ticket);
                return self.fail(ticket, DiskError::new("read", path, Some(at), error).into());
            }
        };
        if let FileUse::Until(to) = read.part {
            return self.send_until(ticket, to, stated_base(&chunks));
        }
        let exhausted = chunks.is_empty();
        read.position += chunks.len() as u64;
        read.rest.append(chunks);
        let mut none = 0..0;
        let (unchecked, size) = segment.map_or((&mut none, at), |segment| (&mut segment.unchecked, segment.size));
        let why = match look(read, unchecked, size) {
            Looked::More(bytes) if !exhausted => return self.read_more(ticket, bytes.max(READ_BYTES_MIN)),
            Looked::More(_) => return self.read_exhausted(ticket),
            Looked::First => return self.find_part(ticket),
            Looked::Done => {
                let read = self.reads.0.remove(&ticket).expect("looked at above");
                return self.events.push_back(LogEvent::Read { ticket, data: read.data });
            }
            Looked::Lost if read.from_index => return self.distrust(ticket),
            Looked::Lost => "no batch begins here".to_owned(),
            Looked::Spoilt(bad) => bad.to_string(),
        };
        probe::sometimes!("log_read_spoilt");
        let read = self.reads.0.remove(&ticket).expect("looked at above");
        let at = read.position - read.rest.len() as u64;
        let why = io::Error::new(io::ErrorKind::InvalidData, why);
        self.fail(ticket, DiskError::new("read", path, Some(at), why).into());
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
            // librdkafka takes an answer with nothing but emptied batches for a sign that its fetch is too small, and reports an
            // error after ten of them.
            Some(next) if !read.has_records && read.rest.is_empty() && self.segments[next].base < read.bounds.upper => {
                let (segment, bytes) = (self.segments[next].id, read.bounds.bytes.max(READ_BYTES_MIN));
                self.reads.0.insert(ticket, Read { segment, position: 0, from_index: false, ..read });
                self.read_more(ticket, bytes);
            }
            _ => {
                let nothing = read.data.records.is_empty() && read.rest.is_empty();
                let data = if nothing { read.bounds.passed() } else { read.data };
                self.events.push_back(LogEvent::Read { ticket, data });
            }
        }
    }

    /// An index entry points to a position without a batch. The index of this segment is not used any more.
    fn distrust(&mut self, ticket: Ticket) {
        probe::sometimes!("log_index_distrusted");
        let read = self.reads.0.remove(&ticket).expect("a read under way");
        match self.segments.iter().position(|segment| segment.id == read.segment) {
            Some(index) => {
                self.segments[index].index.clear();
                self.segments[index].index_saved = false;
                self.start_read(ticket, FileUse::No, read.bounds, index);
            }
            None => self.read_again(ticket, FileUse::No, read.bounds),
        }
    }

    /// Begins a read again whose segment was replaced meanwhile.
    fn read_again(&mut self, ticket: Ticket, part: FileUse, bounds: Bounds) {
        match self.segments.partition_point(|segment| segment.base <= bounds.from) {
            0 => {
                let (asked, start, end) = (bounds.from, self.log_start_offset, self.log_end_offset);
                self.fail(ticket, LogError::OutOfRange { asked, start, end });
            }
            above => self.start_read(ticket, part, bounds, above - 1),
        }
    }

    /// Finds the end of the part that can stay in the file: the end of the segment, or a batch with an index entry.
    fn find_part(&mut self, ticket: Ticket) {
        let read = &self.reads.0[&ticket];
        let (id, Bounds { upper, bytes, .. }) = (read.segment, read.bounds);
        let begins = read.position - read.rest.len() as u64;
        let mut all = self.segments.iter().chain(&self.retired);
        let segment = all.find(|segment| segment.id == id).expect("the segment of a read");
        let most = begins.saturating_add(bytes);
        let (to, end) = if segment.end <= upper && segment.size <= most {
            (segment.size, Some(segment.end))
        } else {
            (segment.index.last_below(upper, most).unwrap_or(0), None)
        };
        let least = self.io.part_bytes_min().expect("asked when the read began");
        // A part of the file that was not checked yet must be read here once.
        let is_checked =
            segment.unchecked.is_empty() || segment.unchecked.start >= to || segment.unchecked.end <= begins;
        if to < read.position + least || !is_checked {
            return self.read_bytes(ticket);
        }
        self.reads.0.get_mut(&ticket).expect("a read under way").part = FileUse::Until(to);
        match end {
            Some(end) => self.send_until(ticket, to, Some(end)),
            None => self.on_file(id, FileOp::ReadAt { at: to, len: HEADER_SIZE as u64 }, OpKind::Read(ticket)),
        }
    }

    /// Responds with the bytes that were read and with the part of the file up to `to`, which ends at the offset `end`.
    fn send_until(&mut self, ticket: Ticket, to: u64, end: Option<Offset>) {
        let read = &self.reads.0[&ticket];
        let (id, at, bounds) = (read.segment, read.position, read.bounds);
        let mut all = self.segments.iter().chain(&self.retired);
        let segment = all.find(|segment| segment.id == id).expect("the segment of a read");
        let part = match &segment.slot {
            Slot::Open(file) => self.io.part(file, at, to - at),
            _ => None,
        };
        match (part, end) {
            (Some(part), Some(end)) if end > read.data.start && end <= bounds.upper => {
                let Read { mut data, rest, .. } = self.reads.0.remove(&ticket).expect("a read under way");
                data.end = end;
                data.records = rest;
                data.records.push_file(part);
                self.events.push_back(LogEvent::Read { ticket, data });
            }
            _ => self.read_bytes(ticket),
        }
    }

    /// Continues the read with copies of the bytes, from the first batch on.
    fn read_bytes(&mut self, ticket: Ticket) {
        let read = self.reads.0.get_mut(&ticket).expect("a read under way");
        read.part = FileUse::No;
        let bytes = read.bounds.bytes.saturating_sub(read.rest.len() as u64);
        self.read_more(ticket, bytes.max(READ_BYTES_MIN));
    }
}

/// Moves whole batches from the bytes that were read to the result. The CRCs of batches in `unchecked` are checked
/// first, because many clients do not check them. Bytes that are read in order are checked only once. `size` is that of
/// the segment.
fn look(read: &mut Read, unchecked: &mut Range<u64>, size: u64) -> Looked {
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
        if first && read.from_index && !read.passed && span.base > read.bounds.from {
            return Looked::Lost;
        }
        if span.end() <= read.bounds.from {
            if u64::from(span.size) > here {
                return Looked::More(u64::from(span.size) - here);
            }
            read.rest.advance(span.size as usize);
            read.passed = true;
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
            return Looked::First;
        }
        if u64::from(span.size) > here {
            return Looked::More(u64::from(span.size) - here);
        }
        let at = read.position - here;
        if unchecked.contains(&at) {
            let batch = Stored { span, bytes: read.rest.slice(0, span.size as usize) };
            if let Err(bad) = batch.check_crc() {
                return if first { Looked::Spoilt(bad) } else { Looked::Done };
            }
            if unchecked.start == at {
                unchecked.start += u64::from(span.size);
            }
        }
        if first {
            read.data.start = span.base;
        }
        read.data.end = span.end();
        read.has_records |= span.size as usize != HEADER_SIZE;
        read.data.records.append(read.rest.split_to(span.size as usize));
    }
}
