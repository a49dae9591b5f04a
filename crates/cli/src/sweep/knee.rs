//! The order of a sweep's values from easy to hard, and the value at which latency bends.

use collections::StableSort;
use report::metrics::{MetricValues, Unit};
use scenario::units;

/// With a lower p99, records that a short phase lacks are only on their way.
const WAITING_US: f64 = 500_000.0;

/// The median p99 of fewer seeds may double by chance.
const SEEDS_FOR_TAILS: usize = 5;

/// Infinite if no record was sent.
fn p99(point: &MetricValues) -> f64 {
    point.get("p99").copied().unwrap_or(f64::INFINITY)
}

fn is_overloaded(point: &MetricValues) -> bool {
    let [offered, acked] = ["offered", "throughput"].map(|key| point.get(key).copied().unwrap_or(f64::NAN));
    p99(point).is_infinite() || acked < 0.97 * offered && (p99(point) > WAITING_US || acked < 0.5 * offered)
}

/// The size of a number, a rate, a time, an amount of bytes or a percentage.
fn magnitude(value: &str) -> Option<f64> {
    let value = value.trim_matches(['"', '\'']);
    let with_unit = || units::rate(value).or(units::duration(value)).or(units::size(value)).ok();
    let plain = value.replace('_', "").parse().ok();
    plain.or_else(|| with_unit().or_else(|| units::percent(value)).map(|it| it as f64))
}

/// Whether the least of the values is clearly harder than the largest. More load is never easier.
fn is_harder(least: &MetricValues, largest: &MetricValues, seeds: usize) -> bool {
    let exceeds = |one: &MetricValues, other: &MetricValues, key: &str, factor: f64| {
        one.get(key).zip(other.get(key)).is_some_and(|(one, other)| *one > factor * other)
    };
    if is_overloaded(largest) || exceeds(largest, least, "offered", 1.2) {
        return false;
    }
    let is_slower = |key| exceeds(least, largest, key, 2.0);
    is_overloaded(least) || is_slower("p99") && (seeds >= SEEDS_FOR_TAILS || is_slower("p50"))
}

/// The indexes of the values from easy to hard, whatever order they were given in. Numbers rise, or fall if the least
/// is clearly harder than the largest. Words have no order but that of their metrics. The points are
/// the medians of so many `seeds`.
pub fn order(values: &[&str], points: &[MetricValues], seeds: usize) -> Vec<usize> {
    let mut order: Vec<usize> = (0..values.len()).collect();
    order.stable_sort_by_key(|index| values[*index]);
    let Some(magnitudes) = values.iter().map(|value| magnitude(value)).collect::<Option<Vec<f64>>>() else {
        order.stable_sort_by(|one, other| p99(&points[*one]).total_cmp(&p99(&points[*other])));
        order.stable_sort_by_key(|index| is_overloaded(&points[*index]));
        return order;
    };
    order.stable_sort_by(|one, other| magnitudes[*one].total_cmp(&magnitudes[*other]));
    let [least, largest] = [order[0], order[order.len() - 1]].map(|index| &points[index]);
    if is_harder(least, largest, seeds) {
        order.reverse();
    }
    order
}

/// Where latency bends: before the first point at which the cluster does not keep up, or p99 is twice its lowest so
/// far.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Knee {
    /// The index of the last point before the bend.
    At(usize),
    /// The first point is beyond it already.
    BeforeFirst,
    /// No point is beyond it.
    NotReached,
}

/// The knee of points in their [`order`].
pub fn knee(points: &[MetricValues]) -> Knee {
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
pub fn describe_cause(point: &MetricValues) -> String {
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
    fn neither_the_tail_of_one_seed_nor_a_light_load_turns_the_order_round() {
        let point = |[offered, p50, p99]: [f64; 3]| {
            let metrics = [("offered", offered), ("throughput", offered), ("p50", p50), ("p99", p99)];
            MetricValues::from(metrics.map(|(key, value)| (key.to_owned(), value)))
        };
        let order = |least, seeds| order(&["1", "2"], &[point(least), point([100.0, 1.0, 5.0])], seeds);
        assert_eq!(order([100.0, 1.0, 50.0], 1), [0, 1]);
        assert_eq!(order([100.0, 1.0, 50.0], 5), [1, 0]);
        assert_eq!(order([100.0, 9.0, 50.0], 1), [1, 0]);
        assert_eq!(order([10.0, 9.0, 50.0], 5), [0, 1]);
    }

    #[test]
    fn every_order_of_the_values_has_the_same_knee() {
        for (sweep, expected) in [
            ([("900/s", 5.0), ("2k/s", 4.0), ("10k/s", 50.0)], "2k/s"),
            ([("100", 50.0), ("1000", 6.0), ("10000", 5.0)], "1000"),
            ([("500us", 5.0), ("2ms", 9.0), ("1s", 900.0)], "2ms"),
            ([("hdd", 50.0), ("cloud-ssd", 8.0), ("nvme-plp", 5.0)], "cloud-ssd"),
        ] {
            for given in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
                let values = given.map(|index| sweep[index].0);
                let points = given.map(|index| MetricValues::from([("p99".to_owned(), sweep[index].1)]));
                let order = order(&values, &points, SEEDS_FOR_TAILS);
                let ordered: Vec<MetricValues> = order.iter().map(|index| points[*index].clone()).collect();
                let Knee::At(at) = knee(&ordered) else { panic!("no knee in {values:?}") };
                assert_eq!(values[order[at]], expected, "{values:?}");
            }
        }
    }
}
