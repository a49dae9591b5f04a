//! Combines the parts of a reduced run into one result.
//!
//! A scenario that is too large to simulate runs in two forms. The *scaled timeline* covers the whole scenario with
//! few, large records, each of which stands for many real records. A *full-size window* is a short run of one steady
//! state with the real records.
//!
//! The timeline shows which records an outage or a backlog delayed, but its other latencies are artifacts of the large
//! records. A window has the real latencies of one steady state, but shows nothing about the changes between states.
//!
//! | module | does |
//! |---|---|
//! | `reference` | summarizes a window, and detects a backlog that grows in it |
//! | `classify` | decides for each record of the timeline whether it was delayed, or is represented by a window |
//! | `latency`, `lag`, `capacity`, `usage` | combine the timeline's measurements, in real units, with the windows' |
//! | `rates`, `benchmark` | restate the time series and the benchmark's results for the real records |
//! | `slo` | checks the SLOs that depend on the windows, and leaves those undecided that the scale cannot resolve |
//!
//! The timeline's measurements are only read. Each module returns its part of the final measurements.

mod benchmark;
mod capacity;
mod classify;
mod input;
mod lag;
mod latency;
mod origins;
mod rates;
mod reference;
mod run;
mod slo;
mod usage;
mod utilization;

use collections::SortedMap;
use scenario::{Metric, Scenario};

use crate::measure::operations::Operations;
use crate::measure::samples::Path;
use crate::measure::{Delivery, Measured};
use crate::result::decided::RunResult;
use crate::result::measurements::Measurements;
use crate::result::parts::RunParts;
use crate::result::reduction::{Reduction, Source};
use capacity::Throughput;
use lag::Lag;
use run::{ReducedRun, first_fault_ns};

pub use crate::measure::samples::RecordSamples;
pub use input::{Disturbances, FullSize, FullSizeWindow, Pace, PauseTrial, Period, RecordBytes, Trend};
pub use reference::Backlog;
pub use slo::needs_windows;

/// Combines the result of a scaled timeline with its windows. `scenario` has the real, unscaled size.
pub fn combine(
    mut timeline: RunResult,
    scenario: &Scenario,
    samples: RecordSamples,
    full_size: &FullSize,
) -> RunResult {
    let classified = &classify::classify(scenario, samples, full_size, first_fault_ns(&timeline.measurements));
    timeline.notes.origins = origins::collect(classified, full_size, &timeline.measurements.windows);

    timeline.revised(|RunParts { identity, measurements, findings, evaluation }| {
        let run = ReducedRun { scenario, timeline: &measurements, classified, full_size };
        let combined = measure(run);
        let (evaluation, reduction) = slo::evaluate(run, &identity, &combined, evaluation);
        RunParts { identity, measurements: Measurements { reduction, ..combined }, findings, evaluation }
    })
}

/// Computes the final measurements.
fn measure(run: ReducedRun<'_>) -> Measurements {
    let ReducedRun { timeline, classified, full_size, .. } = run;
    let outages = capacity::real_outages(timeline, full_size);
    let is_overload_real = capacity::is_overload_real(timeline, full_size);
    let (ramps, capacity_source) = capacity::ramps(run);
    let window_metrics = capacity::window_metrics(run);

    // The rows of phases and bins get their lag, their throughput and their latencies from one module each.
    let Lag { readers, groups, phases, bins, source: lag_source } = Lag::of(run);
    let Throughput { phases, bins, source: throughput_source } = Throughput::of(run, &outages, phases, bins);
    let readers = Vec::from_iter(readers.into_iter().map(|reader| latency::of_reader(run, reader)));
    let phases = Vec::from_iter(phases.into_iter().map(|row| latency::of_phase(run, row, &Path::EndToEnd)));
    let bins = Vec::from_iter(bins.into_iter().map(|bin| latency::of_bin(run, bin)));
    let bins = rates::restate(run, &outages, &phases, bins);
    let (usage, usage_source) = usage::combine(run, &phases);

    let of_metrics = [
        (Metric::Lag, lag_source),
        (Metric::Throughput, throughput_source),
        (Metric::Megabytes, throughput_source),
        (Metric::Consumed, throughput_source),
        (Metric::Capacity, capacity_source),
        (Metric::Busiest, usage_source),
        (Metric::CpuUtilization, if full_size.windows.is_empty() { Source::Timeline } else { Source::Both }),
    ];
    let mut sources = SortedMap::new();
    sources.extend(latency::sources(run).into_iter().chain(of_metrics).map(|(metric, source)| (metric.name(), source)));
    sources.extend(window_metrics.keys().map(|key| (key.clone(), Source::Window)));

    Measurements {
        counters: timeline.counters.clone(),
        windows: timeline.windows.clone(),
        benchmark: benchmark::restate(run, &bins, &readers),
        measured: Measured { phases, bins, groups, ramps, overall: latency::overall(run), ..timeline.measured.clone() },
        delivery: Delivery { readers, partitions: latency::of_partitions(run), ..timeline.delivery.clone() },
        outages,
        overload: if is_overload_real { timeline.overload.clone() } else { None },
        shortfall: if is_overload_real { timeline.shortfall.clone() } else { None },
        acks: timeline.acks.clone(),
        usage,
        operations: Operations { brokers: utilization::combine(run), ..timeline.operations.clone() },
        reduction: Reduction {
            windows: full_size.windows.iter().map(FullSizeWindow::summary_row).collect(),
            states_without_window: full_size.states_without_window.clone(),
            overloads: classified.overloads.values().cloned().collect(),
            sources,
            ..Reduction::default()
        },
        window_metrics,
    }
}
