//! The server side of a connection: it reads requests and writes responses.
//!
//! [`serve`] runs one task for each listener and one for each connection. The connection's task calls [`Service::call`]
//! for each request in the order of arrival. The call *starts* the work before it returns; the future that it may
//! return only waits for the result. So two pipelined requests take effect in order, and their responses are sent in
//! that order too. A client cannot distinguish this from Kafka, which processes one request of a connection at a time.
//!
//! Invalid bytes from a peer close only that peer's connection. A [`Budget`] limits the memory of all connections.

mod authentication;
mod budget;
mod config;
mod connection;
mod counters;
mod latencies;
mod login;
mod output;
mod quota;
mod request_reader;
mod service;
mod shared;
mod wrong_protocol;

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
pub use latencies::{Latencies, latency_bound};
pub use quota::{Quota, TooMany};
pub use service::{ConnectionId, Feedback, Reply, RequestContext, RequestFrame, Service, ServiceResponse};
pub use wrong_protocol::other_protocol;

use self::login::AuthenticatedConnection;
use self::quota::ConnectionSlot;
use self::shared::{OpenConnection, Shared};

/// How long the server waits after `accept` has failed, for example for lack of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// How many connections that have used up their time slice may wait for a thread at the same time.
const MAX_BUSY_CONNECTIONS: usize = 4;

/// How many large frames are read at the same time from connections that have not authenticated yet.
const MAX_LARGE_LOGIN_FRAMES: usize = 16;

/// At the connection limit, a connection that has not authenticated within this time is closed to admit a new one.
const AUTHENTICATION_GRACE: Duration = Duration::from_secs(1);

/// The minimum time between two warnings about too many connections.
const REJECTION_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Accepts connections and responds to requests until [`Server::stop`]. The server continues if the handle is dropped.
pub fn serve(env: &Env, listener: Listener, config: ServerConfig, service: Arc<dyn Service>) -> Server {
    serve_later(env, listener.local(), ready(Some(listener)), config, service)
}

/// Like [`serve`], but starts only when the future `opening` yields a listener at `local`. If it yields `None`, nothing
/// is served.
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
    let busy_gate = Semaphore::new(MAX_BUSY_CONNECTIONS);
    let authentication = service.authentication(&config.listener);
    let large_login_permits = Semaphore::new(MAX_LARGE_LOGIN_FRAMES);
    let shared = Arc::new(Shared {
        env: env.clone(),
        config,
        service,
        counters,
        connections,
        busy_gate,
        authentication,
        large_login_permits,
    });
    let (stop, stopped) = oneshot::channel();
    let accepting = env.spawn("accept", accept_connections(Arc::clone(&shared), opening, stopped));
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
    /// The address on which the server listens.
    pub fn local(&self) -> &Address {
        &self.local
    }

    /// The listener name, such as `PLAINTEXT`.
    pub fn listener(&self) -> &Str {
        &self.shared.config.listener
    }

    /// The server's connection and request counters.
    pub fn counters(&self) -> &Arc<Counters> {
        &self.shared.counters
    }

    /// Stops accepting connections and reading requests. Requests in flight have `grace` to get their responses; after
    /// that, the remaining connections are aborted.
    pub async fn stop(self, grace: Duration) {
        self.stop.send(()).ok();
        self.accepting.join().await;
        self.shared.with_connections(|connections| {
            connections.stopping = true;
            for entry in connections.open.values_mut() {
                drop(entry.stop.take());
            }
        });

        let drained = poll_fn(|cx| {
            self.shared.with_connections(|connections| {
                if connections.open.is_empty() {
                    return Poll::Ready(());
                }
                connections.drained = Some(cx.waker().clone());
                Poll::Pending
            })
        });
        if self.shared.env.timeout(grace, drained).await.is_err() {
            let remaining: Vec<_> = self
                .shared
                .with_connections(|connections| std::mem::take(&mut connections.open))
                .into_values()
                .collect();
            for task in remaining.iter().filter_map(|entry| entry.task.as_ref()) {
                task.abort();
            }
        }
    }
}

/// The listener's task: accepts connections until the server is stopped.
async fn accept_connections(
    shared: Arc<Shared>,
    opening: impl Future<Output = Option<Listener>>,
    stopped: oneshot::Receiver<()>,
) {
    // Dropping the `Server` handle drops the sender, which must not stop the server.
    let mut stop_requested = pin!(async {
        if stopped.await.is_err() {
            std::future::pending::<()>().await;
        }
    });
    let opened = tokio::select! {
        biased;
        () = &mut stop_requested => return,
        opened = opening => opened,
    };
    let Some(mut listener) = opened else { return };

    let mut next_id = 0;
    let mut rejections = RejectionLog::default();
    loop {
        let accepted = tokio::select! {
            biased;
            () = &mut stop_requested => return,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok(connection) => match reserve_slot(&shared, &connection.peer).await {
                Ok(slot) => {
                    admit_connection(&shared, ConnectionId(next_id), connection, slot).await;
                    next_id += 1;
                }
                Err(why) => rejections.record_rejection(&shared, &connection.peer, why),
            },
            Err(error) => {
                tracing::warn!(listener = %shared.config.listener, %error, "accepting failed");
                shared.env.sleep(ACCEPT_BACKOFF).await;
            }
        }
    }
}

