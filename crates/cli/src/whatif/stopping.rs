//! Decides when a case needs no more seeds.
//!
//! Without `--seeds`, a case is tested after 8, 12, 16 and 20 seeds. It stops once every metric is settled:
//!
//! - Its 99.9 % confidence interval excludes zero. With four tests, chance causes that in at most 0.4 % of the metrics.
//! - Or too few seeds have changed it. Student's t of 20 seeds is significant only if at least 9 of them move in one
//!   direction. Such a metric has moved in none of the first 8 seeds with a probability of 0.13 %, in at most 2 of
//!   the first 12 with 0.32 %, and never in at most 4 of the first 16.
//! - Or both sides have only a lower bound, which no further seed can change.
//!
//! A data loss that only a rare seed shows has fewer chances to appear. The output says so.

use report::metrics::LOSSES;

use crate::shared::answers::pairs::{Call, Difference};

pub const MAX_SEEDS: usize = 20;
/// The number of seeds that a case has at the end of each round.
pub const ROUNDS: [usize; 4] = [8, 12, 16, MAX_SEEDS];

/// Whether a case with these differences after `seeds` seeds can stop.
pub fn is_decided(differences: &[Difference], seeds: usize) -> bool {
    let Some(extra_seeds) = seeds.checked_sub(ROUNDS[0]) else { return false };
    let max_changed = extra_seeds / 2;
    // Once a case is known to improve, only possible regressions are worth more seeds.
    let has_improved = differences.iter().any(|it| it.call == Call::Better && is_significant(it));

    differences.iter().all(|it| {
        if is_significant(it) || it.means.iter().all(|mean| mean.is_lower_bound) {
            return true;
        }
        let max_worse = if LOSSES.contains(&it.kind.metric) { 0 } else { max_changed };
        it.worse <= max_worse && (has_improved || it.better <= max_changed)
    })
}

fn is_significant(difference: &Difference) -> bool {
    matches!(difference.call, Call::Better | Call::Worse)
        && difference.interval.is_some_and(|[from, to]| from > 0.0 || to < 0.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::answers::pairs::tests::difference;

    /// A metric that was 100, and has this value in `changed` of `seeds` seeds.
    fn change(key: &str, value: f64, changed: usize, seeds: usize) -> Difference {
        let mut after = vec![value; changed];
        after.resize(seeds, 100.0);
        difference(key, &[100.0], &after, 0.05)
    }

    #[test]
    fn a_possible_regression_keeps_a_case_running() {
        let is_decided_with = |other: Difference| {
            let seeds = other.seeds;
            is_decided(&[change("outage", 40.0, seeds, seeds), other], seeds)
        };
        assert!(is_decided_with(change("p99", 50.0, 3, 8)));
        assert!(!is_decided_with(change("p99", 200.0, 1, 8)));
        assert!(is_decided_with(change("p99", 200.0, 2, 12)));
        assert!(!is_decided_with(change("lost", 200.0, 1, 16)));
        assert!(!is_decided(&[change("p99", 50.0, 3, 8)], 8));
    }

    #[test]
    fn nine_of_twenty_seeds_are_needed_for_significance() {
        assert!(!is_significant(&change("p99", 200.0, 8, MAX_SEEDS)));
        assert!(is_significant(&change("p99", 200.0, 9, MAX_SEEDS)));
    }
}
