//! Checks which bytes of a segment continue a log.
//!
//! A [`BatchSpan`] is what the header of a batch in any format tells. A [`Walk`] takes spans in the order of the file
//! and refuses the first one that cannot follow. Kafka checks length, magic and CRC. A [`Walk`] also refuses a base
//! offset below the expected one, and a leader epoch below that of the batch before, because the CRC covers neither.

use protocol::batch::{Batch, BatchError, BatchHeader, HEADER_SIZE, LENGTH_END, OldHeader};
use protocol::{Chunks, LeaderEpoch, Offset, Timestamp};

use crate::marker::Marker;

/// The facts about a batch that a log needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchSpan {
    /// The first offset. Before magic 2 it is the last one, since only the records tell the first.
    pub base: Offset,
    pub last: Offset,
    /// The leader epoch in the header; [`LeaderEpoch::NONE`] before magic 2.
    pub epoch: LeaderEpoch,
    /// The number of bytes, including the header.
    pub size: u32,
    /// The format: 0, 1 or 2.
    pub magic: i8,
    /// The checksum in the header.
    pub crc: u32,
    /// The largest timestamp in the header.
    pub max_timestamp: Timestamp,
    /// The producer, if it has an id.
    pub producer: Option<BatchProducer>,
}

/// The producer of a batch (KIP-98).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchProducer {
    /// `producerId`, not negative.
    pub id: i64,
    /// `producerEpoch`.
    pub epoch: i16,
    /// The sequence number of the first record; -1 in markers.
    pub base_sequence: i32,
    /// Whether the batch belongs to a transaction.
    pub is_transactional: bool,
    /// Whether it is a control batch, which holds a marker and no data.
    pub is_control: bool,
    /// The marker. It is `None` if only the header was read, or if compaction removed the marker.
    pub marker: Option<Marker>,
}

/// Why the next bytes are not a batch that continues the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum BadBatch {
    /// The file ends before the batch, or its header, does.
    #[error("{left} bytes left of a batch of {size}")]
    Torn { left: u64, size: u64 },
    /// The length field is smaller than a header.
    #[error("a batch of {size} bytes is shorter than its header")]
    Length {
        /// The length field, plus the 12 bytes up to its end.
        size: i64,
    },
    /// The batch does not have format v2.
    #[error("magic is {magic}, not 2")]
    Magic { magic: i8 },
    /// The checksum in the header is not that of the bytes.
    #[error("crc is {stated:#010x}, computed {computed:#010x}")]
    Crc { stated: u32, computed: u32 },
    /// The base offset is below the end of the previous batch, or the last offset is below the base offset.
    #[error("offsets {base} to {last} where {expected} or more is due")]
    Offsets {
        base: Offset,
        last: Offset,
        /// The end of the previous batch.
        expected: Offset,
    },
    /// The leader epoch is below that of the previous batch.
    #[error("leader epoch {epoch} after {before}")]
    Epoch { epoch: LeaderEpoch, before: LeaderEpoch },
    /// The leader epoch is later than any epoch that can exist.
    #[error("leader epoch {epoch}, where {latest} is the latest that there was")]
    Future {
        epoch: LeaderEpoch,
        /// The latest possible epoch.
        latest: LeaderEpoch,
    },
}

impl BatchSpan {
    /// Reads the facts from a header that [`read_header`] has checked.
    pub const fn of(header: &BatchHeader) -> Self {
        Self {
            base: header.base_offset,
            last: header.last_offset(),
            epoch: header.leader_epoch,
            size: header.total_size() as u32,
            magic: header.magic,
            crc: header.crc,
            max_timestamp: header.max_timestamp,
            producer: BatchProducer::of(header),
        }
    }

    /// Reads the facts from the header of a batch of magic 0 or 1.
    pub const fn of_old(header: &OldHeader) -> Self {
        Self {
            base: header.last_offset,
            last: header.last_offset,
            epoch: LeaderEpoch::NONE,
            size: header.total_size() as u32,
            magic: header.magic,
            crc: header.crc,
            max_timestamp: header.timestamp,
            producer: None,
        }
    }

    /// Whether it is the marker of a transaction.
    pub fn is_marker(&self) -> bool {
        self.producer.is_some_and(|producer| producer.is_control)
    }

    /// Adds the marker, which the header does not contain. `bytes` begin with the batch.
    #[must_use]
    pub fn with_marker(mut self, bytes: &Chunks) -> Self {
        if let Some(producer) = self.producer.as_mut().filter(|producer| producer.is_control) {
            let batch = Batch::parse(bytes.slice(0, bytes.len().min(self.size as usize)));
            producer.marker = batch.ok().as_ref().and_then(Marker::of);
        }
        self
    }

    pub const fn end(&self) -> Offset {
        self.last.plus(1)
    }

