//! The program `simctl`: the library `cli`, with the commit, the profile and the scenarios of this build.

mod allocator;

use std::process::ExitCode;

use wavetank_simctl::{COMMIT, PROFILE, SCENARIOS};

#[global_allocator]
static ALLOCATOR: allocator::MiMalloc = allocator::MiMalloc;

fn main() -> ExitCode {
    cli::main(COMMIT, PROFILE, SCENARIOS)
}
