//! The completion of an operation, as an event of the world.

use std::sync::Arc;

use runtime::{Completion, DiskResult};

use crate::ids::{FaultId, HostId};

/// The completion of an operation.
pub(crate) struct DiskEvent {
    pub host: HostId,
    pub start: u32,
    pub device: Arc<str>,
    pub power_cycle: u32,
    /// For an fsync, what it covers and whether that becomes durable when it completes.
    pub syncs: Option<(Synced, SyncEffect)>,
    /// The operation's code in the trace.
    pub code: u8,
    pub bytes: u64,
    pub done: Completion,
    pub result: DiskResult,
}

impl std::fmt::Debug for DiskEvent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "DiskEvent({})", self.code)
    }
}

/// A completed operation whose result has not been passed to its process yet.
pub(crate) struct ReadyCompletion {
    /// The number of the event in which it completed.
    pub cause: u64,
    pub host: HostId,
    /// The start number of the process.
    pub start: u32,
    pub done: Completion,
    pub result: DiskResult,
}

/// What an fsync covers: a file, given by its id and the fsync's id, or directory changes, given by the fsync's id.
#[derive(Clone, Copy)]
pub(crate) enum Synced {
    File(u64, u64),
    Names(u64),
}

/// The effect of an fsync on what it covers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SyncEffect {
    Durable,
    /// `fsync_lie`: the fsync succeeds and makes nothing durable.
    Lied(FaultId),
    /// `fsync_error`: the dirty pages are dropped. If they are evicted too, the file reads as it did before the writes.
    Failed {
        evicted: bool,
    },
}
