//! The target of real processes, which the clients of simulated runs drive. Its only fault is `kill`.

use std::time::Duration;

use check::Findings;
use client::{Admin, Metadata};
use history::{ReadBack, Recovery, Run};
use load::config::config;
use load::producer::RunningProducers;
use load::record::Recorder;
use load::start::{Loads, load_infos};
use protocol::{Monotonic, NodeId, Str, TopicPartition};
use rand_chacha::ChaCha8Rng;
use report::measure::{Input, Logs, Measured, Window, from_sources, gaps, measure};
use runtime::{Address, Env};
use scenario::setup::setup;
use scenario::{Action, FaultLine, NodeTerm, ProcessAction, Scenario, timers};

use crate::faults::{self, TICK};
use crate::phases;
use crate::target::{Begun, Fault, Placement, Refusal, Roles, Target};
use crate::timeline::Timeline;

/// How long the cluster may take to form, and to be read back.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long records may take for their outcome after the last phase, and a request for metadata.
const SOON: Duration = Duration::from_secs(1);

/// The history has room for so many records from its beginning.
const RECORDS: usize = 1 << 23;

/// The processes of a real cluster. `Err` says what failed.
pub trait Nodes {
    /// Starts the process of a host unless it runs.
    fn start(&mut self, host: &str) -> Result<(), String>;
    fn kill(&mut self, host: &str);
    /// The loads are about to begin.
    fn prepare(&mut self) -> Result<(), String>;
    /// Fails if the run cannot go on, for example because a node has ended by itself.
    fn check(&mut self) -> Result<(), String>;
    /// The CPU time so far of all nodes and of the clients, in ns.
    fn cpu_ns(&self) -> [u64; 2];
}

/// The figures of a run against real brokers.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct RealRun {
    pub windows: Vec<Window>,
    pub measured: Measured,
    /// The CPU time of all nodes and of the clients in the measured phases.
    pub cpu_ns: [u64; 2],
}

/// Why a plan cannot be played against real brokers.
pub fn obstacle(plan: &Scenario) -> Option<String> {
    let is_possible = |fault: &&FaultLine| match &fault.action {
        _ if fault.on.is_some() || fault.within_budget => false,
        Action::Process(ProcessAction::Kill(_)) => fault.action.downs().iter().all(|term| can_find(plan, &term.value)),
        action => matches!(action, Action::Heal(_)),
    };
    let refused = plan.faults.iter().filter(|fault| !is_possible(fault));
    let labels: Vec<&str> = refused.map(|fault| fault.label.as_str()).collect();
    if !labels.is_empty() {
        return Some(format!(
            "real brokers take only `kill` of a node at a fixed time, and cannot find `controller` or `coordinator(…)`; \
             not possible: {}",
            labels.join(", ")
        ));
    }
    plan.loads.iter().all(|load| load.written().is_none()).then(|| "no load produces".to_owned())
}

/// Whether the plan and the metadata that clients get show which nodes a term means.
fn can_find(plan: &Scenario, term: &NodeTerm) -> bool {
    match term {
        NodeTerm::Host(host) => plan.cluster.hosts().contains(host),
        NodeTerm::Except(term) => can_find(plan, term),
        NodeTerm::Controller | NodeTerm::Coordinator(_) | NodeTerm::There => false,
        _ => true,
    }
}

/// Starts the nodes, creates the topics and plays all phases. The plan must have no [`obstacle`].
pub async fn play(
    env: &Env,
    plan: &Scenario,
    seed: u64,
    bootstrap: &[Address],
    nodes: &mut dyn Nodes,
) -> Result<RealRun, String> {
    Local::new(env, plan, seed, bootstrap, nodes).play().await
}

/// Like [`play`]. Then it starts all nodes again, reads everything back, and runs the black-box checks.
pub async fn play_and_judge(
    env: &Env,
    plan: &Scenario,
    seed: u64,
    bootstrap: &[Address],
    nodes: &mut dyn Nodes,
) -> Result<(RealRun, Findings), String> {
    let mut local = Local::new(env, plan, seed, bootstrap, nodes);
    let figures = local.play().await?;
    Ok((figures, check::judge(&local.read_back().await?)))
}

