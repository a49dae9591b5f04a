//! [`Cuts`]: the requested cuts of a log, and the progress of the one under way.

use std::collections::VecDeque;

use ::log::TimeEntry;
use protocol::Offset;

use super::producers::Rebuilding;
use crate::error::LogError;
use crate::event::Ticket;
use crate::verify::Verifier;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Goal {
    /// The log ends at this offset, or where it ended before if that is lower.
    Truncate(Offset),
    /// The log is empty and begins at this offset.
    Reset(Offset),
    /// The log ends with the last completed append.
    Repair,
}

#[derive(Debug)]
pub(crate) enum CutStep {
    /// The snapshots of the producers above the cut are being removed, with this many left. They are removed first, so
    /// that none can describe offsets that are appended after the cut. A log that is emptied loses all of them: if a
    /// crash restores its old batches, no snapshot describes their producers wrongly.
    Disown(usize),
    /// The directory is being fsynced.
    Disowned,
    /// The last segment's file is being renamed.
    Rename,
    /// The directory is being fsynced.
    Unname,
    /// The files of the removed segment are being removed, with this many left.
    Sweep(usize),
    /// The batch at the cut is being searched.
    Find(Box<Search>),
    /// The segment is being cut and fsynced, with this many operations left. The log then ends at `end`.
    Shorten { left: u32, position: u64, end: Offset, newest: Option<TimeEntry> },
    /// The first file of a log that was emptied is being created.
    Make,
    /// The directory is being fsynced.
    Name,
    /// The leader epochs of a log that is emptied are being removed. This happens before its last segment is removed,
    /// so that an empty log never has old epochs.
    Forget(u64),
    /// The leader epochs of this version are being written.
    Epochs(u64),
    /// The producers are being restored from a snapshot and the remaining batches.
    Producers(Rebuilding),
}

/// The search for the place of a cut.
#[derive(Debug)]
pub(crate) struct Search {
    pub to: Offset,
    pub verifier: Verifier,
    /// The last offset of the first batch according to the index, until that batch is read.
    pub entry: Option<Offset>,
    /// The newest batch below `to` so far.
    pub newest: Option<TimeEntry>,
}

#[derive(Debug)]
pub(crate) struct Cut {
    pub goal: Goal,
    pub ticket: Option<Ticket>,
    pub from: Offset,
    pub step: CutStep,
}

impl Cut {
    /// The restoration of the producers, if that is the current step.
    pub(crate) const fn rebuilding(&mut self) -> Option<&mut Rebuilding> {
        match &mut self.step {
            CutStep::Producers(rebuilding) => Some(rebuilding),
            _ => None,
        }
    }

    pub(crate) fn rebuild(&mut self, rebuilding: Rebuilding) {
        self.step = CutStep::Producers(rebuilding);
    }
}

#[derive(Debug, Default)]
pub(crate) struct Cuts {
    pub queued: VecDeque<(Goal, Option<Ticket>)>,
    pub current: Option<Cut>,
    /// The number of cuts since the log was opened.
    pub done: u64,
    /// Whether the first file of a log that was emptied could not be created for lack of space.
    pub waits_for_room: bool,
}

impl Cuts {
    /// Whether a cut is requested or under way. Appends are then refused.
    pub(crate) fn any(&self) -> bool {
        self.current.is_some() || !self.queued.is_empty()
    }

    /// Whether a cut is changing files.
    pub(crate) const fn is_running(&self) -> bool {
        self.current.is_some()
    }

    /// The offset up to which the log can be read.
    pub(crate) fn readable(&self) -> Result<Offset, LogError> {
        let goals = self.current.iter().map(|cut| cut.goal).chain(self.queued.iter().map(|requested| requested.0));
        goals
            .map(|goal| match goal {
                Goal::Truncate(to) => Ok(to),
                Goal::Reset(_) => Err(LogError::Busy("cut")),
                Goal::Repair => Ok(Offset(i64::MAX)),
            })
            .try_fold(Offset(i64::MAX), |least, goal| Ok(least.min(goal?)))
    }

    pub(crate) fn clear(&mut self) -> Vec<Ticket> {
        let requested = self.queued.drain(..).filter_map(|requested| requested.1);
        self.current.take().and_then(|cut| cut.ticket).into_iter().chain(requested).collect()
    }
}
