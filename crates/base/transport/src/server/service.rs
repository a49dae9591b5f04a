//! A request as a service receives it, and the responses that a service may give.

use std::any::Any;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use protocol::{
    ApiKey, Chunks, DecodeError, Decoder, EncodeError, Encoder, ErrorCode, Message, Monotonic, Request, Str,
};
use runtime::Address;

use super::authentication::{Admission, Authentication};
use super::budget::{Budget, Reservation};

/// Responds to the requests of a server's connections.
pub trait Service: Send + Sync + 'static {
    /// Starts the work for a request before returning, and returns the response or a future that waits for it. Only the
    /// APIs and versions in [`ServerConfig::apis`](super::ServerConfig::apis) reach a service. The call must not block.
    /// For a large request the call is made on another thread, and the connection reads no further request until that
    /// one has its response.
    fn call(&self, context: RequestContext, request: RequestFrame) -> ServiceResponse;

    /// Whether `client_id` is the client id of another node of the cluster. The requests of nodes have their own memory
    /// pool, so they never wait for memory that clients hold.
    fn is_node(&self, _client_id: &str) -> bool {
        false
    }

    /// The TLS and SASL settings of a listener. `None` for a plaintext listener.
    fn authentication(&self, _listener: &str) -> Option<Authentication> {
        None
    }

    /// Decides whether to delay or refuse a new connection. `others` is the number of the listener's open connections.
    fn admit(&self, _listener: &str, _peer: &Address, _others: usize) -> Admission {
        Admission::default()
    }

    /// Builds the reply that fails a whole request with the error `code`.
    fn refuse(&self, _context: &RequestContext, _request: &RequestFrame, _code: ErrorCode) -> Reply {
        Reply::Close
    }
}

/// Per-connection state through which a service influences the connection that a request came from.
#[derive(Default, Debug)]
pub struct Feedback {
    /// Whether the Fetch request in flight is from a follower. A connection has at most one Fetch in flight.
    pub(super) is_follower: AtomicBool,
    /// The monotonic time until which the connection is muted by a quota, or 0 if it is not muted.
    pub(super) muted_until: AtomicU64,
    /// See [`Self::attach`].
    attachment: Mutex<Option<Box<dyn Any + Send>>>,
}

impl Feedback {
    /// Keeps a value alive until the connection has closed and its requests have ended. Only the first call runs
    /// `make`.
    pub fn attach<T: Any + Send>(&self, make: impl FnOnce() -> T) {
        runtime::lock(&self.attachment).get_or_insert_with(|| Box::new(make()));
    }

    /// Mutes the connection: it starts no further request before `end`.
    pub fn mute_until(&self, end: Monotonic) {
        self.muted_until.fetch_max(end.0, Ordering::Relaxed);
    }
}

/// Identifies a connection within its server.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ConnectionId(pub u64);

impl std::fmt::Display for ConnectionId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// Who sent a request, on which connection, and when it arrived.
#[derive(Clone, Debug)]
pub struct RequestContext {
    pub connection: ConnectionId,
    /// The name of that connection's listener.
    pub listener: Str,
    /// The authenticated user. Without authentication it is `User:ANONYMOUS`.
    pub principal: Str,
    /// The client id from the request header; empty if the header has none.
    pub client_id: Str,
    pub api_key: ApiKey,
    pub api_version: i16,
    /// The id by which the client matches the response to this request.
    pub correlation_id: i32,
    /// The address of the other end.
    pub peer: Address,
    /// When the request was read from the connection.
    pub arrival: Monotonic,
    /// When the sender stops waiting, for requests that a broker makes on a client's behalf. `None` for requests that
    /// come from a connection.
    pub deadline: Option<Monotonic>,
}

impl RequestContext {
    /// The principal of every connection without authentication.
    pub const ANONYMOUS: Str = Str::from_static("User:ANONYMOUS");

    /// Encodes a response in this request's version.
    pub fn encode<M: Message>(&self, response: &M) -> Result<Chunks, EncodeError> {
        let mut encoder = Encoder::for_frame();
        response.encode(&mut encoder, self.api_version)?;
        Ok(encoder.finish())
    }

