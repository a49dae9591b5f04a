//! A distribution that is given by some of its quantiles.

use rand_chacha::ChaCha8Rng;

use crate::streams::below;

/// A share of 100 %.
const ALL_PPM: u32 = 1_000_000;

/// The 99th percentile of the standard normal distribution.
const P99: f64 = 2.326_348;
/// The number of points in a log-normal table from the median to the p99, and from the median to either end. Fewer
/// points would raise the mean.
const STEPS_TO_P99: f64 = 16.0;
const STEPS_TO_END: i32 = 26;

/// A distribution of times or sizes. Between two quantiles the logarithm of the value is interpolated, and no value
/// lies outside the first and the last one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quantiles(
    /// Shares in parts per million, and their values. Invariant: not empty, the shares increase, and the values do not
    /// decrease.
    Vec<(u32, u64)>,
);

impl Quantiles {
    /// Creates a distribution from shares in parts per million and their values. Returns `None` unless the shares
    /// increase and the values do not decrease.
    pub fn new(points: Vec<(u32, u64)>) -> Option<Self> {
        let rises = points.is_sorted_by(|low, high| low.0 < high.0 && low.1 <= high.1);
        (rises && points.last()?.0 <= ALL_PPM).then_some(Self(points))
    }

    /// A distribution that always has this value.
    pub fn fixed(value: u64) -> Self {
        Self(vec![(ALL_PPM / 2, value)])
    }

    /// A log-normal distribution without its outer ten-thousandths. `None` unless `0 < p50 <= p99`.
    pub fn lognormal(p50: u64, p99: u64) -> Option<Self> {
        let point = |step: i32| {
            let part = f64::from(step) / STEPS_TO_P99;
            let share = libm::erfc(-part * P99 / std::f64::consts::SQRT_2) / 2.0;
            let value = p50 as f64 * libm::pow(p99 as f64 / p50 as f64, part);
            (libm::round(share * f64::from(ALL_PPM)) as u32, libm::round(value) as u64)
        };
        if p50 == 0 {
            return None;
        }
        Self::new((-STEPS_TO_END..=STEPS_TO_END).map(point).collect())
    }

    /// The shares in parts per million, and their values.
    pub fn points(&self) -> &[(u32, u64)] {
        &self.0
    }

    /// The quantile at `share` parts per million.
    pub fn at(&self, share: u32) -> u64 {
        let above = self.0.partition_point(|(known, _)| *known <= share);
        let (from, low) = self.0[above.saturating_sub(1)];
        let (to, high) = self.0[above.min(self.0.len() - 1)];
        if low == high || share == from {
            return low;
        }
        let low = low.max(1) as f64;
        let part = f64::from(share - from) / f64::from(to - from);
        libm::round(low * libm::pow(high as f64 / low, part)) as u64
    }

    pub fn median(&self) -> u64 {
        self.at(ALL_PPM / 2)
    }

    /// Estimates the mean from the midpoints of `slices` equal slices. `slices` must divide a million.
    pub fn mean(&self, slices: u32) -> f64 {
        let width = ALL_PPM / slices;
        let sum: f64 = (0..slices).map(|slice| self.at(slice * width + width / 2) as f64).sum();
        sum / f64::from(slices)
    }

    pub fn draw(&self, rng: &mut ChaCha8Rng) -> u64 {
        self.at(below(rng, ALL_PPM.into()) as u32)
    }
}

#[cfg(test)]
mod tests {
    use collections::StableSort;

    use super::*;

    #[test]
    fn random_draws_and_interpolation_match_the_quantiles_of_the_table() {
        let table = Quantiles::lognormal(1_600, 9_000).unwrap();
        let mut rng = crate::streams::stream(1, "table");
        let mut drawn: Vec<u64> = (0..200_000).map(|_| table.draw(&mut rng)).collect();
        drawn.stable_sort();
        assert!(drawn[100_000].abs_diff(1_600) < 16 && drawn[198_000].abs_diff(9_000) < 200);

        let table = Quantiles::new(vec![(200_000, 10), (600_000, 1_000)]).unwrap();
        assert_eq!([0, 200_000, 400_000, ALL_PPM].map(|share| table.at(share)), [10, 10, 100, 1_000]);
        assert_eq!(Quantiles::lognormal(9, 3), None);
    }

    #[test]
    fn lognormal_table_has_the_requested_percentiles_and_the_theoretical_mean() {
        let p50 = 1_000_000;
        for (times, allowed) in [(1, 0.0), (2, 0.001), (10, 0.005), (40, 0.01)] {
            let table = Quantiles::lognormal(p50, times * p50).unwrap();
            assert_eq!((table.median(), table.at(990_000)), (p50, times * p50));
            let sigma = libm::log(times as f64) / P99;
            let expected = p50 as f64 * libm::exp(sigma * sigma / 2.0);
            let mean =
                (5..ALL_PPM).step_by(10).map(|share| table.at(share)).sum::<u64>() as f64 / f64::from(ALL_PPM / 10);
            assert!((mean / expected - 1.0).abs() <= allowed, "{times}: {mean} instead of {expected}");
        }
    }
}
