//! What the records, bytes and brokers of a scaled run stand for.

use history::counted;
use scenario::{Metric, Scenario};
use serde::{Deserialize, Serialize};

/// How many real records, bytes and brokers one of a run stands for. All are 1 without `[scale]`, and on real brokers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Scale {
    pub records: u64,
    pub bytes: u64,
    pub brokers: u64,
}

impl Default for Scale {
    fn default() -> Self {
        Self { records: 1, bytes: 1, brokers: 1 }
    }
}

impl Scale {
    /// That of a simulated run of this scenario.
    pub fn of(scenario: &Scenario) -> Self {
        let factors = scenario.factors();
        Self { records: factors.records, bytes: factors.bytes, brokers: factors.brokers }
    }

    /// Whether the run has every record and every broker.
    pub fn is_full(&self) -> bool {
        *self == Self::default()
    }

    /// For the conditions of a report. `None` at full scale.
    pub fn sentence(&self) -> Option<String> {
        let mut parts = Vec::new();
        if self.records > 1 {
            parts.push(format!(
                "a simulated record stands for {}; rates, bytes and lag are scaled up, latencies are overestimated",
                counted(self.records, "record")
            ));
        }
        if self.brokers > 1 {
            parts.push(format!("a simulated broker stands for {}", counted(self.brokers, "broker")));
        }
        if parts.is_empty() { None } else { Some(parts.join("; ")) }
    }

    /// What the simulated value of a metric is multiplied by. Values from `crate::metrics` are scaled already.
    pub(crate) fn of_metric(&self, metric: Metric) -> f64 {
        use Metric::{Capacity, Errors, Expired, Lag, Lost, Repeated, Throughput};
        if matches!(metric, Throughput | Capacity | Errors | Expired | Lag | Lost | Repeated) {
            self.records as f64
        } else {
            1.0
        }
    }
}
