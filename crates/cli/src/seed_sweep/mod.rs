//! What the commands that run many seeds share: `sweep`, `run` and `test` with several seeds, and `report merge`.
//!
//! A `Part` holds the results of one scenario, and the engine adds a record to it for each run. The [`conclusion`]
//! builds every report from the parts alone, so a resumed or merged sweep gets the same report as an uninterrupted one.

pub mod conclusion;
mod plots;
pub mod progress;
pub mod screen;

use std::time::Duration;

use local_machine::job_limit::JobLimit;
use scenario::Reading;
use seed_search::child::ChildRun;
use seed_search::sweep::engine::Engine;
use seed_search::sweep::part::{Order, Part};

use crate::shared::estimate;
use crate::shared::terminal::Terminal;

/// Prints the expected cost of the runs that are still to be made.
pub(crate) fn announce_cost(
    parts: &[Part],
    readings: &[Reading],
    jobs: usize,
    budget: Option<Duration>,
    terminal: &mut Terminal,
) {
    let mut count = 0;
    let mut seconds = 0.0;
    for (part, reading) in parts.iter().zip(readings) {
        let remaining = part.planned().saturating_sub(part.records.len());
        let runs_per_seed = 1.0 + f64::from(part.head.order.double_run) / 1e6;
        count += remaining;
        seconds += remaining as f64 * runs_per_seed * estimate::seconds_per_run(&reading.scenario);
    }

    let jobs = jobs.min(count);
    let mut runs = wording::counted(count, "run");
    if let Some(budget) = budget {
        runs.insert_str(0, "up to ");
        seconds = seconds.min(budget.as_secs_f64() * jobs as f64);
    }
    estimate::announce_simulated(&runs, seconds, jobs, terminal);
}

/// Creates the empty results of each scenario. Warns if two scenarios have the same name, because their reports would
/// share a folder.
pub(crate) fn empty_parts(order: &Order, readings: &[Reading], terminal: &mut Terminal) -> Vec<Part> {
    let names: Vec<&str> = readings.iter().map(|reading| reading.scenario.name.as_str()).collect();
    for (index, name) in names.iter().enumerate() {
        if let Some(before) = names[..index].iter().position(|known| known == name) {
            let one = &order.files[before];
            let other = &order.files[index];
            terminal.error(&format!(
                "warning: {one} and {other} are both called `{name}`: their reports overwrite each other"
            ));
        }
    }
    readings.iter().enumerate().map(|(index, reading)| Part::new(&reading.scenario, index, order)).collect()
}

/// An engine that makes every run, however many fail and however long they take.
pub(crate) fn unlimited_engine(child: &(dyn Fn(usize, u64) -> ChildRun + Sync), room: JobLimit) -> Engine<'_> {
    Engine { child, room, max_fail: None, policy: None, budget: None, no_cost: false }
}
