//! How much a cluster takes, in a terminal: the steps of ramps, and the busiest resources.

use crate::format::{rate, words_of, wrap};
use crate::measure::RampRow;
use crate::result::RunResult;
use crate::terminal::page::{WIDTH, micros, push, table};

/// How many resources of a phase are shown.
const BUSIEST: usize = 4;
/// A resource that works for so many percent of a saturated step is the limit. Random arrivals keep it below 100.
const FULL: u32 = 75;

/// The resources of a machine as a step names them, and in words.
const RESOURCES: [(&str, &str); 6] = [
    (" cpu", "the CPU"),
    (" disk", "the disk"),
    (" sync", "the disk's fsyncs"),
    (" nic-out", "the NIC (sending)"),
    (" nic-in", "the NIC (receiving)"),
    (" task ", "one core of the CPU (a single task)"),
];

pub(super) fn ramps(out: &mut String, result: &RunResult) {
    for ramp in &result.measured.ramps {
        let rows = ramp.steps.iter().zip(1..).map(|(step, number): (_, u32)| {
            let [p50, p99] = [step.latency.p50_us, step.latency.p99_us].map(|value| micros(value, &step.latency));
            let busiest = step.busiest.clone().unwrap_or_default();
            let saturated = step.saturated.unwrap_or_default().to_owned();
            vec![
                format!("step {number}"),
                rate(step.offered_per_s),
                rate(step.acked_per_s),
                megabytes(step.acked_bytes as f64 * 1e9 / (step.end_ns - step.start_ns) as f64),
                (step.acked * 1_000)
                    .checked_div(step.due)
                    .map_or("-".to_owned(), |it| format!("{:.1} %", it as f64 / 10.0)),
                p50,
                p99,
                busiest,
                saturated,
            ]
        });
        table(
            out,
            &[&ramp.phase, "offered", "throughput", "MB/s", "of due", "p50", "p99", "busiest", "saturated"],
            &rows.collect::<Vec<_>>(),
            1,
        );
        push(out, &format!("  capacity {}", capacity(ramp)));
        let readers = result.usage.delivery.readers.iter().map(|reader| reader.reader.as_str());
        let loads: Vec<&str> = result.measured.phases.iter().map(|row| row.load.as_str()).chain(readers).collect();
        let busiest = ramp.steps.last().filter(|_| ramp.is_saturated).and_then(|step| step.busiest.as_deref());
        if let Some(limit) = busiest.and_then(|busiest| limit(busiest, &loads)) {
            wrap("  limit    ", &words_of(&limit), " ", WIDTH).iter().for_each(|line| push(out, line));
        }
        if result.usage.machine.is_none() {
            push(out, &format!("           {}", result.usage.trust));
        }
        out.push('\n');
    }
}

fn megabytes(bytes: f64) -> String {
    let digits = if bytes < 1e6 { 3 } else { 1 };
    format!("{:.digits$}", bytes / 1e6)
}

/// The range in which the capacity lies, in records and in bytes of their values.
fn capacity(ramp: &RampRow) -> String {
    let (records, bytes) = ramp.steps.iter().fold((0, 0), |sum, step| (sum.0 + step.acked, sum.1 + step.acked_bytes));
    let volume = |per_s: f64| megabytes(per_s * bytes as f64 / records.max(1) as f64);
    let least = ramp.capacity_per_s;
    let one = format!("{} ({} MB/s)", rate(least), volume(least));
    match ramp.steps.iter().map(|step| step.offered_per_s).find(|offered| *offered > least) {
        Some(most) if ramp.is_saturated => {
            format!("between {} and {} ({} to {} MB/s)", rate(least), rate(most), volume(least), volume(most))
        }
        None if ramp.is_saturated => format!("{one} for a while only"),
        _ => format!("{one} or more: the ramp ended before two steps in a row were saturated"),
    }
}

/// What limits a ramp whose last step has this busiest resource, like `b3 nic-out 83%`.
fn limit(busiest: &str, loads: &[&str]) -> Option<String> {
    let (named, percent) = busiest.strip_suffix('%')?.rsplit_once(' ')?;
    let places = RESOURCES.iter().filter_map(|(name, words)| Some((named.find(name)?, words)));
    let (at, resource) = places.min()?;
    let machine = &named[..at];
    let is_client = machine.rsplit_once('-').is_some_and(|(load, _)| loads.contains(&load));
    let what = format!(
        "{resource} of {}{machine}, busy {percent} % of the last step",
        if is_client { "the client " } else { "" }
    );
    Some(match percent.parse::<u32>().ok()? {
        ..FULL => format!(
            "no CPU, disk or NIC was full; the busiest was {what}. Look at the links, and at batch and in_flight of \
             the load"
        ),
        _ if is_client => format!("{what}; the cluster may take more from more clients"),
        _ => what,
    })
}

pub(super) fn resources(out: &mut String, result: &RunResult) {
    let width = result.usage.resources.iter().map(|row| row.phase.len()).max().unwrap_or(0);
    for rows in result.usage.resources.chunk_by(|one, other| one.phase == other.phase) {
        let busy: Vec<String> =
            rows.iter().take(BUSIEST).filter(|row| row.busy_bp >= 100).map(ToString::to_string).collect();
        if !busy.is_empty() {
            wrap(&format!("  busy in {:<width$}  ", rows[0].phase), &busy, ", ", WIDTH)
                .iter()
                .for_each(|line| push(out, line));
        }
    }
    out.push('\n');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_a_full_resource_of_a_node_or_of_a_client() {
        let limit = |busiest| limit(busiest, &["writers"]).expect("a resource");
        assert_eq!(limit("b3 nic-out 83%"), "the NIC (sending) of b3, busy 83 % of the last step");
        assert!(limit("b1 task disk writer 99%").starts_with("one core of the CPU (a single task) of b1,"));
        assert!(limit("writers-2 cpu 100%").starts_with("the CPU of the client writers-2,"));
        assert!(limit("b1 sync 40%").starts_with("no CPU, disk or NIC was full"));
    }
}
