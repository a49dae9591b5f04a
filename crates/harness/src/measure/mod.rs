//! Computes numbers from a history: throughput, latency from the intended send, unavailability, recovery.
//!
//! [`measure`] is a pure function of the history and of the times of phases and faults. Operations that did not end
//! count with their age (they are censored) and are never dropped. An operation belongs to the phase in which it was
//! *intended*; acknowledgements are counted when they came.

mod fault_row;
mod gaps;
mod groups;
mod input;
mod latency;
mod ramp;
mod rows;
mod series;

use serde::Serialize;
use std::collections::BTreeSet;

use crate::history::{History, SendOutcome, Value};
use latency::{LatencyHistogram, ended};

pub use gaps::{Gap, Gaps, OUTAGE_NS, gaps};
pub use groups::{GroupRow, Rebalance, groups};
pub use input::Input;
pub use latency::Latency;
pub use ramp::{RampRow, StepRow};
pub use rows::{FaultRow, FaultSpan, Gauge, PhaseRow, Window};
pub use series::{BIN_NS, Bin};

#[cfg(test)]
pub(crate) mod tests;

#[derive(Clone, PartialEq, Debug, Default, Serialize)]
pub struct Measured {
    /// One row for each load in each phase.
    pub phases: Vec<PhaseRow>,
    pub faults: Vec<FaultRow>,
    /// Bins of 250 ms.
    pub bins: Vec<Bin>,
    /// From the intended send to the outcome, for all operations that were intended in a measured phase.
    pub overall: Latency,
    /// One row for each consumer group.
    pub groups: Vec<GroupRow>,
    /// One row for each phase whose rate is a ramp.
    pub ramps: Vec<RampRow>,
    /// The partitions that had acknowledged nothing for a while when the loads ended, although records were sent; and those
    /// of internal topics that could take none.
    pub unserved: Vec<String>,
    /// Acknowledged records that are not there at the end, even if no promise covers them.
    pub lost: u64,
}

pub fn measure(input: &Input<'_>) -> Measured {
    let first_read = first_reads(input.history);
    let series = series::Series::of(input, &first_read);
    let mut phases = Vec::new();
    for window in input.windows {
        for (index, load) in input.history.loads.iter().enumerate() {
            if load.produces {
                phases.push(phase_row(input, window, index, &first_read, &series));
            }
        }
    }
    let faults = if input.faults.is_empty() {
        Vec::new()
    } else {
        let ground = fault_row::FaultContext::of(input);
        (0..input.faults.len()).map(|index| fault_row::fault_row(input, index, &series, &ground)).collect()
    };
    Measured {
        phases,
        faults,
        bins: series.bins,
        overall: overall(input),
        unserved: unserved(input),
        ..Measured::default()
    }
}

fn unserved(input: &Input<'_>) -> Vec<String> {
    const LAST_NS: u64 = 5_000_000_000;
    let (last, sends) = (input.end_ns.saturating_sub(LAST_NS)..input.end_ns, || input.history.sends.iter());
    let asked = sends().filter(|send| send.intended_ns < last.start + LAST_NS / 2 && send.done_ns >= last.start);
    let mut partitions: BTreeSet<_> = asked.map(|send| &send.partition).collect();
    for send in sends().filter(|send| matches!(send.outcome, SendOutcome::Ok(_)) && last.contains(&send.done_ns)) {
        partitions.remove(&send.partition);
    }
    partitions.iter().map(ToString::to_string).collect()
}

fn overall(input: &Input<'_>) -> Latency {
    let measured =
        |at: u64| input.windows.iter().any(|window| window.measured && (window.start_ns..window.end_ns).contains(&at));
    let mut latency = LatencyHistogram::default();
    for send in input.history.sends.iter().filter(|send| measured(send.intended_ns)) {
        let (end, censored) = ended(send, input.end_ns);
        latency.add(end - send.intended_ns, censored);
    }
    latency.summary()
}

/// When each send's record first arrived at a consumer; `u64::MAX` if it never did.
pub(crate) fn first_reads(history: &History) -> Vec<u64> {
    let mut first = vec![u64::MAX; history.sends.len()];
    for read in &history.reads {
        if let Value::Of(id) = read.value
            && let Some(place) = usize::try_from(id).ok().and_then(|id| first.get_mut(id))
        {
            *place = (*place).min(read.at_ns);
        }
    }
    first
}

fn phase_row(input: &Input<'_>, window: &Window, load: usize, first_read: &[u64], series: &series::Series) -> PhaseRow {
    let info = &input.history.loads[load];
    let within = |at: u64| (window.start_ns..window.end_ns).contains(&at);
    let consumed = input.history.loads.iter().any(|other| !other.produces && other.topic == info.topic);
    let (mut latency, mut service, mut e2e, mut lag) = (
        LatencyHistogram::default(),
        LatencyHistogram::default(),
        LatencyHistogram::default(),
        LatencyHistogram::default(),
    );
    let mut row = PhaseRow {
        phase: window.name.clone(),
        load: info.name.clone(),
        topic: info.topic.clone(),
        measured: window.measured,
        start_ns: window.start_ns,
        end_ns: window.end_ns,
        offered: 0,
        acked: 0,
        acked_within: 0,
        failed: 0,
        unknown: 0,
        unresolved: 0,
        bytes_within: 0,
        latency: Latency::default(),
        service: Latency::default(),
        e2e: Latency::default(),
        schedule_lag: Latency::default(),
        lag_max: series.lag_max(&info.topic, window),
    };
    for (send, read_at) in input.history.sends.iter().zip(first_read) {
        if usize::from(send.load) != load {
            continue;
        }
        if matches!(send.outcome, SendOutcome::Ok(_)) && within(send.done_ns) {
            row.acked_within += 1;
            row.bytes_within += u64::from(send.size);
        }
        if !within(send.intended_ns) {
            continue;
        }
        row.offered += 1;
        match send.outcome {
            SendOutcome::Ok(_) => row.acked += 1,
            SendOutcome::Failed(_) => row.failed += 1,
            SendOutcome::Unknown(_) => row.unknown += 1,
            SendOutcome::Unresolved => row.unresolved += 1,
        }
        let (end, censored) = ended(send, input.end_ns);
        latency.add(end - send.intended_ns, censored);
        service.add(end.saturating_sub(send.sent_ns), censored);
        lag.add(send.sent_ns.saturating_sub(send.intended_ns), false);
        if consumed && *read_at != u64::MAX {
            e2e.add(read_at.saturating_sub(send.intended_ns), false);
        } else if consumed && matches!(send.outcome, SendOutcome::Ok(_)) {
            e2e.add(input.end_ns.saturating_sub(send.intended_ns), true);
        }
    }
    row.latency = latency.summary();
    row.service = service.summary();
    row.e2e = e2e.summary();
    row.schedule_lag = lag.summary();
    row
}
