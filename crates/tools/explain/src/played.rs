//! Executes a run in this process, and keeps the evidence that explains it.
//!
//! A run keeps all its rare events ("milestones", such as elections), but only the newest of its frequent events and
//! messages ("traffic", such as appends). Runs are deterministic, so missing evidence is collected by repeating the
//! run.

use std::ops::Range;

use cluster_checks::event::Stamped;
use history::SendRef;
use program_host::Outside;
use protocol::run_time::{MILLISECOND, Time};
use report::played::PlayedFault;
use report::{RunIdentity, RunResult};
use scenario::Scenario;
use sim::{Checkpoint, Detail, Evidence, Extras, InParallel, Options, RunError, Trace, WaitEvidence};
use transcript::{Recorder, Transcript};

use crate::checkpoints;
use crate::journal::{Journal, UnusableJournal};

/// How much traffic a run keeps for its report. This is enough for all traffic of most runs, and takes a few megabytes.
pub const USUAL: Detail = Detail { most: 1 << 16, until_ns: u64::MAX };
/// Keeps the [`USUAL`] traffic, and the causes of events that the module `waits` needs. The causes take up to 50 MB.
pub const WITH_CAUSES: RecordingOptions =
    RecordingOptions { detail: USUAL, causes: 1 << 20, verbose_hosts: Vec::new(), stop: None, in_parallel: None };
/// How much traffic a run keeps when it is repeated for its transcript.
pub const WHOLE: Detail = Detail { most: 1 << 18, ..USUAL };
/// When an instant of a run is shown, this many nanoseconds before and after it are shown too.
pub const AROUND: u64 = 250 * MILLISECOND;

/// How much evidence a run keeps.
#[derive(Clone, Debug)]
pub struct RecordingOptions {
    /// The maximum number of frequent events and of messages, and the time at which their recording stops.
    pub detail: Detail,
    /// The maximum number of events whose causes are kept.
    pub causes: usize,
    /// The traced nodes that also log their INFO lines, which may change the run.
    pub verbose_hosts: Vec<String>,
    /// A checkpoint of the original run, soon after which the repetition stops.
    pub stop: Option<Checkpoint>,
    pub in_parallel: Option<InParallel>,
}

impl From<Detail> for RecordingOptions {
    fn from(detail: Detail) -> Self {
        Self { detail, causes: 0, ..WITH_CAUSES }
    }
}

/// Chooses how much evidence a run keeps for its report. A scenario without faults is run for its metrics, so it keeps
/// no causes.
pub fn for_report(plan: &Scenario) -> RecordingOptions {
    if plan.faults.is_empty() { USUAL.into() } else { WITH_CAUSES }
}

/// Why a run has no result.
#[derive(Debug, thiserror::Error)]
pub enum PlayError {
    #[error("the run of {scenario} with seed {seed} did not end: {why}")]
    DidNotEnd { scenario: String, seed: u64, why: Box<RunError> },
    /// The nodes of another broker cannot run.
    #[error(transparent)]
    Broker(Box<RunError>),
    #[error(transparent)]
    Journal(#[from] UnusableJournal),
}

/// A finished run with its result and its evidence.
pub struct RecordedRun {
    /// The scenario with all its random values resolved by the seed.
    pub plan: Scenario,
    pub result: RunResult,
    pub trace: Trace,
    pub evidence: Evidence,
    pub waits: WaitEvidence,
    pub(crate) faults: Vec<PlayedFault>,
    /// The clients' history as the black-box checks read it, if the caller asked to keep it.
    pub history: Option<history::Run<'static>>,
    /// What traced nodes have printed.
    pub node_log: Option<String>,
    /// The decoded messages, records and log lines of the run. Unless its nodes are traced, it is empty
    /// until [`Self::transcribe`] fills it.
    pub transcript: Transcript,
    /// The recorded input of the user's programs, which replaces those programs when the run is repeated.
    pub journal: Option<Journal>,
    /// Set if only the beginning of a run was repeated. The result then describes only that part.
    pub stop: Option<Checkpoint>,
    /// Returns whether the user has interrupted the command. An interrupt also stops a repetition of the run.
    is_interrupted: Option<fn() -> bool>,
    options: Options,
    /// The limits with which `evidence` was recorded.
    detail: Detail,
}

impl RecordedRun {
    /// Runs a scenario.
    pub fn run(
        scenario: &Scenario,
        options: Options,
        mut extras: Extras<'_>,
        progress: &mut dyn FnMut(u64),
    ) -> Result<Self, PlayError> {
        // A transcript costs little beside traced nodes, and repeating their run costs much.
        if scenario.traced_broker().is_some() && extras.transcript.is_none() {
            extras.detail = WHOLE;
            extras.transcript = Some(Recorder::new(WHOLE.most, WHOLE.until_ns));
        }
        let recorder = extras.transcript.clone();
        let Extras { detail, is_interrupted, .. } = extras;
        let sim::Finished { plan, result, trace, evidence, waits, faults, history, node_log, .. } =
            sim::run(scenario, &options, extras, progress).map_err(|why| match why {
                RunError::Traced(_) | RunError::NeedsOwnBroker(_) => PlayError::Broker(Box::new(why)),
                _ => PlayError::DidNotEnd { scenario: scenario.name.clone(), seed: options.seed, why: Box::new(why) },
            })?;
        Ok(Self {
            plan,
            result,
            trace,
            evidence,
            waits,
            faults,
            history,
            node_log,
            transcript: recorder.map(|recorder| recorder.finish()).unwrap_or_default(),
            journal: None,
            stop: None,
            is_interrupted,
            options,
            detail,
        })
    }

