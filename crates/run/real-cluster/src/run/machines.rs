//! What the command line does to the processes and machines of a real cluster.

use protocol::{NodeId, Uuid};
use runtime::Address;

/// A node of a real cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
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
#[non_exhaustive]
pub struct Step {
    /// The fault's word; `stop` for each node of a `roll`.
    pub word: &'static str,
    pub label: String,
    pub is_end: bool,
    pub node: Node,
    /// For a fault of a link: the nodes on its other side.
    pub peers: Vec<Node>,
    /// The further keys of the fault, with their values.
    pub arguments: Vec<(String, String)>,
}

impl Step {
    pub(crate) fn end(self) -> Self {
        Self { is_end: true, ..self }
    }
}

/// The machines of a real cluster. No method waits for long. `Err` says what failed.
pub trait Machines {
    /// Starts the process of a host at the beginning, unless others run the cluster.
    fn start(&mut self, _host: &str) -> Result<(), String> {
        Ok(())
    }

    /// Carries out a step, after the earlier ones of its node.
    fn act(&mut self, step: Step);

    /// Whether a step of this host is under way.
    fn is_busy(&self, _host: &str) -> bool {
        false
    }

    /// A topic is about to be created (`None`), or has got this id.
    fn note_topic(&mut self, _name: &str, _id: Option<Uuid>) -> Result<(), String> {
        Ok(())
    }

    /// The loads are about to begin.
    fn prepare(&mut self) -> Result<(), String> {
        Ok(())
    }

    /// Continues the steps. Fails if the run cannot go on, for example because a node has ended by itself.
    fn check(&mut self) -> Result<(), String>;

    /// Why the phases must end early, after the loads have offered so many bytes.
    fn reason_to_stop(&self, _bytes: u64) -> Option<String> {
        None
    }

    /// The CPU time so far of all nodes and of the clients, in ns. That of the nodes is 0 if it is unknown.
    fn cpu_ns(&self) -> [u64; 2];
}
