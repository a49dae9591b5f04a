//! Records that are sent from their file, so that a response takes no memory however long its reader needs.
//!
//! Usually only the header of the first batch and the one after the last batch are read. Batches whose checksums this
//! process has not seen yet pass through memory once, in small steps.

use std::ops::Range;

use ::log::{BadBatch, BatchSpan};
use instrument::Scale;
use protocol::batch::{Checksum, HEADER_SIZE};
use protocol::{Chunks, Offset};

use super::Log;
use super::state::read::{FileUse, Read};
use crate::batches::peek;
use crate::event::{LogEvent, Ticket};
use crate::io::OpKind;
use crate::segment::{FileOp, Slot};

/// How many bytes are read at once to be checked.
const CHECK_BYTES: u64 = 64 << 10;
/// A response does not wait for the check of more bytes than this, unless they are one batch.
const CHECKED_MAX: u64 = 4 << 20;

impl Log {
    /// Finds the end of the part that can stay in the file: the end of the segment, a batch with an index entry, or the
    /// end of the `first` batch, with which the unprocessed bytes of the read begin.
    pub(super) fn find_part(&mut self, ticket: Ticket, first: &BatchSpan) {
        let read = self.reads.0.get_mut(&ticket).expect("a read under way");
        let id = read.segment;
        let bounds = read.bounds;
        let begins = read.position - read.rest.len() as u64;
        let mut all = self.segments.iter().chain(&self.retired);
        let segment = all.find(|segment| segment.id == id).expect("the segment of a read");
        let most = begins.saturating_add(bounds.bytes);
        let first_end = begins + u64::from(first.size);
        let (to, end) = if segment.end <= bounds.upper && segment.size <= most {
            (segment.size, Some(segment.end))
        } else {
            match segment.index.last_below(bounds.upper, most) {
                Some(to) if to > first_end => (to, None),
                _ => (first_end, Some(first.end())),
            }
        };
        let least = self.io.part_bytes_min().expect("asked when the read began");
        if to <= read.position || to - begins < least {
            return self.read_bytes(ticket);
        }
        // The receiver of the records looks at the size of the first batch.
        read.data.records = read.rest.slice(0, HEADER_SIZE.min(first.size as usize)).to_vec().into();
        read.found = begins..begins;
        let unchecked = &segment.unchecked;
        if !unchecked.is_empty() && unchecked.start < to && unchecked.end > begins {
            let to = to.min(first_end.max(begins + Scale::PieceBytes.limit(CHECKED_MAX)));
            read.part = FileUse::Checking(to);
            return self.check_until(ticket, to, false);
        }
        read.part = FileUse::Until(to);
        read.rest = Chunks::new();
        match end {
            Some(end) => self.send_until(ticket, to, Some(end)),
            None => self.on_file(id, FileOp::ReadAt { at: to, len: HEADER_SIZE as u64 }, OpKind::Read(ticket)),
        }
    }

    /// Goes on with the check of the batches up to `to`. The response ends before the first damaged one.
    pub(super) fn check_until(&mut self, ticket: Ticket, to: u64, exhausted: bool) {
        let read = self.reads.0.get_mut(&ticket).expect("a read under way");
        let mut all = self.segments.iter_mut().chain(&mut self.retired);
        let segment = all.find(|segment| segment.id == read.segment).expect("the segment of a read");
        let checked = check(read, to, &mut segment.unchecked, segment.size);
        let found = read.found.clone();
        let end = read.data.end;
        match checked {
            Ok(false) if !exhausted => self.read_more(ticket, Scale::PieceBytes.limit(CHECK_BYTES)),
            _ if !found.is_empty() => self.send_until(ticket, found.end, Some(end)),
            Ok(_) => self.read_corrupt(ticket, found.start, "the file ends inside a batch".to_owned()),
            Err(bad) => self.read_corrupt(ticket, found.start, bad.to_string()),
        }
    }

    /// Responds with the part of the file up to `to`, which ends at the offset `end`.
    pub(super) fn send_until(&mut self, ticket: Ticket, to: u64, end: Option<Offset>) {
        let Read { mut data, segment: id, found, bounds, .. } = self.reads.0.remove(&ticket).expect("a read under way");
        let at = found.start + data.records.len() as u64;
        let mut all = self.segments.iter().chain(&self.retired);
        let part = match &all.find(|segment| segment.id == id).expect("the segment of a read").slot {
            Slot::Open(file) => self.io.part(file, at, to - at),
            _ => None,
        };
        match (part, end) {
            (Some(part), Some(end)) if end > data.start && end <= bounds.upper => {
                data.end = end;
                data.records.push_file(part);
                self.events.push_back(LogEvent::Read { ticket, data });
            }
            _ => self.read_again(ticket, FileUse::Copy, bounds),
        }
    }
}

/// Checks the bytes that were read and drops them. Returns whether no further batch ends at or before `to`. `size` is
/// that of the segment.
fn check(read: &mut Read, to: u64, unchecked: &mut Range<u64>, size: u64) -> Result<bool, BadBatch> {
    while read.found.end < to {
        let begins = read.found.end;
        let (span, checksum) = match &mut read.checking {
            Some(checking) => checking,
            none => match peek(&read.rest, size.saturating_sub(begins))? {
                None => return Ok(false),
                Some(span) if begins + u64::from(span.size) > to || span.end() > read.bounds.upper => break,
                Some(span) => none.insert((span, Checksum::new(span.magic))),
            },
        };
        let ends = begins + u64::from(span.size);
        let beyond = read.position.saturating_sub(ends) as usize;
        checksum.update(&read.rest.split_to(read.rest.len() - beyond));
        if read.position < ends {
            return Ok(false);
        }
        span.check_crc(checksum.value())?;
        if unchecked.start == begins && !unchecked.is_empty() {
            unchecked.start = ends;
        }
        read.data.end = span.end();
        read.found.end = ends;
        read.checking = None;
    }
    Ok(true)
}
