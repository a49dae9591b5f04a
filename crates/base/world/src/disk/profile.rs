//! How long the operations of a disk take.

use std::time::Duration;

/// The kind of an operation, which decides how long it takes.
#[derive(Clone, Copy)]
pub(crate) enum Cost {
    Read,
    Write,
    Sync,
}

/// How long the operations of a disk take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskProfile {
    /// The time of a read.
    pub read: Duration,
    /// The time of a write to the page cache, or of a directory operation.
    pub write: Duration,
    /// The time of an fsync of a file or directory.
    pub sync: Duration,
}

impl Default for DiskProfile {
    /// The profile `ideal`. Reads and writes are as fast as a page cache, and an fsync as fast as a drive whose cache
    /// survives a power loss.
    fn default() -> Self {
        Self { read: Duration::from_micros(5), write: Duration::from_micros(5), sync: Duration::from_micros(100) }
    }
}

/// A fault that slows a disk. It replaces the times that are given, and then multiplies all of them by `x`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SlowDisk {
    pub read: Option<Duration>,
    pub write: Option<Duration>,
    pub sync: Option<Duration>,
    pub x: u32,
}
