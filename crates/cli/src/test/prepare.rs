//! Turns the arguments of `simctl test` into a test that is ready to run.

use std::io;
use std::path::Path;

use local_machine::folder;
use scenario::{Reading, Rejection};

use crate::arguments::test::TestArguments;
use crate::program_run::clock;
use crate::program_run::one::Test;
use crate::shared::commands::{AssignError, additions, assign};
use crate::shared::error::CommandError;
use crate::shared::load::load_any;
use crate::shared::other_broker;
use crate::shared::reading::read_all;
use crate::shared::terminal::Terminal;

/// Reads the scenario, and checks the commands and the folder for reports.
pub fn prepare<'a>(
    arguments: &'a TestArguments,
    file: &'a Path,
    terminal: &mut Terminal,
) -> Result<Test<'a>, CommandError> {
    let load = if arguments.piped { load_piped } else { load_any };
    let mut sets = Vec::new();
    if !arguments.piped {
        sets = added_programs(arguments, file).map_err(CommandError::usage)?;
    }
    sets.extend_from_slice(&arguments.sets);
    let scenario = read_all(load, &[file.to_owned()], &sets, terminal)?.remove(0).scenario;
    let commands = assign(&arguments.commands, &scenario).map_err(CommandError::usage)?;
    if !arguments.no_report {
        folder::prepare(&arguments.out, &scenario.name, None).map_err(CommandError::in_folder(&arguments.out))?;
    }
    let test = Test { arguments, file, scenario, commands };
    if let Some(problem) = test.listen_problem().or_else(|| clock::problem(arguments, &test.scenario)) {
        return Err(CommandError::usage(problem));
    }
    other_broker::warm_up(&test.scenario, terminal)?;
    Ok(test)
}

/// The `--set` options that add the programs that the command line names but the scenario lacks.
fn added_programs(arguments: &TestArguments, file: &Path) -> Result<Vec<String>, AssignError> {
    if let Ok(reading) = load_any(file, &arguments.sets) {
        return additions(&arguments.commands, &reading.scenario.programs);
    }
    // The scenario may be invalid only because its faults name a program that the command line has yet to add.
    let added = additions(&arguments.commands, &[])?;
    let helps = load_any(file, &[&added[..], &arguments.sets].concat()).is_ok();
    Ok(if helps { added } else { Vec::new() })
}

fn load_piped(file: &Path, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    scenario::read(&file.display().to_string(), io::read_to_string(io::stdin()).unwrap_or_default().as_bytes(), sets)
}
