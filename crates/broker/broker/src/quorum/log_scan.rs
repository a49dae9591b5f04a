//! Scans the metadata log at startup, before the node joins the quorum. The scan finds the voter sets, and checks that
//! this version can read every record. So a feature level or a record from another release is reported at startup with
//! its offset, instead of showing later as a broker that fails to register.

use metadata::MetadataVersion;
use metadata::controller::bootstrap::level_in;
use metadata::feature::METADATA_VERSION;
use protocol::batch::{Batch, Batches, ControlRecord};
use protocol::{MetadataRecord, Offset};
use runtime::{ExitCause, Inbox};
use storage::{DiskError, Log, LogError, LogEvent, ReadData, Reading};

use super::message::Message;
use super::origin::Origin;
use super::voters::{VoterSetHistory, voters_in_batch};
use crate::exit_cause::DiskFailure;

/// How many bytes of the log are read at once.
const READ_BYTES_MAX: u64 = 1 << 20;

/// Something in the metadata log that this version does not support.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum UnsupportedMetadata {
    /// An unsupported level of `metadata.version`.
    #[error("the cluster is at metadata.version {level}, and this version works at {}", range())]
    Level { level: i16 },
    /// An unsupported level of `kraft.version`.
    #[error("the quorum is at kraft.version {level}, and this version knows 0 and 1")]
    Quorum { level: i16 },
    #[error("the record at offset {offset} cannot be read: {why}")]
    Record {
        /// The offset of the record; for a record of a snapshot, the last offset that the snapshot covers.
        offset: Offset,
        why: String,
        /// Set if the disk has failed to return the record.
        disk_cause: Option<ExitCause>,
    },
}

/// The supported levels of `metadata.version`, for an error message.
fn range() -> String {
    let oldest = MetadataVersion::OLDEST;
    let newest = MetadataVersion::NEWEST;
    format!("{} ({oldest}) to {} ({newest})", oldest.level(), newest.level())
}

impl UnsupportedMetadata {
    /// What the operator can do about it.
    pub fn advice(&self) -> &'static str {
        match self {
            Self::Level { level } if *level < MetadataVersion::OLDEST.level() => {
                "raise it with the release of Kafka that wrote it: kafka-features upgrade --metadata 3.3"
            }
            Self::Record { .. } => {
                "either the disk has failed, or a newer release wrote it: run that, or one that is as new"
            }
            _ => "a newer release wrote it: run that, or one that is as new",
        }
    }
}

/// Decodes a record of the log or of a snapshot, and rejects an unsupported level of `metadata.version`.
fn check_record(offset: Offset, value: bytes::Bytes) -> Result<MetadataRecord, UnsupportedMetadata> {
    let (record, _) = MetadataRecord::decode_framed(value).map_err(|error| UnsupportedMetadata::Record {
        offset,
        why: error.to_string(),
        disk_cause: None,
    })?;
    match level_in(std::slice::from_ref(&record), METADATA_VERSION) {
        Some(level) if MetadataVersion::from_level(level).is_none() => Err(UnsupportedMetadata::Level { level }),
        _ => Ok(record),
    }
}

/// Checks the records of a snapshot whose last offset is `last`. Returns whether one of them sets `metadata.version`.
pub(crate) fn check_snapshot(last: Offset, records: &[bytes::Bytes]) -> Result<bool, UnsupportedMetadata> {
    let mut has_metadata_version = false;
    for value in records {
        let record = check_record(last, value.clone())?;
        has_metadata_version |= level_in(&[record], METADATA_VERSION).is_some();
    }
    Ok(has_metadata_version)
}

