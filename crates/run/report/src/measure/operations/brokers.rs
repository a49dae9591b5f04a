//! Samples of each broker, such as its log size, connections and producer ids.
//!
//! Every metric with the scope `Broker` is sampled. The reports get their tables, CSV columns and charts from
//! [`sampled_metrics`], so such a metric needs only its row in the metric table and a value in each `BrokerSample`.

use std::ops::Range;
use std::time::Duration;

use collections::SortedMap;
use protocol::run_time::Time;
use scenario::metric::{Aggregation, Quantity, ScopeKind};
use scenario::{Index, Load, Metric, Scenario};
use serde::{Deserialize, Serialize};

use crate::measure::scale::Scale;

/// Samples get rarer in a long run, so that their number grows with the logarithm of its length.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// The interval between samples is this fraction of the elapsed time: 1/100.
const INTERVALS_SO_FAR: u32 = 100;

/// A smaller increase is not reported as growth.
const MIN_GROWTH: u64 = 10;

/// A client may use one connection each for bootstrapping, for its records and for two coordinators.
const CONNECTIONS_PER_HOST: f64 = 4.0;

/// The metrics that a [`BrokerSample`] can have, in the order of reports.
pub(crate) fn sampled_metrics() -> Vec<Metric> {
    Metric::all().into_iter().filter(|metric| metric.spec().scopes.contains(&ScopeKind::Broker)).collect()
}

/// The key of a sampled metric in `result.json`, and its column in CSV files, such as `disk_usage_bytes`.
pub(crate) fn sample_key(metric: Metric) -> String {
    let unit = match metric.spec().quantity {
        Quantity::Size => "_bytes",
        Quantity::Time => "_us",
        Quantity::Share => "_percent",
        _ => "",
    };
    metric.name().replace('-', "_") + unit
}

/// The values of one broker at one time. A metric that was not measured is absent.
///
/// A metric that is aggregated by `Max` has its current value. One that is aggregated by `Sum` has its increase since
/// the previous sample. If a simulated broker stands for several real ones, a `Max` is that of one real broker, and a
/// `Sum` that of all of them.
pub type BrokerSample = Vec<(Metric, u64)>;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct BrokerUsage {
    /// The time of each sample.
    pub at_ns: Vec<u64>,
    /// By broker and [`sample_key`], the value at each of those times. A list may end early.
    values: SortedMap<String, SortedMap<String, Vec<Option<u64>>>>,
    /// Whether the producer ids are undercounted: in a scaled run, fewer short-lived producers reach each partition.
    pub has_too_few_producers: bool,
}

/// A gauge that was still rising when the producers stopped.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Growth {
    /// The [`sample_key`] of the metric.
    gauge: String,
    /// The broker on which the gauge rose fastest.
    pub broker: String,
    pub last_value: u64,
    pub per_hour: u64,
}

impl Growth {
    pub fn is_of(&self, metric: Metric) -> bool {
        self.gauge == sample_key(metric)
    }
}

impl BrokerUsage {
    /// The least time between a sample at `now` and the next one.
    pub fn interval(now: Time) -> Duration {
        MIN_INTERVAL.max(now.since(Time::ZERO) / INTERVALS_SO_FAR)
    }

    pub fn add(&mut self, at: Time, samples: Vec<(String, BrokerSample)>) {
        for (broker, sample) in samples {
            let of_broker = self.values.entry(broker).or_default();
            for (metric, value) in sample {
                let values = of_broker.entry(sample_key(metric)).or_default();
                values.resize(self.at_ns.len(), None);
                values.push(Some(value));
            }
        }
        self.at_ns.push(at.0);
    }

    /// Lets `change` replace the values of a metric. It gets the broker and the time of a sample.
    pub(crate) fn restate(&mut self, metric: Metric, change: impl Fn(&str, u64) -> Option<u64>) {
        for (broker, of_broker) in &mut self.values {
            for (value, at_ns) in of_broker.get_mut(&sample_key(metric)).into_iter().flatten().zip(&self.at_ns) {
                *value = value.map(|value| change(broker, *at_ns).unwrap_or(value));
            }
        }
    }

    /// The mean of a broker's samples within a time. Each sample covers the time since the one before it.
    pub(crate) fn mean(&self, broker: &str, metric: Metric, time: &Range<u64>) -> Option<u64> {
        let mut sum = 0;
        let mut covered_to = time.start;
        for (at_ns, value) in self.series(Some(broker), metric) {
            if covered_to < at_ns && at_ns <= time.end {
                sum += value * (at_ns - covered_to);
                covered_to = at_ns;
            }
        }
        let length_ns = covered_to - time.start;
        (sum + length_ns / 2).checked_div(length_ns)
    }

    /// The names of the brokers, in numeric order: b2 comes before b10.
    pub fn names(&self) -> Vec<&str> {
        let mut names = Vec::from_iter(self.values.keys().map(String::as_str));
        names.sort_by_cached_key(|name| name.len());
        names
    }

    /// The value at each time of [`Self::at_ns`]: that of one broker, or else the highest of all brokers.
    pub(crate) fn column(&self, broker: Option<&str>, metric: Metric) -> Vec<Option<u64>> {
        let key = sample_key(metric);
        let mut column = vec![None; self.at_ns.len()];
        for (_, of_broker) in self.values.iter().filter(|(name, _)| broker.is_none_or(|broker| broker == *name)) {
            for (highest, value) in column.iter_mut().zip(of_broker.get(&key).into_iter().flatten()) {
                *highest = (*highest).max(*value);
            }
        }
        column
    }