struct Local<'a> {
    env: &'a Env,
    plan: &'a Scenario,
    seed: u64,
    bootstrap: &'a [Address],
    nodes: &'a mut dyn Nodes,
    admin: Admin,
    recorder: Recorder,
    timeline: Timeline<'a>,
    /// Why a node could not be started.
    failure: Option<String>,
    /// The CPU time of the nodes and of the clients when the phase began.
    cpu_before_ns: [u64; 2],
    /// What they took in the measured phases.
    cpu_ns: [u64; 2],
}

impl<'a> Local<'a> {
    fn new(env: &'a Env, plan: &'a Scenario, seed: u64, bootstrap: &'a [Address], nodes: &'a mut dyn Nodes) -> Self {
        let recorder = Recorder::new(load_infos(plan), setup(plan).partitions().collect(), None);
        Self {
            env,
            plan,
            seed,
            bootstrap,
            nodes,
            admin: Admin::new(env, config(plan, "admin", bootstrap.to_vec())),
            timeline: Timeline::new(plan, recorder.clone()),
            recorder,
            failure: None,
            cpu_before_ns: [0; 2],
            cpu_ns: [0; 2],
        }
    }

    fn topics(&self) -> Vec<Str> {
        self.plan.topics.iter().map(|topic| topic.name.value.as_str().into()).collect()
    }

    /// Waits until a condition holds, for at most so many ns.
    async fn wait_for(&mut self, most_ns: u64, holds: impl Fn(&Self) -> bool) -> Result<(), String> {
        let due = self.now().saturating_add(most_ns);
        while self.now() < due && !holds(self) {
            self.wait(due).await?;
        }
        Ok(())
    }

    async fn form(&mut self) -> Result<(), String> {
        self.plan.cluster.hosts().iter().for_each(|host| self.start(host));
        loop {
            self.wait(u64::MAX).await?;
            let known = self.env.timeout(SOON, self.admin.cluster().refresh(&[])).await;
            if matches!(known, Ok(Ok(known)) if known.brokers.len() == self.bootstrap.len()) {
                break;
            }
        }
        load::topics::create_topics(self.plan, self.env, self.bootstrap.to_vec()).await?;
        self.admin.wait_for_leaders(&self.topics()).await.map_err(|error| error.to_string())?;
        // A follower that asked before its leader was ready waits for a back-off. Simulated phases begin later, too.
        let back_off = timers::number(self.plan, "replica.fetch.backoff.ms").unsigned_abs();
        self.env.sleep(TICK + Duration::from_millis(if self.bootstrap.len() > 1 { back_off } else { 0 })).await;
        Ok(())
    }

    async fn play(&mut self) -> Result<RealRun, String> {
        let env = self.env;
        env.timeout(TIMEOUT, self.form()).await.map_err(|_| "the cluster did not form within 60s")??;
        self.recorder.reserve(RECORDS);
        self.nodes.prepare()?;
        let loads = Loads {
            scenario: self.plan,
            recorder: &self.recorder,
            producers: &RunningProducers::default(),
            bootstrap: self.bootstrap,
            origin: self.now(),
            of_phases: &self.timeline.rate(),
            stream: &|name| self.rng(name),
        };
        loads.start(&mut env.clone());
        phases::play(self).await?;
        if let Some(miss) = self.timeline.misses.pop() {
            return Err(miss);
        }
        let end_ns = self.now();
        self.recorder.end(end_ns);
        self.wait_for(timers::nanos(SOON), |local| local.recorder.pending() == 0).await?;

        let history = self.recorder.copy();
        let history = from_sources(&history, &Logs::of(&history, &ReadBack::default()), end_ns);
        let Timeline { windows, faults, .. } = &self.timeline;
        let gaps = &gaps(&history, end_ns);
        let measured = measure(&Input { history: &history.by_commits(), gaps, windows, faults, gauges: &[], end_ns });
        let windows = windows.clone();
        Ok(RealRun {
            windows,
            measured: Measured { ramps: self.timeline.take_ramps(), ..measured },
            cpu_ns: self.cpu_ns,
        })
    }

