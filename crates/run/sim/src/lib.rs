//! Runs a scenario on a simulated cluster and checks the result.
//!
//! [`run`] is a deterministic function of the scenario, the seed, the injected bug and the build. With an [`Outside`],
//! the run also depends on the external inputs. Start reading at `stages`, which takes a run through these steps:
//!
//! 1. The nodes start at simulated time 0 and form a cluster. Reports call this time the phase `setup`.
//! 2. The scenario's phases begin at a whole second, with their workloads and faults.
//! 3. After the last phase, all faults are healed. The cluster gets a recovery period that is derived from its
//!    timeouts.
//! 4. A new consumer reads every partition, and the clients are stopped.
//! 5. Logs, groups and disks are all checked in the same final state.
//!
//! Throughout the run, `watch` passes every event of the world to the checkers. Before and after a scaled run,
//! `full_size` adds short runs at full size.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod brokers;
pub mod catalog;
mod cluster;
mod content;
pub mod control;
mod core;
mod delayed_plants;
mod disks;
mod duplicate_brokers;
mod evidence;
mod fail_fast;
mod final_leader;
mod forced;
mod fresh;
mod full_size;
mod goals;
mod holds;
mod internal_topics;
mod outcome;
mod overload;
mod programs;
mod recovery;
mod secure;
mod stages;
mod standstill;
mod start;
mod stuck;
mod timeline;
mod traced;
mod triggers;
mod watch;

use std::borrow::Cow;
use std::time::Duration;

use program_host::{Bridge, Outside};
use protocol::run_time::Time;
use report::Verdict;
use report::reduced::RecordSamples;
use scenario::{Scenario, hardware};
pub use scenario_runner::budget;
use traced_nodes::{Broker, Runner};
use transcript::Recorder;
use world::{Pace, World};

use control::queue::CommandQueue;
use fail_fast::FailFast;
use full_size::WindowRunner;
use traced::TracedCluster;

pub use cluster_checks::situations::all as all_situations;
pub use evidence::{Detail, Evidence, WaitEvidence};
pub use full_size::{InParallel, StoredSize};
pub use outcome::{Finished, Options, Recorded, RunError, Trace};
pub use scenario::node::{CONTROLLER_PORT, PORT, node_properties};
pub use start::{UnknownHost, check_trace};
pub use traced_nodes::TracedError;
pub use watch::TraceOf;
pub use world::{CHECKPOINT_EVERY, Checkpoint, SentFrame, TraceHash};

/// What a run keeps, and what takes part in it, beyond its scenario.
#[derive(Default)]
pub struct Extras<'a> {
    pub detail: Detail,
    /// Of how many events the causes are kept: the last ones up to the time of `detail`.
    pub causes: usize,
    /// Whether to keep a copy of the history.
    pub keeps_history: bool,
    /// Whether to record the situations that the run reaches, in [`Trace::situations`].
    pub records_situations: bool,
    /// Gets what messages, records and log lines say.
    pub transcript: Option<Recorder>,
    /// Runs the scenario's programs.
    pub outside: Option<&'a mut dyn Outside>,
    /// Gives commands from inside the world. The run lasts until it returns.
    pub function: Option<control::Function<'a>>,
    /// Whether the correct loads are evaluated as if they were programs. That tests the checker.
    pub checks_loads: bool,
    /// Is asked after each event. Once it returns true, the run stops and reports what has happened so far.
    pub is_interrupted: Option<fn() -> bool>,
    /// The traced nodes that also print their INFO lines. That may change the run.
    pub verbose_hosts: Vec<String>,
    /// Whether a scaled run consists only of its timeline. Its steady latencies and its SLOs are then unreliable.
    pub skips_windows: bool,
    /// The run stops soon after this time, without recovery, read-back or windows. Its verdict means nothing.
    pub stop_after: Option<Time>,
    /// Lets the full-size windows run side by side. The result is the same without it.
    pub in_parallel: Option<InParallel>,
}