    /// Wraps the result of a run on real brokers. Such a run cannot be repeated to collect more evidence.
    pub fn of_real(plan: Scenario, result: RunResult, evidence: Evidence) -> Self {
        let RunIdentity { path, sets, seed, build, .. } = result.identity.clone();
        let options = Options { path, sets, seed, trace: None, build, record: None };
        Self {
            plan,
            result,
            trace: Trace::default(),
            evidence,
            waits: WaitEvidence::default(),
            faults: Vec::new(),
            history: None,
            node_log: None,
            transcript: Transcript::default(),
            journal: None,
            stop: None,
            is_interrupted: None,
            options,
            detail: Detail::default(),
        }
    }

    /// Repeats an earlier run from its resolved scenario. The journal, if any, replaces the user's programs. `limits`
    /// says how much evidence to keep. With `transcribes`, the transcript is recorded too.
    pub fn again(
        plan: &Scenario,
        options: Options,
        journal: Option<&Journal>,
        limits: impl Into<RecordingOptions>,
        transcribes: bool,
    ) -> Result<Self, PlayError> {
        Self::repeat(plan, options, journal, limits.into(), transcribes, None)
    }

    fn repeat(
        plan: &Scenario,
        options: Options,
        journal: Option<&Journal>,
        RecordingOptions { detail, causes, verbose_hosts, stop, in_parallel }: RecordingOptions,
        transcribes: bool,
        original: Option<&Self>,
    ) -> Result<Self, PlayError> {
        let mut replay = journal.map(Journal::replay).transpose()?;

        let mut extras =
            Extras { detail, causes, is_interrupted: original.and_then(|run| run.is_interrupted), ..Extras::default() };
        // A repetition only collects evidence, all of which comes from the scenario's timeline. The extra measurement
        // windows of a reduced run can be skipped, because the original run already has the result.
        extras.skips_windows = original.is_some();
        extras.transcript = transcribes.then(|| Recorder::new(detail.most, detail.until_ns));
        extras.verbose_hosts = verbose_hosts;
        extras.stop_after = stop.map(|checkpoint| Time(checkpoint.at));
        extras.in_parallel = in_parallel;
        extras.outside = replay.as_mut().map(|replay| replay as &mut dyn Outside);

        let played = Self::run(plan, options, extras, &mut |_| {})?;
        Ok(Self { journal: journal.cloned(), stop, ..played })
    }

    /// Whether this is the beginning of a run, and has had the same events as that run.
    pub fn has_reached_stop(&self) -> bool {
        self.stop.is_some_and(|stop| self.trace.checkpoints.contains(&stop))
    }

    /// Repeats this run to collect other evidence. Returns `None` if the run was interrupted, or if the repetition
    /// fails or has a different trace hash.
    fn repeat_for_evidence(&self, limits: RecordingOptions, transcribes: bool) -> Option<Self> {
        if self.result.findings.was_interrupted {
            return None;
        }

        let options = Options { trace: None, record: None, ..self.options.clone() };
        let again = Self::repeat(&self.plan, options, self.journal.as_ref(), limits, transcribes, Some(self)).ok()?;
        let is_same = again.has_reached_stop() || again.result.identity.trace_hash == self.result.identity.trace_hash;
        is_same.then_some(again)
    }

