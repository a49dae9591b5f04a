//! Decides when to ask for metadata again.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::Monotonic;
use rand_chacha::ChaCha8Rng;

use crate::backoff::Backoff;
use crate::wake::Wake;

pub(crate) const METADATA_AGE: Timer = Timer::of(TimerKind::Repeat, "metadata.max.age.ms", "the next Metadata request");

/// Decides when to ask again: when a response is wanted, or when the last one is old. There is at most one request at a
/// time, and a rest after each response.
#[derive(Default, Debug)]
pub(crate) struct Refresh {
    /// Whether a response is wanted.
    pub(crate) wanted: bool,
    running: bool,
    failures: u32,
    not_before: Wake,
    last: Monotonic,
}

impl Refresh {
    /// A value for which a response is wanted from the start.
    pub(crate) fn wanted() -> Self {
        Self { wanted: true, ..Self::default() }
    }

    /// When to ask next, as far as is known.
    pub(crate) fn due(&self, max_age: Duration) -> Wake {
        match (self.running, self.wanted) {
            (true, _) => Wake::NEVER,
            (false, true) => self.not_before,
            (false, false) => Wake::after(self.last, max_age, &METADATA_AGE).max(self.not_before),
        }
    }

    /// Notes that a request has been sent.
    pub(crate) fn begin(&mut self) {
        self.running = true;
        self.wanted = false;
    }

    /// Notes that the request has an outcome. `failed` if something that is wanted is still unknown.
    pub(crate) fn done(&mut self, failed: bool, now: Monotonic, backoff: Backoff, random: &mut ChaCha8Rng) {
        self.running = false;
        self.last = now;
        self.failures = if failed { self.failures + 1 } else { 0 };
        // There is a rest after a success too, because brokers that lag behind would otherwise be asked without pause.
        self.not_before = backoff.wake(now, self.failures.max(1), random);
    }
}
