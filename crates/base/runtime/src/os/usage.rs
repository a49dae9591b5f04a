//! The CPU time and memory of a real process.

use std::time::Duration;

use sysinfo::{Pid, ProcessRefreshKind, ProcessesToUpdate, System};

/// What a process uses, with all its threads and without its children.
pub struct Usage {
    /// User and system time since its start; on Linux in steps of 10 ms.
    pub cpu: Duration,
    pub resident_bytes: u64,
}

impl Usage {
    /// `None` if there is no such process, or if the system does not report it.
    pub fn of(process: u32) -> Option<Self> {
        let id = Pid::from_u32(process);
        let figures = ProcessRefreshKind::nothing().without_tasks().with_cpu().with_memory();
        let mut system = System::new().ok()?;
        system.refresh_processes_specifics(ProcessesToUpdate::Some(&[id]), false, figures);

        let process = system.process(id)?;
        Some(Self { cpu: Duration::from_millis(process.accumulated_cpu_time()), resident_bytes: process.memory() })
    }
}
