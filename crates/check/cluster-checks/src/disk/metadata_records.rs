//! Reads the records of a node's metadata log and of its snapshots from the bytes of its disk.
//!
//! The module has its own reader of batches and records. Only the fields of a record's value are read by the generated
//! codec, which `protocol` tests against golden data.

use bytes::Bytes;
use collections::StableSort;
use protocol::{Chunks, DecodeError, MetadataRecord, Offset};

use crate::disk::batch_header::{BatchHeader, CRC_COVERS_FROM, HEADER_SIZE};
use crate::disk::fields::FieldReader;
use crate::host_disk::{HostDisk, is_metadata_dir};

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

/// A snapshot of the metadata, which holds the state of the log below the offset `end`.
#[derive(Clone, Debug)]
pub struct Snapshot {
    pub end: Offset,
    pub epoch: i32,
    pub path: String,
    pub content: Chunks,
}

impl Snapshot {
    /// Decodes the snapshot's records.
    pub fn records(&self) -> Result<Vec<MetadataRecord>, ReadError> {
        parse_snapshot(self.content.clone().into_contiguous(), self.epoch)
    }
}

/// The files in the metadata log's directory whose names end with `suffix`.
fn files_with_suffix<'a>(disk: &'a HostDisk, suffix: &'a str) -> impl Iterator<Item = File<'a>> {
    disk.files.iter().filter_map(move |(path, content)| {
        let (dir, name) = path.rsplit_once('/')?;
        let name = name.strip_suffix(suffix)?;
        is_metadata_dir(dir).then_some(File { name, path, content })
    })
}

/// A file in the directory of the metadata log.
struct File<'a> {
    /// The file name without the suffix.
    name: &'a str,
    path: &'a str,
    content: &'a Chunks,
}

/// Reads the metadata log from its first batch, and stops at a batch that is incomplete, corrupt or has an unexpected
/// offset. Batches that end below `from` are left out.
pub(crate) fn read_batches(disk: &HostDisk, from: Offset) -> Result<Vec<Batch>, ReadError> {
    let mut segments: Vec<(i64, Bytes)> = Vec::new();
    for File { name, content, .. } in files_with_suffix(disk, ".log") {
        if let Ok(base) = name.parse() {
            segments.push((base, content.clone().into_contiguous()));
        }
    }
    segments.stable_sort_by_key(|segment| segment.0);

    let mut batches = Vec::new();
    let mut next = segments.first().map_or(0, |first| first.0);
    for (base, mut bytes) in segments {
        if base != next {
            break;
        }
        while let Some((header, batch)) = split_valid_batch(&mut bytes, next) {
            next += i64::from(header.last_offset_delta()) + 1;
            if next > from.0 {
                batches.push(parse_batch(&header, &batch)?);
            }
        }
    }
    Ok(batches)
}

/// The metadata snapshots that are complete and undamaged. The bootstrap snapshot, which ends at offset 0 and holds the
/// voters of a new quorum, is left out.
pub fn snapshots(disk: &HostDisk) -> impl Iterator<Item = Snapshot> {
    files_with_suffix(disk, ".checkpoint").filter_map(|File { name, path, content }| {
        let (end, epoch) = name.split_once('-')?;
        let end = Offset(end.parse().ok().filter(|end| *end > 0)?);
        if disk.damage.iter().any(|damage| damage.path == *path) {
            return None;
        }
        Some(Snapshot { end, epoch: epoch.parse().ok()?, path: path.to_owned(), content: content.clone() })
    })
}

/// The end of the newest of the [`snapshots`], or 0 if there is none.
pub(crate) fn newest_snapshot_end(disk: &HostDisk) -> Offset {
    snapshots(disk).map(|snapshot| snapshot.end).max().unwrap_or(Offset::ZERO)
}

/// Parses a snapshot file. Its batches are numbered from offset 0, and begin and end with a control batch: the
/// snapshot's header and footer.
fn parse_snapshot(mut bytes: Bytes, epoch: i32) -> Result<Vec<MetadataRecord>, ReadError> {
    let mut next = 0;
    let mut last_is_control = false;
    let mut records = Vec::new();
    while let Some((header, batch)) = split_valid_batch(&mut bytes, next) {
        if header.leader_epoch() != epoch {
            return Err(ReadError::OtherEpoch { base: next, epoch: header.leader_epoch() });
        }
        let batch = parse_batch(&header, &batch)?;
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

/// Splits the first batch off `bytes`, if the batch is complete, matches its CRC and begins at `expected_base`.
fn split_valid_batch(bytes: &mut Bytes, expected_base: i64) -> Option<(BatchHeader, Bytes)> {
    let header = BatchHeader::copy_from(bytes)?;
    if !header.has_current_magic() || header.base_offset() != expected_base {
        return None;
    }
    let size = header.batch_size()?;
    if crc32c::crc32c(bytes.get(CRC_COVERS_FROM..size)?) != header.crc() {
        return None;
    }
    Some((header, bytes.split_to(size)))
}

fn parse_batch(header: &BatchHeader, bytes: &Bytes) -> Result<Batch, ReadError> {
    let base = header.base_offset();
    let last = Offset(base + i64::from(header.last_offset_delta()));
    let mut batch = Batch { base: Offset(base), last, records: Vec::new() };
    if header.is_compressed() {
        return Err(ReadError::Compressed { base });
    }
    if header.is_control() {
        return Ok(batch);
    }

    let mut rest = FieldReader(&bytes[HEADER_SIZE..]);
    for number in 0..header.record_count() {
        let (offset_delta, value) = read_record(&mut rest).ok_or(ReadError::Torn { number, base })?;
        let (record, _) = MetadataRecord::decode_framed(bytes.slice_ref(value))
            .map_err(|error| ReadError::Undecodable { number, base, error })?;
        batch.records.push((Offset(base + offset_delta), record));
    }
    Ok(batch)
}

/// Reads the offset delta and the value of the next record. A null value is returned as empty.
fn read_record<'a>(rest: &mut FieldReader<'a>) -> Option<(i64, &'a [u8])> {
    let length = usize::try_from(rest.read_varint()?).ok()?;
    let next_record = rest.0.get(length..)?;

    // The first byte of a record holds its attributes, which are unused.
    let mut fields = FieldReader(rest.0.get(1..)?);
    let _timestamp_delta = fields.read_varint()?;
    let offset_delta = fields.read_varint()?;
    let _key = fields.read_bytes()?;
    let value = fields.read_bytes()?.unwrap_or_default();

    rest.0 = next_record;
    Some((offset_delta, value))
}
