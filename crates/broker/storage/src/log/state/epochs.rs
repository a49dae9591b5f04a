//! [`EpochCheckpoint`]: tracks whether `leader-epoch-checkpoint` is up to date with the leader epoch cache.

use protocol::{LeaderEpoch, Offset};
use runtime::OpenFile;

use crate::event::Ticket;

/// The disk operation of a checkpoint write that is in flight. The variants are in the order of execution.
#[derive(Debug)]
pub(crate) enum WriteStep {
    Open,
    Write(OpenFile),
    Sync,
    Rename,
    SyncDirectory,
}

/// A write of the checkpoint that is in progress.
#[derive(Debug)]
pub(crate) struct CheckpointWrite {
    pub version: u64,
    pub step: WriteStep,
}

/// A call of `Log::assign_epoch` or `Log::store_log_start`, which is answered once `version` is durable.
#[derive(Debug)]
pub(crate) struct EpochRequest {
    pub version: u64,
    pub ticket: Ticket,
    pub epoch: LeaderEpoch,
    pub start: Offset,
}

/// Every change of the leader epoch cache increments a version. Requests wait until their version is durable.
#[derive(Debug, Default)]
pub(crate) struct EpochCheckpoint {
    /// The version of the leader epoch cache in memory.
    pub version: u64,
    /// The latest version that is durable in the checkpoint file.
    pub saved_version: u64,
    /// The version in which the log start offset was last raised.
    pub start_version: u64,
    pub writing: Option<CheckpointWrite>,
    pub waiting: Vec<EpochRequest>,
    /// The latest epoch that was started with `Log::assign_epoch`, which means that this replica was its leader.
    pub last_led_epoch: Option<LeaderEpoch>,
}

impl EpochCheckpoint {
    pub(crate) fn mark_changed(&mut self) {
        self.version += 1;
    }

    pub(crate) const fn version(&self) -> u64 {
        self.version
    }

    pub(crate) const fn is_saved(&self, version: u64) -> bool {
        self.saved_version >= version
    }

    /// Whether the file still has a lower log start offset.
    pub(crate) const fn has_outdated_start(&self) -> bool {
        !self.is_saved(self.start_version)
    }

    pub(crate) const fn is_writing(&self) -> bool {
        self.writing.is_some()
    }

    pub(crate) const fn last_led_epoch(&self) -> Option<LeaderEpoch> {
        self.last_led_epoch
    }

    /// Cancels the waiting requests, and returns their tickets.
    pub(crate) fn clear(&mut self) -> Vec<Ticket> {
        self.waiting.drain(..).map(|waiting| waiting.ticket).collect()
    }
}
