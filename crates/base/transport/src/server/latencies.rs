//! [`Latencies`]: a histogram of the times from a request's arrival to its response.

use std::time::Duration;

/// The number of latency buckets. Each counts the latencies below its [`latency_bound`], and the last one all others.
pub const LATENCY_BUCKETS: usize = 20;

/// The upper bound of a bucket; `None` for the last one. The bounds double from 64 µs to 16.8 s.
pub fn latency_bound(bucket: usize) -> Option<Duration> {
    (bucket + 1 < LATENCY_BUCKETS).then(|| Duration::from_micros(64 << bucket))
}

/// Each doubling is counted in so many equal steps, so that a quantile is off by a sixteenth at most.
const PARTS: usize = 8;
/// The number of steps. The last one ends at 36 minutes, and has all longer latencies too.
pub(super) const STEPS: usize = 26 * PARTS;

/// The step that counts a latency.
pub(super) fn step(micros: u64) -> usize {
    let doublings = (u64::BITS - (micros >> 6).leading_zeros()) as usize;
    let part = (micros >> (doublings.max(1) + 2)) as usize % PARTS;
    (doublings * PARTS + part).min(STEPS - 1)
}

/// The least latency of a step in microseconds.
fn begin(step: usize) -> u64 {
    let doublings = step / PARTS;
    let part = (step % PARTS) as u64;
    if doublings == 0 { part << 3 } else { (PARTS as u64 + part) << (doublings + 2) }
}

/// The latencies of some requests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Latencies {
    pub(super) steps: [u64; STEPS],
    pub(super) sum: Duration,
}

impl Default for Latencies {
    fn default() -> Self {
        Self { steps: [0; STEPS], sum: Duration::ZERO }
    }
}

impl Latencies {
    /// The number of requests.
    pub fn count(&self) -> u64 {
        self.steps.iter().sum()
    }

    /// The sum of their latencies.
    pub const fn sum(&self) -> Duration {
        self.sum
    }

    /// The counts of the buckets whose bounds [`latency_bound`] gives.
    pub fn buckets(&self) -> [u64; LATENCY_BUCKETS] {
        let mut buckets = [0; LATENCY_BUCKETS];
        for (step, count) in self.steps.iter().enumerate() {
            buckets[(step / PARTS).min(LATENCY_BUCKETS - 1)] += count;
        }
        buckets
    }

    /// The latencies that were added after `earlier`.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        let steps = std::array::from_fn(|step| self.steps[step].saturating_sub(earlier.steps[step]));
        Self { steps, sum: self.sum.saturating_sub(earlier.sum) }
    }

    /// The latency that `per_mille` thousandths of the requests did not exceed; zero without requests.
    pub fn quantile(&self, per_mille: u64) -> Duration {
        let rank = (self.count() * per_mille).div_ceil(1_000).max(1);
        let mut below = 0;
        let step = self.steps.iter().position(|count| {
            below += count;
            below >= rank
        });
        step.map_or(Duration::ZERO, |step| Duration::from_micros(begin(step).midpoint(begin(step + 1))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(all: impl IntoIterator<Item = u64>) -> Latencies {
        let mut latencies = Latencies::default();
        for micros in all {
            latencies.steps[step(micros)] += 1;
        }
        latencies
    }

    #[test]
    fn each_latency_is_counted_in_its_bucket() {
        for micros in [0, 1, 63, 64, 127, 128, 1_000, 65_535, 65_536, 16_777_215, 16_777_216, u64::MAX] {
            let bucket = of([micros]).buckets().iter().position(|count| *count == 1).expect("it is counted");
            let took = Duration::from_micros(micros);
            assert!(latency_bound(bucket).is_none_or(|bound| took < bound), "{micros}");
            assert!(bucket == 0 || latency_bound(bucket - 1).is_some_and(|bound| took >= bound), "{micros}");
        }
    }

    #[test]
    fn a_quantile_is_within_a_sixteenth_of_the_true_one() {
        for unit in [1, 37, 1_000, 500_000] {
            let latencies = of((1..=1_000).map(|rank| rank * unit));
            for per_mille in [500, 750, 950, 990, 999] {
                let found = latencies.quantile(per_mille).as_micros() as u64;
                let exact = per_mille * unit;
                assert!(found.abs_diff(exact) <= exact / 16, "{found} µs for {exact} µs");
            }
        }
        assert_eq!(of([]).quantile(500), Duration::ZERO);
    }
}
