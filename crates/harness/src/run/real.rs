//! Plays the loads and phases of a scenario against real brokers, with the clients of simulated runs.
//!
//! Such a run is measured and not judged: real nodes report no observations. Its only fault is `kill`.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Admin;
use protocol::{Monotonic, Str};
use runtime::{Address, Env};

use crate::history::ReadBack;
use crate::hosts::host_of;
use crate::measure::{FaultSpan, Input, Logs, Measured, Window, from_sources, gaps, measure};
use crate::run::cluster::{ClientHosts, ClientProgram};
use crate::run::load::{self, RunningProducers};
use crate::run::pacer::Pacer;
use crate::run::record::Recorder;
use crate::run::{setup, start};
use crate::scenario::{At, FaultLine, NodeTerm, Phase, Scenario};
use crate::topics::Topics;

/// How often a condition is examined.
const LOOK: Duration = Duration::from_millis(50);
/// How long the cluster may take to form.
const FORM: Duration = Duration::from_secs(60);
/// How long records may take for their outcome after the last phase.
const LAST: Duration = Duration::from_secs(1);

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
    let is_known = |term: &NodeTerm| {
        matches!(term, NodeTerm::Leader(..))
            || matches!(term, NodeTerm::Host(host) if plan.cluster.hosts().contains(host))
    };
    let is_possible = |fault: &FaultLine| {
        fault.action.word() == "kill"
            && fault.on.is_none()
            && fault.action.downs().iter().all(|term| is_known(&term.value))
    };
    let labels: Vec<&str> =
        plan.faults.iter().filter(|fault| !is_possible(fault)).map(|fault| fault.label.as_str()).collect();
    if !labels.is_empty() {
        return Some(format!(
            "real brokers take only `kill` of a node by its name or of `leader(…)`, not: {}",
            labels.join(", ")
        ));
    }
    plan.loads.iter().all(|load| load.written().is_none()).then(|| "no load produces".to_owned())
}

/// All clients share one process.
impl ClientHosts for Env {
    fn env(&self, _host: &str) -> Option<&Env> {
        Some(self)
    }

    fn run_client(&mut self, _host: &str, program: ClientProgram) {
        program(self);
    }
}

enum Todo<'a> {
    Kill(&'a FaultLine),
    Start(Vec<String>),
}

struct Player<'a> {
    env: &'a Env,
    plan: &'a Scenario,
    nodes: &'a mut dyn Nodes,
    admin: Admin,
    pacer: Pacer<'a>,
    /// By time and index of the fault.
    todo: BTreeMap<(u64, usize), Todo<'a>>,
    faults: Vec<FaultSpan>,
    run: RealRun,
}

/// Starts the nodes, creates the topics and plays all phases. The plan must have no [`obstacle`].
pub async fn play(
    env: &Env,
    plan: &Scenario,
    seed: u64,

    bootstrap: &[Address],
    nodes: &mut dyn Nodes,
) -> Result<RealRun, String> {
    let recorder =
        &Recorder::new(start::load_infos(plan), setup::setup(plan).partitions().collect(), Topics::default());
    let admin = Admin::new(env, load::config(plan, "admin", bootstrap.to_vec()));
    let pacer = Pacer::new(plan, recorder.clone());
    let mut player =
        Player { env, plan, nodes, admin, pacer, todo: BTreeMap::new(), faults: Vec::new(), run: RealRun::default() };
    env.timeout(FORM, player.form(bootstrap)).await.map_err(|_| "the cluster did not form within 60s")??;

    recorder.reserve(RECORDS);
    player.nodes.prepare()?;

    let producers = &RunningProducers::default();
    let of_phases = &player.pacer.curve;
    let stream = &|name: &str| world::stream(seed, name);
    start::Loads { scenario: plan, recorder, producers, bootstrap, origin: env.mono().0, of_phases, stream }
        .start(&mut env.clone());
    for phase in &plan.phases {
        player.phase(phase).await?;
    }
    let end = env.mono();
    recorder.end(end.0);
    while recorder.pending() > 0 && env.mono() < end + LAST {
        env.sleep(LOOK).await;
    }

    let history = recorder.copy();
    let Player { pacer, faults, run, .. } = player;
    let history = from_sources(&history, &Logs::of(&history, &ReadBack::default()), end.0);
    let gaps = &gaps(&history, end.0);
    let history = &history.by_commits();
    let measured =
        measure(&Input { history, gaps, windows: &run.windows, faults: &faults, gauges: &[], end_ns: end.0 });
    Ok(RealRun { measured: Measured { ramps: pacer.ramps, ..measured }, ..run })
}

