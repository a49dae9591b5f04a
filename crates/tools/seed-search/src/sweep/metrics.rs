//! Statistics over many runs: the median, the 99 % percentile, and the worst value with its seed.

use report::metrics::{Amount, Ranking};
use serde_json::{Value, json};

/// The values of one metric, each with its seed.
#[derive(Clone, Debug, Default)]
pub struct MetricSamples {
    values: Vec<Sample>,
}

/// The value of one run.
#[derive(Clone, Copy, Debug)]
struct Sample {
    amount: Amount,
    seed: u64,
}

/// The statistics of one metric.
#[derive(Clone, PartialEq, Debug)]
pub struct Spread {
    /// Half of the values are better.
    pub median: Amount,
    /// 99 % of the values are better.
    pub p99: Amount,
    /// The worst value.
    pub worst: Amount,
    /// The seed of the worst value, or the smallest of these seeds.
    pub seed: u64,
    /// The runs that have the metric.
    pub runs: usize,
    /// Those of them in which it is only a lower bound.
    pub bounded_runs: usize,
    /// The percentiles from 1 to 100, the smallest first.
    pub percentiles: Vec<Amount>,
}

impl MetricSamples {
    /// Adds the value of a run, if there is one.
    pub fn add(&mut self, amount: Option<Amount>, seed: u64) {
        self.values.extend(amount.map(|amount| Sample { amount, seed }));
    }

    /// The statistics; `None` if there are no values.
    pub fn spread(&self, less_is_worse: bool) -> Option<Spread> {
        let worst = self.values.iter().max_by(|one, two| {
            let order = one.amount.value.total_cmp(&two.amount.value);
            let order = order.then(one.amount.is_lower_bound.cmp(&two.amount.is_lower_bound));
            let order = if less_is_worse { order.reverse() } else { order };
            order.then(two.seed.cmp(&one.seed))
        })?;
        let runs = self.values.len();
        let ranking = Ranking::of(self.values.iter().map(|sample| sample.amount));
        // The smallest rank that covers the percentage.
        let rank = |percent: usize| (runs * percent).div_ceil(100);
        let from_best = |percent| ranking.at(if less_is_worse { runs - rank(percent) } else { rank(percent) - 1 });
        Some(Spread {
            median: from_best(50)?,
            p99: from_best(99)?,
            worst: from_best(100)?,
            seed: worst.seed,
            runs,
            bounded_runs: self.values.iter().filter(|sample| sample.amount.is_lower_bound).count(),
            percentiles: (1..=100).filter_map(|percent| ranking.at(rank(percent) - 1)).collect(),
        })
    }
}

impl Spread {
    /// `lower_bounds` names the statistics that are no more than that.
    pub fn json(&self) -> Value {
        let mut json = json!({ "seed": self.seed, "runs": self.runs, "bounded_runs": self.bounded_runs });
        let mut lower_bounds = Vec::new();
        for (name, amount) in [("median", self.median), ("p99", self.p99), ("worst", self.worst)] {
            json[name] = amount.value.into();
            if amount.is_lower_bound {
                lower_bounds.push(name);
            }
        }
        json["lower_bounds"] = lower_bounds.into();
        json
    }

    /// The same with `percentiles`, and the percentages at which they are lower bounds.
    pub(crate) fn json_with_percentiles(&self) -> Value {
        let mut json = self.json();
        json["percentiles"] = self.percentiles.iter().map(|amount| amount.value).collect();
        let bounded = (1..=100).zip(&self.percentiles).filter(|(_, amount)| amount.is_lower_bound);
        json["bounded_percentiles"] = bounded.map(|(percent, _)| Value::from(percent)).collect();
        json
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_value_has_its_seed() {
        let mut metric = MetricSamples::default();
        for seed in 1..=100 {
            metric.add(Some(Amount::exact(seed as f64)), seed);
        }
        metric.add(None, 7);
        for (less_is_worse, expected) in [(false, [50.0, 99.0, 100.0]), (true, [51.0, 2.0, 1.0])] {
            let Spread { median, p99, worst, seed, runs, .. } = metric.spread(less_is_worse).unwrap();
            assert_eq!([median, p99, worst], expected.map(Amount::exact));
            assert_eq!((seed, runs), (expected[2] as u64, 100));
        }
        assert_eq!(MetricSamples::default().spread(true), None);
    }
}
