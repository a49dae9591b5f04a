//! Decides which bytes of a segment are valid batches. Every code path that reads a segment uses these rules.
//!
//! A batch's CRC covers neither its base offset, nor its length, nor its leader epoch. A batch is therefore valid if
//!
//! 1. its CRC matches, which also fails if the length is wrong,
//! 2. its offsets lie between those of the neighbouring batches ([`check_offsets`]), and
//! 3. its leader epoch agrees with the leader epoch checkpoint ([`check_epoch`]).
//!
//! [`Verifier`] applies the first two rules to a whole segment, and finds the valid batches after corrupt bytes.

use std::ops::Range;

use instrument::inject;
use log::{BadBatch, BatchSpan, LeaderEpochCache};
use protocol::batch::{Checksum, HEADER_SIZE};
use protocol::{Chunks, LeaderEpoch, Offset};

use crate::batches::{StoredBatch, peek_header};

/// The smallest unit that a drive writes atomically.
const SECTOR_BYTES: u64 = 512;
/// The position of the magic byte in a batch.
const MAGIC_POSITION: usize = 16;
/// The position of the CRC in a batch. It covers all bytes after it.
const CRC_POSITION: usize = 17;
/// The magic byte of the current batch format.
pub(crate) const MAGIC_V2: i8 = 2;
/// How many bytes are searched for a header at once.
const SEARCH_BYTES: usize = 16 << 10;

/// Why a segment is corrupt.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Flaw {
    #[error(transparent)]
    Batch(#[from] BadBatch),
    #[error("offsets {base} to {last} do not belong here")]
    Misplaced { base: Offset, last: Offset },
    #[error("the batch at offset {base} has the leader epoch {stated}, but the leader epoch checkpoint has {expected}")]
    Epoch { base: Offset, stated: LeaderEpoch, expected: LeaderEpoch },
    #[error("the end of the segment is missing")]
    Incomplete,
    #[error("the offsets from {from} until the next segment at {to} are missing")]
    Missing { from: Offset, to: Offset },
    #[error("the segment was replaced by a version from before its compaction")]
    Outdated,
}

impl Flaw {
    pub(crate) const fn misplaced(span: &BatchSpan) -> Self {
        Self::Misplaced { base: span.base, last: span.last }
    }
}

/// Checks that the offsets of the batch at the start of `bytes` are within `expected`, which begins at the end of the
/// previous batch. `remaining` is the number of bytes from this batch to the end of the segment. Returns how many more
/// bytes must be read to decide, or 0 if the batch is accepted.
///
/// A corrupted, higher base offset looks like a gap that compaction has left, and so does another log's batch after a
/// misdirected write. A batch after a gap is therefore accepted only if the next batch header is consistent with it.
pub(crate) fn check_offsets(
    span: &BatchSpan,
    bytes: &Chunks,
    remaining: u64,
    expected: Range<Offset>,
) -> Result<u64, Flaw> {
    if span.base < expected.start || span.end() > expected.end {
        return Err(Flaw::misplaced(span));
    }
    let following = remaining - u64::from(span.size);
    if span.base == expected.start || following == 0 {
        return Ok(0);
    }

    let needed = u64::from(span.size) + following.min(HEADER_SIZE as u64);
    if needed > bytes.len() as u64 {
        return Ok(needed - bytes.len() as u64);
    }
    match peek_header(&bytes.slice(span.size as usize, needed as usize), following) {
        Ok(Some(next)) if next.base >= span.end() && next.base <= expected.end => Ok(0),
        _ => Err(Flaw::misplaced(span)),
    }
}

