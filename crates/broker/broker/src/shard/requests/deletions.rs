//! DeleteRecords of one partition.

use protocol::{ErrorCode, Offset, TopicIdPartition};

/// A DeleteRecords of one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Deletion {
    pub part: usize,
    pub partition: TopicIdPartition,
    /// Delete the records below this offset; `None`: all committed records.
    pub before: Option<Offset>,
}

/// The place in the request, and the low watermark that was reached; or the error and the present low watermark.
pub type DeletionReply = (usize, Result<Offset, (ErrorCode, Offset)>);
