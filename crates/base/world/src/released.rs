//! The faults of the first releases, whose enum cannot grow, and the methods that name it.

use protocol::run_time::Time;

use crate::disk::loss::PowerLoss;
use crate::fault::clock::ClockFault;
use crate::fault::disk::DiskFault;
use crate::fault::network::{Messages, NetworkFault};
use crate::fault::process::ProcessFault;
use crate::fault::refinement::Refinement;
use crate::fault::registry::{AnyFault, FaultState};
use crate::ids::{FaultId, HostId};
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

impl Messages {
    /// An `nth` that no message has, so that none is struck.
    pub const FORCED: Option<u64> = Some(0);
}

/// What became of a fault.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultReport {
    pub id: FaultId,
    /// The name of the fault in reports.
    pub label: String,
    pub fault: Fault,
    /// When it began.
    pub began: Time,
    /// When it was healed; `None` while it lasts.
    pub ended: Option<Time>,
    /// How often it had an effect. A fault with 0 hits made no difference.
    pub hits: u64,
    /// What the hosts lost in a power loss.
    pub losses: Vec<(HostId, PowerLoss)>,
}

/// `None` for a fault that [`World::apply`] cannot begin.
fn report_of(state: FaultState) -> Option<FaultReport> {
    let FaultState { id, label, fault, began, ended, hits, losses, .. } = state;
    let fault = match fault {
        AnyFault::Network(fault) => Fault::Network(fault),
        AnyFault::Process(fault) => Fault::Process(fault),
        AnyFault::Disk(fault) => Fault::Disk(fault),
        AnyFault::Clock(fault) => Fault::Clock(fault),
        _ => return None,
    };
    Some(FaultReport { id, label, fault, began, ended, hits, losses })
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

    /// Every [`Fault`] so far.
    pub fn faults(&self) -> Vec<FaultReport> {
        self.fault_states().into_iter().filter_map(report_of).collect()
    }

    /// The report on a fault that [`World::apply`] has begun.
    pub fn fault(&self, id: FaultId) -> FaultReport {
        report_of(self.fault_state(id)).expect("`fault_state` reports on the faults that `apply` cannot begin")
    }
}
