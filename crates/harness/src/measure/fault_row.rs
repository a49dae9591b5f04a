//! What a fault did to the clients: unavailability, recovery, late records.

use std::collections::BTreeMap;

use crate::history::SendOutcome;
use crate::measure::gaps::{Gaps, OUTAGE_NS};
use crate::measure::input::Input;
use crate::measure::latency::ended;
use crate::measure::rows::FaultRow;
use crate::measure::series::{BIN_NS, Series};

/// How long before a fault the normal state is measured; longer if that time has too few records.
const BEFORE_NS: u64 = 5_000_000_000;

/// How long rate and latency must be normal again; longer if that time has too few records.
const STEADY_NS: u64 = 2_000_000_000;

/// Fewer records than this are not enough to tell.
const ENOUGH: usize = 20;

/// A record is late if it is slower than every earlier one by more than a tenth, and by more than this.
const LATE_NS: u64 = 1_000_000;

/// The data that all rows of faults are computed from.
pub(super) struct FaultContext<'a> {
    gaps: &'a Gaps<'a>,
    /// Every acknowledgement in order of time: when it came, and how long after the intended send.
    acked: Vec<(u64, u64)>,
    /// The time of every intended send, in order.
    intended: Vec<u64>,
}

impl<'a> FaultContext<'a> {
    pub(super) fn of(input: &Input<'a>) -> Self {
        let sends = || input.history.sends.iter();
        let acked = sends().filter(|send| matches!(send.outcome, SendOutcome::Ok(_)));
        let mut acked: Vec<_> =
            acked.map(|send| (send.done_ns, send.done_ns.saturating_sub(send.intended_ns))).collect();
        let mut intended: Vec<u64> = sends().map(|send| send.intended_ns).collect();
        acked.sort_unstable();
        intended.sort_unstable();
        Self { gaps: input.gaps, acked, intended }
    }

    fn acked_within(&self, from: u64, to: u64) -> &[(u64, u64)] {
        let index = |at: u64| self.acked.partition_point(|(done, _)| *done < at);
        &self.acked[index(from)..index(to.max(from))]
    }

    fn intended_within(&self, from: u64, to: u64) -> usize {
        let index = |at: u64| self.intended.partition_point(|intended| *intended < at);
        index(to.max(from)) - index(from)
    }

    /// The normal state when a fault began.
    fn before(&self, start: u64) -> Baseline {
        let began = self.intended.first().copied().unwrap_or(0);
        let mut from = start.saturating_sub(BEFORE_NS).max(began);
        if self.acked_within(from, start).len() < ENOUGH {
            let until = self.acked_within(0, start);
            from = until.get(until.len().saturating_sub(ENOUGH)).map_or(from, |(done, _)| from.min(*done));
        }
        let mut latencies: Vec<u64> = self.acked_within(from, start).iter().map(|(_, latency)| *latency).collect();
        latencies.sort_unstable();
        let seconds = start.saturating_sub(from) as f64 / 1e9;
        Baseline { rate: if seconds > 0.0 { latencies.len() as f64 / seconds } else { 0.0 }, latencies }
    }
}

/// Rate and latencies before a fault.
struct Baseline {
    /// Acknowledgements per second.
    pub(super) rate: f64,
    /// Sorted.
    pub(super) latencies: Vec<u64>,
}

impl Baseline {
    /// A record with a higher latency is late.
    pub(super) fn late(&self) -> u64 {
        self.latencies.last().map_or(u64::MAX, |most| most + LATE_NS.max(most / 10))
    }
}

