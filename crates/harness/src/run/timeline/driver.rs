//! The state of [`Driver`] and its basic functions.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::{Arc, Mutex};

use futures_util::future::select;
use runtime::lock;
use world::{FaultId, Time, World};

use crate::measure::{FaultSpan, Window};
use crate::report::{SkippedRow, Usage};
use crate::run::cluster::SimulatedCluster;
use crate::run::meters::Meters;
use crate::run::overload::Busy;
use crate::run::pacer::Pacer;
use crate::run::record::Recorder;
use crate::run::resolve::Sides;
use crate::run::timeline::state::{self, Active, Todo};
use crate::run::triggers::Cue;
use crate::run::watch::Watch;
use crate::scenario::Scenario;

/// Carries out a timeline.
pub struct Driver<'a> {
    pub(super) world: World,
    pub(super) scenario: &'a Scenario,
    pub(super) watch: Arc<Mutex<Watch>>,
    pub(super) recorder: Recorder,
    pub(super) cluster: SimulatedCluster,
    pub(super) progress: &'a mut dyn FnMut(u64),
    /// By time and order of planning.
    pub(super) todo: BTreeMap<(u64, usize), Todo>,
    pub(super) planned: usize,
    /// Events that faults have followed, or will.
    pub(super) cues: Vec<Cue>,
    pub(super) active: Vec<Active>,
    pub(super) stopping: Vec<(String, usize)>,
    pub(super) processes: state::ProcessFaults,
    pub(super) topics: state::TopicJobs,
    /// Hosts that were frozen for the core phase, with the fault that freezes them.
    pub(super) frozen: Vec<(String, Option<FaultId>)>,
    pub pacer: Pacer<'a>,
    /// What the measured phases have used.
    pub usage: Usage,
    /// The accounts at the beginning of the phase that is running.
    pub(super) phase_began: Option<Meters>,
    /// The phases as they ran.
    pub windows: Vec<Window>,
    /// The faults as they happened.
    pub faults: Vec<FaultSpan>,
    /// For each fault: whether it hit the active controller.
    pub controller_lost: Vec<bool>,
    /// For each fault of a link: the hosts on both sides.
    pub sides: Vec<Option<Sides>>,
    /// How busy the hardware was when the first fault began.
    pub busy_before: Option<Busy>,
    /// Faults that found no host.
    pub misses: Vec<String>,
    /// Faults of a random plan that were left out.
    pub skipped: Vec<SkippedRow>,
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
            pacer: Pacer::new(scenario, recorder.clone()),
            usage: Usage::of(scenario),
            scenario,
            watch,
            recorder,
            cluster,
            progress,
            todo: BTreeMap::new(),
            planned: 0,
            cues: Vec::new(),
            active: Vec::new(),
            stopping: Vec::new(),
            processes: state::ProcessFaults::default(),
            topics: state::TopicJobs::default(),
            frozen: Vec::new(),
            phase_began: None,
            windows: Vec::new(),
            faults: Vec::new(),
            controller_lost: Vec::new(),
            sides: Vec::new(),
            busy_before: None,
            misses: Vec::new(),
            skipped: Vec::new(),
        }
    }

    pub fn cluster(&mut self) -> &mut SimulatedCluster {
        &mut self.cluster
    }

    /// Hosts of the cluster with a running process.
    pub fn up(&self) -> BTreeSet<String> {
        self.cluster.names().filter(|host| self.cluster.is_up(host)).cloned().collect()
    }

    /// Reports how far the run has come, and ends processes that cannot go on.
    pub fn tell_progress(&mut self) {
        self.bury();
        let now = self.now();
        (self.progress)(now);
    }

    pub(super) fn now(&self) -> u64 {
        self.world.now().0
    }

    pub(super) fn plan(&mut self, at: u64, todo: Todo) {
        self.planned += 1;
        self.todo.insert((at, self.planned), todo);
    }

    /// Waits until this time, until a process cannot go on, or until an event comes that a fault follows.
    pub(super) async fn rest_until(&self, at: u64) {
        let failures = self.cluster.failures();
        let events = self.with_watch(|watch| watch.triggers.bell());
        let failed = pin!(failures.notified());
        let come = pin!(events.notified());
        let slept = pin!(self.world.sleep_until(Time(at)));
        select(select(failed, come), slept).await;
    }

    /// Lets the world run until this time.
    pub async fn wait_until(&mut self, at: u64) {
        while self.now() < at {
            let next = at.min(self.now() + 1_000_000_000);
            self.rest_until(next).await;
            self.tell_progress();
        }
    }

    pub(super) fn with_watch<R>(&self, f: impl FnOnce(&mut Watch) -> R) -> R {
        f(&mut lock(&self.watch))
    }

    /// Tells the clients of the loads which of them rest now.
    pub(super) fn tell_clients(&self) {
        let active = self.active.iter().filter(|active| !active.ended);
        self.recorder.set_resting(active.flat_map(|active| &active.resting).copied().collect());
    }

    /// Whether a fault had any effect, as far as the world knows.
    pub(super) fn mattered(&self, active: &Active) -> bool {
        active.ids.is_empty() || active.ids.iter().any(|id| self.world.fault(*id).hits > 0)
    }

    /// The faults as they happened, with the number of their effects.
    pub fn take_faults(&mut self) -> Vec<FaultSpan> {
        let reports = self.world.faults();
        for (span, active) in self.faults.iter_mut().zip(&self.active) {
            span.hits += active.ids.iter().map(|id| reports[id.0 as usize].hits).sum::<u64>();
        }
        std::mem::take(&mut self.faults)
    }
}
