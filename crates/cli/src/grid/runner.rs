//! Runs the points of a plan, in parallel simulations or one after the other on real brokers.
//!
//! A run without a result is recorded as such, and the sweep continues.

use std::io;

use local_machine::{interrupt, pool};
use report::{Cost, StoredResult, metrics};
use seed_search::child::{ChildOutcome, ChildRun};
use seed_search::run_details::RunDetails;
use seed_search::run_summary::RunSummary;

use super::model::{Grid, Run, Status, push_new};
use super::plan::{Plan, Setup, first_error};
use crate::arguments::target::RealArguments;
use crate::real_run;
use crate::shared::answers::batch::report_interruption;
use crate::shared::error::CommandError;
use crate::shared::estimate;
use crate::shared::terminal::Terminal;

/// Prints the expected cost of running `points` points like those of `plan`, which take `seconds` together.
pub fn announce(plan: &Plan, points: usize, seconds: f64, setup: &Setup, terminal: &mut Terminal) {
    let runs = points * setup.seeds.len();
    let jobs = if setup.real.is_some() { 1 } else { pool::jobs(setup.jobs).min(runs) };
    let runs = wording::counted(runs, "run");
    if setup.real.is_none() && plan.grid.seeks_peak_throughput() {
        terminal.error(&format!("expect {runs}, {jobs} at a time; their cost grows with the throughput they reach"));
    } else {
        estimate::announce(&runs, seconds, jobs, terminal);
    }
}

/// Adds the runs to the plan's grid. `step` names them in the progress line.
pub fn run(plan: &mut Plan, setup: &Setup, step: &str, terminal: &mut Terminal) -> Result<(), CommandError> {
    // Run all points with one seed before the next seed. A slow drift of a real cluster then shows as variation between
    // seeds, and favours no value.
    let mut jobs = Vec::new();
    for &seed in &setup.seeds {
        for (point, child) in plan.children.iter().enumerate() {
            if plan.grid.points[point].invalid.is_none() {
                jobs.push((point, ChildRun { seed, ..child.clone() }));
            }
        }
    }

    let runs = run_jobs(&jobs, setup, step, terminal)?;
    for ((point, _), run) in jobs.iter().zip(runs) {
        plan.grid.points[*point].runs.push(run);
    }
    add_sources_caption(&mut plan.grid);
    Ok(())
}

/// Adds to the caption where the metrics of reduced runs come from.
pub(crate) fn add_sources_caption(grid: &mut Grid) {
    let sources = grid.runs().find_map(|run| run.details.sources_caption.clone());
    if let Some(sources) = sources {
        push_new(&mut grid.caption, sources);
    }
}

/// Returns a run for each job, which has the index of its point.
pub(crate) fn run_jobs(
    jobs: &[(usize, ChildRun)],
    setup: &Setup,
    step: &str,
    terminal: &mut Terminal,
) -> Result<Vec<Run>, CommandError> {
    if jobs.is_empty() {
        return Ok(Vec::new());
    }
    let runs = match &setup.real {
        Some(target) => run_real(jobs, target, step, terminal)?,
        None => simulate(jobs, pool::jobs(setup.jobs), step, terminal)?,
    };
    if interrupt::is_requested() {
        for run in runs.iter().filter(|run| run.status == Status::Violated) {
            terminal.print_result(&format!("FAIL   {}: {}", run.why, run.command));
        }
        let name = |child: &ChildRun| format!("{}, seed {}", child.sets.join(" "), child.seed);
        let finished = jobs.iter().zip(runs).map(|((_, child), run)| (name(child), run.metrics));
        return Err(report_interruption(finished.collect(), jobs.len(), terminal));
    }
    Ok(runs)
}

fn simulate(jobs: &[(usize, ChildRun)], at_once: usize, step: &str, terminal: &mut Terminal) -> io::Result<Vec<Run>> {
    let mut runs = Vec::new();
    pool::in_order(jobs.len(), at_once, &|index| jobs[index].1.run(), &mut |index, outcome| {
        terminal.progress(&format!("  {step}: {} of {} runs", index + 1, jobs.len()));
        if !outcome.dropped {
            runs.push(of_outcome(&jobs[index].1, outcome));
        }
        !interrupt::is_requested()
    })?;
    Ok(runs)
}

fn of_outcome(child: &ChildRun, outcome: ChildOutcome) -> Run {
    let status = Status::of_exit_code(outcome.code);
    let failed = Run { seed: child.seed, status: Status::NoResult, command: child.command(), ..Run::default() };
    match outcome.line {
        None if outcome.hung => Run { why: "it took longer than --timeout".to_owned(), ..failed },
        None => Run { why: outcome.last_line, ..failed },
        // Metrics that fail a consistency check are no result.
        Some(line) if status == Status::NoResult => Run { why: line.why, ..failed },
        Some(line) => {
            let metrics = line.amounts();
            Run { status, metrics, why: line.why, details: *line.details.unwrap_or_default(), ..failed }
        }
    }
}

fn run_real(
    jobs: &[(usize, ChildRun)],
    target: &RealArguments,
    step: &str,
    terminal: &mut Terminal,
) -> Result<Vec<Run>, CommandError> {
    // An unreachable cluster is reported once, instead of once for each run.
    real_cluster::measure::brokers(&target.target.cluster())?;

    let mut runs: Vec<Run> = Vec::new();
    let mut first_failure = None;
    let mut is_clean = true;
    for (_, child) in jobs {
        terminal.progress(&format!("  {step}: run {} of {}", runs.len() + 1, jobs.len()));
        let command = child.command() + &real_run::options(target);
        let mut run = Run { seed: child.seed, status: Status::NoResult, command, ..Run::default() };
        if !is_clean {
            runs.push(Run { why: "not run, because the clean-up of an earlier run failed".to_owned(), ..run });
            continue;
        }

        match real_run::measure(target, child, terminal) {
            Ok(measured) => {
                is_clean = measured.is_clean;
                let stored = StoredResult::from(&measured.result);
                run.status = Status::of_exit_code(stored.verdict.exit_code());
                run.why = RunSummary::of(&measured.result, &Cost::default()).why;
                if run.status != Status::NoResult {
                    run.metrics = metrics::of_result(&stored);
                    run.details = RunDetails::of(&stored);
                }
            }
            Err(error) => {
                (run.status, run.why) = match &error {
                    CommandError::Usage(why) => (Status::Invalid, why.clone()),
                    CommandError::Rejected(rejection) => (Status::Invalid, first_error(rejection)),
                    CommandError::Unfit(why) => (Status::NoResult, why.clone()),
                    _ => return Err(error),
                };
                first_failure.get_or_insert(error);
            }
        }
        if interrupt::is_requested() {
            return Ok(runs);
        }
        runs.push(run);
    }

    match first_failure {
        Some(error) if runs.iter().all(|run| run.metrics.is_empty()) => Err(error),
        _ => Ok(runs),
    }
}
