//! The `simctl` command line: reads scenario files, runs them, writes reports, and returns the outcome as an exit code.
//!
//! Start reading at [`main`], which parses the arguments and dispatches to a command. Each command has a module of the
//! same name. A module imports only from the modules below it in this list, and no command imports another:
//!
//! 1. `reference`: generates and tests the reference pages
//! 2. `command_line`: the list of commands
//! 3. `bench`, `calibrate`, `check`, `clean`, `compare`, `completions`, `ctl`, `explain`, `hunt`, `init`: commands
//! 4. `judge`, `list`, `plot`, `replay`, `report`, `run`, `schema`, `serve`, `shrink`, `size`, `survive`: commands
//! 5. `sweep`, `test`, `whatif`, `why`: commands
//! 6. `seed_sweep`, `grid`: many runs, over seeds or over the values of settings
//! 7. `real_run`, `program_run`, `shrinking`: one run on real brokers, one run with programs, one shrunk failure
//! 8. `shared`: reading scenarios, errors, and the output. A command builds a `Document`, which `shared::output` prints
//!    and stores
//! 9. `arguments`: common options and the parsers of their values

#![cfg_attr(not(internal_docs), doc(hidden))]

mod arguments;
mod bench;
mod calibrate;
mod check;
mod clean;
mod command_line;
mod compare;
mod completions;
mod ctl;
mod explain;
mod grid;
mod hunt;
mod init;
mod judge;
mod list;
mod plot;
mod program_run;
mod real_run;
#[cfg(test)]
mod reference;
mod replay;
mod report;
mod run;
mod schema;
mod seed_sweep;
mod serve;
mod shared;
mod shrink;
mod shrinking;
mod size;
mod survive;
mod sweep;
mod test;
mod whatif;
mod why;

use crate::shared::error::CommandError;
use std::process::ExitCode;

use clap::CommandFactory;
use local_machine::exit::{BUG, USAGE};
use local_machine::program::Program;

use arguments::run::RunArguments;
use command_line::{Cli, Command};
use replay::ReplayArguments;
use report::ReportCommand;
use serve::ServeArguments;
use shared::terminal::Terminal;
use shared::{answers, estimate};

const SERVE: server::Program =
    server::Program { name: "simctl serve", version: env!("CARGO_PKG_VERSION"), words: &["serve"] };

/// Runs the command in the arguments of the process, and returns its exit code. `commit` and `profile` name the build
/// in reports. `scenarios` has the name and the text of each shipped scenario, sorted by name.
///
/// Commands start the current executable again, so it must pass its arguments to this function.
pub fn main(
    commit: &'static str,
    profile: &'static str,
    scenarios: &'static [(&'static str, &'static str)],
) -> ExitCode {
    let words: Vec<_> = std::env::args_os().collect();
    // The gateway starts this executable again as the supervisor of a user's program.
    if words.get(1).is_some_and(|word| word == gateway::supervisor::ARGUMENT) {
        return gateway::supervisor::supervise(&words[2..]).map_or(ExitCode::from(BUG), |()| ExitCode::SUCCESS);
    }
    Program { commit, profile, scenarios }.install();

    let mut cli = match server::parse_arguments::<Cli>() {
        Ok(cli) => cli,
        Err(error) => {
            // Asking for help or the version is not an error.
            let code = if error.use_stderr() { USAGE } else { 0 };
            drop(error.print());
            return ExitCode::from(code);
        }
    };
    if let Command::Serve(ServeArguments { node, security, control: None, plant, .. }) = &cli.command {
        if let Some(Err(error)) = plant.as_deref().map(injected_bugs::choose_plant) {
            Terminal::new().error(&format!("error: {error}"));
            return ExitCode::from(USAGE);
        }
        return server::serve_with(&SERVE, node, security);
    }

    cli.command.expand_options();
    cli.command.drop_known_files();
    // Simulated runs are subject to the limits on memory and CPU time. Runs on real brokers are not.
    if !matches!(&cli.command, Command::Run(arguments) if real_run::is_real(arguments)) {
        estimate::reduce_above(cli.limits);
    }

    match &cli.command {
        // These commands run nothing, or run a scenario that their parent process has already checked against the
        // limits.
        Command::List(_) | Command::Explain(_) | Command::Run(RunArguments { one_of_many: true, .. }) => {}
        Command::Run(arguments) if real_run::is_real(arguments) => {}
        Command::Sweep(arguments) if arguments.on.is_real() => {}
        Command::Bench(arguments) if arguments.is_real_report() => {}
        _ => estimate::limit(cli.limits),
    }

    let mut terminal = Terminal::new();
    if cli.command.expand_patterns() {
        terminal.error("note: no `scenarios` folder found here; using the built-in scenarios");
    }
    if answers_before_warnings(&cli.command, &terminal) {
        terminal.defer_warnings();
    }

    let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        dispatch(cli.command, &mut terminal).or_else(|error| error.report(&mut terminal))
    }));
    local_machine::lock::release_claims();
    for line in terminal.deferred_lines() {
        terminal.error(&line);
    }

    let code = match outcome {
        Ok(Ok(0)) if terminal.has_lost_result => BUG,
        Ok(Ok(code)) => code,
        Ok(Err(error)) if error.kind() == std::io::ErrorKind::BrokenPipe => 0,
        Ok(Err(error)) => {
            terminal.error(&format!("error: {error}"));
            BUG
        }
        Err(_) => {
            terminal.error("error: this is a bug in simctl; the lines above show where it occurred");
            BUG
        }
    };
    ExitCode::from(code)
}

