//! The metrics that can be drawn over time.

use scenario::{Metric, Statistic};

use crate::measure::operations::sampled_metrics;
use crate::metrics::unit::Unit;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Series {
    Throughput,
    Offered,
    Consumed,
    Errors,
    Megabytes,
    P50,
    P99,
    Max,
    E2eP50,
    E2eP99,
    Lag,
    Consumers,
    UnderReplicated,
    /// A metric that is sampled for each broker.
    OfBrokers(Metric),
    Repeated,
    MovedKeys,
}

impl Series {
    pub fn all() -> Vec<Self> {
        use Series::*;

        let mut all = vec![Throughput, Offered, Consumed, Errors, Megabytes, P50, P99, Max, E2eP50, E2eP99];
        all.extend([Lag, Consumers, UnderReplicated]);
        all.extend(sampled_metrics().into_iter().map(OfBrokers));
        all.extend([Repeated, MovedKeys]);
        all
    }

    /// The name of the series on the command line.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Throughput => "throughput",
            Self::Offered => "offered",
            Self::Consumed => "consumed",
            Self::Errors => "errors",
            Self::Megabytes => "mb",
            Self::P50 => "p50",
            Self::P99 => "p99",
            Self::Max => "max",
            Self::E2eP50 => "e2e-p50",
            Self::E2eP99 => "e2e-p99",
            Self::Lag => "lag",
            Self::Consumers => "consumers",
            Self::UnderReplicated => "under-replicated",
            Self::OfBrokers(metric) => metric.spec().name,
            Self::Repeated => "repeated",
            Self::MovedKeys => "moved-keys",
        }
    }

    pub fn title(self) -> String {
        let title = match self {
            Self::Throughput => "Throughput",
            Self::Offered => "Offered rate",
            Self::Consumed => "Consumed rate",
            Self::Errors => "Failed records",
            Self::Megabytes => "MB/s",
            Self::P50 => "Produce latency p50",
            Self::P99 => "Produce latency p99",
            Self::Max => "Highest produce latency",
            Self::E2eP50 => "End-to-end latency p50",
            Self::E2eP99 => "End-to-end latency p99",
            Self::Lag => "Consumer lag",
            Self::Consumers => "Consumers",
            Self::UnderReplicated => "Under-replicated partitions",
            Self::OfBrokers(Metric::CpuUtilization) => "CPU utilization per broker",
            Self::OfBrokers(metric) => {
                let words = metric.name().replace('-', " ");
                return format!("{}{} per broker", words[..1].to_uppercase(), &words[1..]);
            }
            Self::Repeated => "Total repeated records",
            Self::MovedKeys => "Total keys that changed partition",
        };
        title.to_owned()
    }

    /// The metric of the SLOs that limit this series.
    pub(super) const fn metric(self) -> Option<Metric> {
        Some(match self {
            Self::Throughput => Metric::Throughput,
            Self::Megabytes => Metric::Megabytes,
            Self::P50 => Metric::Produce(Statistic::Quantile(500)),
            Self::P99 => Metric::Produce(Statistic::Quantile(990)),
            Self::Max => Metric::Produce(Statistic::Max),
            Self::E2eP50 => Metric::EndToEnd(Statistic::Quantile(500)),
            Self::E2eP99 => Metric::EndToEnd(Statistic::Quantile(990)),
            Self::Lag => Metric::Lag,
            Self::UnderReplicated => Metric::UnderReplicated,
            Self::OfBrokers(metric) => metric,
            Self::Offered | Self::Consumed | Self::Errors | Self::Consumers | Self::Repeated | Self::MovedKeys => {
                return None;
            }
        })
    }

    /// The unit of the labels on the value axis.
    pub(super) const fn unit(self) -> Unit {
        match self {
            Self::OfBrokers(metric) => Unit::of(metric),
            Self::Throughput | Self::Offered | Self::Consumed | Self::Errors => Unit::PerSecond,
            _ if self.is_latency() => Unit::Micros,
            _ => Unit::Count,
        }
    }

    /// Whether the series is a latency. Latencies are in microseconds, and are drawn on a logarithmic axis.
    pub(super) const fn is_latency(self) -> bool {
        matches!(self, Self::P50 | Self::P99 | Self::Max | Self::E2eP50 | Self::E2eP99)
    }

    /// Whether the series is a rate that has a burst after an outage. Such a burst is cut off, because it would make
    /// the outage too small to see.
    pub(super) const fn has_bursts(self) -> bool {
        matches!(self, Self::Throughput | Self::Consumed | Self::Megabytes)
    }
}
