//! The fetch sessions of this broker (KIP-227), shared by the handlers of Fetch and the shards.
//!
//! Handlers start fetches and respond to them. When a partition that had nothing to read changes, its shard reports
//! that and so wakes the waiting fetch; no task polls idle partitions. [`replication::SessionCache`] decides what a
//! session contains and which one is evicted.

use std::sync::{Arc, Mutex};

use collections::{SortedMap, SortedSet};
use instrument::inject;
use protocol::{BrokerEpoch, Monotonic, Offset, Str, Uuid};
use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use replication::{FetchContext, SessionCache, SessionEntry, SessionHandle, SessionId, SessionRequest};
use runtime::{Post, lock};

use super::message::ShardSender;
use super::requests::fetch::{FetchReply, FetchTicket, ReplyTo};

/// A partition as the client names it: by id (from version 13 on; the name is empty) or by name (the id is zero).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SessionKey {
    pub topic_id: Uuid,
    pub topic: Str,
    pub partition: i32,
}

/// The fetch sessions. Clones are cheap and share the same sessions.
#[derive(Clone)]
pub struct Sessions(Arc<Mutex<Inner>>);

struct Inner {
    cache: SessionCache<SessionKey>,
    random: ChaCha8Rng,
    /// For each session, the fetch that is waiting for a change.
    parked: SortedMap<SessionId, Parked>,
    shards: Arc<[ShardSender]>,
}

struct Parked {
    next_epoch: i32,
    /// Where to send the wake-up. `None` while the fetch is on the way to its shard.
    to: Option<ReplyTo>,
    /// The session's partitions, by rank. If the session is evicted, only these may still wake the fetch.
    ranks: Option<Arc<SortedSet<u64>>>,
}

impl Inner {
    fn park(&mut self, handle: SessionHandle, to: Option<ReplyTo>) {
        let ranks = self.cache.ranks(handle.id);
        self.parked.insert(handle.id, Parked { next_epoch: handle.next_epoch, to, ranks });
    }

    /// Whether the partition was removed from its session. The partition is not told, so it still reports its next
    /// change.
    fn is_forgotten(&self, place: SessionEntry) -> bool {
        if self.cache.len(place.session) > 0 {
            return self.cache.last_fetch(place).is_none();
        }
        let ranks = self.parked.get(&place.session).and_then(|parked| parked.ranks.as_ref());
        let mut is_forgotten = ranks.is_some_and(|ranks| !ranks.contains(&place.rank));
        inject!(forgotten_partition_wakes, is_forgotten = false);
        is_forgotten
    }
}

impl std::fmt::Debug for Sessions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Sessions({})", self.with(|inner| inner.cache.sessions()))
    }
}

impl Sessions {
    /// Creates a cache for `slots` sessions. Their ids come from `random`.
    pub fn new(slots: usize, random: ChaCha8Rng) -> Self {
        Self::of_shards(slots, random, Arc::default())
    }

    pub(super) fn of_shards(slots: usize, random: ChaCha8Rng, shards: Arc<[ShardSender]>) -> Self {
        Self(Arc::new(Mutex::new(Inner { cache: SessionCache::new(slots), random, parked: SortedMap::new(), shards })))
    }

    fn with<R>(&self, f: impl FnOnce(&mut Inner) -> R) -> R {
        f(&mut lock(&self.0))
    }

    /// See [`SessionCache::begin`].
    pub fn begin(&self, now: Monotonic, request: &mut SessionRequest<SessionKey>) -> FetchContext {
        self.with(|inner| inner.cache.begin(now, request, || inner.random.next_u32()))
    }

    /// Gives access to the cache, under its lock.
    pub fn cache<R>(&self, f: impl FnOnce(&mut SessionCache<SessionKey>) -> R) -> R {
        self.with(|inner| f(&mut inner.cache))
    }

    /// Registers a waiting fetch. `reply` receives a message when one of its partitions has something to read.
    pub fn park(&self, handle: SessionHandle, reply: Post<FetchReply>) {
        self.with(|inner| inner.park(handle, Some(ReplyTo::Inbox(reply))));
    }

    /// Registers a fetch before it reads its session, so that it misses no later change.
    pub(crate) fn announce(&self, handle: SessionHandle) {
        self.with(|inner| inner.park(handle, None));
    }

    /// Records that an announced fetch has reached its shard. Returns whether a change has woken it in the meantime.
    pub(crate) fn arrive(&self, handle: SessionHandle, ticket: FetchTicket) -> bool {
        self.with(|inner| {
            let Some(parked) = inner.parked.get_mut(&handle.id) else { return true };
            if parked.next_epoch == handle.next_epoch {
                parked.to = Some(ReplyTo::Keeper(ticket));
            }
            false
        })
    }

    /// Removes a fetch that no longer waits.
    pub(crate) fn unpark(&self, handle: SessionHandle) {
        self.with(|inner| {
            if inner.parked.get(&handle.id).is_some_and(|parked| parked.next_epoch == handle.next_epoch) {
                inner.parked.remove(&handle.id);
            }
        });
    }

    /// See [`SessionCache::watched`]. `ends` are the high watermark and the log start offset.
    pub fn watched(&self, place: SessionEntry, ends: (Offset, Offset), may_rest: bool) {
        self.with(|inner| inner.cache.watched(place, ends.0, ends.1, may_rest));
    }

    /// Reports a change of a partition. `wakes` says whether the waiting fetch should end its wait.
    pub fn changed(&self, place: SessionEntry, wakes: bool) {
        if let Some(waiting) = self.mark(place, wakes) {
            waiting.post(&self.with(|inner| Arc::clone(&inner.shards)), FetchReply::Changed);
        }
    }

    /// Records a change, and returns the fetch to wake, if any.
    pub(super) fn mark(&self, place: SessionEntry, wakes: bool) -> Option<ReplyTo> {
        self.with(|inner| {
            inner.cache.mark(place);
            if wakes && !inner.is_forgotten(place) { inner.parked.remove(&place.session)?.to } else { None }
        })
    }

    /// Whether the session still exists, but no longer contains this partition.
    pub(crate) fn has_forgotten(&self, place: SessionEntry) -> bool {
        self.with(|inner| inner.cache.len(place.session) > 0 && inner.is_forgotten(place))
    }

    /// See [`SessionCache::last_fetch`].
    pub fn last_fetch(&self, place: SessionEntry) -> Option<(Monotonic, BrokerEpoch)> {
        self.with(|inner| inner.cache.last_fetch(place))
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;
    use crate::shard::requests::RequestId;

    #[test]
    fn a_change_wakes_a_fetch_before_and_after_it_has_reached_its_shard() {
        let sessions = Sessions::new(8, ChaCha8Rng::seed_from_u64(1));
        let handle = SessionHandle { id: 5, next_epoch: 1 };
        let place = SessionEntry { session: 5, rank: 0 };
        let ticket = FetchTicket { deadline: Monotonic(9), request: RequestId(1), shard: 0 };
        sessions.announce(handle);
        assert!(sessions.mark(place, true).is_none());
        assert!(sessions.arrive(handle, ticket));

        sessions.announce(handle);
        assert!(sessions.mark(place, false).is_none());
        assert!(!sessions.arrive(handle, ticket));
        assert!(matches!(sessions.mark(place, true), Some(ReplyTo::Keeper(woken)) if woken == ticket));
    }
}
