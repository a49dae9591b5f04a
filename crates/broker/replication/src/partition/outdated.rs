//! Detects outdated followers: those whose log ends before a marker or tombstone that the leader's cleaner has removed.
//!
//! The cleaner removes markers and tombstones only while all replicas are in sync. But a replica may later return with
//! an older log: from a backup, on a second machine with the same id, after a power loss or corruption, or after being
//! reassigned away and back. Such a follower must not continue from its log end offset:
//!
//! 1. The follower's log ends at offset 5, and has a value for the key `k`.
//! 2. The leader had a tombstone for `k` at offset 7, and has since removed both the value and the tombstone.
//! 3. The follower fetches from offset 5, never sees the tombstone, and keeps `k` forever.
//!
//! Similarly, a follower that misses an abort marker would end that transaction with the producer's next marker. So
//! the leader tells an outdated follower that its log diverges at offset 0, and the follower replicates the whole log.
//!
//! This truncation is safe. Only committed records are compacted, so the follower lacks committed records and cannot
//! win a clean election, while the leader has all of them.

use instrument::inject;
use protocol::{BrokerEpoch, NodeId, Offset};

use super::plan::FetchFrom;
use super::replica::Replica;
use super::{Partition, RoleState};

impl Partition {
    /// Records that compaction may have removed markers or tombstones below `end`, which must be a committed offset.
    pub fn note_dropped_below(&mut self, end: Offset) {
        let replica = &mut self.replica;
        replica.dropped_below = replica.dropped_below.max(end.min(replica.next_offset));
    }

    /// The offset below which this log may lack markers or tombstones.
    pub const fn dropped_below(&self) -> Offset {
        self.replica.dropped_below
    }

    /// Whether the follower that sent this fetch must discard its log and replicate it again from the start.
    pub fn is_outdated(&self, from: &FetchFrom) -> bool {
        let replica = &self.replica;
        if from.offset >= replica.dropped_below || from.last_fetched_epoch.is_none() {
            return false;
        }

        let RoleState::Leader(leader) = &self.role else { return false };
        let Some(follower) = leader.followers.get(&from.replica) else { return false };
        // A member of the ISR loses its log only if the high watermark proves that it lacks committed records.
        if from.offset >= replica.high_watermark && leader.maximal_isr().contains(&from.replica) {
            return false;
        }
        inject!(old_log_misses_marker, return false);

        // A follower that is already replicating from the start passes through these offsets, and must continue.
        follower.copies_from_start != Some(replica.registration(from.replica, from.broker_epoch))
    }
}

impl Replica {
    /// The broker epoch of the process that sent a fetch. Before Fetch version 15 the request has none, so the epoch in
    /// the metadata is used.
    pub(super) fn registration(&self, id: NodeId, in_request: BrokerEpoch) -> BrokerEpoch {
        match self.brokers.get(&id) {
            Some(broker) if in_request.is_none() => broker.epoch,
            _ => in_request,
        }
    }
}
