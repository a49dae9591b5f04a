//! The program under test.

use std::process::Command;

/// `simctl` as a user starts it. Each command prints one screen.
pub fn with_default_output() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_simctl"));
    command.env_remove("WAVETANK_VERBOSE");
    command
}

/// `simctl` as a script starts it that reads the full tables.
pub fn with_full_output() -> Command {
    let mut command = with_default_output();
    command.env("WAVETANK_VERBOSE", "1");
    command
}
