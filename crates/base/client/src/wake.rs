//! The next wake-up time of a client, together with the timer that causes it.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::Monotonic;

pub(crate) const POLL: Timer =
    Timer::of(TimerKind::Timeout, "max.poll.interval.ms", "a member to exceed its maximum poll interval");

/// A wake-up time. A task sleeps until the earliest one, and reports its timer if no event has woken it first.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Wake {
    pub(crate) at: Monotonic,
    since: Monotonic,
    timer: Option<&'static Timer>,
}

impl Wake {
    pub(crate) const NEVER: Self = Self::unnamed(Monotonic::NEVER);

    /// The end of a timer of this length that begins at `since`.
    pub(crate) fn after(since: Monotonic, length: Duration, timer: &'static Timer) -> Self {
        Self { at: since + length, since, timer: Some(timer) }
    }

    /// A wake-up time that is not reported as a timer.
    pub(crate) const fn unnamed(at: Monotonic) -> Self {
        Self { at, since: at, timer: None }
    }

    pub(crate) fn min(self, other: Self) -> Self {
        if other.at < self.at { other } else { self }
    }

    pub(crate) fn max(self, other: Self) -> Self {
        if other.at > self.at { other } else { self }
    }

    /// Reports the expired timer, with how long it ran, to the instrumentation.
    pub(crate) fn report(self, now: Monotonic) {
        if let Some(timer) = self.timer {
            timer.ran_out(now.since(self.since));
        }
    }
}
