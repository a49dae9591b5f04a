//! The server as a program of its own, without the simulator and without injected bugs.

use std::process::ExitCode;

use clap::Parser;
use server::{Arguments, Program, SecurityArguments};

const PROGRAM: Program = Program { name: "wavetank-broker", version: env!("CARGO_PKG_VERSION"), words: &[] };

/// The program.
#[derive(Parser, Debug)]
#[command(name = "wavetank-broker", version, about = "A Kafka-protocol broker and controller", long_about = None)]
struct Cli {
    #[command(flatten)]
    arguments: Arguments,
    #[command(flatten)]
    security: SecurityArguments,
}

fn main() -> ExitCode {
    let cli: Cli = server::parse_arguments().unwrap_or_else(|error| error.exit());
    server::serve_with(&PROGRAM, &cli.arguments, &cli.security)
}
