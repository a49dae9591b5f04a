//! Reports the capacity of a cluster: the steps of each ramp (a phase that raises the offered rate step by step), and
//! the busiest resources.

use crate::document::{Block, TableBuilder};
use crate::measure::RampRow;
use crate::measure::lower_bounds::marked;
use crate::measure::step_loads::{StepLoad, WorstBin};
use crate::render::terminal::page::{fits_terminal, micros, or_dash};
use crate::result::decided::RunResult;
use crate::text::format::{count, megabytes, rate};

/// A resource is shown only if it was busy for at least this share of a phase, in basis points.
const MIN_BUSY_BP: u64 = 100;
/// How many resources of a phase are shown.
const RESOURCES_SHOWN: usize = 4;

pub(super) fn ramps(result: &RunResult) -> Vec<Block> {
    let mut blocks = Vec::new();
    for ramp in &result.measurements.measured.ramps {
        let loads = StepLoad::all(ramp, &result.measurements.measured.bins);

        // One table has the columns of the consumers too, if there is only one workload and the table fits.
        let combined_table = [steps(ramp, &loads)];
        if loads.iter().all(|row| row.load == loads[0].load) && fits_terminal(&combined_table) {
            blocks.extend(combined_table);
        } else {
            blocks.extend([steps(ramp, &[]), Block::gap(), steps_by_load(ramp, &loads)]);
        }

        blocks.push(Block::lines(format!("  capacity {}", ramp.range())));
        blocks.extend(ramp.limit.as_ref().map(|limit| Block::words("  limit    ", limit)));
        if result.measurements.usage.machine.is_none() && result.identity.real.is_none() {
            blocks.push(Block::lines(format!("           {}", result.measurements.usage.trust).trim_end()));
        }
        blocks.push(Block::gap());
    }
    blocks
}

/// A row for each step. `only_load` has the steps of the ramp's only workload, or is empty.
fn steps(ramp: &RampRow, only_load: &[StepLoad<'_>]) -> Block {
    let mut table = TableBuilder::new((1..).zip(&ramp.steps));
    table.add(&ramp.phase, |(number, _)| format!("step {number}"));
    table.add("offered", |(_, step)| rate(step.offered_per_s));
    table.add("throughput", |(_, step)| rate(step.acked_per_s));
    table.add("MB/s", |(_, step)| megabytes(step.acked_bytes as f64 * 1e9 / (step.end_ns - step.start_ns) as f64));
    table.add("of due", |(_, step)| {
        or_dash((step.acked * 1_000).checked_div(step.due).map(|permille| format!("{:.1} %", permille as f64 / 10.0)))
    });
    table.add("p50", |(_, step)| micros(step.latency.p50_us, &step.latency, step.has_bounds()));
    table.add("p99", |(_, step)| micros(step.latency.p99_us, &step.latency, step.has_bounds()));
    if only_load.iter().any(|row| row.lag.is_some()) {
        let load_at = |number| only_load.iter().find(|row| row.step == number);
        table.add("e2e p99", |(number, _)| latency_cell(load_at(number).and_then(|row| row.e2e_p99)));
        table.add("lag", |(number, _)| or_dash(load_at(number).and_then(|row| row.lag).map(count)));
    }
    table.add("busiest", |(_, step)| step.busiest.as_deref().unwrap_or_default());
    table.add("saturated", |(_, step)| step.saturated.unwrap_or_default());
    table.into_block(1)
}

/// A row for each step and workload.
fn steps_by_load(ramp: &RampRow, loads: &[StepLoad<'_>]) -> Block {
    let mut table = TableBuilder::new(loads);
    table.add(&ramp.phase, |row| format!("step {}", row.step));
    table.add("load", |row| row.load);
    table.add("p99", |row| latency_cell(row.p99));
    table.add("e2e p99", |row| latency_cell(row.e2e_p99));
    table.add("lag", |row| or_dash(row.lag.map(count)));
    table.into_block(2)
}

fn latency_cell(bin: Option<WorstBin>) -> String {
    or_dash(bin.map(|bin| marked(bin.micros * 1_000, bin.is_lower_bound)))
}

pub(super) fn resources(result: &RunResult) -> Vec<Block> {
    let width = result.measurements.usage.resources.iter().map(|row| row.phase.len()).max().unwrap_or(0);
    let mut blocks = Vec::new();
    for rows in result.measurements.usage.resources.chunk_by(|one, other| one.phase == other.phase) {
        let busy: Vec<String> = rows
            .iter()
            .take(RESOURCES_SHOWN)
            .filter(|row| row.busy_bp >= MIN_BUSY_BP)
            .map(ToString::to_string)
            .collect();
        if !busy.is_empty() {
            blocks.push(Block::phrases(&format!("  busy in {:<width$}  ", rows[0].phase), busy, ", "));
        }
    }
    for bottleneck in result.measurements.usage.bottlenecks.iter().filter(|it| it.is_saturated) {
        blocks.push(Block::words(&format!("  limit in {}  ", bottleneck.phase), &bottleneck.to_string()));
    }
    blocks
}
