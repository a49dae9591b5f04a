//! Computes the metrics of a run from its client history: throughput, latency, outages, recovery time and lag.
//!
//! [`measure`] is a pure function of the history and of the times of the phases and faults. These terms recur:
//!
//! - A *load* is a workload of the scenario: a set of producers or consumers.
//! - A *reader* is a consumer group, a share group or a load without a group, as the consumer of one topic.
//! - The *intended* time of a send is when its load had scheduled it. Latency counts from then, which avoids
//!   coordinated omission. A send belongs to the phase of its intended time, but an acknowledgement counts in the phase
//!   in which it arrived.
//! - A send without an outcome at the end of the run is *censored*: it counts with its age, and is never dropped.
//! - A *bin* is an interval of 250 ms in a time series.
//! - The *read-back* is a complete read of every partition at the end of the run.
//! - A name that ends in `_bp` is a fraction in basis points (hundredths of a percent).

mod aborted;
pub mod acks;
mod applications;
pub(crate) mod benchmark;
pub mod bottleneck;
mod buckets;
pub(crate) mod circumstances;
pub(crate) mod commits;
mod consumption;
pub mod controllers;
pub mod counts;
mod delivery;
pub(crate) mod duplicates;
mod fault_row;
mod fault_span;
mod gaps;
pub mod gauges;
mod group_sizes;
mod groups;
mod input;
pub(crate) mod lag_trend;
mod latency;
mod logs;
pub(crate) mod lower_bounds;
pub mod meters;
pub(crate) mod mixture;
pub mod operations;
pub mod outage;
mod partitions;
mod phase_row;
pub mod played;
mod queue_progress;
mod queues;
pub mod racks;
mod ramp;
pub(crate) mod real_units;
mod recovery;
pub mod removals;
pub(crate) mod responses;
mod rows;
pub(crate) mod samples;
pub(crate) mod scale;
mod sends;
mod series;
pub(crate) mod shortfall;
pub mod smooth;
mod sources;
pub(crate) mod step_loads;
mod totals;
pub(crate) mod usage;
pub mod users;
mod utilization;
mod view;

use collections::SortedSet;
use history::{ReadBack, SendOutcome};
use serde::Serialize;

use fault_row::{Backlog, FaultContext, GapList};
use gaps::{UNSERVED_NS, unpaused};
use latency::{Elapsed, LatencyHistogram};
use phase_row::PhaseContext;
use sends::SortedSends;

pub use applications::{ApplicationRow, Loop, LoopCause, Scaling};
pub use buckets::Bucket;
pub use delivery::{Delivery, ReaderRow};
pub use fault_span::{FaultSpan, Leadership};
pub use gaps::{Gap, Gaps, OUTAGE_NS, gaps};
pub use group_sizes::GroupSize;
pub use groups::{GroupRow, Rebalance, Stall, groups};
pub use input::{BIN_NS, Input};
pub use latency::Latency;
pub use partitions::PartitionRow;
pub use queues::QueueRow;
pub use ramp::{RampRow, StepRow};
pub use rows::{FaultDelivery, FaultRow, Gauge, PhaseDelivery, PhaseRow, Spill, Window};
pub use series::Bin;
pub use totals::Totals;

pub use aborted::AbortedSends;
pub use consumption::Consumption;
pub use groups::groups_of;
pub use logs::Logs;
pub(crate) use sources::from_sources;

pub(crate) use consumption::RecordOutcome;
pub(crate) use gaps::Period;
pub(crate) use latency::late_after;
pub(crate) use logs::Removed;
pub(crate) use series::{lag_max, lengths_ns};
pub(crate) use sources::{is_owed, pipelines};

#[cfg(test)]
mod equivalence;
#[cfg(test)]
pub(crate) mod folded;
#[cfg(test)]
mod properties;
#[cfg(test)]
pub(crate) mod synthetic;
#[cfg(test)]
pub(crate) mod tests;

/// The main measurements of a run.
#[derive(Clone, PartialEq, Debug, Default, Serialize)]
pub struct Measured {
    /// One row for each load in each phase.
    pub phases: Vec<PhaseRow>,
    pub faults: Vec<FaultRow>,
    /// The time series of each producing load, in bins of 250 ms.
    pub bins: Vec<Bin>,
    /// From the intended send to the outcome, for all operations that were intended in a measured phase.
    pub overall: Latency,
    /// One row for each consumer group.
    pub groups: Vec<GroupRow>,
    /// One row for each phase whose rate is a ramp.
    pub ramps: Vec<RampRow>,
    /// The partitions that had pending sends but no acknowledgement in the last 5 s of the workloads, and the
    /// partitions of internal topics that could not accept records.
    pub unserved: Vec<String>,
    /// The number of acknowledged records that are missing at the end, even if no guarantee covers them.
    pub lost: u64,
}

