//! Computes what a fault did to the clients: outage, stalled consumers, recovery time and late records.

use std::borrow::Cow;

use collections::StableSort;
use protocol::run_time::SECOND;

use crate::measure::consumption::Wait;
use crate::measure::fault_span::FaultSpan;
use crate::measure::gaps::{Gap, OUTAGE_NS, Period};
use crate::measure::input::BIN_NS;
use crate::measure::recovery::{Baseline, Recovery};
use crate::measure::rows::{FaultDelivery, FaultRow};
use crate::measure::view::SendView;

/// The periods in which one partition acknowledged nothing, or in which one reader read nothing from one partition.
pub(super) struct GapList<'a> {
    gaps: Cow<'a, [Gap]>,
    /// A gap that is longer than this counts as a stall.
    standstill_ns: u64,
    backlog: Backlog<'a>,
}

/// What is known of the records that pile up for a reader.
#[derive(Clone, Copy)]
pub(super) enum Backlog<'a> {
    /// The gaps are in a partition's acknowledgements, so there is no consumer backlog.
    NoReader,
    /// The wait of each record of the partition.
    Records(&'a [Wait]),
    /// For each bin from `origin_ns` on, the acknowledged records of the whole topic and the reader's lag at its end.
    Bins { origin_ns: u64, acked: &'a [u64], lag: &'a [u64] },
}

impl Backlog<'_> {
    /// When the reader had read all records that were acknowledged before `at_ns`, limited to `at_ns..=end_ns`.
    fn read_by(self, at_ns: u64, end_ns: u64) -> u64 {
        match self {
            Self::NoReader => at_ns,
            Self::Records(records) => {
                let backlog = records.iter().filter(|wait| wait.acked_ns < at_ns);
                backlog.map(|wait| wait.until_ns.min(end_ns)).fold(at_ns, u64::max)
            }
            Self::Bins { origin_ns, acked, lag } => {
                // The older records have been read once the lag is no higher than the number of newer records.
                let first = (at_ns.saturating_sub(origin_ns) / BIN_NS) as usize;
                let mut newer = 0;
                for (bin, lag) in lag.iter().enumerate().skip(first) {
                    newer += acked.get(bin).copied().unwrap_or(0);
                    if *lag <= newer {
                        return (origin_ns + bin as u64 * BIN_NS).min(end_ns).max(at_ns);
                    }
                }
                end_ns.max(at_ns)
            }
        }
    }
}

impl<'a> GapList<'a> {
    /// Raises the stall threshold to 1.5 times the third longest gap before the first fault, since long waits can be
    /// normal, for example because of a long `linger.ms`.
    pub(super) fn new(gaps: Cow<'a, [Gap]>, backlog: Backlog<'a>, first_fault_ns: u64) -> Self {
        let before_faults = gaps.iter().take_while(|gap| gap.to_ns <= first_fault_ns);
        let mut long: Vec<u64> = before_faults.map(Gap::length_ns).filter(|length| *length > OUTAGE_NS / 2).collect();
        long.stable_sort();
        let usual = long.iter().nth_back(2).copied().unwrap_or(0);
        Self { gaps, standstill_ns: OUTAGE_NS.max(usual + usual / 2), backlog }
    }

    /// When the last stall of a period ended, including the time that a reader needed for the backlog of that stall.
    fn stalled_until(&self, period: &Period<'_>, end_ns: u64) -> Option<u64> {
        let last = period.parts(&self.gaps).filter(|part| part.length_ns() > self.standstill_ns).last()?;
        Some(self.backlog.read_by(last.to_ns, end_ns))
    }
}

/// The data that all rows of faults are computed from.
pub(super) struct FaultContext<'a> {
    /// In order, as they happened.
    pub faults: &'a [FaultSpan],
    /// When the loads ended.
    pub end_ns: u64,
    pub sends: &'a dyn SendView,
    pub partitions: Vec<GapList<'a>>,
    /// One for each reader and partition.
    pub readers: Vec<GapList<'a>>,
}

impl FaultContext<'_> {
    pub(super) fn rows(&self) -> Vec<FaultRow> {
        (0..self.faults.len()).map(|index| self.row(index)).collect()
    }

    /// Measures fault `index` up to the next fault or the end of the run. An outage that lasts longer counts in full.
    fn row(&self, index: usize) -> FaultRow {
        let Self { faults, end_ns, sends, .. } = *self;
        let span = &faults[index];
        let start = span.start_ns;
        let next_after = |after: u64| {
            let next = faults[index + 1..].iter().map(|fault| fault.start_ns).find(|at| *at > after);
            next.unwrap_or(end_ns).min(end_ns).max(start)
        };
        let stop = next_after(start);
        // An outage cannot be attributed to one of two faults in quick succession, so it counts for both.
        let period = Period { from_ns: start, to_ns: next_after(start + OUTAGE_NS), faults };

        let longest_gaps: Vec<u64> = self.partitions.iter().map(|waits| period.longest(&waits.gaps)).collect();
        let unavailable_ns = longest_gaps.iter().copied().max().unwrap_or(0);
        // A partition is affected if its gap exceeds a second, or a tenth of the longest gap.
        let threshold = SECOND.min(unavailable_ns / 10);
        let partitions_affected = longest_gaps.iter().filter(|gap| **gap > threshold && threshold > 0).count() as u64;

        let baseline = Baseline::before(sends, start);
        let sent = sends.intended(start..stop, baseline.late_ns());
        let all = || self.partitions.iter().chain(&self.readers);
        let earliest = all().filter_map(|waits| waits.stalled_until(&period, end_ns)).fold(start, u64::max);
        let (recover_ns, recover_after_ns, recover_why_not) = match baseline.recovery(sends, start..stop, earliest) {
            Recovery::At(at) => (Some(at - start), None, None),
            Recovery::NotBefore(at, why) => (None, (at > start).then_some(at - start), Some(why)),
        };
        FaultRow {
            span: span.clone(),
            unavailable_ns,
            partitions_affected,
            recover_ns,
            recover_why_not,
            dip_bp: baseline.dip_bp(sends, start..stop),
            delayed: sent.slow,
            errors: sent.errors,
            recover_after_ns,
            delivery: FaultDelivery {
                no_progress_ns: self.readers.iter().map(|waits| period.longest(&waits.gaps)).max(),
                standstill_ns: all().map(|waits| waits.standstill_ns).fold(OUTAGE_NS, u64::max),
            },
        }
    }
}
