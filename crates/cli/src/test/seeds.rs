//! `simctl test` with several seeds, or several runs of one.

use local_machine::pool;
use report::command_places;
use seed_search::child::{ChildRun, Report, limit_with_programs};
use seed_search::seeds::Seeds;
use seed_search::sweep::part::{Order, Part};
use seed_search::sweep::table::Appender;
use seed_search::sweep::verdict::SweepVerdict;

use super::cases;
use crate::arguments::test::TestArguments;
use crate::program_run::one::Test;
use crate::program_run::{clock, state};
use crate::seed_sweep::conclusion::{Conclusion, claim_files};
use crate::seed_sweep::progress::Printer;
use crate::seed_sweep::unlimited_engine;
use crate::shared::clocks::describe_clocks;
use crate::shared::error::CommandError;
use crate::shared::estimate;
use crate::shared::nightly::NightlyFiles;
use crate::shared::terminal::Terminal;

/// Runs the test with each seed of `--seeds`, `--repeat` times, each run in its own process.
pub(crate) fn run_seeds(
    test: &Test<'_>,
    night: Option<&NightlyFiles>,
    terminal: &mut Terminal,
) -> Result<u8, CommandError> {
    let Test { arguments, file, scenario, .. } = test;
    let &TestArguments { ref out, repeat, verbose, .. } = *arguments;
    let seeds = arguments.seeds.clone().unwrap_or(Seeds::one(arguments.seed));
    let mut child = ChildRun {
        sets: arguments.sets.clone(),
        out: out.clone(),
        report: if arguments.keep { Report::Always } else { Report::UnlessPassed },
        commands: Some(arguments.child_words()),
        ..ChildRun::new(file, arguments.seed, limit_with_programs(scenario))
    };
    if cases::asks_for_all_cases(scenario) {
        child.sets.push(cases::RANDOM.to_owned());
    }

    let room = pool::sleeping_room(arguments.parallel_runs().or(state::shares_rows(scenario).then_some(1)));
    // In simulated time, the program's own speed decides how long a run takes, so there is no estimate.
    if clock::reason_for_wall_clock(arguments, scenario).is_some() {
        let runs = seeds.iter().count() * repeat.unwrap_or(1) as usize;
        let seconds = runs as f64 * estimate::real_seconds_per_run(scenario);
        estimate::announce(&wording::counted(runs, "run"), seconds, room.most.min(runs), terminal);
    }

    let order = Order::new(std::slice::from_ref(&child.file), &seeds, &child.sets);
    let order = Order { command_places: command_places(scenario), repeat, ..order };
    let mut parts = [Part::new(scenario, 0, &order)];
    claim_files(out, &parts).map_err(CommandError::in_folder(out))?;
    let mut appenders = [Appender::begin(out, &parts[0])?];
    let planned = parts[0].planned();
    let jobs = room.most.min(planned);
    if !terminal.is_brief(verbose) {
        terminal.print_result(&format!("test {}  {planned} runs, up to {jobs} at a time", scenario.name));
    }

    let child_of_seed = |_, seed| ChildRun { seed, ..child.clone() };
    let engine = unlimited_engine(&child_of_seed, room);
    let mut printer = Printer::new(terminal, verbose, repeat.is_none());
    let mut ending = engine.run(&mut parts, &mut appenders, &mut printer)?;
    let records = &parts[0].records;
    let failed = records.iter().filter(|record| record.verdict == SweepVerdict::Fail).count();
    if !terminal.is_brief(verbose) {
        ending.notes.insert(0, format!("failed {failed} of {}", records.len()));
    }
    ending.notes.extend(describe_clocks(records.iter()).map(|clocks| format!("clock: {clocks}")));
    Ok(Conclusion { out, shrink: None, jobs: None, verbose, night }.publish(&parts, &ending, terminal))
}
