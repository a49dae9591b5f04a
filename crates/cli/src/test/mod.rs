//! `simctl test`: programs of the user run beside a simulated cluster.

mod cases;
mod prepare;
mod seeds;

use local_machine::interrupt;

use crate::arguments::test::TestArguments;
use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;
use prepare::prepare;

/// Runs the command.
pub fn test(arguments: &TestArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    if !arguments.commands.are_given() {
        return Err(CommandError::usage(
            "there is no program to test; give its command after `--`: simctl test -- python3 app.py",
        ));
    }
    if let Some(parent) = arguments.parent {
        interrupt::end_with_parent(parent)?;
    }
    let is_one_run = arguments.seeds.is_none() && arguments.repeat.is_none();
    if is_one_run && arguments.night.known.is_some() {
        return Err(CommandError::usage(
            "--known applies only to several runs of a scenario; add --seeds or --repeat, or use `allow`",
        ));
    }
    let nightly = arguments.night.read(false, terminal)?;
    let Some(file) = &arguments.file else { return cases::of_command(arguments, terminal) };
    if is_one_run {
        interrupt::listen();
    } else {
        interrupt::listen_for_sweep();
    }
    let test = prepare(arguments, file, terminal)?;
    if is_one_run && !arguments.one_of_many && cases::asks_for_all_cases(&test.scenario) {
        if arguments.debug {
            return Err(CommandError::usage(
                "--debug runs one scenario; add it to the `repro` command of a failed case",
            ));
        }
        return cases::of_file(&test, terminal);
    }
    if arguments.budget.is_some() || !arguments.cases.is_empty() {
        return Err(CommandError::usage(
            "--budget and --case select automatic fault cases, but this file has its own timeline",
        ));
    }
    if arguments.fail_fast {
        return Err(CommandError::usage("--fail-fast stops automatic fault cases, but this file has its own timeline"));
    }
    if is_one_run {
        return Ok(test.run(terminal)?.print(arguments, terminal));
    }
    seeds::run_seeds(&test, nightly.as_ref(), terminal)
}
