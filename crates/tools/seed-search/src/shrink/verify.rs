//! Runs the file of a shrunk case, to see that it fails like the case.

use std::io;

use local_machine::{interrupt, pool};
use shrink::Case;

use crate::child::{ChildRun, Report};
use crate::run_summary::RunSummary;
use crate::shrink::runner::failure_of;

/// The number of runs that show how often a scenario fails.
pub const RATE_RUNS: usize = 10;

/// What the runs of the file have shown.
pub struct Verification {
    /// A run that has failed and has a folder.
    pub line: RunSummary,
    /// Its turn, if its seed had several runs.
    pub turn: Option<u32>,
    /// For people.
    pub facts: Vec<String>,
}

/// Runs the file twice, and once without the injected bug. `None` unless the first two runs repeat that of the case.
pub fn twice(case: &Case, child: &ChildRun) -> io::Result<Option<Verification>> {
    let first = ChildRun { report: Report::Always, ..child.clone() }.run()?;
    if let Some(why) = first.write_error() {
        return Err(io::Error::other(why));
    }
    let second = child.again().run()?;
    let (Some(line), Some(second)) = (first.line, second.line) else { return Ok(None) };
    if !repeats(&line, case) || !repeats(&second, case) {
        return Ok(None);
    }
    let mut facts = vec!["it fails twice with the same trace".to_owned()];
    if child.plant.is_some() {
        let control = ChildRun { plant: None, ..child.clone() }.run()?;
        facts.push(match control.line {
            _ if control.code == 0 => "it passes without the injected bug".to_owned(),
            Some(line) if line.lacks_only_work => format!("it does not fail without the injected bug ({})", line.why),
            _ => "it does NOT pass without the injected bug".to_owned(),
        });
    }
    Ok(Some(Verification { line, turn: None, facts }))
}

/// Counts how often the file fails with its programs, which no seed decides. `None` if it never does.
pub fn rate(case: &Case, child: &ChildRun, at_once: usize) -> io::Result<Option<Verification>> {
    let turn = |index: usize| Some(index as u32 + 1);
    let run = |index| ChildRun { turn: turn(index), report: Report::UnlessPassed, ..child.clone() }.run();
    let mut runs = 0;
    let mut failed = Vec::new();
    pool::run(RATE_RUNS, at_once, &run, &mut |result| {
        if let Some((index, outcome)) = result {
            runs += 1;
            if let Some(line) = outcome.line
                && fails_like(&line, case)
            {
                failed.push((index, line));
            }
        }
        !interrupt::is_requested()
    })?;
    let facts = vec![format!("it failed {} of {runs} times in the same way", failed.len())];
    Ok(failed.pop().map(|(index, line)| Verification { line, turn: turn(index), facts }))
}

fn fails_like(line: &RunSummary, case: &Case) -> bool {
    failure_of(line).is_some_and(|failure| case.is_reproduced_by(&failure))
}

fn repeats(line: &RunSummary, case: &Case) -> bool {
    failure_of(line).is_some_and(|failure| failure.repeats(&case.failure))
}
