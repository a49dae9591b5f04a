//! Writes the records of a batch again: some of them, or with another codec.
//!
//! The records flow from the decoder to the encoder. Besides the state of these, only the new batch is in memory.

use std::io::{self, BufRead, BufReader, Read, Write};

use super::codec::Codec;
use super::compress::{compress_into, failed};
use super::error::BatchError;
use super::header::{BatchHeader, HEADER_SIZE, LENGTH_END, TimestampType};
use super::limits::STREAMED_MAX;
use super::view::Batch;
use super::walk::Walker;
use crate::codec::varint;
use crate::time::Timestamp;

/// The size of the largest batch.
const SIZE_MAX: usize = i32::MAX as usize - LENGTH_END;

/// What a batch becomes.
pub(super) struct Rewrite<'a> {
    /// The new header. Its codec and base timestamp apply to the records; count and largest timestamp follow from them.
    pub header: BatchHeader,
    /// Whether the record with an index stays.
    pub keeps: &'a mut dyn FnMut(i32) -> bool,
    /// Whether the records get the offset deltas 0, 1, 2, ….
    pub renumbers: bool,
    /// The writing ends with [`BatchError::Full`] when the batch has more bytes.
    pub size_max: usize,
}

impl Batch {
    /// The batch with only the records whose index `keeps` accepts. It keeps its offsets, its producer, its epoch and
    /// its codec. With `horizon` it gets this time from which on its tombstones and markers may be removed (KIP-534).
    /// The batch must have been [walked](Self::walk): the fields of its records are not checked again.
    pub fn retain(&self, mut keeps: impl FnMut(i32) -> bool, horizon: Option<Timestamp>) -> Result<Self, BatchError> {
        Rewrite::retaining(self.header, &mut keeps, horizon).apply(self)
    }
}

impl<'a> Rewrite<'a> {
    pub(super) fn retaining(
        mut header: BatchHeader,
        keeps: &'a mut dyn FnMut(i32) -> bool,
        horizon: Option<Timestamp>,
    ) -> Self {
        if let Some(horizon) = horizon {
            header.attributes = header.attributes.with_delete_horizon(true);
            header.base_timestamp = horizon;
        }
        Self { header, keeps, renumbers: false, size_max: SIZE_MAX }
    }

    pub(super) fn apply(self, batch: &Batch) -> Result<Batch, BatchError> {
        let codec = self.header.codec()?;
        let mut output = Output { bytes: vec![0; HEADER_SIZE], size_max: self.size_max.min(SIZE_MAX) };
        let mut records = Rewritten {
            rewrite: self,
            old: batch.header,
            input: Walker::open(batch, STREAMED_MAX)?,
            head: Vec::new(),
            rest: 0,
            count: 0,
            newest: None,
        };
        // Plain records need little room if they are few, as most are.
        let room = if batch.header.codec() == Ok(Codec::None) { batch.bytes.len().min(32 << 10) } else { 32 << 10 };
        compress_into(codec, BufReader::with_capacity(room, &mut records), &mut output).map_err(failed(codec))?;
        let mut header = BatchHeader { count: records.count, ..records.rewrite.header };
        if let Some(newest) = records.newest
            && header.timestamp_type() == TimestampType::CreateTime
        {
            header.max_timestamp = newest;
        }
        output.bytes.shrink_to_fit();
        Ok(Batch::from_bytes(header, output.bytes))
    }
}

/// The new batch.
struct Output {
    bytes: Vec<u8>,
    size_max: usize,
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes.len() + bytes.len() > self.size_max {
            return Err(io::Error::other(BatchError::Full));
        }
        self.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The new records as plain bytes.
struct Rewritten<'a> {
    rewrite: Rewrite<'a>,
    old: BatchHeader,
    input: Walker<Box<dyn BufRead>>,
    /// What is left to hand on of the present record: its new bytes up to the key, and so many bytes of `input`.
    head: Vec<u8>,
    rest: u64,
    count: i32,
    newest: Option<Timestamp>,
}

impl Rewritten<'_> {
    /// Goes to the next record that stays; `false` if there is none.
    fn next_record(&mut self) -> Result<bool, BatchError> {
        while self.input.index < self.old.count {
            let head = self.input.head()?;
            let index = self.input.index;
            let rest = self.input.left_of(head.end)?;
            self.input.index += 1;
            if !(self.rewrite.keeps)(index) {
                self.input.pass(rest, |_| ())?;
                continue;
            }
            let timestamp = Timestamp(self.old.base_timestamp.0.wrapping_add(head.timestamp_delta));
            let timestamp_delta = timestamp.0.wrapping_sub(self.rewrite.header.base_timestamp.0);
            let offset_delta = if self.rewrite.renumbers { self.count } else { head.offset_delta };
            let size = (1 + varint::size_i64(timestamp_delta) + varint::size_i32(offset_delta)) as u64 + rest;
            varint::put_i32(&mut self.head, i32::try_from(size).map_err(|_| BatchError::Full)?);
            self.head.push(head.attributes);
            varint::put_i64(&mut self.head, timestamp_delta);
            varint::put_i32(&mut self.head, offset_delta);
            self.rest = rest;
            self.count += 1;
            self.newest = self.newest.max(Some(timestamp));
            return Ok(true);
        }
        Ok(false)
    }

    fn fill(&mut self, into: &mut [u8]) -> Result<usize, BatchError> {
        let mut at = 0;
        while at < into.len() {
            if !self.head.is_empty() {
                let n = self.head.len().min(into.len() - at);
                into[at..at + n].copy_from_slice(self.head.drain(..n).as_slice());
                at += n;
            } else if self.rest > 0 {
                let n = self.rest.min((into.len() - at) as u64);
                self.input.pass(n, |piece| {
                    into[at..at + piece.len()].copy_from_slice(piece);
                    at += piece.len();
                })?;
                self.rest -= n;
            } else if !self.next_record()? {
                break;
            }
        }
        Ok(at)
    }
}

impl Read for Rewritten<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.fill(into).map_err(io::Error::other)
    }
}
