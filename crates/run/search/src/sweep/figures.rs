//! Statistics over many runs: the median, the 99 % percentile, and the worst value with its seed.

/// The values of one figure, each with its seed.
#[derive(Clone, Debug, Default)]
pub struct Figure {
    values: Vec<Sample>,
}

/// The value of one run.
#[derive(Clone, Copy, Debug)]
struct Sample {
    value: f64,
    seed: u64,
}

/// The statistics of one figure.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Spread {
    /// Half of the values are better.
    pub median: f64,
    /// 99 % of the values are better.
    pub p99: f64,
    /// The worst value.
    pub worst: f64,
    /// The seed of the worst value, or the smallest of these seeds.
    pub seed: u64,
}

impl Figure {
    /// Adds the value of a run, if there is one.
    pub fn add(&mut self, value: Option<f64>, seed: u64) {
        self.values.extend(value.map(|value| Sample { value, seed }));
    }

    /// The values from the best to the worst.
    fn sorted(&self, less_is_worse: bool) -> Vec<Sample> {
        let mut values = self.values.clone();
        values.sort_by(|one, two| {
            let order = one.value.total_cmp(&two.value);
            let order = if less_is_worse { order.reverse() } else { order };
            order.then(two.seed.cmp(&one.seed))
        });
        values
    }

    /// The statistics; `None` if there are no values.
    pub fn spread(&self, less_is_worse: bool) -> Option<Spread> {
        let values = self.sorted(less_is_worse);
        let Sample { value: worst, seed } = *values.last()?;
        Some(Spread { median: percentile(&values, 50)?, p99: percentile(&values, 99)?, worst, seed })
    }

    /// The percentiles from 1 to 100, the smallest first.
    pub fn percentiles(&self) -> Vec<f64> {
        let values = self.sorted(false);
        (1..=100).filter_map(|percent| percentile(&values, percent)).collect()
    }
}

/// The value of the smallest rank that covers the percentage.
fn percentile(sorted: &[Sample], percent: usize) -> Option<f64> {
    let rank = (sorted.len() * percent).div_ceil(100);
    Some(sorted.get(rank.checked_sub(1)?)?.value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_value_has_its_seed() {
        let mut figure = Figure::default();
        for seed in 1..=100 {
            figure.add(Some(seed as f64), seed);
        }
        figure.add(None, 7);
        assert_eq!(figure.spread(false), Some(Spread { median: 50.0, p99: 99.0, worst: 100.0, seed: 100 }));
        assert_eq!(figure.spread(true), Some(Spread { median: 51.0, p99: 2.0, worst: 1.0, seed: 1 }));
        assert_eq!(Figure::default().spread(true), None);
    }
}