    /// Compares the CRC computed from the batch's bytes with the one in the header.
    pub const fn check_crc(&self, computed: u32) -> Result<(), BadBatch> {
        if self.crc == computed { Ok(()) } else { Err(BadBatch::Crc { stated: self.crc, computed }) }
    }
}

impl BatchProducer {
    /// The producer in the header, if it has an id.
    pub const fn of(header: &BatchHeader) -> Option<Self> {
        if !header.has_producer() {
            return None;
        }
        Some(Self {
            id: header.producer_id,
            epoch: header.producer_epoch,
            base_sequence: header.base_sequence,
            is_transactional: header.is_transactional(),
            is_control: header.is_control(),
            marker: None,
        })
    }
}

/// Reads the header, in any format, at the start of `bytes`. The arguments are those of [`read_header`].
pub fn read_span(bytes: &[u8], left: u64) -> Result<BatchSpan, BadBatch> {
    let header = match OldHeader::parse(bytes) {
        None => return read_header(bytes, left).map(|header| BatchSpan::of(&header)),
        Some(Ok(header)) => header,
        Some(Err(_)) => {
            let length = i32::from_be_bytes(*bytes[8..].first_chunk().expect("its length was read"));
            return Err(BadBatch::Length { size: LENGTH_END as i64 + i64::from(length) });
        }
    };
    let span = BatchSpan::of_old(&header);
    if u64::from(span.size) > left {
        return Err(BadBatch::Torn { left, size: span.size.into() });
    }
    if span.last.0 < 0 || span.last.0 == i64::MAX {
        return Err(BadBatch::Offsets { base: span.base, last: span.last, expected: Offset::ZERO });
    }
    Ok(span)
}

/// Reads the header in format v2 at the start of `bytes`. The file has `left` bytes from here on. `bytes` hold all of
/// them, or at least a header.
pub fn read_header(bytes: &[u8], left: u64) -> Result<BatchHeader, BadBatch> {
    if left < HEADER_SIZE as u64 {
        // The rest may be a short run of zeros. The error then names the length, which says more than "torn".
        let stated = bytes.get(8..LENGTH_END).and_then(|length| length.first_chunk());
        let size = stated.map(|length| LENGTH_END as i64 + i64::from(i32::from_be_bytes(*length)));
        return Err(match size {
            Some(size) if size < HEADER_SIZE as i64 => BadBatch::Length { size },
            _ => BadBatch::Torn { left, size: HEADER_SIZE as u64 },
        });
    }
    let header = BatchHeader::parse(bytes).map_err(|error| match error {
        BatchError::Magic(magic) => BadBatch::Magic { magic },
        BatchError::Length(length) => BadBatch::Length { size: LENGTH_END as i64 + i64::from(length) },
        other => unreachable!("a whole header is wrong in its magic or its length only: {other}"),
    })?;
    let size = header.total_size() as u64;
    if size > left {
        return Err(BadBatch::Torn { left, size });
    }
    let base = header.base_offset;
    let last = header.last_offset();
    if base.0 < 0 || header.last_offset_delta < 0 || last < base || last.0 == i64::MAX {
        return Err(BadBatch::Offsets { base, last, expected: Offset::ZERO });
    }
    Ok(header)
}

/// Up to where a log is known to be valid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Walk {
    /// The expected offset. The next batch begins here, or further on if compaction removed batches.
    pub end: Offset,
    /// The leader epoch of the last batch; at first [`LeaderEpoch::NONE`].
    pub epoch: LeaderEpoch,
    /// Where the next batch begins in its file.
    pub position: u64,
}

impl Walk {
    /// A walk from the start of a segment, after a log that ends at `end` in `epoch`.
    pub const fn new(end: Offset, epoch: LeaderEpoch) -> Self {
        Self { end, epoch, position: 0 }
    }