/// Whether scenario warnings are shortened and printed after the answer. Commands that use real brokers or programs
/// print their warnings first, while the user can still interrupt them.
fn answers_before_warnings(command: &Command, terminal: &Terminal) -> bool {
    let verbose = match command {
        Command::Run(arguments) if !arguments.one_of_many && !real_run::is_real(arguments) => arguments.verbose,
        Command::Sweep(arguments) if !arguments.on.is_real() => arguments.verbose,
        Command::Whatif(arguments) => arguments.batch.verbose,
        Command::Survive(arguments) => arguments.batch.verbose,
        Command::Size(arguments) => arguments.batch.verbose,
        _ => return false,
    };
    terminal.is_brief(verbose)
}

/// Runs a command, and returns its exit code.
fn dispatch(command: Command, terminal: &mut Terminal) -> Result<u8, CommandError> {
    match command {
        Command::Run(arguments) if real_run::is_real(&arguments) => real_run::run(&arguments, terminal),
        Command::Clean(arguments) => clean::clean(&arguments, terminal),
        Command::Run(arguments) => run::run(&arguments, terminal),
        Command::Sweep(arguments) if sweep::values::has_values(&arguments) => {
            answers::run(sweep::values::values, &arguments, terminal)
        }
        Command::Sweep(arguments) => sweep::sweep(&arguments, terminal),
        Command::Test(arguments) => test::test(&arguments, terminal),
        Command::Compare(arguments) => answers::run(compare::compare, &arguments, terminal),
        Command::Plot(arguments) => plot::plot(&arguments, terminal),
        Command::Whatif(arguments) => answers::run(whatif::whatif, &arguments, terminal),
        Command::Survive(arguments) => answers::run(survive::survive, &arguments, terminal),
        Command::Size(arguments) => answers::run(size::size, &arguments, terminal),
        Command::Bench(arguments) => answers::run(bench::bench, &arguments, terminal),
        Command::Calibrate(arguments) => answers::run(calibrate::calibrate, &arguments, terminal),
        Command::Hunt(arguments) => hunt::hunt(&arguments, terminal),
        Command::Report(ReportCommand::Merge(arguments)) if !real_run::shards::files(&arguments.folders).is_empty() => {
            real_run::shards::merge(&arguments, terminal)
        }
        Command::Report(ReportCommand::Merge(arguments)) => report::merge(&arguments, terminal),
        Command::Shrink(arguments) => shrink::shrink(&arguments, terminal),
        Command::Replay(arguments) => replay::replay(&arguments, terminal),
        Command::Why(arguments) => why::why(&arguments, terminal),
        Command::Judge(arguments) => judge::judge(&arguments, terminal),
        Command::Check(arguments) => check::check(&arguments, terminal),
        Command::Explain(arguments) if arguments.around.is_some() => {
            let subject = arguments.subject();
            let window =
                ReplayArguments { subject, around: arguments.around, trace: arguments.node, ..Default::default() };
            // `explain` succeeds whatever the verdict of the run is: a violation (1), a missed SLO (3) or inconclusive
            // (4).
            replay::replay(&window, terminal).map(|code| if matches!(code, 1 | 3 | 4) { 0 } else { code })
        }
        Command::Explain(arguments) => explain::explain(&arguments, terminal),
        Command::List(arguments) => list::list(&arguments, terminal),
        Command::Init(arguments) => init::init(&arguments, terminal),
        Command::Schema => schema::schema(terminal),
        Command::Completions(arguments) => completions::completions(&arguments, Cli::command(), terminal),
        Command::Serve(arguments) => {
            let file = arguments.control.as_deref().expect("real brokers are served above");
            serve::serve(&arguments, file, terminal)
        }
        Command::Ctl(arguments) => ctl::ctl(&arguments, terminal),
    }
}
