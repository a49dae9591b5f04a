//! The simulated CPU time that consumers spend on decompression.

use bytes::Bytes;
use protocol::batch::{Batch, HEADER_SIZE, Record};
use runtime::{Env, Work};

/// The typical size of a record's lengths, attributes and deltas.
const RECORD_OVERHEAD_BYTES: usize = 9;

/// Charges the simulated CPU time for decompressing these records of a batch.
pub(crate) fn charge_decompression(env: &Env, batch: &Batch, records: &[Record]) {
    let Ok(codec) = batch.header.codec() else { return };
    let uncompressed = || HEADER_SIZE + records.iter().map(uncompressed_size).sum::<usize>();
    env.charge_for_codec(Work::Decompress, codec, batch.bytes.len(), &uncompressed);
}

fn uncompressed_size(record: &Record) -> usize {
    let size = |field: Option<&Bytes>| field.map_or(0, Bytes::len);
    let headers: usize = record.headers.iter().map(|header| header.key.len() + size(header.value.as_ref())).sum();
    RECORD_OVERHEAD_BYTES + size(record.key.as_ref()) + size(record.value.as_ref()) + headers
}