    /// Encodes `response` in this request's version, as an immediate [`ServiceResponse`].
    pub fn respond<M: Message>(&self, response: &M) -> ServiceResponse {
        self.reply(response).into()
    }

    /// Encodes `response` in this request's version, as a [`Reply`].
    pub fn reply<M: Message>(&self, response: &M) -> Reply {
        self.reply_with(|out| response.encode(out, self.api_version))
    }

    /// A reply whose body is written by `write`, in this request's version.
    pub fn reply_with(&self, write: impl Fn(&mut Encoder) -> Result<(), EncodeError>) -> Reply {
        response_body(self.api_key, self.api_version, write).map_or(Reply::Close, Reply::Response)
    }
}

/// Encodes the body of a response.
///
/// If a field is set that `version` does not have, the service has a bug. The field is then logged, and the response is
/// sent with UNSUPPORTED_VERSION in each of its error codes, as Kafka does. Returns `None` if even that response cannot
/// be encoded.
pub(crate) fn response_body(
    api: ApiKey,
    version: i16,
    write: impl Fn(&mut Encoder) -> Result<(), EncodeError>,
) -> Option<Chunks> {
    encode_response(api, version, &write)
}

/// Not generic, so that it is compiled once instead of for each API.
fn encode_response(
    api: ApiKey,
    version: i16,
    write: &dyn Fn(&mut Encoder) -> Result<(), EncodeError>,
) -> Option<Chunks> {
    let mut out = Encoder::for_frame();
    let mut written = write(&mut out);
    // An error message that quotes the request may be too long for a string field. Encode again, truncating it.
    if let Err(EncodeError::TooLong { .. }) = written {
        out = Encoder::cutting();
        written = write(&mut out);
    }
    let Err(error) = written else { return Some(out.finish()) };

    tracing::error!(%api, version, %error, "a response cannot be written, an error is sent instead");
    let mut out = Encoder::refusing(ErrorCode::UnsupportedVersion.code());
    write(&mut out).ok()?;
    Some(out.finish())
}

/// The bytes of a request.
#[derive(Clone, Debug)]
pub struct RequestFrame {
    frame: Chunks,
    /// The position of the body. Invariant: at most the frame's length.
    body_at: usize,
    /// The memory budget of the server that received the request.
    budget: Arc<Budget>,
    is_scarce: bool,
    feedback: Arc<Feedback>,
}

impl RequestFrame {
    /// A frame whose first `body_at` bytes are its header.
    pub(crate) fn new(
        frame: Chunks,
        body_at: usize,
        budget: Arc<Budget>,
        is_scarce: bool,
        feedback: Arc<Feedback>,
    ) -> Self {
        assert!(body_at <= frame.len(), "a header of {body_at} bytes in a frame of {}", frame.len());
        Self { frame, body_at, budget, is_scarce, feedback }
    }

    /// Returns a request with different bytes, but with this request's connection and memory budget.
    #[must_use]
    pub fn instead(&self, frame: Chunks, body_at: usize) -> Self {
        Self::new(frame, body_at, Arc::clone(&self.budget), self.is_scarce, Arc::clone(&self.feedback))
    }

    /// Returns a request with the same header and a different body.
    #[must_use]
    pub fn with_body(&self, body: Chunks) -> Self {
        let mut frame = self.frame.slice(0, self.body_at);
        frame.append(body);
        self.instead(frame, self.body_at)
    }

    pub const fn feedback(&self) -> &Arc<Feedback> {
        &self.feedback
    }

    /// Whether the request holds memory from a pool that is running low. The service should then not delay the response
    /// for long, as it otherwise may for a Fetch.
    pub const fn holds_scarce_memory(&self) -> bool {
        self.is_scarce
    }

    /// Counts this Fetch request under `FetchFollower` instead of `FetchConsumer` in the metrics.
    pub fn count_as_follower(&self) {
        self.feedback.is_follower.store(true, Ordering::Relaxed);
    }

    /// Returns an empty reservation, with which the service accounts for a response's memory while it builds the
    /// response. The connection accounts for the finished response itself.
    pub fn reservation(&self) -> Reservation {
        self.budget.reservation()
    }

    /// Header and body, which is what an Envelope request carries.
    pub fn whole(&self) -> &Chunks {
        &self.frame
    }

