//! The settings of a listener.

use std::sync::Arc;
use std::time::Duration;

use protocol::Str;

use super::quota::Quota;
use crate::frame::FRAME_BYTES_MAX;
use crate::ranges::ApiRanges;

/// The settings of a listener and its connections.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// The listener's name: `PLAINTEXT`, `CONTROLLER`, …
    pub listener: Str,
    /// The versions that are served. Any other request closes the connection, except for ApiVersions in an unknown
    /// version, which is answered with UNSUPPORTED_VERSION and the range of ApiVersions here.
    pub apis: ApiRanges,
    /// `socket.request.max.bytes`.
    pub frame_bytes_max: usize,
    /// The most requests of one connection that are read before the first of them is answered.
    pub requests_in_flight_max: usize,
    /// The total size of such requests from which on no further request is read.
    pub bytes_in_flight_max: usize,
    /// `connections.max.idle.ms`: a connection without traffic for this long is closed.
    pub idle_max: Duration,
    /// `max.connections` and `max.connections.per.ip`: further connections are closed at once. Listeners may share a
    /// quota.
    pub quota: Arc<Quota>,
}

impl ServerConfig {
    /// Kafka's defaults, with a bound on the requests in flight.
    pub fn new(listener: impl Into<Str>, apis: ApiRanges) -> Self {
        Self {
            listener: listener.into(),
            apis,
            frame_bytes_max: FRAME_BYTES_MAX,
            requests_in_flight_max: 64,
            bytes_in_flight_max: 8 << 20,
            idle_max: Duration::from_secs(600),
            quota: Arc::new(Quota::new(usize::MAX, usize::MAX)),
        }
    }
}
