//! Checksums of a segment's index files, for which Kafka's formats have no place.
//!
//! A start trusts these files without reading the batches, and a damaged entry may look valid. A wrong or stale
//! checksum does no harm: the files are built again from the batches.

use collections::SortedMap;
use serde::{Deserialize, Serialize};

use crate::names::Kind;

/// Where a log directory has its [`IndexChecksums`], as JSON. Kafka removes a file with this suffix, so none is left
/// when it has written indexes.
pub const INDEX_CHECKSUMS: &str = "__cluster_metadata-0/index-checksums.deleted";

/// The checksums of each log's segments in rising order, by the name of its directory.
pub type IndexChecksums = SortedMap<String, Vec<SegmentChecksums>>;

/// The checksums of the segment with this base offset, as long as it has this size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SegmentChecksums {
    pub(crate) base: i64,
    pub(crate) size: u64,
    pub(crate) crc: Crcs,
}

/// The CRC-32C of the entries in a segment's files. That of an empty or missing file is 0.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(crate) struct Crcs {
    time: u32,
    txn: u32,
    /// Unknown for an offset index that an earlier release has written, or that was loaded without a check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    offset: Option<u32>,
}

impl Crcs {
    pub(crate) const fn of(self, kind: Kind) -> Option<u32> {
        match kind {
            Kind::TimeIndex => Some(self.time),
            Kind::TxnIndex => Some(self.txn),
            Kind::Index => self.offset,
            Kind::Log | Kind::Snapshot => None,
        }
    }

    /// Notes the content of a file that is read or written.
    pub(crate) fn note(&mut self, kind: Kind, bytes: &[u8]) {
        match kind {
            Kind::TimeIndex => self.time = crc32c::crc32c(bytes),
            Kind::TxnIndex => self.txn = crc32c::crc32c(bytes),
            Kind::Index => self.offset = Some(crc32c::crc32c(bytes)),
            Kind::Log | Kind::Snapshot => {}
        }
    }
}
