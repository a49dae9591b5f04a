//! The figures of a plan on processes that the caller starts and kills. [`run`] does the work, and can do more.

use std::ops::Range;

use check::Findings;
use history::hosts::node_id;
use report::Build;
use report::conclusion::blank;
use report::measure::{Measured, Window};
use runtime::{Address, Env};
use scenario::{Action, FaultLine, NodeTerm, ProcessAction, Scenario};

use crate::run::{self, Abilities, Finished, Machines, Node, Site, Step};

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
    /// The times without any acknowledgement in which a record that was sent waited for one.
    pub gaps: Vec<Range<u64>>,
}

impl RealRun {
    /// The figures of a run, and what its checks found. `Err` says why the run is not what its plan says.
    pub fn of(finished: Finished, plan: &Scenario) -> Result<(Self, Findings), String> {
        let build = Build { version: String::new(), commit: String::new(), profile: String::new() };
        let mut result = blank(plan, "", &[], 0, &build);
        let mut evidence = finished.conclude(plan, &mut result);
        let (run, findings) = evidence.judged.unwrap_or_default();
        // The time before the first phase is none of them.
        result.windows.remove(0);
        result.measured.phases.retain(|row| row.start_ns > 0);
        let (windows, measured) = (result.windows, result.measured);
        let figures = Self { windows, measured, cpu_ns: evidence.cpu_ns, gaps: run::gaps(&run.history) };
        evidence.misses.pop().map_or(Ok((figures, findings)), Err)
    }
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
    Ok(play_on(env, plan, seed, bootstrap, nodes, false).await?.0)
}

/// Like [`play`]. Then it starts all nodes again, reads everything back, and runs the black-box checks.
pub async fn play_and_judge(
    env: &Env,
    plan: &Scenario,
    seed: u64,
    bootstrap: &[Address],
    nodes: &mut dyn Nodes,
) -> Result<(RealRun, Findings), String> {
    play_on(env, plan, seed, bootstrap, nodes, true).await
}

async fn play_on(
    env: &Env,
    plan: &Scenario,
    seed: u64,
    bootstrap: &[Address],
    nodes: &mut dyn Nodes,
    is_judged: bool,
) -> Result<(RealRun, Findings), String> {
    let node = |(index, host): (usize, String)| Node::new(host.clone(), node_id(&host), bootstrap.get(index).cloned());
    let site = Site {
        nodes: plan.cluster.hosts().into_iter().enumerate().map(node).collect(),
        abilities: Abilities::new(vec!["kill".to_owned()], false),
        ..Site::default()
    };
    RealRun::of(run::play(env, plan, seed, &site, &mut Killed(nodes, Ok(())), is_judged).await?, plan)
}

/// Nodes whose only fault is `kill`, and whether they could be started again.
struct Killed<'a>(&'a mut dyn Nodes, Result<(), String>);

impl Machines for Killed<'_> {
    fn start(&mut self, host: &str) -> Result<(), String> {
        self.0.start(host)
    }

    fn act(&mut self, step: Step) {
        if step.is_end {
            self.1 = self.1.clone().and(self.0.start(&step.node.host))
        } else {
            self.0.kill(&step.node.host)
        }
    }

    fn prepare(&mut self) -> Result<(), String> {
        self.0.prepare()
    }

    fn check(&mut self) -> Result<(), String> {
        self.1.clone().and_then(|()| self.0.check())
    }

    fn cpu_ns(&self) -> [u64; 2] {
        self.0.cpu_ns()
    }
}
