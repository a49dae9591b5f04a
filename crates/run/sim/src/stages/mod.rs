//! The part of a run that happens in the world, stage by stage: build, form, play, end, check.
//!
//! Each stage returns what the later ones need. [`carry_out`] shows their order.

mod end;
mod follow;
mod judge;
mod play;
mod stage;
mod still;
mod verdict;

use program_host::Bridge;
use runtime::lock;
use scenario::Scenario;
use scenario::node::BadConfiguration;
use world::{Tape, World};

use crate::control::Function;
use crate::control::queue::CommandQueue;
use crate::evidence::{self, Detail};
use crate::fail_fast::FailFast;
use crate::outcome::Options;
use crate::programs;
use crate::traced::TracedCluster;
use stage::Stage;
use verdict::UnmeasuredRun;

/// What a run keeps beyond its result.
pub(super) struct Retain<'a> {
    pub detail: Detail,
    pub causes: usize,
    pub history: bool,
    pub situations: bool,
    pub transcript: Option<&'a transcript::Recorder>,
}

/// Who takes part in a run beside its scenario.
pub(super) struct Participants<'a> {
    pub bridge: Option<Bridge>,
    pub traced: Option<TracedCluster>,
    pub commands: Option<CommandQueue>,
    pub function: Option<Function<'a>>,
    /// Whether the correct loads are evaluated as if they were programs.
    pub checks_loads: bool,
    pub fail_fast: FailFast,
}

/// Carries a scenario out in a new world.
pub(super) async fn carry_out(
    world: World,
    scenario: &Scenario,
    options: &Options,
    retain: Retain<'_>,
    participants: Participants<'_>,
    progress: &mut dyn FnMut(u64),
) -> Result<UnmeasuredRun, BadConfiguration> {
    let Participants { bridge, traced, commands, function, checks_loads, fail_fast } = participants;
    let traffic = programs::judge::traffic(scenario, bridge.as_ref(), checks_loads);
    let mut stage = Stage::build(&world, scenario, options, bridge, traced, fail_fast.clone(), progress)?;
    if let Some(commands) = commands {
        stage.is_served = commands.verdict.is_some() && commands.bridge.is_some();
        stage.driver.take_commands(commands);
    }
    let Detail { most, until_ns } = retain.detail;
    if retain.causes > 0 {
        world.record_causes(retain.causes, world::Time(until_ns));
    }
    lock(&stage.watch).programs.traffic = traffic;
    world.record_frames(Tape::new(most, until_ns));
    lock(&stage.watch).traffic = (most > 0).then(|| Tape::new(most, until_ns));
    lock(&stage.watch).transcript = retain.transcript.cloned();
    if retain.situations
        && let Some(auditor) = &mut lock(&stage.watch).auditor
    {
        auditor.record_situations();
    }
    let _log = retain.transcript.map(|recorder| evidence::transcribe_logs(&world, recorder));

    let formed = stage.form().await;
    let loads_end = stage.play(formed, function).await;
    lock(&stage.watch).guards.have_loads_ended = true;
    let is_over = loads_end.stopped || loads_end.has_no_cluster && stage.has_traced_nodes();
    let ended = if is_over { None } else { fail_fast.unless_failed(stage.end()).await };
    let ended = ended.unwrap_or_else(|| stage.stop());
    Ok(stage.judge(loads_end, ended, retain.history))
}