impl<'a> Player<'a> {
    async fn form(&mut self, bootstrap: &[Address]) -> Result<(), String> {
        self.plan.cluster.hosts().iter().try_for_each(|host| self.nodes.start(host))?;
        loop {
            self.env.sleep(LOOK).await;
            self.nodes.check()?;
            let known = self.env.timeout(LAST, self.admin.cluster().refresh(&[])).await;
            if matches!(known, Ok(Ok(known)) if known.brokers.len() == bootstrap.len()) {
                break;
            }
        }
        load::create_topics(self.plan, self.env, bootstrap.to_vec()).await?;
        let topics: Vec<Str> = self.plan.topics.iter().map(|topic| topic.name.value.as_str().into()).collect();
        self.admin.wait_for_leaders(&topics).await.map_err(|error| error.to_string())?;
        // A follower that asked before its leader was ready waits for a back-off. Simulated phases begin later, too.
        let back_off = super::timers::number(self.plan, "replica.fetch.backoff.ms").unsigned_abs();
        self.env.sleep(LOOK + Duration::from_millis(if bootstrap.len() > 1 { back_off } else { 0 })).await;
        Ok(())
    }

    async fn phase(&mut self, phase: &Phase) -> Result<(), String> {
        let cpu_before = self.nodes.cpu_ns();
        let start_ns = self.env.mono().0;
        let name = phase.name.value.clone();
        self.pacer.begin(phase, start_ns);
        for (index, fault) in self.plan.faults.iter().enumerate() {
            let after = match &fault.at.value {
                At::Absolute(after) if self.run.windows.is_empty() => after,
                At::Phase(of, after) if *of == name => after,
                _ => continue,
            };
            self.todo.insert((start_ns.saturating_add(*after), index), Todo::Kill(fault));
        }
        let end = start_ns.saturating_add(phase.length);
        while self.env.mono().0 < end && !self.pacer.is_over(phase) {
            let next = self.todo.keys().next().map_or(end, |(at, _)| end.min(*at)).min(self.pacer.deadline());
            self.env.sleep_until(Monotonic(next).min(self.env.mono() + LOOK)).await;
            self.pacer.go_on(phase, self.env.mono().0);
            self.nodes.check()?;
            while let Some(due) = self.todo.first_entry().filter(|first| first.key().0 <= self.env.mono().0) {
                match due.remove_entry() {
                    ((_, index), Todo::Kill(fault)) => self.kill(index, fault).await?,
                    (_, Todo::Start(hosts)) => hosts.iter().try_for_each(|host| self.nodes.start(host))?,
                }
            }
        }
        self.run.windows.push(Window { name, start_ns, end_ns: self.env.mono().0, measured: phase.measure });
        let cpu = self.nodes.cpu_ns();
        if phase.measure {
            (0..2).for_each(|side| self.run.cpu_ns[side] += cpu[side].saturating_sub(cpu_before[side]));
        }
        Ok(())
    }

    async fn kill(&mut self, index: usize, fault: &'a FaultLine) -> Result<(), String> {
        let mut hosts = Vec::new();
        for term in fault.action.downs() {
            hosts.extend(term.value.hosts().into_iter().map(str::to_owned));
            if let Some((topic, partition)) = term.value.partition() {
                let known = self.admin.metadata(&[topic.into()]).await.map_err(|error| error.to_string())?;
                hosts.push(host_of(
                    known.leader(topic, partition).ok_or_else(|| format!("there is no {}", term.value))?.0,
                ));
            }
        }
        let start_ns = self.env.mono().0;
        hosts.iter().for_each(|host| self.nodes.kill(host));
        let end_ns = start_ns.saturating_add(fault.restart_after.unwrap_or(u64::MAX));
        self.todo.insert((end_ns, index), Todo::Start(hosts.clone()));
        let label = fault.label.clone();
        let kind = "kill".to_owned();
        let what = format!("kill {}", hosts.join(", "));
        self.faults.push(FaultSpan { label, kind, what, start_ns, end_ns, hosts, partitions: 0, hits: 1 });
        Ok(())
    }
}
