//! The program `simctl`: the library `cli`, with the commit, the profile and the scenarios of this build.

mod allocator;

use std::process::ExitCode;

// This dependency has no code. It selects the features of libraries.
use cargo_features as _;
use wavetank_simctl::{COMMIT, PROFILE, SCENARIOS};

#[global_allocator]
static ALLOCATOR: allocator::Allocator = allocator::Allocator;

fn main() -> ExitCode {
    allocator::allow_huge_pages_for_children();
    cli::main(COMMIT, PROFILE, SCENARIOS)
}
