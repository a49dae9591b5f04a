//! Walks the records of a batch in place and keeps nothing but lengths, counts and the facts that a validator needs.
//! Compressed bodies pass through the codec's buffer.

use std::hash::Hasher;
use std::io::{self, BufRead};

use super::codec::Codec;
use super::compress::{expanded_bound, failed, open};
use super::error::BatchError;
use super::header::TimestampType;
use super::limits::{HISTORY_MAX, STREAMED_MAX};
use super::rope::Rope;
use super::view::Batch;
use crate::codec::varint;
use crate::time::Timestamp;

/// Facts about a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordFacts {
    /// Its index in the batch.
    pub index: i32,
    /// Its offset minus the batch's base offset, as written.
    pub offset_delta: i32,
    /// Its timestamp: with LogAppendTime the batch's.
    pub timestamp: Timestamp,
    /// Bytes of the key; `None` is null.
    pub key: Option<usize>,
    /// Bytes of the value; `None` is null.
    pub value: Option<usize>,
    /// How many headers it has.
    pub headers: i32,
}

/// Calls `each` with every record of the batch, in order. The errors are those of Kafka's reader, except that a record
/// count never makes it allocate memory.
pub fn walk(batch: &Batch, each: impl FnMut(RecordFacts)) -> Result<(), BatchError> {
    walk_within(batch, STREAMED_MAX, each)
}

/// Like [`walk`], for records of at most `limit` bytes.
pub(super) fn walk_within(batch: &Batch, limit: u64, mut each: impl FnMut(RecordFacts)) -> Result<(), BatchError> {
    walk_hashing(batch, limit, &Unhashed, |facts, _| each(facts))
}

fn walk_hashing<H: Hasher + Clone>(
    batch: &Batch,
    limit: u64,
    hasher: &H,
    each: impl FnMut(RecordFacts, H),
) -> Result<(), BatchError> {
    if batch.header.codec()? != Codec::None {
        return Walker::open(batch, limit)?.all(batch, hasher, each);
    }
    let body = batch.body();
    let left = Some(body.len() as u64);
    Walker { input: Rope::new(body), codec: Codec::None, read: 0, left, limit, index: 0 }.all(batch, hasher, each)
}

impl Batch {
    /// Walks the records without keeping them: see [`walk`].
    pub fn walk(&self, each: impl FnMut(RecordFacts)) -> Result<(), BatchError> {
        walk(self, each)
    }

    /// Like [`Batch::walk`]. Each record comes with a copy of `hasher` that has been given its key, in one or more
    /// pieces. So no key is kept either, however long it is.
    pub fn walk_keys<H: Hasher + Clone>(&self, hasher: &H, each: impl FnMut(RecordFacts, H)) -> Result<(), BatchError> {
        walk_hashing(self, STREAMED_MAX, hasher, each)
    }

    /// An upper bound of the bytes of its records. It needs no decompression, and may be far too high.
    pub fn expanded_bound(&self) -> u64 {
        self.header.codec().map_or(0, |codec| expanded_bound(codec, &self.body()))
    }
}

/// For walks that need no keys.
#[derive(Clone)]
struct Unhashed;

impl Hasher for Unhashed {
    fn finish(&self) -> u64 {
        0
    }

    #[inline(always)]
    fn write(&mut self, _: &[u8]) {}
}

/// A valid record that lies in one piece.
struct Whole<'a> {
    /// Its index is 0, and its timestamp is the timestamp delta.
    facts: RecordFacts,
    key: &'a [u8],
    size: usize,
}

/// The valid record that lies in one piece at the start of `bytes`. Nearly all records are of this kind;
/// [`Walker::record`] reads the others and finds their errors.
#[inline(always)]
fn whole(bytes: &[u8]) -> Option<Whole<'_>> {
    let mut rest = Fields(bytes);
    let length = usize::try_from(rest.varint()?).ok()?;
    let size = bytes.len() - rest.0.len() + length;
    let mut rest = Fields(rest.0.get(1..length)?);
    let timestamp = Timestamp(rest.varlong()?);
    let offset_delta = rest.varint()?;
    let key = rest.bytes()?;
    let value = rest.field()?;
    let headers = rest.varint()?;
    for _ in 0..u32::try_from(headers).ok()? {
        rest.field()??;
        rest.field()?;
    }
    let facts = RecordFacts { index: 0, offset_delta, timestamp, key: key.map(<[u8]>::len), value, headers };
    rest.0.is_empty().then_some(Whole { facts, key: key.unwrap_or_default(), size })
}

