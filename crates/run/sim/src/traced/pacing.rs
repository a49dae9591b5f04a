//! Runs traced nodes and users' programs side by side. Each side has a driver with its own clock;
//! `tracer::driver` says why.

use std::time::Duration;

use program_host::{Bridge, Outside};
use protocol::run_time::Time;
use traced_nodes::Runner;
use world::World;

/// The programs begin after this time, so that the nodes have their date without a jump of their clocks.
pub(crate) const FORMATION_TIME: Duration = Duration::from_secs(15);

/// A clock cannot go back when the other side sends something, so neither gets further ahead than this.
const STEP: Duration = Duration::from_millis(1);

/// The [`world::Pace`] of such a world.
pub(crate) fn pace_with_programs(
    runner: &mut Runner<'_>,
    bridge: &Bridge,
    outside: &mut dyn Outside,
    world: &World,
    next: Option<Time>,
) -> bool {
    let mut limit = world.now();
    let next = next.unwrap_or(limit + STEP);
    loop {
        limit = next.min(limit + STEP);
        if bridge.exchange(outside, world, Some(limit)) || runner.pace(world, Some(limit)) {
            return true;
        }
        if limit == next {
            return false;
        }
    }
}
