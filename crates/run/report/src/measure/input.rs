//! The input of a measurement.

use collections::SortedMap;
use history::History;
use protocol::run_time::Time;

use crate::measure::fault_span::FaultSpan;
use crate::measure::gaps::Gaps;
use crate::measure::rows::{Gauge, Window};

pub use history::counts::BIN_NS;

/// The history of a run, with the times of its phases and faults.
#[derive(Clone, Copy, Debug)]
pub struct Input<'a> {
    pub history: &'a History,
    /// All [`gaps`](super::gaps) of the history.
    pub gaps: &'a Gaps<'a>,
    /// The phases, in the order in which they ran.
    pub windows: &'a [Window],
    /// The faults, in the order in which they began.
    pub faults: &'a [FaultSpan],
    /// Each change of the cluster's state, in order of time.
    pub gauges: &'a [Gauge],
    /// When the loads ended.
    pub end_ns: u64,
}

impl Input<'_> {
    /// The number of bins. The last one ends with the loads.
    pub(super) fn bins(&self) -> usize {
        self.end_ns.saturating_sub(self.bin_start_ns(0)).div_ceil(BIN_NS) as usize
    }

    pub(super) fn bin_start_ns(&self, bin: usize) -> u64 {
        self.windows.first().map_or(0, |window| window.start_ns) + bin as u64 * BIN_NS
    }

    /// The index of the bin that contains a time. `None` outside the phases.
    pub(super) fn bin(&self, at_ns: u64) -> Option<usize> {
        if at_ns >= self.end_ns {
            return None;
        }
        let since = at_ns.checked_sub(self.bin_start_ns(0))?;
        Some((since / BIN_NS) as usize)
    }

    /// Counts these times by bin, as (start of the bin in ns, count). Empty bins are left out.
    pub(super) fn count_by_bin<'t>(&self, times: impl Iterator<Item = &'t Time>) -> Vec<(u64, u64)> {
        let mut counts: SortedMap<u64, u64> = SortedMap::new();
        for bin in times.filter_map(|time| self.bin(time.0)) {
            *counts.entry(self.bin_start_ns(bin)).or_default() += 1;
        }
        counts.into_iter().collect()
    }

    /// Whether a time is in a measured phase.
    pub(super) fn is_measured(&self, at_ns: u64) -> bool {
        self.windows.iter().any(|window| window.measured && (window.start_ns..window.end_ns).contains(&at_ns))
    }

    /// Whether a load reads this topic.
    pub(super) fn is_consumed(&self, topic: &str) -> bool {
        self.history.loads.iter().any(|load| !load.produces && load.topic == topic)
    }
}
