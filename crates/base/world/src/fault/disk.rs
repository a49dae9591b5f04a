//! Faults of disks.

use std::time::Duration;

use crate::disk::glob::Glob;
use crate::disk::trouble::{Harm, Which};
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
    /// `write_error`: writes and cuts of files fail with EIO and change nothing.
    WriteError { disk: Drive, which: Which },
    /// `fsync_error`: fsyncs fail with EIO. The data that they cover are not on the medium, but their pages count as
    /// clean, so the next fsync succeeds without writing them. At random, the file reads as it was written until the
    /// page cache is lost, or as it was before.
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
    /// `lost_rename`: a power loss removes every name that is not fsynced, whatever else it keeps. The earlier name of
    /// a renamed file does not return. If a rename replaced a file, the name means the old file again.
    LostRename { disk: Drive },
    /// `bit_rot`: one bit changes in sectors at rest. This happens at once, and there is nothing to heal.
    BitRot {
        disk: Drive,
        /// The files that it may hit.
        files: Glob,
        /// The chance of each sector, in parts per million.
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

    /// Whether this disk of this host is meant.
    pub fn is(&self, host: HostId, name: &str) -> bool {
        self.host == host && self.device.as_deref().is_none_or(|device| device == name)
    }
}

impl DiskFault {
    /// The word of the fault in scenarios.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Slow { .. } => "slow_disk",
            Self::Stall { .. } => "stall_disk",
            Self::ReadError { .. } => "read_error",
            Self::WriteError { .. } => "write_error",
            Self::SyncError { .. } => "fsync_error",
            Self::SyncLie { .. } => "fsync_lie",
            Self::Full { .. } => "disk_full",
            Self::ShortWrite { .. } => "short_write",
            Self::LostRename { .. } => "lost_rename",
            Self::BitRot { .. } => "bit_rot",
            Self::MisdirectedWrite { .. } => "misdirected_write",
            Self::ZeroTail { .. } => "zero_tail",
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
    pub(crate) const fn harm(&self, used: u64) -> Option<Harm> {
        Some(match self {
            Self::Slow { .. } | Self::BitRot { .. } => return None,
            Self::Stall { .. } => Harm::Stall,
            Self::ReadError { which, .. } => Harm::ReadError(*which),
            Self::WriteError { which, .. } => Harm::WriteError(*which),
            Self::SyncError { which, .. } => Harm::SyncError(*which),
            Self::SyncLie { .. } => Harm::SyncLie,
            Self::Full { after, .. } => Harm::Full(used.saturating_add(*after)),
            Self::ShortWrite { which, .. } => Harm::ShortWrite(*which),
            Self::LostRename { .. } => Harm::LostNames,
            Self::MisdirectedWrite { which, .. } => Harm::Misdirect(*which),
            Self::ZeroTail { .. } => Harm::ZeroTail,
        })
    }
}
