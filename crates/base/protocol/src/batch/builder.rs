//! Builds record batches.

use bytes::Bytes;

use super::codec::Codec;
use super::compress::compress;
use super::error::BatchError;
use super::header::{Attributes, BatchHeader, HEADER_SIZE, LENGTH_END, TimestampType};
use super::records::RecordHeader;
use super::view::Batch;
use crate::codec::varint;
use crate::ids::{LeaderEpoch, Offset};
use crate::time::Timestamp;

/// Gathers records into one batch, which becomes one piece of exactly its size. Record data are copied here and nowhere
/// else.
#[derive(Debug)]
pub struct BatchBuilder {
    header: BatchHeader,
    /// Whether `header.base_timestamp` is set: by the caller, or by the first record.
    based: bool,
    /// Whether `header.last_offset_delta` was set by the caller.
    ends: bool,
    /// Room for the header, then the records. Empty before the first record, which allocates only the room it needs,
    /// because many batches never get a second record.
    bytes: Vec<u8>,
}

impl BatchBuilder {
    /// An empty batch from offset 0, without a producer.
    pub fn new(codec: Codec) -> Self {
        let header = BatchHeader {
            base_offset: Offset::ZERO,
            length: 0,
            leader_epoch: LeaderEpoch::NONE,
            magic: 2,
            crc: 0,
            attributes: Attributes::default().with_codec(codec),
            last_offset_delta: -1,
            base_timestamp: Timestamp::NONE,
            max_timestamp: Timestamp::NONE,
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            count: 0,
        };
        Self { header, based: false, ends: false, bytes: Vec::new() }
    }

    /// Sets the batch's base offset and leader epoch.
    #[must_use]
    pub fn at(mut self, base_offset: Offset, leader_epoch: LeaderEpoch) -> Self {
        self.header.base_offset = base_offset;
        self.header.leader_epoch = leader_epoch;
        self
    }

    /// Sets the producer's id and epoch, and the sequence number of the first record.
    #[must_use]
    pub fn producer(mut self, id: i64, epoch: i16, base_sequence: i32) -> Self {
        self.header.producer_id = id;
        self.header.producer_epoch = epoch;
        self.header.base_sequence = base_sequence;
        self
    }

    /// Marks the batch as part of a transaction.
    #[must_use]
    pub fn transactional(mut self) -> Self {
        self.header.attributes = self.header.attributes.with_transactional(true);
        self
    }

    /// Marks the batch as a control batch: its records are markers instead of data.
    #[must_use]
    pub fn control(mut self) -> Self {
        self.header.attributes = self.header.attributes.with_control(true);
        self
    }

    /// Gives all records this append time when they are read. Their own timestamps stay in the bytes.
    #[must_use]
    pub fn log_append_time(mut self, at: Timestamp) -> Self {
        self.header.attributes = self.header.attributes.with_timestamp_type(TimestampType::LogAppendTime);
        self.header.max_timestamp = at;
        self
    }

    /// Sets what the timestamp deltas count from. The default is the first record's timestamp.
    #[must_use]
    pub fn base_timestamp(mut self, base: Timestamp) -> Self {
        self.header.base_timestamp = base;
        self.based = true;
        self
    }

    /// Sets the time from which tombstones and markers in the batch may be removed. Timestamp deltas count from it.
    #[must_use]
    pub fn delete_horizon(mut self, horizon: Timestamp) -> Self {
        self.header.attributes = self.header.attributes.with_delete_horizon(true);
        self.base_timestamp(horizon)
    }

    /// Sets the last offset of the batch, which may lie behind its last record.
    #[must_use]
    pub fn last_offset_delta(mut self, delta: i32) -> Self {
        self.header.last_offset_delta = delta;
        self.ends = true;
        self
    }

    /// How many records there are.
    pub fn count(&self) -> i32 {
        self.header.count
    }

    /// Whether there are no records.
    pub fn is_empty(&self) -> bool {
        self.header.count == 0
    }

    /// Bytes of the batch before compression.
    pub fn size(&self) -> usize {
        self.bytes.len().max(HEADER_SIZE)
    }

    /// An upper bound of the bytes that a record adds before compression.
    pub fn record_size_bound(key: Option<usize>, value: Option<usize>, headers: &[RecordHeader]) -> usize {
        let headers: usize =
            headers.iter().map(|header| 10 + header.key.len() + header.value.as_ref().map_or(0, Bytes::len)).sum();
        // Length, attributes, timestamp, offset, two lengths, the number of headers.
        5 + 1 + 10 + 5 + 5 + 5 + 5 + key.unwrap_or(0) + value.unwrap_or(0) + headers
    }

