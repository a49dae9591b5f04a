//! What a run does to the processes and machines of a real cluster.

use std::error::Error;
use std::time::Duration;

use protocol::{NodeId, Uuid};
use runtime::Address;
use scenario::{FaultKind, Implementation};

/// A node of a real cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Node {
    /// Its name in the scenario: `b2`.
    pub host: String,
    /// Its `node.id` in the cluster.
    pub id: NodeId,
    /// Where clients reach it. `None` for a node that is only a controller.
    pub address: Option<Address>,
}

impl Node {
    pub const fn new(host: String, id: NodeId, address: Option<Address>) -> Self {
        Self { host, id, address }
    }
}

/// The beginning or the end of a fault on one node.
#[derive(Clone, Debug)]
pub struct Step {
    /// `stop` for each node of a `roll`.
    pub kind: FaultKind,
    pub label: String,
    pub is_end: bool,
    pub node: Node,
    /// For a fault of a link: the nodes on its other side.
    pub peers: Vec<Node>,
    /// The further keys of the fault, with their values.
    pub arguments: Vec<(String, String)>,
    /// The broker that the node runs from its next start on.
    pub(crate) to: Option<Implementation>,
}

impl Step {
    pub(crate) fn end(self) -> Self {
        Self { is_end: true, ..self }
    }
}

/// The CPU time that a run has taken.
#[derive(Clone, Copy, Debug, Default)]
pub struct CpuTime {
    /// Of all nodes; zero if it is unknown.
    pub nodes: Duration,
    pub clients: Duration,
}

/// What has failed on the machines. Each kind of machines has its own type for that.
pub type MachinesError = Box<dyn Error + Send + Sync>;

/// The machines of a real cluster. No method waits for long.
pub(crate) trait Machines {
    /// Starts the process of a host at the beginning, unless others run the cluster.
    fn start(&mut self, _host: &str) -> Result<(), MachinesError> {
        Ok(())
    }

    /// Carries out a step, after the earlier ones of its node.
    fn act(&mut self, step: Step);

    /// Whether a step of this host is under way.
    fn is_busy(&self, _host: &str) -> bool {
        false
    }

    /// A topic is about to be created (`None`), or has got this id.
    fn note_topic(&mut self, _name: &str, _id: Option<Uuid>) -> Result<(), MachinesError> {
        Ok(())
    }

    /// The loads are about to begin.
    fn prepare(&mut self) -> Result<(), MachinesError> {
        Ok(())
    }

    /// Continues the steps. Fails if the run cannot go on, for example because a node has ended by itself.
    fn check(&mut self) -> Result<(), MachinesError>;

    /// How many times as long as they ran the nodes have waited for a core, if that is known.
    fn wait_ratio(&self) -> Option<f64> {
        None
    }

    /// What the processes of the nodes have printed, one host after the other.
    fn logs(&self) -> String {
        String::new()
    }

    /// Whether the disk is nearly full, after the loads have offered so many bytes.
    fn is_disk_full(&self, _bytes: u64) -> bool {
        false
    }

    /// The CPU time so far.
    fn cpu_time(&self) -> CpuTime;
}
