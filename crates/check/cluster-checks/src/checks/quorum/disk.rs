//! Reads the batches of a node's metadata log from the bytes of its disk. The reader shares no code with the broker.
//!
//! ```text
//!  0            8        12              16      17    21           23                  27
//!  | base offset | length | leader epoch | magic | crc | attributes | last offset delta | …
//! ```

use collections::SortedMap;
use protocol::{Chunks, LeaderEpoch, Offset};

use crate::defaults::OffsetOrZero;
use crate::host_disk::{HostDisk, is_metadata_dir};
use crate::model::metadata::logs::QuorumBatch;

// The byte positions of the fields in a batch header, as in the diagram above.
const LENGTH_AT: usize = 8;
const LEADER_EPOCH_AT: usize = 12;
const MAGIC_AT: usize = 16;
const CRC_AT: usize = 17;
const ATTRIBUTES_AT: usize = 21;
const LAST_OFFSET_DELTA_AT: usize = 23;
const HEADER_END: usize = 27;

/// The batches of the metadata log on one disk.
#[derive(Debug, Default)]
pub struct MetadataLog {
    /// Keyed by base offset.
    batches: SortedMap<Offset, QuorumBatch>,
    /// The end offset of the newest snapshot, which covers all batches below it.
    snapshot_end: OffsetOrZero,
}

impl MetadataLog {
    /// Whether the log has exactly this batch, or a snapshot covers the batch.
    pub fn contains(&self, batch: &QuorumBatch) -> bool {
        self.snapshot_end.0 > batch.last || self.batches.get(&batch.base) == Some(batch)
    }
}

/// The name and the content of each file in `__cluster_metadata-0`.
fn metadata_files(disk: &HostDisk) -> impl Iterator<Item = (&str, &Chunks)> {
    disk.files.iter().filter_map(|(path, content)| {
        let (dir, name) = path.rsplit_once('/')?;
        is_metadata_dir(dir).then_some((name, content))
    })
}

/// The end offset and the epoch of each complete snapshot, as its file name gives them.
pub(crate) fn list_snapshots(disk: &HostDisk) -> impl Iterator<Item = (Offset, LeaderEpoch)> {
    metadata_files(disk).filter_map(|(name, _)| {
        let (end, epoch) = name.strip_suffix(".checkpoint")?.split_once('-')?;
        Some((Offset(end.parse().ok()?), LeaderEpoch(epoch.parse().ok()?)))
    })
}

/// The base offset of the log's first segment.
pub(crate) fn first_segment_offset(disk: &HostDisk) -> Option<Offset> {
    metadata_files(disk).filter_map(|(name, _)| name.strip_suffix(".log")?.parse().ok()).min().map(Offset)
}

/// Reads each segment of `__cluster_metadata-0`, up to its first batch that is incomplete or fails its checksum.
pub(crate) fn read_metadata_log(disk: &HostDisk) -> MetadataLog {
    let snapshot_end = list_snapshots(disk).map(|(end, _)| OffsetOrZero(end)).max().unwrap_or_default();
    let mut log = MetadataLog { snapshot_end, ..MetadataLog::default() };
    for (_, content) in metadata_files(disk).filter(|(name, _)| name.ends_with(".log")) {
        parse_segment(&content.to_vec(), &mut log);
    }
    log
}

fn parse_segment(mut bytes: &[u8], log: &mut MetadataLog) {
    while let Some((batch, size)) = parse_batch(bytes) {
        log.batches.insert(batch.base, batch);
        bytes = &bytes[size..];
    }
}

/// Parses the batch at the beginning of `bytes`, and returns it with its size. `None` if it is incomplete or corrupt.
fn parse_batch(bytes: &[u8]) -> Option<(QuorumBatch, usize)> {
    let header = bytes.get(..HEADER_END)?;
    let i32_at = |at: usize| i32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
    let base = i64::from_be_bytes(header[..LENGTH_AT].try_into().expect("eight bytes"));

    // The length counts the bytes from the leader epoch on, and the checksum covers those from the attributes on.
    let size = usize::try_from(i32_at(LENGTH_AT)).ok()?.checked_add(LEADER_EPOCH_AT)?;
    let body = bytes.get(ATTRIBUTES_AT..size)?;
    let crc = i32_at(CRC_AT) as u32;
    if header[MAGIC_AT] != 2 || crc32c::crc32c(body) != crc {
        return None;
    }

    let last = Offset(base.checked_add(i32_at(LAST_OFFSET_DELTA_AT).into())?);
    Some((QuorumBatch { base: Offset(base), last, epoch: LeaderEpoch(i32_at(LEADER_EPOCH_AT)), crc }, size))
}
