//! Batches of the formats before magic 2. Kafka 4 writes none, but a log may hold some from years ago, and a broker
//! sends them unchanged.
//!
//! ```text
//!  0        8        12    16      17           18 (magic 1)   26
//!  | offset | length | crc | magic | attributes | timestamp    | key, value: each an int32 length and its bytes
//! ```
//!
//! One message is one batch. The value of a compressed message holds other messages, and its offset is that of the last
//! of them. The offsets of the inner messages are absolute in magic 0 and count from the first one in magic 1.

use bytes::Bytes;

use super::checksum::checksum;
use super::codec::Codec;
use super::compress::decompress;
use super::error::BatchError;
use super::header::{Attributes, LENGTH_END, OLD_CRC_FROM, TimestampType};
use super::limits::EXPANDED_MAX;
use super::records::Record;
use super::view::{Batch, Batches};
use crate::chunks::Chunks;
use crate::codec::{DecodeError, Decoder};
use crate::ids::{LeaderEpoch, Offset};
use crate::time::Timestamp;

/// Bytes up to the key, in magic 0 and 1.
const SIZES: [usize; 2] = [18, 26];
/// Bytes of the lengths of key and value. Together with [`SIZES`] the smallest size of a batch.
const FIELDS: usize = 8;

/// The fields before the key of a batch of magic 0 or 1.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OldHeader {
    /// Offset of the last record. Only the records tell the first offset.
    pub last_offset: Offset,
    /// Bytes behind the length field.
    pub length: i32,
    /// CRC-32 of the bytes from the magic on.
    pub crc: u32,
    /// 0 or 1.
    pub magic: i8,
    /// Codec and meaning of timestamps, as in magic 2.
    pub attributes: Attributes,
    /// The largest timestamp; [`Timestamp::NONE`] in magic 0.
    pub timestamp: Timestamp,
}

impl OldHeader {
    /// Bytes that are enough to read any header.
    pub const SIZE: usize = SIZES[1];

    /// Reads the header at the start of `bytes`, which need not hold the rest. Returns `None` if the magic is another
    /// one, or if there are too few bytes to tell.
    pub fn parse(bytes: &[u8]) -> Option<Result<Self, BatchError>> {
        let magic = usize::from(*bytes.get(OLD_CRC_FROM)?);
        let size = *SIZES.get(magic)?;
        let length = i32::from_be_bytes(*bytes[8..].first_chunk().expect("the magic lies behind"));
        if length < (size + FIELDS - LENGTH_END) as i32 || length > i32::MAX - LENGTH_END as i32 {
            return Some(Err(BatchError::Length(length)));
        }
        let head = bytes.get(..size)?;
        let timestamp = head[18..].first_chunk().map_or(Timestamp::NONE, |time| Timestamp(i64::from_be_bytes(*time)));
        Some(Ok(Self {
            last_offset: Offset(i64::from_be_bytes(*head.first_chunk().expect("a header"))),
            length,
            crc: u32::from_be_bytes(*head[12..].first_chunk().expect("a header")),
            magic: magic as i8,
            attributes: Attributes(i16::from(head[17])),
            timestamp,
        }))
    }

    /// Bytes of the whole batch.
    pub const fn total_size(&self) -> usize {
        LENGTH_END + self.length as usize
    }
}

/// A batch of magic 0 or 1.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OldBatch {
    /// Invariant: what `bytes` begin with.
    pub header: OldHeader,
    /// Invariant: `header.total_size()` bytes.
    pub bytes: Chunks,
}

impl OldBatch {
    /// Error if the bytes do not have the checksum that the header says.
    pub fn verify_crc(&self) -> Result<(), BatchError> {
        let computed = checksum(&self.bytes);
        if computed == self.header.crc { Ok(()) } else { Err(BatchError::Crc { stored: self.header.crc, computed }) }
    }

