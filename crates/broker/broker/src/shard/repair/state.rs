//! What a partition remembers from the moment at which its log is found corrupt until it is whole again.

use std::time::Duration;

use protocol::{LeaderEpoch, Monotonic, Offset, PartitionEpoch};
use storage::Opening;
use tokio::sync::oneshot;

/// The pause after the first failed attempt. It doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_millis(100);

pub struct RepairState {
    /// When readers are no longer asked to wait for the repair; `None` once that time has passed.
    pub overdue_at: Option<Monotonic>,
    pub stage: Stage,
    /// The number of failed attempts.
    pub failures: usize,
    /// The state of the partition at the last attempt. A new ISR or leader is a reason to try again at once.
    pub tried_in: PartitionEpoch,
    /// The leader epoch in which the log has last refused the batches of a leader that had found no divergence.
    pub blocked_in: Option<LeaderEpoch>,
    pause: Duration,
}

pub enum Stage {
    /// The next attempt begins at this time, or once it is possible.
    Waiting(Option<Monotonic>),
    Running {
        /// The task ends when this is dropped.
        _cancel: oneshot::Sender<()>,
        /// The task waits for the cleaner's checkpoint.
        preparing: Option<oneshot::Sender<()>>,
    },
    /// The log is being closed, to be opened again.
    Closing,
}

impl RepairState {
    pub const fn new(overdue_at: Monotonic) -> Self {
        Self {
            overdue_at: Some(overdue_at),
            stage: Stage::Waiting(None),
            failures: 0,
            tried_in: PartitionEpoch::NONE,
            blocked_in: None,
            pause: FIRST_PAUSE,
        }
    }

    pub fn deadline(&self) -> Option<Monotonic> {
        let next_attempt = if let Stage::Waiting(at) = self.stage { at } else { None };
        next_attempt.into_iter().chain(self.overdue_at).min()
    }

    pub const fn is_running(&self) -> bool {
        matches!(self.stage, Stage::Running { .. })
    }

    /// Waits for a flush or a truncation of the log.
    pub fn wait_for_log(&mut self, now: Monotonic) {
        self.stage = Stage::Waiting(Some(now + FIRST_PAUSE));
    }

    pub fn note_failure(&mut self, now: Monotonic, longest_pause: Duration) {
        self.failures += 1;
        self.stage = Stage::Waiting(Some(now + self.pause));
        self.pause = (2 * self.pause).min(longest_pause).max(FIRST_PAUSE);
    }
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
