//! The records of a batch as values. Keys, values and headers share the batch's bytes, or the decompressed bytes.

use bytes::Bytes;

use super::codec::Codec;
use super::compress::decompress;
use super::error::BatchError;
use super::header::{BatchHeader, TimestampType};
use super::limits::EXPANDED_MAX;
use super::view::Batch;
use crate::codec::{DecodeError, Decoder};
use crate::ids::Offset;
use crate::time::Timestamp;

/// A header of a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordHeader {
    /// The header's name. It should be UTF-8, but this is not checked.
    pub key: Bytes,
    /// `None` is null.
    pub value: Option<Bytes>,
}

/// One record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Record {
    /// Unused by Kafka.
    pub attributes: i8,
    /// Its timestamp minus the batch's base timestamp, as written.
    pub timestamp_delta: i64,
    /// Its offset minus the batch's base offset.
    pub offset_delta: i32,
    /// The record's offset.
    pub offset: Offset,
    /// The record's timestamp; with LogAppendTime that of the batch.
    pub timestamp: Timestamp,
    /// The producer's sequence number; -1 if there is none.
    pub sequence: i32,
    /// `None` is null.
    pub key: Option<Bytes>,
    /// `None` is null, which is a tombstone in a compacted topic.
    pub value: Option<Bytes>,
    /// Several headers may have the same name.
    pub headers: Vec<RecordHeader>,
}

/// The records of a batch, in order. The iterator ends with an error if the bytes do not match the header.
#[derive(Debug)]
pub struct Records {
    header: BatchHeader,
    input: Decoder,
    index: i32,
    done: bool,
}

impl Batch {
    /// The batch's records, decompressed if necessary, up to 256 MiB; see [`Records::within`] for another limit.
    pub fn records(&self) -> Result<Records, BatchError> {
        Records::within(self, Records::DEFAULT_LIMIT)
    }
}

impl Records {
    /// The default limit of a decompressed batch, in bytes.
    pub(crate) const DEFAULT_LIMIT: u64 = EXPANDED_MAX;

    /// The records of `batch`, if they decompress to at most `limit` bytes.
    pub fn within(batch: &Batch, limit: u64) -> Result<Self, BatchError> {
        let header = batch.header;
        let input = match header.codec()? {
            Codec::None => Decoder::new(batch.body()),
            codec => Decoder::from(decompress(codec, &batch.body(), limit)?),
        };
        if header.count < 0 || header.count as usize > input.remaining() {
            return Err(BatchError::Count(header.count));
        }
        Ok(Self { header, input, index: 0, done: false })
    }

    fn bad(&self, problem: &'static str) -> BatchError {
        BatchError::Record { index: self.index, problem }
    }

    fn step(&mut self) -> Result<Option<Record>, BatchError> {
        if self.index == self.header.count {
            return if self.input.remaining() == 0 { Ok(None) } else { Err(BatchError::LeftOver) };
        }
        let index = self.index;
        let record = self.record().map_err(|error| {
            error.unwrap_or(BatchError::Record { index, problem: "the bytes end within it, or an integer is too long" })
        })?;
        self.index += 1;
        Ok(Some(record))
    }

    fn record(&mut self) -> Result<Record, Option<BatchError>> {
        let length = self.input.varint().map_err(short)?;
        if length < 0 || length as usize > self.input.remaining() {
            return Err(Some(self.bad("its length is impossible")));
        }
        let end = self.input.position() + length as usize;
        let attributes = self.input.i8().map_err(short)?;
        let timestamp_delta = self.input.varlong().map_err(short)?;
        let offset_delta = self.input.varint().map_err(short)?;
        let key = self.field(end)?;
        let value = self.field(end)?;
        let count = self.input.varint().map_err(short)?;
        if count < 0 || count as usize > end.saturating_sub(self.input.position()) {
            return Err(Some(self.bad("its number of headers is impossible")));
        }
        let mut headers = Vec::with_capacity((count as usize).min(16));
        for _ in 0..count {
            let Some(key) = self.field(end)? else { return Err(Some(self.bad("a header without a key"))) };
            headers.push(RecordHeader { key, value: self.field(end)? });
        }
        if self.input.position() != end {
            return Err(Some(self.bad("its length is not that of its fields")));
        }
        let header = &self.header;
        Ok(Record {
            attributes,
            timestamp_delta,
            offset_delta,
            offset: Offset(header.base_offset.0.wrapping_add(i64::from(offset_delta))),
            timestamp: match header.timestamp_type() {
                TimestampType::CreateTime => Timestamp(header.base_timestamp.0.wrapping_add(timestamp_delta)),
                TimestampType::LogAppendTime => header.max_timestamp,
            },
            sequence: header.sequence(offset_delta),
            key,
            value,
            headers,
        })
    }

    fn field(&mut self, end: usize) -> Result<Option<Bytes>, Option<BatchError>> {
        let length = self.input.varint().map_err(short)?;
        if length < 0 {
            return Ok(None);
        }
        if length as usize > end.saturating_sub(self.input.position()) {
            return Err(Some(self.bad("a field is longer than the record")));
        }
        self.input.take(length as usize).map(Some).map_err(short)
    }
}

fn short(_: DecodeError) -> Option<BatchError> {
    None
}

impl Iterator for Records {
    type Item = Result<Record, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.done {
            return None;
        }
        let found = self.step().transpose();
        self.done = !matches!(found, Some(Ok(_)));
        found
    }
}
