//! The wait between two attempts.

use std::time::Duration;

use protocol::Monotonic;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// A wait that doubles from `first` to `most` and varies at random by up to a fifth (KIP-580).
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    /// The wait after the first failure.
    pub first: Duration,
    /// The longest wait, apart from the random part.
    pub most: Duration,
}

impl Backoff {
    /// The wait after `failures` failures (at least one).
    pub fn after(&self, failures: u32, random: &mut ChaCha8Rng) -> Duration {
        let doubled = self.first.saturating_mul(1 << failures.saturating_sub(1).min(20));
        doubled.min(self.most).mul_f64(random.random_range(0.8..1.2))
    }
}

/// Attempts that are repeated until one succeeds.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Attempts {
    failures: u32,
    /// The earliest time of the next one.
    pub(crate) not_before: Monotonic,
}

impl Attempts {
    /// Notes a failure: the next attempt has to wait.
    pub(crate) fn failed(&mut self, now: Monotonic, backoff: Backoff, random: &mut ChaCha8Rng) {
        self.failures += 1;
        self.not_before = now + backoff.after(self.failures, random);
    }

    /// Notes a success.
    pub(crate) fn succeeded(&mut self) {
        *self = Self::default();
    }
}
