//! A batch in its bytes, and the batches in a rope.

use bytes::Bytes;

use super::checksum::checksum;
use super::error::BatchError;
use super::header::{
    Attributes, BatchHeader, CRC_FROM, HEADER_SIZE, LENGTH_END, MAGIC_END, SMALLEST_LENGTH, TimestampType,
};
use crate::chunks::Chunks;
use crate::ids::{LeaderEpoch, Offset};
use crate::time::Timestamp;

/// Bytes before those that the checksum covers: a leader may overwrite them.
const PREFIX: usize = 16;

/// One batch: its header and all its bytes, header included.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Batch {
    /// Invariant: the header at the start of `bytes`.
    pub header: BatchHeader,
    /// Invariant: `header.total_size()` bytes.
    pub bytes: Chunks,
}

impl Batch {
    /// Reads `bytes` as exactly one batch.
    pub fn parse(bytes: Chunks) -> Result<Self, BatchError> {
        let mut batches = Batches::new(bytes);
        match batches.next() {
            Some(batch) if batches.tail().is_empty() => batch,
            Some(Err(error)) => Err(error),
            Some(Ok(_)) => Err(BatchError::LeftOver),
            None => Err(BatchError::Short { needed: HEADER_SIZE as u64, left: batches.tail().len() }),
        }
    }

    /// The compressed or plain records.
    pub fn body(&self) -> Chunks {
        self.bytes.slice(HEADER_SIZE, self.bytes.len())
    }

    /// The checksum of the bytes.
    pub fn computed_crc(&self) -> u32 {
        checksum(&self.bytes)
    }

    /// Error if the bytes do not have the checksum that the header says.
    pub fn verify_crc(&self) -> Result<(), BatchError> {
        let computed = self.computed_crc();
        if computed == self.header.crc { Ok(()) } else { Err(BatchError::Crc { stored: self.header.crc, computed }) }
    }

    /// The same batch at another place in the log. It has a prefix of its own and shares everything behind it.
    #[must_use]
    pub fn assign(&self, base_offset: Offset, leader_epoch: LeaderEpoch) -> Self {
        let header = BatchHeader { base_offset, leader_epoch, ..self.header };
        if header == self.header {
            return self.clone();
        }
        let mut bytes = Chunks::from(Bytes::copy_from_slice(&header.to_bytes()[..PREFIX]));
        bytes.append(self.bytes.slice(PREFIX, self.bytes.len()));
        Self { header, bytes }
    }

    /// The same batch with the fields that a leader overwrites and the checksum covers: the type of timestamps and the
    /// largest one. If neither changes, nothing is computed. Otherwise the batch gets a header of its own with a new
    /// checksum and shares the records.
    #[must_use]
    pub fn restamp(&self, kind: TimestampType, max_timestamp: Timestamp) -> Self {
        self.with_header(self.header.attributes.with_timestamp_type(kind), max_timestamp)
    }

    /// The same batch with another producer, epoch or sequence number. It has a header of its own and shares the
    /// records.
    #[must_use]
    pub fn written_by(&self, id: i64, epoch: i16, base_sequence: i32) -> Self {
        let header = BatchHeader { producer_id: id, producer_epoch: epoch, base_sequence, ..self.header };
        Self::from_parts(header, self.body())
    }

    fn with_header(&self, attributes: Attributes, max_timestamp: Timestamp) -> Self {
        let header = BatchHeader { attributes, max_timestamp, ..self.header };
        if header == self.header {
            return self.clone();
        }
        Self::from_parts(header, self.body())
    }

    /// Makes a batch from a header and from bytes that have room for the header before the records. Computes length and
    /// checksum.
    pub(super) fn from_bytes(mut header: BatchHeader, mut bytes: Vec<u8>) -> Self {
        header.length = (bytes.len() - LENGTH_END) as i32;
        bytes[..HEADER_SIZE].copy_from_slice(&header.to_bytes());
        header.crc = crc32c::crc32c(&bytes[CRC_FROM..]);
        bytes[..HEADER_SIZE].copy_from_slice(&header.to_bytes());
        Self { header, bytes: bytes.into() }
    }