    /// Adds a record at the next offset.
    pub fn append(
        &mut self,
        timestamp: Timestamp,
        key: Option<Bytes>,
        value: Option<Bytes>,
        headers: &[RecordHeader],
    ) -> &mut Self {
        let delta = if self.ends { self.header.count } else { self.header.last_offset_delta + 1 };
        self.append_at(delta, timestamp, key, value, headers)
    }

    /// Adds a record at a chosen offset.
    pub fn append_at(
        &mut self,
        offset_delta: i32,
        timestamp: Timestamp,
        key: Option<Bytes>,
        value: Option<Bytes>,
        headers: &[RecordHeader],
    ) -> &mut Self {
        self.write(offset_delta, timestamp, key.as_deref(), value.as_deref(), headers)
    }

    /// Adds a record without headers at the next offset, from borrowed bytes.
    pub fn append_borrowed(&mut self, timestamp: Timestamp, key: Option<&[u8]>, value: &[u8]) -> &mut Self {
        let delta = if self.ends { self.header.count } else { self.header.last_offset_delta + 1 };
        self.write(delta, timestamp, key, Some(value), &[])
    }

    /// Allocates room for so many more bytes of records at once.
    pub fn reserve(&mut self, bytes: usize) {
        self.bytes.reserve_exact(HEADER_SIZE + bytes);
    }

    fn write(
        &mut self,
        offset_delta: i32,
        timestamp: Timestamp,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[RecordHeader],
    ) -> &mut Self {
        if !self.based {
            self.header.base_timestamp = timestamp;
            self.based = true;
        }
        let create_time = self.header.timestamp_type() == TimestampType::CreateTime;
        if create_time && (self.header.count == 0 || timestamp > self.header.max_timestamp) {
            self.header.max_timestamp = timestamp;
        }
        if !self.ends {
            self.header.last_offset_delta = offset_delta;
        }
        self.header.count += 1;

        let timestamp_delta = timestamp.0.wrapping_sub(self.header.base_timestamp.0);
        let sized = |part: Option<&[u8]>| match part {
            None => varint::size_i32(-1),
            Some(part) => varint::size_i32(part.len() as i32) + part.len(),
        };
        let size = 1
            + varint::size_i64(timestamp_delta)
            + varint::size_i32(offset_delta)
            + sized(key)
            + sized(value)
            + varint::size_i32(headers.len() as i32)
            + headers.iter().map(|header| sized(Some(&header.key)) + sized(header.value.as_deref())).sum::<usize>();
        let out = &mut self.bytes;
        if out.is_empty() {
            out.reserve_exact(HEADER_SIZE + varint::size_i32(size as i32) + size);
            out.resize(HEADER_SIZE, 0);
        }
        varint::put_i32(out, size as i32);
        out.push(0);
        varint::put_i64(out, timestamp_delta);
        varint::put_i32(out, offset_delta);
        put(out, key);
        put(out, value);
        varint::put_i32(out, headers.len() as i32);
        for header in headers {
            put(out, Some(&header.key));
            put(out, header.value.as_deref());
        }
        self
    }

    /// The finished batch, or an error if it is too large for a batch's length field.
    pub fn build(self) -> Result<Batch, BatchError> {
        let mut bytes = self.bytes;
        if bytes.is_empty() {
            bytes.resize(HEADER_SIZE, 0);
        }
        let mut header = self.header;
        // A batch without records still reaches to its base offset, as compaction leaves it.
        header.last_offset_delta = header.last_offset_delta.max(0);
        finish(header, bytes)
    }
}

/// Makes a batch from a header and from plain records behind room for the header. Compresses the records with the codec
/// that the header names.
fn finish(header: BatchHeader, mut bytes: Vec<u8>) -> Result<Batch, BatchError> {
    let codec = header.codec()?;
    if codec != Codec::None {
        let records = Bytes::from(bytes).slice(HEADER_SIZE..);
        let compressed = compress(codec, &records.into())?;
        bytes = [&[0; HEADER_SIZE], &compressed[..]].concat();
    }
    if bytes.len() > i32::MAX as usize - LENGTH_END {
        return Err(BatchError::Full);
    }
    bytes.shrink_to_fit();
    Ok(Batch::from_bytes(header, bytes))
}

fn put(out: &mut Vec<u8>, part: Option<&[u8]>) {
    match part {
        None => varint::put_i32(out, -1),
        Some(part) => {
            varint::put_i32(out, part.len() as i32);
            out.extend_from_slice(part);
        }
    }
}
