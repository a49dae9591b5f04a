//! Schedules metadata refreshes.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::Monotonic;
use rand_chacha::ChaCha8Rng;

use crate::backoff::Backoff;
use crate::wake::Wake;

pub(crate) const METADATA_AGE: Timer = Timer::of(TimerKind::Repeat, "metadata.max.age.ms", "the next Metadata request");

/// Schedules a request when one is wanted or the last response is too old. At most one request is in flight, and a
/// back-off follows each response.
#[derive(Default, Debug)]
pub(crate) struct Refresh {
    /// Whether to send a request as soon as the back-off allows.
    pub(crate) wanted: bool,
    running: bool,
    failures: u32,
    not_before: Wake,
    last: Monotonic,
}

impl Refresh {
    /// A schedule whose first request is due immediately.
    pub(crate) fn wanted() -> Self {
        Self { wanted: true, ..Self::default() }
    }

    /// When the next request is due; never while one is in flight.
    pub(crate) fn due(&self, max_age: Duration) -> Wake {
        match (self.running, self.wanted) {
            (true, _) => Wake::NEVER,
            (false, true) => self.not_before,
            (false, false) => Wake::after(self.last, max_age, &METADATA_AGE).max(self.not_before),
        }
    }

    /// Records that a request has been sent.
    pub(crate) fn begin(&mut self) {
        self.running = true;
        self.wanted = false;
    }

    /// Records that the request has finished. `failed` means that the needed information is still missing.
    pub(crate) fn done(&mut self, failed: bool, now: Monotonic, backoff: Backoff, random: &mut ChaCha8Rng) {
        self.running = false;
        self.last = now;
        self.failures = if failed { self.failures + 1 } else { 0 };

        // Back off after a success too. Otherwise a broker with stale metadata would be polled in a tight loop.
        self.not_before = backoff.wake(now, self.failures.max(1), random);
    }
}
