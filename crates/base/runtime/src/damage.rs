//! What faults have done to the files of a simulated disk.

use std::fmt;
use std::hash::{Hash, Hasher};

/// Bytes of a file that differ from what was written and called durable, and that have not been written again since.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Damage {
    /// The path of the file. If the file is gone, all of it counts as damaged.
    pub path: String,
    /// The first byte.
    pub from: u64,
    /// The byte after the last one.
    pub to: u64,
    /// The fault that caused it.
    pub fault: DiskFaultKind,
}

/// A fault of a simulated disk, without its arguments.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "`world::DiskFault` describes each fault")]
pub enum DiskFaultKind {
    Slow,
    Stall,
    ReadError,
    WriteError,
    SyncError,
    SyncLie,
    Full,
    ShortWrite,
    LostRename,
    BitRot,
    MisdirectedWrite,
    ZeroTail,
}

impl DiskFaultKind {
    /// The word of the fault in scenarios.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Slow => "slow_disk",
            Self::Stall => "stall_disk",
            Self::ReadError => "read_error",
            Self::WriteError => "write_error",
            Self::SyncError => "fsync_error",
            Self::SyncLie => "fsync_lie",
            Self::Full => "disk_full",
            Self::ShortWrite => "short_write",
            Self::LostRename => "lost_rename",
            Self::BitRot => "bit_rot",
            Self::MisdirectedWrite => "misdirected_write",
            Self::ZeroTail => "zero_tail",
        }
    }
}

impl fmt::Display for DiskFaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

/// The trace hash covers the word, so the order of the variants does not matter to it.
impl Hash for DiskFaultKind {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.word().hash(state);
    }
}