/// What fault `index` did until the next fault or the end.
pub(super) fn fault_row(input: &Input<'_>, index: usize, series: &Series, ground: &FaultContext<'_>) -> FaultRow {
    let span = &input.faults[index];
    let start = span.start_ns;
    let next = input.faults[index + 1..].iter().map(|fault| fault.start_ns).find(|at| *at > start);
    let stop = next.unwrap_or(input.end_ns).min(input.end_ns).max(start);

    let worst = ground.gaps.values().map(|list| list.iter().map(|gap| gap.within(start, stop)).max().unwrap_or(0));
    let worst: Vec<u64> = worst.collect();
    let unavailable_ns = worst.iter().copied().max().unwrap_or(0);
    let threshold = 1_000_000_000.min(unavailable_ns / 10);
    let partitions_affected = worst.iter().filter(|gap| **gap > threshold && threshold > 0).count() as u64;

    let calm = ground.before(start);
    let (late, mut delayed, mut errors) = (calm.late(), 0, 0);
    for send in input.history.sends.iter().filter(|send| (start..stop).contains(&send.intended_ns)) {
        let (end, _) = ended(send, input.end_ns);
        delayed += u64::from(end - send.intended_ns > late);
        errors += u64::from(!matches!(send.outcome, SendOutcome::Ok(_)));
    }
    let dip_bp = match rates(series, start, stop).into_iter().min_by(f64::total_cmp) {
        Some(least) if calm.rate > 0.0 => ((least / calm.rate - 1.0) * 10_000.0).min(0.0) as i64,
        _ => 0,
    };
    // A rolling restart has calm times between its hosts, which are no recovery.
    let outages =
        ground.gaps.values().flatten().filter(|gap| span.kind == "roll" && gap.within(start, stop) > OUTAGE_NS);
    let earliest = outages.map(|gap| gap.to_ns.min(stop)).fold(start, u64::max);
    let recovery = recovery(ground, start, earliest, stop, &calm);
    let (recover_ns, recover_after_ns, recover_why_not) = match recovery {
        Recovery::After(nanos) => (Some(nanos), None, None),
        Recovery::NotWithin(nanos) => (None, Some(nanos), Some("not before the next fault or the end".to_owned())),
        Recovery::Unknown(why) => (None, None, Some(why)),
    };
    FaultRow {
        span: span.clone(),
        unavailable_ns,
        partitions_affected,
        recover_ns,
        recover_why_not,
        dip_bp,
        delayed,
        errors,
        recover_after_ns,
    }
}

/// Acknowledgements per second in each whole bin of `from..to`, summed over all loads.
fn rates(series: &Series, from: u64, to: u64) -> Vec<f64> {
    let mut sums: BTreeMap<u64, u64> = BTreeMap::new();
    for bin in &series.bins {
        if bin.at_ns >= from && bin.at_ns + BIN_NS <= to {
            *sums.entry(bin.at_ns).or_insert(0) += bin.acked;
        }
    }
    sums.into_values().map(|acked| acked as f64 / (BIN_NS as f64 / 1e9)).collect()
}

enum Recovery {
    /// The time from the fault to the recovery, in ns.
    After(u64),
    /// The time after the fault that could be observed without a recovery, in ns.
    NotWithin(u64),
    /// Why the recovery cannot be determined.
    Unknown(String),
}

/// Finds the first time from `earliest` on after which rate and latency are normal for 2 s. The rate is normal if 95 % of what is sent
/// is acknowledged, or 95 % of the earlier rate if more is sent now. The latency is normal if p99 is at most 150 % of
/// the earlier p99. The backlog counts, too, since latencies are taken where operations *end*. If 2 s have too few
/// records, the time is longer.
fn recovery(ground: &FaultContext<'_>, start: u64, earliest: u64, stop: u64, calm: &Baseline) -> Recovery {
    let known = calm.latencies.len();
    if known < ENOUGH {
        return Recovery::Unknown(format!("{known} records before the fault are too few, {ENOUGH} are needed"));
    }
    let p99 = |sorted: &[u64]| sorted[sorted.len() * 99 / 100];
    let p99_before = p99(&calm.latencies);
    let slow = p99_before + (p99_before / 2).max(LATE_NS);
    // A few more, so that a single record does not matter.
    let enough_ns = ((ENOUGH + ENOUGH / 4) as f64 / calm.rate * 1e9) as u64;
    let steady = STEADY_NS.max(enough_ns);
    if start + steady > stop {
        let (had, takes) = ((stop - start) as f64 / 1e9, steady as f64 / 1e9);
        return Recovery::Unknown(format!(
            "{had:.1}s up to the next fault or the end are too short, {takes:.1}s are needed"
        ));
    }
    let (mut at, mut most) = (earliest, 0);
    while at + steady <= stop {
        let acked = ground.acked_within(at, at + steady);
        most = most.max(acked.len());
        let wanted = (calm.rate * steady as f64 / 1e9).min(ground.intended_within(at, at + steady) as f64);
        if acked.len() >= ENOUGH && (acked.len() + 1) as f64 >= 0.95 * wanted {
            let mut latencies: Vec<u64> = acked.iter().map(|(_, latency)| *latency).collect();
            latencies.sort_unstable();
            if p99(&latencies) <= slow {
                return Recovery::After(at - start);
            }
        }
        at += BIN_NS / 5;
    }
    let sent = ground.intended_within(start, stop);
    if most < ENOUGH && sent < ENOUGH {
        return Recovery::Unknown(format!("{sent} records after the fault are too few, {ENOUGH} are needed"));
    }
    Recovery::NotWithin(at - BIN_NS / 5 - start)
}
