//! What a fetch request holds in other parts of the broker. It is released when the request ends, for whatever reason.

use replication::Held;
use smallvec::SmallVec;

use crate::handlers::HandlerContext;
use crate::shard::requests::RequestId;
use crate::shard::requests::fetch::FetchTicket;
use crate::shard::{Sessions, ShardMessage, Shards};

/// Some shards, in rising order.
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

/// The watches of a request.
pub(super) struct Watches {
    all: Shards,
    pub request: RequestId,
    pub shards: ShardSet,
    /// The number of first reads without a response. The shards that were asked for them may still place a watch.
    pub unread: usize,
    pub requested: ShardSet,
}

impl Watches {
    pub(super) fn new(broker: &HandlerContext) -> Self {
        Self {
            request: broker.shards.request_id(),
            all: broker.shards.clone(),
            shards: ShardSet::default(),
            unread: 0,
            requested: ShardSet::default(),
        }
    }
}

impl Drop for Watches {
    fn drop(&mut self) {
        if self.unread > 0 {
            for shard in &self.requested.0 {
                self.shards.insert(*shard);
            }
        }
        for shard in &self.shards.0 {
            self.all.post(*shard, ShardMessage::Unwatch(self.request));
        }
    }
}

/// The place of a request at the shard that keeps it.
pub(super) struct KeptHold {
    shards: Shards,
    ticket: Option<FetchTicket>,
}

impl KeptHold {
    pub(super) const fn new(shards: Shards, ticket: FetchTicket) -> Self {
        Self { shards, ticket: Some(ticket) }
    }

    /// The shard has given the request back.
    pub(super) fn returned(mut self) {
        self.ticket = None;
    }
}

impl Drop for KeptHold {
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket {
            self.shards.abandon(ticket);
        }
    }
}

/// The fetch session of a request.
pub(super) struct SessionHold {
    pub sessions: Sessions,
    pub held: Held,
    /// Whether the session began with this request. Then the client does not know the session before the response.
    pub is_new: bool,
    pub responded: bool,
}

impl SessionHold {
    pub(super) fn new(sessions: &Sessions, held: Held, is_new: bool) -> Self {
        Self { sessions: sessions.clone(), held, is_new, responded: false }
    }

    /// The number of partitions in the session.
    pub(super) fn len(&self) -> usize {
        self.sessions.cache(|cache| cache.len(self.held.id))
    }
}

impl Drop for SessionHold {
    fn drop(&mut self) {
        self.sessions.unpark(self.held);
        if self.is_new && !self.responded {
            self.sessions.cache(|cache| cache.close(self.held.id));
        }
    }
}
