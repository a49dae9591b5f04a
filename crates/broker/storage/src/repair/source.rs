//! Reads and verifies the batches that another replica has for a range of offsets.

use std::ops::Range;
use std::pin::Pin;

use log::BadBatch;
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, Offset};

use super::error::{RepairError, SourceError};
use crate::batches::{Stored, peek};

/// The response of a [`RepairSource`], or why there is none.
pub type Fetching<'a> = Pin<Box<dyn Future<Output = Result<Chunks, SourceError>> + Send + 'a>>;

/// An in-sync replica from which a log is repaired.
pub trait RepairSource: Sync {
    /// Committed batches, beginning with the one that contains `from` or follows it.
    fn fetch(&self, from: Offset) -> Fetching<'_>;
}

/// What a source has for a range of offsets.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Digest {
    pub bytes: u64,
    /// Whether some offsets have no batch.
    pub has_gap: bool,
    crc: u32,
}

pub(super) struct Download<'a> {
    source: &'a dyn RepairSource,
    /// The offsets that the remaining batches may have.
    due: Range<Offset>,
    /// The first offset that is still needed.
    next: Offset,
    rest: Chunks,
    digest: Digest,
}

impl<'a> Download<'a> {
    /// Offsets below `log_start` are not needed, and the source may no longer have them.
    pub(super) fn new(source: &'a dyn RepairSource, offsets: Range<Offset>, log_start: Offset) -> Self {
        let next = offsets.start.max(log_start);
        Self { source, due: offsets, next, rest: Chunks::new(), digest: Digest::default() }
    }

    /// Reads the remaining batches, and returns the digest of all.
    pub(super) async fn finish(mut self) -> Result<Digest, RepairError> {
        while self.next().await?.is_some() {}
        Ok(self.digest)
    }

    pub(super) async fn next(&mut self) -> Result<Option<Stored>, RepairError> {
        while self.next < self.due.end {
            let batch = self.receive().await?;
            let span = batch.span;
            if span.end() <= self.next {
                return Err(RepairError::Differs(span.base));
            }
            self.digest.has_gap |= span.base > self.next;
            self.next = span.end();
            if span.base >= self.due.end {
                break;
            }

            // Batches have the same offsets on all replicas, except for the empty ones that fill gaps.
            if span.base < self.due.start || span.end() > self.due.end {
                if span.size as usize > HEADER_SIZE {
                    return Err(RepairError::Differs(span.base));
                }
                continue;
            }

            self.due.start = span.end();
            self.digest.bytes += u64::from(span.size);
            for field in [span.base.0, span.epoch.0.into(), span.crc.into()] {
                self.digest.crc = crc32c::crc32c_append(self.digest.crc, &field.to_be_bytes());
            }
            return Ok(Some(batch));
        }
        Ok(None)
    }

    /// The next batch of the source, with a valid CRC.
    async fn receive(&mut self) -> Result<Stored, RepairError> {
        // Kafka may end a response in the middle of a batch.
        if matches!(peek(&self.rest, self.rest.len() as u64), Err(BadBatch::Torn { .. })) {
            let fetched = self.source.fetch(self.next).await;
            self.rest = fetched.map_err(|why| RepairError::Unavailable { offset: self.next, why })?;
        }
        if self.rest.is_empty() {
            return Err(RepairError::Uncommitted(self.next));
        }

        let offset = self.next;
        let corrupt = |bad| RepairError::SourceCorrupt { offset, bad };
        let span = peek(&self.rest, self.rest.len() as u64).map_err(corrupt)?.expect("all the bytes that there are");
        let batch = Stored::new(span, self.rest.split_to(span.size as usize));
        batch.check_crc().map_err(corrupt)?;
        Ok(batch)
    }
}