/// Checks the leader epoch of a batch against the checkpoint. A batch passes if its message format has no epoch, or if
/// the checkpoint has no entry for its offset, as below the log start offset.
pub(crate) fn check_epoch(span: &BatchSpan, epochs: &LeaderEpochCache) -> Result<(), Flaw> {
    let Some(expected) = epochs.epoch_of(span.base) else { return Ok(()) };
    // An empty batch that fills an offset gap has the epoch of the batch before the gap.
    let may_fill_gap = span.size as usize == HEADER_SIZE && (LeaderEpoch(0)..expected).contains(&span.epoch);
    inject!(damaged_epoch_believed, return Ok(()));
    if span.epoch == expected || span.epoch == LeaderEpoch::NONE || may_fill_gap {
        return Ok(());
    }
    Err(Flaw::Epoch { base: span.base, stated: span.epoch, expected })
}

/// Corrupt bytes between two valid batches, or between a valid batch and the start or end of the segment.
#[derive(Clone, Debug)]
pub(crate) struct CorruptRange {
    pub positions: Range<u64>,
    /// The offsets between the surrounding valid batches.
    pub offsets: Range<Offset>,
    pub flaw: Flaw,
    /// The batch header at the start of the range, if it can be parsed.
    pub header: Option<BatchSpan>,
    /// The leader epoch of the valid batch after the range; `None` if no valid batch follows.
    pub next_epoch: Option<LeaderEpoch>,
    /// Whether the range contains only zeros within some sector, which indicates a write that did not reach the disk.
    /// Zeros that the CRC confirms as the content of a record do not count.
    pub has_zeroed_sector: bool,
    /// Whether the range matches the CRC in its first header. It is then one batch in which only the length is wrong.
    pub matches_crc: bool,
}

impl CorruptRange {
    /// Whether a crash can have left these bytes. A write that did not reach the disk leaves a short file or zeros.
    pub(crate) const fn may_be_torn_write(&self) -> bool {
        self.has_zeroed_sector || self.next_epoch.is_none() && self.is_cut_short()
    }

    /// Whether the file ends before the first batch does.
    pub(crate) const fn is_cut_short(&self) -> bool {
        matches!(self.flaw, Flaw::Batch(BadBatch::Torn { .. })) && !self.matches_crc
    }

    /// Whether the bytes before a file position are rightly zeros, as the high bytes of the expected base offset.
    fn expects_zeros_before(&self, position: u64) -> bool {
        position - self.positions.start <= u64::from(self.offsets.start.0.leading_zeros() / 8)
    }

    /// The first header, if its size is that of the range, so that the range is a single corrupt batch.
    pub(crate) fn sole_header(&self) -> Option<BatchSpan> {
        self.header.filter(|span| u64::from(span.size) == self.positions.end - self.positions.start)
    }

    /// The [sole header](Self::sole_header), if its offsets are also those of the range.
    pub(crate) fn matching_header(&self) -> Option<BatchSpan> {
        self.sole_header().filter(|span| (span.base..span.end()) == self.offsets)
    }
}

/// A part of a segment that the [`Verifier`] has classified.
#[derive(Debug)]
pub(crate) enum Verified {
    /// The file position of a valid batch, and the batch.
    Valid(u64, StoredBatch),
    Corrupt(CorruptRange),
}

#[derive(Debug)]
pub(crate) enum VerifierStep {
    Found(Verified),
    /// At least `bytes` bytes from the file position `at` must be [fed](Verifier::feed) to the verifier first.
    NeedsBytes {
        at: u64,
        bytes: u64,
    },
    End,
}

/// Splits a part of a segment into valid batches and corrupt ranges. The caller does the I/O.
#[derive(Debug)]
pub(crate) struct Verifier {
    /// The file position of the first byte in `buffer`.
    position: u64,
    /// The file position at which verification ends.
    end: u64,
    /// Equal to `end`, unless the file has turned out to be shorter.
    readable_end: u64,
    /// Bytes that were fed but are not verified yet.
    buffer: Chunks,
    /// The offsets that the remaining batches may have.
    expected: Range<Offset>,
    open_range: Option<OpenCorruptRange>,
}

