//! When a part of a client wants to look again, and which timer ends then.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::Monotonic;

pub(crate) const POLL: Timer =
    Timer::of(TimerKind::Timeout, "max.poll.interval.ms", "a member to exceed its maximum poll interval");

/// The end of a wait. A task sleeps until the first of these, and reports its timer if nothing else has woken it.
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

    /// An instant at which no timer of the client ends.
    pub(crate) const fn unnamed(at: Monotonic) -> Self {
        Self { at, since: at, timer: None }
    }

    pub(crate) fn min(self, other: Self) -> Self {
        if other.at < self.at { other } else { self }
    }

    pub(crate) fn max(self, other: Self) -> Self {
        if other.at > self.at { other } else { self }
    }

    /// Reports that the wait is over.
    pub(crate) fn report(self, now: Monotonic) {
        if let Some(timer) = self.timer {
            timer.ran_out(now.since(self.since));
        }
    }
}
