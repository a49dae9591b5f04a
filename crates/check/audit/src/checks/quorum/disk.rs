//! Reads the batches of a node's metadata log from the bytes of its disk. The reader shares no code with the broker.
//!
//! ```text
//!  0            8        12              16      17    21           23                  27
//!  | base offset | length | leader epoch | magic | crc | attributes | last offset delta | …
//! ```

use collections::SortedMap;
use protocol::{Chunks, LeaderEpoch, Offset};

use crate::known::Offset0;
use crate::model::metadata::logs::QuorumBatch;
use crate::run_end::{HostDisk, is_metadata_dir};

/// The metadata log on a disk.
#[derive(Debug, Default)]
pub struct MetadataLog {
    /// By base offset.
    batches: SortedMap<Offset, QuorumBatch>,
    /// A snapshot covers everything below.
    covered: Offset0,
}

impl MetadataLog {
    /// Whether exactly this batch is there, or a snapshot covers it.
    pub fn has(&self, batch: &QuorumBatch) -> bool {
        self.covered.0 > batch.last || self.batches.get(&batch.base) == Some(batch)
    }
}

/// Name and content of the files in `__cluster_metadata-0`.
fn files(disk: &HostDisk) -> impl Iterator<Item = (&str, &Chunks)> {
    disk.files.iter().filter_map(|(path, content)| {
        let (dir, name) = path.rsplit_once('/')?;
        is_metadata_dir(dir).then_some((name, content))
    })
}

/// The complete snapshots, by the end and the epoch in their names.
pub fn snapshots(disk: &HostDisk) -> impl Iterator<Item = (Offset, LeaderEpoch)> {
    files(disk).filter_map(|(name, _)| {
        let (end, epoch) = name.strip_suffix(".checkpoint")?.split_once('-')?;
        Some((Offset(end.parse().ok()?), LeaderEpoch(epoch.parse().ok()?)))
    })
}

/// The base offset of the log's first segment.
pub fn first_segment(disk: &HostDisk) -> Option<Offset> {
    files(disk).filter_map(|(name, _)| name.strip_suffix(".log")?.parse().ok()).min().map(Offset)
}

/// Reads every segment of `__cluster_metadata-0` up to the first batch that is not whole or fails its checksum.
pub fn read(disk: &HostDisk) -> MetadataLog {
    let covered = snapshots(disk).map(|(end, _)| Offset0(end)).max().unwrap_or_default();
    let mut log = MetadataLog { covered, ..MetadataLog::default() };
    for (_, content) in files(disk).filter(|(name, _)| name.ends_with(".log")) {
        segment(&content.to_vec(), &mut log);
    }
    log
}

fn segment(mut bytes: &[u8], log: &mut MetadataLog) {
    while let Some((batch, size)) = batch(bytes) {
        log.batches.insert(batch.base, batch);
        bytes = &bytes[size..];
    }
}

fn batch(bytes: &[u8]) -> Option<(QuorumBatch, usize)> {
    let header = bytes.get(..27)?;
    let i32_at = |at: usize| i32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
    let base = i64::from_be_bytes(header[..8].try_into().expect("eight bytes"));
    let size = usize::try_from(i32_at(8)).ok()?.checked_add(12)?;
    let body = bytes.get(21..size)?;
    let crc = i32_at(17) as u32;
    if header[16] != 2 || crc32c::crc32c(body) != crc {
        return None;
    }
    let last = Offset(base.checked_add(i32_at(23).into())?);
    Some((QuorumBatch { base: Offset(base), last, epoch: LeaderEpoch(i32_at(12)), crc }, size))
}
