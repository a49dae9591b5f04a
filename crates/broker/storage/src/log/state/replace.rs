//! [`Replacements`]: cleaned segments that take the place of others.

use std::collections::VecDeque;

use protocol::Offset;
use runtime::DiskOp;

use crate::event::Ticket;
use crate::rewrite::CleanedSegment;

/// Operations that run side by side.
#[derive(Debug)]
pub(crate) struct Step {
    pub ops: Vec<DiskOp>,
    /// Whether some of the files may not exist.
    pub may_lack: bool,
}

/// The replacement under way.
#[derive(Debug)]
pub(crate) struct Replacement {
    pub ticket: Ticket,
    /// The steps that are left.
    pub steps: VecDeque<Step>,
    /// Whether files of the present step may be missing.
    pub may_lack: bool,
    /// The number of operations of the present step that have not completed.
    pub left: usize,
    /// The files that are out of use at the end.
    pub files: Vec<String>,
    /// The base offsets of the old segments.
    pub bases: Vec<Offset>,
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

    pub(crate) fn clear(&mut self) -> Vec<Ticket> {
        let requested = self.queued.drain(..).map(|requested| requested.1);
        self.current.take().map(|current| current.ticket).into_iter().chain(requested).collect()
    }
}
