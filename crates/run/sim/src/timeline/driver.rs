//! The state of [`Driver`] and its basic functions.

use std::pin::pin;
use std::sync::{Arc, Mutex};

use collections::SortedSet;
use futures_util::future::select;
use load::producer::RunningProducers;
use load::record::Recorder;
use report::Usage;
use report::meters::{LinkMeters, Meters};
use runtime::lock;
use scenario::Scenario;
use scenario_runner::Timeline;
use world::{FaultId, Time, World};

use crate::cluster::SimulatedCluster;
use crate::control::queue::CommandQueue;
use crate::overload::Busy;
use crate::timeline::state::{self, AppliedFault};
use crate::watch::Watch;

/// The hosts of a world, as the scenario runner and the end of a run act on them.
pub struct Driver<'a> {
    pub(super) world: World,
    pub(super) scenario: &'a Scenario,
    pub(super) watch: Arc<Mutex<Watch>>,
    pub(super) recorder: Recorder,
    pub(super) cluster: SimulatedCluster,
    pub(super) progress: &'a mut dyn FnMut(u64),
    pub timeline: Timeline<'a>,
    pub(super) applied: Vec<AppliedFault>,
    pub(super) stopping: Vec<(String, usize)>,
    pub(super) processes: state::ProcessFaults,
    pub(super) topics: state::TopicJobs,
    pub(super) settling: state::Settling,
    /// Hosts that were frozen for the core phase, with the fault that freezes them.
    pub(super) frozen: Vec<(String, Option<FaultId>)>,
    /// What the measured phases have used.
    pub usage: Usage,
    /// The producers of the loads, which know how long they were held back.
    pub(crate) producers: RunningProducers,
    /// The accounts at the beginning of the phase that is running.
    pub(super) phase_began: Option<Meters>,
    /// The same of the links, if hosts stand in racks.
    pub(super) links_began: Option<LinkMeters>,
    /// The same for the step of a ramp.
    pub(super) step_began: Option<Meters>,
    /// How busy the hardware was when the first fault began.
    pub busy_before: Option<Busy>,
    pub(super) cases: Option<state::CasePhase>,
    /// The labels of the faults that cases have begun. The row of a case says whether it had an effect.
    pub(super) faults_of_cases: SortedSet<String>,
    /// Where commands come in, while the run takes any.
    pub(crate) queue: Option<CommandQueue>,
}

impl<'a> Driver<'a> {
    /// A driver of hosts that are already running.
    pub fn new(
        world: &World,
        scenario: &'a Scenario,
        watch: Arc<Mutex<Watch>>,
        recorder: Recorder,
        cluster: SimulatedCluster,
        progress: &'a mut dyn FnMut(u64),
    ) -> Self {
        Self {
            world: world.clone(),
            timeline: Timeline::new(scenario, recorder.clone()),
            usage: Usage::of(scenario),
            scenario,
            watch,
            recorder,
            cluster,
            progress,
            applied: Vec::new(),
            stopping: Vec::new(),
            processes: state::ProcessFaults::default(),
            topics: state::TopicJobs::default(),
            settling: state::Settling::default(),
            frozen: Vec::new(),
            producers: RunningProducers::default(),
            phase_began: None,
            links_began: None,
            step_began: None,
            busy_before: None,
            cases: None,
            faults_of_cases: SortedSet::new(),
            queue: None,
        }
    }

    pub fn cluster(&mut self) -> &mut SimulatedCluster {
        &mut self.cluster
    }

    /// Hosts of the cluster with a running process.
    pub fn up(&self) -> SortedSet<String> {
        self.cluster.names().filter(|host| self.cluster.is_up(host)).cloned().collect()
    }

    pub(super) fn now(&self) -> u64 {
        self.world.now().0
    }

    /// Waits until this time, until a process cannot go on, or until an event comes that a fault follows. A
    /// command, and what one waits for, end the wait too.
    pub(super) async fn rest_until(&self, at: u64) {
        let failures = self.cluster.failures();
        let events = self.with_watch(|watch| watch.triggers.wake());
        let failed = pin!(failures.notified());
        let come = pin!(events.notified());
        let waits = self.queue.iter().flat_map(|queue| &queue.waits);
        let at = waits.map(|(wait, _)| wait.deadline(self.world.now())).fold(Time(at), Time::min);
        let slept = pin!(self.world.sleep_until(at));
        let rest = select(select(failed, come), slept);
        match &self.queue {
            Some(queue) => _ = select(pin!(queue.called()), rest).await,
            None => _ = rest.await,
        }
    }

    pub(super) fn with_watch<R>(&self, f: impl FnOnce(&mut Watch) -> R) -> R {
        f(&mut lock(&self.watch))
    }

    /// Lets those clients of the loads rest that a fault names.
    pub(super) fn update_resting(&self) {
        self.recorder.set_resting(self.lasting().flat_map(|applied| &applied.resting).copied().collect());
    }

    /// The faults that have not ended.
    pub(super) fn lasting(&self) -> impl Iterator<Item = &AppliedFault> {
        self.applied.iter().zip(&self.timeline.faults).filter(|(_, active)| !active.ended).map(|(applied, _)| applied)
    }

    /// Whether a fault had any effect, as far as the world knows.
    pub(super) fn mattered(&self, applied: &AppliedFault) -> bool {
        applied.ids.is_empty() || applied.ids.iter().any(|id| self.world.fault_state(*id).hits > 0)
    }

    /// What has happened, with the effects that the world has counted for each fault.
    pub fn finish(&mut self) -> scenario_runner::Played {
        let reports = self.world.fault_states();
        for (fault, applied) in self.timeline.faults.iter_mut().zip(&self.applied) {
            fault.span.hits += applied.ids.iter().map(|id| reports[id.0 as usize].hits).sum::<u64>();
        }
        let mut played = self.timeline.finish();
        played.fault_lines.retain(|line| !self.faults_of_cases.contains(&line.label));
        played
    }
}
