//! Reads the records of `__consumer_offsets` and `__transaction_state` from the bytes of their segments.

use std::collections::BTreeMap;

use protocol::{Bytes, Chunks, Offset};

use crate::disk::batch_header::{BatchHeader, HEADER_SIZE};
use crate::disk::fields::FieldReader;
use crate::disk::reader::ReplicaLog;

/// The value of [`LogRecord::producer`] outside a transaction.
pub const NO_PRODUCER: i64 = -1;

/// A batch that is compressed, or whose records are incomplete.
#[derive(Debug, thiserror::Error)]
#[error("{dir}: the batch at offset {base}")]
pub struct UnreadableBatch {
    dir: String,
    base: Offset,
}

/// A data record or a transaction marker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogRecord {
    pub offset: i64,
    /// The producer id if the record is transactional, or else [`NO_PRODUCER`].
    pub producer: i64,
    /// Whether the record is a transaction marker.
    pub is_control: bool,
    pub key: Bytes,
    pub value: Option<Bytes>,
}

/// Reads all records of a log. `files` must be the files from which `log` was parsed.
pub(crate) fn read_log_records(
    files: &BTreeMap<String, Chunks>,
    log: &ReplicaLog,
) -> Result<Vec<LogRecord>, UnreadableBatch> {
    let mut records = Vec::new();
    for (batch, bytes) in log.contents(files) {
        read_batch_records(&Bytes::from(bytes.to_vec()), &mut records)
            .ok_or_else(|| UnreadableBatch { dir: log.dir.clone(), base: batch.base })?;
    }
    Ok(records)
}

/// Appends the records of a batch to `out`. Returns `None` if the batch is compressed or malformed.
pub(crate) fn read_batch_records(batch: &Bytes, out: &mut Vec<LogRecord>) -> Option<()> {
    let header = BatchHeader::copy_from(batch).expect("a batch begins with a header");
    if header.is_compressed() {
        return None;
    }
    let is_control = header.is_control();
    let producer = if header.is_transactional() { header.producer_id() } else { NO_PRODUCER };

    let mut rest = FieldReader(&batch[HEADER_SIZE..]);
    for _ in 0..header.record_count() {
        let length = usize::try_from(rest.read_varint()?).ok()?;
        let (record, next) = rest.0.split_at_checked(length)?;
        rest.0 = next;

        // The first byte of a record holds its attributes, which are unused.
        let mut fields = FieldReader(record.get(1..)?);
        let _timestamp_delta = fields.read_varint()?;
        let offset = header.base_offset() + fields.read_varint()?;
        let key = fields.read_bytes()?.map(|key| batch.slice_ref(key)).unwrap_or_default();
        let value = fields.read_bytes()?.map(|value| batch.slice_ref(value));
        out.push(LogRecord { offset, producer, is_control, key, value });
    }
    Some(())
}
