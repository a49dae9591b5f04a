//! The faults of a world, and the state of each.

use protocol::run_time::Time;

use crate::disk::glob::Glob;
use crate::disk::loss::PowerLoss;
use crate::fault::clock::{ClockFault, WrongClock};
use crate::fault::disk::DiskFault;
use crate::fault::forced::ForceError;
use crate::fault::network::{FaultSchedule, NetworkFault};
use crate::fault::process::ProcessFault;
use crate::ids::{FaultId, HostId};

/// A fault. [`World::begin_fault`](crate::World::begin_fault) begins it, and [`World::heal`](crate::World::heal)
/// ends it if it lasts.
#[derive(Clone, Debug)]
pub enum AnyFault {
    /// A fault of links or connections.
    Network(NetworkFault),
    /// A fault of a process or a machine.
    Process(ProcessFault),
    /// A fault of disks.
    Disk(DiskFault),
    /// A fault of clocks.
    Clock(ClockFault),
    ForceError(ForceError),
}

impl AnyFault {
    /// The word of the fault in scenarios.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Network(fault) => fault.word(),
            Self::Process(fault) => fault.word(),
            Self::Disk(fault) => fault.word(),
            Self::Clock(fault) => fault.word(),
            Self::ForceError(_) => "force_error",
        }
    }
}

impl From<NetworkFault> for AnyFault {
    fn from(fault: NetworkFault) -> Self {
        Self::Network(fault)
    }
}

impl From<ProcessFault> for AnyFault {
    fn from(fault: ProcessFault) -> Self {
        Self::Process(fault)
    }
}

impl From<DiskFault> for AnyFault {
    fn from(fault: DiskFault) -> Self {
        Self::Disk(fault)
    }
}

impl From<ClockFault> for AnyFault {
    fn from(fault: ClockFault) -> Self {
        Self::Clock(fault)
    }
}

/// A fault that has been applied, with its period and its effects.
#[derive(Clone, Debug)]
pub struct FaultState {
    pub id: FaultId,
    /// The name of the fault in reports.
    pub label: String,
    pub fault: AnyFault,
    /// When it began.
    pub began: Time,
    /// When it was healed; `None` while it lasts.
    pub ended: Option<Time>,
    /// How often the fault had an effect. A fault with 0 hits made no difference. Each of these is one hit:
    ///
    /// - a flight, acknowledgement or handshake segment that it lost, delayed or withheld from a process;
    /// - a connection that it reset or refused;
    /// - an operation that it slowed down;
    /// - a process that it ended or paused;
    /// - a file that lost data;
    /// - a reading of a wrong clock.
    pub hits: u64,
    /// What the hosts lost in a power loss.
    pub losses: Vec<(HostId, PowerLoss)>,
}

#[derive(Default)]
pub(crate) struct Faults {
    pub all: Vec<FaultState>,
    /// Each `pause` fault, with the start number of the process that it affects.
    pub paused: Vec<(FaultId, u32)>,
    /// The faults that change over time.
    pub steps: Vec<FaultSchedule>,
    /// Clocks that are wrong now.
    pub wrong_clocks: Vec<WrongClock>,
    /// The active disk faults that are limited to some files.
    pub of_files: Vec<(FaultId, Glob)>,
}

impl Faults {
    pub fn hit(&mut self, id: FaultId) {
        if let Some(state) = self.all.get_mut(id.0 as usize) {
            state.hits += 1;
        }
    }

    pub fn label(&self, id: FaultId) -> &str {
        self.all.get(id.0 as usize).map_or("", |state| &state.label)
    }

    /// The fault with this id, if it is a fault of disks.
    pub fn disk_fault(&self, id: FaultId) -> Option<&DiskFault> {
        match &self.all.get(id.0 as usize)?.fault {
            AnyFault::Disk(fault) => Some(fault),
            _ => None,
        }
    }
}
