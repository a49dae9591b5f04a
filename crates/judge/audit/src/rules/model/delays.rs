//! What the world has done to a host that may make it late, or early.

use std::ops::Range;

use runtime::Hindrance;

use crate::rules::model::limits::{MILLISECOND, SECOND};
use crate::timers::Timers;

/// How long a process may wait before it repeats what its disk has refused.
const DISK_RETRY: u64 = SECOND;

/// Periods that may overlap.
#[derive(Default)]
struct Periods {
    open: u32,
    /// The end of the last one that is not open.
    until_ns: u64,
}

impl Periods {
    fn change(&mut self, begins: bool, until_ns: u64) {
        self.open = if begins { self.open + 1 } else { self.open.saturating_sub(1) };
        self.extend(until_ns);
    }

    fn extend(&mut self, until_ns: u64) {
        self.until_ns = self.until_ns.max(until_ns);
    }

    const fn end(&self) -> u64 {
        if self.open > 0 { Delays::NO_END } else { self.until_ns }
    }
}

/// Each method returns the end of the last such period: 0 if there was none, and a time beyond every run while it
/// lasts.
#[derive(Default)]
pub struct Delays {
    pub timers: Timers,
    /// When the wall clock last stepped forward.
    pub stepped_ns: Option<u64>,
    /// When the last standstill began.
    stopped_ns: u64,
    /// When the process was paused, in order. Pauses that overlap are one.
    pauses: Vec<Range<u64>>,
    paused: Periods,
    slow: Periods,
    failing: Periods,
    wall_clock: Periods,
}

impl Delays {
    const NO_END: u64 = u64::MAX / 4;

    pub fn hindered(&mut self, by: Hindrance, begins: bool, now_ns: u64) {
        match by {
            Hindrance::FullDisk => self.failing.change(begins, now_ns + DISK_RETRY),
            Hindrance::WallClock => self.wall_clock.change(begins, now_ns),
            Hindrance::Drift | Hindrance::ClockJump => self.wall_clock.extend(Self::NO_END),
            _ if begins => {
                self.stopped_ns = now_ns;
                self.slow.change(true, now_ns);
            }
            // A process learns only now what its disk had refused, and then waits for its next attempt.
            _ if self.failing.end() > self.stopped_ns => self.slow.change(false, now_ns + DISK_RETRY),
            _ => self.slow.change(false, now_ns),
        }
        if by == Hindrance::Standstill {
            match self.pauses.last_mut() {
                Some(last) if self.paused.open > 0 => last.end = now_ns,
                _ => self.pauses.push(now_ns..now_ns),
            }
            self.paused.change(begins, now_ns);
        }
    }

    pub fn busy(&mut self, until_ns: u64) {
        self.slow.extend(until_ns);
    }

    pub fn disk_failed(&mut self, now_ns: u64) {
        self.failing.extend(now_ns + DISK_RETRY);
    }

    /// The process or its disk stood still, was busy, or failed.
    pub fn slow_until(&self) -> u64 {
        self.slow.end().max(self.failing.end())
    }

    /// When the host acts on a timer for this time: then, or after a pause that has kept it from doing so.
    pub fn awake_at(&self, due_ns: u64) -> u64 {
        // A timer is rounded up to a tick, and its task needs a turn.
        let last = self.pauses.iter().rfind(|it| it.start <= due_ns.saturating_add(2 * MILLISECOND));
        last.map_or(due_ns, |it| it.end.max(due_ns))
    }

    /// The disk refused operations.
    pub const fn failing_until(&self) -> u64 {
        self.failing.end()
    }

    pub const fn wall_clock_wrong_until(&self) -> u64 {
        self.wall_clock.end()
    }
}
