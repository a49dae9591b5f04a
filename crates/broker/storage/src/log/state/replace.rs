//! [`Replacements`]: the compacted or repaired segments that wait to be swapped in, and the progress of the running
//! swap.

use std::collections::VecDeque;

use protocol::Offset;
use runtime::DiskOp;

use crate::event::Ticket;
use crate::rewrite::CleanedSegment;

/// Disk operations that run concurrently. All of them complete before the next step begins.
#[derive(Debug)]
pub(crate) struct ReplacementStep {
    pub ops: Vec<DiskOp>,
    /// Whether a "not found" error is expected and ignored.
    pub allows_missing_files: bool,
}

/// The running replacement.
#[derive(Debug)]
pub(crate) struct Replacement {
    pub ticket: Ticket,
    /// The steps that have not begun yet.
    pub steps: VecDeque<ReplacementStep>,
    /// Whether the current step ignores "not found" errors.
    pub allows_missing_files: bool,
    /// The number of operations of the current step that have not completed.
    pub ops_left: usize,
    /// The `.deleted` paths of the old segments' files, which the log's owner must delete afterwards.
    pub deleted_files: Vec<String>,
    /// The base offsets of the old segments, unless the new one is still corrupt.
    pub sound_bases: Vec<Offset>,
}

#[derive(Debug, Default)]
pub(crate) struct Replacements {
    pub queued: VecDeque<(Box<CleanedSegment>, Ticket)>,
    pub current: Option<Replacement>,
}

impl Replacements {
    pub(crate) const fn is_running(&self) -> bool {
        self.current.is_some()
    }

    /// Cancels all replacements, and returns their tickets.
    pub(crate) fn clear(&mut self) -> Vec<Ticket> {
        let requested = self.queued.drain(..).map(|requested| requested.1);
        self.current.take().map(|current| current.ticket).into_iter().chain(requested).collect()
    }
}