/// Measures a history without any knowledge of retention, compaction or truncation in the brokers' logs.
pub fn measure(input: &Input<'_>) -> Measured {
    let logs = Logs::of(input.history, &ReadBack::default());
    measure_with(input, &Consumption::of(input, &logs, &|_, _| false), &AbortedSends::default()).0
}

/// Measures a history, given the outcome of each record for each reader.
pub(crate) fn measure_with(
    input: &Input<'_>,
    consumption: &Consumption,
    aborted: &AbortedSends,
) -> (Measured, Delivery) {
    let arrived = &consumption.arrivals(&consumption.readers, input.history);
    let bins = series::bins(input, arrived, consumption, aborted);
    let context = PhaseContext::new(input, &consumption.readers, arrived, &bins, aborted);
    let phases = context.rows(None).collect();
    let faults = fault_rows(input, consumption, aborted);

    // Each reader also gets the phase rows that its topic would have without the other readers.
    let readers = consumption.readers.iter().map(|reader| {
        let only_reader = std::slice::from_ref(reader);
        let arrived = &consumption.arrivals(only_reader, input.history);
        let context = PhaseContext::new(input, only_reader, arrived, &[], aborted);
        ReaderRow::of(reader, input, context.rows(Some(&reader.topic)).collect())
    });
    let delivery = Delivery {
        readers: readers.collect(),
        partitions: partitions::busiest(input, arrived),
        applications: applications::applications(input.history, input.end_ns),
        ..Delivery::default()
    };
    let unserved = find_unserved(input);
    (Measured { phases, faults, bins, overall: overall_latency(input), unserved, ..Measured::default() }, delivery)
}

fn fault_rows(input: &Input<'_>, consumption: &Consumption, aborted: &AbortedSends) -> Vec<FaultRow> {
    let Some(first) = input.faults.first() else { return Vec::new() };
    let partitions =
        input.gaps.values().map(|gaps| GapList::new(gaps.into(), Backlog::NoReader, first.start_ns)).collect();
    let mut readers = Vec::new();
    for reader in &consumption.readers {
        for (partition, stalls) in &reader.stalls {
            let backlog = Backlog::Records(&reader.waits[partition]);
            readers.push(GapList::new(unpaused(stalls, &reader.paused).into(), backlog, first.start_ns));
        }
    }
    let sends = &SortedSends::of(input, aborted);
    FaultContext { faults: input.faults, end_ns: input.end_ns, sends, partitions, readers }.rows()
}

/// The partitions that acknowledged nothing at the end of the workloads, although a send had been pending for long.
fn find_unserved(input: &Input<'_>) -> Vec<String> {
    let from_ns = input.end_ns.saturating_sub(UNSERVED_NS);
    let pipeline_writers: Vec<usize> = pipelines(input.history).map(|(_, writes)| writes).collect();
    let mut pending = SortedSet::new();
    let mut served = SortedSet::new();
    for send in input.history.sends.iter().filter(|send| send.done_ns >= from_ns) {
        // A pipeline's sends count from their actual time, because a stalled pipeline sends nothing to its partitions.
        let since_ns = if pipeline_writers.contains(&send.load.into()) { send.sent_ns } else { send.intended_ns };
        if since_ns < from_ns + UNSERVED_NS / 2 {
            pending.insert(send.partition);
        }
        if matches!(send.outcome, SendOutcome::Ok(_)) && send.done_ns < input.end_ns {
            served.insert(send.partition);
        }
    }
    pending.iter().filter(|partition| !served.contains(*partition)).map(ToString::to_string).collect()
}

/// The produce latency of all sends that were intended in a measured phase.
fn overall_latency(input: &Input<'_>) -> Latency {
    let mut latency = LatencyHistogram::default();
    for send in input.history.sends.iter().filter(|send| input.is_measured(send.intended_ns)) {
        latency.add(Elapsed::until_outcome(send, input.end_ns));
    }
    latency.summary()
}
