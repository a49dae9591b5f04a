//! The monotonic clock of a host, which a fault may make run fast or slow.

const MILLION: u64 = 1_000_000;

/// From a moment on, the clock shows `rate` ns for a million true ones.
#[derive(Clone, Copy)]
struct Speed {
    true_ns: u64,
    shown_ns: u64,
    rate: u64,
}

#[derive(Default)]
pub struct Timers(Vec<Speed>);

fn scaled(ns: u64, times: u64, by: u64) -> u64 {
    (u128::from(ns) * u128::from(times) / u128::from(by)) as u64
}

impl Timers {
    pub fn set(&mut self, true_ns: u64, drift_ppm: i64) {
        let rate = MILLION.saturating_add_signed(drift_ppm).max(1);
        self.0.push(Speed { true_ns, shown_ns: self.shown(true_ns), rate });
    }

    fn last(&self, has_begun: impl Fn(&Speed) -> bool) -> Option<&Speed> {
        self.0[..self.0.partition_point(has_begun)].last()
    }

    /// What the clock shows at a true time.
    pub fn shown(&self, true_ns: u64) -> u64 {
        let speed = self.last(|it| it.true_ns <= true_ns);
        speed.map_or(true_ns, |it| it.shown_ns + scaled(true_ns - it.true_ns, it.rate, MILLION))
    }

    /// What it has gained between two true times while it ran fast. No timer within them was early by more.
    pub fn gained(&self, from_ns: u64, to_ns: u64) -> u64 {
        self.error(from_ns, to_ns, |rate| rate.saturating_sub(MILLION))
    }

    /// What it has lost between two true times while it ran slow. No timer within them was late by more.
    pub fn lost(&self, from_ns: u64, to_ns: u64) -> u64 {
        self.error(from_ns, to_ns, |rate| MILLION.saturating_sub(rate))
    }

    fn error(&self, from_ns: u64, mut to_ns: u64, ppm_at_rate: fn(u64) -> u64) -> u64 {
        let mut error_ns = 0;
        for speed in self.0.iter().rev() {
            let lasted_ns = to_ns.saturating_sub(speed.true_ns.max(from_ns));
            error_ns += scaled(lasted_ns, ppm_at_rate(speed.rate), MILLION);
            to_ns = to_ns.min(speed.true_ns);
        }
        error_ns
    }

    /// When it shows a time, if it keeps its present speed.
    pub fn true_time(&self, shown_ns: u64) -> u64 {
        let speed = self.last(|it| it.shown_ns <= shown_ns);
        speed.map_or(shown_ns, |it| it.true_ns.saturating_add(scaled(shown_ns - it.shown_ns, MILLION, it.rate)))
    }
}
