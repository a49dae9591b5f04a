//! Combines the use of the hardware: utilization, bytes and cost.
//!
//! The timeline has all flows of data, including recoveries and backlogs, but few requests. A window has the real
//! requests, but no history: its disks have not begun to write back. So the bytes of disks and NICs come from the
//! timeline, and the work of threads and connections from the windows.

use std::cmp::Reverse;

use collections::{SortedMap, SortedSet, StableSort};

use crate::measure::bottleneck::{Bottleneck, Resource};
use crate::measure::usage::{ResourceRow, Usage};
use crate::measure::{PhaseRow, Window};
use crate::reduced::input::{FullSize, FullSizeWindow, Pace, Period, RecordBytes};
use crate::reduced::run::ReducedRun;
use crate::result::reduction::Source;

/// Returns the usage, and the source of the busiest resource. `phases` have the final throughput.
pub(super) fn combine(run: ReducedRun<'_>, phases: &[PhaseRow]) -> (Usage, Source) {
    let ReducedRun { scenario, timeline, full_size, .. } = run;
    if full_size.windows.is_empty() {
        return (timeline.usage.clone(), Source::Timeline);
    }

    let mut nodes = SortedSet::new();
    for host in scenario.cluster.hosts() {
        nodes.insert(scenario.hardware.costs.machine_of(&host).to_owned());
    }
    let mut usage = with_real_headers(timeline.usage.clone(), phases, full_size);
    if let Some(racks) = &mut usage.racks {
        // The timeline has too few partitions and clients to show which share of the bytes crosses racks.
        let windows = weigh_windows(full_size, |period| period.is_measured).into_iter();
        let samples = windows.filter_map(|(window, repeats)| Some((usage_of(window).racks.as_ref()?, repeats)));
        racks.route_like(scenario, &Vec::from_iter(samples));
    }

    let mut sources = Vec::new();
    for phase in timeline.windows.iter().filter(|phase| phase.measured) {
        let main = full_size.main_window(Some(&phase.name));
        let of_timeline = usage.resources.extract_if(.., |row| row.phase == phase.name).collect();

        // Where the cluster decides the rate, the timeline has other flows than the real cluster.
        let (mut rows, source) = match main {
            Some(window) if window.pace != Pace::Given => (usage_of(window).resources.clone(), Source::Window),
            _ => combine_rows(of_timeline, mean_of_windows(phase, full_size), &nodes),
        };
        for row in &mut rows {
            row.phase.clone_from(&phase.name);
        }
        usage.resources.extend(rows);
        sources.push(source);

        if let Some(window) = main {
            choose_bottleneck(&mut usage, &phase.name, window);
        }
    }
    (usage, sources.into_iter().reduce(Source::join).unwrap_or_default())
}

fn usage_of(window: &FullSizeWindow) -> &Usage {
    &window.result.measurements.usage
}

/// Gives the live records the bytes that they cause in a window. The real clients send many more requests and batches
/// than those of the timeline, and each has its headers.
fn with_real_headers(mut usage: Usage, phases: &[PhaseRow], full_size: &FullSize) -> Usage {
    let Some([network, disk]) = full_size.record_bytes else { return usage };
    let acked: u64 = phases.iter().filter(|row| row.measured).map(|row| row.acked_within).sum();
    let correction = |record: RecordBytes, total: u64| {
        let live_share = (record.in_timeline * acked as f64 / total.max(1) as f64).min(1.0);
        1.0 + live_share * (record.in_window / record.in_timeline.max(f64::MIN_POSITIVE) - 1.0)
    };

    usage.disk_bytes = (usage.disk_bytes as f64 * correction(disk, usage.disk_bytes)).round() as u64;

    let factor = correction(network, usage.network_bytes);
    let scaled = |bytes: u64| (bytes as f64 * factor).round() as u64;
    usage.network_bytes = scaled(usage.network_bytes);
    for row in usage.resources.iter_mut().filter(|row| row.is_nic()) {
        row.bytes = scaled(row.bytes);
        row.busy_bp = scaled(row.busy_bp).min(10_000);
    }
    for bottleneck in usage.bottlenecks.iter_mut().filter(|it| it.resource.is_nic() && !it.is_saturated) {
        bottleneck.utilization_bp = scaled(bottleneck.utilization_bp).min(10_000);
    }
    if let Some(racks) = &mut usage.racks {
        racks.scale_bytes(&scaled);
    }
    usage
}