/// Runs the plan that the seed makes of a scenario. `progress` is called with the world's time now and then, which
/// starts again in each full-size window. The run and its trace hash do not depend on what `extras` keeps of it.
pub fn run(
    scenario: &Scenario,
    options: &Options,
    extras: Extras<'_>,
    progress: &mut dyn FnMut(u64),
) -> Result<Finished, RunError> {
    if let Some(broker) = Broker::of(scenario)? {
        return run_traced(scenario, broker, options, extras, progress);
    }

    let Extras { detail, causes, keeps_history, is_interrupted, .. } = extras;
    let transcript = extras.transcript.clone();
    let is_closed_world = extras.outside.is_none() && extras.function.is_none();
    let allows_windows = is_closed_world && !extras.skips_windows && extras.stop_after.is_none();
    let is_reduced = |plan: &Scenario| plan.needs_cluster() && report::Scale::of(plan).is_reduced();
    let untraced = Options { trace: None, record: None, ..options.clone() };
    let run_window = |window: &Scenario, progress: &mut dyn FnMut(u64)| {
        run_world(window, &untraced, Extras { is_interrupted, ..Extras::default() }, None, &|_| true, progress)
    };
    // An injected bug has one state for the whole process.
    let in_parallel = if injected_bugs::chosen().is_none() { extras.in_parallel } else { None };

    // The window becomes the run, so that its evidence explains the violation.
    let report_violation = |state: String, window: &Scenario| {
        let transcript = transcript.clone().inspect(Recorder::clear);
        let extras = Extras { detail, causes, keeps_history, transcript, is_interrupted, ..Extras::default() };
        let failed = run_world(window, options, extras, None, &|_| false, &mut |_| {})?;
        let result = failed.result.revised(|mut parts| {
            parts.measurements.reduction.failed_window = Some(state);
            parts
        });
        Ok(Finished { result, ..failed })
    };

    let mut scenario = Cow::Borrowed(scenario);
    if is_closed_world && !scenario.scale.is_full() {
        let plan = scenario.plan(options.seed).scenario;
        let mut windows = WindowRunner { run: &run_window, in_parallel: None, progress };
        match full_size::measure_stored_sizes(&plan, scenario.to_mut(), &mut windows) {
            // An interrupted timeline ends at once.
            Ok(()) | Err(full_size::Stop::Interrupted) => {}
            Err(full_size::Stop::Error(error)) => return Err(error),
            Err(full_size::Stop::Violation { state, window }) => return report_violation(state, &window),
        }
    }

    let needs_windows = |plan: &Scenario| allows_windows && is_reduced(plan);
    let timeline = run_world(&scenario, options, extras, None, &needs_windows, progress)?;
    if !needs_windows(&timeline.plan)
        || timeline.result.findings.was_interrupted
        || timeline.result.verdict() >= Verdict::Safety
    {
        return Ok(timeline);
    }

    match full_size::run_windows(&timeline, WindowRunner { run: &run_window, in_parallel, progress }) {
        Ok(full_size) => {
            let result = report::reduced::combine(timeline.result, &timeline.plan, timeline.samples, &full_size);
            Ok(Finished { result, samples: RecordSamples::default(), ..timeline })
        }
        Err(full_size::Stop::Error(error)) => Err(error),
        Err(full_size::Stop::Interrupted) => Ok(Finished { result: timeline.result.interrupted(), ..timeline }),
        Err(full_size::Stop::Violation { state, window }) => {
            drop(timeline);
            report_violation(state, &window)
        }
    }
}

/// Runs a moment of a scenario at full size, to measure how much space its records take in the logs. Returns nothing if
/// that run fails a check or is interrupted.
pub fn measure_stored_sizes(scenario: &Scenario, options: &Options) -> Result<Vec<StoredSize>, RunError> {
    let run = |window: &Scenario, progress: &mut dyn FnMut(u64)| {
        run_world(window, options, Extras::default(), None, &|_| false, progress)
    };
    let mut windows = WindowRunner { run: &run, in_parallel: None, progress: &mut |_| {} };
    match full_size::stored_sizes(&scenario.plan(options.seed).scenario, &mut windows) {
        Ok(sizes) => Ok(sizes),
        Err(full_size::Stop::Error(error)) => Err(error),
        Err(full_size::Stop::Interrupted | full_size::Stop::Violation { .. }) => Ok(Vec::new()),
    }
}

/// Checks that this computer has what the scenario's broker files need.
pub fn check_brokers(scenario: &Scenario) -> Result<(), RunError> {
    Ok(Broker::of(scenario).map(drop)?)
}

/// Names the scenario's brokers so that another release or broker file gets another name. `None` for Wavetank's.
pub fn identify_brokers(scenario: &Scenario) -> Option<String> {
    Some(Broker::of(scenario).ok()??.identify())
}

/// Does now what the first run with the scenario's brokers would do before it begins. `announce` gets the name of each
/// broker that needs a warm-up.
pub fn warm_up_brokers(
    scenario: &Scenario,
    options: &Options,
    is_interrupted: Option<fn() -> bool>,
    announce: &mut dyn FnMut(&str),
) -> Result<(), RunError> {
    match Broker::of(scenario)? {
        Some(mut broker) => warm_up(&mut broker, options, is_interrupted, announce),
        None => Ok(()),
    }
}

/// Runs a scenario whose nodes are the program of a broker file.
fn run_traced(
    scenario: &Scenario,
    mut broker: Broker,
    options: &Options,
    extras: Extras<'_>,
    progress: &mut dyn FnMut(u64),
) -> Result<Finished, RunError> {
    if injected_bugs::chosen().is_some() {
        return Err(RunError::NeedsOwnBroker("an injected bug"));
    }
    if !scenario.scale.is_full() {
        return Err(RunError::NeedsOwnBroker("a reduced run"));
    }

    warm_up(&mut broker, options, extras.is_interrupted, &mut |_| {})?;
    // The causes of events end at the nodes' sockets, so they explain nothing.
    run_world(scenario, options, Extras { causes: 0, ..extras }, Some(&broker), &|_| false, progress)
}