/// Fields of a record, taken from the front.
pub(super) struct Fields<'a>(pub &'a [u8]);

impl<'a> Fields<'a> {
    /// Nearly all variable-length integers have one or two bytes.
    #[inline(always)]
    pub(super) fn varint(&mut self) -> Option<i32> {
        let (value, size) = match *self.0 {
            [one @ 0..0x80, ..] => (varint::unzigzag32(u32::from(one)), 1),
            [one, two @ 0..0x80, ..] => (varint::unzigzag32(u32::from(one & 0x7f) | u32::from(two) << 7), 2),
            _ => varint::read_i32(self.0).ok()?,
        };
        self.0 = &self.0[size..];
        Some(value)
    }

    #[inline(always)]
    pub(super) fn varlong(&mut self) -> Option<i64> {
        let (value, size) = match *self.0 {
            [one @ 0..0x80, ..] => (varint::unzigzag64(u64::from(one)), 1),
            [one, two @ 0..0x80, ..] => (varint::unzigzag64(u64::from(one & 0x7f) | u64::from(two) << 7), 2),
            _ => varint::read_i64(self.0).ok()?,
        };
        self.0 = &self.0[size..];
        Some(value)
    }

    /// Skips a length and that many bytes.
    #[inline]
    fn field(&mut self) -> Option<Option<usize>> {
        Some(self.bytes()?.map(<[u8]>::len))
    }

    /// Takes a length and that many bytes. Like Kafka, this treats every negative length as null.
    #[inline]
    pub(super) fn bytes(&mut self) -> Option<Option<&'a [u8]>> {
        let Ok(length) = usize::try_from(self.varint()?) else { return Some(None) };
        let (field, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(Some(field))
    }
}

/// The fields of a record before its key.
pub(super) struct Head {
    /// The position behind the record.
    pub end: u64,
    pub attributes: u8,
    pub timestamp_delta: i64,
    pub offset_delta: i32,
}

/// The records of a batch as a stream.
pub(super) struct Walker<R> {
    input: R,
    codec: Codec,
    /// Bytes read so far.
    read: u64,
    /// Bytes in all, if that is known.
    left: Option<u64>,
    /// The most bytes that are read.
    limit: u64,
    /// The index of the next record.
    pub index: i32,
}

impl Walker<Box<dyn BufRead>> {
    pub(super) fn open(batch: &Batch, limit: u64) -> Result<Self, BatchError> {
        let codec = batch.header.codec()?;
        let input = open(codec, batch.body(), limit, limit.min(HISTORY_MAX)).map_err(failed(codec))?;
        Ok(Self { input, codec, read: 0, left: None, limit, index: 0 })
    }
}

impl<R: BufRead> Walker<R> {
    fn all<H: Hasher + Clone>(
        mut self,
        batch: &Batch,
        hasher: &H,
        mut each: impl FnMut(RecordFacts, H),
    ) -> Result<(), BatchError> {
        let header = &batch.header;
        if header.count < 0 {
            return Err(BatchError::Count(header.count));
        }
        let kind = header.timestamp_type();
        let mut report = |index, facts: RecordFacts, key: H| {
            let timestamp = match kind {
                TimestampType::CreateTime => Timestamp(header.base_timestamp.0.wrapping_add(facts.timestamp.0)),
                TimestampType::LogAppendTime => header.max_timestamp,
            };
            each(RecordFacts { index, timestamp, ..facts }, key);
        };
        while self.index < header.count {
            // Reads all records that lie in one piece of the buffer at once.
            let mut index = self.index;
            let room = self.limit.saturating_sub(self.read);
            let there = self.fill()?;
            let mut used = 0;
            while index < header.count
                && let Some(Whole { facts, key, size }) = whole(&there[used..])
                && (used + size) as u64 <= room
            {
                let mut hashed = hasher.clone();
                hashed.write(key);
                report(index, facts, hashed);
                used += size;
                index += 1;
            }
            self.consume(used);
            self.index = index;
            if index < header.count {
                let mut hashed = hasher.clone();
                let facts = self.record(&mut hashed)?;
                report(index, facts, hashed);
                self.index += 1;
            }
        }
        match self.fill()? {
            [] => Ok(()),
            _ => Err(BatchError::LeftOver),
        }
    }

