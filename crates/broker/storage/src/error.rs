//! The error types of log operations.

use std::io;
use std::sync::Arc;

use log::BadBatch;
use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::names::DirKind;

/// A disk refused a write in order to preserve its reserved space. A log that is being closed then skips the files that
/// [`Log::open`](crate::Log::open) can rebuild. For all other writes this error means that the disk is full.
#[derive(Debug, thiserror::Error)]
#[error("no space left on the disk for a file that can be rebuilt")]
pub struct NoRoomToSpare;

impl NoRoomToSpare {
    /// Wraps this error in the [`io::Error`] that the disk returns.
    pub fn error() -> io::Error {
        io::Error::new(io::ErrorKind::StorageFull, Self)
    }

    pub(crate) fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<Self>())
    }
}

/// A disk operation failed.
#[derive(Clone, Debug, thiserror::Error)]
#[error("failed to {what} {path}{}: {source}", at.map_or(String::new(), |at| format!(" at position {at}")))]
pub struct DiskError {
    /// The operation, as a verb.
    pub what: &'static str,
    /// The file or directory.
    pub path: Arc<str>,
    /// The position in the file, if there is one.
    pub at: Option<u64>,
    /// The error of the disk.
    pub source: Arc<io::Error>,
}

impl DiskError {
    pub(crate) fn new(what: &'static str, path: impl Into<Arc<str>>, at: Option<u64>, source: io::Error) -> Self {
        Self { what, path: path.into(), at, source: Arc::new(source) }
    }

    /// The error for corrupt bytes at the position `at` of a file.
    pub(crate) fn corrupt(path: impl Into<Arc<str>>, at: u64, why: &dyn std::fmt::Display) -> Self {
        Self::new("read", path, Some(at), io::Error::new(io::ErrorKind::InvalidData, why.to_string()))
    }

    /// Whether the disk had no space. This is the only error that a log survives.
    pub fn is_full(&self) -> bool {
        self.source.kind() == io::ErrorKind::StorageFull
    }

    /// Whether the error may concern the whole disk rather than one file.
    pub fn is_of_disk(&self) -> bool {
        use io::ErrorKind::{InvalidData, IsADirectory, NotFound, PermissionDenied, UnexpectedEof};
        !matches!(self.source.kind(), NotFound | PermissionDenied | InvalidData | UnexpectedEof | IsADirectory)
    }

    /// Whether the data on the disk is corrupt.
    pub fn is_damage(&self) -> bool {
        self.source.kind() == io::ErrorKind::InvalidData
    }
}

/// Why an operation on a log failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LogError {
    /// The disk failed. If [`DiskError::is_full`], the log continues to work; otherwise it is
    /// [broken](crate::LogEvent::Broken).
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The log is being truncated or closed, or is discarding failed appends after a full disk. The caller may retry.
    #[error("the log is being {0}")]
    Busy(&'static str),
    /// The log was truncated during the operation.
    #[error("truncated meanwhile")]
    Truncated,
    /// The offset lies outside the log.
    #[error("offset {asked} outside {start}..={end}")]
    OutOfRange {
        /// The requested offset.
        asked: Offset,
        /// The log start offset.
        start: Offset,
        /// The log end offset.
        end: Offset,
    },
}

/// Why an append was rejected. None of its batches was appended.
#[derive(Clone, Debug, thiserror::Error)]
pub enum AppendError {
    /// The log accepts no appends, temporarily or permanently.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The batches are larger than a segment can be.
    #[error("{bytes} bytes do not fit into a segment of {segment_bytes}")]
    TooLarge {
        /// The size of all batches together.
        bytes: u64,
        /// `segment.bytes`.
        segment_bytes: u64,
    },
    /// A batch is invalid, or its offsets or leader epoch cannot follow the log's last batch.
    #[error("batch {index}: {bad}")]
    Bad {
        /// The index of the batch, from 0.
        index: usize,
        bad: BadBatch,
    },
    /// The append's leader epoch is not the latest one that [`Log::assign_epoch`](crate::Log::assign_epoch) has set.
    #[error("append in leader epoch {epoch}, the latest is {latest}")]
    Epoch {
        /// The epoch of the append.
        epoch: LeaderEpoch,
        /// The latest epoch of the log.
        latest: LeaderEpoch,
    },
}

/// Why a log cannot be opened.
#[derive(Clone, Debug, thiserror::Error)]
pub enum OpenError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// Two durable segments contain the same offsets.
    #[error("{dir}: segment {base} begins before the end {end} of the one before")]
    Overlap {
        /// The partition's directory.
        dir: String,
        /// The base offset of the second segment.
        base: Offset,
        /// The end offset of the first segment.
        end: Offset,
    },
    /// A log that must not lose batches has a corrupt one.
    #[error("{path}: the batch at position {position} is corrupt: {why}")]
    Corrupt { path: String, position: u64, why: String },
    /// A file that the log needs cannot be read.
    #[error("{path}: {why}")]
    Malformed { path: String, why: String },
}

impl OpenError {
    /// The partition whose directory has the error. `None` if the error concerns the log directory itself.
    pub fn log(&self) -> Option<TopicPartition> {
        let path: &str = match self {
            Self::Disk(error) => &error.path,
            Self::Overlap { dir: path, .. } | Self::Corrupt { path, .. } | Self::Malformed { path, .. } => path,
        };
        path.rsplit('/').find_map(|name| match DirKind::parse(name)? {
            DirKind::Partition(partition) => Some(partition),
            _ => None,
        })
    }
}

/// Explains why a small file is malformed. An empty or zeroed file is attributed to a power failure instead of `why`.
pub(crate) fn describe_damage(text: &str, why: impl Into<String>) -> String {
    if text.is_empty() {
        "it is empty, as a power failure leaves a file that was being written".to_owned()
    } else if text.bytes().all(|byte| byte == 0) {
        "it holds nothing but zeros, as a power failure leaves a file that was being written".to_owned()
    } else {
        why.into()
    }
}

/// A copy of an [`io::Error`], which cannot be cloned.
pub(crate) fn clone_io_error(error: &io::Error) -> io::Error {
    match error.raw_os_error() {
        Some(code) => io::Error::from_raw_os_error(code),
        None => io::Error::new(error.kind(), error.to_string()),
    }
}

#[test]
fn the_path_of_an_error_tells_its_log() {
    let log = |path: &str| OpenError::Malformed { path: path.to_owned(), why: String::new() }.log();
    assert_eq!(log("a-1/partition.metadata"), Some(TopicPartition::new("a", 1)));
    assert_eq!(log("data/a-10"), Some(TopicPartition::new("a", 10)));
    assert_eq!(log("replication-offset-checkpoint"), None);
}
