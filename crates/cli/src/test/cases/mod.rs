//! `simctl test` without a timeline. It first observes the program without faults, and then tries the fault cases that
//! apply to the requests that the program sends.

mod calm;
mod conclusion;
mod description;
mod effects;
mod observations;
mod queue;
mod runs;
mod selection;
#[cfg(test)]
mod tests;

use std::time::Duration;

use local_machine::machine::Stopwatch;
use local_machine::{folder, interrupt, lock};
use report::times;
use scenario::{Case, Cases, Scenario};

use crate::arguments::test::TestArguments;
use crate::program_run::one::Test;
use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;
use calm::Calm;
use selection::{Selection, is_selected};

/// The default time limit with `--case`, whose prefixes can select hundreds of cases.
const BUDGET: Duration = Duration::from_secs(300);

/// The `--set` option that makes each seed try a random selection of the cases.
pub(crate) const RANDOM: &str =
    r#"timeline.phases=[{name="warmup",for="3m",until="working"},{name="cases",for="40s",cases="random"}]"#;

/// Whether a phase of the scenario asks for all fault cases.
pub(crate) fn asks_for_all_cases(scenario: &Scenario) -> bool {
    scenario.phases.iter().any(|phase| phase.pacing.cases == Some(Cases::All))
}

/// Tests a program that no scenario file describes.
pub(crate) fn of_command(arguments: &TestArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    if arguments.commands.command.is_empty() {
        return Err(CommandError::usage("without a scenario, give the program's command after `--`"));
    }
    interrupt::listen();
    run(arguments, terminal, |terminal| calm::describe(arguments, terminal))
}

/// Tests a program that a scenario file describes.
pub fn of_file(test: &Test<'_>, terminal: &mut Terminal) -> Result<u8, CommandError> {
    run(test.arguments, terminal, |terminal| calm::watch(test, terminal))
}

/// Observes the program without faults by calling `watch`, then tries the fault cases and prints the result.
fn run(
    arguments: &TestArguments,
    terminal: &mut Terminal,
    watch: impl FnOnce(&mut Terminal) -> Result<Calm, CommandError>,
) -> Result<u8, CommandError> {
    let clock = Stopwatch::start();
    for name in &arguments.cases {
        if let Err(error) = Case::read(name)
            && !Case::all().into_iter().any(|case| is_selected(case, name))
        {
            return Err(CommandError::Usage(format!("--case: {}: {}", error.title, error.label.unwrap_or_default())));
        }
    }

    let prepared = folder::prepare(&arguments.out, "scenarios", None);
    prepared
        .and_then(|()| lock::claim(&arguments.out.join("cases.json")))
        .map_err(CommandError::in_folder(&arguments.out))?;
    // Remove the results of an earlier command, which would otherwise look current if this command tries no case.
    for name in ["cases.json", "cases.txt", "junit.xml"] {
        drop(std::fs::remove_file(arguments.out.join(name)));
    }

    let budget = if arguments.cases.is_empty() { arguments.budget } else { arguments.budget.or(Some(BUDGET)) };
    terminal.error(&match budget {
        Some(budget) => {
            format!("testing without faults, then with faults, for up to about {} (--budget)", times::clock(budget))
        }
        None => "testing without faults, then with the core fault cases".to_owned(),
    });
    let calm = watch(terminal)?;
    if !terminal.is_brief(arguments.verbose) {
        terminal.print_result(&description::sentences(calm.program(), &calm.activity));
    }

    if calm.missing_effect.is_some() {
        terminal.error("no effect of the inputs was found, so this test can fail but cannot pass");
    }

    let Selection { entries, notes } = selection::select(arguments, &calm);
    if entries.is_empty() && !arguments.cases.is_empty() {
        let why = "none of these fault cases applies to the requests that the program sends";
        return Err(CommandError::Usage(format!("--case: {}", notes.first().map_or(why, String::as_str))));
    }

    let time = budget.map(|budget| budget.saturating_sub(clock.elapsed()));
    let mut queue = runs::try_all(arguments, &calm, entries, time, terminal)?;
    queue.notes = notes;
    selection::save_history(&queue.entries, &arguments.out)?;
    Ok(conclusion::conclude(arguments, &calm, &queue, terminal)?)
}
