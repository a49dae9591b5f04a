//! [`SessionCache`]: all fetch sessions of a broker.

use std::sync::Arc;

use collections::SortedSet;
use instrument::Scale;
use protocol::{BrokerEpoch, ErrorCode, Monotonic, Offset};

use super::held::{ReportedOffsets, Session};
use super::request::{
    FINAL_EPOCH, INITIAL_EPOCH, PartitionResponse, PartitionToRead, SessionEntry, SessionId, SessionRequest, next_epoch,
};
use super::shard::Shard;

/// The same number as in Kafka (`NumFetchSessionCacheShards`). Eviction considers only one shard.
const SHARD_COUNT: usize = 8;
/// The size of each shard's range of session ids.
const IDS_PER_SHARD: i32 = i32::MAX / SHARD_COUNT as i32;

/// The maximum number of partitions in one session. Consumers can fill the whole cache up to twice this number.
/// Followers can fill it up to four times this number, so that consumers cannot lock them out.
fn max_partitions_per_session() -> usize {
    Scale::SessionPartitions.limit(50_000)
}

/// The fetch sessions of a broker. `K` identifies a partition in the same way as the client does.
#[derive(Clone, Debug)]
pub struct SessionCache<K> {
    shards: Vec<Shard<K>>,
    /// The number of attempts to create a session. It assigns new sessions to the shards round-robin.
    creation_count: u64,
}

/// How a Fetch request relates to a session; the result of [`SessionCache::begin`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FetchContext {
    /// A full Fetch without a session. Read the partitions that it lists, and respond with session id 0.
    Sessionless,
    /// A full Fetch that has created a session. All of its partitions are read, and the response contains them all.
    Full(SessionHandle),
    /// An incremental Fetch in an existing session.
    Incremental(SessionHandle),
    /// The Fetch fails with this top-level error and session id 0.
    Refused(ErrorCode),
}

/// The session of a Fetch that is being processed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SessionHandle {
    pub id: SessionId,
    /// The epoch that the session's next Fetch must have. If that Fetch arrives before the current one is answered, the
    /// current response is obsolete.
    pub next_epoch: i32,
}

impl<K: Clone + Ord> SessionCache<K> {
    /// Creates an empty cache for at most `slots` sessions (`max.incremental.fetch.session.cache.slots`).
    pub fn new(slots: usize) -> Self {
        Self { shards: (0..SHARD_COUNT).map(|_| Shard::new(slots / SHARD_COUNT)).collect(), creation_count: 0 }
    }

