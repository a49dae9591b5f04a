//! Produce: the batches for one shard, and their outcomes.

use protocol::batch::{Batch, BatchError, Codec, HEADER_SIZE, decompress};
use protocol::{ErrorCode, LeaderEpoch, Offset, Timestamp, TopicIdPartition};
use runtime::{Env, Post, Work};

use super::verification::Transactional;

/// The simulator charges CPU time for at most this many decompressed bytes of a batch.
const MAX_CHARGED_BYTES: usize = 16 << 20;

/// One partition of a produce request.
#[derive(Debug)]
pub struct ProducePart {
    pub part: usize,
    pub partition: TopicIdPartition,
    /// The validated batch, or the validation error. An error also goes to the shard, because the response must contain
    /// the log start offset.
    pub batch: Result<Batch, ErrorCode>,
    /// The transaction of the batch, if it has one.
    pub transaction: Option<Transactional>,
}

/// The partitions of a produce request that one shard owns.
#[derive(Debug)]
pub struct Produce {
    pub acks: i16,
    pub parts: Vec<ProducePart>,
    pub reply: Post<ProduceReply>,
}

/// The outcome for one partition of a produce request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProduceReply {
    pub part: usize,
    /// `None` in a preliminary reply: the batch was appended and waits for replication. A final reply follows.
    pub error: Option<ErrorCode>,
    /// The offset of the first record, or [`Offset::NONE`] if nothing was appended.
    pub base: Offset,
    /// The offset after the last record; equal to `base` if nothing was appended.
    pub end: Offset,
    /// The log start offset, or [`Offset::NONE`] if the error did not come from the log.
    pub log_start_offset: Offset,
    /// The epoch in which the batch was appended.
    pub leader_epoch: LeaderEpoch,
    /// If the batch is a duplicate (KIP-98): the maximum timestamp of the original batch. Nothing was appended, and
    /// `base` and `end` are those of the original.
    pub repeated: Option<Timestamp>,
}

/// Charges the simulated CPU time that the validation of a batch takes.
pub(crate) fn charge_validation(env: &Env, batch: &Batch) {
    let records = usize::try_from(batch.header.last_offset_delta).unwrap_or(0) + 1;
    env.charge_for(Work::Check, records, batch.bytes.len());
    if batch.header.codec() != Ok(Codec::None) {
        env.charge_for(Work::Decompress, records, batch.bytes.len());
    }
    if let Ok(codec) = batch.header.codec() {
        env.charge_for_codec(Work::Decompress, codec, batch.bytes.len(), &|| uncompressed_size(batch));
    }
}

/// Charges the simulated CPU time of recompressing a batch, if its topic requires another codec.
pub(crate) fn charge_recompression(env: &Env, batch: &Batch, topic_codec: Option<Codec>) {
    if let Some(codec) = topic_codec.filter(|codec| batch.header.codec() != Ok(*codec)) {
        env.charge_for_codec(Work::Compress, codec, 0, &|| uncompressed_size(batch));
    }
}

/// The uncompressed size of a batch. The header does not contain it, so the records are decompressed.
fn uncompressed_size(batch: &Batch) -> usize {
    let Ok(codec) = batch.header.codec() else { return 0 };
    if codec == Codec::None {
        return batch.bytes.len();
    }
    match decompress(codec, &batch.body(), MAX_CHARGED_BYTES as u64) {
        Ok(records) => HEADER_SIZE + records.len(),
        Err(BatchError::TooLarge(_)) => MAX_CHARGED_BYTES,
        Err(_) => batch.bytes.len(),
    }
}
