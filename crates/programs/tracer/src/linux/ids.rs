//! The ids that programs see for their processes and threads. Real ids differ between runs, and so would everything
//! that a program derives from them.
//!
//! The shown ids lie above all real ones. So an id that a program has found elsewhere, as in `/proc`, still works, and
//! a shown id that reaches the kernel by mistake names no process.

use collections::SortedMap;
use nix::unistd::Pid;

use crate::interface::Job;

/// Linux has at most 2^22 ids.
const FIRST_ID: i32 = 5_000_000;
/// The seed chooses the first id in a range of this size, because programs name temporary files after their ids.
const ID_RANGE: u64 = 4_000_000;

pub struct Ids {
    /// By the real id.
    shown: SortedMap<i32, i32>,
    /// By the shown id. The tracer itself belongs to no job.
    real: SortedMap<i32, (i32, Option<Job>)>,
    last: i32,
}

impl Ids {
    pub fn new(seed: u64) -> Self {
        let mut ids =
            Self { shown: SortedMap::new(), real: SortedMap::new(), last: FIRST_ID + (seed % ID_RANGE) as i32 };
        ids.add(Pid::this(), None);
        ids
    }

    pub fn add(&mut self, real: Pid, job: Option<Job>) {
        self.last += 1;
        self.real.insert(self.last, (real.as_raw(), job));
        if let Some(earlier) = self.shown.insert(real.as_raw(), self.last) {
            self.real.remove(&earlier);
        }
    }

    /// An id outlives its process until now, because the parent may still wait for it.
    pub(crate) fn forget_job(&mut self, job: Job) {
        self.real.retain(|_, (_, of)| *of != Some(job));
        self.shown.retain(|_, shown| self.real.contains_key(shown));
    }

    /// The id that programs see. That of a process outside is unchanged.
    pub fn show(&self, real: i32) -> i32 {
        self.shown.get(&real).copied().unwrap_or(real)
    }

    /// The id that the kernel knows. A negative id names a process group.
    pub fn resolve(&self, shown: i32) -> i32 {
        self.real.get(&shown.wrapping_abs()).map_or(shown, |(real, _)| real * shown.signum())
    }
}
