//! The state of a shard's scrubber, and of the repair of a corrupt log.

use std::time::Duration;

use protocol::{Monotonic, Offset, TopicIdPartition};
use replication::Repair;
use storage::Opening;
use tokio::sync::oneshot;

pub struct RepairState {
    pub machine: Repair,
    /// The task of the running attempt ends when this is dropped.
    pub cancel: Option<oneshot::Sender<()>>,
    /// Resumes that task once the cleaner's checkpoint is durable.
    pub preparing: Option<oneshot::Sender<()>>,
    /// The number of corrupt segments for which recovery instructions were logged; `None` until the repair is overdue.
    pub advised: Option<usize>,
}

impl RepairState {
    pub fn new(now: Monotonic, timeout: Duration) -> Self {
        Self { machine: Repair::new(now, timeout), cancel: None, preparing: None, advised: None }
    }
}

/// The progress of a shard's scrubber.
pub struct ScrubState {
    /// When the next step begins; [`Monotonic::NEVER`] while one is running, or if the scrubber is off.
    pub next_at: Monotonic,
    /// The partition and offset of the next step; `None` before the first pass.
    pub position: Option<(TopicIdPartition, Offset)>,
}

/// The state that a repaired log keeps when it is closed and reopened. It replaces the values from the checkpoints that
/// were read at startup.
#[derive(Clone)]
pub struct Reopening {
    pub opening: Opening,
    /// The first dirty offset.
    pub first_dirty_offset: Option<Offset>,
    /// The offset below which compaction may have dropped markers or tombstones.
    pub dropped_below: Offset,
}
