//! Keeps the produce requests of a connection in their order while some of them are checked on other threads.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use collections::SortedMap;
use protocol::Str;
use runtime::lock;
use tokio::sync::oneshot;
use transport::server::{ConnectionId, RequestContext};

/// The most bytes of waiting requests that are appended even if their connections have been closed.
const DETACHED_BYTES_MAX: usize = 32 << 20;

/// A listener, and one of its connections.
type Connection = (Str, ConnectionId);

/// The requests that have not been passed to the shards yet.
#[derive(Default)]
pub struct ProduceOrder {
    /// The number of places. It is nearly always 0, and then no request needs the lock.
    places: AtomicUsize,
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    /// For each connection with places: how many it has, and what tells that the last one is over.
    lines: SortedMap<Connection, (usize, Option<oneshot::Receiver<()>>)>,
    detached_bytes: usize,
}

/// The place of a request behind the earlier ones of its connection. The next request goes on when it is dropped.
pub struct Place {
    order: Arc<ProduceOrder>,
    connection: Connection,
    before: Option<oneshot::Receiver<()>>,
    _over: oneshot::Sender<()>,
    detached_bytes: usize,
}

impl ProduceOrder {
    /// Whether an earlier request of this connection has not reached the shards.
    pub fn has_waiting(&self, context: &RequestContext) -> bool {
        self.places.load(Ordering::Acquire) > 0 && lock(&self.waiting).lines.contains_key(&connection(context))
    }

    pub fn line_up(self: &Arc<Self>, context: &RequestContext) -> Place {
        let (over, is_over) = oneshot::channel();
        let mut waiting = lock(&self.waiting);
        let (places, last) = waiting.lines.entry(connection(context)).or_default();
        *places += 1;
        self.places.fetch_add(1, Ordering::Release);
        let before = last.replace(is_over);
        Place { order: Arc::clone(self), connection: connection(context), before, _over: over, detached_bytes: 0 }
    }
}

impl Place {
    /// Waits for the earlier requests.
    pub async fn wait(&mut self) {
        if let Some(before) = self.before.take() {
            let _ = before.await;
        }
    }

    /// Whether a request of this size may outlive its connection, which would otherwise limit the memory of requests.
    pub fn detach(&mut self, bytes: usize) -> bool {
        let mut waiting = lock(&self.order.waiting);
        let fits = waiting.detached_bytes + bytes <= DETACHED_BYTES_MAX;
        if fits {
            waiting.detached_bytes += bytes;
            self.detached_bytes += bytes;
        }
        fits
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut waiting = lock(&self.order.waiting);
        waiting.detached_bytes -= self.detached_bytes;
        let (places, _) = waiting.lines.get_mut(&self.connection).expect("a line lasts as long as its places");
        *places -= 1;
        if *places == 0 {
            waiting.lines.remove(&self.connection);
        }
        self.order.places.fetch_sub(1, Ordering::Release);
    }
}

fn connection(context: &RequestContext) -> Connection {
    (context.listener.clone(), context.connection)
}
