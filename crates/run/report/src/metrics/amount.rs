//! A metric that knows whether it is only a lower bound, and the statistics that keep this knowledge.

use collections::{SortedMap, StableSort};
use serde::{Deserialize, Serialize};

/// The metrics of a run, by the keys of their [`Kind`](super::Kind).
pub type Amounts = SortedMap<String, Amount>;

/// A value, or the least that it can be, because the run ended before what it measures did.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub struct Amount {
    pub value: f64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_lower_bound: bool,
}

impl From<f64> for Amount {
    fn from(value: f64) -> Self {
        Self::exact(value)
    }
}

impl From<u64> for Amount {
    fn from(count: u64) -> Self {
        Self::exact(count as f64)
    }
}

impl Amount {
    pub const fn exact(value: f64) -> Self {
        Self { value, is_lower_bound: false }
    }

    pub const fn at_least(value: f64) -> Self {
        Self { value, is_lower_bound: true }
    }

    /// Times are kept in microseconds.
    pub(crate) fn time(nanos: u64, is_lower_bound: bool) -> Self {
        Self { value: nanos as f64 / 1e3, is_lower_bound }
    }

    /// With so few digits that it reads back from JSON exactly.
    pub(crate) fn rounded(self) -> Self {
        Self { value: (self.value * 1e6).round() / 1e6, ..self }
    }

    /// The larger of both. It is a bound if either is, since even the smaller one may have any size.
    pub const fn max(self, other: Self) -> Self {
        Self { value: self.value.max(other.value), is_lower_bound: self.is_lower_bound || other.is_lower_bound }
    }

    /// `None` of no amounts.
    pub fn mean(amounts: &[Self]) -> Option<Self> {
        if amounts.is_empty() {
            return None;
        }
        let sum: f64 = amounts.iter().map(|amount| amount.value).sum();
        let is_lower_bound = amounts.iter().any(|amount| amount.is_lower_bound);
        Some(Self { value: sum / amounts.len() as f64, is_lower_bound })
    }

    /// The text that `show` makes of the value, with `> ` before a bound.
    pub fn show(self, show: impl FnOnce(f64) -> String) -> String {
        let text = show(self.value);
        if self.is_lower_bound { format!("> {text}") } else { text }
    }
}

/// Amounts in their order, for medians and percentiles.
pub struct Ranking {
    /// The values if no bound hides anything, rising.
    least: Vec<f64>,
    /// The exact values, rising. They have these ranks if each bound hides a value above them all.
    exact: Vec<f64>,
}

impl Ranking {
    pub fn of(amounts: impl IntoIterator<Item = Amount>) -> Self {
        let mut least = Vec::new();
        let mut exact = Vec::new();
        for amount in amounts {
            least.push(amount.value);
            if !amount.is_lower_bound {
                exact.push(amount.value);
            }
        }
        least.stable_sort_by(f64::total_cmp);
        exact.stable_sort_by(f64::total_cmp);
        Self { least, exact }
    }

    /// The amount with so many others below it. It is exact if no value that the bounds may hide would change it.
    pub fn at(&self, index: usize) -> Option<Amount> {
        let value = *self.least.get(index)?;
        Some(Amount { value, is_lower_bound: self.exact.get(index) != Some(&value) })
    }

    pub fn largest(&self) -> Option<Amount> {
        self.at(self.least.len().checked_sub(1)?)
    }

    /// The middle amount, or the mean of the two in the middle.
    pub fn median(&self) -> Option<Amount> {
        let count = self.least.len();
        Amount::mean(&[self.at(count.checked_sub(1)? / 2)?, self.at(count / 2)?])
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_median_is_a_bound_only_if_a_bound_could_move_it() {
        let median = |exact: &[f64], bounds: &[f64]| {
            let exact = exact.iter().copied().map(Amount::exact);
            let ranking = Ranking::of(exact.chain(bounds.iter().copied().map(Amount::at_least)));
            ranking.median().map(|median| median.show(|value| value.to_string()))
        };
        assert_eq!(median(&[1.0, 2.0], &[25.0]).unwrap(), "2");
        assert_eq!(median(&[5.0, 5.0], &[1.0]).unwrap(), "5");
        assert_eq!(median(&[5.0, 6.0], &[1.0]).unwrap(), "> 5");
        assert_eq!(median(&[1.0], &[25.0]).unwrap(), "> 13");
        assert_eq!(median(&[], &[]), None);
    }

    proptest! {
        /// Each subset of the bounds in turn hides a large value.
        #[test]
        fn a_rank_is_exact_if_and_only_if_all_hidden_values_give_it(
            drawn in prop::collection::vec((0..5_u8, any::<bool>()), 1..6)
        ) {
            let amounts: Vec<Amount> =
                drawn.iter().map(|&(value, is_lower_bound)| Amount { value: value.into(), is_lower_bound }).collect();
            let ranking = Ranking::of(amounts.iter().copied());
            let mut moves = vec![false; amounts.len()];
            for subset in 0..1_usize << amounts.len() {
                let mut truth = Vec::new();
                for (index, amount) in amounts.iter().enumerate() {
                    let is_hiding = amount.is_lower_bound && subset & (1 << index) != 0;
                    truth.push(if is_hiding { 99.0 } else { amount.value });
                }
                truth.stable_sort_by(f64::total_cmp);
                for (index, value) in truth.into_iter().enumerate() {
                    let said = ranking.at(index).unwrap().value;
                    prop_assert!(value == said || subset > 0 && value > said);
                    moves[index] |= value > said;
                }
            }
            for (index, moves) in moves.into_iter().enumerate() {
                prop_assert_eq!(ranking.at(index).unwrap().is_lower_bound, moves);
            }
        }
    }
}
