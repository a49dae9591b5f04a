//! Carries out a scenario in a world and judges the run.
//!
//! [`run`] is a function of scenario, seed, planted bug and build. The world's time starts at 0. The phases begin at
//! a whole second, once the cluster has formed; reports call the time before that the phase `setup`. After the last
//! phase everything is healed, and the cluster gets the time that it may take to recover, which follows from its
//! timeouts. Then a new consumer reads every partition.

#![doc(hidden)]

mod brokers;
pub mod budget;
pub mod cluster;
mod content;
mod core;
mod delayed_plants;
mod ending;
mod evidence;
mod fail_fast;
mod fresh;
mod gauges;
mod goals;
mod groups;
mod holds;
mod outcome;
mod overload;
mod stages;
mod start;
mod stuck;
mod timeline;
mod triggers;
mod twins;
mod verdict;
mod watch;

use scenario::{Scenario, hardware};
use transcript::{Recorder, Transcript};
use world::World;

pub use evidence::{Detail, Evidence};
pub use outcome::{Options, Outcome, Recorded};
pub use scenario::node::{CONTROLLER_PORT, PORT, node_properties};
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
    let finished = carry_out(scenario, options, detail, false, progress).map_err(|error| error.to_string())?;
    Ok((finished.outcome, finished.evidence))
}

/// Everything that a run leaves.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Finished {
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
    play(scenario, options, detail, keeps_history, None, progress)
}

/// Like [`run_with_evidence`], and also returns what messages, records and log lines said. That takes longer.
pub fn transcribe(scenario: &Scenario, options: &Options, detail: Detail) -> Result<(Finished, Transcript), RunError> {
    let recorder = Recorder::new(detail.most, detail.until_ns);
    let finished = play(scenario, options, detail, false, Some(&recorder), &mut |_| {})?;
    Ok((finished, recorder.finish()))
}

fn play(
    scenario: &Scenario,
    options: &Options,
    detail: Detail,
    keeps_history: bool,
    transcript: Option<&Recorder>,
    progress: &mut dyn FnMut(u64),
) -> Result<Finished, RunError> {
    let plan = scenario.plan(options.seed);
    let scenario = &plan.scenario;
    let config = hardware::world_config(scenario);
    let _scaled = probe::Scaled::new(|scale| scenario::node::scaled(scenario, scale));
    let collected = delayed_plants::during(|| {
        World::run_with(options.seed, config, |world| {
            stages::carry_out(world, scenario, options, detail, keeps_history, transcript, progress)
        })
    });
    let mut collected = collected.map_err(RunError::Stalled)?.map_err(RunError::Configuration)?;
    let history = collected.history.take();
    let themes = plan.drawn.iter().filter(|(key, _)| key == "themes");
    collected.usage.themes = themes.flat_map(|(_, names)| names.split(", ")).map(str::to_owned).collect();
    collected.usage.is_plant_unreached = probe::is_unreached();
    let (outcome, evidence) = verdict::judge(scenario, options, collected);
    Ok(Finished { outcome, evidence, history })
}
