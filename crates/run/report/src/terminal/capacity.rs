//! How much a cluster takes, in a terminal: the steps of ramps, and the busiest resources.

use crate::format::{megabytes, rate, words_of, wrap};
use crate::result::RunResult;
use crate::terminal::page::{WIDTH, micros, push, table};

/// How many resources of a phase are shown.
const BUSIEST: usize = 4;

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
        push(out, &format!("  capacity {}", ramp.range()));
        if let Some(limit) = &ramp.limit {
            for line in wrap("  limit    ", &words_of(limit), " ", WIDTH) {
                push(out, &line);
            }
        }
        if result.usage.machine.is_none() && result.real.is_none() {
            push(out, &format!("           {}", result.usage.trust));
        }
        out.push('\n');
    }
}

pub(super) fn resources(out: &mut String, result: &RunResult) {
    let width = result.usage.resources.iter().map(|row| row.phase.len()).max().unwrap_or(0);
    for rows in result.usage.resources.chunk_by(|one, other| one.phase == other.phase) {
        let busy: Vec<String> =
            rows.iter().take(BUSIEST).filter(|row| row.busy_bp >= 100).map(ToString::to_string).collect();
        if !busy.is_empty() {
            for line in wrap(&format!("  busy in {:<width$}  ", rows[0].phase), &busy, ", ", WIDTH) {
                push(out, &line);
            }
        }
    }
    out.push('\n');
}