/// Each window that represents some of the selected periods, with how often it fits into them.
fn weigh_windows(full_size: &FullSize, is_selected: impl Fn(&Period) -> bool) -> Vec<(&FullSizeWindow, f64)> {
    let mut lengths_ns = vec![0; full_size.windows.len()];
    for period in full_size.periods.iter().filter(|period| is_selected(period)) {
        if let Some(window) = period.window {
            lengths_ns[window] += period.time.end - period.time.start;
        }
    }
    let used = full_size.windows.iter().zip(lengths_ns).filter(|(_, length_ns)| *length_ns > 0);
    used.map(|(window, length_ns)| (window, length_ns as f64 / window.length_ns() as f64)).collect()
}

/// The rows of the windows that represent a phase, weighted by the time for which they do.
fn mean_of_windows(phase: &Window, full_size: &FullSize) -> Vec<ResourceRow> {
    let windows = weigh_windows(full_size, |period| period.phase == phase.name);
    let whole_ns: f64 = windows.iter().map(|(window, repeats)| window.length_ns() as f64 * repeats).sum();

    let mut means: SortedMap<(&str, &str), ResourceRow> = SortedMap::new();
    for (window, repeats) in windows {
        let share = window.length_ns() as f64 * repeats / whole_ns;
        for row in &usage_of(window).resources {
            let empty = || ResourceRow { busy_bp: 0, wait_ns: 0, jobs: 0, bytes: 0, ..row.clone() };
            let mean = means.entry((&row.machine, &row.resource)).or_insert_with(empty);
            mean.busy_bp += (row.busy_bp as f64 * share).round() as u64;
            mean.wait_ns += (row.wait_ns as f64 * share).round() as u64;
            mean.jobs += (row.jobs as f64 * repeats) as u64;
            mean.bytes += (row.bytes as f64 * repeats) as u64;
        }
    }
    means.values().cloned().collect()
}

/// Returns the rows of a phase, the busiest first, and the source of the first row.
fn combine_rows(
    of_timeline: Vec<ResourceRow>,
    of_windows: Vec<ResourceRow>,
    nodes: &SortedSet<String>,
) -> (Vec<ResourceRow>, Source) {
    if of_windows.is_empty() {
        return (of_timeline, Source::Timeline);
    }

    let mut rows = Vec::from_iter(of_windows.into_iter().map(|row| (row, Source::Window)));
    for row in of_timeline.into_iter().filter(|row| nodes.contains(&row.machine)) {
        // Each source misses some of the work of a disk or a CPU, so the higher value is the better one.
        let is_lower_bound = row.is(Resource::Disk) || row.is(Resource::Cpu);
        match rows.iter_mut().find(|(known, _)| known.machine == row.machine && known.resource == row.resource) {
            Some(known) if row.is_nic() || is_lower_bound && row.busy_bp > known.0.busy_bp => {
                *known = (row, Source::Timeline);
            }
            None if row.is_nic() || is_lower_bound => rows.push((row, Source::Timeline)),
            _ => {}
        }
    }
    rows.stable_sort_by_key(|(row, _)| Reverse(row.busy_bp));
    let source = rows[0].1;
    (rows.into_iter().map(|(row, _)| row).collect(), source)
}

/// Keeps the timeline's bottleneck only if it is a flow of bytes, and the window has no worse one.
fn choose_bottleneck(usage: &mut Usage, phase: &str, window: &FullSizeWindow) {
    let is_flow = |it: &Bottleneck| !it.is_client && (it.resource == Resource::Disk || it.resource.is_nic());
    let mut candidates = Vec::from_iter(usage.bottlenecks.extract_if(.., |it| it.phase == phase));
    candidates.retain(|it| window.pace == Pace::Given && is_flow(it));

    for bottleneck in &usage_of(window).bottlenecks {
        if bottleneck.is_saturated || candidates.iter().all(|known| known.resource != bottleneck.resource) {
            candidates.push(Bottleneck { phase: phase.to_owned(), ..bottleneck.clone() });
        }
    }
    usage.bottlenecks.extend(Bottleneck::worst(&candidates).cloned());
}
