//! Reads the records of `__consumer_offsets` from the bytes of its segments.
//!
//! ```text
//! batch:  0 base offset  8 length  16 magic  21 attributes  43 producer id  57 number of records  61 records
//! record: length, attributes, time, offset, key length, key, value length, value, headers   (all numbers but the
//!         attributes are zigzag variable-length)
//! ```

use std::collections::BTreeMap;

use protocol::{Bytes, Chunks, Offset};

use crate::disk::fields::Fields;
use crate::disk::reader::ReplicaLog;

/// The producer of a batch that belongs to no transaction.
pub const NO_PRODUCER: i64 = -1;

/// A batch that is compressed, or whose records are torn.
#[derive(Debug, thiserror::Error)]
#[error("{dir}: the batch at offset {base}")]
pub struct UnreadableBatch {
    dir: String,
    base: Offset,
}

/// A record, or the end of a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogRecord {
    pub offset: i64,
    /// The producer of its transaction.
    pub producer: i64,
    /// Whether it is a marker.
    pub is_control: bool,
    pub key: Bytes,
    pub value: Option<Bytes>,
}

/// The records of a log.
pub fn records(files: &BTreeMap<String, Chunks>, log: &ReplicaLog) -> Result<Vec<LogRecord>, UnreadableBatch> {
    let mut records = Vec::new();
    for (batch, bytes) in log.contents(files) {
        batch_records(&Bytes::from(bytes.to_vec()), &mut records)
            .ok_or_else(|| UnreadableBatch { dir: log.dir.clone(), base: batch.base })?;
    }
    Ok(records)
}

fn four(bytes: &[u8], at: usize) -> i32 {
    i32::from_be_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

fn eight(bytes: &[u8], at: usize) -> i64 {
    i64::from(four(bytes, at)) << 32 | i64::from(four(bytes, at + 4) as u32)
}

/// Adds the records of a batch. `None` if it is compressed or wrong.
pub fn batch_records(batch: &Bytes, out: &mut Vec<LogRecord>) -> Option<()> {
    let base = eight(batch, 0);
    let attributes = batch[22];
    let count = four(batch, 57);
    let is_transactional = attributes & 0x10 != 0;
    let is_control = attributes & 0x20 != 0;
    if attributes & 0x07 != 0 {
        return None;
    }
    let producer = if is_transactional { eight(batch, 43) } else { NO_PRODUCER };
    let mut rest = Fields(&batch[61..]);
    for _ in 0..count {
        let length = usize::try_from(rest.varint()?).ok()?;
        let (record, next) = rest.0.split_at_checked(length)?;
        rest.0 = next;
        let mut fields = Fields(record.get(1..)?);
        fields.varint()?;
        let offset = base + fields.varint()?;
        let key = fields.bytes()?.map(|key| batch.slice_ref(key)).unwrap_or_default();
        let value = fields.bytes()?.map(|value| batch.slice_ref(value));
        out.push(LogRecord { offset, producer, is_control, key, value });
    }
    Some(())
}
