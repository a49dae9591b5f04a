//! The rows of a measurement: phases, faults and states of the cluster.

use history::Seconds;
use scenario::Statistic;
use serde::{Deserialize, Serialize};

use crate::measure::buckets::Bucket;
use crate::measure::fault_span::FaultSpan;
use crate::measure::latency::{Latency, lower_bound_from_us};
use crate::text::families::{Family, fold};

/// A phase of the scenario, with the times at which it actually ran.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Window {
    pub name: String,
    pub start_ns: u64,
    pub end_ns: u64,
    /// Whether the phase counts for the run's metrics. A warm-up phase does not.
    pub measured: bool,
}

impl Window {
    /// The stored name of the window before the scenario's first phase.
    const SETUP: &str = "setup";

    /// The window in which the cluster forms and the topics are created.
    pub fn setup(end_ns: u64) -> Self {
        Self { name: Self::SETUP.to_owned(), start_ns: 0, end_ns, measured: false }
    }

    pub(crate) fn is_setup(&self) -> bool {
        self.name == Self::SETUP
    }
}

/// The state of the cluster from one moment on.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Gauge {
    pub at_ns: u64,
    /// Partitions without a leader.
    pub leaderless: u32,
    /// Partitions with fewer in-sync replicas than replicas.
    pub under_replicated: u32,
    /// The size of the smallest ISR.
    pub isr_min: u32,
}

/// The counts and latencies of one producing load in one phase.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PhaseRow {
    pub phase: String,
    pub load: String,
    pub topic: String,
    /// Whether the phase is measured.
    pub measured: bool,
    pub start_ns: u64,
    pub end_ns: u64,
    /// Sends that were intended in the phase, including the output records that a pipeline had not yet produced.
    pub offered: u64,
    /// How many of the intended sends were acknowledged at any time.
    pub acked: u64,
    /// Acknowledgements that came within the phase.
    pub acked_within: u64,
    /// How many of the intended operations certainly failed.
    pub failed: u64,
    /// How many of the intended operations have an unknown outcome.
    pub unknown: u64,
    /// How many of the intended operations had no outcome at the end of the run.
    pub unresolved: u64,
    /// Bytes of the values that were acknowledged within the phase.
    pub bytes_within: u64,
    /// From the intended send to the outcome.
    pub latency: Latency,
    /// From the real send to the outcome.
    pub service: Latency,
    /// From the intended send to the arrival at the last reader.
    pub e2e: Latency,
    /// From the intended send to the actual send: how late the load generator was.
    pub schedule_lag: Latency,
    /// The highest lag of the topic, with the records of all its loads, at the end of a bin.
    pub lag_max: u64,
    /// A file has this part of the row in [`crate::StoredDelivery`].
    #[serde(skip)]
    pub delivery: PhaseDelivery,
}

impl PhaseRow {
    /// Combines the similar loads of each phase. `row_of` finds the row in an item.
    pub fn fold<Item: Clone>(items: &[Item], row_of: fn(&Item) -> &Self) -> Vec<Family<Item>> {
        let measures: [&dyn Fn(&Item) -> u64; 3] =
            [&|it| row_of(it).latency.p99_us, &|it| row_of(it).e2e.p99_us, &|it| row_of(it).errors()];
        let of_phases = items.chunk_by(|one, next| row_of(one).phase == row_of(next).phase);
        of_phases.flat_map(|items| fold(items.to_vec(), |it| &row_of(it).load, &measures)).collect()
    }

    /// The length of the phase.
    pub fn seconds(&self) -> f64 {
        Seconds(self.end_ns - self.start_ns).as_f64()
    }

    /// Operations that failed or never got a response.
    pub const fn errors(&self) -> u64 {
        self.failed + self.unknown + self.unresolved
    }

    /// Acknowledgements per second.
    pub fn throughput(&self) -> f64 {
        if self.end_ns > self.start_ns { self.acked_within as f64 / self.seconds() } else { 0.0 }
    }

    /// Returns the number of unfinished records if they make a latency statistic a mere lower bound. That is so if the
    /// oldest has waited for more than 500 ms, and the youngest is not above the statistic. Unfinished means without an
    /// outcome, or with `is_e2e` without an arrival at a consumer.
    pub(crate) fn unfinished(&self, is_e2e: bool, statistic: Statistic) -> Option<u64> {
        let PhaseDelivery { censored_us, censored_e2e_us, .. } = self.delivery;
        let (latency, ages) = if is_e2e { (&self.e2e, censored_e2e_us) } else { (&self.latency, censored_us) };
        let youngest_us = lower_bound_from_us(ages)?;
        (statistic == Statistic::Mean || youngest_us <= latency.us(statistic)).then_some(latency.censored)
    }

