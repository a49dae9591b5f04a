//! Finds the loads and programs that did no work, and the faults that had no effect. A run with one does not pass,
//! unless the scenario intends that or a seed has drawn its faults.

mod faults;
mod input;
mod loads;
mod missing_work;
mod programs;
mod reading;
#[cfg(test)]
mod tests;
mod writing;

use crate::result::RunResult;
use crate::result::idle::IdleRow;
pub(crate) use input::{LoadSource, WorkInput};
pub(crate) use reading::OWES_ONE_IN;

/// The rows of a result that has its metrics.
pub(crate) fn idle(input: &WorkInput<'_>, result: &RunResult) -> Vec<IdleRow> {
    // The first window is that of the setup. An obstacle that let no phase begin says it all.
    if input.has_obstacle && result.windows.len() <= 1 {
        return Vec::new();
    }
    let mut rows = loads::idle(input, result);
    rows.extend(programs::idle(input, result));
    rows.extend(faults::idle(input, result));
    rows
}
