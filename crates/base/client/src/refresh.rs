//! Decides when to ask for metadata again.

use std::time::Duration;

use protocol::Monotonic;
use rand_chacha::ChaCha8Rng;

use crate::backoff::Backoff;

/// Decides when to ask again: when a response is wanted, or when the last one is old. There is at most one request at a
/// time, and a rest after each response.
#[derive(Default, Debug)]
pub(crate) struct Refresh {
    /// Whether a response is wanted.
    pub(crate) wanted: bool,
    running: bool,
    failures: u32,
    not_before: Monotonic,
    last: Monotonic,
}

impl Refresh {
    /// A value for which a response is wanted from the start.
    pub(crate) fn wanted() -> Self {
        Self { wanted: true, ..Self::default() }
    }

    /// When to ask next, as far as is known.
    pub(crate) fn due(&self, max_age: Duration) -> Monotonic {
        match (self.running, self.wanted) {
            (true, _) => Monotonic::NEVER,
            (false, true) => self.not_before,
            (false, false) => (self.last + max_age).max(self.not_before),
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
        self.not_before = now + backoff.after(self.failures.max(1), random);
    }
}
