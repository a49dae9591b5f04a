//! `simctl test`: programs of the user run beside a simulated cluster.

pub mod arguments;
mod default_cases;
mod one;
mod prepare;

use std::io;
use std::time::Duration;

use computer::exit::{INTERRUPTED, USAGE};
use computer::{interrupt, pool};
use search::seeds::Seeds;

use crate::shared::terminal::Terminal;
use crate::sweep::programs::of_programs;
use arguments::TestArguments;
pub use one::{Test, Tested};
use prepare::{child, prepare};

/// Runs the command.
pub fn test(arguments: &TestArguments, terminal: &mut Terminal) -> io::Result<u8> {
    let &TestArguments { seed, repeat, jobs, verbose, .. } = arguments;
    if !arguments.commands.are_given() {
        return Ok(
            terminal.refuse("there is no program to test; its command follows `--`: simctl test -- python3 app.py")
        );
    }
    if let Some(parent) = arguments.parent {
        end_with_parent(parent)?;
    }
    let is_one_run = arguments.seeds.is_none() && repeat.is_none();
    if is_one_run && arguments.night.known.is_some() {
        return Ok(terminal.refuse("--known judges many runs of a scenario; add --seeds or --repeat"));
    }
    let night = match arguments.night.read(terminal) {
        Ok(night) => night,
        Err(code) => return Ok(code),
    };
    let Some(file) = &arguments.file else { return default_cases::run(arguments, terminal) };
    if is_one_run {
        interrupt::listen();
    } else {
        interrupt::listen_for_sweep();
    }
    let Some(test) = prepare(arguments, file, terminal) else { return Ok(USAGE) };
    if is_one_run {
        return Ok(test.run(terminal)?.print(arguments, terminal));
    }
    let seeds = arguments.seeds.clone().unwrap_or(Seeds::one(seed));
    let at_once = pool::sleeping_jobs(jobs);
    of_programs(&test.scenario, &child(&test), (&seeds, repeat), at_once, verbose, night.as_ref(), terminal)
}

/// Ends this process, and with it its programs, when the `simctl` that has started it is gone.
#[expect(clippy::disallowed_methods, reason = "this thread is outside the world")]
fn end_with_parent(parent: u32) -> io::Result<()> {
    let watch = move || {
        while std::os::unix::process::parent_id() == parent {
            std::thread::sleep(Duration::from_millis(200));
        }
        std::process::exit(INTERRUPTED.into())
    };
    std::thread::Builder::new().name("parent".to_owned()).spawn(watch).map(drop)
}
