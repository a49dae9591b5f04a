//! The end of a connection that responds to requests.
//!
//! [`serve`] runs one task for each listener and one for each connection. It calls [`Service::call`] for each request
//! in the order of arrival. The call *starts* the work before it returns, and the response that it returns only waits.
//! So two requests of one connection take effect in their order though both are in flight, and their responses leave in
//! that order too. Kafka processes one request of a connection at a time, which a client cannot distinguish from this.
//!
//! Invalid bytes from a peer end only that peer's connection, and a [`Budget`] bounds the memory of all of them.

mod authentication;
mod budget;
mod config;
mod connection;
mod counters;
mod intake;
mod latencies;
mod login;
mod output;
mod quota;
mod service;
mod shared;
mod stranger;

use std::future::{poll_fn, ready};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use protocol::{Monotonic, Str};
use runtime::{Address, Env, Listener, Task};
use tokio::sync::{Semaphore, oneshot};

pub use authentication::{Admission, Authentication};
pub use budget::{Budget, ENTRY_BYTES, Reservation};
pub use config::ServerConfig;
pub use counters::{Counters, RequestCounters};
pub use latencies::{LATENCY_BUCKETS, Latencies, latency_bound};
pub use quota::{Quota, TooMany};
#[doc(hidden)]
pub use service::ServiceResponse as Answer;
pub use service::{
    ConnectionId, Feedback, Reply, RequestContext, RequestFrame, Service, ServiceResponse, response_body,
};
pub use stranger::other_protocol;

use self::login::Admitted;
use self::quota::Taken;
use self::shared::{Entry, Shared};

/// How long the server waits after accepting has failed, for example for lack of descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// How many busy connections may wait for a thread at a time.
const BUSY_MAX: usize = 4;

/// How many large frames are read at a time from connections that have not logged in.
const LARGE_LOGINS_MAX: usize = 16;

/// A connection that has not authenticated in this time gives way to a new one for which there is no room.
const UNKNOWN_KEPT: Duration = Duration::from_secs(1);

/// The least time between two warnings about too many connections.
const TOO_MANY_LOGGED: Duration = Duration::from_secs(60);

/// Accepts connections and responds to requests until [`Server::stop`]. The server continues if the handle is dropped.
pub fn serve(env: &Env, listener: Listener, config: ServerConfig, service: Arc<dyn Service>) -> Server {
    serve_later(env, listener.local(), ready(Some(listener)), config, service)
}

/// Like [`serve`], beginning when `opening` has opened a listener at `local`. If it gives none, nothing is served.
pub fn serve_later(
    env: &Env,
    local: Address,
    opening: impl Future<Output = Option<Listener>> + Send + 'static,
    config: ServerConfig,
    service: Arc<dyn Service>,
) -> Server {
    assert!(config.requests_in_flight_max > 0 && config.bytes_in_flight_max > 0, "no request could be taken");
    let counters = Arc::default();
    let connections = Mutex::default();
    let gate = Semaphore::new(BUSY_MAX);
    let authentication = service.authentication(&config.listener);
    let large_logins = Semaphore::new(LARGE_LOGINS_MAX);
    let shared = Arc::new(Shared {
        env: env.clone(),
        config,
        service,
        counters,
        connections,
        gate,
        authentication,
        large_logins,
    });
    let (stop, stopped) = oneshot::channel();
    let accepting = env.spawn("accept", accept(Arc::clone(&shared), opening, stopped));
    Server { shared, local, stop, accepting }
}

/// A running server.
pub struct Server {
    shared: Arc<Shared>,
    local: Address,
    stop: oneshot::Sender<()>,
    accepting: Task<()>,
}

impl std::fmt::Debug for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Server({} at {})", self.shared.config.listener, self.local)
    }
}

impl Server {
    /// The address at which it listens.
    pub fn local(&self) -> &Address {
        &self.local
    }

    /// The name of its listener.
    pub fn listener(&self) -> &Str {
        &self.shared.config.listener
    }

    /// Its counters.
    pub fn counters(&self) -> &Arc<Counters> {
        &self.shared.counters
    }

    /// Stops the server: it accepts no connections and reads no requests any more. Requests in flight may be answered
    /// for `grace`.
    pub async fn stop(self, grace: Duration) {
        self.stop.send(()).ok();
        self.accepting.join().await;
        self.shared.with(|connections| {
            connections.stopping = true;
            for entry in connections.open.values_mut() {
                drop(entry.stop.take());
            }
        });
        let drained = poll_fn(|cx| {
            self.shared.with(|connections| {
                if connections.open.is_empty() {
                    return Poll::Ready(());
                }
                connections.drained = Some(cx.waker().clone());
                Poll::Pending
            })
        });
        if self.shared.env.timeout(grace, drained).await.is_err() {
            let left: Vec<_> =
                self.shared.with(|connections| std::mem::take(&mut connections.open)).into_values().collect();
            for task in left.iter().filter_map(|entry| entry.task.as_ref()) {
                task.abort();
            }
        }
    }
}

