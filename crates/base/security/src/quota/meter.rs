//! Kafka's arithmetic of rates.

use std::collections::VecDeque;
use std::time::Duration;

use protocol::Monotonic;

/// `quota.window.num` samples of `quota.window.size.seconds`.
#[derive(Clone, Copy, Debug)]
pub struct Window {
    samples: u32,
    span: Duration,
}

impl Window {
    pub const fn new(samples: u32, span: Duration) -> Self {
        Self { samples, span }
    }

    pub const fn span(self) -> Duration {
        self.span
    }

    pub fn whole(self) -> Duration {
        self.span * self.samples
    }

    /// The least time over which a client's rate is taken.
    pub fn least(self) -> Duration {
        self.span * self.samples.saturating_sub(1).max(1)
    }
}

#[derive(Debug)]
struct Sample {
    first: Monotonic,
    last: Monotonic,
    sum: f64,
}

/// What was used lately.
#[derive(Debug, Default)]
pub struct Rate(VecDeque<Sample>);

impl Rate {
    /// A negative amount takes back what was just added.
    pub fn add(&mut self, now: Monotonic, window: Window, amount: f64) {
        self.expire(now, window);
        match self.0.back_mut().filter(|sample| now.since(sample.first) < window.span) {
            Some(sample) => {
                sample.last = now;
                sample.sum += amount;
            }
            None => self.0.push_back(Sample { first: now, last: now, sum: amount }),
        }
    }

    /// Drops old samples, and returns whether none is left.
    pub fn expire(&mut self, now: Monotonic, window: Window) -> bool {
        while self.0.front().is_some_and(|sample| now.since(sample.last) >= window.whole()) {
            self.0.pop_front();
        }
        self.0.is_empty()
    }

    /// How long a client waits until its rate is the quota. It is whole ms, so that a response can tell it.
    pub fn wait(&self, now: Monotonic, window: Window, quota: f64) -> Duration {
        let age = self.age(now);
        let missing = window.least().saturating_sub(age).div_duration_f64(window.span).ceil();
        seconds(self.time_at(quota).saturating_sub(age + window.span.mul_f64(missing)).as_secs_f64())
    }

    /// The same for replication, whose rate is taken over at least one span.
    pub fn wait_of_replicas(&mut self, now: Monotonic, window: Window, quota: f64) -> Duration {
        self.expire(now, window);
        self.time_at(quota).saturating_sub(self.age(now).max(window.span)).min(window.whole())
    }

    fn age(&self, now: Monotonic) -> Duration {
        self.0.front().map_or(Duration::ZERO, |oldest| now.since(oldest.first))
    }

    fn time_at(&self, quota: f64) -> Duration {
        seconds(self.0.iter().map(|sample| sample.sum).sum::<f64>() / quota)
    }
}

/// A time that fits into `ThrottleTimeMs`.
fn seconds(seconds: f64) -> Duration {
    Duration::from_millis(((seconds * 1e3).round() as i32).max(0).unsigned_abs().into())
}

/// The partitions that a client has created or deleted lately (KIP-599).
#[derive(Debug, Default)]
pub struct Bucket {
    used: f64,
    at: Monotonic,
}

impl Bucket {
    /// Takes an amount, and returns the time until the bucket is out of debt.
    pub fn take(&mut self, now: Monotonic, window: Window, rate: f64, amount: f64) -> Duration {
        self.used = (self.used - now.since(self.at).as_secs_f64() * rate).max(0.0) + amount;
        self.at = now;
        seconds(self.used / rate).saturating_sub(window.whole())
    }

    pub const fn last_use(&self) -> Monotonic {
        self.at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: Window = Window::new(11, Duration::from_secs(1));

    fn at(ms: u64) -> Monotonic {
        Monotonic::default() + Duration::from_millis(ms)
    }

    #[test]
    fn a_client_waits_for_what_it_has_used_beyond_its_window() {
        let mut rate = Rate::default();
        for (ms, bytes, wait_ms) in
            [(0, 14_000, 4_000), (4_500, 1_000, 4_500), (10_999, 0, 4_001), (11_000, 9_600, 100)]
        {
            rate.add(at(ms), WINDOW, bytes.into());
            assert_eq!(rate.wait(at(ms), WINDOW, 1_000.0).as_millis(), wait_ms);
        }
    }

    #[test]
    fn a_bucket_holds_one_window_and_goes_into_debt() {
        let mut bucket = Bucket::default();
        let waits =
            [(0, 22), (0, 8), (1_000, 0), (900_000, 23)].map(|(ms, n)| bucket.take(at(ms), WINDOW, 2.0, n.into()));
        assert_eq!(waits.map(|wait| wait.as_millis()), [0, 4_000, 3_000, 500]);
    }
}
