//! [`Shard`]: an eighth of the cache's slots, and the order in which their sessions are evicted.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use instrument::Scale;
use protocol::Monotonic;

use super::held::Session;
use super::request::SessionId;

/// How long a new session cannot be evicted (Kafka: `FetchSession.MIN_INCREMENTAL_FETCH_SESSION_EVICTION_MS`).
pub(super) const EVICTION: Duration = Duration::from_millis(120_000);

/// Lower ranks are evicted first: consumers before followers, small sessions before large ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Rank {
    is_follower: bool,
    size: usize,
    id: SessionId,
}

/// A part of the cache.
#[derive(Clone, Debug)]
pub(super) struct Shard<K> {
    slots: usize,
    pub sessions: SortedMap<SessionId, Session<K>>,
    /// Invariant: the sum of the sessions' sizes.
    pub partitions: usize,
    /// Invariant: contains every session.
    last_used: SortedSet<(Monotonic, SessionId)>,
    /// Sessions that any session of a higher rank may evict: those that were old enough at their last use.
    evictable_by_all: SortedSet<Rank>,
    /// Sessions that a follower may evict: the same, and those of all consumers.
    evictable_by_follower: SortedSet<Rank>,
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

    /// Makes room for a new session, and returns whether there is any.
    pub(super) fn make_room(&mut self, now: Monotonic, is_follower: bool, size: usize) -> bool {
        if self.sessions.len() < self.slots || self.evict_unused(now) {
            return true;
        }
        let evictable = if is_follower { &self.evictable_by_follower } else { &self.evictable_by_all };
        match evictable.first().copied() {
            // Ids are positive, so a session cannot evict one of the same rank.
            Some(lowest) if (Rank { is_follower, size, id: 0 }) > lowest => {
                instrument::sometimes!("fetch_session_evicted");
                self.remove(lowest.id);
                true
            }
            _ => false,
        }
    }

    /// Evicts a session that has not been used for a long time, and returns whether there was one.
    pub(super) fn evict_unused(&mut self, now: Monotonic) -> bool {
        let unused =
            self.last_used.first().copied().filter(|(at, _)| now.since(*at) > Scale::UpkeepMs.limit_time(EVICTION));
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

    /// Notes that a session is used now.
    pub(super) fn touch(&mut self, id: SessionId, now: Monotonic) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        self.last_used.remove(&(session.last_used, id));
        self.last_used.insert((now, id));
        let before = Rank { is_follower: session.is_follower, size: session.size, id };
        session.last_used = now;
        self.partitions = self.partitions - session.size + session.len();
        session.size = session.len();
        let rank = Rank { is_follower: session.is_follower, size: session.size, id };
        if rank != before {
            self.evictable_by_all.remove(&before);
            self.evictable_by_follower.remove(&before);
        }
        let is_old = now.since(session.created) > Scale::UpkeepMs.limit_time(EVICTION);
        if is_old {
            self.evictable_by_all.insert(rank);
        }
        if is_old || !session.is_follower {
            self.evictable_by_follower.insert(rank);
        }
    }

    pub(super) fn remove(&mut self, id: SessionId) -> Option<Session<K>> {
        let session = self.sessions.remove(&id)?;
        self.partitions -= session.size;
        self.last_used.remove(&(session.last_used, id));
        let rank = Rank { is_follower: session.is_follower, size: session.size, id };
        self.evictable_by_all.remove(&rank);
        self.evictable_by_follower.remove(&rank);
        Some(session)
    }

    pub(super) fn check_invariants(&self) {
        assert!(self.sessions.len() <= self.slots, "more sessions than slots");
        assert_eq!(self.last_used.len(), self.sessions.len(), "sessions are not those that were used");
        assert_eq!(self.partitions, self.sessions.values().map(|session| session.size).sum::<usize>());
        for (at, id) in &self.last_used {
            assert_eq!(self.sessions[id].last_used, *at, "session {id} was used at another time");
        }
        for rank in self.evictable_by_all.iter().chain(&self.evictable_by_follower) {
            let session = &self.sessions[&rank.id];
            assert_eq!(
                (rank.is_follower, rank.size),
                (session.is_follower, session.size),
                "session {} has another rank",
                rank.id
            );
        }
        for session in self.sessions.values() {
            session.check_invariants();
        }
    }
}
