//! A distribution that is given by some of its quantiles.

use rand_chacha::ChaCha8Rng;

use crate::streams::below;

/// All values, in parts per million.
const ALL: u32 = 1_000_000;

/// The quantiles of the standard normal distribution from the median on.
const NORMAL: [(u32, f64); 8] = [
    (500_000, 0.0),
    (700_000, 0.524_401),
    (800_000, 0.841_621),
    (900_000, 1.281_552),
    (950_000, 1.644_854),
    (990_000, P99),
    (999_000, 3.090_232),
    (999_900, 3.719_016),
];
const P99: f64 = 2.326_348;

/// A distribution of times or sizes. Between two quantiles the logarithm of the value is interpolated, and no value
/// lies outside the first and the last one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quantiles(
    /// Shares in parts per million, and their values. Invariant: not empty, shares rise and values do not fall.
    Vec<(u32, u64)>,
);

impl Quantiles {
    /// Takes shares in parts per million with their values. `None` unless shares rise and values do not fall.
    pub fn new(points: Vec<(u32, u64)>) -> Option<Self> {
        let rises = points.is_sorted_by(|low, high| low.0 < high.0 && low.1 <= high.1);
        (rises && points.last()?.0 <= ALL).then_some(Self(points))
    }

    /// Always this value.
    pub fn fixed(value: u64) -> Self {
        Self(vec![(ALL / 2, value)])
    }

    /// A log-normal distribution without its outer ten-thousandths. `None` unless `0 < p50 <= p99`.
    pub fn lognormal(p50: u64, p99: u64) -> Option<Self> {
        let value = |z: f64| libm::round(p50 as f64 * libm::pow(p99 as f64 / p50 as f64, z / P99)) as u64;
        let low = NORMAL[1..].iter().rev().map(|(share, z)| (ALL - share, value(-z)));
        Self::new(low.chain(NORMAL.map(|(share, z)| (share, value(z)))).collect()).filter(|_| p50 > 0)
    }

    /// The shares in parts per million, and their values.
    pub fn points(&self) -> &[(u32, u64)] {
        &self.0
    }

    /// The value that so many of a million do not exceed.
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
        self.at(ALL / 2)
    }

    pub fn draw(&self, rng: &mut ChaCha8Rng) -> u64 {
        self.at(below(rng, ALL.into()) as u32)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn draws_have_the_quantiles_of_their_table() {
        let table = Quantiles::lognormal(1_600, 9_000).unwrap();
        let mut rng = crate::streams::stream(1, "table");
        let mut drawn: Vec<u64> = (0..200_000).map(|_| table.draw(&mut rng)).collect();
        drawn.sort_unstable();
        assert!(drawn[100_000].abs_diff(1_600) < 16 && drawn[198_000].abs_diff(9_000) < 200);

        let table = Quantiles::new(vec![(200_000, 10), (600_000, 1_000)]).unwrap();
        assert_eq!([0, 200_000, 400_000, ALL].map(|share| table.at(share)), [10, 10, 100, 1_000]);
        assert_eq!(Quantiles::lognormal(9, 3), None);
    }
}