/// Reads the log from the offset `from` to its end, and checks every record. Adds the voter sets to `history`, and what
/// the log shows about its first batch to `origin`. Returns whether a record sets `metadata.version`.
pub async fn scan_log(
    log: &mut Log,
    inbox: &mut Inbox<Message>,
    mut from: Offset,
    history: &mut VoterSetHistory,
    origin: &mut Origin,
) -> Result<bool, UnsupportedMetadata> {
    let end = log.log_end_offset();
    let mut has_metadata_version = false;
    while from < end {
        let unreadable = |why: String| UnsupportedMetadata::Record { offset: from, why, disk_cause: None };
        let read_failed = |error: ReadError| UnsupportedMetadata::Record {
            offset: from,
            why: error.to_string(),
            disk_cause: error.disk_cause(),
        };
        let data = match log.read(from, end, READ_BYTES_MAX, true).map_err(ReadError::Failed).map_err(read_failed)? {
            Reading::Ready(data) => data,
            Reading::Pending(_) => pending(log, inbox).await.map_err(read_failed)?,
        };
        if data.end <= from {
            return Err(unreadable("it is missing".to_owned()));
        }

        for batch in Batches::new(data.records) {
            let batch = batch.map_err(|error| unreadable(error.to_string()))?;
            let base = batch.header.base_offset;
            if base < from {
                continue;
            }
            if base == Offset::ZERO {
                origin.first_batch = Some(batch.header.crc);
            }

            if batch.header.is_control() {
                check_kraft_version(&batch)?;
                let voter_set = voters_in_batch(&batch).map_err(|error| unreadable(error.to_string()))?;
                if let Some(voters) = voter_set {
                    history.add_voter_set(base, voters);
                }
                continue;
            }

            // A controller writes metadata records only after the first batch of its epoch is committed, so the batch
            // at offset 0 is committed too.
            origin.is_committed = true;
            for record in batch.records().map_err(|error| unreadable(error.to_string()))? {
                let record = record.map_err(|error| unreadable(error.to_string()))?;
                let record = check_record(record.offset, record.value.unwrap_or_default())?;
                has_metadata_version |= level_in(&[record], METADATA_VERSION).is_some();
            }
        }
        from = data.end;
    }
    Ok(has_metadata_version)
}

/// Reads the CRC of the batch at offset 0, which [`scan_log`] skips if a snapshot covers it. `None` if the batch cannot
/// be read.
pub(crate) async fn read_first_crc(log: &mut Log, inbox: &mut Inbox<Message>) -> Option<u32> {
    let data = match log.read(Offset::ZERO, log.log_end_offset(), 0, true).ok()? {
        Reading::Ready(data) => data,
        Reading::Pending(_) => pending(log, inbox).await.ok()?,
    };
    Some(Batches::new(data.records).next()?.ok()?.header.crc)
}

/// Rejects a control batch that sets an unsupported level of `kraft.version`.
fn check_kraft_version(batch: &Batch) -> Result<(), UnsupportedMetadata> {
    for record in batch.records().into_iter().flatten().map_while(Result::ok) {
        if let Ok(Some(ControlRecord::KraftVersion(it))) = ControlRecord::decode(&record)
            && !(0..=1).contains(&it.kraft_version)
        {
            return Err(UnsupportedMetadata::Quorum { level: it.kraft_version });
        }
    }
    Ok(())
}

/// Why a read has failed.
#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error(transparent)]
    Failed(LogError),
    #[error(transparent)]
    Broken(DiskError),
    #[error("the disk is gone")]
    DiskGone,
}

impl DiskFailure for ReadError {
    fn disk_cause(&self) -> Option<ExitCause> {
        match self {
            Self::Failed(error) => error.disk_cause(),
            Self::Broken(error) => error.disk_cause(),
            Self::DiskGone => None,
        }
    }
}

/// Waits for the result of a read. The quorum task has not started, so no other operation is pending.
async fn pending(log: &mut Log, inbox: &mut Inbox<Message>) -> Result<ReadData, ReadError> {
    loop {
        while let Some(event) = log.next_event() {
            match event {
                LogEvent::Read { data, .. } => return Ok(data),
                LogEvent::Failed { error, .. } => return Err(ReadError::Failed(error)),
                LogEvent::Broken { error } => return Err(ReadError::Broken(error)),
                _ => {}
            }
        }
        match inbox.recv().await {
            Some(Message::Disk(token, result)) => log.on_completion(token, result),
            Some(_) => unreachable!("nobody else has a way to the inbox yet"),
            None => return Err(ReadError::DiskGone),
        }
    }
}
