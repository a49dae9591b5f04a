//! What a number of finds in a number of independent seeds says about the share of seeds that find a bug.

/// The probability of at most `finds` finds in `seeds` seeds, if each finds with probability `rate`.
fn at_most(finds: usize, seeds: usize, rate: f64) -> f64 {
    let mut ln_term = seeds as f64 * (-rate).ln_1p();
    let mut sum = 0.0;
    for k in 0..=finds {
        sum += ln_term.exp();
        ln_term += ((seeds - k) as f64 / (k + 1) as f64 * rate / (1.0 - rate)).ln();
    }
    sum
}

/// The rate at which at most `finds` finds have this probability.
fn rate_at(finds: usize, seeds: usize, probability: f64) -> f64 {
    let mut low = 0.0;
    let mut high = 1.0;
    for _ in 0..45 {
        let middle = f64::midpoint(low, high);
        if at_most(finds, seeds, middle) > probability { low = middle } else { high = middle }
    }
    high
}

/// The Clopper-Pearson interval of the rate, with a confidence of 95 %.
pub fn interval(finds: usize, seeds: usize) -> (f64, f64) {
    let low = if finds == 0 { 0.0 } else { rate_at(finds - 1, seeds, 0.975) };
    (low, if finds == seeds { 1.0 } else { rate_at(finds, seeds, 0.025) })
}

/// The number of seeds that find a bug of this rate with this probability; `None` if the rate is 0.
pub fn seeds_to_find(rate: f64, probability: f64) -> Option<u64> {
    (rate > 0.0).then(|| (((-probability).ln_1p() / (-rate).ln_1p() - 1e-9).ceil() as u64).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_are_those_of_the_tables() {
        for (finds, seeds, low, high) in [(0, 10, 0.0, 0.3085), (10, 100, 0.0490, 0.1762), (10, 10, 0.6915, 1.0)] {
            let got = interval(finds, seeds);
            assert!((got.0 - low).abs() < 1e-4 && (got.1 - high).abs() < 1e-4, "{finds} of {seeds}: {got:?}");
        }
    }

    #[test]
    fn seeds_to_find_are_geometric() {
        assert_eq!([0.0, 0.01, 0.5, 1.0].map(|rate| seeds_to_find(rate, 0.5)), [None, Some(69), Some(1), Some(1)]);
    }
}
