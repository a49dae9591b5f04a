//! Divides latencies into the buckets of a histogram, ten for each power of ten.

use serde::{Deserialize, Serialize};

/// The upper edges of the buckets from 10 µs to 100 µs, in tenths of a µs. Each further decade has the same pattern.
const EDGES: [u64; 10] = [100, 125, 160, 200, 250, 320, 400, 500, 630, 800];

/// The records with a latency above `above_us` and at most `up_to_us`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Bucket {
    pub above_us: u64,
    pub up_to_us: u64,
    pub records: u64,
}

/// Returns the non-empty buckets of a distribution of `records` latencies, none of which is below `least_us`.
/// `above` counts the latencies above a time in µs.
pub(super) fn buckets(records: u64, least_us: u64, above: impl Fn(u64) -> u64) -> Vec<Bucket> {
    let mut buckets = Vec::new();
    let mut left = records;
    let mut above_us = 0;
    let mut power: u64 = 1;
    while left > 0 {
        for edge in EDGES {
            let up_to_us = edge.checked_mul(power).map_or(u64::MAX, |tenths| tenths / 10);
            let slower = if left == 0 || up_to_us < least_us { left } else { above(up_to_us) };
            if slower < left {
                buckets.push(Bucket { above_us, up_to_us, records: left - slower });
            }
            left = slower;
            above_us = up_to_us;
        }
        power = power.saturating_mul(10);
    }
    buckets
}

/// Returns the non-empty buckets of an HDR histogram.
pub(super) fn of_counts(histogram: &history::counts::Histogram) -> Vec<Bucket> {
    // Most entries of an HDR histogram are empty, so it is scanned only once.
    let counts = histogram.counts();
    let above = |micros| counts.iter().filter(|(value, _)| *value > micros).map(|(_, count)| count).sum();
    buckets(histogram.samples(), histogram.quantile_us(0.0), above)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(latencies: &[u64]) -> Vec<Bucket> {
        buckets(latencies.len() as u64, 0, |micros| latencies.iter().filter(|it| **it > micros).count() as u64)
    }

    #[test]
    fn each_record_is_in_the_bucket_of_its_latency() {
        let expected = [
            Bucket { above_us: 0, up_to_us: 10, records: 1 },
            Bucket { above_us: 800, up_to_us: 1_000, records: 2 },
            Bucket { above_us: 1_000, up_to_us: 1_250, records: 1 },
            Bucket { above_us: 2_500_000, up_to_us: 3_200_000, records: 1 },
        ];
        assert_eq!(of(&[1, 801, 1_000, 1_001, 3_000_000]), expected);
        assert_eq!(of(&[]), []);
        assert_eq!(of(&[u64::MAX])[0].up_to_us, u64::MAX);
    }
}
