//! [`EpochFile`]: the difference between the file of leader epochs and the epochs in memory.

use protocol::{LeaderEpoch, Offset};
use runtime::OpenFile;

use crate::event::Ticket;

#[derive(Debug)]
pub(crate) enum EpochsStep {
    Open,
    Write(OpenFile),
    Sync,
    Rename,
    Name,
}

#[derive(Debug)]
pub(crate) struct Write {
    pub version: u64,
    pub step: EpochsStep,
}

#[derive(Debug)]
pub(crate) struct Waiting {
    pub version: u64,
    pub ticket: Ticket,
    pub epoch: LeaderEpoch,
    pub start: Offset,
}

/// The versions of the leader epochs in memory and in the file.
#[derive(Debug, Default)]
pub(crate) struct EpochFile {
    /// The version in memory.
    pub version: u64,
    /// The durable version in the file.
    pub saved: u64,
    pub writing: Option<Write>,
    pub waiting: Vec<Waiting>,
    /// The last epoch for which this replica was made leader before it wrote anything in it.
    pub led: Option<LeaderEpoch>,
}

impl EpochFile {
    pub(crate) fn changed(&mut self) {
        self.version += 1;
    }

    pub(crate) const fn version(&self) -> u64 {
        self.version
    }

    pub(crate) const fn is_saved(&self, version: u64) -> bool {
        self.saved >= version
    }

    pub(crate) const fn is_writing(&self) -> bool {
        self.writing.is_some()
    }

    pub(crate) const fn led(&self) -> Option<LeaderEpoch> {
        self.led
    }

    pub(crate) fn clear(&mut self) -> Vec<Ticket> {
        self.waiting.drain(..).map(|waiting| waiting.ticket).collect()
    }
}