    /// Creates, updates or closes the session of a Fetch that has just arrived. The session epoch advances whether or
    /// not the response reaches the client.
    ///
    /// The partition lists are moved out of `request`, unless the result is [`FetchContext::Sessionless`]. `random`
    /// supplies the random numbers for a new session id.
    pub fn begin(
        &mut self,
        now: Monotonic,
        request: &mut SessionRequest<K>,
        mut random: impl FnMut() -> u32,
    ) -> FetchContext {
        // A full Fetch always closes the session that it names.
        if matches!(request.epoch, INITIAL_EPOCH | FINAL_EPOCH) {
            self.close(request.id);
            return if request.epoch == INITIAL_EPOCH {
                self.create_session(now, request, &mut random)
            } else {
                FetchContext::Sessionless
            };
        }

        // An incremental Fetch must match its session.
        let Some(session) = self.session_mut(request.id) else {
            instrument::sometimes!("fetch_session_not_found");
            return FetchContext::Refused(ErrorCode::FetchSessionIdNotFound);
        };
        if session.epoch != request.epoch {
            instrument::sometimes!("fetch_session_epoch_refused");
            return FetchContext::Refused(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.uses_topic_ids != request.uses_topic_ids {
            return FetchContext::Refused(ErrorCode::FetchSessionTopicIdError);
        }

        // Apply the changes. A session without partitions is closed.
        let previous_size = session.len();
        session.update(std::mem::take(&mut request.listed), std::mem::take(&mut request.forgotten));
        if session.len() == 0 {
            self.close(request.id);
            return FetchContext::Sessionless;
        }

        session.epoch = next_epoch(session.epoch);
        session.broker_epoch = request.broker_epoch;
        let handle = SessionHandle { id: request.id, next_epoch: session.epoch };
        let size = session.len();
        let is_follower = session.is_follower;
        self.shard_mut(request.id).touch(request.id, now);

        // A session that has grown beyond the limits is closed as if it had been evicted.
        if size > previous_size
            && (size > max_partitions_per_session() || !self.make_room_for_partitions(now, is_follower, 0))
        {
            self.close(request.id);
            return FetchContext::Refused(ErrorCode::FetchSessionIdNotFound);
        }
        FetchContext::Incremental(handle)
    }

    /// Evicts idle sessions until `additional` partitions fit into the cache. Returns whether they fit.
    fn make_room_for_partitions(&mut self, now: Monotonic, is_follower: bool, additional: usize) -> bool {
        let max = max_partitions_per_session() * if is_follower { 4 } else { 2 };
        while self.shards.iter().map(|shard| shard.partitions).sum::<usize>() + additional > max {
            if !self.shards.iter_mut().any(|shard| shard.evict_unused(now)) {
                return false;
            }
        }
        true
    }

    /// Creates a session for a full Fetch, if there is room for it.
    fn create_session(
        &mut self,
        now: Monotonic,
        request: &mut SessionRequest<K>,
        random: &mut impl FnMut() -> u32,
    ) -> FetchContext {
        let index = (self.creation_count % SHARD_COUNT as u64) as usize;
        self.creation_count += 1;

        let size = request.listed.len();
        let has_room =
            size <= max_partitions_per_session() && self.make_room_for_partitions(now, request.is_follower, size);
        let shard = &mut self.shards[index];
        if !has_room || !shard.make_room(now, request.is_follower, size) {
            instrument::sometimes!("fetch_session_refused");
            return FetchContext::Sessionless;
        }

        // Draw an unused id from the shard's range. The id 0 means "no session".
        let first = index as i32 * IDS_PER_SHARD;
        let id = loop {
            let id = first + (random() % IDS_PER_SHARD as u32) as i32;
            if id > 0 && !shard.sessions.contains_key(&id) {
                break id;
            }
        };

        let request = SessionRequest { listed: std::mem::take(&mut request.listed), forgotten: Vec::new(), ..*request };
        let session = Session::new(now, request);
        let handle = SessionHandle { id, next_epoch: session.epoch };
        shard.insert(id, session);
        FetchContext::Full(handle)
    }

    /// Closes the session with this id, if there is one.
    pub fn close(&mut self, id: SessionId) {
        self.shard_mut(id).remove(id);
    }

    /// Records the isolation level of the session's current Fetch. If the level has changed, all partitions must be
    /// read again. A quiet partition may have records that are visible at the new level, and its replica is still
    /// watching the offset of the old level.
    pub fn set_isolation_level(&mut self, id: SessionId, read_committed: bool) {
        if let Some(session) = self.session_mut(id) {
            session.set_isolation_level(read_committed);
        }
    }

    /// The partitions that the Fetch must read, in order.
    pub fn due(&self, id: SessionId) -> Vec<PartitionToRead<K>> {
        self.list(id, false)
    }

    /// All partitions of the session in response order, including the quiet ones.
    pub fn all(&self, id: SessionId) -> Vec<PartitionToRead<K>> {
        self.list(id, true)
    }

    /// Calls `each` for every partition that is [`due`](Self::due), or for all partitions if `all` is set.
    pub fn visit(&self, id: SessionId, all: bool, each: impl FnMut(PartitionToRead<K>)) {
        if let Some(session) = self.session(id) {
            session.visit(all, each);
        }
    }

    fn list(&self, id: SessionId, all: bool) -> Vec<PartitionToRead<K>> {
        let mut list = Vec::new();
        self.visit(id, all, |due| list.push(due));
        list
    }

    /// The number of partitions in a session; 0 if it does not exist.
    pub fn len(&self, id: SessionId) -> usize {
        self.session(id).map_or(0, Session::len)
    }

    /// The ranks of a session's partitions, if the session exists. The set is copied on write, so drop it before the
    /// session's next Fetch.
    pub fn ranks(&self, id: SessionId) -> Option<Arc<SortedSet<u64>>> {
        self.session(id).map(|session| Arc::clone(&session.shared_ranks))
    }

    /// The number of sessions.
    pub fn sessions(&self) -> usize {
        self.shards.iter().map(|shard| shard.sessions.len()).sum()
    }

    /// Records that a partition had nothing to return, and that its replica will call [`mark`](Self::mark) when that
    /// changes. `high_watermark` and `log_start_offset` are the values at the time of the read. If `may_skip` is set,
    /// later Fetch requests skip the partition; otherwise each of them reads it.
    pub fn watched(&mut self, entry: SessionEntry, high_watermark: Offset, log_start_offset: Offset, may_skip: bool) {
        if let Some(session) = self.session_mut(entry.session) {
            session.set_watched(entry.rank, ReportedOffsets { high_watermark, log_start_offset }, may_skip);
        }
    }

    /// Marks a partition as changed, so that the next Fetch reads it.
    pub fn mark(&mut self, entry: SessionEntry) {
        if let Some(session) = self.session_mut(entry.session) {
            session.mark_changed(entry.rank);
        }
    }

    /// The time and the broker epoch of the last Fetch that covered this partition, or `None` if the session no longer
    /// has the entry.
    pub fn last_fetch(&self, entry: SessionEntry) -> Option<(Monotonic, BrokerEpoch)> {
        let session = self.session(entry.session)?;
        session.has_rank(entry.rank).then_some((session.last_used, session.broker_epoch))
    }

    /// Checks that the response to a Fetch is still valid.
    ///
    /// # Errors
    /// INVALID_FETCH_SESSION_EPOCH if the client has sent the next Fetch.
    pub fn check(&self, handle: SessionHandle) -> Result<(), ErrorCode> {
        match self.session(handle.id) {
            Some(session) if session.epoch != handle.next_epoch => Err(ErrorCode::InvalidFetchSessionEpoch),
            // If the session was evicted in the meantime, this response is still valid. The next Fetch gets an error.
            _ => Ok(()),
        }
    }

    /// Returns whether the response to an incremental Fetch must include the partition, and records the offsets that
    /// the client will then know.
    pub fn record_response(&mut self, entry: SessionEntry, reported: PartitionResponse) -> bool {
        match self.session_mut(entry.session) {
            Some(session) => session.record_response(entry.rank, reported),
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
        self.creation_count += 1;
    }

    fn shard_mut(&mut self, id: SessionId) -> &mut Shard<K> {
        &mut self.shards[shard_index(id)]
    }

    fn session_mut(&mut self, id: SessionId) -> Option<&mut Session<K>> {
        self.shards[shard_index(id)].sessions.get_mut(&id)
    }

    fn session(&self, id: SessionId) -> Option<&Session<K>> {
        self.shards[shard_index(id)].sessions.get(&id)
    }
}

/// The index of the shard whose range contains a session id.
fn shard_index(id: SessionId) -> usize {
    usize::try_from(id / IDS_PER_SHARD).unwrap_or(0).min(SHARD_COUNT - 1)
}
