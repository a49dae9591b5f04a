//! What the world has done to a host that may make it late, or early.

use std::ops::Range;
use std::time::Duration;

use protocol::run_time::Time;
use runtime::Hindrance;

use crate::rules::model::limits::TIMER_STEP;
use crate::timers::Timers;

/// How long a process may wait before it repeats what its disk has refused.
const DISK_RETRY: Duration = Duration::from_secs(1);

/// Periods that may overlap.
#[derive(Default)]
struct Periods {
    open: u32,
    /// The end of the last one that is not open.
    until: Time,
}

impl Periods {
    fn change(&mut self, begins: bool, until: Time) {
        self.open = if begins { self.open + 1 } else { self.open.saturating_sub(1) };
        self.extend(until);
    }

    fn extend(&mut self, until: Time) {
        self.until = self.until.max(until);
    }

    const fn end(&self) -> Time {
        if self.open > 0 { Delays::NO_END } else { self.until }
    }
}

/// Each method returns the end of the last such period: 0 if there was none, and a time beyond every run while it
/// lasts.
#[derive(Default)]
pub struct Delays {
    pub timers: Timers,
    /// When the wall clock last stepped forward.
    pub stepped_at: Option<Time>,
    /// When the last standstill began.
    stopped_at: Time,
    /// When the process was paused, in order. Pauses that overlap are one.
    pauses: Vec<Range<Time>>,
    paused: Periods,
    slow: Periods,
    failing: Periods,
    wall_clock: Periods,
}

impl Delays {
    const NO_END: Time = Time(u64::MAX / 4);

    pub fn hindered(&mut self, by: Hindrance, begins: bool, now: Time) {
        match by {
            Hindrance::FullDisk => self.failing.change(begins, now + DISK_RETRY),
            Hindrance::WallClock => self.wall_clock.change(begins, now),
            Hindrance::Drift | Hindrance::ClockJump => self.wall_clock.extend(Self::NO_END),
            _ if begins => {
                self.stopped_at = now;
                self.slow.change(true, now);
            }
            // A process learns only now what its disk had refused, and then waits for its next attempt.
            _ if self.failing.end() > self.stopped_at => self.slow.change(false, now + DISK_RETRY),
            _ => self.slow.change(false, now),
        }
        if by == Hindrance::Standstill {
            match self.pauses.last_mut() {
                Some(last) if self.paused.open > 0 => last.end = now,
                _ => self.pauses.push(now..now),
            }
            self.paused.change(begins, now);
        }
    }

    pub fn busy(&mut self, until: Time) {
        self.slow.extend(until);
    }

    pub fn disk_failed(&mut self, now: Time) {
        self.failing.extend(now + DISK_RETRY);
    }

    /// The process or its disk stood still, was busy, or failed.
    pub fn slow_until(&self) -> Time {
        self.slow.end().max(self.failing.end())
    }

    /// When the host acts on a timer for this time: then, or after a pause that has kept it from doing so.
    pub fn awake_at(&self, due_at: Time) -> Time {
        // A timer is rounded up to a tick, and its task needs a turn.
        let last = self.pauses.iter().rfind(|it| it.start <= due_at + 2 * TIMER_STEP);
        last.map_or(due_at, |it| it.end.max(due_at))
    }

    /// The disk refused operations.
    pub const fn failing_until(&self) -> Time {
        self.failing.end()
    }

    pub const fn wall_clock_wrong_until(&self) -> Time {
        self.wall_clock.end()
    }
}
