//! [`SessionCache`]: all fetch sessions of a broker.

use std::sync::Arc;

use collections::SortedSet;
use instrument::Scale;
use protocol::{BrokerEpoch, ErrorCode, Monotonic, Offset};

use super::held::Session;
use super::request::{
    Due, FINAL_EPOCH, INITIAL_EPOCH, PartitionResponse, SessionEntry, SessionId, SessionRequest, next_epoch,
};
use super::shard::Shard;

/// The same number as in Kafka (`NumFetchSessionCacheShards`). Eviction considers only one shard.
const SHARDS: usize = 8;
/// The number of ids in each shard.
const IDS: i32 = i32::MAX / SHARDS as i32;

/// The most partitions in one session. All sessions together have twice as many. Followers may add as many again, so
/// consumers cannot keep them out.
fn partitions_max() -> usize {
    Scale::SessionPartitions.limit(50_000)
}

/// The fetch sessions of a broker. `K` names a partition in the same way as the client.
#[derive(Clone, Debug)]
pub struct SessionCache<K> {
    shards: Vec<Shard<K>>,
    /// The number of sessions that were requested. They go to the shards in turn.
    opened: u64,
}

/// The kinds of Fetch requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Begun {
    /// A full Fetch without a session: read what it lists. The response has id 0.
    Sessionless,
    /// A full Fetch that begins a session. All its partitions are due, and the response contains all of them.
    Full(Held),
    /// The next Fetch of a session.
    Incremental(Held),
    /// A refused Fetch. The response has id 0.
    Refused(ErrorCode),
}

/// The session of a Fetch that is being processed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Held {
    pub id: SessionId,
    /// The epoch of the next Fetch. If that arrives before the response to this one is sent, this response is no longer
    /// valid.
    pub next_epoch: i32,
}

impl<K: Clone + Ord> SessionCache<K> {
    /// A cache without sessions, with room for `slots` (`max.incremental.fetch.session.cache.slots`).
    pub fn new(slots: usize) -> Self {
        Self { shards: (0..SHARDS).map(|_| Shard::new(slots / SHARDS)).collect(), opened: 0 }
    }

