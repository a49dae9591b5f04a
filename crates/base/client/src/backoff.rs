//! The back-off between retries.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::Monotonic;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::wake::Wake;

pub(crate) const RETRY: Timer = Timer::of(TimerKind::Repeat, "retry.backoff.ms", "the next attempt");
const MAX_RETRY_TIMER: Timer = Timer::of(TimerKind::Repeat, "retry.backoff.max.ms", "the next attempt");

/// An exponential back-off that doubles from `initial` up to `max`, with 20 % jitter (KIP-580).
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    /// The wait after the first failure.
    pub initial: Duration,
    /// The longest wait, before jitter.
    pub max: Duration,
}

impl Backoff {
    /// The wait after `failures` failures (at least one).
    pub fn after(&self, failures: u32, random: &mut ChaCha8Rng) -> Duration {
        self.uncapped_delay(failures).min(self.max).mul_f64(random.random_range(0.8..1.2))
    }

    /// The end of a back-off that starts now.
    pub(crate) fn wake(&self, now: Monotonic, failures: u32, random: &mut ChaCha8Rng) -> Wake {
        let timer = if self.uncapped_delay(failures) >= self.max { &MAX_RETRY_TIMER } else { &RETRY };
        Wake::after(now, self.after(failures, random), timer)
    }

    fn uncapped_delay(&self, failures: u32) -> Duration {
        self.initial.saturating_mul(1 << failures.saturating_sub(1).min(20))
    }
}

/// The retry state of a request that is repeated until it succeeds.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Attempts {
    failures: u32,
    /// The end of the current back-off.
    pub(crate) not_before: Wake,
}

impl Attempts {
    /// Records a failure and starts a back-off.
    pub(crate) fn failed(&mut self, now: Monotonic, backoff: Backoff, random: &mut ChaCha8Rng) {
        self.failures += 1;
        self.not_before = backoff.wake(now, self.failures, random);
    }

    /// Resets the back-off.
    pub(crate) fn succeeded(&mut self) {
        *self = Self::default();
    }
}