/// A corrupt range whose end has not been found yet.
#[derive(Debug)]
struct OpenCorruptRange {
    range: CorruptRange,
    /// The batch size in the first header. Set to `None` once no valid batch was found at that distance.
    stated_size: Option<u64>,
    /// The CRC in the first header.
    stated_crc: Option<u32>,
    /// The CRC of the bytes that were skipped so far.
    checksum: Checksum,
    /// Whether the skipped bytes of the current sector were all zeros so far.
    is_sector_zeroed: bool,
    /// Whether a zeroed sector ends before the bytes that the CRC covers.
    has_zeroed_prefix: bool,
}

impl OpenCorruptRange {
    /// Whether the range is one batch whose CRC shows that at most one bit has changed. Its zeros are then content.
    fn has_at_most_one_flipped_bit(&self) -> bool {
        let bytes = self.range.positions.end - self.range.positions.start;
        let is_one_batch = self.range.header.is_some_and(|span| u64::from(span.size) == bytes);
        let has_flipped_bit = |stated: u32| is_one_batch && is_effect_of_one_bit(stated ^ self.checksum.value(), bytes);
        !self.has_zeroed_prefix && (self.range.matches_crc || self.stated_crc.is_some_and(has_flipped_bit))
    }
}

/// Whether flipping one bit of a CRC-32C, or of the last `bytes` bytes that it covers, makes the stated and the
/// computed value differ by `difference`. A CRC is linear, so that difference depends only on the position of the bit.
fn is_effect_of_one_bit(difference: u32, bytes: u64) -> bool {
    const POLYNOMIAL: u32 = 0x82F6_3B78;

    let one_bit_earlier = |effect: &u32| Some((effect >> 1) ^ ((effect & 1) * POLYNOMIAL));
    let effects = std::iter::successors(Some(POLYNOMIAL), one_bit_earlier);
    difference.is_power_of_two() || effects.take(8 * bytes as usize).any(|effect| effect == difference)
}

/// The result of checking the bytes at one position.
enum BatchCheck {
    Valid(BatchSpan),
    Flawed(Flaw),
    /// This many more bytes are needed to decide.
    NeedsBytes(u64),
}

impl Verifier {
    /// Verifies the bytes at `positions`, which must begin with a batch and may only contain these `offsets`.
    pub(crate) const fn new(positions: Range<u64>, offsets: Range<Offset>) -> Self {
        Self {
            position: positions.start,
            end: positions.end,
            readable_end: positions.end,
            buffer: Chunks::new(),
            expected: offsets,
            open_range: None,
        }
    }

    /// The file position after everything that [`Self::step`] has returned.
    pub(crate) const fn position(&self) -> u64 {
        self.position
    }

    /// The offset after everything that [`Self::step`] has returned, apart from corrupt bytes at the end.
    pub(crate) const fn next_offset(&self) -> Offset {
        self.expected.start
    }

    pub(crate) const fn end(&self) -> u64 {
        self.end
    }

    pub(crate) const fn is_done(&self) -> bool {
        self.position >= self.end && self.open_range.is_none()
    }

    /// Supplies the next bytes of the file. Empty `bytes` mean that the file ends.
    pub(crate) fn feed(&mut self, bytes: Chunks) {
        if bytes.is_empty() {
            self.readable_end = self.readable_end.min(self.position + self.buffer.len() as u64);
        }
        self.buffer.append(bytes);
    }

    /// Returns the next valid batch or corrupt range, or asks for more bytes.
    pub(crate) fn step(&mut self) -> VerifierStep {
        if self.is_done() {
            return VerifierStep::End;
        }
        if self.open_range.is_none() {
            match self.check_batch(&self.buffer, self.position) {
                BatchCheck::Valid(span) => return self.take_batch(span),
                BatchCheck::NeedsBytes(bytes) => return self.request_bytes(bytes),
                BatchCheck::Flawed(flaw) => self.reject(flaw),
            }
        }
        self.skip_to_valid_batch()
    }

