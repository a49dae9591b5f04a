//! Reads the records of a node's metadata log and of its snapshots from the bytes of its disk.
//!
//! The module has its own reader of batches and records. Only the fields of a record's value are read by the
//! generated codec, which the golden data of `protocol` test.
//!
//! ```text
//!  0            8        12              16      17    21           23                  27    57      61
//!  | base offset | length | leader epoch | magic | crc | attributes | last offset delta | …   | count | records
//!  record: length, attributes, timestamp delta, offset delta, key length, key, value length, value, headers (varints)
//! ```

use bytes::Bytes;
use collections::StableSort;
use protocol::{Chunks, DecodeError, MetadataRecord, Offset};

use crate::run_end::{HostDisk, is_metadata_dir};

/// Why the metadata log or a snapshot cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("the batch at offset {base} is compressed")]
    Compressed { base: i64 },
    #[error("record {number} of the batch at offset {base} is incomplete")]
    Torn { number: i32, base: i64 },
    #[error("record {number} of the batch at offset {base} cannot be read: {error}")]
    Undecodable { number: i32, base: i64, error: DecodeError },
    #[error("the batch at offset {base} has epoch {epoch}")]
    OtherEpoch { base: i64, epoch: i32 },
    #[error("the snapshot has no header")]
    NoHeader,
    #[error("the snapshot has no footer")]
    NoFooter,
    #[error("{bytes} bytes after offset {end} are not a valid batch")]
    TrailingBytes { bytes: usize, end: i64 },
}

/// A batch of the metadata log.
#[derive(Clone, Debug)]
pub struct Batch {
    pub base: Offset,
    pub last: Offset,
    /// Metadata records with their offsets. A control batch has none.
    pub records: Vec<(Offset, MetadataRecord)>,
}

/// A snapshot: the state below `end`.
#[derive(Clone, Debug)]
pub struct Snapshot {
    pub end: Offset,
    pub epoch: i32,
    pub path: String,
    pub content: Chunks,
}

impl Snapshot {
    /// The records, or why they cannot be read.
    pub fn records(&self) -> Result<Vec<MetadataRecord>, ReadError> {
        snapshot(self.content.clone().into_contiguous(), self.epoch)
    }
}

/// The files of the metadata log whose names have this suffix, with the part before it.
fn files<'a>(disk: &'a HostDisk, suffix: &'a str) -> impl Iterator<Item = File<'a>> {
    disk.files.iter().filter_map(move |(path, content)| {
        let (dir, name) = path.rsplit_once('/')?;
        let name = name.strip_suffix(suffix)?;
        is_metadata_dir(dir).then_some(File { name, path, content })
    })
}

/// A file in the directory of the metadata log.
struct File<'a> {
    /// Without the suffix.
    name: &'a str,
    path: &'a str,
    content: &'a Chunks,
}

/// The file of a snapshot.
struct SnapshotFile<'a> {
    end: Offset,
    epoch: i32,
    path: &'a str,
    content: &'a Chunks,
}

/// The batches from the log's first one up to the first that is not whole or has an unexpected offset. Batches that
/// end below `from` are left out.
pub fn read(disk: &HostDisk, from: Offset) -> Result<Vec<Batch>, ReadError> {
    let segment =
        |File { name, content, .. }: File<'_>| Some((name.parse::<i64>().ok()?, content.clone().into_contiguous()));
    let mut segments: Vec<(i64, Bytes)> = files(disk, ".log").filter_map(segment).collect();
    segments.stable_sort_by_key(|segment| segment.0);
    let mut batches = Vec::new();
    let mut next = segments.first().map_or(0, |first| first.0);
    for (base, mut bytes) in segments {
        if base != next {
            break;
        }
        while let Some(size) = whole(&bytes, next) {
            let bytes = bytes.split_to(size);
            next += i64::from(i32_at(&bytes, 23)) + 1;
            if next > from.0 {
                batches.push(batch(&bytes)?);
            }
        }
    }
    Ok(batches)
}

/// The files of complete and undamaged snapshots, each with its end and its epoch. The snapshot with the voters of a
/// new quorum, which ends at 0, is left out.
fn snapshot_files(disk: &HostDisk) -> impl Iterator<Item = SnapshotFile<'_>> {
    files(disk, ".checkpoint").filter_map(|File { name, path, content }| {
        let (end, epoch) = name.split_once('-')?;
        let end = Offset(end.parse().ok().filter(|end| *end > 0)?);
        let is_damaged = disk.damage.iter().any(|damage| damage.path == *path);
        (!is_damaged).then_some(SnapshotFile { end, epoch: epoch.parse().ok()?, path, content })
    })
}

