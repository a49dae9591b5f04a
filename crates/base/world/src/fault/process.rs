//! Faults of processes and of whole machines.

use runtime::{EffectPoint, Side};

use crate::disk::loss::Lose;
use crate::ids::{FaultId, HostId};

/// A fault of a process or a machine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProcessFault {
    /// `kill`: the process ends at once. Its sockets close, and the page cache stays. There is nothing to heal; the
    /// process can be started again.
    Kill(HostId),
    /// `stop`: a process that was asked to shut down has finished, and is cleaned up. There is nothing to heal; the
    /// process can be started again.
    Stop(HostId),
    /// `pause`: the process is suspended while its machine keeps running. Timers that expire meanwhile fire afterwards.
    Pause(HostId),
    /// `power_off`: the hosts stop responding, and unsynced data is lost. There is nothing to heal; processes can be
    /// started again.
    PowerOff {
        hosts: Vec<HostId>,
        lose: Lose,
        /// The unit in bytes that a drive writes as a whole. Writes in progress are torn between two units.
        torn_write: Option<u64>,
    },
    /// `roll`: the processes are asked to stop one after the other, and each is started again before the next one
    /// stops. The code that does this counts them by [`World::count_hits`](crate::World::count_hits).
    Roll(Vec<HostId>),
    /// `crash_at`: the process is killed right before or after its driver executes an effect of a state machine. If no
    /// process is running, this applies to the next one. Healing cancels a crash that has not happened yet.
    CrashAt {
        host: HostId,
        effect: EffectPoint,
        side: Side,
        /// Which occurrence of the effect from now on, from 1.
        nth: u32,
    },
    /// `wipe`: the process is killed, and the host's disks are emptied. There is nothing to heal; the process can be
    /// started again.
    Wipe(HostId),
    /// `twin`: the disks of one host are copied to another one, as a process would read them, and replace what was
    /// there. The code that starts a process there must end it too.
    Twin {
        /// The host whose disks are copied.
        of: HostId,
        /// The host that receives them. No process may be running there.
        on: HostId,
    },
}

/// A `crash_at` fault that has not triggered yet.
pub(crate) struct CrashPoint {
    pub fault: FaultId,
    pub effect: EffectPoint,
    pub side: Side,
    /// How many more times the effect must occur, including the one that ends the process. Invariant: > 0.
    pub left: u32,
}

impl ProcessFault {
    /// The word of the fault in scenarios.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Kill(_) => "kill",
            Self::Stop(_) => "stop",
            Self::Pause(_) => "pause",
            Self::PowerOff { .. } => "power_off",
            Self::Roll(_) => "roll",
            Self::CrashAt { .. } => "crash_at",
            Self::Wipe(_) => "wipe",
            Self::Twin { .. } => "twin",
        }
    }
}
