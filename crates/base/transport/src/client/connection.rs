//! [`Connection`], the handle through which a client sends requests on one connection to a node.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use instrument::Timer;
use protocol::{ApiKey, Chunks, Message, Monotonic, Request, Str};
use runtime::credentials::{Credentials, Peer};
use runtime::{Address, Env, Post, inbox, lock};

use super::driver::{self, Command, Driver, HeldRequests, InFlightQueue, UnwrittenRequests};
use super::error::{Reason, RpcError};
use super::login::{log_in, record_security_failure};
use super::meter::{MeterHandle, RequestTiming, decode_and_record};
use super::negotiate;
use super::options::ClientOptions;
use super::request::{self, Completion, EncodedRequest, Response};
use super::timers::{ChannelTimers, RequestTimeout};
use crate::frame::FrameDecoder;
use crate::ranges::{ApiRanges, VersionRange};

/// A connection to one node. Clones share it. When the last clone is dropped, the connection ends as soon as the
/// requests in flight have their responses.
#[derive(Clone)]
pub struct Connection {
    commands: Post<Command>,
    shared: Arc<Shared>,
}

struct Shared {
    address: Address,
    opened: Monotonic,
    request_timeout: Duration,
    /// The versions that this end supports.
    speaks: ApiRanges,
    /// The versions that the other end supports.
    peer_speaks: ApiRanges,
    closed: Arc<AtomicBool>,
    is_congested: Arc<AtomicBool>,
    session: Option<Arc<Session>>,
    metering: Option<Arc<MeterHandle>>,
}

/// A SASL session that expires, so that the client must re-authenticate (KIP-368).
struct Session {
    env: Env,
    credentials: Arc<Credentials>,
    /// When to re-authenticate. `NEVER` while a re-authentication is in progress.
    renew_at: Mutex<Monotonic>,
    /// The monotonic time until which the broker throttles this connection. No request is sent before then.
    throttled_until: Arc<AtomicU64>,
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Connection({})", self.shared.address)
    }
}

impl Connection {
    /// Connects to a node and authenticates. Sends ApiVersions first, unless the options already give the node's
    /// versions.
    pub async fn open(env: &Env, address: Address, options: &ClientOptions) -> Result<Self, RpcError> {
        Self::open_with(env, address, options, env.credentials(Peer::Broker)).await
    }

    /// Like [`Connection::open`], with these credentials instead of those of the process.
    pub async fn open_with(
        env: &Env,
        address: Address,
        options: &ClientOptions,
        credentials: Option<Arc<Credentials>>,
    ) -> Result<Self, RpcError> {
        Self::open_timed(env, address, options, credentials, &ChannelTimers::CLIENT).await
    }

    pub(super) async fn open_timed(
        env: &Env,
        address: Address,
        options: &ClientOptions,
        credentials: Option<Arc<Credentials>>,
        timers: &'static ChannelTimers,
    ) -> Result<Self, RpcError> {
        let failed = |reason| RpcError::Connect { address: address.clone(), reason };
        let metering = MeterHandle::find(env, options.client_id.as_deref(), &address);
        // Failures before the driver starts are reported to the meter here. The driver reports later failures itself.
        let not_connected = |reason| {
            if let Some(metering) = &metering {
                metering.meter.not_connected(env.mono());
            }
            failed(reason)
        };
        let timed_out = || {
            timers.connect.ran_out(options.connect_timeout);
            not_connected(Reason::Timeout)
        };

        // Open the TCP connection, and do the TLS handshake if the credentials require it.
        let mut stream = match env.timeout(options.connect_timeout, env.connect(address.clone())).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => return Err(not_connected(error.into())),
            Err(_) => return Err(timed_out()),
        };
        if let Some(credentials) = &credentials
            && let Some(encryption) = credentials.encryption()
        {
            let handshake = env.timeout(options.connect_timeout, encryption.current().connect(stream, &address.host));
            let secured = handshake.await.map_err(|_| timed_out())?;
            stream = secured.map_err(|error| not_connected(record_security_failure(credentials, &address, &error)))?;
        }

