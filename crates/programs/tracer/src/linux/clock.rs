//! The clocks of a job, which may be wrong. This is a pure state machine.

use std::time::Duration;

use crate::interface::ClockError;

const MILLION: i128 = 1_000_000;

/// How far a job's clocks are ahead of the true ones. Within one turn they run at the true rate.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Offsets {
    pub monotonic_ns: i64,
    pub date_ns: i64,
}

#[derive(Clone, Copy, Default)]
pub struct JobClock {
    error: ClockError,
    /// When the error was set.
    since: Duration,
    monotonic_ahead_ns: i64,
    /// The highest value that the monotonic clock has shown, counted from the tracer's start.
    last_reading_ns: i64,
}

impl JobClock {
    /// The monotonic clock does not jump.
    pub fn set(&mut self, now: Duration, error: ClockError) {
        self.monotonic_ahead_ns = self.offsets(now).monotonic_ns;
        self.error = error;
        self.since = now;
    }

    /// Both clocks stay at their rates, and the monotonic one leaps forward.
    pub const fn skip(&mut self, length: Duration) {
        self.monotonic_ahead_ns += length.as_nanos() as i64;
    }

    pub fn offsets(&self, now: Duration) -> Offsets {
        let elapsed_ns = (now - self.since).as_nanos() as i64;
        let drift_ns = (i128::from(elapsed_ns) * i128::from(self.error.drift_ppm) / MILLION) as i64;
        // A slow clock must not fall behind what it showed at the end of the previous turn.
        let monotonic_ns = (self.monotonic_ahead_ns + drift_ns).max(self.last_reading_ns - now.as_nanos() as i64);
        let date_ns = self.error.date_ahead_ns + if self.error.is_date_frozen { -elapsed_ns } else { drift_ns };
        Offsets { monotonic_ns, date_ns }
    }

    pub(crate) const fn end_turn(&mut self, now: Duration, offsets: Offsets) {
        self.last_reading_ns = now.as_nanos() as i64 + offsets.monotonic_ns;
    }

    /// The true time in which the job's clocks advance by `length`.
    pub fn true_length(&self, length: Duration) -> Duration {
        if self.error.drift_ppm == 0 {
            return length;
        }
        let rate = (MILLION + i128::from(self.error.drift_ppm)).max(1) as u128;
        Duration::from_nanos(u64::try_from((length.as_nanos() * MILLION as u128).div_ceil(rate)).unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_monotonic_clock_never_goes_back() {
        let mut clock = JobClock::default();
        clock.set(Duration::ZERO, ClockError { drift_ppm: -500_000, ..ClockError::default() });
        let at = Duration::from_nanos;
        let first = clock.offsets(at(1_000));
        assert_eq!(first, Offsets { monotonic_ns: -500, date_ns: -500 });

        clock.end_turn(at(1_200), first);
        assert_eq!(clock.offsets(at(1_200)).monotonic_ns, -500);
        assert_eq!(clock.offsets(at(2_000)).monotonic_ns, -1_000);
        assert_eq!(clock.true_length(at(100)), at(200));
    }
}
