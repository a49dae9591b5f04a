//! Decides which bytes of a segment are sound batches. Every path that reads a segment uses these rules.
//!
//! A batch's CRC covers neither its base offset, nor its length, nor its leader epoch. A batch is therefore sound if
//!
//! 1. its CRC matches, which a wrong length also prevents,
//! 2. its offsets lie between those of its neighbours ([`check_place`]), and
//! 3. it has the epoch that the leader epoch checkpoint has for its offsets ([`check_epoch`]).
//!
//! [`Verifier`] applies the first two rules to a whole segment, and finds the sound batches behind corrupt bytes.

use std::ops::Range;

use log::{BadBatch, BatchSpan, LeaderEpochCache};
use protocol::batch::{BatchHeader, Checksum, HEADER_SIZE};
use protocol::{Chunks, LeaderEpoch, Offset};

use crate::batches::{Stored, peek};

/// The smallest unit that a drive writes as a whole.
const SECTOR_BYTES: u64 = 512;
/// The position of the magic byte in a batch.
const MAGIC_AT: usize = 16;
/// How many bytes are searched for a header at once.
const SEARCH_BYTES: usize = 16 << 10;

/// Why a segment is corrupt.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Flaw {
    #[error(transparent)]
    Batch(#[from] BadBatch),
    #[error("offsets {base} to {last} do not belong here")]
    Misplaced { base: Offset, last: Offset },
    #[error("the batch at offset {base} has the leader epoch {stated}, but the leader epoch checkpoint has {due}")]
    Epoch { base: Offset, stated: LeaderEpoch, due: LeaderEpoch },
    #[error("the end of the segment is missing")]
    Incomplete,
    #[error("the offsets from {from} until the next segment at {to} are missing")]
    Missing { from: Offset, to: Offset },
}

impl Flaw {
    pub(crate) const fn misplaced(span: &BatchSpan) -> Self {
        Self::Misplaced { base: span.base, last: span.last }
    }
}

/// Checks that the batch at the start of `bytes` has offsets within `due`, which begins at the end of the previous
/// batch. The segment has `left` bytes from here on. Returns how many more bytes are needed to decide, or 0.
///
/// A raised base offset looks like a gap that compaction has left, and so does another log's batch after a misdirected
/// write. A batch behind a gap is therefore accepted only if the next header confirms it.
pub(crate) fn check_place(span: &BatchSpan, bytes: &Chunks, left: u64, due: Range<Offset>) -> Result<u64, Flaw> {
    if span.base < due.start || span.end() > due.end {
        return Err(Flaw::misplaced(span));
    }
    let behind = left - u64::from(span.size);
    if span.base == due.start || behind == 0 {
        return Ok(0);
    }

    let needed = u64::from(span.size) + behind.min(HEADER_SIZE as u64);
    if needed > bytes.len() as u64 {
        return Ok(needed - bytes.len() as u64);
    }
    match peek(&bytes.slice(span.size as usize, needed as usize), behind) {
        Ok(Some(next)) if next.base >= span.end() && next.base <= due.end => Ok(0),
        _ => Err(Flaw::misplaced(span)),
    }
}

/// Checks the leader epoch of a batch. Older formats have none, and the checkpoint has none below the log start.
pub(crate) fn check_epoch(span: &BatchSpan, epochs: &LeaderEpochCache) -> Result<(), Flaw> {
    let Some(due) = epochs.epoch_of(span.base) else { return Ok(()) };
    // An empty batch that fills a gap has the epoch of the batch before the gap.
    let may_fill_gap = span.size as usize == HEADER_SIZE && (LeaderEpoch(0)..due).contains(&span.epoch);
    if instrument::planted!(damaged_epoch_believed) {
        return Ok(());
    }
    if span.epoch == due || span.epoch == LeaderEpoch::NONE || may_fill_gap {
        return Ok(());
    }
    Err(Flaw::Epoch { base: span.base, stated: span.epoch, due })
}

/// The bytes between two sound batches, or between one and an end of the segment.
#[derive(Clone, Debug)]
pub(crate) struct CorruptRange {
    pub positions: Range<u64>,
    /// The offsets between those batches.
    pub offsets: Range<Offset>,
    pub flaw: Flaw,
    /// What the first header says, if it can be parsed.
    pub header: Option<BatchSpan>,
    /// The epoch of the sound batch that follows.
    pub next_epoch: Option<LeaderEpoch>,
    /// Whether the range has only zeros in some sector, as a write leaves it that did not reach the disk.
    pub has_empty_sector: bool,
    /// Whether the range is one batch of which only the length is wrong.
    pub matches_crc: bool,
}

