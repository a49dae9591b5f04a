//! The wait between two attempts.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::Monotonic;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::wake::Wake;

pub(crate) const RETRY: Timer = Timer::of(TimerKind::Repeat, "retry.backoff.ms", "the next attempt");
const LONGEST_RETRY: Timer = Timer::of(TimerKind::Repeat, "retry.backoff.max.ms", "the next attempt");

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
        self.doubled(failures).min(self.most).mul_f64(random.random_range(0.8..1.2))
    }

    /// The end of that wait if it begins now.
    pub(crate) fn wake(&self, now: Monotonic, failures: u32, random: &mut ChaCha8Rng) -> Wake {
        let timer = if self.doubled(failures) >= self.most { &LONGEST_RETRY } else { &RETRY };
        Wake::after(now, self.after(failures, random), timer)
    }

    fn doubled(&self, failures: u32) -> Duration {
        self.first.saturating_mul(1 << failures.saturating_sub(1).min(20))
    }
}

/// Attempts that are repeated until one succeeds.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Attempts {
    failures: u32,
    /// The earliest time of the next one.
    pub(crate) not_before: Wake,
}

impl Attempts {
    /// Notes a failure: the next attempt has to wait.
    pub(crate) fn failed(&mut self, now: Monotonic, backoff: Backoff, random: &mut ChaCha8Rng) {
        self.failures += 1;
        self.not_before = backoff.wake(now, self.failures, random);
    }

    /// Notes a success.
    pub(crate) fn succeeded(&mut self) {
        *self = Self::default();
    }
}
