//! The program `simctl`: the library `cli`, with the commit, the profile and the scenarios of this build.

mod allocator;

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: allocator::MiMalloc = allocator::MiMalloc;

const SCENARIOS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/shipped.rs"));

fn main() -> ExitCode {
    cli::main(env!("WAVETANK_COMMIT"), env!("WAVETANK_PROFILE"), SCENARIOS)
}
