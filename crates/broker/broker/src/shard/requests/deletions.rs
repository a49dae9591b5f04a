//! DeleteRecords.

use protocol::{ErrorCode, Offset, TopicIdPartition};

/// One partition of a DeleteRecords request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Deletion {
    pub part: usize,
    pub partition: TopicIdPartition,
    /// The records below this offset are deleted. `None` stands for the high watermark.
    pub before: Option<Offset>,
}

/// The partition's index in the request, and the low watermark. An error also comes with the current low watermark.
pub type DeletionReply = (usize, Result<Offset, (ErrorCode, Offset)>);
