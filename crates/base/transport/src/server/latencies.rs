//! [`Latencies`]: a histogram of the times from a request's arrival to its response.

use std::time::Duration;

/// The number of latency buckets. A bucket counts the latencies between the previous bucket's [`latency_bound`] and its
/// own. The last bucket has no upper bound.
pub(crate) const LATENCY_BUCKETS: usize = 20;

/// The upper bound of a bucket; `None` for the last one. The bounds double from 64 µs to 16.8 s.
pub fn latency_bound(bucket: usize) -> Option<Duration> {
    (bucket + 1 < LATENCY_BUCKETS).then(|| Duration::from_micros(64 << bucket))
}

/// Each bucket is divided into this many equal steps, so that a quantile is off by at most a sixteenth.
const STEPS_PER_BUCKET: usize = 8;
/// The total number of steps. The last step nominally ends at 36 minutes, and also counts all longer latencies.
pub(super) const STEPS: usize = 26 * STEPS_PER_BUCKET;

/// Returns the index of the step that counts a latency of `micros`.
pub(super) fn step_index(micros: u64) -> usize {
    let doublings = (u64::BITS - (micros >> 6).leading_zeros()) as usize;
    let part = (micros >> (doublings.max(1) + 2)) as usize % STEPS_PER_BUCKET;
    (doublings * STEPS_PER_BUCKET + part).min(STEPS - 1)
}

/// The lowest latency that a step counts, in microseconds.
fn step_lower_bound(step: usize) -> u64 {
    let doublings = step / STEPS_PER_BUCKET;
    let part = (step % STEPS_PER_BUCKET) as u64;
    if doublings == 0 { part << 3 } else { (STEPS_PER_BUCKET as u64 + part) << (doublings + 2) }
}

/// A histogram of request latencies.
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

    /// The sum of all latencies.
    pub const fn sum(&self) -> Duration {
        self.sum
    }

    /// The counts of the buckets whose bounds [`latency_bound`] gives.
    pub fn buckets(&self) -> [u64; LATENCY_BUCKETS] {
        let mut buckets = [0; LATENCY_BUCKETS];
        for (step, count) in self.steps.iter().enumerate() {
            buckets[(step / STEPS_PER_BUCKET).min(LATENCY_BUCKETS - 1)] += count;
        }
        buckets
    }

    /// Returns the histogram of the requests that were counted since the snapshot `earlier`.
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
        step.map_or(Duration::ZERO, |step| {
            Duration::from_micros(step_lower_bound(step).midpoint(step_lower_bound(step + 1)))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn histogram_of(all: impl IntoIterator<Item = u64>) -> Latencies {
        let mut latencies = Latencies::default();
        for micros in all {
            latencies.steps[step_index(micros)] += 1;
        }
        latencies
    }

    #[test]
    fn each_latency_is_counted_in_the_bucket_whose_bounds_contain_it() {
        for micros in [0, 1, 63, 64, 127, 128, 1_000, 65_535, 65_536, 16_777_215, 16_777_216, u64::MAX] {
            let bucket = histogram_of([micros]).buckets().iter().position(|count| *count == 1).expect("it is counted");
            let latency = Duration::from_micros(micros);
            assert!(latency_bound(bucket).is_none_or(|bound| latency < bound), "{micros}");
            assert!(bucket == 0 || latency_bound(bucket - 1).is_some_and(|bound| latency >= bound), "{micros}");
        }
    }

    #[test]
    fn an_estimated_quantile_is_within_a_sixteenth_of_the_exact_value() {
        for unit in [1, 37, 1_000, 500_000] {
            let latencies = histogram_of((1..=1_000).map(|rank| rank * unit));
            for per_mille in [500, 750, 950, 990, 999] {
                let found = latencies.quantile(per_mille).as_micros() as u64;
                let exact = per_mille * unit;
                assert!(found.abs_diff(exact) <= exact / 16, "{found} µs for {exact} µs");
            }
        }
        assert_eq!(histogram_of([]).quantile(500), Duration::ZERO);
    }
}
