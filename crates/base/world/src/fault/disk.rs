//! Faults of disks.

use std::time::Duration;

use runtime::DiskFaultKind;

use crate::disk::active_fault::{DiskEffect, Which};
use crate::disk::glob::Glob;
use crate::ids::HostId;

/// A fault of a host's disks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DiskFault {
    /// `slow_disk`: operations take longer.
    Slow {
        disk: Drive,
        /// The time of a read.
        read: Option<Duration>,
        /// The time of a write.
        write: Option<Duration>,
        /// The time of an fsync.
        fsync: Option<Duration>,
        /// A factor for all times.
        x: u32,
    },
    /// `stall_disk`: no operation completes, not even those in progress. They complete when the fault ends.
    Stall { disk: Drive },
    /// `read_error`: reads of files fail with EIO.
    ReadError { disk: Drive, which: Which },
    /// `write_error`: writes and truncations fail with EIO and change nothing.
    WriteError { disk: Drive, which: Which },
    /// `fsync_error`: fsyncs fail with EIO. Their data is not on the medium, but its pages count as clean, so the next
    /// fsync succeeds without writing them. A random draw decides whether the file then reads as it did before the
    /// writes, or as written until the page cache is lost.
    SyncError {
        disk: Drive,
        /// Which fsyncs of files and directories fail.
        which: Which,
    },
    /// `fsync_lie`: fsyncs succeed and make nothing durable. A later fsync that does not lie covers everything.
    SyncLie { disk: Drive },
    /// `disk_full`: writes beyond the limit fail with ENOSPC.
    Full {
        disk: Drive,
        /// How many more bytes fit from now on.
        after: u64,
    },
    /// `short_write`: a write writes only a part of its bytes.
    ShortWrite { disk: Drive, which: Which },
    /// `lost_rename`: a power loss removes every directory entry that is not fsynced, whatever else it keeps. A renamed
    /// file does not get its old name back. If the rename replaced a file, the name refers to that file again.
    LostRename { disk: Drive },
    /// `bit_rot`: one bit flips in random sectors of durable data. This happens at once, and there is nothing to heal.
    BitRot {
        disk: Drive,
        /// The files that it may hit.
        files: Glob,
        /// The probability for each sector, in parts per million.
        share: u32,
    },
    /// `misdirected_write`: a sector of a write goes to another place in some file, and its own place keeps the old
    /// bytes.
    MisdirectedWrite { disk: Drive, which: Which },
    /// `zero_tail`: after a power loss files have their full lengths, and their unsynced ends are zeros.
    ZeroTail { disk: Drive },
}

/// One disk of a host, or all of its disks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Drive {
    pub host: HostId,
    /// The name of the disk; `None` for all disks.
    pub device: Option<String>,
}

impl Drive {
    /// All disks of a host.
    pub const fn all_of(host: HostId) -> Self {
        Self { host, device: None }
    }

    /// Whether this includes the disk `name` of `host`.
    pub fn is(&self, host: HostId, name: &str) -> bool {
        self.host == host && self.device.as_deref().is_none_or(|device| device == name)
    }
}

impl DiskFault {
    /// The word of the fault in scenarios.
    pub const fn word(&self) -> &'static str {
        self.kind().word()
    }

    pub(crate) const fn kind(&self) -> DiskFaultKind {
        match self {
            Self::Slow { .. } => DiskFaultKind::Slow,
            Self::Stall { .. } => DiskFaultKind::Stall,
            Self::ReadError { .. } => DiskFaultKind::ReadError,
            Self::WriteError { .. } => DiskFaultKind::WriteError,
            Self::SyncError { .. } => DiskFaultKind::SyncError,
            Self::SyncLie { .. } => DiskFaultKind::SyncLie,
            Self::Full { .. } => DiskFaultKind::Full,
            Self::ShortWrite { .. } => DiskFaultKind::ShortWrite,
            Self::LostRename { .. } => DiskFaultKind::LostRename,
            Self::BitRot { .. } => DiskFaultKind::BitRot,
            Self::MisdirectedWrite { .. } => DiskFaultKind::MisdirectedWrite,
            Self::ZeroTail { .. } => DiskFaultKind::ZeroTail,
        }
    }

    pub const fn disk(&self) -> &Drive {
        match self {
            Self::Slow { disk, .. }
            | Self::Stall { disk }
            | Self::ReadError { disk, .. }
            | Self::WriteError { disk, .. }
            | Self::SyncError { disk, .. }
            | Self::SyncLie { disk }
            | Self::Full { disk, .. }
            | Self::ShortWrite { disk, .. }
            | Self::LostRename { disk }
            | Self::BitRot { disk, .. }
            | Self::MisdirectedWrite { disk, .. }
            | Self::ZeroTail { disk } => disk,
        }
    }

    /// The lasting effect on a disk that holds `used` bytes; `None` for faults that only slow the disk or happen at
    /// once.
    pub(crate) const fn harm(&self, used: u64) -> Option<DiskEffect> {
        Some(match self {
            Self::Slow { .. } | Self::BitRot { .. } => return None,
            Self::Stall { .. } => DiskEffect::Stall,
            Self::ReadError { which, .. } => DiskEffect::ReadError(*which),
            Self::WriteError { which, .. } => DiskEffect::WriteError(*which),
            Self::SyncError { which, .. } => DiskEffect::SyncError(*which),
            Self::SyncLie { .. } => DiskEffect::SyncLie,
            Self::Full { after, .. } => DiskEffect::Full(used.saturating_add(*after)),
            Self::ShortWrite { which, .. } => DiskEffect::ShortWrite(*which),
            Self::LostRename { .. } => DiskEffect::LostNames,
            Self::MisdirectedWrite { which, .. } => DiskEffect::Misdirect(*which),
            Self::ZeroTail { .. } => DiskEffect::ZeroTail,
        })
    }
}
