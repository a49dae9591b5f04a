//! The limits on file descriptors and concurrent file operations that all shards of a broker share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use storage::Descriptors;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::file_budget::FileBudget;

/// Clones are cheap and share the same limits.
#[derive(Clone)]
pub struct FileLimits {
    /// One permit for each replica that may be open.
    replica_permits: Arc<Semaphore>,
    /// The descriptors for all other files of logs.
    pub descriptors: Descriptors,
    /// Limits how many partition directories are renamed or deleted at a time.
    pub removals: Arc<Semaphore>,
    /// How many logs each shard opens or closes at a time.
    pub max_concurrent: usize,
    /// The number of logs that still need recovery after an unclean shutdown. At a stop, a leaderless log counts too
    /// while it is in doubt.
    pub unrecovered: Arc<AtomicUsize>,
    /// A flag for each log directory, by its index.
    is_disk_full: Arc<[Arc<AtomicBool>]>,
}

impl FileLimits {
    pub fn new(
        budget: FileBudget,
        replica_permits: &Arc<Semaphore>,
        shards: usize,
        is_disk_full: Arc<[Arc<AtomicBool>]>,
    ) -> Self {
        Self {
            replica_permits: Arc::clone(replica_permits),
            descriptors: Descriptors::new(budget.segments, budget.max_concurrent),
            removals: Arc::new(Semaphore::new(budget.max_concurrent)),
            max_concurrent: (budget.max_concurrent / shards).max(1),
            unrecovered: Arc::default(),
            is_disk_full,
        }
    }

    /// Whether every log that needed recovery has been recovered.
    pub fn has_recovered(&self) -> bool {
        self.unrecovered.load(Ordering::Relaxed) == 0
    }

    /// Reserves a descriptor for one more replica, if one is available.
    pub(crate) fn reserve_descriptor(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.replica_permits).try_acquire_owned().ok()
    }

    /// The delay before obsolete files are deleted: `configured`, or zero while their log directory is full.
    pub fn delete_delay(&self, directory: usize, configured: Duration) -> Duration {
        if self.is_disk_full[directory].load(Ordering::Relaxed) { Duration::ZERO } else { configured }
    }
}
