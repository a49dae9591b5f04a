//! `[scale]`: how much smaller than its file a simulated run is.

/// The file has the rates, sizes and times of the real cluster. The default simulates all of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Scale {
    /// `records`: how many real records one simulated record stands for.
    pub records: u64,
    /// `brokers`: how many real brokers one broker of the file stands for.
    pub brokers: u64,
    /// Only in a scenario that is scaled down already: how many real bytes one of its bytes stands for.
    pub(crate) applied_bytes: Option<u64>,
}

impl Default for Scale {
    fn default() -> Self {
        Self { records: 1, brokers: 1, applied_bytes: None }
    }
}

impl Scale {
    /// How many real records one record of a run stands for. It is 1 unless the scenario is scaled down already.
    pub const fn applied_records(&self) -> u64 {
        if self.applied_bytes.is_some() { self.records } else { 1 }
    }

    /// Whether the simulation has every record and every broker.
    pub const fn is_full(&self) -> bool {
        self.records == 1 && self.brokers == 1
    }
}
