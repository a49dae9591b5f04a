//! Carries out a scenario in a world and judges the run.
//!
//! [`run`] is a function of scenario, seed, planted bug and build. The world's time starts at 0. The phases begin at
//! a whole second, once the cluster has formed; reports call the time before that the phase `setup`. After the last
//! phase everything is healed, and the cluster gets the time that it may take to recover, which follows from its
//! timeouts. Then a new consumer reads every partition.
//!
//! With an [`Outside`], the run is also a function of its inputs.

#![doc(hidden)]

mod brokers;
pub mod budget;
pub mod cluster;
mod content;
pub mod control;
mod core;
mod delayed_plants;
mod ending;
mod evidence;
mod fail_fast;
mod forced;
mod fresh;
mod goals;
mod groups;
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
mod verdict;
mod watch;

use program_host::{Bridge, Outside};
use scenario::{Scenario, hardware};
use transcript::{Recorder, Transcript};
use world::{Pace, World};

use control::queue::CommandQueue;

pub use evidence::{Detail, Evidence};
pub use outcome::{Options, Outcome, Recorded};
pub use scenario::node::{CONTROLLER_PORT, PORT, node_properties};
pub use start::{UnknownHost, check_trace};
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
    let finished = carry_out(scenario, options, detail, false, progress).map_err(|error| error.to_string())?;
    Ok((finished.outcome, finished.evidence))
}

/// Everything that a run leaves.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Finished {
    /// The scenario with what the seed has drawn.
    pub plan: scenario::Scenario,
    pub outcome: Outcome,
    pub evidence: Evidence,
    /// What the black-box checks have read, if it was asked for.
    pub history: Option<history::Run<'static>>,
}

/// Why a run has no result.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// A node cannot start with the properties of the scenario.
    #[error("{0}")]
    Configuration(String),
    /// Nothing more could happen in the world before the run was over.
    #[error("{0}")]
    Stalled(world::Stalled),
}

/// Like [`run_with_evidence`], with a typed error, and with a copy of the history if `keeps_history` is set.
pub fn carry_out(
    scenario: &Scenario,
    options: &Options,
    detail: Detail,
    keeps_history: bool,
    progress: &mut dyn FnMut(u64),
) -> Result<Finished, RunError> {
    carry_out_with(scenario, options, Extras { detail, keeps_history, ..Extras::default() }, progress)
}

/// Like [`run_with_evidence`], and also returns what messages, records and log lines said. That takes longer.
pub fn transcribe(scenario: &Scenario, options: &Options, detail: Detail) -> Result<(Finished, Transcript), RunError> {
    let recorder = Recorder::new(detail.most, detail.until_ns);
    let extras = Extras { detail, transcript: Some(&recorder), ..Extras::default() };
    let finished = carry_out_with(scenario, options, extras, &mut |_| {})?;
    Ok((finished, recorder.finish()))
}

/// What a run keeps, and what takes part in it, beyond its scenario.
#[derive(Default)]
#[non_exhaustive]
pub struct Extras<'a> {
    pub detail: Detail,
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
}

/// The most general form of [`run`].
pub fn carry_out_with(
    scenario: &Scenario,
    options: &Options,
    extras: Extras<'_>,
    progress: &mut dyn FnMut(u64),
) -> Result<Finished, RunError> {
    let Extras { detail, keeps_history, transcript, mut outside, function, judges_loads } = extras;
    if outside.is_none() && !scenario.programs().is_empty() {
        return Err(RunError::Configuration(
            "it has a program, so run it with `simctl test FILE -- COMMAND`".to_owned(),
        ));
    }
    let mut plan = scenario.plan(options.seed);
    if function.is_some() {
        control::add_open_phase(&mut plan.scenario, false);
    }
    let scenario = &plan.scenario;
    let config = hardware::world_config(scenario);
    let _scaled = probe::Scaled::new(|scale| scenario::node::scaled(scenario, scale));
    let date_ms = outside.as_mut().map(|outside| outside.date_ms());
    let bridge = outside.is_some().then(|| Bridge::new(PORT));
    let queue = (bridge.is_some() || function.is_some()).then(|| CommandQueue::new(bridge.clone(), scenario));
    let mut pace = outside
        .zip(bridge.clone())
        .map(|(outside, bridge)| move |world: &World, next| bridge.exchange(outside, world, next));
    let collected = delayed_plants::during(|| {
        World::run_paced(options.seed, config, pace.as_mut().map(|pace| pace as Pace<'_>), |world| {
            // The cluster forms in no time. It begins so much earlier, that its clocks never have to go back.
            if let Some(date_ms) = date_ms {
                world.set_date(date_ms - (start::FORM_NS / 1_000_000).cast_signed());
            }
            let kept = stages::Retain { detail, history: keeps_history, transcript, judges_loads };
            stages::carry_out(
                world,
                scenario,
                options,
                kept,
                stages::Participants { bridge, queue, function },
                progress,
            )
        })
    });
    let mut collected = collected.map_err(RunError::Stalled)?.map_err(RunError::Configuration)?;
    let history = collected.history.take();
    let themes = plan.drawn.iter().filter(|(key, _)| key == "themes");
    collected.usage.themes = themes.flat_map(|(_, names)| names.split(", ")).map(str::to_owned).collect();
    collected.usage.is_plant_unreached = probe::is_unreached();
    let (outcome, evidence) = verdict::judge(scenario, options, collected);
    Ok(Finished { plan: plan.scenario, outcome, evidence, history })
}
