//! Finds the knee of a sweep over values: the last value before the latency rises sharply or the cluster is overloaded.

use report::metrics::{MetricValues, Unit};

/// With a p99 latency below this, a small shortfall in acknowledged records is not an overload. Those records were
/// still in flight when a short phase ended.
const WAITING_US: f64 = 500_000.0;

/// With fewer seeds than this, the median p99 latency may double by chance.
const SEEDS_FOR_TAILS: usize = 5;

/// The p99 produce latency of a point. It is infinite if the point has no latency measurement.
fn p99(point: &MetricValues) -> f64 {
    point.get("p99").copied().unwrap_or(f64::INFINITY)
}

/// Whether the cluster acknowledges clearly fewer records than the producers offer.
pub fn is_overloaded(point: &MetricValues) -> bool {
    let [offered, acked] = ["offered", "throughput"].map(|key| point.get(key).copied().unwrap_or(f64::NAN));
    p99(point).is_infinite() || acked < 0.97 * offered && (p99(point) > WAITING_US || acked < 0.5 * offered)
}

/// Whether the smallest value of a setting is clearly harder on the cluster than the largest, as with a tiny batch
/// size. A value that offers more load never counts as easier.
pub fn is_harder(least: &MetricValues, largest: &MetricValues, seeds: usize) -> bool {
    let exceeds = |one: &MetricValues, other: &MetricValues, key: &str, factor: f64| {
        one.get(key).zip(other.get(key)).is_some_and(|(one, other)| *one > factor * other)
    };
    if is_overloaded(largest) || exceeds(largest, least, "offered", 1.2) {
        return false;
    }
    let is_slower = |key| exceeds(least, largest, key, 2.0);
    is_overloaded(least) || is_slower("p99") && (seeds >= SEEDS_FOR_TAILS || is_slower("p50"))
}

/// The position of the knee. It lies before the first point at which the cluster is overloaded, or at which the p99
/// latency is more than twice its lowest value so far.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Knee {
    /// The index of the last point before the bend.
    At(usize),
    /// Even the first point is overloaded.
    BeforeFirst,
    /// No point is beyond the knee.
    NotReached,
}

/// The knee of points that are ordered from easy to hard.
pub(crate) fn knee(points: &[MetricValues]) -> Knee {
    let mut lowest = f64::INFINITY;
    for (index, point) in points.iter().enumerate() {
        lowest = lowest.min(p99(point));
        if is_overloaded(point) || p99(point) > 2.0 * lowest {
            return if index == 0 { Knee::BeforeFirst } else { Knee::At(index - 1) };
        }
    }
    Knee::NotReached
}

/// Why a point lies beyond the knee.
pub(crate) fn describe_cause(point: &MetricValues) -> String {
    if is_overloaded(point) {
        let [offered, acked] =
            ["offered", "throughput"].map(|key| Unit::PerSecond.show(point.get(key).copied().unwrap_or(0.0)));
        format!("the cluster acknowledges only {acked} of the offered {offered}")
    } else {
        format!("the p99 produce latency is {}, more than twice its best value", Unit::Micros.show(p99(point)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_noisy_seed_or_a_lighter_load_does_not_make_a_value_harder() {
        let point = |[offered, p50, p99]: [f64; 3]| {
            let metrics = [("offered", offered), ("throughput", offered), ("p50", p50), ("p99", p99)];
            MetricValues::from(metrics.map(|(key, value)| (key.to_owned(), value)))
        };
        let is_harder = |least, seeds| is_harder(&point(least), &point([100.0, 1.0, 5.0]), seeds);
        assert!(!is_harder([100.0, 1.0, 50.0], 1));
        assert!(is_harder([100.0, 1.0, 50.0], 5));
        assert!(is_harder([100.0, 9.0, 50.0], 1));
        assert!(!is_harder([10.0, 9.0, 50.0], 5));
    }
}
