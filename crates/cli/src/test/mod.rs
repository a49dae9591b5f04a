//! `simctl test`: a program of the user runs beside a simulated cluster.

use std::io;

use sim::{Extras, Options};

use crate::arguments::TestArguments;
use crate::check::read_all;
use crate::exit::USAGE;
use crate::gateway::{Gateway, Launch};
use crate::program::build;
use crate::terminal::Terminal;
use crate::{interrupt, run_report};

/// Runs the command.
pub fn test(arguments: &TestArguments, terminal: &mut Terminal) -> io::Result<u8> {
    let TestArguments { file, seed, sets, verbose, command } = arguments;
    let Some(readings) = read_all(std::slice::from_ref(file), sets, terminal) else { return Ok(USAGE) };
    let scenario = &readings[0].scenario;
    let launches = scenario.programs().iter().flat_map(|program| {
        let launch = Launch { command: command.clone(), env: program.env.clone(), says: program.says.clone() };
        program.hosts().map(move |host| (host, launch.clone()))
    });
    let mut gateway = Gateway::new(launches.collect());
    interrupt::listen();
    let path = file.display().to_string();
    let options = Options { path, sets: sets.clone(), seed: *seed, trace: None, build: build(), record: None };
    let mut extras = Extras::default();
    extras.outside = Some(&mut gateway);
    let finished = sim::carry_out_with(scenario, &options, extras, &mut |_| {}).map_err(io::Error::other)?;
    let result = &finished.outcome.result;
    terminal.print_result(&run_report::summary(result, None, terminal.style(*verbose), false));
    Ok(result.verdict.exit_code())
}
