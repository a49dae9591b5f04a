//! Metadata snapshots in Kafka's format (KIP-630).
//!
//! A snapshot is a file of record batches. Their offsets start at 0, and each has the epoch from the file name. The
//! file consists of:
//!
//! 1. a control batch with a SNAPSHOT_HEADER, and with the voter set if the voters are dynamic
//! 2. the batches of metadata records
//! 3. a control batch with a SNAPSHOT_FOOTER

use bytes::Bytes;
use instrument::Scale;
use protocol::batch::{Batch, BatchBuilder, BatchError, Batches, Codec, ControlRecord, ControlType};
use protocol::messages::{SnapshotFooterRecord, SnapshotHeaderRecord, VotersRecord};
use protocol::{Chunks, LeaderEpoch, Offset, Timestamp};
use raft::{Snapshot, SnapshotId};
use storage::{DiskError, SnapshotFiles};

use super::committed::State;
use super::voters::{Voters, voters_in_batch};

/// Writes a snapshot. `timestamp` is that of the last record that it covers, and `voters` are the control records with
/// the voter set. Returns `None` if the disk was full.
pub async fn write(
    files: &SnapshotFiles,
    id: SnapshotId,
    (timestamp, voters): (Timestamp, Vec<ControlRecord>),
    now: Timestamp,
    records: impl Iterator<Item = Bytes>,
) -> Result<Option<Snapshot>, DiskError> {
    let mut size = 0;
    for batch in encode_batches(id, (timestamp, voters), now, records) {
        let bytes = batch.bytes;
        let len = bytes.len() as u64;
        if let Err(error) = files.write(id, size, bytes).await {
            return abandon_if_disk_full(files, id, error).await;
        }
        size += len;
    }

    match files.complete(id).await {
        Ok(()) => Ok(Some(Snapshot { id, size, timestamp })),
        Err(error) => abandon_if_disk_full(files, id, error).await,
    }
}

/// Discards a partly written snapshot if `error` says that the disk is full. Any other error is returned.
async fn abandon_if_disk_full<T>(
    files: &SnapshotFiles,
    id: SnapshotId,
    error: DiskError,
) -> Result<Option<T>, DiskError> {
    if !error.is_full() {
        return Err(error);
    }
    instrument::sometimes!("quorum_snapshot_full");
    tracing::warn!(%id, %error, "not enough disk space for a snapshot");
    files.abandon(id).await.map(|()| None)
}

/// Encodes the batches of a snapshot one at a time, so that the whole file is never in memory.
fn encode_batches(
    id: SnapshotId,
    (timestamp, voters): (Timestamp, Vec<ControlRecord>),
    now: Timestamp,
    records: impl Iterator<Item = Bytes>,
) -> impl Iterator<Item = Batch> {
    let control_batch = move |at, records: &[ControlRecord]| {
        ControlRecord::batch(at, id.epoch, now, records).expect("version 0 says all of it")
    };
    let header = SnapshotHeaderRecord { version: 0, last_contained_log_timestamp: timestamp.0, ..Default::default() };
    let footer = ControlRecord::SnapshotFooter(SnapshotFooterRecord { version: 0, ..Default::default() });
    let first: Vec<_> = std::iter::once(ControlRecord::SnapshotHeader(header)).chain(voters).collect();

    // After the header come batches of records until `records` is exhausted, and then the footer.
    let mut next = Offset::ZERO.plus(first.len() as i64);
    let mut records = records.fuse();
    let mut footer = Some(footer);
    let rest = std::iter::from_fn(move || {
        let mut builder = BatchBuilder::new(Codec::None).at(next, id.epoch);
        while builder.size() < Scale::PieceBytes.limit(BATCH_BYTES)
            && let Some(record) = records.next()
        {
            builder.append(now, None, Some(record), &[]);
        }
        if builder.is_empty() {
            return footer.take().map(|footer| control_batch(next, &[footer]));
        }
        next = next.plus(builder.count().into());
        Some(builder.build().expect("values fit into a batch"))
    });

    std::iter::once(control_batch(Offset::ZERO, &first)).chain(rest)
}

/// The approximate size of a batch. (In Kafka it is 8 MiB.)
const BATCH_BYTES: usize = 256 << 10;

