//! The program `simctl`: the library `cli`, with the commit, the profile and the scenarios of this build.

use std::process::ExitCode;

/// A run makes hundreds of small allocations for each request, which the C library's allocator does more slowly.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const SCENARIOS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/shipped.rs"));

fn main() -> ExitCode {
    cli::main(env!("WAVETANK_COMMIT"), env!("WAVETANK_PROFILE"), SCENARIOS)
}
