//! Batches as runs of bytes.

use log::{BadBatch, BatchSpan, read_span};
use protocol::batch::{BatchHeader, HEADER_SIZE, OldHeader, checksum};
use protocol::{Chunks, LeaderEpoch, Offset};

/// The position of the leader epoch in a batch.
pub(crate) const EPOCH_AT: usize = 12;

/// A batch of any format, as it is stored in a log.
#[derive(Debug)]
pub(crate) struct Stored {
    pub span: BatchSpan,
    /// Invariant: `span.size` bytes.
    pub bytes: Chunks,
}

impl Stored {
    /// Makes a batch from its header's facts and all its bytes, including the header.
    pub(crate) fn new(span: BatchSpan, bytes: Chunks) -> Self {
        Self { span: span.with_marker(&bytes), bytes }
    }

    /// Replaces the leader epoch, which the CRC does not cover.
    pub(crate) fn set_epoch(&mut self, epoch: LeaderEpoch) {
        let mut prefix = self.bytes.split_to(EPOCH_AT + size_of::<i32>()).to_vec();
        prefix[EPOCH_AT..].copy_from_slice(&epoch.0.to_be_bytes());
        let mut bytes = Chunks::from(prefix);
        bytes.append(std::mem::take(&mut self.bytes));
        self.bytes = bytes;
        self.span.epoch = epoch;
    }

    pub(crate) fn check_crc(&self) -> Result<(), BadBatch> {
        self.span.check_crc(checksum(&self.bytes))
    }
}

/// Reads the batch header at the start of `chunks`; `None` if there are too few bytes. `left` is the number of bytes
/// that the file, or the request, has from here on.
pub(crate) fn peek(chunks: &Chunks, left: u64) -> Result<Option<BatchSpan>, BadBatch> {
    let mut header = [0; HEADER_SIZE];
    let there = chunks.copy_to(&mut header);
    if there < HEADER_SIZE && (there as u64) < left {
        return Ok(None);
    }
    read_span(&header[..there], left).map(Some)
}

/// The first offset of the batch at the start of `chunks`, which need not contain the whole batch. `None` if there is
/// no valid header, or if the header does not tell it (before magic 2).
pub(crate) fn stated_base(chunks: &Chunks) -> Option<Offset> {
    let mut header = [0; HEADER_SIZE];
    let there = chunks.copy_to(&mut header);
    if OldHeader::parse(&header[..there]).is_some() {
        return None;
    }
    BatchHeader::parse(&header[..there]).ok().map(|header| header.base_offset)
}
