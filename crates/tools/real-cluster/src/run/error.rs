//! Why a run on a real cluster ends early.

use std::io;
use std::time::Duration;

use client::AdminError;
use load::topics::CreateError;
use protocol::run_time::nanos;
use runtime::Address;
use scenario::units::show_size;

use super::machines::MachinesError;

/// Why a run has no result.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    #[error("{0}")]
    Machines(MachinesError),
    #[error("a bug in simctl, in the task {task}: {message}")]
    Panicked { task: String, message: String },
    #[error(transparent)]
    CreateTopics(CreateError),
    #[error(transparent)]
    NoLeaders(AdminError),
    #[error(transparent)]
    ShareGroups(load::queue::ConfigureError),
    #[error("the cluster did not form within {}s: {lack}", within.as_secs())]
    NotFormed { within: Duration, lack: String },
    #[error("--metrics: cannot listen at {address}: {error}")]
    Metrics { address: Address, error: io::Error },
    #[error("failed to write the live metrics to a file: {0}")]
    Spool(io::Error),
    #[error("the topics were not ready until {} after --start-at; choose a later time", report::duration(nanos(*late)))]
    StartMissed { late: Duration },
    /// It was stopped before its first phase.
    #[error(transparent)]
    Stopped(StopReason),
}

/// Why a run is stopped although nothing has failed.
#[derive(Debug, thiserror::Error)]
pub enum StopReason {
    #[error("the run stopped early at the write limit of {}; see --max-bytes", show_size(*max_bytes))]
    ByteLimit { max_bytes: u64 },
    #[error("interrupted")]
    Interrupted,
    /// The regular end of a watch.
    #[error("monitoring was stopped")]
    WatchEnded,
    #[error("the run stopped early because the disk is nearly full")]
    DiskFull,
}

/// Why a stage does not go on.
pub(super) enum Halt {
    /// The run has a report of what happened so far.
    Stopped(StopReason),
    Failed(RunError),
}

impl From<CreateError> for Halt {
    fn from(error: CreateError) -> Self {
        Self::Failed(RunError::CreateTopics(error))
    }
}

impl From<MachinesError> for Halt {
    fn from(error: MachinesError) -> Self {
        Self::Failed(RunError::Machines(error))
    }
}
