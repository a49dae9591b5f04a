//! The monotonic clock of a host, which a fault may make run fast or slow.

use std::time::Duration;

use protocol::run_time::Time;

const MILLION: u64 = 1_000_000;

/// From `true_time` on, when the clock showed `shown`, it advances by `rate` ns for each million ns of true time.
#[derive(Clone, Copy)]
struct RateChange {
    true_time: Time,
    shown: Time,
    rate: u64,
}

/// Converts between true time and the readings of one host's monotonic clock.
#[derive(Default)]
pub struct MonotonicClock(Vec<RateChange>);

/// Multiplies `length` by the fraction `times / by`.
fn scale(length: Duration, times: u64, by: u64) -> Duration {
    Duration::from_nanos((length.as_nanos() * u128::from(times) / u128::from(by)) as u64)
}

impl MonotonicClock {
    pub(crate) fn set_drift(&mut self, true_time: Time, drift_ppm: i64) {
        let rate = MILLION.saturating_add_signed(drift_ppm).max(1);
        self.0.push(RateChange { true_time, shown: self.reading_at(true_time), rate });
    }

    fn last_change(&self, has_begun: impl Fn(&RateChange) -> bool) -> Option<&RateChange> {
        self.0[..self.0.partition_point(has_begun)].last()
    }

    /// What the clock shows at a true time.
    pub(crate) fn reading_at(&self, true_time: Time) -> Time {
        let change = self.last_change(|it| it.true_time <= true_time);
        change.map_or(true_time, |it| it.shown + scale(true_time - it.true_time, it.rate, MILLION))
    }

    /// How much the clock has gained by running fast between two true times. No timer in that interval expired earlier
    /// by more.
    pub(crate) fn time_gained(&self, from: Time, to: Time) -> Duration {
        self.total_drift(from, to, |rate| rate.saturating_sub(MILLION))
    }

    /// How much the clock has lost by running slow between two true times. No timer in that interval expired later by
    /// more.
    pub(crate) fn time_lost(&self, from: Time, to: Time) -> Duration {
        self.total_drift(from, to, |rate| MILLION.saturating_sub(rate))
    }

    fn total_drift(&self, from: Time, mut to: Time, ppm_at_rate: fn(u64) -> u64) -> Duration {
        let mut total_drift = Duration::ZERO;
        for change in self.0.iter().rev() {
            let lasted = to - change.true_time.max(from);
            total_drift += scale(lasted, ppm_at_rate(change.rate), MILLION);
            to = to.min(change.true_time);
        }
        total_drift
    }

    /// The true time at which the clock has advanced by `length` since `from`, if its rate does not change again.
    pub(crate) fn true_time_after(&self, from: Time, length: Duration) -> Time {
        if from == Time::NEVER { from } else { self.true_time_at(self.reading_at(from) + length) }
    }

    /// The true time at which the clock shows `shown`, if its rate does not change again.
    pub(crate) fn true_time_at(&self, shown: Time) -> Time {
        let change = self.last_change(|it| it.shown <= shown);
        change.map_or(shown, |it| it.true_time + scale(shown - it.shown, MILLION, it.rate))
    }
}
