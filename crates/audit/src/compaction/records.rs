//! Reads which sends wrote the records of a log on a disk.
//!
//! ```text
//!  batch:   61 bytes of header: attributes at 21, number of records at 57 | records
//!  record:  length | i8 | time delta | offset delta | key | value | count of headers | each: name | value
//! ```
//!
//! All numbers of a record are zigzag varints. Bytes have their length before them; -1 means null.

use std::collections::BTreeMap;

use protocol::{Chunks, Offset};

use crate::disk::reader::ReplicaLog;
use crate::fields::Fields;

/// The number of the send that wrote each record, by offset. `None` if a batch is compressed.
pub fn sends(log: &ReplicaLog, files: &BTreeMap<String, Chunks>) -> Option<BTreeMap<Offset, u64>> {
    let mut sends = BTreeMap::new();
    for (batch, bytes) in log.contents(files) {
        let found = of_batch(&bytes.to_vec())?.into_iter();
        sends.extend(found.map(|(delta, send)| (Offset(batch.base.0 + delta), send)));
    }
    Some(sends)
}

fn of_batch(bytes: &[u8]) -> Option<Vec<(i64, u64)>> {
    let attributes = bytes[22];
    if attributes & 0x20 != 0 {
        // Markers of transactions.
        return Some(Vec::new());
    }
    if attributes & 7 != 0 {
        return None;
    }
    let count = i32::from_be_bytes(bytes[57..61].try_into().expect("four bytes"));
    let mut rest = Fields(&bytes[61..]);
    (0..count).map(|_| record(&mut rest)).collect()
}

fn record(fields: &mut Fields<'_>) -> Option<(i64, u64)> {
    fields.varint()?;
    fields.0 = fields.0.get(1..)?;
    fields.varint()?;
    let delta = fields.varint()?;
    fields.bytes()?;
    let value = fields.bytes()?;
    // A tombstone has the number of its send in a header.
    let mut written = value;
    for _ in 0..fields.varint()? {
        fields.bytes()?;
        let header = fields.bytes()?;
        written = written.or(header);
    }
    let send = written?.first_chunk::<8>()?;
    Some((delta, u64::from_be_bytes(*send)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_and_headers_name_their_sends() {
        // Offset delta 1, key "k", value with send 5; then offset delta 3, key "k", null, header "id" with send 6.
        let first = [&[36, 0, 0, 2, 2, b'k', 16][..], &5u64.to_be_bytes(), &[0]].concat();
        let second = [&[44, 0, 0, 6, 2, b'k', 1, 2, 4, b'i', b'd', 16][..], &6u64.to_be_bytes()].concat();
        let mut header = [0; 61];
        header[60] = 2;
        let batch = [&header[..], &first, &second].concat();
        assert_eq!(of_batch(&batch), Some(vec![(1, 5), (3, 6)]));
        header[22] = 2;
        assert_eq!(of_batch(&header), None, "it is compressed");
    }
}
