//! The client's side of a fetch session (KIP-227), like Kafka's `FetchSessionHandler`: the partitions that the leader
//! has cached, and the epoch of the next Fetch.

use collections::{SortedMap, SortedSet};

use super::order::{FetchOrder, FetchPart};
use crate::partition::FetchPosition;
use crate::session::{INITIAL_EPOCH, SessionId, next_epoch};

/// A fetch session with one leader, which may not have been established yet.
#[derive(Clone, Debug)]
pub(super) struct ClientSession<K> {
    /// The session id, or 0 if there is no session.
    id: SessionId,
    /// The epoch of the next Fetch.
    epoch: i32,
    /// The partitions and positions that the leader has cached after the last Fetch.
    positions: SortedMap<K, FetchPosition>,
    /// Whether the last Fetch was a full one.
    is_full: bool,
}

impl<K: Copy + Ord> ClientSession<K> {
    pub(super) const fn new() -> Self {
        Self { id: 0, epoch: INITIAL_EPOCH, positions: SortedMap::new(), is_full: true }
    }

    pub(super) fn position(&self, partition: K) -> Option<FetchPosition> {
        self.positions.get(&partition).copied()
    }

    pub(super) fn partitions(&self) -> impl Iterator<Item = K> {
        self.positions.keys().copied()
    }

    pub(super) fn len(&self) -> usize {
        self.positions.len()
    }

    /// Whether the Fetch in flight is a full one, whose response must contain all of its partitions.
    pub(super) const fn is_full(&self) -> bool {
        self.is_full
    }

    /// Builds the next Fetch and records its changes to the session. This empties `forgotten`.
    pub(super) fn build_request(&mut self, parts: Vec<FetchPart<K>>, forgotten: &mut SortedSet<K>) -> FetchOrder<K> {
        // Pop the entries instead of taking the set, so that its allocation is reused for the next Fetch.
        let forgotten: Vec<K> = std::iter::from_fn(|| forgotten.pop_first()).collect();
        for partition in &forgotten {
            self.positions.remove(partition);
        }
        self.positions.extend(parts.iter().map(|part| (part.partition, part.position)));

        self.is_full = self.epoch == INITIAL_EPOCH;
        FetchOrder { session: self.id, epoch: self.epoch, parts, forgotten }
    }

    /// Handles the session id of a successful response. Returns `false` if the leader keeps no session, so that the
    /// next Fetch must be a full one.
    pub(super) fn on_response(&mut self, id: SessionId) -> bool {
        if id == 0 {
            self.discard();
            return false;
        }
        if self.is_full {
            self.id = id;
        }
        self.epoch = next_epoch(self.epoch);
        true
    }

    /// Forgets a session that the leader does not have. Returns the partitions that were in it.
    pub(super) fn discard(&mut self) -> SortedMap<K, FetchPosition> {
        self.id = 0;
        self.reset_to_full_fetch()
    }

    /// Makes the next Fetch a full one, which replaces the current session. Returns the partitions that were in it.
    pub(super) fn reset_to_full_fetch(&mut self) -> SortedMap<K, FetchPosition> {
        self.epoch = INITIAL_EPOCH;
        std::mem::take(&mut self.positions)
    }
}
