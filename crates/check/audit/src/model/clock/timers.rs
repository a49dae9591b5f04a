//! The monotonic clock of a host, which a fault may make run fast or slow.

use std::time::Duration;

use protocol::run_time::Time;

const MILLION: u64 = 1_000_000;

/// From a moment on, the clock shows `rate` ns for a million true ones.
#[derive(Clone, Copy)]
struct Speed {
    true_time: Time,
    shown: Time,
    rate: u64,
}

#[derive(Default)]
pub struct Timers(Vec<Speed>);

fn scaled(length: Duration, times: u64, by: u64) -> Duration {
    Duration::from_nanos((length.as_nanos() * u128::from(times) / u128::from(by)) as u64)
}

impl Timers {
    pub fn set(&mut self, true_time: Time, drift_ppm: i64) {
        let rate = MILLION.saturating_add_signed(drift_ppm).max(1);
        self.0.push(Speed { true_time, shown: self.shown(true_time), rate });
    }

    fn last(&self, has_begun: impl Fn(&Speed) -> bool) -> Option<&Speed> {
        self.0[..self.0.partition_point(has_begun)].last()
    }

    /// What the clock shows at a true time.
    pub fn shown(&self, true_time: Time) -> Time {
        let speed = self.last(|it| it.true_time <= true_time);
        speed.map_or(true_time, |it| it.shown + scaled(true_time - it.true_time, it.rate, MILLION))
    }

    /// What it has gained between two true times while it ran fast. No timer within them was early by more.
    pub fn gained(&self, from: Time, to: Time) -> Duration {
        self.error(from, to, |rate| rate.saturating_sub(MILLION))
    }

    /// What it has lost between two true times while it ran slow. No timer within them was late by more.
    pub fn lost(&self, from: Time, to: Time) -> Duration {
        self.error(from, to, |rate| MILLION.saturating_sub(rate))
    }

    fn error(&self, from: Time, mut to: Time, ppm_at_rate: fn(u64) -> u64) -> Duration {
        let mut error = Duration::ZERO;
        for speed in self.0.iter().rev() {
            let lasted = to - speed.true_time.max(from);
            error += scaled(lasted, ppm_at_rate(speed.rate), MILLION);
            to = to.min(speed.true_time);
        }
        error
    }

    /// When it has run for so long, if it keeps its present speed.
    pub fn after(&self, from: Time, length: Duration) -> Time {
        if from == Time::NEVER { from } else { self.true_time(self.shown(from) + length) }
    }

    /// When it shows a time, if it keeps its present speed.
    pub fn true_time(&self, shown: Time) -> Time {
        let speed = self.last(|it| it.shown <= shown);
        speed.map_or(shown, |it| it.true_time + scaled(shown - it.shown, MILLION, it.rate))
    }
}
