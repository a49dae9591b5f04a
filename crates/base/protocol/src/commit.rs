//! The outcome of a commit of offsets, as clients report it and histories record it.

use crate::error_code::ErrorCode;

/// What became of a commit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CommitOutcome {
    /// The group has these offsets.
    Done,
    /// The coordinator certainly did not take them.
    Refused(ErrorCode),
    /// The group may have these offsets, or get them later.
    Unknown,
}
