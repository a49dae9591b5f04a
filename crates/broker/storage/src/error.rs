//! The errors of logs, as values.

use std::io;
use std::sync::Arc;

use log::BadBatch;
use protocol::{LeaderEpoch, Offset};

/// The response of a disk that keeps its last room for other writes. A log that is being closed then does without the
/// files that [`Log::open`](crate::Log::open) can rebuild. For all other writes it means that the disk is full.
#[derive(Debug, thiserror::Error)]
#[error("no space left on the disk for a file that can be rebuilt")]
#[non_exhaustive]
pub struct NoRoomToSpare;

impl NoRoomToSpare {
    /// The error that the disk returns.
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

    /// The bytes of a file at this position are corrupt.
    pub(crate) fn corrupt(path: impl Into<Arc<str>>, at: u64, why: &dyn std::fmt::Display) -> Self {
        Self::new("read", path, Some(at), io::Error::new(io::ErrorKind::InvalidData, why.to_string()))
    }

    /// Whether the disk had no space. This is the only error that a log survives.
    pub fn is_full(&self) -> bool {
        self.source.kind() == io::ErrorKind::StorageFull
    }

    /// Whether the error may concern the whole disk rather than one file.
    pub fn is_of_disk(&self) -> bool {
        use io::ErrorKind as Kind;
        !matches!(
            self.source.kind(),
            Kind::NotFound | Kind::PermissionDenied | Kind::InvalidData | Kind::UnexpectedEof | Kind::IsADirectory
        )
    }

    /// Whether the data on the disk are damaged.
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
    /// The log is being cut, closed, or repaired after a full disk. The operation may be repeated later.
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
        /// The log's first offset.
        start: Offset,
        end: Offset,
    },
}

/// Why batches were not appended. None of them was.
#[derive(Clone, Debug, thiserror::Error)]
pub enum AppendError {
    /// The log takes no appends now, or never again.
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
    /// The bytes are not valid batches, or not the next ones of the log.
    #[error("batch {index}: {bad}")]
    Bad {
        /// The index of the batch, from 0.
        index: usize,
        bad: BadBatch,
    },
    /// The leader has not assigned the epoch of the append.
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
        /// The end of the first segment.
        end: Offset,
    },
    /// A file that the log needs cannot be read.
    #[error("{path}: {why}")]
    Malformed { path: String, why: String },
}

/// Describes the damage of a small file. A file that a power failure interrupted gets a message of its own.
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
pub(crate) fn again(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), error.to_string())
}