impl CorruptRange {
    /// The header, if the range is exactly the batch that it describes.
    pub(crate) fn fitting_header(&self) -> Option<BatchSpan> {
        let bytes = self.positions.end - self.positions.start;
        self.header.filter(|span| u64::from(span.size) == bytes && (span.base..span.end()) == self.offsets)
    }
}

#[derive(Debug)]
pub(crate) enum Verified {
    /// A sound batch and its position.
    Sound(u64, Stored),
    Corrupt(CorruptRange),
}

#[derive(Debug)]
pub(crate) enum Step {
    Found(Verified),
    /// At least `bytes` from the position `at` must be [fed](Verifier::feed) first.
    Needs {
        at: u64,
        bytes: u64,
    },
    End,
}

/// Splits a part of a segment into sound batches and corrupt ranges. It does no I/O.
#[derive(Debug)]
pub(crate) struct Verifier {
    /// The position of `rest`.
    position: u64,
    /// The position at which the part ends.
    end: u64,
    /// The same, unless the file has turned out to be shorter.
    readable_end: u64,
    rest: Chunks,
    /// The offsets that the remaining batches may have.
    due: Range<Offset>,
    skipping: Option<Skipping>,
}

/// A corrupt range whose end is being searched.
#[derive(Debug)]
struct Skipping {
    range: CorruptRange,
    /// The size that the first header states, until it has been tried.
    stated_size: Option<u64>,
    stated_crc: Option<u32>,
    checksum: Checksum,
    /// Whether the current sector has had nothing but zeros within the range.
    is_sector_empty: bool,
}

enum Examined {
    Sound(BatchSpan),
    Flawed(Flaw),
    /// So many more bytes are needed.
    Needs(u64),
}

impl Verifier {
    /// A batch must begin at the first of the `positions`.
    pub(crate) const fn new(positions: Range<u64>, offsets: Range<Offset>) -> Self {
        Self {
            position: positions.start,
            end: positions.end,
            readable_end: positions.end,
            rest: Chunks::new(),
            due: offsets,
            skipping: None,
        }
    }

    /// The position behind everything that [`Self::step`] has returned.
    pub(crate) const fn position(&self) -> u64 {
        self.position
    }

    pub(crate) const fn end(&self) -> u64 {
        self.end
    }

    pub(crate) const fn is_done(&self) -> bool {
        self.position >= self.end && self.skipping.is_none()
    }

    /// Takes the next bytes of the file. No bytes mean that the file ends.
    pub(crate) fn feed(&mut self, bytes: Chunks) {
        if bytes.is_empty() {
            self.readable_end = self.readable_end.min(self.position + self.rest.len() as u64);
        }
        self.rest.append(bytes);
    }

    pub(crate) fn step(&mut self) -> Step {
        if self.is_done() {
            return Step::End;
        }
        if self.skipping.is_none() {
            match self.examine(&self.rest, self.position) {
                Examined::Sound(span) => return self.take(span),
                Examined::Needs(bytes) => return self.needs(bytes),
                Examined::Flawed(flaw) => self.reject(flaw),
            }
        }
        self.find_sound_batch()
    }

    /// Begins a corrupt range with the next batch, whose header must have been fed.
    pub(crate) fn reject(&mut self, flaw: Flaw) {
        let header = peek(&self.rest, self.readable_end - self.position).ok().flatten();
        let mut raw = [0; HEADER_SIZE];
        let length = self.rest.copy_to(&mut raw);

        let range = CorruptRange {
            positions: self.position..self.end,
            offsets: self.due.clone(),
            flaw,
            header,
            next_epoch: None,
            has_empty_sector: false,
            matches_crc: false,
        };
        self.skipping = Some(Skipping {
            range,
            stated_size: header.map(|span| span.size.into()),
            stated_crc: BatchHeader::parse(&raw[..length]).ok().map(|header| header.crc),
            checksum: Checksum::new(2),
            is_sector_empty: true,
        });
    }

    fn take(&mut self, span: BatchSpan) -> Step {
        let position = self.position;
        self.position += u64::from(span.size);
        self.due.start = span.end();
        Step::Found(Verified::Sound(position, Stored::new(span, self.rest.split_to(span.size as usize))))
    }

