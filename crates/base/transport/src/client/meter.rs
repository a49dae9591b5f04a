//! Tells a meter how the requests of a connection end. A meter only listens, so it changes no run.

use std::sync::Arc;
use std::time::Duration;

use protocol::{ApiKey, Chunks, Decoder, Message, Monotonic, Remarks};
use runtime::{Address, Env};

use super::error::{Reason, RpcError};

/// Learns what happens between one client and one address.
pub trait Meter: Send + Sync {
    /// A response was read. `took` counts from when its request was given to the connection.
    fn responded(&self, api: ApiKey, at: Monotonic, took: Duration, remarks: &Remarks);
    /// A response of a login was read.
    fn login_responded(&self, api: ApiKey, at: Monotonic, remarks: &Remarks);
    /// A request was sent, and its connection ended before the response.
    fn unanswered(&self, api: ApiKey);
    /// No connection could be made.
    fn not_connected(&self, at: Monotonic);
    /// A connection has ended against the client's will. `api` is that of the request which timed out, or else of the
    /// oldest one in flight.
    fn disconnected(&self, api: Option<ApiKey>, at: Monotonic, reason: Reason);
}

/// Gives the connections of a process their meters.
pub trait Meters: Send + Sync {
    /// `None` if this client is not measured.
    fn of(&self, client_id: &str, address: &Address) -> Option<Arc<dyn Meter>>;
}

/// The entry among the values of a process.
struct Installed(Arc<dyn Meters>);

/// The connections that the process opens from now on report to these meters.
pub fn install_meters(env: &Env, meters: Arc<dyn Meters>) {
    env.locals().expect("a host with meters keeps the values of its process").set(Installed(meters));
}

/// The meter of a connection, with the clock.
pub(super) struct Tap {
    env: Env,
    pub(super) meter: Arc<dyn Meter>,
}

impl Tap {
    pub(super) fn find(env: &Env, client_id: Option<&str>, address: &Address) -> Option<Arc<Self>> {
        let meter = env.locals()?.get::<Installed>()?.0.of(client_id?, address)?;
        Some(Arc::new(Self { env: env.clone(), meter }))
    }

    pub(super) fn start(self: &Arc<Self>, api: ApiKey) -> Stopwatch {
        Stopwatch { tap: Arc::clone(self), api, started: self.env.mono() }
    }
}

/// A request of a connection that has a meter.
pub(super) struct Stopwatch {
    tap: Arc<Tap>,
    api: ApiKey,
    started: Monotonic,
}

/// Decodes the outcome of a request, and tells its meter if it has one.
pub(super) fn conclude<M: Message>(
    outcome: Result<Chunks, RpcError>,
    version: i16,
    stopwatch: Option<Stopwatch>,
) -> Result<M, RpcError> {
    if let (Err(RpcError::Lost(_)), Some(Stopwatch { tap, api, .. })) = (&outcome, &stopwatch) {
        tap.meter.unanswered(*api);
    }
    let mut input = Decoder::new(outcome?);
    let message = M::decode(&mut input, version);
    if let Some(Stopwatch { tap, api, started }) = stopwatch {
        let now = tap.env.mono();
        tap.meter.responded(api, now, now.since(started), input.remarks());
    }
    Ok(message?)
}
