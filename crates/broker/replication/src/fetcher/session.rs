//! The client's side of a fetch session (KIP-227): the partitions in the leader's session, and the number of the next
//! Fetch.

use collections::{SortedMap, SortedSet};

use super::order::{FetchOrder, FetchPart};
use crate::partition::FetchPosition;
use crate::session::{INITIAL_EPOCH, SessionId, next_epoch};

/// A session at one leader, or the request for one.
#[derive(Clone, Debug)]
pub(super) struct Session<K> {
    /// 0 if there is none.
    id: SessionId,
    /// The epoch of the next Fetch.
    epoch: i32,
    /// The leader's partitions after the last Fetch.
    has: SortedMap<K, FetchPosition>,
    /// Whether the last Fetch was a full one.
    full: bool,
}

impl<K: Copy + Ord> Session<K> {
    pub(super) const fn new() -> Self {
        Self { id: 0, epoch: INITIAL_EPOCH, has: SortedMap::new(), full: true }
    }

    pub(super) fn position(&self, partition: K) -> Option<FetchPosition> {
        self.has.get(&partition).copied()
    }

    pub(super) fn partitions(&self) -> impl Iterator<Item = K> {
        self.has.keys().copied()
    }

    pub(super) fn len(&self) -> usize {
        self.has.len()
    }

    /// Whether the Fetch in flight is a full one. The response to it contains each of its partitions.
    pub(super) const fn is_full(&self) -> bool {
        self.full
    }

    pub(super) fn order(&mut self, parts: Vec<FetchPart<K>>, forgotten: &mut SortedSet<K>) -> FetchOrder<K> {
        // The set keeps its memory for the next Fetch.
        let forgotten: Vec<K> = std::iter::from_fn(|| forgotten.pop_first()).collect();
        for partition in &forgotten {
            self.has.remove(partition);
        }
        self.has.extend(parts.iter().map(|part| (part.partition, part.position)));
        self.full = self.epoch == INITIAL_EPOCH;
        FetchOrder { session: self.id, epoch: self.epoch, parts, forgotten }
    }

    /// Handles a response with session `id`. Returns whether this session continues; otherwise the leader has no
    /// partitions of it.
    pub(super) fn on_response(&mut self, id: SessionId) -> bool {
        if id == 0 {
            self.lost();
            return false;
        }
        if self.full {
            self.id = id;
        }
        self.epoch = next_epoch(self.epoch);
        true
    }

    /// Ends a session that the leader does not know. Returns the partitions that it was expected to have.
    pub(super) fn lost(&mut self) -> SortedMap<K, FetchPosition> {
        self.id = 0;
        self.reopen()
    }

    /// Makes the next Fetch a full one, which ends any session. Returns the partitions that the leader was expected to
    /// have.
    pub(super) fn reopen(&mut self) -> SortedMap<K, FetchPosition> {
        self.epoch = INITIAL_EPOCH;
        std::mem::take(&mut self.has)
    }
}