    /// Treats the next batch as corrupt, and begins a corrupt range there. The batch's header must have been fed.
    pub(crate) fn reject(&mut self, flaw: Flaw) {
        let header = peek_header(&self.buffer, self.readable_end - self.position).ok().flatten();
        let mut raw = [0; HEADER_SIZE];
        let has_whole_header = self.buffer.copy_to(&mut raw) == HEADER_SIZE;
        let crc = u32::from_be_bytes(*raw[CRC_POSITION..].first_chunk().expect("a header has a CRC"));

        let range = CorruptRange {
            positions: self.position..self.end,
            offsets: self.expected.clone(),
            flaw,
            header,
            next_epoch: None,
            has_zeroed_sector: false,
            matches_crc: false,
        };
        self.open_range = Some(OpenCorruptRange {
            range,
            stated_size: header.map(|span| span.size.into()),
            stated_crc: has_whole_header.then_some(crc),
            checksum: Checksum::new(MAGIC_V2),
            is_sector_zeroed: true,
            has_zeroed_prefix: false,
        });
    }

    fn take_batch(&mut self, span: BatchSpan) -> VerifierStep {
        let position = self.position;
        self.position += u64::from(span.size);
        self.expected.start = span.end();
        VerifierStep::Found(Verified::Valid(position, StoredBatch::new(span, self.buffer.split_to(span.size as usize))))
    }

    fn request_bytes(&self, bytes: u64) -> VerifierStep {
        VerifierStep::NeedsBytes { at: self.position + self.buffer.len() as u64, bytes }
    }

    /// Checks the batch at the start of `bytes`, which were read from the file position `position`.
    fn check_batch(&self, bytes: &Chunks, position: u64) -> BatchCheck {
        let remaining = self.readable_end.saturating_sub(position);
        if remaining == 0 {
            return BatchCheck::Flawed(Flaw::Incomplete);
        }
        let span = match peek_header(bytes, remaining) {
            Ok(Some(span)) => span,
            Ok(None) => return BatchCheck::NeedsBytes(remaining.min(HEADER_SIZE as u64) - bytes.len() as u64),
            Err(bad) => return BatchCheck::Flawed(bad.into()),
        };

        let missing = match check_offsets(&span, bytes, remaining, self.expected.clone()) {
            Ok(missing) => missing.max(u64::from(span.size).saturating_sub(bytes.len() as u64)),
            Err(flaw) => return BatchCheck::Flawed(flaw),
        };
        if missing > 0 {
            return BatchCheck::NeedsBytes(missing);
        }
        match (StoredBatch { span, bytes: bytes.slice(0, span.size as usize) }).check_crc() {
            Ok(()) => BatchCheck::Valid(span),
            Err(bad) => BatchCheck::Flawed(bad.into()),
        }
    }

    /// Skips bytes until a valid batch begins, and returns the skipped range.
    fn skip_to_valid_batch(&mut self) -> VerifierStep {
        // Trust the length in the corrupt batch's header first. A byte-wise search could be misled by a record whose
        // value looks like a batch.
        if let Some(size) = self.open_range().stated_size {
            if size > self.buffer.len() as u64 && self.position + size <= self.readable_end {
                return self.request_bytes(size - self.buffer.len() as u64);
            }
            self.reserve_offsets_of_misplaced_batch();
            let following = self.buffer.slice((size as usize).min(self.buffer.len()), self.buffer.len());
            match self.check_batch(&following, self.position + size) {
                BatchCheck::NeedsBytes(bytes) => return self.request_bytes(bytes),
                BatchCheck::Valid(next) => {
                    self.skip(size as usize);
                    return self.end_range(Some(next));
                }
                BatchCheck::Flawed(_) => self.open_range().stated_size = None,
            }
        }

        // The length did not lead to a valid batch, so try every position at which a header could begin.
        while self.position < self.readable_end {
            let is_first = self.position == self.open_range().range.positions.start;
            match self.check_batch(&self.buffer, self.position) {
                BatchCheck::NeedsBytes(bytes) => return self.request_bytes(bytes),
                BatchCheck::Valid(next) if !is_first => return self.end_range(Some(next)),
                _ => self.skip(self.distance_to_possible_header()),
            }
        }
        self.end_range(None)
    }

