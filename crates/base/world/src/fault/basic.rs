//! The faults that users of the library apply by hand. [`AnyFault`] also has those that only scenarios can cause.

use crate::fault::clock::ClockFault;
use crate::fault::disk::DiskFault;
use crate::fault::network::NetworkFault;
use crate::fault::process::ProcessFault;
use crate::fault::refinement::Refinement;
use crate::fault::registry::AnyFault;
use crate::ids::FaultId;
use crate::world::World;

/// A fault. [`World::apply`] begins it, and [`World::heal`] ends it if it lasts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    /// A fault of links or connections.
    Network(NetworkFault),
    /// A fault of a process or a machine.
    Process(ProcessFault),
    /// A fault of disks.
    Disk(DiskFault),
    /// A fault of clocks.
    Clock(ClockFault),
}

impl Fault {
    /// The word of the fault in scenarios.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Network(fault) => fault.word(),
            Self::Process(fault) => fault.word(),
            Self::Disk(fault) => fault.word(),
            Self::Clock(fault) => fault.word(),
        }
    }
}

impl From<NetworkFault> for Fault {
    fn from(fault: NetworkFault) -> Self {
        Self::Network(fault)
    }
}

impl From<ProcessFault> for Fault {
    fn from(fault: ProcessFault) -> Self {
        Self::Process(fault)
    }
}

impl From<DiskFault> for Fault {
    fn from(fault: DiskFault) -> Self {
        Self::Disk(fault)
    }
}

impl From<ClockFault> for Fault {
    fn from(fault: ClockFault) -> Self {
        Self::Clock(fault)
    }
}

impl From<Fault> for AnyFault {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::Network(fault) => Self::Network(fault),
            Fault::Process(fault) => Self::Process(fault),
            Fault::Disk(fault) => Self::Disk(fault),
            Fault::Clock(fault) => Self::Clock(fault),
        }
    }
}

impl World {
    /// Applies a fault now.
    pub fn apply(&self, fault: impl Into<Fault>) -> FaultId {
        let fault = fault.into();
        self.apply_as(fault.word().to_owned(), fault)
    }

    /// Applies a fault now, with a name for reports.
    pub fn apply_as(&self, label: String, fault: Fault) -> FaultId {
        self.apply_refined(label, fault, Refinement::default())
    }

    /// Like [`World::apply_as`], with further arguments.
    pub fn apply_refined(&self, label: String, fault: Fault, refinement: Refinement) -> FaultId {
        self.begin_fault(label, fault.into(), refinement)
    }
}
