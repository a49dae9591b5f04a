//! The figures of a machine. Times are in ns.

use runtime::Work;

use crate::hardware::quantiles::Quantiles;

/// What a machine has. A part that is missing sets no limit.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MachineProfile {
    pub cpu: Option<CpuProfile>,
    pub drive: Option<DriveProfile>,
    /// The bytes a second of its network card, in each direction.
    pub card: Option<u64>,
}

/// The CPU time of one kind of work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Price {
    pub each: u64,
    pub per_record: u64,
    pub per_kib: u64,
}

impl Price {
    pub(crate) const fn of(self, records: u64, bytes: u64) -> u64 {
        let of_bytes = self.per_kib.saturating_mul(bytes) / 1_024;
        self.each.saturating_add(self.per_record.saturating_mul(records)).saturating_add(of_bytes)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CpuProfile {
    pub cores: u32,
    /// In the order of [`Work::WORDS`].
    pub prices: [Price; Work::WORDS.len()],
    /// How long an idle core takes to begin its work.
    pub wake_up: Quantiles,
    /// Timers end at multiples of this, and a process that has nothing to do sleeps for multiples of it. 0 means exact
    /// timers.
    pub timer: u64,
}

/// A drive, and the page cache in front of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DriveProfile {
    pub read_bytes_per_second: u64,
    pub write_bytes_per_second: u64,
    /// The most reads and writes a second.
    pub iops: u64,
    /// How many fsyncs it works on at a time.
    pub queue: u32,
    /// The time of an fsync whose pages are written.
    pub sync: Quantiles,
    /// With more dirty bytes than this, writers wait for the drive. Write-back begins at half of it.
    pub dirty: u64,
    /// The age at which dirty pages are written back.
    pub write_back: u64,
    /// Bytes leave the page cache when so many have been written after them.
    pub cache: u64,
}