    /// If the rejected batch has a valid CRC, it is known how many offsets it takes. The next batch cannot begin within
    /// them, so a lowered base offset there is noticed too.
    fn reserve_offsets_of_misplaced_batch(&mut self) {
        let CorruptRange { header: Some(span), offsets, .. } = self.open_range().range.clone() else { return };
        let bytes = self.buffer.slice(0, (span.size as usize).min(self.buffer.len()));
        if bytes.len() == span.size as usize && (StoredBatch { span, bytes }).check_crc().is_ok() {
            self.expected.start = offsets.start.plus(span.end().0 - span.base.0).min(offsets.end);
        }
    }

    /// The distance to the next position that has a plausible base offset and magic byte. It is at least 1.
    fn distance_to_possible_header(&self) -> usize {
        let readable = usize::try_from(self.readable_end - self.position).unwrap_or(usize::MAX);
        let mut window = [0; SEARCH_BYTES];
        let length = self.buffer.copy_to(&mut window).min(readable);

        let last = length.saturating_sub(MAGIC_POSITION).max(1);
        for at in 1..last {
            let base = i64::from_be_bytes(*window[at..].first_chunk().expect("the magic follows"));
            if window[at + MAGIC_POSITION].cast_signed() == MAGIC_V2 && self.expected.contains(&Offset(base)) {
                return at;
            }
        }
        last
    }

    /// Adds the next `bytes` bytes to the corrupt range, and watches for zeroed sectors among them.
    fn skip(&mut self, bytes: usize) {
        let skipped = self.buffer.split_to(bytes);
        let mut position = self.position;
        self.position += bytes as u64;

        let open_range = self.open_range();
        open_range.checksum.update(&skipped);
        for byte in skipped.iter().flat_map(|piece| piece.iter()) {
            open_range.is_sector_zeroed &= *byte == 0;
            position += 1;
            if position.is_multiple_of(SECTOR_BYTES) {
                let is_zeroed = std::mem::replace(&mut open_range.is_sector_zeroed, true)
                    && !open_range.range.expects_zeros_before(position);
                let is_in_prefix =
                    position - open_range.range.positions.start <= (CRC_POSITION + size_of::<u32>()) as u64;
                open_range.range.has_zeroed_sector |= is_zeroed;
                open_range.has_zeroed_prefix |= is_zeroed && is_in_prefix;
            }
        }
    }

    /// Closes the corrupt range before the valid batch `next`, or at the end of the segment.
    fn end_range(&mut self, next: Option<BatchSpan>) -> VerifierStep {
        let mut open = self.open_range.take().expect("a corrupt range has begun");
        let range = &mut open.range;
        range.has_zeroed_sector |= open.is_sector_zeroed && !self.position.is_multiple_of(SECTOR_BYTES);
        range.matches_crc = open.stated_crc == Some(open.checksum.value());

        match next {
            Some(next) => {
                range.positions.end = self.position;
                range.offsets.end = next.base;
                range.next_epoch = Some(next.epoch);
                self.expected.start = next.base;
            }
            None => {
                self.position = self.end;
                self.expected.start = range.offsets.start;
            }
        }

        let mut are_zeros_content = open.range.has_zeroed_sector && open.has_at_most_one_flipped_bit();
        inject!(padding_is_torn_write, are_zeros_content = false);
        open.range.has_zeroed_sector &= !are_zeros_content;
        VerifierStep::Found(Verified::Corrupt(open.range))
    }

    const fn open_range(&mut self) -> &mut OpenCorruptRange {
        self.open_range.as_mut().expect("a corrupt range has begun")
    }
}
