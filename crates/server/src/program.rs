//! Runs the program that the command line describes.

use std::io::Write as _;
use std::process::ExitCode;

use broker::config::secure::FIRST_USERS;
use security::Secret;

use crate::arguments::{Arguments, LogFormat, Program, SecurityArguments};
use crate::console::{USAGE, print_error, print_line, styled};
use crate::{cluster, logging, node, settle, throwaway};

/// Runs one node or several until they are asked to stop. Exit codes: 0 for a stop in good order, 1 if a node could not
/// start, continue or stop cleanly, or was killed, 2 for wrong usage.
pub fn serve(program: &Program, arguments: &Arguments) -> ExitCode {
    if let Err(problem) = logging::start(&arguments.log, arguments.log_format) {
        print_error(&format!("--log {}: {problem}", arguments.log));
        return ExitCode::from(USAGE);
    }
    match arguments.brokers {
        Some(count) if count > 1 => cluster::run(program, arguments, count),
        _ => one(program, arguments),
    }
}

/// Like [`serve`], with the options that stand for properties of security.
pub fn serve_with(program: &Program, arguments: &Arguments, security: &SecurityArguments) -> ExitCode {
    let mut arguments = arguments.clone();
    if security.secure {
        let Ok((sets, told)) = throwaway::prepare(&arguments).inspect_err(print_error) else {
            return ExitCode::FAILURE;
        };
        print_line(&told);
        arguments.sets.splice(..0, sets);
    }
    if !security.add_scram.is_empty() {
        let users: String = security.add_scram.iter().map(Secret::expose).collect();
        arguments.sets.push(format!("{FIRST_USERS}={}", users.replace('\n', " ")));
    }
    serve(program, &arguments)
}

fn one(program: &Program, arguments: &Arguments) -> ExitCode {
    let (read, security) = match settle::read_secured(arguments) {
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
    match read.settings.zip(security) {
        Some((settings, security)) => node::run(program, arguments, settings, security),
        None => {
            print_error("nothing was started");
            ExitCode::from(USAGE)
        }
    }
}
