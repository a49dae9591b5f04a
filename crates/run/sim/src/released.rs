//! Methods of the first releases. Nothing in the project calls them.

use protocol::NodeId;
use scenario::Cluster;
use scenario::released::{Action, Scenario};
use world::{HostId, World};

use crate::budget::Budget;
use crate::budget::impact::Impact;
use crate::cluster::{Program, SimulatedCluster};

impl SimulatedCluster {
    /// Adds the hosts of a scenario without starting anything. `named` is called for every host.
    pub fn new(
        world: &World,
        scenario: &Scenario,
        program: Box<dyn Program>,
        clients: &[String],
        named: impl FnMut(HostId, &str, NodeId),
    ) -> Self {
        Self::add_hosts(world, &scenario.current(), program, clients, named)
    }

    pub fn bury(&self) {
        self.end_failed_processes();
    }
}

impl Budget {
    #[doc(hidden)]
    pub fn rotten(&self) -> Vec<NodeId> {
        self.corrupt_nodes()
    }

    #[doc(hidden)]
    pub fn is_rotten(&self, node: NodeId) -> bool {
        self.is_corrupt(node)
    }
}

impl Impact {
    /// What an action may do to these hosts, or to the links between these sides.
    pub fn of(
        action: &Action,
        hosts: &[String],
        sides: Option<&(Vec<String>, Vec<String>)>,
        cluster: &Cluster,
    ) -> Self {
        Self::of_action(&action.current(), hosts, sides, cluster)
    }
}
