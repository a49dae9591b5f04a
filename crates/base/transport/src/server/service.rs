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
    /// Starts the work of a request at once and in order, and says where its response comes from. Only keys and
    /// versions in [`ServerConfig::apis`](super::ServerConfig::apis) reach a service. The call must not block. That of
    /// a large request is made on another thread, and the connection waits for its response before the next one.
    fn call(&self, context: RequestContext, request: RequestFrame) -> ServiceResponse;

    /// Whether this is the name that another node of the cluster gives itself. Its requests do not wait for the memory
    /// that clients hold.
    fn is_node(&self, _client_id: &str) -> bool {
        false
    }

    /// What a listener demands. `None` if it is plain.
    fn authentication(&self, _listener: &str) -> Option<Authentication> {
        None
    }

    /// Decides on a new connection of a listener that has so many others.
    fn admit(&self, _listener: &str, _peer: &Address, _others: usize) -> Admission {
        Admission::default()
    }

    /// The reply that refuses all of a request.
    fn refuse(&self, _context: &RequestContext, _request: &RequestFrame, _code: ErrorCode) -> Reply {
        Reply::Close
    }
}

/// What a service tells the connection of its requests.
#[derive(Default, Debug)]
pub struct Feedback {
    /// Whether the one Fetch in flight is of a follower.
    pub(super) is_follower: AtomicBool,
    /// 0 if it is not muted.
    pub(super) muted_until: AtomicU64,
    attachment: Mutex<Option<Box<dyn Any + Send>>>,
}

impl Feedback {
    /// Keeps a value until the connection and its requests have ended. Only the first call makes one.
    pub fn attach<T: Any + Send>(&self, make: impl FnOnce() -> T) {
        runtime::lock(&self.attachment).get_or_insert_with(|| Box::new(make()));
    }

    /// The connection begins no further request before this time.
    pub fn mute_until(&self, end: Monotonic) {
        self.muted_until.fetch_max(end.0, Ordering::Relaxed);
    }
}

/// A connection's number, unique within its server.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ConnectionId(pub u64);

impl std::fmt::Display for ConnectionId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// Who sent a request, by which connection, and when it arrived.
#[derive(Clone, Debug)]
pub struct RequestContext {
    pub connection: ConnectionId,
    /// The name of that connection's listener.
    pub listener: Str,
    /// The authenticated user. Without authentication it is `User:ANONYMOUS`.
    pub principal: Str,
    /// The name that the client gives itself; empty if it gives none.
    pub client_id: Str,
    pub api_key: ApiKey,
    pub api_version: i16,
    /// The client's number for this request.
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

    /// A response with this response.
    pub fn respond<M: Message>(&self, response: &M) -> ServiceResponse {
        self.reply(response).into()
    }

    /// The former name of [`RequestContext::respond`].
    #[doc(hidden)]
    pub fn answer<M: Message>(&self, response: &M) -> ServiceResponse {
        self.respond(response)
    }

    /// A reply with this response.
    pub fn reply<M: Message>(&self, response: &M) -> Reply {
        self.reply_with(|out| response.encode(out, self.api_version))
    }

    /// A reply whose body is written by `write`, in this request's version.
    pub fn reply_with(&self, write: impl Fn(&mut Encoder) -> Result<(), EncodeError>) -> Reply {
        response_body(self.api_key, self.api_version, write).map_or(Reply::Close, Reply::Response)
    }
}

/// Encodes the body of a response. If the version has no place for a field that is set, the service has a defect: the
/// log names the field, and the response has UNSUPPORTED_VERSION wherever it has an error code, like Kafka's. `None` if
/// that cannot be encoded either.
pub fn response_body(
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

    /// A request that takes the place of this one.
    #[must_use]
    pub fn instead(&self, frame: Chunks, body_at: usize) -> Self {
        Self::new(frame, body_at, Arc::clone(&self.budget), self.is_scarce, Arc::clone(&self.feedback))
    }

    /// The same header with another body.
    #[must_use]
    pub fn with_body(&self, body: Chunks) -> Self {
        let mut frame = self.frame.slice(0, self.body_at);
        frame.append(body);
        self.instead(frame, self.body_at)
    }

    pub const fn feedback(&self) -> &Arc<Feedback> {
        &self.feedback
    }

    /// Whether the request holds memory that other requests may soon need. It should not wait for long then.
    pub const fn holds_scarce_memory(&self) -> bool {
        self.is_scarce
    }

    /// Has this Fetch counted as a follower's.
    pub fn count_as_follower(&self) {
        self.feedback.is_follower.store(true, Ordering::Relaxed);
    }

    /// A reservation of nothing yet, for what the response needs while it is made. Once it is made, the connection
    /// counts it.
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

    /// The body as a message. Bytes behind the message are ignored, as in Kafka: librdkafka 2.16 sends three of them
    /// with Metadata v13.
    pub fn decode<R: Request>(&self, version: i16) -> Result<R, DecodeError> {
        R::decode(&mut Decoder::new(self.body()), version)
    }
}

/// The response to a request.
pub enum ServiceResponse {
    /// The reply is known.
    Now(Reply),
    /// The reply comes later. The future only waits, and it is polled once the responses before it have left.
    Later(Pin<Box<dyn Future<Output = Reply> + Send>>),
}

impl ServiceResponse {
    /// No response, as for Produce with acks=0.
    pub const NO_RESPONSE: Self = Self::Now(Reply::NoResponse);
    /// Closes the connection once the responses before this one have left.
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

    /// The response with a changed reply.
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

/// The reply to a request.
#[derive(Debug)]
pub enum Reply {
    /// The encoded body of a response.
    Response(Chunks),
    /// No response, as for Produce with acks=0.
    NoResponse,
    /// The connection is closed once the responses before it have left.
    Close,
}

#[cfg(test)]
mod tests {
    use protocol::messages::describe_quorum_response::Node;
    use protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
    use protocol::messages::{DescribeQuorumResponse, IncrementalAlterConfigsResponse};

    use super::*;

    fn sent<M: Message>(response: &M, api: ApiKey, version: i16) -> M {
        let body = response_body(api, version, |out| response.encode(out, version)).expect("an answer");
        M::decode_exact(body, version).expect("one that can be read")
    }

    #[test]
    fn fields_unknown_to_a_version_become_an_error() {
        let response = DescribeQuorumResponse { nodes: vec![Node::default()], ..Default::default() };
        assert_eq!(sent(&response, ApiKey::DescribeQuorum, 2), response);
        let refused = DescribeQuorumResponse { error_code: 35, ..Default::default() };
        assert_eq!(sent(&response, ApiKey::DescribeQuorum, 0), refused);
    }

    #[test]
    fn a_long_error_message_is_cut() {
        let result = AlterConfigsResourceResponse {
            error_code: 40,
            error_message: Some(Str::from("é".repeat(20_000))),
            ..Default::default()
        };
        let response = IncrementalAlterConfigsResponse { responses: vec![result], ..Default::default() };
        for version in ApiKey::IncrementalAlterConfigs.versions() {
            let result = sent(&response, ApiKey::IncrementalAlterConfigs, version).responses.remove(0);
            assert_eq!((result.error_code, result.error_message.map(|text| text.len())), (40, Some(32_766)));
        }
    }
}