    fn needs(&self, bytes: u64) -> Step {
        Step::Needs { at: self.position + self.rest.len() as u64, bytes }
    }

    /// Examines the batch with which `bytes` begin at this position.
    fn examine(&self, bytes: &Chunks, position: u64) -> Examined {
        let left = self.readable_end.saturating_sub(position);
        if left == 0 {
            return Examined::Flawed(Flaw::Incomplete);
        }
        let span = match peek(bytes, left) {
            Ok(Some(span)) => span,
            Ok(None) => return Examined::Needs(left.min(HEADER_SIZE as u64) - bytes.len() as u64),
            Err(bad) => return Examined::Flawed(bad.into()),
        };

        let missing = match check_place(&span, bytes, left, self.due.clone()) {
            Ok(missing) => missing.max(u64::from(span.size).saturating_sub(bytes.len() as u64)),
            Err(flaw) => return Examined::Flawed(flaw),
        };
        if missing > 0 {
            return Examined::Needs(missing);
        }
        match (Stored { span, bytes: bytes.slice(0, span.size as usize) }).check_crc() {
            Ok(()) => Examined::Sound(span),
            Err(bad) => Examined::Flawed(bad.into()),
        }
    }

    /// Skips bytes until a sound batch begins, and returns the corrupt range.
    fn find_sound_batch(&mut self) -> Step {
        // The stated length is tried first, because a record's value may itself look like a batch.
        if let Some(size) = self.skipping().stated_size {
            if size > self.rest.len() as u64 && self.position + size <= self.readable_end {
                return self.needs(size - self.rest.len() as u64);
            }
            let behind = self.rest.slice((size as usize).min(self.rest.len()), self.rest.len());
            match self.examine(&behind, self.position + size) {
                Examined::Needs(bytes) => return self.needs(bytes),
                Examined::Sound(next) => {
                    self.skip(size as usize);
                    return self.end_range(Some(next));
                }
                Examined::Flawed(_) => self.skipping().stated_size = None,
            }
        }

        while self.position < self.readable_end {
            let is_first = self.position == self.skipping().range.positions.start;
            match self.examine(&self.rest, self.position) {
                Examined::Needs(bytes) => return self.needs(bytes),
                Examined::Sound(next) if !is_first => return self.end_range(Some(next)),
                _ => self.skip(self.distance_to_possible_header()),
            }
        }
        self.end_range(None)
    }

    /// The distance to the next position at which the bytes so far do not rule out a header. It is at least 1.
    fn distance_to_possible_header(&self) -> usize {
        let readable = usize::try_from(self.readable_end - self.position).unwrap_or(usize::MAX);
        let mut window = [0; SEARCH_BYTES];
        let length = self.rest.copy_to(&mut window).min(readable);

        let last = length.saturating_sub(MAGIC_AT).max(1);
        for at in 1..last {
            let base = i64::from_be_bytes(*window[at..].first_chunk().expect("the magic follows"));
            if window[at + MAGIC_AT] == 2 && self.due.contains(&Offset(base)) {
                return at;
            }
        }
        last
    }

    fn skip(&mut self, bytes: usize) {
        let skipped = self.rest.split_to(bytes);
        let mut position = self.position;
        self.position += bytes as u64;

        let skipping = self.skipping();
        skipping.checksum.update(&skipped);
        for byte in skipped.iter().flat_map(|piece| piece.iter()) {
            skipping.is_sector_empty &= *byte == 0;
            position += 1;
            if position.is_multiple_of(SECTOR_BYTES) {
                skipping.range.has_empty_sector |= std::mem::replace(&mut skipping.is_sector_empty, true);
            }
        }
    }

    fn end_range(&mut self, next: Option<BatchSpan>) -> Step {
        let Skipping { mut range, stated_crc, checksum, is_sector_empty, .. } =
            self.skipping.take().expect("a corrupt range has begun");
        range.has_empty_sector |= is_sector_empty && !self.position.is_multiple_of(SECTOR_BYTES);
        range.matches_crc = stated_crc == Some(checksum.value());

        match next {
            Some(next) => {
                range.positions.end = self.position;
                range.offsets.end = next.base;
                range.next_epoch = Some(next.epoch);
                self.due.start = next.base;
            }
            None => self.position = self.end,
        }
        Step::Found(Verified::Corrupt(range))
    }

    const fn skipping(&mut self) -> &mut Skipping {
        self.skipping.as_mut().expect("a corrupt range has begun")
    }
}
