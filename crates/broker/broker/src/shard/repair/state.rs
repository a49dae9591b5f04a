//! What a shard remembers about its search for corruption, and about a corrupt log until it is whole again.

use std::time::Duration;

use protocol::{Monotonic, Offset, TopicIdPartition};
use replication::Repair;
use storage::Opening;
use tokio::sync::oneshot;

pub struct RepairState {
    pub machine: Repair,
    /// The task of the running attempt ends when this is dropped.
    pub cancel: Option<oneshot::Sender<()>>,
    /// Set while that task waits for the cleaner's checkpoint.
    pub preparing: Option<oneshot::Sender<()>>,
    /// The number of corrupt segments for which the operator has got advice; `None` until the repair is overdue.
    pub advised: Option<usize>,
}

impl RepairState {
    pub fn new(now: Monotonic, timeout: Duration) -> Self {
        Self { machine: Repair::new(now, timeout), cancel: None, preparing: None, advised: None }
    }
}

/// How far the scrubber of a shard has come.
pub struct ScrubState {
    /// When the next step begins; [`Monotonic::NEVER`] while one is running, or if the scrubber is off.
    pub next_at: Monotonic,
    /// The partition and offset of the next step; `None` before the first pass.
    pub position: Option<(TopicIdPartition, Offset)>,
}

/// What the next opening of a repaired log takes from the closed one, instead of from the checkpoints of the last
/// process.
#[derive(Clone)]
pub struct Reopening {
    pub opening: Opening,
    /// The first dirty offset.
    pub cleaned: Option<Offset>,
    /// The offset below which compaction may have dropped markers or tombstones.
    pub dropped_below: Offset,
}
