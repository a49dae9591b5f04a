//! Carries out a scenario in a world and judges the run.
//!
//! [`run`] is a function of scenario, seed, planted bug and build. The world's time starts at 0. The phases begin at
//! a whole second, once the cluster has formed; reports call the time before that the phase `setup`. After the last
//! phase everything is healed, and the cluster gets the time that it may take to recover, which follows from its
//! time-outs. Then a new consumer reads every partition.

mod acks;
mod brokers;
pub mod budget;
pub mod cluster;
mod core;
mod curve;
mod echo;
mod ending;
mod ends;
mod evidence;
mod fail_fast;
mod fresh;
mod gauges;
mod goals;
mod groups;
mod laws;
mod load;
mod member;
mod meters;
mod objective;
mod outage;
mod outcome;
mod overload;
mod pacer;
mod read_back;
pub mod real;
mod record;
mod refusals;
mod reigns;
mod removals;
mod resolve;
mod rhythm;
mod schedule;
mod setup;
mod stages;
mod stamper;
mod start;
mod stuck;
mod timeline;
pub mod timers;
mod transactor;
mod triggers;
mod twins;
mod value;
mod verdict;
mod watch;

use world::World;

use crate::scenario::{Scenario, hardware};

pub use crate::scenario::node::{CONTROLLER_PORT, PORT, node_properties};
pub use evidence::{Detail, Evidence};
pub use outcome::{Options, Outcome, Recorded};
pub use start::check_trace;
pub use watch::TraceOf;
pub use world::{CHECKPOINT_EVERY, SentFrame};

/// Runs the plan that the seed makes of a scenario. `progress` is called with the world's time now and then.
pub fn run(scenario: &Scenario, options: &Options, progress: &mut dyn FnMut(u64)) -> Result<Outcome, String> {
    run_with_evidence(scenario, options, Detail::default(), progress).map(|(outcome, _)| outcome)
}

/// Like [`run`], and also returns what happened. The run and its trace hash do not depend on `detail`.
pub fn run_with_evidence(
    scenario: &Scenario,
    options: &Options,
    detail: Detail,
    progress: &mut dyn FnMut(u64),
) -> Result<(Outcome, Evidence), String> {
    let scenario = &scenario.derive(options.seed);
    let config = hardware::world_config(scenario);
    let collected =
        World::run_with(options.seed, config, |world| stages::carry_out(world, scenario, options, detail, progress));
    let collected = collected.map_err(|stalled| stalled.to_string())??;
    Ok(verdict::judge(scenario, options, collected))
}