        // Start the connection's task. Its inbox is unbounded, because callers limit their own requests in flight.
        let (commands, inbox) = inbox(usize::MAX);
        let closed = Arc::new(AtomicBool::new(false));
        let driver = Driver {
            env: env.clone(),
            client_id: options.client_id.as_deref().map(Str::interned),
            reader: stream.reader,
            writer: stream.writer,
            commands: inbox,
            has_handles: true,
            frames: FrameDecoder::new(options.frame_bytes_max),
            pieces: VecDeque::new(),
            write_buffer: VecDeque::new(),
            queued_bytes: 0,
            next_correlation_id: 0,
            in_flight: InFlightQueue::default(),
            unwritten: UnwrittenRequests::default(),
            timer: None,
            request_timer: &timers.request,
            hold: HeldRequests::default(),
            closed: Arc::clone(&closed),
            metering: metering.clone(),
        };
        let throttled_until = Arc::clone(&driver.hold.throttled_until);
        let is_congested = Arc::clone(&driver.unwritten.is_congested);
        env.spawn_detached("rpc-connection", driver.run());

        // Negotiate the API versions, and then authenticate with SASL.
        let mut shared = Shared {
            address: address.clone(),
            opened: env.mono(),
            request_timeout: options.request_timeout,
            speaks: options.speaks.clone(),
            peer_speaks: ApiRanges::new(),
            closed,
            is_congested,
            session: None,
            metering,
        };
        shared.peer_speaks = match &options.peer_speaks {
            Some(ranges) => ranges.clone(),
            None => {
                let negotiated =
                    negotiate::request_api_versions(&options.speaks, &commands, options.request_timeout).await;
                negotiated.map_err(|error| match error {
                    RpcError::Lost(reason) | RpcError::NotSent(reason) => failed(reason),
                    error => error,
                })?
            }
        };
        if let Some(credentials) = credentials {
            let login = log_in(&credentials, env, &commands, options.request_timeout).await;
            let renew_at = login.map_err(|why| failed(record_security_failure(&credentials, &address, &why)))?;
            let session =
                || Arc::new(Session { env: env.clone(), credentials, renew_at: Mutex::new(renew_at), throttled_until });
            shared.session = (renew_at != Monotonic::NEVER).then(session);
        }
        Ok(Self { commands, shared: Arc::new(shared) })
    }

    /// Sends a request in the newest version that both ends support. The request is queued when this function returns,
    /// even if the returned future is never polled.
    pub fn send<R: Request>(&self, request: &R) -> Response<R::Response> {
        match self.version(R::KEY) {
            Ok(version) => self.send_version(request, version),
            Err(error) => Response::failed(error),
        }
    }

    /// Sends a request in this version.
    pub fn send_version<R: Request>(&self, request: &R, version: i16) -> Response<R::Response> {
        self.send_within(request, version, self.shared.request_timeout)
    }

    /// Sends a request in this version with its own timeout, for requests that the broker may delay on purpose.
    pub fn send_within<R: Request>(&self, request: &R, version: i16, timeout: Duration) -> Response<R::Response> {
        self.send_with_timeout(request, version, timeout.into())
    }

    /// Like [`Connection::send_within`], but a timeout is reported under the name of `timer`.
    pub fn send_timed<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: Duration,
        timer: &'static Timer,
    ) -> Response<R::Response> {
        self.send_with_timeout(request, version, RequestTimeout { length: timeout, timer: Some(timer) })
    }

    fn send_with_timeout<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: RequestTimeout,
    ) -> Response<R::Response> {
        match EncodedRequest::new(request, version) {
            Ok(request) => {
                let (response, done) = Response::waiting(version, self.start_timing(R::KEY));
                self.post(request, timeout, done);
                response
            }
            Err(error) => Response::failed(error),
        }
    }

    /// Sends a request that gets no response (Produce with acks=0). An error means that the request was not sent; `Ok`
    /// does not mean that it arrived.
    pub fn send_unanswered<R: Request>(&self, request: &R) -> Result<(), RpcError> {
        self.post_unanswered(self.encode_unanswered(request)?, || ());
        Ok(())
    }

    pub(super) fn encode_unanswered<R: Request>(&self, request: &R) -> Result<EncodedRequest, RpcError> {
        let request = EncodedRequest { answered: false, ..EncodedRequest::new(request, self.version(R::KEY)?)? };
        if self.closed() {
            return Err(RpcError::NotSent(Reason::Closed));
        }
        Ok(request)
    }

    /// Queues a request that gets no response. Calls `done` when the request is written or the connection has closed.
    pub(super) fn post_unanswered(&self, request: EncodedRequest, done: impl FnOnce() + Send + 'static) {
        self.post(request, self.shared.request_timeout.into(), Completion::new(move |_| done()));
    }

    /// Whether requests that get no response are waiting for space in the socket's send buffer.
    pub(super) fn is_congested(&self) -> bool {
        self.shared.is_congested.load(Ordering::Relaxed)
    }

    /// Sends a request and calls `done` with its outcome. `done` runs on the connection's task, or within this function
    /// if there is no common version or the request cannot be encoded.
    pub fn submit<R: Request>(&self, request: &R, done: impl FnOnce(Result<R::Response, RpcError>) + Send + 'static) {
        if let Err((error, done)) = self.try_submit(request, done) {
            done(Err(error));
        }
    }

    /// Like [`Connection::submit`], but if the request cannot be sent, returns the error and `done` instead of calling
    /// it.
    pub(super) fn try_submit<R, F>(&self, request: &R, done: F) -> Result<(), (RpcError, F)>
    where
        R: Request,
        F: FnOnce(Result<R::Response, RpcError>) + Send + 'static,
    {
        let encoded = self.version(R::KEY).and_then(|version| EncodedRequest::new(request, version));
        match encoded {
            Ok(encoded) => {
                let version = encoded.api_version;
                let timing = self.start_timing(R::KEY);
                let done = Completion::new(move |outcome| done(decode_and_record(outcome, version, timing)));
                self.post(encoded, self.shared.request_timeout.into(), done);
                Ok(())
            }
            Err(error) => Err((error, done)),
        }
    }

    /// Sends an encoded request and returns the body of the response.
    pub async fn send_encoded(&self, request: EncodedRequest) -> Result<Chunks, RpcError> {
        self.reauthenticate_if_due();
        driver::send_and_wait(&self.commands, request, self.shared.request_timeout).await
    }

    /// Decodes the body of a response in this version.
    pub fn decode<M: Message>(body: Chunks, version: i16) -> Result<M, RpcError> {
        request::decode(body, version)
    }

    /// The newest version that both ends support.
    pub fn version(&self, key: ApiKey) -> Result<i16, RpcError> {
        let ours = self.shared.speaks.get(key);
        let theirs = self.shared.peer_speaks.get(key);
        match (ours, theirs) {
            (Some(our_range), Some(their_range))
                if our_range.0.max(their_range.0) <= our_range.1.min(their_range.1) =>
            {
                Ok(our_range.1.min(their_range.1))
            }
            _ => Err(RpcError::UnsupportedVersion { api: key, ours, theirs }),
        }
    }

    /// The versions of an API that the other end supports.
    pub fn peer_range(&self, key: ApiKey) -> Option<VersionRange> {
        self.shared.peer_speaks.get(key)
    }

    /// Whether the connection has ended, so that further requests fail.
    pub fn closed(&self) -> bool {
        self.shared.closed.load(Ordering::Acquire)
    }

    /// Ends the connection at once. Requests in flight fail.
    pub fn close(&self) {
        self.commands.post(Command::Close);
    }

    /// When the connection was opened. A client has at most one connection to an address at a time.
    pub fn opened(&self) -> Monotonic {
        self.shared.opened
    }

    /// The address of the other end.
    pub fn address(&self) -> &Address {
        &self.shared.address
    }

    fn start_timing(&self, api: ApiKey) -> Option<RequestTiming> {
        Some(self.shared.metering.as_ref()?.start(api))
    }

    fn post(&self, request: EncodedRequest, timeout: RequestTimeout, done: Completion) {
        self.reauthenticate_if_due();
        self.commands.post(Command::Send { request, timeout, done });
    }

    /// Starts a re-authentication if one is due before the next request can be sent. Later requests wait until it
    /// completes.
    fn reauthenticate_if_due(&self) {
        let Some(session) = &self.shared.session else { return };
        let mut renew_at = lock(&session.renew_at);
        if session.env.mono().max(Monotonic(session.throttled_until.load(Ordering::Relaxed))) < *renew_at {
            return;
        }
        *renew_at = Monotonic::NEVER;
        self.commands.post(Command::LoggingIn(true));
        session.env.spawn_detached("login", self.clone().reauthenticate(Arc::clone(session)));
    }

    async fn reauthenticate(self, session: Arc<Session>) {
        match log_in(&session.credentials, &session.env, &self.commands, self.shared.request_timeout).await {
            Ok(next) => {
                self.commands.post(Command::LoggingIn(false));
                *lock(&session.renew_at) = next;
            }
            Err(why) => {
                record_security_failure(&session.credentials, &self.shared.address, &why);
                self.close();
            }
        }
    }
}
