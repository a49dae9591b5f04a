//! Keeps the tracer and its threads on one core.
//!
//! They never run at the same time, and waking another core for each stop would take longer than the stop itself.

use std::sync::LazyLock;
use std::time::Duration;

use nix::unistd::Pid;
use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};

/// The cores from before the first pinning. A thread may have two tracers, which then share its core.
static ALLOWED: LazyLock<Option<CpuSet>> = LazyLock::new(|| sched_getaffinity(None).ok());

/// Pinning only affects speed, so all errors are ignored.
pub struct Affinity(());

impl Affinity {
    pub fn new() -> Self {
        Self::choose_core();
        Self(())
    }

    /// Moves to an idle core if another process uses this one. The kernel does that for a thread that wakes up.
    pub(crate) fn choose_core() {
        release();
        std::thread::sleep(Duration::from_micros(1));
        _ = sched_setaffinity(None, &mask_of(sched_getcpu()));
    }

    /// Moves a thread to the tracer's core, unless `core` says that it is there.
    pub fn pin(tid: Pid, core: &mut Option<usize>) {
        let own = sched_getcpu();
        if core.replace(own) != Some(own) {
            _ = sched_setaffinity(rustix::process::Pid::from_raw(tid.as_raw()), &mask_of(own));
        }
    }
}

impl Drop for Affinity {
    fn drop(&mut self) {
        release();
    }
}

fn mask_of(core: usize) -> CpuSet {
    let mut mask = CpuSet::new();
    if core < CpuSet::MAX_CPU {
        mask.set(core);
    }
    mask
}

fn release() {
    if let Some(allowed) = &*ALLOWED {
        _ = sched_setaffinity(None, allowed);
    }
}
