//! Keeps the Produce requests of a connection in order while some of them are validated on other threads.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use collections::SortedMap;
use protocol::Str;
use runtime::lock;
use tokio::sync::oneshot;
use transport::server::{ConnectionId, RequestContext};

/// The maximum total size of waiting requests that are still appended after their connections have closed.
const DETACHED_BYTES_MAX: usize = 32 << 20;

/// A listener, and one of its connections.
type Connection = (Str, ConnectionId);

/// The requests that have not been passed to the shards yet.
#[derive(Default)]
pub struct ProduceOrder {
    /// The number of waiting requests. It is nearly always 0, and then no request needs the lock.
    places: AtomicUsize,
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    /// For each connection: the number of its waiting requests, and a receiver that resolves when the last one is done.
    lines: SortedMap<Connection, (usize, Option<oneshot::Receiver<()>>)>,
    detached_bytes: usize,
}

/// The position of a request behind the earlier ones of its connection. Dropping it lets the next request continue.
pub struct Place {
    order: Arc<ProduceOrder>,
    connection: Connection,
    previous: Option<oneshot::Receiver<()>>,
    _done: oneshot::Sender<()>,
    detached_bytes: usize,
}

impl ProduceOrder {
    /// Whether an earlier request of this connection has not reached the shards.
    pub(crate) fn has_waiting(&self, context: &RequestContext) -> bool {
        self.places.load(Ordering::Acquire) > 0 && lock(&self.waiting).lines.contains_key(&connection(context))
    }

    /// Queues a request behind the waiting requests of its connection.
    pub(crate) fn line_up(self: &Arc<Self>, context: &RequestContext) -> Place {
        let (done, is_done) = oneshot::channel();
        let mut waiting = lock(&self.waiting);
        let (places, last) = waiting.lines.entry(connection(context)).or_default();
        *places += 1;
        self.places.fetch_add(1, Ordering::Release);
        let previous = last.replace(is_done);
        Place { order: Arc::clone(self), connection: connection(context), previous, _done: done, detached_bytes: 0 }
    }
}

impl Place {
    /// Waits for the earlier requests.
    pub async fn wait(&mut self) {
        if let Some(previous) = self.previous.take() {
            let _ = previous.await;
        }
    }

    /// Reserves memory so that a request can outlive its connection, whose own limit then no longer applies. Returns
    /// `false` if the request does not fit.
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