    /// Repeats the run to record its transcript, unless that has been done. For a long run, only the newest traffic
    /// before `until_ns` is kept.
    pub fn transcribe(&mut self, until_ns: u64) {
        let is_short = self.result.measurements.counters.requests < WHOLE.most as u64 / 4;
        let detail = if is_short { WHOLE } else { Detail { until_ns, ..WHOLE } };
        if self.detail == detail {
            return;
        }

        if let Some(again) = self.repeat_for_evidence(RecordingOptions { stop: self.stop, ..detail.into() }, true) {
            self.evidence = again.evidence;
            self.transcript = again.transcript;
            self.detail = detail;
        }
    }

    /// The earliest time since which no traffic has been dropped from the evidence. It is 0 if nothing was dropped.
    pub fn complete_from(&self) -> u64 {
        let Evidence { traffic, messages, .. } = &self.evidence;
        let mut from_ns = 0;
        if traffic.len() == self.detail.most
            && let Some(event) = traffic.first()
        {
            from_ns = event.at_ns;
        }
        if messages.len() == self.detail.most
            && let Some(message) = messages.first()
        {
            from_ns = from_ns.max(message.at_ns);
        }
        from_ns
    }

    /// Whether the evidence contains all traffic of this time range.
    pub fn has(&self, time: &Range<u64>) -> bool {
        self.complete_from() <= time.start && time.end <= self.detail.until_ns
    }

    /// Makes sure that the evidence contains the traffic of this time range, up to `max_events` events. If the run
    /// did not keep that traffic, the run is repeated.
    pub fn look_at(&mut self, time: Range<u64>, max_events: usize) {
        if self.has(&time) {
            return;
        }
        self.collect_evidence(Detail { most: max_events, until_ns: time.end }.into());
    }

    /// Repeats the run as far as these limits need, and takes the traffic and the causes of the repetition.
    pub(crate) fn collect_evidence(&mut self, limits: RecordingOptions) {
        let stop = checkpoints::first_after(&self.trace.checkpoints, limits.detail.until_ns).or(self.stop);
        if let Some(again) = self.repeat_for_evidence(RecordingOptions { stop, ..limits }, false) {
            self.evidence.traffic = again.evidence.traffic;
            self.evidence.messages = again.evidence.messages;
            self.waits.causes = again.waits.causes;
            self.detail = again.detail;
        }
    }

    /// Whether the wait of a record for its acknowledgement, or for a `reader`, is due to the large records of a scaled
    /// timeline. The result has the latencies of a full-size window instead.
    pub fn is_scale_artifact(&self, send: SendRef<'_>, reader: Option<&str>) -> bool {
        let load = &self.evidence.history.loads[usize::from(send.load)].name;
        self.result.notes.origins.is_replaced(load, reader, send.intended_ns)
    }

    /// The milestones and the kept traffic events, merged in the order in which they happened.
    pub fn events(&self) -> Vec<&Stamped> {
        let mut events = Vec::new();
        let mut milestones = self.evidence.milestones.iter().peekable();
        for event in &self.evidence.traffic {
            while let Some(milestone) = milestones.next_if(|milestone| milestone.id < event.id) {
                events.push(milestone);
            }
            events.push(event);
        }
        events.extend(milestones);
        events
    }

    /// The requests and responses that were sent in this time range.
    pub fn messages(&self, time: Range<u64>) -> impl Iterator<Item = Message<'_>> {
        let all = &self.evidence.messages;
        let name = |host: u32| self.evidence.hosts.get(&host).map_or("?", |(name, _)| name);
        let later = all[all.partition_point(|it| it.at_ns < time.start)..].iter();
        later.take_while(move |it| it.at_ns < time.end).map(move |it| Message {
            at_ns: it.at_ns,
            from: name(it.from.0),
            to: name(it.to.0),
            frame: it.frame,
        })
    }
}

/// A request or a response, with the time at which it was sent.
pub struct Message<'a> {
    pub at_ns: u64,
    pub from: &'a str,
    pub to: &'a str,
    pub frame: runtime::Frame,
}
