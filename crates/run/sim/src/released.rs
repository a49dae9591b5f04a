//! Methods of the first releases. Nothing in the project calls them.

use protocol::NodeId;
use scenario::released::Scenario;
use world::{HostId, World};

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
