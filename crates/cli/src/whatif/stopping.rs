//! Decides when a case of `simctl whatif` needs no more seeds.
//!
//! Without `--seeds`, a case is tested after 6, 10, 14 and 20 seeds. It stops once every metric is settled:
//!
//! - Its 99.9 % confidence interval excludes zero. With four tests, chance causes that in at most 0.4 % of the metrics.
//! - Or no seed has changed it. The sign test of 20 seeds is significant only if at least 7 of them move in one
//!   direction, and the first 6 seeds miss all 7 with a probability of 4.4 %.
//! - Or its t statistic is too low to reach significance within 20 seeds. The metric is then reported as inconclusive,
//!   so stopping withholds a conclusion and never adds one.
//! - Or its whole confidence interval is below the resolution of the measurement.
//! - Or both sides have only a lower bound, which no further seed can change.
//!
//! A case that may lose records is not subject to these rules, and runs all seeds.

use report::metrics::LOSSES;

use crate::shared::answers::pairs::{Difference, MetricVerdict, critical_t, resolution};

pub const MAX_SEEDS: usize = 20;
/// The number of seeds that a case has at the end of each round.
pub const ROUNDS: [usize; 4] = [6, 10, 14, MAX_SEEDS];

/// A possible regression gets more seeds unless it is this many standard deviations short of becoming significant.
/// That gives up on about 2 % of the borderline regressions in each round.
const REGRESSION_ALLOWANCE: f64 = 2.0;

/// Whether a case with these differences after `seeds` seeds can stop.
pub fn is_decided(differences: &[Difference], seeds: usize) -> bool {
    seeds >= ROUNDS[0] && differences.iter().all(is_settled)
}

fn is_settled(difference: &Difference) -> bool {
    if difference.better + difference.worse == 0 || difference.means.iter().all(|mean| mean.is_lower_bound) {
        return true;
    }
    let Some(t) = difference.t_statistic() else { return false };
    if t > critical_t(difference.seeds) {
        return true;
    }

    // A few seeds can agree by chance, so a conclusion that rests on their agreement alone needs more of them.
    let is_unconfirmed = matches!(difference.call, MetricVerdict::Better | MetricVerdict::Worse);
    let may_lose_records = LOSSES.contains(&difference.kind.metric) && difference.worse > 0;
    if is_unconfirmed || may_lose_records {
        return false;
    }

    let resolution = resolution(&difference.kind);
    if difference.interval.is_some_and(|[from, to]| -resolution < from && to < resolution) {
        return true;
    }

    // If the statistic of all seeds is T, that of a fraction f has the mean T * sqrt(f) and the variance 1 - f.
    let fraction = difference.seeds as f64 / MAX_SEEDS as f64;
    let allowance = if difference.is_mean_worse() { REGRESSION_ALLOWANCE } else { 0.0 };
    t < critical_t(MAX_SEEDS) * fraction.sqrt() - allowance * (1.0 - fraction).sqrt()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::answers::pairs::tests::difference;

    /// The difference of a metric that was 100 before the change. Afterwards it is `value` in `changed` of `seeds`
    /// seeds, and still 100 in the others.
    fn change(key: &str, value: f64, changed: usize, seeds: usize) -> Difference {
        let mut after = vec![value; changed];
        after.resize(seeds, 100.0);
        difference(key, &[100.0], &after, 0.05)
    }

    #[test]
    fn a_possible_regression_gets_more_seeds_than_a_possible_improvement() {
        assert!(is_settled(&change("p99", 50.0, 2, 6)));
        assert!(!is_settled(&change("p99", 50.0, 3, 6)));
        assert!(!is_settled(&change("p99", 200.0, 1, 6)));
        assert!(is_settled(&change("p99", 200.0, 1, 10)));
        assert!(!is_settled(&change("lost", 200.0, 1, 14)));
        assert!(is_settled(&difference("lag", &[0.0], &[1.0, 0.0, 0.0, 0.0, 0.0, 0.0], 0.05)));
    }

    #[test]
    fn seeds_that_merely_agree_do_not_stop_a_case() {
        let scattered = difference("p99", &[100.0], &[90.0, 92.0, 10.0, 93.0, 91.0, 92.0], 0.05);
        assert_eq!(scattered.call, MetricVerdict::Better);
        assert!(!is_decided(&[scattered], 6));
        assert!(is_decided(&[change("p99", 40.0, 6, 6)], 6));
        assert!(!is_decided(&[change("p99", 40.0, 5, 5)], 5));
    }

    #[test]
    fn seven_of_twenty_seeds_are_needed_for_significance() {
        assert_eq!(change("p99", 200.0, 6, MAX_SEEDS).call, MetricVerdict::Inconclusive);
        assert_eq!(change("p99", 200.0, 7, MAX_SEEDS).call, MetricVerdict::Worse);
    }
}