    /// Handles the arrival of a Fetch. Its epoch is used up, whether or not the response reaches the client. The lists
    /// are moved out of the request, except for [`Begun::Sessionless`]. `draw` returns random numbers.
    pub fn begin(&mut self, now: Monotonic, request: &mut SessionRequest<K>, mut draw: impl FnMut() -> u32) -> Begun {
        if matches!(request.epoch, INITIAL_EPOCH | FINAL_EPOCH) {
            self.close(request.id);
            return if request.epoch == INITIAL_EPOCH {
                self.open(now, request, &mut draw)
            } else {
                Begun::Sessionless
            };
        }
        let Some(session) = self.session(request.id) else {
            instrument::sometimes!("fetch_session_not_found");
            return Begun::Refused(ErrorCode::FetchSessionIdNotFound);
        };
        if session.epoch != request.epoch {
            instrument::sometimes!("fetch_session_epoch_refused");
            return Begun::Refused(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.uses_topic_ids != request.uses_topic_ids {
            return Begun::Refused(ErrorCode::FetchSessionTopicIdError);
        }
        let before = session.len();
        session.update(std::mem::take(&mut request.listed), std::mem::take(&mut request.forgotten));
        if session.len() == 0 {
            self.close(request.id);
            return Begun::Sessionless;
        }
        session.epoch = next_epoch(session.epoch);
        session.broker_epoch = request.broker_epoch;
        let held = Held { id: request.id, next_epoch: session.epoch };
        let size = session.len();
        let is_follower = session.is_follower;
        self.shard(request.id).touch(request.id, now);
        if size > before && (size > partitions_max() || !self.has_room(now, is_follower, 0)) {
            self.close(request.id);
            return Begun::Refused(ErrorCode::FetchSessionIdNotFound);
        }
        Begun::Incremental(held)
    }

    /// Whether the sessions may have `more` partitions than they have, if necessary without those that are not used.
    fn has_room(&mut self, now: Monotonic, is_follower: bool, more: usize) -> bool {
        let max = partitions_max() * if is_follower { 4 } else { 2 };
        while self.shards.iter().map(|shard| shard.partitions).sum::<usize>() + more > max {
            if !self.shards.iter_mut().any(|shard| shard.evict_unused(now)) {
                return false;
            }
        }
        true
    }

    fn open(&mut self, now: Monotonic, request: &mut SessionRequest<K>, draw: &mut impl FnMut() -> u32) -> Begun {
        let index = (self.opened % SHARDS as u64) as usize;
        self.opened += 1;
        let size = request.listed.len();
        let has_room = size <= partitions_max() && self.has_room(now, request.is_follower, size);
        let shard = &mut self.shards[index];
        if !has_room || !shard.make_room(now, request.is_follower, size) {
            instrument::sometimes!("fetch_session_refused");
            return Begun::Sessionless;
        }
        let first = index as i32 * IDS;
        let id = loop {
            let id = first + (draw() % IDS as u32) as i32;
            if id > 0 && !shard.sessions.contains_key(&id) {
                break id;
            }
        };
        let request = SessionRequest { listed: std::mem::take(&mut request.listed), forgotten: Vec::new(), ..*request };
        let session = Session::new(now, request);
        let held = Held { id, next_epoch: session.epoch };
        shard.insert(id, session);
        Begun::Full(held)
    }

    /// Ends the session with this id, if there is one.
    pub fn close(&mut self, id: SessionId) {
        self.shard(id).remove(id);
    }

    /// Records the isolation level of a Fetch that has begun. If the level has changed, all partitions are due: a quiet
    /// partition may have records for the new level, and its owner waits for the limit of the old level to advance.
    pub fn set_isolation_level(&mut self, id: SessionId, read_committed: bool) {
        if let Some(session) = self.session(id) {
            session.set_isolation_level(read_committed);
        }
    }

    /// The partitions that the Fetch must read, in order.
    pub fn due(&self, id: SessionId) -> Vec<Due<K>> {
        self.list(id, false)
    }

    /// All partitions in order, including quiet ones.
    pub fn all(&self, id: SessionId) -> Vec<Due<K>> {
        self.list(id, true)
    }

    /// Calls `each` with the partitions of [`due`](Self::due), or with those of [`all`](Self::all).
    pub fn visit(&self, id: SessionId, all: bool, each: impl FnMut(Due<K>)) {
        if let Some(session) = self.find(id) {
            session.visit(all, each);
        }
    }

    fn list(&self, id: SessionId, all: bool) -> Vec<Due<K>> {
        let mut list = Vec::new();
        self.visit(id, all, |due| list.push(due));
        list
    }

    /// The number of partitions in a session; 0 if it does not exist.
    pub fn len(&self, id: SessionId) -> usize {
        self.find(id).map_or(0, Session::len)
    }

    /// The present ranks of a session, if it exists. Drop them before its next Fetch, which would have to copy them.
    pub fn ranks(&self, id: SessionId) -> Option<Arc<SortedSet<u64>>> {
        self.find(id).map(|session| Arc::clone(&session.present))
    }

    /// The number of sessions.
    pub fn sessions(&self) -> usize {
        self.shards.iter().map(|shard| shard.sessions.len()).sum()
    }

    /// The owner of a partition has read it, found nothing to return, and will call [`mark`](Self::mark) when that
    /// changes. `high_watermark` and `log_start_offset` are the values that it has read. With `may_rest` the partition
    /// becomes quiet; otherwise every Fetch reads it.
    pub fn watched(&mut self, place: SessionEntry, high_watermark: Offset, log_start_offset: Offset, may_rest: bool) {
        if let Some(session) = self.session(place.session) {
            session.watched(place.rank, (high_watermark, log_start_offset), may_rest);
        }
    }

    /// A partition has changed, so it is due.
    pub fn mark(&mut self, place: SessionEntry) {
        if let Some(session) = self.session(place.session) {
            session.mark(place.rank);
        }
    }

    /// The time of the last Fetch with this partition, and the registration that sent it; `None` if the session no
    /// longer has the partition.
    pub fn last_asked(&self, place: SessionEntry) -> Option<(Monotonic, BrokerEpoch)> {
        let session = self.find(place.session)?;
        session.has(place.rank).then_some((session.last_used, session.broker_epoch))
    }

    /// Checks that the response to a Fetch is still valid.
    ///
    /// # Errors
    /// INVALID_FETCH_SESSION_EPOCH if the client has sent the next Fetch.
    pub fn check(&self, held: Held) -> Result<(), ErrorCode> {
        match self.find(held.id) {
            Some(session) if session.epoch != held.next_epoch => Err(ErrorCode::InvalidFetchSessionEpoch),
            // The session was evicted meanwhile. The response is valid, and the next Fetch gets an error.
            _ => Ok(()),
        }
    }

    /// Whether the response to an incremental Fetch must contain the partition. If so, the session notes the values
    /// that the client gets.
    pub fn tell(&mut self, place: SessionEntry, reported: PartitionResponse) -> bool {
        match self.session(place.session) {
            Some(session) => session.tell(place.rank, reported),
            None => true,
        }
    }

    /// Checks all invariants.
    ///
    /// # Panics
    /// If an invariant does not hold.
    pub fn check_invariants(&self) {
        for shard in &self.shards {
            shard.check_invariants();
        }
    }

    #[cfg(test)]
    pub(super) fn all_sessions(&self) -> Vec<SessionId> {
        self.shards.iter().flat_map(|shard| shard.sessions.keys().copied()).collect()
    }

    #[cfg(test)]
    pub(super) fn skip_turn(&mut self) {
        self.opened += 1;
    }

    fn shard(&mut self, id: SessionId) -> &mut Shard<K> {
        &mut self.shards[index(id)]
    }

    fn session(&mut self, id: SessionId) -> Option<&mut Session<K>> {
        self.shards[index(id)].sessions.get_mut(&id)
    }

    fn find(&self, id: SessionId) -> Option<&Session<K>> {
        self.shards[index(id)].sessions.get(&id)
    }
}

/// The shard of an id.
fn index(id: SessionId) -> usize {
    usize::try_from(id / IDS).unwrap_or(0).min(SHARDS - 1)
}