fn warm_up(
    broker: &mut Broker,
    options: &Options,
    is_interrupted: Option<fn() -> bool>,
    announce: &mut dyn FnMut(&str),
) -> Result<(), RunError> {
    broker.prepare(&format!("{:?}", options.build), &|| is_interrupted.is_some_and(|ask| ask()), &mut |warm_up| {
        announce(&warm_up.broker.name());
        let options = Options { seed: 1, trace: None, record: None, ..options.clone() };
        let reading = scenario::read("warm-up", warm_up.scenario.as_bytes(), &[]).expect("a valid scenario");
        let extras = Extras { is_interrupted, ..Extras::default() };
        run_world(&reading.scenario, &options, extras, Some(warm_up.broker), &|_| false, &mut |_| {})
            .map(|finished| finished.node_log.unwrap_or_default())
    })
}

/// Runs a scenario in one world. `keeps_samples` tells from its plan whether the latency of each record is needed.
fn run_world(
    scenario: &Scenario,
    options: &Options,
    extras: Extras<'_>,
    broker: Option<&Broker>,
    keeps_samples: &dyn Fn(&Scenario) -> bool,
    progress: &mut dyn FnMut(u64),
) -> Result<Finished, RunError> {
    let Extras { detail, causes, keeps_history, records_situations, transcript, .. } = extras;
    let transcript = transcript.as_ref();
    let Extras { mut outside, function, checks_loads, is_interrupted, stop_after, verbose_hosts, .. } = extras;
    if outside.is_none() && !scenario.programs.is_empty() {
        return Err(RunError::NoPrograms);
    }
    let mut plan = scenario.plan(options.seed);
    if function.is_some() {
        control::add_open_phase(&mut plan.scenario, false);
    }
    let small = plan.scenario.scaled_down();
    let unscaled = std::mem::replace(&mut plan.scenario, small);
    let mut described = broker.map(|broker| traced::fit_plan(&mut plan.scenario, broker));
    let scenario = &plan.scenario;
    let config = hardware::world_config(scenario);
    let _scaled = probe::Scaled::new(|scale| scenario::node::scaled(scenario, scale));
    // The cluster forms before the programs begin. It starts so much earlier that its clocks never have to go back.
    let formation = if broker.is_some() { traced::FORMATION_TIME } else { start::FORM_MAX };
    let date_ms = outside.as_mut().map(|outside| outside.date_ms() - formation.as_millis() as i64);
    let bridge = outside.is_some().then(|| Bridge::new(PORT, broker.is_some()));
    let commands = (bridge.is_some() || function.is_some()).then(|| CommandQueue::new(bridge.clone(), scenario));

    let date = date_ms.map_or(World::START_DATE, |date_ms| Duration::from_millis(date_ms.max(0) as u64));
    let new_runner = |broker| Runner::new(broker, scenario, start::client_hosts(scenario), options.seed, date);
    let mut runner = broker.map(new_runner).transpose()?;
    let traced = runner.as_mut().zip(broker).map(|(runner, broker)| {
        runner.verbose_hosts = &verbose_hosts;
        runner.is_interrupted = is_interrupted;
        TracedCluster::new(runner.nodes(), scenario, broker, date)
    });
    let is_paced = runner.is_some() || outside.is_some();
    let pacing_bridge = bridge.clone();
    let mut pace = is_paced.then_some(|world: &World, next| match (&mut runner, &mut outside, &pacing_bridge) {
        (Some(runner), Some(outside), Some(bridge)) => {
            traced::pace_with_programs(runner, bridge, *outside, world, next)
        }
        (Some(runner), ..) => runner.pace(world, next),
        (None, Some(outside), Some(bridge)) => bridge.exchange(*outside, world, next),
        (None, ..) => false,
    });
    let in_world = delayed_plants::during(|| {
        World::run_paced(options.seed, config, pace.as_mut().map(|pace| pace as Pace<'_>), |world| {
            if let Some(date_ms) = date_ms {
                world.set_date(date_ms);
            }
            let retain =
                stages::Retain { detail, causes, history: keeps_history, situations: records_situations, transcript };
            let fail_fast = FailFast::new(scenario, is_interrupted, stop_after);
            let participants = stages::Participants { bridge, traced, commands, function, checks_loads, fail_fast };
            stages::carry_out(world, scenario, options, retain, participants, progress)
        })
    });
    let outcome = runner.map(Runner::finish).transpose()?;
    let unmeasured = in_world.map_err(RunError::Stalled)??;
    if let (Some(outcome), Some(described)) = (&outcome, &mut described) {
        if let Some(why) = unmeasured.formation_failure()
            && !is_interrupted.is_some_and(|ask| ask())
        {
            return Err(TracedError::NotFormed { why, last_lines: outcome.last_lines.clone() }.into());
        }
        described.leaks.clone_from(&outcome.leaks);
        described.complaints.clone_from(&outcome.complaints.summary);
        described.omissions.extend_from_slice(&outcome.complaints.messages);
        if let Some(transcript) = transcript {
            transcript.forget_commits();
            evidence::transcribe_node_logs(transcript, &outcome.entries);
        }
    }

    let keeps_samples = keeps_samples(&unscaled);
    let finished = unmeasured.conclude(&plan, unscaled, options, described, keeps_samples);
    Ok(Finished { node_log: outcome.map(|outcome| outcome.log), ..finished })
}