    /// The highest value that a latency statistic can have if the failed records count as the slowest ones. `None` if
    /// the statistic may be that of a failed record, which has no latency.
    pub(crate) fn latency_limit_us(&self, is_e2e: bool, statistic: Statistic) -> Option<u64> {
        let PhaseDelivery { latency_buckets, e2e_buckets, .. } = &self.delivery;
        let (latency, buckets) = if is_e2e { (&self.e2e, e2e_buckets) } else { (&self.latency, latency_buckets) };
        let failed = self.failed + self.unknown;
        if failed == 0 {
            return Some(latency.us(statistic));
        }
        let Statistic::Quantile(permille) = statistic else { return None };

        // A failed record has a sample of the produce latency, which may be the lowest, but no end-to-end sample.
        let records = if is_e2e { latency.samples + failed } else { latency.samples };
        let slower = (records * (1_000 - u64::from(permille)) / 1_000).checked_sub(failed)?;
        let mut above = 0;
        let bucket = buckets.iter().rfind(|bucket| {
            above += bucket.records;
            above > slower
        });
        Some(bucket.map_or(latency.max_us, |bucket| bucket.up_to_us.min(latency.max_us)))
    }

    /// The backlog, if it accounts for more than 1 % of the phase's throughput.
    pub(crate) fn notable_backlog(&self) -> Option<u64> {
        Some(self.delivery.backlog).filter(|backlog| backlog * 100 > self.acked_within)
    }
}

/// What one fault did to the clients.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct FaultRow {
    #[serde(flatten)]
    pub span: FaultSpan,
    /// The outage: the longest time in which a partition acknowledged nothing although a send was pending.
    pub unavailable_ns: u64,
    /// How many partitions had a gap that was longer than a second, or than a tenth of the longest one.
    pub partitions_affected: u64,
    /// From the beginning of the fault until no partition and no consumer was stalled, and the service was normal.
    /// `None` if it never was, or if that cannot be determined.
    pub recover_ns: Option<u64>,
    /// Why `recover_ns` is missing.
    pub recover_why_not: Option<String>,
    /// The lowest rate, relative to the mean before the fault, in hundredths of a percent; -10000 means that nothing
    /// was acknowledged.
    pub dip_bp: i64,
    /// Records that were slower than every record before the fault, by more than a tenth and a millisecond.
    pub delayed: u64,
    /// Sends that failed or got no response.
    pub errors: u64,
    /// If `recover_ns` is missing: how long after the beginning of the fault the service was certainly not normal.
    pub recover_after_ns: Option<u64>,
    /// A file has this part of the row in [`crate::StoredDelivery`].
    #[serde(skip)]
    pub delivery: FaultDelivery,
}

/// The records of a [`PhaseRow`] that expired, were aborted or outlasted a phase, and the row's histograms.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PhaseDelivery {
    /// Records that were deleted from their log in the phase, before a reader of their topic had read them.
    pub expired: u64,
    /// Acknowledgements in the phase for records that had waited for more than 500 ms when the phase began.
    pub backlog: u64,
    /// Records of the phase in transactions that the load aborted on purpose.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub aborted: u64,
    pub spill: Option<Spill>,
    /// The ages of the youngest and the oldest record of the phase that had no outcome in the end.
    pub censored_us: Option<(u64, u64)>,
    /// The ages of the youngest and the oldest record of the phase that never reached a consumer.
    pub censored_e2e_us: Option<(u64, u64)>,
    /// In a reduced run: the `latency` and the `e2e` from which percentiles are lower bounds, because no window has
    /// measured the state in which some of the records were sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unmeasured_from_us: Option<[u64; 2]>,
    /// The histogram of the row's `latency`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub latency_buckets: Vec<Bucket>,
    /// The histogram of the row's `e2e`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub e2e_buckets: Vec<Bucket>,
}

pub(crate) const fn is_zero(records: &u64) -> bool {
    *records == 0
}

/// The records of a phase that were still in flight when a fault of a later phase began.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Spill {
    /// The label of the fault.
    pub fault: String,
    pub records: u64,
    /// How many of these records were not acknowledged.
    pub errors: u64,
    /// The longest latency of the phase if these records count only up to the fault.
    pub own_max_us: u64,
    /// The longest end-to-end latency of the phase if these records count only up to the fault.
    pub own_e2e_max_us: u64,
}

/// What one fault did to consumers.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct FaultDelivery {
    /// The longest time in which records of a partition waited and one of its readers read none. Times in which the
    /// scenario pauses the reader do not count. `None` without readers.
    pub no_progress_ns: Option<u64>,
    /// A partition or reader counts as stalled if it waits for longer than this: 500 ms, or more if long waits were
    /// already common before the first fault.
    pub standstill_ns: u64,
}
