//! One of the numbers at the top of a report.

use scenario::Metric;
use serde::Serialize;

use crate::text::format::count;

#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct KeyMetric {
    pub name: &'static str,
    pub value: String,
    /// Says where the value was measured, or what to compare it with.
    pub note: String,
    /// Whether records failed, or were lost, duplicated or left unprocessed.
    pub is_bad: bool,
    /// A scaled-down run takes some metrics from short full-size runs, and the note says which run gave the value. This
    /// field selects the metric to look up. With `None`, the value comes from the scaled timeline.
    #[serde(skip)]
    pub(super) metric: Option<Metric>,
}

impl KeyMetric {
    pub(super) const fn new(name: &'static str, value: String, note: String) -> Self {
        Self { name, value, note, is_bad: false, metric: None }
    }

    /// For example `p99 1.88s`.
    pub(crate) fn name_and_value(&self) -> String {
        format!("{} {}", self.name, self.value)
    }

    pub(super) fn with_metric(self, metric: Metric) -> Self {
        Self { metric: Some(metric), ..self }
    }

    /// A count of records that should be 0, such as lost records. Any other count is marked as bad.
    pub(super) fn bad_records(name: &'static str, records: u64, note: String) -> Self {
        Self { is_bad: records > 0, ..Self::new(name, count(records), note) }
    }
}
