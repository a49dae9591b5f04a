//! Guards for the state that a Fetch request holds in other parts of the broker. Dropping a guard releases that state,
//! so nothing leaks however the request ends.

use replication::SessionHandle;
use smallvec::SmallVec;

use crate::handlers::HandlerContext;
use crate::shard::requests::RequestId;
use crate::shard::requests::fetch::FetchTicket;
use crate::shard::{Sessions, ShardMessage, Shards};

/// A set of shard indexes in ascending order.
#[derive(Default)]
pub(super) struct ShardSet(SmallVec<usize, 2>);

impl ShardSet {
    pub(super) fn insert(&mut self, shard: usize) {
        if let Err(at) = self.0.binary_search(&shard) {
            self.0.insert(at, shard);
        }
    }

    pub(super) fn remove(&mut self, shard: usize) {
        self.0.retain(|known| *known != shard);
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}

/// Tracks where a request has watches, and removes them when dropped. A watch makes a partition notify the waiting
/// request of new records or a change of state.
pub(super) struct Watches {
    shards: Shards,
    pub request: RequestId,
    /// The shards that have reported a watch for this request.
    pub watched_shards: ShardSet,
    /// The number of first reads that have not been answered yet. Each of them may still place a watch.
    pub pending_first_reads: usize,
    /// The shards that were sent a first read which can place a watch.
    pub asked_shards: ShardSet,
}

impl Watches {
    pub(super) fn new(broker: &HandlerContext) -> Self {
        Self {
            request: broker.shards.request_id(),
            shards: broker.shards.clone(),
            watched_shards: ShardSet::default(),
            pending_first_reads: 0,
            asked_shards: ShardSet::default(),
        }
    }
}

impl Drop for Watches {
    fn drop(&mut self) {
        // An unanswered read may place a watch on any shard that was asked.
        if self.pending_first_reads > 0 {
            for shard in &self.asked_shards.0 {
                self.watched_shards.insert(*shard);
            }
        }

        for shard in &self.watched_shards.0 {
            self.shards.post(*shard, ShardMessage::Unwatch(self.request));
        }
    }
}

/// Withdraws a request from its keeper shard when dropped, for example because the client has disconnected.
pub(super) struct DelayedFetchGuard {
    shards: Shards,
    ticket: Option<FetchTicket>,
}

impl DelayedFetchGuard {
    pub(super) const fn new(shards: Shards, ticket: FetchTicket) -> Self {
        Self { shards, ticket: Some(ticket) }
    }

    /// Drops the guard without effect, because the shard has already handed the request back.
    pub(super) fn disarm(mut self) {
        self.ticket = None;
    }
}

impl Drop for DelayedFetchGuard {
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket {
            self.shards.abandon(ticket);
        }
    }
}

/// A request's use of its fetch session. When dropped, the request stops waiting for the session.
pub(super) struct SessionGuard {
    pub sessions: Sessions,
    pub handle: SessionHandle,
    /// Whether this request opened the session. The client learns the session ID only from the response, so a new
    /// session is closed again if no response is sent.
    pub is_new: bool,
    pub responded: bool,
}

impl SessionGuard {
    pub(super) fn new(sessions: &Sessions, handle: SessionHandle, is_new: bool) -> Self {
        Self { sessions: sessions.clone(), handle, is_new, responded: false }
    }

    /// The number of partitions in the session.
    pub(super) fn len(&self) -> usize {
        self.sessions.cache(|cache| cache.len(self.handle.id))
    }
}

impl Drop for SessionGuard {
    fn drop(&mut self) {
        self.sessions.unpark(self.handle);
        if self.is_new && !self.responded {
            self.sessions.cache(|cache| cache.close(self.handle.id));
        }
    }
}
