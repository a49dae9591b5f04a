//! The output of the program: lines on standard output and error, and its exit code for wrong usage.

use std::fmt::Display;
use std::io::Write as _;

/// The exit code if the arguments or the configuration are wrong. Nothing was started then.
pub const USAGE: u8 = 2;

/// Prints a line to standard output, which may be closed.
pub(crate) fn print_line(line: &str) {
    let mut out = std::io::stdout().lock();
    drop(writeln!(out, "{line}").and_then(|()| out.flush()));
}

pub(crate) fn print_error(line: &(impl Display + ?Sized)) {
    drop(writeln!(std::io::stderr(), "error: {line}"));
}

#[expect(clippy::disallowed_methods, reason = "NO_COLOR is how a terminal's user says so")]
pub fn styled() -> bool {
    use std::io::IsTerminal as _;
    std::io::stderr().is_terminal() && std::env::var("NO_COLOR").is_err()
}
