//! Runs the program that the command line describes.

use std::io::Write as _;
use std::process::ExitCode;

use crate::arguments::{Arguments, LogFormat, Program};
use crate::console::{USAGE, print_error, styled};
use crate::{cluster, logging, node, settings};

/// Runs one node or several until they are asked to stop. Exit codes: 0 for a stop in good order, 1 if a node could not
/// start, continue or stop cleanly, or was killed, 2 for wrong usage.
pub fn serve(program: &Program, arguments: &Arguments) -> ExitCode {
    if let Err(problem) = logging::start(&arguments.log, arguments.log_format) {
        print_error(&problem);
        return ExitCode::from(USAGE);
    }
    match arguments.brokers {
        Some(count) if count > 1 => cluster::run(program, arguments, count),
        _ => one(program, arguments),
    }
}

fn one(program: &Program, arguments: &Arguments) -> ExitCode {
    let read = match settings::read(arguments) {
        Ok(read) => read,
        Err(problem) => {
            print_error(&problem);
            return ExitCode::from(USAGE);
        }
    };
    let reported = read.problems.render(&read.sources, styled() && arguments.log_format == LogFormat::Text);
    if arguments.log_format == LogFormat::Json && read.settings.is_some() && !reported.is_empty() {
        tracing::warn!("{reported}");
    } else {
        drop(write!(std::io::stderr(), "{reported}"));
    }
    match read.settings {
        Some(settings) => node::run(program, arguments, settings),
        None => {
            print_error("nothing was started");
            ExitCode::from(USAGE)
        }
    }
}