/// Stores a chunk of the leader's snapshot. After the last chunk, it validates the whole file and returns its content.
pub async fn store_chunk(
    files: &SnapshotFiles,
    id: SnapshotId,
    position: u64,
    bytes: Chunks,
    last: bool,
) -> Result<ChunkOutcome, DiskError> {
    let stored = async {
        files.write(id, position, bytes).await?;
        if !last {
            return Ok(ChunkOutcome::Partial);
        }
        match read(id, files.written(id).await?) {
            Ok(whole) => files.complete(id).await.map(|()| ChunkOutcome::Complete(whole)),
            Err(why) => {
                tracing::warn!(%id, why = why.to_string(), "the leader's snapshot is damaged");
                files.abandon(id).await.map(|()| ChunkOutcome::Abandoned)
            }
        }
    };

    match stored.await {
        Err(error) => Ok(abandon_if_disk_full(files, id, error).await?.unwrap_or(ChunkOutcome::Abandoned)),
        stored => stored,
    }
}

/// The outcome of storing a chunk of the leader's snapshot.
#[derive(Debug)]
pub enum ChunkOutcome {
    /// The chunk is stored, and more chunks will follow.
    Partial,
    /// The snapshot is complete and valid.
    Complete(SnapshotContent),
    /// The snapshot was discarded, because it is corrupt or the disk is full.
    Abandoned,
}

/// The content of a snapshot: its metadata records, and the voter set if the voters are dynamic.
#[derive(Debug)]
pub struct SnapshotContent {
    pub state: State,
    pub voters: Option<VotersRecord>,
}

/// Why a snapshot cannot be read.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub enum SnapshotError {
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error("a batch at offset {offset} of epoch {epoch} is out of place")]
    OutOfPlace { offset: Offset, epoch: LeaderEpoch },
    #[error("an empty control batch")]
    EmptyControlBatch,
    #[error("it is empty")]
    Empty,
    #[error("it has no beginning")]
    NoHeader,
    #[error("it has no beginning or no end")]
    Incomplete,
}

/// Decodes and validates a whole snapshot file.
pub fn read(id: SnapshotId, bytes: Chunks) -> Result<SnapshotContent, SnapshotError> {
    let size = bytes.len() as u64;
    let mut timestamp = None;
    let mut voters = None;
    let mut has_footer = false;
    let mut next = Offset::ZERO;
    let mut records = Vec::new();

    for batch in Batches::new(bytes) {
        let batch = batch?;
        batch.verify_crc()?;
        let header = &batch.header;
        if has_footer || header.base_offset != next || header.leader_epoch != id.epoch {
            return Err(SnapshotError::OutOfPlace { offset: header.base_offset, epoch: header.leader_epoch });
        }
        next = header.next_offset();

        if header.is_control() {
            voters = voters_in_batch(&batch)?.or(voters);
            match read_first_control_record(&batch)? {
                (Some(ControlType::SnapshotFooter), _) => has_footer = true,
                (_, header_timestamp) => timestamp = timestamp.or(header_timestamp),
            }
            continue;
        }
        for record in batch.records()? {
            records.push(record?.value.unwrap_or_default());
        }
    }

    match timestamp {
        Some(timestamp) if has_footer => {
            Ok(SnapshotContent { state: State { snapshot: Snapshot { id, size, timestamp }, records }, voters })
        }
        _ => Err(SnapshotError::Incomplete),
    }
}

/// The type of the first record in a control batch. If that is a snapshot header, also the timestamp in it.
fn read_first_control_record(batch: &Batch) -> Result<(Option<ControlType>, Option<Timestamp>), SnapshotError> {
    let mut records = batch.records()?;
    let first = records.next().ok_or(SnapshotError::EmptyControlBatch)??;
    let header_timestamp = match ControlRecord::decode(&first)? {
        Some(ControlRecord::SnapshotHeader(header)) => Some(Timestamp(header.last_contained_log_timestamp)),
        _ => None,
    };
    Ok((ControlRecord::kind_of(&first), header_timestamp))
}

/// Lists a node's snapshots at startup, oldest first, and reads the content of the newest valid one. Corrupt snapshots
/// are logged and skipped.
pub async fn open(files: &SnapshotFiles) -> Result<(Vec<Snapshot>, Option<SnapshotContent>), DiskError> {
    let mut snapshots = Vec::new();
    let mut newest = None;
    for (id, size) in files.list().await?.into_iter().rev().filter(|(id, _)| *id != SnapshotId::NOTHING) {
        // Of the older snapshots only the header is checked, because their content is not needed.
        let read = if newest.is_none() {
            read(id, files.read(id, 0, size).await?).map(|whole| newest.insert(whole).state.snapshot)
        } else {
            read_header(id, size, files.read(id, 0, HEADER_READ_BYTES).await?)
        };
        match read {
            Ok(snapshot) => snapshots.push(snapshot),
            Err(why) => {
                instrument::sometimes!("quorum_snapshot_damaged");
                if newest.is_none() {
                    instrument::guards::acted("corrupt-snapshot", &"");
                }
                tracing::warn!(
                    path = files.path(id),
                    why = why.to_string(),
                    "a snapshot of the metadata is damaged, and not used"
                );
            }
        }
    }

    snapshots.reverse();
    Ok((snapshots, newest))
}

