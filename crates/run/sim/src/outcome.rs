//! The options of a run and its outcome.

use std::ops::Range;

use cluster_checks::event;
use collections::SortedSet;
use report::played::PlayedFault;
use report::reduced::RecordSamples;
use report::{Build, RunResult};
use scenario::Scenario;
use scenario::node::BadConfiguration;
use serde::{Deserialize, Serialize};
use traced_nodes::TracedError;
use world::{Checkpoint, World};

use crate::evidence::{Evidence, WaitEvidence};
use crate::watch::TraceOf;
use crate::watch::volumes::Volumes;

/// How a scenario is run.
#[derive(Clone, Debug)]
pub struct Options {
    /// The path of the scenario's file, as given.
    pub path: String,
    /// The values of `--set`.
    pub sets: Vec<String>,
    pub seed: u64,
    /// The hosts whose events go into the trace; `None` means no trace.
    pub trace: Option<TraceOf>,
    /// The program that runs.
    pub build: Build,
    /// The numbers of the events to keep, to find where two runs diverge.
    pub record: Option<Range<u64>>,
}

/// Why a run has no result.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    #[error(transparent)]
    Configuration(#[from] BadConfiguration),
    #[error("the scenario has a program, so run it with `simctl test FILE -- COMMAND`")]
    NoPrograms,
    #[error(transparent)]
    Traced(#[from] TracedError),
    #[error("{0} works only with Wavetank's own broker")]
    NeedsOwnBroker(&'static str),
    /// Nothing more could happen in the world before the run was over.
    #[error("{0}")]
    Stalled(world::Stalled),
}

/// Everything that a run leaves.
#[derive(Clone, Debug)]
pub struct Finished {
    /// The scenario with what the seed has drawn.
    pub plan: Scenario,
    pub result: RunResult,
    pub trace: Trace,
    /// How often tasks were polled.
    pub polls: u64,
    pub evidence: Evidence,
    pub waits: WaitEvidence,
    /// What the black-box checks have read, if it was asked for.
    pub history: Option<history::Run<'static>>,
    pub faults: Vec<PlayedFault>,
    /// What traced nodes have printed.
    pub node_log: Option<String>,
    /// Empty unless the run is a scaled timeline or one of its full-size windows.
    pub(crate) samples: RecordSamples,
    pub(crate) volumes: Volumes,
}

/// What a run has kept of its events.
#[derive(Clone, Debug, Default)]
pub struct Trace {
    /// The lines of the trace, if one was wanted.
    pub lines: Vec<String>,
    /// The trace's hash after every thousandth event.
    pub checkpoints: Vec<Checkpoint>,
    /// The events of [`Options::record`].
    pub recorded: Vec<Recorded>,
    /// The names of the situations that the run has reached, if they were asked for.
    pub situations: SortedSet<String>,
}

/// An event of the world as the trace's hash saw it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Recorded {
    /// Its number in the run, from 1.
    pub id: u64,
    /// True time.
    pub at_ns: u64,
    /// The name of a host, or `world`.
    pub host: String,
    /// What happened, in a few words.
    pub text: String,
    /// The number of the event that caused this one; 0 if it is not known.
    pub cause: u64,
    /// The trace's hash before the event.
    pub before: String,
}

impl Recorded {
    pub(super) fn of(event: &world::Recorded, world: &World) -> Self {
        Self {
            id: event.id,
            at_ns: event.at.0,
            host: event.host.map_or("world".to_owned(), |host| world.name(host).to_string()),
            text: event.what.as_ref().map_or_else(|| event.text.clone(), event::describe),
            cause: event.cause.0,
            before: event.before.to_string(),
        }
    }
}
