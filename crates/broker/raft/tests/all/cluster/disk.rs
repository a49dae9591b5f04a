//! A node's disk: the content of its files, and what survives a power failure.

use log::LeaderEpochCache;
use protocol::{Chunks, NodeId, Offset};
use raft::{BatchHeader, Election, Records, Restored, RestoredLog, Snapshot, SnapshotId, VoterKey};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    pub header: BatchHeader,
    pub value: u64,
}

/// The bit that marks an entry's value as a voter set. The low bits are then the ids of the voters.
const VOTER_SET_FLAG: u64 = 1 << 62;

impl Entry {
    pub fn for_voters(header: BatchHeader, voters: &[VoterKey]) -> Self {
        Self { header, value: voters.iter().fold(VOTER_SET_FLAG, |bits, voter| bits | 1 << voter.id.0) }
    }

    pub fn voters(&self) -> Option<Vec<NodeId>> {
        (self.value & VOTER_SET_FLAG != 0).then(|| (1..10).filter(|id| self.value & 1 << id != 0).map(NodeId).collect())
    }
}

#[derive(Debug)]
pub struct Disk {
    pub election: Option<Election>,
    /// The log as a process would read it, including what is not flushed yet.
    pub file: Vec<Entry>,
    /// The log as of the last flush.
    pub durable: Vec<Entry>,
    /// The length of the common prefix of `file` and `durable`.
    common: usize,
    /// The log start offset.
    pub start: Offset,
    /// Complete and durable snapshots, oldest first.
    pub snapshots: Vec<Snapshot>,
}

impl Disk {
    pub fn new() -> Self {
        let file = Vec::new();
        let durable = Vec::new();
        let snapshots = Vec::new();
        Self { election: None, file, durable, common: 0, start: Offset::ZERO, snapshots }
    }

    /// The log end offset.
    pub fn end(&self) -> Offset {
        self.file.last().map_or(self.start, |last| last.header.last.plus(1))
    }

    /// Whether the committed `entry` survives a power failure here, as a record or in a snapshot.
    pub fn has_durably(&self, entry: &Entry) -> bool {
        let covered = self.snapshots.last().is_some_and(|latest| latest.id.end > entry.header.last);
        covered || Self::find(&self.durable, entry.header.base) == Some(entry)
    }

    /// Adds a complete and durable snapshot.
    pub fn add_snapshot(&mut self, snapshot: Snapshot) {
        if !self.snapshots.contains(&snapshot) {
            self.snapshots.push(snapshot);
            self.snapshots.sort_unstable();
        }
    }

    /// Empties the log and starts it at the end offset of a snapshot.
    pub fn reset(&mut self, start: SnapshotId) {
        self.file = Vec::new();
        self.durable = Vec::new();
        self.common = 0;
        self.start = start.end;
        self.snapshots.retain(|snapshot| snapshot.id.end >= start.end);
    }

    /// Removes a random prefix of the durable records below a snapshot, as deleting whole segments would.
    pub fn trim(&mut self, start: SnapshotId, rng: &mut ChaCha8Rng) {
        self.snapshots.retain(|snapshot| snapshot.id.end >= start.end);
        let below = self.file[..self.common].partition_point(|entry| entry.header.last < start.end);
        let removed = rng.random_range(0..below + 1);
        if let Some(last) = self.file[..removed].last() {
            self.start = last.header.last.plus(1);
        }
        self.file.drain(..removed);
        self.durable.drain(..removed);
        self.common -= removed;
    }

    pub fn append(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            assert_eq!(entry.header.base, self.end(), "a gap in the file");
            self.file.push(entry);
        }
    }

    /// Removes whole batches from the end, as a real log does, and returns the new end offset.
    pub fn truncate(&mut self, to: Offset) -> Offset {
        self.file.truncate(self.file.partition_point(|entry| entry.header.last < to));
        self.common = self.common.min(self.file.len());
        self.end()
    }

    /// Makes the first `entries` of the log durable, unless they were truncated. Returns the end of the durable log.
    pub fn complete_flush(&mut self, entries: usize) -> Offset {
        let entries = entries.min(self.file.len());
        self.durable.truncate(self.common.min(entries));
        self.durable.extend_from_slice(&self.file[self.durable.len()..entries]);
        self.common = entries;
        self.durable.last().map_or(self.start, |last| last.header.last.plus(1))
    }

    /// Simulates a power failure. A random prefix of the unflushed appends survives, and an unflushed truncation may be
    /// undone.
    pub fn power_loss(&mut self, rng: &mut ChaCha8Rng) {
        let common = self.common;
        if common == self.durable.len() {
            let keep = rng.random_range(common..self.file.len() + 1);
            self.file.truncate(keep);
        } else if rng.random_bool(0.5) {
            self.file = self.durable.clone();
        } else {
            self.file.truncate(common);
        }
        self.durable.clone_from(&self.file);
        self.common = self.file.len();
    }

    pub fn read(&self, from: Offset, end: Offset, max: usize) -> Records {
        let first = self.file.partition_point(|entry| entry.header.last < from);
        let entries: Vec<&Entry> =
            self.file[first..].iter().take_while(|entry| entry.header.base < end).take(max).collect();
        let bytes: Vec<u8> = entries.iter().flat_map(|entry| entry.value.to_le_bytes()).collect();
        Records::Batches { batches: entries.iter().map(|entry| entry.header).collect(), bytes: Chunks::from(bytes) }
    }

    pub fn find(entries: &[Entry], base: Offset) -> Option<&Entry> {
        entries.binary_search_by_key(&base, |entry| entry.header.base).ok().map(|index| &entries[index])
    }

    pub fn restored(&self) -> Restored {
        let mut epochs = LeaderEpochCache::new();
        for entry in &self.file {
            epochs.assign(entry.header.epoch, entry.header.base);
        }
        let start = Some(self.start);
        let end = Some(self.end());
        let snapshots = self.snapshots.clone();
        Restored { election: self.election, log: RestoredLog { start, end, flushed: None, epochs, snapshots } }
    }
}