/// Reads the initial voter set of a dynamic quorum. `kafka-storage format` stores it in the bootstrap snapshot, which
/// has no metadata records.
pub async fn read_initial_voters(files: &SnapshotFiles) -> Result<Option<VotersRecord>, DiskError> {
    let Some((id, size)) = files.list().await?.into_iter().find(|(id, _)| *id == SnapshotId::NOTHING) else {
        return Ok(None);
    };
    match read(id, files.read(id, 0, size).await?) {
        Ok(whole) => Ok(whole.voters),
        Err(why) => {
            tracing::warn!(
                path = files.path(id),
                why = why.to_string(),
                "ignoring the initial voter set, which cannot be read"
            );
            Ok(None)
        }
    }
}

/// Writes the bootstrap snapshot with the initial voter set, which [`read_initial_voters`] reads.
pub(crate) async fn write_initial_voters(
    files: &SnapshotFiles,
    voters: VotersRecord,
    now: Timestamp,
) -> Result<(), DiskError> {
    let id = SnapshotId::NOTHING;
    let mut bytes = Chunks::new();
    for batch in encode_batches(id, (now, Voters::Dynamic(voters).control_records()), now, std::iter::empty()) {
        bytes.append(batch.bytes);
    }
    files.write(id, 0, bytes).await?;
    files.complete(id).await
}

/// Describes a snapshot from the header at the start of its file.
fn read_header(id: SnapshotId, size: u64, bytes: Chunks) -> Result<Snapshot, SnapshotError> {
    let first = Batches::new(bytes).next().ok_or(SnapshotError::Empty)??;
    first.verify_crc()?;
    let (_, timestamp) = read_first_control_record(&first)?;
    Ok(Snapshot { id, size, timestamp: timestamp.ok_or(SnapshotError::NoHeader)? })
}

/// How much of a snapshot is read to get its header. No header batch is larger.
const HEADER_READ_BYTES: u64 = 64 << 10;

#[cfg(test)]
mod tests {

    use super::*;

    const ID: SnapshotId = SnapshotId { end: Offset(303), epoch: LeaderEpoch(2) };

    /// A snapshot file with this number of records, of 1000 bytes each.
    fn file(records: usize) -> Vec<u8> {
        let value = |number: usize| Bytes::from(vec![number as u8; 1000]);
        let batches = encode_batches(ID, (Timestamp(7), Vec::new()), Timestamp(9), (0..records).map(value));
        batches.flat_map(|batch| batch.bytes.to_vec()).collect()
    }

    #[test]
    fn a_snapshot_decodes_to_the_records_that_were_encoded() {
        for records in [0, 1, 1000] {
            let bytes = file(records);
            let state = read(ID, bytes.clone().into()).expect("whole").state;
            assert_eq!(state.records.len(), records);
            assert!(state.records.iter().enumerate().all(|(number, record)| record[..] == [number as u8; 1000]));
            let snapshot = Snapshot { id: ID, size: bytes.len() as u64, timestamp: Timestamp(7) };
            assert_eq!(state.snapshot, snapshot);
            assert_eq!(read_header(ID, snapshot.size, bytes.into()), Ok(snapshot));
        }
        assert!(Batches::new(file(1000).into()).count() > 4, "several batches of records");
    }

    #[test]
    fn a_truncated_corrupt_or_misnamed_snapshot_is_rejected() {
        let whole = file(3);
        for len in 0..whole.len() {
            assert!(read(ID, whole[..len].to_vec().into()).is_err(), "{len} of {} bytes", whole.len());
        }
        for index in 0..whole.len() {
            let mut bytes = whole.clone();
            bytes[index] ^= 0x10;
            assert!(read(ID, bytes.into()).is_err(), "byte {index}");
        }
        assert!(read(SnapshotId { epoch: LeaderEpoch(3), ..ID }, whole.into()).is_err(), "another epoch's name");
    }
}
