//! Reads and verifies the batches that another replica has for a range of offsets.

use std::ops::Range;
use std::pin::Pin;

use log::BadBatch;
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, Offset};

use super::error::{RepairError, SourceError};
use crate::batches::{StoredBatch, peek_header};

/// The pending response to a [`RepairSource::fetch`].
pub type Fetching<'a> = Pin<Box<dyn Future<Output = Result<Chunks, SourceError>> + Send + 'a>>;

/// A replica from which a log is repaired.
pub trait RepairSource: Sync {
    /// Fetches committed batches, beginning with the batch that contains the offset `from`, or else with the next
    /// batch.
    fn fetch(&self, from: Offset) -> Fetching<'_>;
}

/// What a repair may take from a source on its word.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SourceTrust {
    /// Whether the source is known to have the same committed records. Otherwise its batches count only if their
    /// leader epochs agree with this log's.
    pub is_in_sync: bool,
    pub leniency: Leniency,
}

/// How far a source's batches may differ from what the corrupt segment had. A repair tries these in order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Leniency {
    /// They must have exactly the size of the corrupt bytes.
    SameSize,
    /// Whole segments may be copied instead.
    WholeSegments,
    /// Offsets may be missing although this log is not compacted. That is allowed once no replica has them: the topic
    /// was compacted earlier, or an operator has given them up.
    MissingOffsets,
}

/// A summary of the batches that a source replica has for a range of offsets, to compare two fetches of that range.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct RangeDigest {
    pub bytes: u64,
    /// Whether some offsets have no batch, or an empty one.
    pub has_gap: bool,
    /// A checksum over the base offset, leader epoch and CRC of each batch.
    crc: u32,
}

/// Fetches the batches for a range of offsets from a source replica.
pub(super) struct RangeFetcher<'a> {
    source: &'a dyn RepairSource,
    /// The offsets that the remaining batches may have.
    expected: Range<Offset>,
    /// The first offset that is still needed.
    next_offset: Offset,
    buffer: Chunks,
    digest: RangeDigest,
}

impl<'a> RangeFetcher<'a> {
    /// Offsets below `log_start` are not needed, and the source may no longer have them.
    pub(super) fn new(source: &'a dyn RepairSource, offsets: Range<Offset>, log_start: Offset) -> Self {
        let next_offset = offsets.start.max(log_start);
        Self { source, expected: offsets, next_offset, buffer: Chunks::new(), digest: RangeDigest::default() }
    }

    /// Reads the remaining batches, and returns the digest of all.
    pub(super) async fn finish(mut self) -> Result<RangeDigest, RepairError> {
        while self.next().await?.is_some() {}
        Ok(self.digest)
    }

    /// The next batch within the range; `None` at the end of the range.
    pub(super) async fn next(&mut self) -> Result<Option<StoredBatch>, RepairError> {
        while self.next_offset < self.expected.end {
            let batch = self.receive_batch().await?;
            let span = batch.span;
            if span.end() <= self.next_offset {
                return Err(RepairError::Differs(span.base));
            }
            self.digest.has_gap |= span.base > self.next_offset || span.size as usize == HEADER_SIZE;
            self.next_offset = span.end();
            if span.base >= self.expected.end {
                break;
            }

            // A batch that crosses an end of the range means that the logs differ, because batches have the same
            // offsets on all replicas. Only the empty batches that fill compaction gaps may differ, and they are
            // skipped.
            if span.base < self.expected.start || span.end() > self.expected.end {
                if span.size as usize > HEADER_SIZE {
                    return Err(RepairError::Differs(span.base));
                }
                continue;
            }

            self.expected.start = span.end();
            self.digest.bytes += u64::from(span.size);
            for field in [span.base.0, span.epoch.0.into(), span.crc.into()] {
                self.digest.crc = crc32c::crc32c_append(self.digest.crc, &field.to_be_bytes());
            }
            return Ok(Some(batch));
        }
        Ok(None)
    }

    /// The next batch of the source, with a valid CRC.
    async fn receive_batch(&mut self) -> Result<StoredBatch, RepairError> {
        // Kafka may end a response in the middle of a batch.
        if matches!(peek_header(&self.buffer, self.buffer.len() as u64), Err(BadBatch::Torn { .. })) {
            let fetched = self.source.fetch(self.next_offset).await;
            self.buffer = fetched.map_err(|why| RepairError::Unavailable { offset: self.next_offset, why })?;
        }
        if self.buffer.is_empty() {
            return Err(RepairError::Uncommitted(self.next_offset));
        }

        let offset = self.next_offset;
        let corrupt = |bad| RepairError::SourceCorrupt { offset, bad };
        let span = peek_header(&self.buffer, self.buffer.len() as u64)
            .map_err(corrupt)?
            .expect("all the bytes that there are");
        let batch = StoredBatch::new(span, self.buffer.split_to(span.size as usize));
        batch.check_crc().map_err(corrupt)?;
        Ok(batch)
    }
}
