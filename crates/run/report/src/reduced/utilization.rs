//! Combines the utilization of each broker over time.
//!
//! The timeline has the real flows of bytes, so its disks and NICs are right on average. It has too few requests for
//! the CPU, which therefore gets its values from the windows. Where the cluster decides the rate, all values do.

use std::ops::Range;

use protocol::run_time::SECOND;
use scenario::Metric;

use crate::measure::operations::BrokerUsage;
use crate::reduced::input::{FullSizeWindow, Pace};
use crate::reduced::run::ReducedRun;

/// The few large batches of a timeline make peaks that the real traffic lacks, so samples are averaged over this time.
const MIN_BLOCK_NS: u64 = 10 * SECOND;

pub(super) fn combine(ReducedRun { timeline, full_size, .. }: ReducedRun<'_>) -> BrokerUsage {
    let of_timeline = &timeline.operations.brokers;
    let mut usage = of_timeline.clone();
    for metric in [Metric::CpuUtilization, Metric::DiskUtilization, Metric::NetworkUtilization] {
        usage.restate(metric, |broker, at_ns| {
            let period = full_size.periods.iter().find(|it| it.time.start < at_ns && at_ns <= it.time.end)?;
            let own = |metric| of_timeline.mean(broker, metric, &block_around(at_ns, &period.time));
            let of_window =
                |it: &FullSizeWindow| it.result.measurements.operations.brokers.mean(broker, metric, &it.time);

            // The window may be that of a similar state, in which this broker is running.
            let is_running = || own(Metric::Connections).max(own(Metric::NetworkUtilization)) > Some(0);
            match period.window.map(|index| &full_size.windows[index]) {
                Some(window) if window.pace == Pace::Capacity => of_window(window),
                Some(window) if window.pace == Pace::Given && metric == Metric::CpuUtilization && is_running() => {
                    own(metric).max(of_window(window))
                }
                _ => own(metric),
            }
        });
    }
    usage
}

/// Divides a period into equal blocks. Periods end at faults, so no block shows an effect before its cause.
fn block_around(at_ns: u64, period: &Range<u64>) -> Range<u64> {
    let length_ns = period.end - period.start;
    let block_ns = length_ns.div_ceil((length_ns / MIN_BLOCK_NS).max(1));
    let start = period.start + (at_ns - period.start - 1) / block_ns * block_ns;
    start..period.end.min(start + block_ns)
}