/// Reserves a slot in the connection quota for a new connection. If the total limit is reached while connections are
/// still authenticating, waits for one of their slots, and closes the oldest of them once its grace period is over.
async fn reserve_slot(shared: &Shared, peer: &Address) -> Result<ConnectionSlot, TooMany> {
    loop {
        // A closing connection frees its slot before it leaves this list. Reading the list first ensures that a slot
        // that is about to be freed is not missed.

        let oldest = shared.with_connections(|connections| {
            connections.unauthenticated.first_key_value().map(|(id, since)| (*id, *since))
        });
        let limit_error = match shared.config.quota.acquire_slot(&peer.host) {
            Err(limit_error @ TooMany::Connections(_)) => limit_error,
            other => return other,
        };

        let (id, since) = oldest.ok_or(limit_error)?;
        if since + AUTHENTICATION_GRACE <= shared.env.mono() {
            let stop = shared.with_connections(|connections| {
                if !connections.unauthenticated.contains_key(&id) {
                    return None;
                }
                connections.open.get_mut(&id)?.stop.take()
            });
            // Dropping the sender tells the connection to close.
            drop(stop);
        }
        shared.env.sleep(Duration::from_millis(1)).await;
    }
}

/// Applies the service's decision on a new connection: an optional pause, and then either serving or closing it.
async fn admit_connection(
    shared: &Arc<Shared>,
    id: ConnectionId,
    connection: runtime::Connection,
    slot: ConnectionSlot,
) {
    let open_connections = shared.with_connections(|connections| connections.open.len());
    let Admission { pause, refusal } =
        shared.service.admit(&shared.config.listener, &connection.peer, open_connections);
    if !pause.is_zero() {
        shared.env.sleep(pause).await;
    }

    let Some(wait) = refusal else { return spawn_connection(shared, id, connection, slot) };
    shared.counters.record_refusal();
    let wait = shared.env.sleep(wait);
    shared.env.spawn_detached("refused-connection", async move {
        wait.await;
        drop((connection, slot));
    });
}

/// Authenticates a connection if the listener requires it, and then serves its requests.
async fn serve_connection(
    shared: &Arc<Shared>,
    id: ConnectionId,
    connection: runtime::Connection,
    mut stopped: oneshot::Receiver<()>,
) {
    let authenticated = match &shared.authentication {
        None => Some(AuthenticatedConnection::anonymous(connection)),
        Some(authentication) => tokio::select! {
            biased;
            _ = &mut stopped => None,
            authenticated = Box::pin(login::run(shared, authentication, id, connection)) => authenticated,
        },
    };
    if let Some(authenticated) = authenticated {
        shared.with_connections(|connections| connections.unauthenticated.remove(&id));
        connection::run(shared, id, authenticated, stopped).await;
    }
}

/// Logs the connections that are closed because of a connection limit, with at most one warning per interval.
#[derive(Default)]
struct RejectionLog {
    last_logged_at: Option<Monotonic>,
    rejections_since_log: u64,
}

impl RejectionLog {
    fn record_rejection(&mut self, shared: &Shared, peer: &Address, why: TooMany) {
        self.rejections_since_log += 1;
        let now = shared.env.mono();
        if self.last_logged_at.is_none_or(|logged_at| now >= logged_at + REJECTION_LOG_INTERVAL) {
            let listener = &shared.config.listener;
            let closed = self.rejections_since_log;
            tracing::warn!(%listener, %peer, %why, closed, "too many connections: closing new ones");
            *self = Self { last_logged_at: Some(now), rejections_since_log: 0 };
        }
    }
}

/// Registers a connection and spawns its task.
fn spawn_connection(shared: &Arc<Shared>, id: ConnectionId, connection: runtime::Connection, slot: ConnectionSlot) {
    let (stop, stopped) = oneshot::channel();
    shared.with_connections(|connections| {
        connections.open.insert(id, OpenConnection { stop: (!connections.stopping).then_some(stop), task: None });
        connections.unauthenticated.extend(shared.authentication.is_some().then(|| (id, shared.env.mono())));
    });
    shared.counters.connection_opened();

    let unregister = UnregisterOnDrop { shared: Arc::clone(shared), id };
    let task = shared.env.spawn_detached("connection", {
        let shared = Arc::clone(shared);
        async move {
            let unregister = unregister;
            let slot = slot;
            serve_connection(&shared, id, connection, stopped).await;
            drop(slot);
            drop(unregister);
        }
    });

    shared.with_connections(|connections| {
        if let Some(entry) = connections.open.get_mut(&id) {
            entry.task = Some(task);
        }
    });
}

/// Unregisters a connection when its task ends, even if the task is aborted or panics.
struct UnregisterOnDrop {
    shared: Arc<Shared>,
    id: ConnectionId,
}

impl Drop for UnregisterOnDrop {
    fn drop(&mut self) {
        self.shared.counters.connection_closed();
        let (entry, drained) = self.shared.with_connections(|connections| {
            connections.unauthenticated.remove(&self.id);
            let entry = connections.open.remove(&self.id);
            (entry, if connections.open.is_empty() { connections.drained.take() } else { None })
        });
        drop(entry);
        if let Some(waker) = drained {
            waker.wake();
        }
    }
}