    /// The (time, value) pairs of [`Self::column`], without the times that have no value.
    pub fn series(&self, broker: Option<&str>, metric: Metric) -> Vec<(u64, u64)> {
        self.at_ns.iter().zip(self.column(broker, metric)).filter_map(|(at_ns, value)| Some((*at_ns, value?))).collect()
    }

    /// A broker's peak or total, as the metric is aggregated, over the samples at the selected times.
    pub(crate) fn aggregate(&self, broker: &str, metric: Metric, is_selected: &dyn Fn(u64) -> bool) -> Option<u64> {
        let selected = self.series(Some(broker), metric).into_iter().filter(|(at_ns, _)| is_selected(*at_ns));
        let values = selected.map(|(_, value)| value);
        if metric.spec().aggregation == Aggregation::Sum { values.reduce(u64::saturating_add) } else { values.max() }
    }

    /// Finds the gauges that rose steadily up to `until_ns`, beyond what long-lived clients can cause.
    pub(super) fn find_growth(&self, scenario: &Scenario, scale: &Scale, until_ns: u64) -> Vec<Growth> {
        let mut found = Vec::new();
        for (gauge, expected) in expected_limits(scenario, scale) {
            let mut rising = Vec::new();
            for broker in self.names() {
                let mut series = self.series(Some(broker), gauge);
                series.retain(|(at_ns, _)| *at_ns <= until_ns);
                if let (Some(per_hour), Some(&(_, last_value))) = (steady_growth(&series), series.last())
                    && last_value as f64 > expected
                {
                    rising.push(Growth { gauge: sample_key(gauge), broker: broker.to_owned(), last_value, per_hour });
                }
            }
            found.extend(rising.into_iter().max_by_key(|growth| growth.per_hour));
        }
        found
    }
}

/// Below these values, growth may only mean that the clients have not yet reached every broker and partition.
fn expected_limits(scenario: &Scenario, scale: &Scale) -> [(Metric, f64); 2] {
    let clients = |load: &Load| f64::from(load.clients) * scale.clients_of(&load.name.value);
    let instances: f64 = scenario.programs.iter().map(|program| f64::from(program.instances)).sum();
    let hosts = scenario.loads.iter().map(clients).sum::<f64>() + instances + scenario.cluster.hosts().len() as f64;

    let mut producer_ids = 0.0;
    if !scenario.loads.iter().any(|load| load.written().is_some() && load.options.lifetime > 0) {
        let index = Index::of(scenario);
        for topic in &scenario.topics {
            let producers = index.writers_of(&topic.name.value).iter().copied().map(clients).sum::<f64>() + instances;
            producer_ids += producers * f64::from(topic.partitions) * scale.partitions_of(&topic.name.value);
        }
    }
    [(Metric::ProducerIds, producer_ids), (Metric::Connections, hosts * CONNECTIONS_PER_HOST)]
}

/// The increase per hour in the second half of a series of (time, value) pairs. `None` unless the series rises in each
/// third of that half, and does not level off in the last third.
fn steady_growth(series: &[(u64, u64)]) -> Option<u64> {
    let (first_ns, _) = *series.first()?;
    let (last_ns, last) = *series.last()?;
    let points = [3, 2, 1, 0].map(|sixths| {
        let at_ns = last_ns - (last_ns - first_ns) * sixths / 6;
        series[series.partition_point(|(sampled_ns, _)| *sampled_ns <= at_ns) - 1]
    });

    let (middle_ns, middle) = points[0];
    let increase = last.checked_sub(middle).filter(|increase| *increase >= MIN_GROWTH)?;
    let is_steady = points.windows(2).all(|pair| pair[1].1 > pair[0].1) && last >= points[2].1 + increase.div_ceil(6);
    is_steady.then(|| (increase as f64 * 3_600e9 / (last_ns - middle_ns) as f64) as u64)
}

#[test]
fn a_series_counts_as_growing_only_if_it_keeps_rising_to_the_end() {
    let growth =
        |value: fn(u64) -> u64| steady_growth(&Vec::from_iter((0..=60).map(|s| (s * 1_000_000_000, value(s)))));
    assert_eq!(growth(|second| 2 * second), Some(7_200));
    assert_eq!(growth(|second| second + 9 * second.saturating_sub(40)), Some(25_200));
    assert_eq!(growth(|second| 2 * second.min(45)), None);
    assert_eq!(growth(|second| second / 50 * 100), None);
}

#[test]
fn samples_combine_into_a_peak_or_a_total_as_the_metric_table_says() {
    let gauge = Metric::Connections;
    let counter = Metric::Crashes;
    let mut usage = BrokerUsage::default();
    for (at, value) in [(Time(1), 5), (Time(2), 7), (Time(3), 100)] {
        usage.add(at, vec![("b1".to_owned(), vec![(gauge, value), (counter, value)])]);
    }

    let before_third = |at_ns| at_ns < 3;
    assert_eq!(usage.aggregate("b1", gauge, &before_third), Some(7));
    assert_eq!(usage.aggregate("b1", counter, &before_third), Some(5 + 7));
    assert_eq!(usage.aggregate("b2", gauge, &before_third), None);
}

#[test]
fn the_released_keys_of_samples_follow_from_the_metric_table() {
    let keys = Vec::from_iter(sampled_metrics().into_iter().map(sample_key));
    assert_eq!(keys[..3], ["disk_usage_bytes", "connections", "producer_ids"]);
}