    /// Takes the next batch. If it cannot follow, returns the reason and does not move.
    pub fn step(&mut self, span: &BatchSpan) -> Result<(), BadBatch> {
        if span.base < self.end || span.last < span.base {
            return Err(BadBatch::Offsets { base: span.base, last: span.last, expected: self.end });
        }
        // Batches of older formats have no epoch, nor do those that compaction has made of them. They may occur
        // anywhere, because a topic could be set back to an older format.
        if span.epoch < self.epoch && !span.epoch.is_none() {
            return Err(BadBatch::Epoch { epoch: span.epoch, before: self.epoch });
        }
        self.end = span.end();
        self.epoch = self.epoch.max(span.epoch);
        self.position += u64::from(span.size);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(base: i64, length: i32, epoch: i32, magic: u8, delta: i32) -> Vec<u8> {
        let mut bytes = vec![0; 61];
        bytes[..8].copy_from_slice(&base.to_be_bytes());
        bytes[8..12].copy_from_slice(&length.to_be_bytes());
        bytes[12..16].copy_from_slice(&epoch.to_be_bytes());
        bytes[16] = magic;
        bytes[23..27].copy_from_slice(&delta.to_be_bytes());
        bytes
    }

    #[test]
    fn a_header_says_where_its_batch_ends() {
        let span = BatchSpan::of(&read_header(&header(5, 49, 3, 2, 2), 61).unwrap());
        assert_eq!((span.base, span.last, span.epoch, span.size), (Offset(5), Offset(7), LeaderEpoch(3), 61));
    }

    #[test]
    fn invalid_batches_are_refused_with_the_reason() {
        assert_eq!(read_header(&[0; 61], 700), Err(BadBatch::Magic { magic: 0 }), "a tail of zeros");
        assert_eq!(read_header(&[0; 30], 30), Err(BadBatch::Length { size: 12 }), "a short tail of zeros");
        assert_eq!(read_header(&[9; 5], 5), Err(BadBatch::Torn { left: 5, size: 61 }));
        assert_eq!(read_header(&header(5, 100, 0, 2, 0), 111), Err(BadBatch::Torn { left: 111, size: 112 }));
        assert_eq!(read_header(&header(5, 49, 0, 1, 0), 61), Err(BadBatch::Magic { magic: 1 }));
        assert!(matches!(read_header(&header(5, 49, 0, 2, -1), 61), Err(BadBatch::Offsets { .. })));
        assert!(matches!(read_header(&header(i64::MAX, 49, 0, 2, 5), 61), Err(BadBatch::Offsets { .. })));
        assert!(matches!(read_header(&header(0, i32::MIN, 0, 2, 0), 61), Err(BadBatch::Length { .. })));
    }

    #[test]
    fn a_walk_stops_at_unordered_batches() {
        let span = |base, epoch| BatchSpan::of(&read_header(&header(base, 49, epoch, 2, 1), 61).unwrap());
        let mut walk = Walk::new(Offset(10), LeaderEpoch(1));
        walk.step(&span(10, 1)).unwrap();
        walk.step(&span(20, 2)).expect("compaction leaves gaps");
        let before = walk;
        assert!(matches!(walk.step(&span(21, 2)), Err(BadBatch::Offsets { expected: Offset(22), .. })));
        assert!(matches!(walk.step(&span(22, 1)), Err(BadBatch::Epoch { .. })));
        assert_eq!(walk, before);
        assert_eq!((walk.end, walk.position), (Offset(22), 122));
    }

    /// A message of magic 1 with a null key and the value `x`, at offset 5.
    fn old(magic: u8, length: i32) -> Vec<u8> {
        let mut bytes = [&5i64.to_be_bytes()[..], &length.to_be_bytes(), &[0; 4], &[magic, 0]].concat();
        if magic == 1 {
            bytes.extend(77i64.to_be_bytes());
        }
        bytes.extend([0xff, 0xff, 0xff, 0xff, 0, 0, 0, 1, b'x']);
        bytes
    }

    #[test]
    fn old_formats_are_told_by_their_magic() {
        let bytes = old(1, 23);
        let span = read_span(&bytes, 35).unwrap();
        assert_eq!((span.base, span.last, span.epoch, span.size), (Offset(5), Offset(5), LeaderEpoch::NONE, 35));
        assert_eq!((span.magic, span.max_timestamp), (1, Timestamp(77)));
        assert_eq!(read_span(&old(0, 15), 27).map(|span| (span.size, span.max_timestamp)), Ok((27, Timestamp::NONE)));
        assert_eq!(read_span(&bytes, 34), Err(BadBatch::Torn { left: 34, size: 35 }));
        assert_eq!(read_span(&old(1, 21), 500), Err(BadBatch::Length { size: 33 }), "shorter than its fields");
        assert_eq!(read_span(&[0; 61], 700), Err(BadBatch::Length { size: 12 }), "a tail of zeros");
        let mut walk = Walk::new(Offset(5), LeaderEpoch(3));
        walk.step(&span).expect("it has no epoch to compare");
        assert_eq!((walk.end, walk.epoch), (Offset(6), LeaderEpoch(3)));
    }

    proptest::proptest! {
        #[test]
        fn no_bytes_make_peek_panic(bytes in proptest::collection::vec(proptest::num::u8::ANY, 0..80), more in 0..100u64) {
            let left = bytes.len() as u64 + if bytes.len() >= 61 { more } else { 0 };
            if let Ok(header) = read_header(&bytes, left) {
                assert!(header.total_size() as u64 <= left);
            }
            if let Ok(span) = read_span(&bytes, left) {
                assert!(u64::from(span.size) <= left);
            }
        }
    }
}
