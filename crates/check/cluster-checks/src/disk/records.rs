//! Finds out which send of a workload produced each record of a log.
//!
//! A workload numbers its sends. It puts the number into the first eight bytes of the record's value, or else into a
//! record header.

use std::collections::BTreeMap;

use collections::SortedMap;
use history::SEND_HEADER;
use protocol::batch::{Attributes, Codec, EXPANDED_MAX, decompress};
use protocol::{Bytes, Chunks, Offset};

use crate::disk::batch_header::{BatchHeader, HEADER_SIZE};
use crate::disk::fields::FieldReader;
use crate::disk::reader::ReplicaLog;

/// The number of the send that wrote each record, by offset.
pub(crate) fn send_ids_by_offset(log: &ReplicaLog, files: &BTreeMap<String, Chunks>) -> SortedMap<Offset, u64> {
    log.contents(files).flat_map(|(batch, bytes)| send_ids_of_batch(batch.base, &bytes)).collect()
}

/// The offset and send number of each record of a batch, up to the first record without a number. A control batch
/// yields nothing.
pub(crate) fn send_ids_of_batch(base: Offset, batch: &Chunks) -> impl Iterator<Item = (Offset, u64)> + use<> {
    let (header, records) = split_batch(batch);
    let mut records = if header.is_control() { Bytes::new() } else { records };
    std::iter::from_fn(move || {
        let mut rest = FieldReader(&records);
        let (delta, send) = read_send_id(&mut rest)?;
        records = records.slice(records.len() - rest.0.len()..);
        Some((base.plus(delta), send))
    })
}

/// Returns the batch as it would be without compression. Its length and CRC are not updated.
pub(crate) fn decompress_batch(batch: &Chunks) -> Bytes {
    let (mut header, records) = split_batch(batch);
    header.clear_codec();
    [&header.0[..], &records].concat().into()
}

/// Splits a batch into its header and its decompressed records. The records are empty if decompression fails.
fn split_batch(batch: &Chunks) -> (BatchHeader, Bytes) {
    let mut header = BatchHeader([0; HEADER_SIZE]);
    batch.copy_to(&mut header.0);
    let records = batch.slice(HEADER_SIZE, batch.len());
    let records = match Attributes(header.attributes().into()).codec() {
        Ok(Codec::None) => Ok(records.into_contiguous()),
        codec => codec.and_then(|codec| decompress(codec, &records, EXPANDED_MAX)),
    };
    (header, records.unwrap_or_default())
}

/// Reads the next record, and returns its offset delta and its send number.
fn read_send_id(fields: &mut FieldReader<'_>) -> Option<(i64, u64)> {
    let _length = fields.read_varint()?;
    // The next byte holds the record's attributes, which are unused.
    fields.0 = fields.0.get(1..)?;
    let _timestamp_delta = fields.read_varint()?;
    let delta = fields.read_varint()?;
    let _key = fields.read_bytes()?;
    let value = fields.read_bytes()?;

    // A text record has the number as decimal digits in the header `SEND_HEADER`. A tombstone has it in its first
    // header.
    let mut binary_id = value;
    let mut decimal_id = None;
    for _ in 0..fields.read_varint()? {
        let name = fields.read_bytes()?;
        let header = fields.read_bytes()?;
        if name == Some(SEND_HEADER) {
            decimal_id = header;
        }
        binary_id = binary_id.or(header);
    }

    if let Some(decimal_id) = decimal_id {
        return Some((delta, str::from_utf8(decimal_id).ok()?.parse().ok()?));
    }
    let send = binary_id?.first_chunk::<8>()?;
    Some((delta, u64::from_be_bytes(*send)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn send_numbers_are_read_from_values_and_headers_with_and_without_compression() {
        // Offset delta 1, key "k", value with send 5; then offset delta 3, key "k", null, header "id" with send 6.
        let first = [&[36, 0, 0, 2, 2, b'k', 16][..], &5u64.to_be_bytes(), &[0]].concat();
        let second = [&[44, 0, 0, 6, 2, b'k', 1, 2, 4, b'i', b'd', 16][..], &6u64.to_be_bytes()].concat();
        let mut header = [0; HEADER_SIZE];
        // The header ends with the number of records.
        header[HEADER_SIZE - 1] = 2;
        let sends = |header: &[u8], records: &[u8]| {
            Vec::from_iter(send_ids_of_batch(Offset(10), &[header, records].concat().into()))
        };
        let records = [first, second].concat();
        assert_eq!(sends(&header, &records), [(Offset(11), 5), (Offset(13), 6)]);

        let attributes_position = 22;
        header[attributes_position] = Codec::Snappy as u8;
        let packed = protocol::batch::compress(Codec::Snappy, &records.into()).expect("few bytes");
        assert_eq!(sends(&header, &packed), [(Offset(11), 5), (Offset(13), 6)]);
    }
}
