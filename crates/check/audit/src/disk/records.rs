//! Reads which sends wrote the records of a log on a disk.
//!
//! ```text
//!  batch:   61 bytes of header: attributes at 21, number of records at 57 | records
//!  record:  length | i8 | time delta | offset delta | key | value | count of headers | each: name | value
//! ```
//!
//! All numbers of a record are zigzag varints. Bytes have their length before them; -1 means null.

use std::collections::BTreeMap;

use collections::SortedMap;
use history::SEND_HEADER;
use protocol::batch::{Attributes, Codec, EXPANDED_MAX, HEADER_SIZE, decompress};
use protocol::{Bytes, Chunks, Offset};

use crate::disk::fields::Fields;
use crate::disk::reader::ReplicaLog;

/// The number of the send that wrote each record, by offset.
pub fn sends(log: &ReplicaLog, files: &BTreeMap<String, Chunks>) -> SortedMap<Offset, u64> {
    log.contents(files).flat_map(|(batch, bytes)| of_batch(batch.base, &bytes)).collect()
}

/// The offsets and the sends of a batch's records, up to the first that names none. A marker has none.
pub fn of_batch(base: Offset, batch: &Chunks) -> impl Iterator<Item = (Offset, u64)> + use<> {
    let (header, records) = parts(batch);
    let mut records = if header[22] & 0x20 == 0 { records } else { Bytes::new() };
    std::iter::from_fn(move || {
        let mut rest = Fields(&records);
        let (delta, send) = record(&mut rest)?;
        records = records.slice(records.len() - rest.0.len()..);
        Some((base.plus(delta), send))
    })
}

/// The batch as it would be without compression.
pub fn uncompressed(batch: &Chunks) -> Bytes {
    let (mut header, records) = parts(batch);
    header[22] &= !7;
    [&header[..], &records].concat().into()
}

/// The header of a batch and its plain records; none if they cannot be unpacked.
fn parts(batch: &Chunks) -> ([u8; HEADER_SIZE], Bytes) {
    let mut header = [0; HEADER_SIZE];
    batch.copy_to(&mut header);
    let records = batch.slice(HEADER_SIZE, batch.len());
    let records = match Attributes(header[22].into()).codec() {
        Ok(Codec::None) => Ok(records.into_contiguous()),
        codec => codec.and_then(|codec| decompress(codec, &records, EXPANDED_MAX)),
    };
    (header, records.unwrap_or_default())
}

fn record(fields: &mut Fields<'_>) -> Option<(i64, u64)> {
    fields.varint()?;
    fields.0 = fields.0.get(1..)?;
    fields.varint()?;
    let delta = fields.varint()?;
    fields.bytes()?;
    let value = fields.bytes()?;
    // A tombstone and a plain text have the number of their send in a header.
    let mut written = value;
    let mut digits = None;
    for _ in 0..fields.varint()? {
        let name = fields.bytes()?;
        let header = fields.bytes()?;
        if name == Some(SEND_HEADER) {
            digits = header;
        }
        written = written.or(header);
    }
    if let Some(digits) = digits {
        return Some((delta, str::from_utf8(digits).ok()?.parse().ok()?));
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
        let sends =
            |header: &[u8], records: &[u8]| Vec::from_iter(of_batch(Offset(10), &[header, records].concat().into()));
        let records = [first, second].concat();
        assert_eq!(sends(&header, &records), [(Offset(11), 5), (Offset(13), 6)]);
        header[22] = 2;
        let packed = protocol::batch::compress(Codec::Snappy, &records.into()).expect("few bytes");
        assert_eq!(sends(&header, &packed), [(Offset(11), 5), (Offset(13), 6)]);
    }
}
