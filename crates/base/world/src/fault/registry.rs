//! The faults of a world, and what became of each.

use protocol::run_time::Time;

use crate::disk::glob::Glob;
use crate::disk::loss::PowerLoss;
use crate::fault::clock::{ClockFault, WrongClock};
use crate::fault::disk::DiskFault;
use crate::fault::forced::ForceError;
use crate::fault::network::{NetworkFault, Steps};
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

/// What became of a fault.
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
    /// How often it had an effect. An effect is a flight, an acknowledgement or a part of a handshake that it lost,
    /// slowed or kept from a process; a connection that it reset or refused; an operation that it slowed; a process
    /// that it ended or paused; a file that lost data; a reading of a wrong clock. A fault with 0 hits made no
    /// difference.
    pub hits: u64,
    /// What the hosts lost in a power loss.
    pub losses: Vec<(HostId, PowerLoss)>,
}

#[derive(Default)]
pub(crate) struct Faults {
    pub all: Vec<FaultState>,
    /// For each pause the number of the process start that it affects.
    pub paused: Vec<(FaultId, u32)>,
    /// Faults that change by themselves.
    pub steps: Vec<Steps>,
    /// Clocks that are wrong now.
    pub wrong_clocks: Vec<WrongClock>,
    /// Lasting faults of disks that concern only some files.
    pub of_files: Vec<(FaultId, Glob)>,
}

impl Faults {
    pub fn hit(&mut self, id: FaultId) {
        if let Some(report) = self.all.get_mut(id.0 as usize) {
            report.hits += 1;
        }
    }

    pub fn label(&self, id: FaultId) -> &str {
        self.all.get(id.0 as usize).map_or("", |report| &report.label)
    }

    /// The word of a fault.
    pub fn word(&self, id: FaultId) -> &'static str {
        self.all.get(id.0 as usize).map_or("", |report| report.fault.word())
    }
}
