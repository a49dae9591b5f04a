//! Faults of clocks.
//!
//! All faults apply on top of the setting of [`World::set_clock`](crate::World::set_clock). Offsets and drifts add up,
//! and a single freeze is enough to stop a clock.

use crate::ids::{FaultId, HostId};

/// A fault of a host's clocks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClockFault {
    /// `clock_offset`: the wall clock is wrong until the fault is healed.
    Offset {
        host: HostId,
        /// How far the clock is ahead, in nanoseconds.
        by: i64,
    },
    /// `clock_drift`: both clocks run fast or slow, and so do timers. After healing they run at the right speed again,
    /// and neither jumps.
    Drift {
        host: HostId,
        /// How much faster the clocks run, in parts per million. Must be above -1,000,000, at which a clock stands
        /// still.
        ppm: i64,
    },
    /// `clock_jump`: the wall clock is set to another time. There is nothing to heal.
    Jump {
        host: HostId,
        /// How far the clock is set forward, in nanoseconds.
        by: i64,
    },
    /// `clock_freeze`: the wall clock stands still. After healing it shows the right time again.
    Freeze(HostId),
}

impl ClockFault {
    /// The word of the fault in scenarios.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Offset { .. } => "clock_offset",
            Self::Drift { .. } => "clock_drift",
            Self::Jump { .. } => "clock_jump",
            Self::Freeze(_) => "clock_freeze",
        }
    }

    pub(crate) const fn host(&self) -> HostId {
        match self {
            Self::Offset { host, .. } | Self::Drift { host, .. } | Self::Jump { host, .. } | Self::Freeze(host) => {
                *host
            }
        }
    }
}

/// A clock that a fault affects. Each reading of the wall clock counts as a hit. Readings of the monotonic clock count
/// only for a drift.
pub(crate) struct WrongClock {
    pub id: FaultId,
    pub host: HostId,
    /// The number of readings before the fault began.
    pub before: u64,
}
