//! Records that are sent from their file, so that a response takes no memory however long its reader needs.
//!
//! The batches pass through memory once, in small steps, to be verified.

use ::log::{BatchSpan, LeaderEpochCache};
use instrument::Scale;
use protocol::batch::{Checksum, HEADER_SIZE};

use super::Log;
use super::read::segment_of_read;
use super::state::read::{FileUse, PassingBatch, Read};
use crate::batches::peek;
use crate::event::{LogEvent, Ticket};
use crate::segment::{Segment, Slot};
use crate::verify::{Flaw, check_epoch};

/// How many bytes are read at once to be checked.
const CHECK_BYTES: u64 = 64 << 10;

impl Log {
    /// Finds the end of the part that can stay in the file: the end of the segment, a batch with an index entry, or the
    /// end of the `first` batch, with which the unprocessed bytes of the read begin.
    pub(super) fn find_part(&mut self, ticket: Ticket, first: &BatchSpan) {
        let read = self.reads.0.get_mut(&ticket).expect("a read under way");
        let bounds = read.bounds;
        let begins = read.position - read.rest.len() as u64;
        let segment = segment_of_read(&self.segments, &self.retired, read.segment);
        let most = begins.saturating_add(bounds.bytes);
        let first_end = begins + u64::from(first.size);
        let to = if segment.end <= bounds.upper && segment.size <= most {
            segment.size
        } else {
            segment.index.last_below(bounds.upper, most).unwrap_or(0).max(first_end)
        };
        let least = self.io.part_bytes_min().expect("asked when the read began");
        if to <= read.position || to - begins < least {
            return self.read_bytes(ticket);
        }

        // The receiver of the records looks at the size of the first batch.
        read.data.records = read.rest.slice(0, HEADER_SIZE.min(first.size as usize)).to_vec().into();
        read.found = begins..begins;
        read.behind = Some(first.base);
        read.part = FileUse::Checking(to);
        self.check_until(ticket, to, false);
    }

    /// Goes on with the check of the batches up to `to`. The response ends before the first corrupt one.
    pub(super) fn check_until(&mut self, ticket: Ticket, to: u64, exhausted: bool) {
        let read = self.reads.0.get_mut(&ticket).expect("a read under way");
        let segment = segment_of_read(&self.segments, &self.retired, read.segment);
        let rules = self.corruption.read_rules(&self.epochs);
        let checked = check(read, to, segment, rules.epochs);
        let found = read.found.clone();
        let wanted = to.saturating_sub(read.position) + HEADER_SIZE as u64;
        match checked {
            Ok(false) if !exhausted => self.read_more(ticket, wanted.min(Scale::PieceBytes.limit(CHECK_BYTES))),
            Err(flaw) if rules.doubts_earlier_batches(&flaw) => self.read_corrupt(ticket, found.end, flaw),
            _ if !found.is_empty() => self.send_found(ticket),
            Ok(_) => self.read_corrupt(ticket, found.start, Flaw::Incomplete),
            Err(flaw) => self.read_corrupt(ticket, found.start, flaw),
        }
    }

    /// Responds with the part of the file that was checked.
    fn send_found(&mut self, ticket: Ticket) {
        let Read { mut data, segment: id, found, bounds, .. } = self.reads.0.remove(&ticket).expect("a read under way");
        let at = found.start + data.records.len() as u64;
        let part = match &segment_of_read(&self.segments, &self.retired, id).slot {
            Slot::Open(file) => self.io.part(file, at, found.end - at),
            _ => None,
        };
        match part {
            Some(part) => {
                data.records.push_file(part);
                self.events.push_back(LogEvent::Read { ticket, data });
            }
            None => self.read_again(ticket, FileUse::Copy, bounds),
        }
    }
}

/// Checks the bytes that were read and drops them. Returns whether no further batch ends at or before `to`.
///
/// These are the rules of [`verify`](crate::verify), for batches that are never in memory as a whole. So a batch behind
/// a gap joins the response only when the next header has confirmed it.
fn check(read: &mut Read, to: u64, segment: &Segment, epochs: Option<&LeaderEpochCache>) -> Result<bool, Flaw> {
    while read.found.end < to {
        let behind = read.behind.expect("the first batch is known");
        if read.checking.is_none() {
            let begins = read.position - read.rest.len() as u64;
            let Some(span) = peek(&read.rest, segment.size.saturating_sub(begins))? else { return Ok(false) };
            if span.base < behind || span.end() > segment.end {
                return Err(Flaw::misplaced(&span));
            }
            read.found.end = begins;
            read.data.end = behind;

            let ends = begins + u64::from(span.size);
            if ends > to || span.end() > read.bounds.upper {
                break;
            }
            if let Some(epochs) = epochs {
                check_epoch(&span, epochs)?;
            }
            read.checking = Some(PassingBatch { span, ends, checksum: Checksum::new(span.magic) });
        }

        let PassingBatch { span, ends, checksum } = read.checking.as_mut().expect("a batch has begun");
        let beyond = read.position.saturating_sub(*ends) as usize;
        checksum.update(&read.rest.split_to(read.rest.len() - beyond));
        if read.position < *ends {
            return Ok(false);
        }
        span.check_crc(checksum.value())?;

        if span.base == behind || *ends == segment.written {
            read.found.end = *ends;
            read.data.end = span.end();
        }
        read.behind = Some(span.end());
        read.checking = None;
    }
    Ok(true)
}
