//! When a client falls silent, and when a new one takes its place.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::Monotonic;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use runtime::Env;
use scenario::LoadOptions;

const SILENCE: Timer = Timer::of(TimerKind::Delay, "silence", "the end of the workload's idle period");

/// How often a silent client looks whether it must go on.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub struct ActivitySchedule {
    silence: u64,
    lifetime: u64,
    silent_at: Monotonic,
    replaced_at: Monotonic,
    rng: ChaCha8Rng,
}

impl ActivitySchedule {
    pub fn new(env: &Env, options: &LoadOptions) -> Self {
        let silence = options.silence;
        let lifetime = options.lifetime;
        let mut rng = env.rng("rhythm");
        let silent_at = after(env, silence, &mut rng);
        let replaced_at = after(env, lifetime, &mut rng);
        Self { silence, lifetime, silent_at, replaced_at, rng }
    }

    /// Waits for the length of a silence if one is due, or until `is_over`. Returns whether one was due.
    pub(crate) async fn keep_silence(&mut self, env: &Env, is_over: impl Fn() -> bool) -> bool {
        if self.silence == 0 || env.mono() < self.silent_at {
            return false;
        }
        let began = env.mono();
        let until = began + Duration::from_nanos(self.silence);
        while env.mono() < until && !is_over() {
            env.sleep_until(until.min(env.mono() + POLL_INTERVAL)).await;
        }
        if env.mono() >= until {
            SILENCE.ran_out(env.mono().since(began));
        }
        self.silent_at = after(env, self.silence, &mut self.rng);
        true
    }

    /// Whether it is time for a new client. If so, the life of that one begins.
    pub fn is_replaced(&mut self, env: &Env) -> bool {
        let is_due = self.lifetime > 0 && self.replaced_at <= env.mono();
        if is_due {
            self.replaced_at = after(env, self.lifetime, &mut self.rng);
        }
        is_due
    }
}

/// A time that is between a half and three halves of `mean` ahead.
fn after(env: &Env, mean: u64, rng: &mut ChaCha8Rng) -> Monotonic {
    env.mono() + Duration::from_nanos((mean / 2).saturating_add(rng.random_range(0..=mean)))
}
