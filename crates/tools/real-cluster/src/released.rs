//! What earlier releases have offered, on top of what has replaced it.

use std::time::Duration;

use history::hosts::node_id;
use runtime::{Address, Env};
use scenario::Scenario;

use crate::measure::{RealRun, check_measurable};
use crate::run::{self, Abilities, CpuTime, Machines, MachinesError, Node, Site, Step};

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

/// Why a plan cannot be played against real brokers.
pub fn obstacle(plan: &Scenario) -> Option<String> {
    check_measurable(plan).err().map(|error| error.to_string())
}

/// Starts the nodes, creates the topics and plays all phases. The plan must have no [`obstacle`].
pub async fn play(
    env: &Env,
    plan: &Scenario,
    seed: u64,
    bootstrap: &[Address],
    nodes: &mut dyn Nodes,
) -> Result<RealRun, String> {
    let mut site = Site { abilities: Abilities::kill_only(), ..Site::default() };
    for (index, host) in plan.cluster.hosts().into_iter().enumerate() {
        site.nodes.push(Node::new(host.clone(), node_id(&host), bootstrap.get(index).cloned()));
    }
    let mut machines = NodesAsMachines { nodes, failed_start: None };
    let finished = run::play(env, plan, seed, &site, &mut machines, false).await.map_err(|error| error.to_string())?;
    let (metrics, _) = RealRun::of(finished, plan).map_err(|error| error.to_string())?;
    Ok(metrics)
}

/// Nodes whose only fault is `kill`.
struct NodesAsMachines<'a> {
    nodes: &'a mut dyn Nodes,
    /// Why the first node could not be started again.
    failed_start: Option<String>,
}

impl Machines for NodesAsMachines<'_> {
    fn start(&mut self, host: &str) -> Result<(), MachinesError> {
        Ok(self.nodes.start(host)?)
    }

    fn act(&mut self, step: Step) {
        if !step.is_end {
            self.nodes.kill(&step.node.host);
        } else if let Err(why) = self.nodes.start(&step.node.host) {
            self.failed_start.get_or_insert(why);
        }
    }

    fn prepare(&mut self) -> Result<(), MachinesError> {
        Ok(self.nodes.prepare()?)
    }

    fn check(&mut self) -> Result<(), MachinesError> {
        match &self.failed_start {
            Some(why) => Err(why.as_str().into()),
            None => Ok(self.nodes.check()?),
        }
    }

    fn cpu_time(&self) -> CpuTime {
        let [nodes, clients] = self.nodes.cpu_ns().map(Duration::from_nanos);
        CpuTime { nodes, clients }
    }
}