    /// Heals everything, waits for the outcomes of the sends and for the groups, and reads every partition.
    async fn read_back(mut self) -> Result<Run<'static>, String> {
        let Self { env, plan, bootstrap, .. } = self;
        let mut run = Run::default();
        run.setup = setup(plan);
        run.loads_ended_ns = self.recorder.ended_ns().unwrap_or(0);
        faults::end_all(&mut self);
        let bound_ns = timers::progress_bound(plan, self.recorder.written(self.now())).total_ns;
        run.recovery = Some(Recovery::new(self.now(), bound_ns, timers::service_bound(plan)));
        self.wait_for(timers::outcome_bound(plan), |local| local.recorder.pending() == 0).await?;

        let partitions: Vec<TopicPartition> = run.setup.partitions().collect();
        let began_ns = Some(self.now());
        let read =
            load::read_back::read_back(plan, env, bootstrap.to_vec(), &self.recorder, &partitions, TIMEOUT).await;
        *run.read_back.to_mut() = ReadBack { began_ns, ..read };

        self.wait_for(timers::group_bound(plan), |local| local.recorder.are_groups_whole(local.now())).await?;
        self.recorder.end_groups();
        run.groups_ended_ns = self.now();
        if plan.groups().next().is_some() {
            env.sleep(load::groups::WRITTEN).await;
            run.groups = load::groups::describe(plan, env, bootstrap.to_vec(), &|| env.mono().0).await;
        }
        self.nodes.check()?;
        *run.history.to_mut() = self.recorder.take();
        run.ended_ns = self.now();
        Ok(run)
    }
}

impl<'a> Target<'a> for Local<'a> {
    type Error = String;

    fn timeline(&mut self) -> &mut Timeline<'a> {
        &mut self.timeline
    }

    fn now(&self) -> u64 {
        self.env.mono().0
    }

    async fn wait(&mut self, until_ns: u64) -> Result<(), String> {
        self.env.sleep_until(Monotonic(until_ns).min(self.env.mono() + TICK)).await;
        self.failure.take().map_or_else(|| self.nodes.check(), Err)
    }

    fn rng(&self, name: &str) -> ChaCha8Rng {
        world::stream(self.seed, name)
    }

    fn start(&mut self, host: &str) {
        self.failure = self.failure.take().or(self.nodes.start(host).err());
    }

    async fn with_roles<R>(&mut self, look: impl FnOnce(&dyn Roles) -> R) -> R {
        // Without a response, the last one is the best that is known.
        drop(self.env.timeout(SOON, self.admin.metadata(&self.topics())).await);
        look(&*self.admin.cluster().metadata())
    }

    fn begin(&mut self, fault: &Fault<'_>) -> Result<Begun, Refusal> {
        fault.hosts.iter().for_each(|host| self.nodes.kill(host));
        Ok(Begun { down: fault.hosts.to_vec(), hits: 1 })
    }

    fn end(&mut self, _index: usize) {}

    fn phase_begins(&mut self) {
        self.cpu_before_ns = self.nodes.cpu_ns();
    }

    fn phase_ends(&mut self, window: &Window) {
        let cpu_ns = self.nodes.cpu_ns();
        for side in (0..2).filter(|_| window.measured) {
            self.cpu_ns[side] += cpu_ns[side].saturating_sub(self.cpu_before_ns[side]);
        }
    }
}

impl Roles for Metadata {
    fn partition(&self, partition: &TopicPartition) -> Option<Placement<'_>> {
        let known = Self::partition(self, &partition.topic, partition.partition)?;
        Some(Placement { leader: known.leader, isr: &known.isr, replicas: &known.replicas })
    }

    fn leaders(&self) -> Vec<NodeId> {
        self.topics.values().flat_map(|topic| topic.partitions.values()).map(|partition| partition.leader).collect()
    }
}
