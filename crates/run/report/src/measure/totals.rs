//! The metrics of several loads and phases together. SLOs, sweeps and comparisons all take them from here.

use collections::SortedSet;

use crate::measure::latency::Latency;
use crate::measure::rows::PhaseRow;

#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Totals {
    /// The length of the phases.
    pub seconds: f64,
    pub offered: u64,
    /// Acknowledgements that came within the phases.
    pub acked: u64,
    pub errors: u64,
    /// Each statistic is that of the worst row. A quantile over loads with different work would have no meaning.
    pub latency: Latency,
    /// The end-to-end latency, combined in the same way.
    pub e2e: Latency,
}

impl Totals {
    pub fn of<'a>(rows: impl IntoIterator<Item = &'a PhaseRow>) -> Self {
        let mut totals = Self::default();
        let mut phases = SortedSet::new();
        for row in rows {
            if phases.insert((row.start_ns, row.end_ns)) {
                totals.seconds += row.seconds();
            }
            totals.offered += row.offered;
            totals.acked += row.acked_within;
            totals.errors += row.errors();
            totals.latency = totals.latency.worse(&row.latency);
            totals.e2e = totals.e2e.worse(&row.e2e);
        }
        totals
    }

    /// Acknowledgements per second; `None` if nothing was offered.
    pub fn throughput(&self) -> Option<f64> {
        (self.offered > 0 && self.seconds > 0.0).then(|| self.acked as f64 / self.seconds)
    }
}