async fn accept(shared: Arc<Shared>, opening: impl Future<Output = Option<Listener>>, stopped: oneshot::Receiver<()>) {
    let mut requested = pin!(async {
        if stopped.await.is_err() {
            std::future::pending::<()>().await;
        }
    });
    let opened = tokio::select! {
        biased;
        () = &mut requested => return,
        opened = opening => opened,
    };
    let Some(mut listener) = opened else { return };
    let mut next = 0;
    let mut crowd = Crowd::default();
    loop {
        let accepted = tokio::select! {
            biased;
            () = &mut requested => return,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok(connection) => match room(&shared, &connection.peer).await {
                Ok(taken) => {
                    admit(&shared, ConnectionId(next), connection, taken).await;
                    next += 1;
                }
                Err(why) => crowd.closed(&shared, &connection.peer, why),
            },
            Err(error) => {
                tracing::warn!(listener = %shared.config.listener, %error, "accepting failed");
                shared.env.sleep(ACCEPT_BACKOFF).await;
            }
        }
    }
}

/// The place of a new connection. If need be, it waits for that of the oldest one that does not authenticate.
async fn room(shared: &Shared, peer: &Address) -> Result<Taken, TooMany> {
    loop {
        // A connection frees its place before it leaves this list, so the list is read first.
        let oldest = shared.with(|connections| connections.unknown.first_key_value().map(|(id, since)| (*id, *since)));
        let full = match shared.config.quota.take(&peer.host) {
            Err(full @ TooMany::Connections(_)) => full,
            other => return other,
        };
        let (id, since) = oldest.ok_or(full)?;
        if since + UNKNOWN_KEPT <= shared.env.mono() {
            let stop = shared.with(|connections| {
                if !connections.unknown.contains_key(&id) {
                    return None;
                }
                connections.open.get_mut(&id)?.stop.take()
            });
            drop(stop);
        }
        shared.env.sleep(Duration::from_millis(1)).await;
    }
}

async fn admit(shared: &Arc<Shared>, id: ConnectionId, connection: runtime::Connection, taken: Taken) {
    let others = shared.with(|connections| connections.open.len());
    let Admission { pause, refusal } = shared.service.admit(&shared.config.listener, &connection.peer, others);
    if !pause.is_zero() {
        shared.env.sleep(pause).await;
    }
    let Some(wait) = refusal else { return open(shared, id, connection, taken) };
    shared.counters.refused();
    let wait = shared.env.sleep(wait);
    shared.env.spawn_detached("refused-connection", async move {
        wait.await;
        drop((connection, taken));
    });
}

/// Lets a connection authenticate, and serves it.
async fn live(
    shared: &Arc<Shared>,
    id: ConnectionId,
    connection: runtime::Connection,
    mut stopped: oneshot::Receiver<()>,
) {
    let admitted = match &shared.authentication {
        None => Some(Admitted::anonymous(connection)),
        Some(demands) => tokio::select! {
            biased;
            _ = &mut stopped => None,
            admitted = Box::pin(login::run(shared, demands, id, connection)) => admitted,
        },
    };
    if let Some(admitted) = admitted {
        shared.with(|connections| connections.unknown.remove(&id));
        connection::run(shared, id, admitted, stopped).await;
    }
}

/// Counts the connections that were closed because there were too many.
#[derive(Default)]
struct Crowd {
    logged: Option<Monotonic>,
    since: u64,
}

impl Crowd {
    fn closed(&mut self, shared: &Shared, peer: &Address, why: TooMany) {
        self.since += 1;
        let now = shared.env.mono();
        if self.logged.is_none_or(|logged| now >= logged + TOO_MANY_LOGGED) {
            let listener = &shared.config.listener;
            let closed = self.since;
            tracing::warn!(%listener, %peer, %why, closed, "too many connections: closing new ones");
            *self = Self { logged: Some(now), since: 0 };
        }
    }
}

/// Starts the task of a connection.
fn open(shared: &Arc<Shared>, id: ConnectionId, connection: runtime::Connection, taken: Taken) {
    let (stop, stopped) = oneshot::channel();
    shared.with(|connections| {
        connections.open.insert(id, Entry { stop: (!connections.stopping).then_some(stop), task: None });
        connections.unknown.extend(shared.authentication.is_some().then(|| (id, shared.env.mono())));
    });
    shared.counters.connection_opened();
    let closing = Closing { shared: Arc::clone(shared), id };
    let task = shared.env.spawn_detached("connection", {
        let shared = Arc::clone(shared);
        async move {
            let closing = closing;
            let taken = taken;
            live(&shared, id, connection, stopped).await;
            drop(taken);
            drop(closing);
        }
    });
    shared.with(|connections| {
        if let Some(entry) = connections.open.get_mut(&id) {
            entry.task = Some(task);
        }
    });
}

/// Removes a connection from the list when its task ends, in whatever way.
struct Closing {
    shared: Arc<Shared>,
    id: ConnectionId,
}

impl Drop for Closing {
    fn drop(&mut self) {
        self.shared.counters.connection_closed();
        let (entry, drained) = self.shared.with(|connections| {
            connections.unknown.remove(&self.id);
            let entry = connections.open.remove(&self.id);
            (entry, if connections.open.is_empty() { connections.drained.take() } else { None })
        });
        drop(entry);
        if let Some(waker) = drained {
            waker.wake();
        }
    }
}