    /// Reads a record up to its key.
    pub(super) fn head(&mut self) -> Result<Head, BatchError> {
        let length = self.varint()?;
        if length < 0 || self.left.is_some_and(|left| length as u64 > left - self.read) {
            return Err(self.bad("its length is impossible"));
        }
        let end = self.read + length as u64;
        if end > self.limit {
            return Err(BatchError::TooLarge(self.limit));
        }
        let mut attributes = 0;
        self.pass(1, |byte| attributes = byte[0])?;
        Ok(Head { end, attributes, timestamp_delta: self.varlong()?, offset_delta: self.varint()? })
    }

    /// The bytes up to the end of the present record.
    pub(super) fn left_of(&self, end: u64) -> Result<u64, BatchError> {
        end.checked_sub(self.read).ok_or_else(|| self.bad("its length is not that of its fields"))
    }

    /// Reads one record, in one buffer or across several, or says what is wrong with it. Its timestamp is the timestamp
    /// delta.
    fn record(&mut self, hasher: &mut impl Hasher) -> Result<RecordFacts, BatchError> {
        let Head { end, timestamp_delta, offset_delta, .. } = self.head()?;
        let timestamp = Timestamp(timestamp_delta);
        let key = self.field(end, |piece| hasher.write(piece))?;
        let value = self.field(end, |_| ())?;
        let headers = self.varint()?;
        if headers < 0 || headers as u64 > end.saturating_sub(self.read) {
            return Err(self.bad("its number of headers is impossible"));
        }
        for _ in 0..headers {
            if self.field(end, |_| ())?.is_none() {
                return Err(self.bad("a header without a key"));
            }
            self.field(end, |_| ())?;
        }
        if self.read != end {
            return Err(self.bad("its length is not that of its fields"));
        }
        Ok(RecordFacts { index: self.index, offset_delta, timestamp, key, value, headers })
    }

    /// Reads a length and passes that many bytes. Like Kafka, this treats every negative length as null.
    fn field(&mut self, end: u64, pieces: impl FnMut(&[u8])) -> Result<Option<usize>, BatchError> {
        let length = self.varint()?;
        if length < 0 {
            return Ok(None);
        }
        if length as u64 > end.saturating_sub(self.read) {
            return Err(self.bad("a field is longer than the record"));
        }
        self.pass(length as u64, pieces)?;
        Ok(Some(length as usize))
    }

    fn bad(&self, problem: &'static str) -> BatchError {
        BatchError::Record { index: self.index, problem }
    }

    fn fill(&mut self) -> Result<&[u8], BatchError> {
        loop {
            match self.input.fill_buf() {
                // The call is repeated below, because the borrow checker does not see that this result could be
                // returned.
                Ok(_) => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(failed(self.codec)(error)),
            }
        }
        let codec = self.codec;
        self.input.fill_buf().map_err(failed(codec))
    }

    /// Passes the next `n` bytes to `pieces`.
    pub(super) fn pass(&mut self, mut n: u64, mut pieces: impl FnMut(&[u8])) -> Result<(), BatchError> {
        while n > 0 {
            let there = self.fill()?;
            let step = (there.len() as u64).min(n) as usize;
            if step == 0 {
                return Err(self.bad("the bytes end within it"));
            }
            pieces(&there[..step]);
            self.consume(step);
            n -= step as u64;
        }
        Ok(())
    }

    fn consume(&mut self, n: usize) {
        self.input.consume(n);
        self.read += n as u64;
    }

    fn varint(&mut self) -> Result<i32, BatchError> {
        let (value, size) = match varint::read_u32(self.fill()?) {
            Ok(found) => found,
            Err(varint::VarintError::TooLong) => return Err(self.bad("a variable-length integer that is too long")),
            Err(varint::VarintError::Short) => return self.bytewise(5).map(|value| varint::unzigzag32(value as u32)),
        };
        self.consume(size);
        Ok(varint::unzigzag32(value))
    }

    fn varlong(&mut self) -> Result<i64, BatchError> {
        let (value, size) = match varint::read_u64(self.fill()?) {
            Ok(found) => found,
            Err(varint::VarintError::TooLong) => return Err(self.bad("a variable-length integer that is too long")),
            Err(varint::VarintError::Short) => return self.bytewise(10).map(varint::unzigzag64),
        };
        self.consume(size);
        Ok(varint::unzigzag64(value))
    }

    /// A variable-length integer that may lie across two buffers.
    #[cold]
    fn bytewise(&mut self, most: u32) -> Result<u64, BatchError> {
        let mut value = 0;
        for index in 0..most {
            let Some(byte) = self.fill()?.first().copied() else { return Err(self.bad("the bytes end within it")) };
            self.consume(1);
            value |= u64::from(byte & 0x7f) << (7 * index);
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(self.bad("a variable-length integer that is too long"))
    }
}
