//! The performance parameters of a machine. Times are in ns.

use runtime::Work;

use crate::hardware::quantiles::Quantiles;

/// The components of a machine. A missing component imposes no limit.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MachineProfile {
    pub cpu: Option<CpuProfile>,
    pub drive: Option<DriveProfile>,
    /// The bandwidth of the network card in bytes per second, in each direction.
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
    /// How long an idle core takes to start running a thread.
    pub wake_up: Quantiles,
    /// The timer resolution. Timers expire at multiples of it, and an idle process sleeps for multiples of it. 0 means
    /// exact timers.
    pub timer: u64,
}

/// A drive, and the page cache in front of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DriveProfile {
    pub read_bytes_per_second: u64,
    pub write_bytes_per_second: u64,
    /// The maximum number of reads and writes per second.
    pub iops: u64,
    /// How many fsyncs the drive processes at a time.
    pub queue: u32,
    /// The duration of an fsync, once its pages have been written.
    pub sync: Quantiles,
    /// With more dirty bytes than this, writers wait for the drive. Write-back begins at half of it.
    pub dirty: u64,
    /// The age at which dirty pages are written back.
    pub write_back: u64,
    /// The size of the page cache: a byte is evicted when this many bytes have been written after it.
    pub cache: u64,
}