    /// Its records, decompressed where need be.
    pub fn records(&self) -> Result<Vec<Record>, BatchError> {
        let header = &self.header;
        let (key, value) = fields(&mut self.decoder(SIZES[header.magic as usize]), 0)?;
        let codec = header.attributes.codec()?;
        let plain = |offset, timestamp, key, value| Record {
            attributes: 0,
            timestamp_delta: 0,
            offset_delta: 0,
            offset,
            timestamp,
            sequence: -1,
            key,
            value,
            headers: Vec::new(),
        };
        if codec == Codec::None {
            return Ok(vec![plain(header.last_offset, header.timestamp, key, value)]);
        }
        let Some(value) = value else { return Err(bad(0, "it is compressed and has no value")) };
        let value = if codec == Codec::Lz4 && header.magic == 0 { lz4_of_magic_0(&value) } else { value };
        let mut input = Decoder::new(Chunks::from(decompress(codec, &Chunks::from(value), EXPANDED_MAX)?));
        let mut records = Vec::new();
        while input.remaining() > 0 {
            let index = records.len() as i32;
            let short = |_: DecodeError| bad(index, "the bytes end within it");
            let offset = Offset(input.i64().map_err(short)?);
            let length = input.i32().map_err(short)?;
            let end = input.position() + usize::try_from(length).map_err(|_| bad(index, "its length is impossible"))?;
            input.u32().map_err(short)?;
            let magic = input.i8().map_err(short)?;
            let attributes = input.i8().map_err(short)?;
            if !matches!(magic, 0 | 1) || Attributes(attributes.into()).codec()? != Codec::None {
                return Err(bad(index, "it is no plain message of magic 0 or 1"));
            }
            let own = if magic == 1 { Timestamp(input.i64().map_err(short)?) } else { Timestamp::NONE };
            let appended = magic == 1 && header.attributes.timestamp_type() == TimestampType::LogAppendTime;
            let (key, value) = fields(&mut input, index)?;
            if input.position() != end {
                return Err(bad(index, "its length is not that of its fields"));
            }
            records.push(plain(offset, if appended { header.timestamp } else { own }, key, value));
        }
        let Some(last) = records.last().map(|last| last.offset) else { return Err(bad(0, "there is none")) };
        if header.magic == 1 {
            let from = header.last_offset.0 - last.0;
            for record in records.iter_mut() {
                record.offset = record.offset.plus(from);
            }
        }
        let first = records[0].offset;
        for record in &mut records {
            record.offset_delta = i32::try_from(record.offset.0 - first.0).unwrap_or(i32::MAX);
        }
        Ok(records)
    }

    fn decoder(&self, from: usize) -> Decoder {
        Decoder::new(self.bytes.slice(from, self.bytes.len()))
    }
}

fn bad(index: i32, problem: &'static str) -> BatchError {
    BatchError::Record { index, problem }
}

type Field = Option<Bytes>;

fn fields(input: &mut Decoder, index: i32) -> Result<(Field, Field), BatchError> {
    let mut field = || {
        let length = input.i32()?;
        usize::try_from(length).ok().map(|length| input.take(length)).transpose()
    };
    let read = field().and_then(|key| Ok((key, field()?)));
    read.map_err(|_| bad(index, "a field is longer than the record"))
}

/// The lz4 frame in its standard form. Clients of magic 0 computed the checksum of the frame header over too many
/// bytes.
fn lz4_of_magic_0(frame: &Bytes) -> Bytes {
    let mut frame = frame.to_vec();
    let Some(flags) = frame.get(4).copied() else { return frame.into() };
    let end = 6 + if flags & 8 == 0 { 0 } else { 8 } + if flags & 1 == 0 { 0 } else { 4 };
    if frame.len() > end {
        frame[end] = (twox_hash::XxHash32::oneshot(0, &frame[4..end]) >> 8) as u8;
    }
    frame.into()
}

/// A batch of any format that a log can hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AnyBatch {
    /// Magic 2.
    Now(Batch),
    /// Magic 0 or 1.
    Old(OldBatch),
}

impl AnyBatch {
    /// The first offset. For an [`OldBatch`] it is the last one, since only the records tell the first.
    pub const fn base_offset(&self) -> Offset {
        match self {
            Self::Now(batch) => batch.header.base_offset,
            Self::Old(batch) => batch.header.last_offset,
        }
    }

    /// Its last offset.
    pub const fn last_offset(&self) -> Offset {
        match self {
            Self::Now(batch) => batch.header.last_offset(),
            Self::Old(batch) => batch.header.last_offset,
        }
    }

    /// The epoch of the leader that appended it; an [`OldBatch`] has none.
    pub const fn leader_epoch(&self) -> LeaderEpoch {
        match self {
            Self::Now(batch) => batch.header.leader_epoch,
            Self::Old(_) => LeaderEpoch::NONE,
        }
    }

    /// The largest timestamp that it states.
    pub const fn max_timestamp(&self) -> Timestamp {
        match self {
            Self::Now(batch) => batch.header.max_timestamp,
            Self::Old(batch) => batch.header.timestamp,
        }
    }
}

/// The batches of a rope, of any format. Otherwise the same as [`Batches`].
#[derive(Clone, Debug)]
pub struct AnyBatches(Batches);

impl AnyBatches {
    /// The batches of `bytes`.
    pub fn new(bytes: Chunks) -> Self {
        Self(Batches::new(bytes))
    }

    /// Where the next batch, or the tail, begins.
    pub fn position(&self) -> usize {
        self.0.position()
    }
}

impl Iterator for AnyBatches {
    type Item = Result<AnyBatch, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.0.tail().is_empty() {
            return None;
        }
        let mut head = [0; OldHeader::SIZE];
        let there = self.0.tail().copy_to(&mut head);
        match OldHeader::parse(&head[..there]) {
            Some(Ok(header)) => {
                let bytes = self.0.take_bytes(header.total_size())?;
                Some(Ok(AnyBatch::Old(OldBatch { header, bytes })))
            }
            // `Batches` stops at the same place, with an error or at a tail.
            _ => self.0.next().map(|batch| batch.map(AnyBatch::Now)),
        }
    }
}