    /// Makes a batch from a header and a body. Computes length and checksum.
    pub(super) fn from_parts(mut header: BatchHeader, body: Chunks) -> Self {
        header.length = (HEADER_SIZE - LENGTH_END + body.len()) as i32;
        let mut crc = crc32c::crc32c(&header.to_bytes()[CRC_FROM..]);
        for piece in body.iter() {
            crc = crc32c::crc32c_append(crc, piece);
        }
        header.crc = crc;
        let mut bytes = Chunks::from(Bytes::copy_from_slice(&header.to_bytes()));
        bytes.append(body);
        Self { header, bytes }
    }
}

/// The batches of a rope, in order. The iterator ends with an error at the first damage, or without one where the bytes
/// do not make a whole batch. [`Batches::tail`] is what is left then; it is empty if the bytes ended with a batch.
///
/// The border between a short tail and damage is the same as in Kafka. Below 17 bytes only a length below 14 is damage.
/// From 17 bytes on the magic is checked first, then the length against the bytes.
#[derive(Clone, Debug)]
pub struct Batches {
    rest: Chunks,
    position: usize,
    failed: bool,
}

impl Batches {
    /// The batches of `bytes`.
    pub fn new(bytes: Chunks) -> Self {
        Self { rest: bytes, position: 0, failed: false }
    }

    /// The bytes that were not read yet. After the end: a short tail, or bytes that begin with damage.
    pub fn tail(&self) -> &Chunks {
        &self.rest
    }

    /// Where the next batch, or the tail, begins.
    pub fn position(&self) -> usize {
        self.position
    }

    /// The total size that the next batch states; `None` if there are too few bytes to tell, or if the batch is
    /// damaged.
    pub fn next_size(&self) -> Option<u64> {
        match self.look() {
            Ok(Some(size)) => Some(size),
            _ => None,
        }
    }

    /// Takes `size` bytes that another reader has recognised as a batch; `None` if there are fewer.
    pub(super) fn take_bytes(&mut self, size: usize) -> Option<Chunks> {
        let whole = size <= self.rest.len() && !self.failed;
        whole.then(|| {
            self.position += size;
            self.rest.split_to(size)
        })
    }

    fn look(&self) -> Result<Option<u64>, BatchError> {
        let mut head = [0; MAGIC_END];
        let there = self.rest.copy_to(&mut head);
        if there < LENGTH_END {
            return Ok(None);
        }
        let length = i32::from_be_bytes([head[8], head[9], head[10], head[11]]);
        if length < SMALLEST_LENGTH || length > i32::MAX - LENGTH_END as i32 {
            return Err(BatchError::Length(length));
        }
        if there < MAGIC_END {
            return Ok(None);
        }
        match head[MAGIC_END - 1] as i8 {
            2 if length < (HEADER_SIZE - LENGTH_END) as i32 => Err(BatchError::Length(length)),
            2 => Ok(Some(LENGTH_END as u64 + length as u64)),
            magic => Err(BatchError::Magic(magic)),
        }
    }

    fn step(&mut self) -> Result<Option<Batch>, BatchError> {
        let Some(size) = self.look()? else { return Ok(None) };
        if size > self.rest.len() as u64 {
            return Ok(None);
        }
        let mut head = [0; HEADER_SIZE];
        self.rest.copy_to(&mut head);
        let header = BatchHeader::parse(&head)?;
        self.position += size as usize;
        Ok(Some(Batch { header, bytes: self.rest.split_to(size as usize) }))
    }
}

impl Iterator for Batches {
    type Item = Result<Batch, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.failed {
            return None;
        }
        let found = self.step().transpose();
        self.failed = matches!(found, Some(Err(_)));
        found
    }
}
