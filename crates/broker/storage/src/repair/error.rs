//! Why an attempt to repair a log has failed.

use std::error::Error;
use std::sync::Arc;

use log::BadBatch;
use protocol::Offset;

use crate::error::DiskError;

/// Why a fetch from another replica has failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SourceError {
    /// The replica's copy is corrupt, and its own repair is overdue.
    #[error("its copy is corrupt too")]
    Corrupt,
    #[error(transparent)]
    Other(Arc<dyn Error + Send + Sync>),
}

/// Why a repair attempt has failed. The log is unchanged in every case.
#[derive(Clone, Debug, thiserror::Error)]
pub enum RepairError {
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error("cannot fetch offset {offset}: {why}")]
    Unavailable { offset: Offset, why: SourceError },
    #[error("its batch at offset {offset} is corrupt too: {bad}")]
    SourceCorrupt { offset: Offset, bad: BadBatch },
    #[error("offset {0} is not known to be committed")]
    Uncommitted(Offset),
    #[error("its batches do not match this log at offset {0}")]
    Differs(Offset),
    #[error("it lacks records from offset {0} on, which another replica may have")]
    Lacks(Offset),
    #[error("a log changed during the copy")]
    Changed,
    #[error(
        "the logs are compacted differently, so this replica must first be a follower with all its segments committed"
    )]
    CompactedDifferently,
    #[error("its batches do not fit into one segment")]
    TooLarge,
}
