//! `simctl completions` and `simctl schema`: what shells and editors need, made of the program's own definitions.

use std::io;

use clap::CommandFactory;

use crate::arguments::{Cli, CompletionsArguments};
use crate::terminal::Terminal;

pub fn completions(arguments: &CompletionsArguments, terminal: &mut Terminal) -> io::Result<u8> {
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut Cli::command(), "simctl", &mut script);
    terminal.print(&String::from_utf8_lossy(&script)).map(|()| 0)
}

pub fn schema(terminal: &mut Terminal) -> io::Result<u8> {
    terminal.print(&format!("{:#}", scenario::json_schema())).map(|()| 0)
}