/// The snapshots that are complete and undamaged.
pub fn snapshots(disk: &HostDisk) -> impl Iterator<Item = Snapshot> {
    snapshot_files(disk).map(|SnapshotFile { end, epoch, path, content }| Snapshot {
        end,
        epoch,
        path: path.to_owned(),
        content: content.clone(),
    })
}

/// The end of the newest of the [`snapshots`], or 0 if there is none.
pub fn newest_snapshot_end(disk: &HostDisk) -> Offset {
    snapshot_files(disk).map(|file| file.end).max().unwrap_or(Offset::ZERO)
}

/// Reads batches that are numbered from 0; the first and the last hold control records.
fn snapshot(mut bytes: Bytes, epoch: i32) -> Result<Vec<MetadataRecord>, ReadError> {
    let mut next = 0;
    let mut last_is_control = false;
    let mut records = Vec::new();
    while let Some(size) = whole(&bytes, next) {
        let bytes = bytes.split_to(size);
        if i32_at(&bytes, 12) != epoch {
            return Err(ReadError::OtherEpoch { base: next, epoch: i32_at(&bytes, 12) });
        }
        let batch = batch(&bytes)?;
        last_is_control = batch.records.is_empty();
        if next == 0 && !last_is_control {
            return Err(ReadError::NoHeader);
        }
        next = batch.last.0 + 1;
        records.extend(batch.records.into_iter().map(|(_, record)| record));
    }
    match bytes.len() {
        0 if last_is_control && next > 1 => Ok(records),
        0 => Err(ReadError::NoFooter),
        left => Err(ReadError::TrailingBytes { bytes: left, end: next }),
    }
}

fn i32_at(bytes: &[u8], at: usize) -> i32 {
    i32::from_be_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}

fn i64_at(bytes: &[u8], at: usize) -> i64 {
    i64::from_be_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
}

const HEADER: usize = 61;

/// The size of the batch at the beginning of `bytes`, if it is whole, matches its checksum and begins at `due`.
fn whole(bytes: &[u8], due: i64) -> Option<usize> {
    if bytes.len() < HEADER || bytes[16] != 2 || i64_at(bytes, 0) != due {
        return None;
    }
    let size = usize::try_from(i32_at(bytes, 8)).ok()?.checked_add(12)?;
    if size < HEADER {
        return None;
    }
    let body = bytes.get(21..size)?;
    (crc32c::crc32c(body) == i32_at(bytes, 17) as u32).then_some(size)
}

fn batch(bytes: &Bytes) -> Result<Batch, ReadError> {
    let base = i64_at(bytes, 0);
    let attributes = i16::from_be_bytes([bytes[21], bytes[22]]);
    let last = Offset(base + i64::from(i32_at(bytes, 23)));
    let mut batch = Batch { base: Offset(base), last, records: Vec::new() };
    let compressed = attributes & 7 != 0;
    let control = attributes & 0x20 != 0;
    if compressed {
        return Err(ReadError::Compressed { base });
    }
    if control {
        return Ok(batch);
    }
    let mut reader = Reader { bytes, at: HEADER };
    for number in 0..i32_at(bytes, 57) {
        let (delta, value) = reader.record().ok_or(ReadError::Torn { number, base })?;
        let (record, _) =
            MetadataRecord::decode_framed(value).map_err(|error| ReadError::Undecodable { number, base, error })?;
        batch.records.push((Offset(base + delta), record));
    }
    Ok(batch)
}

struct Reader<'a> {
    bytes: &'a Bytes,
    at: usize,
}

impl Reader<'_> {
    /// The offset delta and the value of the next record.
    fn record(&mut self) -> Option<(i64, Bytes)> {
        let end = self.varint()?;
        let end = self.at.checked_add(usize::try_from(end).ok()?).filter(|end| *end <= self.bytes.len())?;
        self.at += 1;
        let _timestamp = self.varint()?;
        let delta = self.varint()?;
        let _key = self.piece()?;
        let value = self.piece()?;
        self.at = end;
        Some((delta, value))
    }

    fn piece(&mut self) -> Option<Bytes> {
        let Ok(len) = usize::try_from(self.varint()?) else { return Some(Bytes::new()) };
        let end = self.at.checked_add(len).filter(|end| *end <= self.bytes.len())?;
        let piece = self.bytes.slice(self.at..end);
        self.at = end;
        Some(piece)
    }

    /// A varint in zigzag encoding.
    fn varint(&mut self) -> Option<i64> {
        let mut value = 0u64;
        let mut shift = 0;
        loop {
            let byte = *self.bytes.get(self.at)?;
            self.at += 1;
            value |= u64::from(byte & 0x7f) << shift;
            shift += 7;
            if byte & 0x80 == 0 {
                return Some((value >> 1) as i64 ^ -((value & 1) as i64));
            }
            if shift > 63 {
                return None;
            }
        }
    }
}
