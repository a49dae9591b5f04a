//! Finds the metrics of a run that are only lower bounds, because the run ended before the measured event did.

use protocol::run_time::Time;
use scenario::Statistic;
use serde::Serialize;

use crate::measure::latency::lower_bound_from_us;
use crate::measure::{FaultRow, GroupRow, Latency, OUTAGE_NS, PartitionRow, PhaseRow, ReaderRow, Stall, StepRow};
use crate::result::decided::RunResult;
use crate::text::format::duration;

/// The end of the last phase.
#[derive(Clone, Copy, Debug)]
pub struct PhasesEnd {
    at: Time,
    /// Whether a fault lasted until the end, or a record never got its outcome.
    is_abrupt: bool,
}

impl PhasesEnd {
    pub fn of(phases: &[PhaseRow], faults: &[FaultRow]) -> Self {
        let end_ns = phases.iter().map(|row| row.end_ns).max().unwrap_or(u64::MAX);
        let is_abrupt =
            faults.iter().any(|row| row.span.end_ns >= end_ns) || phases.iter().any(|row| row.latency.censored > 0);
        Self { at: Time(end_ns), is_abrupt }
    }

    /// Whether the end of the phases cut short the outage `from..to`. The run heals all faults after its last phase, so
    /// the outage might otherwise have lasted longer.
    pub fn cuts(self, from: Time, to: Time) -> bool {
        self.is_abrupt && from < self.at && self.at <= to && to.0 - from.0 > OUTAGE_NS
    }

    /// Whether a consumer's stall was still going on at the end of the phases.
    fn interrupts_stall(self, stall: &Stall) -> bool {
        stall.length_ns > OUTAGE_NS && stall.start_ns.saturating_add(stall.length_ns) >= self.at.0
    }
}

/// Marks the values in a run's tables that are only lower bounds. Each list has the order of its table's rows.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct LowerBounds {
    pub(crate) phases: Vec<PhaseBounds>,
    pub(crate) faults: Vec<FaultBounds>,
    /// For each outage, whether its length is a lower bound.
    pub(crate) outages: Vec<bool>,
    pub(crate) groups: Vec<GroupBounds>,
    /// For each reader, whether its end-to-end p99 is a lower bound.
    pub(crate) readers: Vec<bool>,
    /// For each partition, whether its end-to-end p99 is a lower bound.
    pub(crate) partitions: Vec<bool>,
    /// For each step of each ramp, whether its latencies are lower bounds.
    pub(crate) steps: Vec<Vec<bool>>,
}

/// For one phase row, the latencies at and above which a percentile is only a lower bound.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub(crate) struct PhaseBounds {
    pub latency_from_us: Option<u64>,
    pub e2e_from_us: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub(crate) struct FaultBounds {
    pub outage: bool,
    pub no_progress: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub(crate) struct GroupBounds {
    pub rebalances: bool,
    pub no_progress: bool,
}

impl LowerBounds {
    pub fn of(result: &RunResult) -> Self {
        let measured = &result.measurements.measured;
        let delivery = &result.measurements.delivery;
        let mut end = PhasesEnd::of(&measured.phases, &measured.faults);
        // On real brokers, the last record may fail while a fault that the scenario did not inject goes on.
        end.is_abrupt |= result.identity.real.is_some();
        Self {
            faults: fault_bounds(result, end),
            outages: result.measurements.outages.iter().map(|it| end.cuts(Time(it.from_ns), Time(it.to_ns))).collect(),
            groups: measured.groups.iter().map(|row| group_bounds(row, end)).collect(),
            readers: delivery.readers.iter().map(is_reader_bound).collect(),
            partitions: delivery.partitions.iter().map(|it| is_partition_bound(it, &measured.phases)).collect(),
            steps: measured.ramps.iter().map(|ramp| ramp.steps.iter().map(StepRow::has_bounds).collect()).collect(),
            phases: measured.phases.iter().map(phase_bounds).collect(),
        }
    }
}

impl StepRow {
    /// Whether the step's latencies are only lower bounds. Every step ends with a few records in flight, which matter
    /// only if the step is saturated or has a long wait.
    pub fn has_bounds(&self) -> bool {
        self.latency.censored > 0 && self.saturated.is_some() || may_be_too_low(&self.latency)
    }
}

/// Whether unfinished records may make a latency too low, for a summary that does not know their ages.
pub(crate) const fn may_be_too_low(latency: &Latency) -> bool {
    latency.censored > 0 && latency.max_us * 1_000 > OUTAGE_NS
}

/// Whether a percentile of `micros` is only a lower bound. `from_us` is a field of [`PhaseBounds`].
pub(crate) fn is_open(micros: u64, from_us: Option<u64>) -> bool {
    from_us.is_some_and(|from_us| from_us <= micros)
}

/// Formats a duration, with `> ` in front if it is a lower bound.
pub(crate) fn marked(nanos: u64, is_bound: bool) -> String {
    if is_bound { format!("> {}", duration(nanos)) } else { duration(nanos) }
}

/// An outage or stall that lasts to the end makes the values of a fault lower bounds if it began before the next fault.
fn fault_bounds(result: &RunResult, end: PhasesEnd) -> Vec<FaultBounds> {
    let faults = &result.measurements.measured.faults;
    let outages = result.measurements.outages.iter().filter(|it| end.cuts(Time(it.from_ns), Time(it.to_ns)));
    let outage_ns = outages.map(|it| it.from_ns).min();
    let stalls = result.measurements.measured.groups.iter().flat_map(|group| &group.stalls);
    let stall_ns = stalls.filter(|stall| end.interrupts_stall(stall)).map(|stall| stall.start_ns).min();
    let mut all = Vec::new();
    for (index, row) in faults.iter().enumerate() {
        let next = faults[index..].iter().find(|next| next.span.start_ns > row.span.start_ns + OUTAGE_NS);
        let next_ns = next.map_or(u64::MAX, |next| next.span.start_ns);
        let is_own = |from_ns: u64| from_ns.saturating_add(OUTAGE_NS) < next_ns;
        all.push(FaultBounds { outage: outage_ns.is_some_and(is_own), no_progress: stall_ns.is_some_and(is_own) });
    }
    all
}

fn phase_bounds(row: &PhaseRow) -> PhaseBounds {
    PhaseBounds {
        latency_from_us: lower_bound_from_us(row.delivery.censored_us),
        e2e_from_us: lower_bound_from_us(row.delivery.censored_e2e_us),
    }
}

fn group_bounds(row: &GroupRow, end: PhasesEnd) -> GroupBounds {
    GroupBounds {
        rebalances: row.rebalances.iter().any(|rebalance| rebalance.end_ns >= end.at.0),
        no_progress: row.stalls.iter().any(|stall| end.interrupts_stall(stall)),
    }
}

fn is_reader_bound(reader: &ReaderRow) -> bool {
    let p99 = Statistic::Quantile(990);
    reader.phases.iter().any(|row| row.measured && row.unfinished(true, p99).is_some())
}

/// Whether a partition's end-to-end p99 is a lower bound. Only phase rows know the ages of unread records, so those of
/// the partition's topic decide.
fn is_partition_bound(partition: &PartitionRow, rows: &[PhaseRow]) -> bool {
    let Some(micros) = partition.e2e_p99_us else { return false };
    let mut own = rows.iter().filter(|row| row.measured && row.topic == partition.topic());
    own.any(|row| is_open(micros, phase_bounds(row).e2e_from_us))
}
