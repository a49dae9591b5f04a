//! Carries out a scenario in a world and judges the run.
//!
//! [`run`] is a function of scenario, seed, planted bug and build. The world's time starts at 0. The phases begin at
//! a whole second, once the cluster has formed; reports call the time before that the phase `setup`. After the last
//! phase everything is healed, and the cluster gets the time that it may take to recover, which follows from its
//! timeouts. Then a new consumer reads every partition, the clients are stopped, and logs, groups and disks are judged
//! in one state.
//!
//! With an [`Outside`], the run is also a function of its inputs.

#![doc(hidden)]

mod brokers;
pub mod catalog;
pub mod cluster;
mod content;
pub mod control;
mod core;
mod delayed_plants;
mod disks;
mod ending;
mod evidence;
mod fail_fast;
mod forced;
mod fresh;
mod goals;
mod holds;
mod outcome;
mod overload;
mod programs;
mod released;
mod secure;
mod stages;
mod start;
mod stuck;
mod timeline;
mod triggers;
mod twins;
mod watch;

pub use player::budget;
use program_host::{Bridge, Outside};
use scenario::node::BadConfiguration;
use scenario::{Scenario, hardware};
use transcript::Recorder;
use world::{Pace, World};

use control::queue::CommandQueue;

pub use evidence::{Detail, Evidence, WaitEvidence};
pub use outcome::{Finished, Options, Recorded, Trace};
pub use scenario::node::{CONTROLLER_PORT, PORT, node_properties};
pub use start::{UnknownHost, check_trace};
pub use watch::TraceOf;
pub use world::{CHECKPOINT_EVERY, SentFrame};

/// Why a run has no result.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    #[error(transparent)]
    Configuration(#[from] BadConfiguration),
    #[error("it has a program, so run it with `simctl test FILE -- COMMAND`")]
    NoPrograms,
    /// Nothing more could happen in the world before the run was over.
    #[error("{0}")]
    Stalled(world::Stalled),
}

/// What a run keeps, and what takes part in it, beyond its scenario.
#[derive(Default)]
#[non_exhaustive]
pub struct Extras<'a> {
    pub detail: Detail,
    /// Of how many events the causes are kept: the last ones up to the time of `detail`.
    pub causes: usize,
    /// Whether to keep a copy of the history.
    pub keeps_history: bool,
    /// Gets what messages, records and log lines say.
    pub transcript: Option<&'a Recorder>,
    /// Runs the scenario's programs.
    pub outside: Option<&'a mut dyn Outside>,
    /// Gives commands from inside the world. The run lasts until it returns.
    pub function: Option<control::Function<'a>>,
    /// Whether the correct loads are judged as if they were programs. That tests the judge.
    pub judges_loads: bool,
    /// Is asked after each event. Once it returns true, the run stops and reports what has happened so far.
    pub is_interrupted: Option<fn() -> bool>,
}

/// Runs the plan that the seed makes of a scenario. `progress` is called with the world's time now and then. The run
/// and its trace hash do not depend on what `extras` keeps of it.
pub fn run(
    scenario: &Scenario,
    options: &Options,
    extras: Extras<'_>,
    progress: &mut dyn FnMut(u64),
) -> Result<Finished, RunError> {
    let Extras { detail, causes, keeps_history, transcript, mut outside, function, judges_loads, is_interrupted } =
        extras;
    if outside.is_none() && !scenario.programs.is_empty() {
        return Err(RunError::NoPrograms);
    }
    let mut plan = scenario.plan(options.seed);
    if function.is_some() {
        control::add_open_phase(&mut plan.scenario, false);
    }
    let small = plan.scenario.scaled_down();
    let unscaled = std::mem::replace(&mut plan.scenario, small);
    let scenario = &plan.scenario;
    let config = hardware::world_config(scenario);
    let _scaled = probe::Scaled::new(|scale| scenario::node::scaled(scenario, scale));
    let date_ms = outside.as_mut().map(|outside| outside.date_ms());
    let bridge = outside.is_some().then(|| Bridge::new(PORT));
    let commands = (bridge.is_some() || function.is_some()).then(|| CommandQueue::new(bridge.clone(), scenario));
    let mut pace = outside
        .zip(bridge.clone())
        .map(|(outside, bridge)| move |world: &World, next| bridge.exchange(outside, world, next));
    let in_world = delayed_plants::during(|| {
        World::run_paced(options.seed, config, pace.as_mut().map(|pace| pace as Pace<'_>), |world| {
            // The cluster forms in no time. It begins so much earlier, that its clocks never have to go back.
            if let Some(date_ms) = date_ms {
                world.set_date(date_ms - start::FORM_MAX.as_secs().cast_signed() * 1_000);
            }
            let retain = stages::Retain { detail, causes, history: keeps_history, transcript };
            let participants = stages::Participants { bridge, commands, function, judges_loads, is_interrupted };
            stages::carry_out(world, scenario, options, retain, participants, progress)
        })
    });
    let unmeasured = in_world.map_err(RunError::Stalled)??;
    let mut finished = unmeasured.conclude(plan.clone());
    finished.result.conditions = report::Conditions::of(&unscaled);
    finished.plan = unscaled;
    Ok(finished)
}
