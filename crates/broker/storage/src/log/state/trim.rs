//! [`Trims`]: the removal of segments below the log's start.

use std::collections::VecDeque;

use collections::SortedSet;
use protocol::Offset;

use crate::names::CutName;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TrimStep {
    /// The directory is being fsynced, so that the first remaining segment and its snapshot are durable.
    Before,
    /// The log's file is being renamed.
    Rename,
    /// The directory is being fsynced.
    Name,
    /// The other files of the segment are being renamed, with this many left.
    Beside(usize),
}

#[derive(Debug, Default)]
pub(crate) struct Trims {
    /// Whether segments below the start must be removed.
    pub wanted: bool,
    /// The base offsets of the segments that are being removed, oldest first.
    pub going: VecDeque<Offset>,
    /// The current step for the oldest of them.
    pub step: Option<TrimStep>,
    pub files: Vec<String>,
    /// The files with what was cut when the log was opened.
    pub cuts: SortedSet<CutName>,
}

impl Trims {
    pub(crate) fn new(cuts: SortedSet<CutName>) -> Self {
        Self { cuts, ..Self::default() }
    }

    /// Whether the last segment needs a file even without any bytes.
    pub(crate) const fn wanted(&self) -> bool {
        self.wanted
    }

    pub(crate) const fn is_running(&self) -> bool {
        self.step.is_some()
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }
}
