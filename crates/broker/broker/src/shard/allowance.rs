//! [`Allowance`]: the descriptors and the room on the disk that all shards of a broker share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use storage::Descriptors;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::file_budget::FileBudget;

/// What all shards of a broker share. Clones are cheap.
#[derive(Clone)]
pub struct Allowance {
    /// The descriptors of replicas, one each.
    room: Arc<Semaphore>,
    /// The descriptors for the further files of logs.
    pub descriptors: Descriptors,
    /// The turns of the directories that are being removed.
    pub removals: Arc<Semaphore>,
    /// How many logs each shard opens or closes at a time.
    pub at_once: usize,
    /// The number of logs that are as a crash has left them.
    pub unrecovered: Arc<AtomicUsize>,
    /// A flag for each log directory, by its index.
    is_disk_full: Arc<[Arc<AtomicBool>]>,
}

impl Allowance {
    pub fn new(budget: FileBudget, room: &Arc<Semaphore>, shards: usize, is_disk_full: Arc<[Arc<AtomicBool>]>) -> Self {
        Self {
            room: Arc::clone(room),
            descriptors: Descriptors::new(budget.segments, budget.at_once),
            removals: Arc::new(Semaphore::new(budget.at_once)),
            at_once: (budget.at_once / shards).max(1),
            unrecovered: Arc::default(),
            is_disk_full,
        }
    }

    /// Whether no log is as a crash has left it.
    pub fn has_recovered(&self) -> bool {
        self.unrecovered.load(Ordering::Relaxed) == 0
    }

    /// A descriptor for one more replica, if there is one.
    pub fn descriptor(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.room).try_acquire_owned().ok()
    }

    /// The time until files that are out of use are deleted: `configured`, or none while their log directory is full.
    pub fn delete_delay(&self, directory: usize, configured: Duration) -> Duration {
        if self.is_disk_full[directory].load(Ordering::Relaxed) { Duration::ZERO } else { configured }
    }
}
