//! Names of snapshots of the metadata log (KIP-630), which replace all records below an offset.

use protocol::{LeaderEpoch, Offset, Timestamp};

/// The name of a snapshot. It holds the state after all records below `end`, the last of which belongs to `epoch`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SnapshotId {
    /// Exclusive.
    pub end: Offset,
    /// The epoch of the last record before `end`.
    pub epoch: LeaderEpoch,
}

impl SnapshotId {
    /// The start of a complete log, which no snapshot replaces. Kafka gives this name to the snapshot that holds a new
    /// quorum's voters.
    pub const NOTHING: Self = Self { end: Offset::ZERO, epoch: LeaderEpoch(0) };
}

impl std::fmt::Display for SnapshotId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.end, self.epoch)
    }
}

/// A complete and durable snapshot.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Snapshot {
    pub id: SnapshotId,
    /// Its size in bytes.
    pub size: u64,
    /// The time at which the last record that it covers was written.
    pub timestamp: Timestamp,
}
