//! The fields of batches and index entries at which `bit_rot` can aim, with their positions in Kafka's file formats.

use std::ops::Range;

use protocol::batch::HEADER_SIZE;

/// A kind of file that consists of entries with fields.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileFormat {
    /// A log segment or a metadata snapshot. Its entries are record batches.
    Batches,
    OffsetIndex,
    TimeIndex,
    TransactionIndex,
}

impl FileFormat {
    /// The extensions of such files.
    pub const fn extensions(self) -> &'static [&'static str] {
        match self {
            Self::Batches => &[".log", ".checkpoint"],
            Self::OffsetIndex => &[".index"],
            Self::TimeIndex => &[".timeindex"],
            Self::TransactionIndex => &[".txnindex"],
        }
    }

    /// The size of an entry in bytes. `None` for batches, which state their own length.
    pub const fn entry_size(self) -> Option<u64> {
        match self {
            Self::Batches => None,
            Self::OffsetIndex => Some(8),
            Self::TimeIndex => Some(12),
            Self::TransactionIndex => Some(34),
        }
    }
}

/// A value of the key `field`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StoredField {
    name: &'static str,
    format: FileFormat,
    start: u64,
    end: u64,
}

const fn field(name: &'static str, format: FileFormat, start: u64, end: u64) -> StoredField {
    StoredField { name, format, start, end }
}

impl StoredField {
    pub const ALL: &[Self] = &[
        field("base_offset", FileFormat::Batches, 0, 8),
        field("length", FileFormat::Batches, 8, 12),
        field("leader_epoch", FileFormat::Batches, 12, 16),
        field("magic", FileFormat::Batches, 16, 17),
        field("crc", FileFormat::Batches, 17, 21),
        field("attributes", FileFormat::Batches, 21, 23),
        field("last_offset_delta", FileFormat::Batches, 23, 27),
        field("base_timestamp", FileFormat::Batches, 27, 35),
        field("max_timestamp", FileFormat::Batches, 35, 43),
        field("producer_id", FileFormat::Batches, 43, 51),
        field("producer_epoch", FileFormat::Batches, 51, 53),
        field("base_sequence", FileFormat::Batches, 53, 57),
        field("record_count", FileFormat::Batches, 57, 61),
        field("records", FileFormat::Batches, HEADER_SIZE as u64, u64::MAX),
        field("index.offset", FileFormat::OffsetIndex, 0, 4),
        field("index.position", FileFormat::OffsetIndex, 4, 8),
        field("timeindex.timestamp", FileFormat::TimeIndex, 0, 8),
        field("timeindex.offset", FileFormat::TimeIndex, 8, 12),
        field("txnindex.version", FileFormat::TransactionIndex, 0, 2),
        field("txnindex.producer_id", FileFormat::TransactionIndex, 2, 10),
        field("txnindex.first_offset", FileFormat::TransactionIndex, 10, 18),
        field("txnindex.last_offset", FileFormat::TransactionIndex, 18, 26),
        field("txnindex.last_stable_offset", FileFormat::TransactionIndex, 26, 34),
    ];

    pub const fn name(self) -> &'static str {
        self.name
    }

    pub const fn format(self) -> FileFormat {
        self.format
    }

    /// The bytes of this field in a file, given those of its batch or index entry. Empty for the records of a batch
    /// that has none.
    pub fn within(self, entry: &Range<u64>) -> Range<u64> {
        entry.start + self.start..entry.start.saturating_add(self.end).min(entry.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fields_of_a_format_cover_its_entry_without_gaps() {
        for fields in StoredField::ALL.chunk_by(|one, next| one.format == next.format) {
            let entry = 1_000..1_000 + fields[0].format.entry_size().unwrap_or(200);
            let mut end = entry.start;
            for field in fields {
                assert_eq!(field.within(&entry).start, end, "{}", field.name);
                end = field.within(&entry).end;
            }
            assert_eq!(end, entry.end);
        }
    }
}
