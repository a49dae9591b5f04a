//! [`Shard`] is one of the eight parts of the fetch session cache. It holds sessions and decides which to evict.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use instrument::Scale;
use protocol::Monotonic;

use super::held::Session;
use super::request::SessionId;

/// How long a session must be idle, or must have existed, before any other session may evict it (Kafka:
/// `MIN_INCREMENTAL_FETCH_SESSION_EVICTION_MS`).
pub(super) const MIN_EVICTION_TIME: Duration = Duration::from_millis(120_000);

/// The value of a session. The lowest is evicted first: consumers before followers, and small sessions before large
/// ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct EvictionKey {
    is_follower: bool,
    size: usize,
    id: SessionId,
}

/// One shard of the fetch session cache.
#[derive(Clone, Debug)]
pub(super) struct Shard<K> {
    slots: usize,
    pub sessions: SortedMap<SessionId, Session<K>>,
    /// Invariant: the sum of the sessions' sizes.
    pub partitions: usize,
    /// Invariant: contains every session.
    last_used: SortedSet<(Monotonic, SessionId)>,
    /// The sessions that any more valuable session may evict: those older than the eviction time at their last use.
    evictable_by_all: SortedSet<EvictionKey>,
    /// The sessions that a follower's session may evict: those in `evictable_by_all`, and all sessions of consumers.
    evictable_by_follower: SortedSet<EvictionKey>,
}

impl<K: Clone + Ord> Shard<K> {
    pub(super) const fn new(slots: usize) -> Self {
        Self {
            slots,
            sessions: SortedMap::new(),
            partitions: 0,
            last_used: SortedSet::new(),
            evictable_by_all: SortedSet::new(),
            evictable_by_follower: SortedSet::new(),
        }
    }

    /// Frees a slot for a new session of `size` partitions if necessary. Returns whether a slot is free.
    pub(super) fn make_room(&mut self, now: Monotonic, is_follower: bool, size: usize) -> bool {
        if self.sessions.len() < self.slots || self.evict_unused(now) {
            return true;
        }

        let evictable = if is_follower { &self.evictable_by_follower } else { &self.evictable_by_all };
        match evictable.first().copied() {
            // Session ids are positive, so with id 0 the new session loses against one of the same kind and size.
            Some(lowest) if (EvictionKey { is_follower, size, id: 0 }) > lowest => {
                instrument::sometimes!("fetch_session_evicted");
                self.remove(lowest.id);
                true
            }
            _ => false,
        }
    }

    /// Evicts the least recently used session if it has been idle for the eviction time. Returns whether it did.
    pub(super) fn evict_unused(&mut self, now: Monotonic) -> bool {
        let unused = self
            .last_used
            .first()
            .copied()
            .filter(|(at, _)| now.since(*at) > Scale::UpkeepMs.limit_time(MIN_EVICTION_TIME));
        if let Some((_, id)) = unused {
            instrument::sometimes!("fetch_session_evicted");
            self.remove(id);
        }
        unused.is_some()
    }

    pub(super) fn insert(&mut self, id: SessionId, session: Session<K>) {
        self.last_used.insert((session.last_used, id));
        let now = session.last_used;
        self.sessions.insert(id, session);
        self.touch(id, now);
    }

    /// Records that a session was used, and updates its place in the eviction order.
    pub(super) fn touch(&mut self, id: SessionId, now: Monotonic) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        self.last_used.remove(&(session.last_used, id));
        self.last_used.insert((now, id));

        let previous_key = EvictionKey { is_follower: session.is_follower, size: session.size, id };
        session.last_used = now;
        self.partitions = self.partitions - session.size + session.len();
        session.size = session.len();
        let key = EvictionKey { is_follower: session.is_follower, size: session.size, id };

        if key != previous_key {
            self.evictable_by_all.remove(&previous_key);
            self.evictable_by_follower.remove(&previous_key);
        }

        let is_old = now.since(session.created) > Scale::UpkeepMs.limit_time(MIN_EVICTION_TIME);
        if is_old {
            self.evictable_by_all.insert(key);
        }
        if is_old || !session.is_follower {
            self.evictable_by_follower.insert(key);
        }
    }

    pub(super) fn remove(&mut self, id: SessionId) -> Option<Session<K>> {
        let session = self.sessions.remove(&id)?;
        self.partitions -= session.size;
        self.last_used.remove(&(session.last_used, id));
        let key = EvictionKey { is_follower: session.is_follower, size: session.size, id };
        self.evictable_by_all.remove(&key);
        self.evictable_by_follower.remove(&key);
        Some(session)
    }

    pub(super) fn check_invariants(&self) {
        assert!(self.sessions.len() <= self.slots, "more sessions than slots");
        assert_eq!(self.last_used.len(), self.sessions.len(), "sessions are not those that were used");
        assert_eq!(self.partitions, self.sessions.values().map(|session| session.size).sum::<usize>());
        for (at, id) in &self.last_used {
            assert_eq!(self.sessions[id].last_used, *at, "session {id} was used at another time");
        }
        for key in self.evictable_by_all.iter().chain(&self.evictable_by_follower) {
            let session = &self.sessions[&key.id];
            assert_eq!(
                (key.is_follower, key.size),
                (session.is_follower, session.size),
                "session {} has another rank",
                key.id
            );
        }
        for session in self.sessions.values() {
            session.check_invariants();
        }
    }
}