    /// The body, which shares the frame's memory.
    pub fn body(&self) -> Chunks {
        self.frame.slice(self.body_at, self.frame.len())
    }

    /// Decodes the body. Trailing bytes are ignored, as in Kafka: librdkafka 2.16 sends three extra bytes with Metadata
    /// v13.
    pub fn decode<R: Request>(&self, version: i16) -> Result<R, DecodeError> {
        R::decode(&mut Decoder::new(self.body()), version)
    }
}

/// What [`Service::call`] returns: a reply that is either ready now or completes later.
pub enum ServiceResponse {
    /// The reply is ready.
    Now(Reply),
    /// The reply comes later. The future must only wait and do no work, because it is not polled until all earlier
    /// requests of the connection have their responses.
    Later(Pin<Box<dyn Future<Output = Reply> + Send>>),
}

impl ServiceResponse {
    /// No response, as for Produce with acks=0.
    pub const NO_RESPONSE: Self = Self::Now(Reply::NoResponse);
    /// Closes the connection once the earlier responses have been sent.
    pub const CLOSE: Self = Self::Now(Reply::Close);

    /// A response whose reply comes later.
    pub fn later(reply: impl Future<Output = Reply> + Send + 'static) -> Self {
        Self::Later(Box::pin(reply))
    }

    /// Waits for the reply.
    pub async fn reply(self) -> Reply {
        match self {
            Self::Now(reply) => reply,
            Self::Later(reply) => reply.await,
        }
    }

    /// Applies `change` to the reply, now or when the reply is ready.
    #[must_use]
    pub fn map(self, change: Box<dyn FnOnce(Reply) -> Reply + Send>) -> Self {
        match self {
            Self::Now(reply) => Self::Now(change(reply)),
            Self::Later(reply) => Self::later(async move { change(reply.await) }),
        }
    }
}

impl From<Reply> for ServiceResponse {
    fn from(reply: Reply) -> Self {
        Self::Now(reply)
    }
}

impl std::fmt::Debug for ServiceResponse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Now(reply) => write!(f, "Now({reply:?})"),
            Self::Later(_) => f.write_str("Later"),
        }
    }
}

/// What a connection does to complete a request.
#[derive(Debug)]
pub enum Reply {
    /// The encoded body of a response.
    Response(Chunks),
    /// No response, as for Produce with acks=0.
    NoResponse,
    /// The connection is closed once the earlier responses have been sent.
    Close,
}

#[cfg(test)]
mod tests {
    use protocol::messages::describe_quorum_response::Node;
    use protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
    use protocol::messages::{DescribeQuorumResponse, IncrementalAlterConfigsResponse};

    use super::*;

    /// Encodes a response as the server does, and decodes it as a client does.
    fn round_trip<M: Message>(response: &M, api: ApiKey, version: i16) -> M {
        let body = response_body(api, version, |out| response.encode(out, version)).expect("an encoded response");
        M::decode_exact(body, version).expect("a decodable response")
    }

    #[test]
    fn a_response_with_a_field_that_its_version_lacks_becomes_unsupported_version() {
        let response = DescribeQuorumResponse { nodes: vec![Node::default()], ..Default::default() };
        assert_eq!(round_trip(&response, ApiKey::DescribeQuorum, 2), response);
        let error_code = ErrorCode::UnsupportedVersion.code();
        let refused = DescribeQuorumResponse { error_code, ..Default::default() };
        assert_eq!(round_trip(&response, ApiKey::DescribeQuorum, 0), refused);
    }

    #[test]
    fn an_error_message_that_exceeds_the_string_limit_is_truncated() {
        let result = AlterConfigsResourceResponse {
            error_code: 40,
            error_message: Some(Str::from("é".repeat(20_000))),
            ..Default::default()
        };
        let response = IncrementalAlterConfigsResponse { responses: vec![result], ..Default::default() };
        for version in ApiKey::IncrementalAlterConfigs.versions() {
            let result = round_trip(&response, ApiKey::IncrementalAlterConfigs, version).responses.remove(0);
            assert_eq!((result.error_code, result.error_message.map(|text| text.len())), (40, Some(32_766)));
        }
    }
}
